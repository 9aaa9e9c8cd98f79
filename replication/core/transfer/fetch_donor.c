/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/core/transfer/fetch_donor.h"

/* Short enough that occasional requests, such as lease renewals, hardly slow a transfer. */
#define RECENT_NS 5000000u

/* Updates that another node coordinates count too, because they wait for this node. */
static bool has_clients(struct replica *r)
{
	uint64_t ops = r->counters.reads + r->counters.commits + r->counters.inv_received;

	if (ops != r->client_ops)
		r->client_ops_ns = r->now_ns;
	r->client_ops = ops;
	return ops != 0 && r->now_ns - r->client_ops_ns < RECENT_NS;
}

void fetch_donor_report(struct replica *r, const struct event *fetch, bool may_back_off)
{
	uint32_t slots = (fetch->walk_end + ~WIRE_COPIED_SLOTS) & WIRE_COPIED_SLOTS;

	store_u32(r->copied + WIRE_COPIED_FLAGS, slots | r->copied[WIRE_COPIED_FLAGS]);
	if (has_clients(r) && may_back_off)
		r->copied[WIRE_COPIED_FLAGS] |= WIRE_COPIED_CLIENTS;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/core/space/prune.h"

#include "replication/hermes/hermes_priv.h"

#define HELLO_PRUNING 0x04u /* in WIRE_HELLO_PASS */

/* Enough to get past a few donors that do not respond, and a few view changes. */
#define TIMEOUTS_MAX 32u
#define WALKS_MAX    8u

bool prune_is_running(const struct replica *r)
{
	return r->limits.defer_growth && (r->view.shadows & replica_bit(r->config.node));
}

bool prune_is_stalled(const struct replica *r)
{
	const struct join *j = &hermes_of(r)->join;

	if (hermes_shard_settled(r))
		return false;
	return j->timeouts > TIMEOUTS_MAX || j->walk > WALKS_MAX;
}

void prune_request_wait(struct replica *r, bool wait)
{
	hermes_of(r)->requests_wait = wait;
}

uint8_t prune_awaited_shadows(const struct replica *r)
{
	return hermes_of(r)->peers_pruning & r->view.shadows;
}

void prune_fill_hello(struct replica *r)
{
	if (hermes_of(r)->requests_wait)
		r->hello[WIRE_HELLO_PASS] |= HELLO_PRUNING;
}

void prune_on_hello(struct replica *r, const struct event *ev)
{
	struct hermes_shard *h = hermes_of(r);
	uint8_t from = replica_bit(ev->header->from);

	h->peers_pruning &= (uint8_t)~from;
	if (ev->message->value[WIRE_HELLO_PASS] & HELLO_PRUNING)
		h->peers_pruning |= from;
}

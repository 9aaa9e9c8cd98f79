/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/shards/write_pause.h"

#include "replication/core/expiry/lease_record.h"
#include "replication/core/hidden.h"
#include "replication/core/time_units.h"
#include "replication/core/txn/lock.h"

#define SHARE	 10u
#define BURST_NS (2 * NSEC_PER_SEC)

void write_pause_set(struct write_pause *p, const uint8_t *value, uint64_t now_ns)
{
	uint64_t wanted_ns = min_u64(load_u32(value + 4) * NSEC_PER_USEC, CHANGES_PAUSE_MAX_NS);
	uint64_t left_ns = p->end_ns - min_u64(p->end_ns, now_ns);
	uint32_t id = load_u32(value);

	if (id == p->id && wanted_ns == 0) {
		p->repaid_ns -= SHARE * left_ns;
		p->end_ns = 0;
	} else if (id != p->id && wanted_ns > left_ns && p->repaid_ns < now_ns + SHARE * BURST_NS) {
		p->repaid_ns = max_u64(p->repaid_ns, now_ns) + SHARE * (wanted_ns - left_ns);
		p->end_ns = now_ns + wanted_ns;
		p->id = id;
	}
}

/*
 * Running transactions must finish, and leases must not run out. A request that may have been
 * executed before cannot be refused for certain.
 */
bool write_pause_refuses(const struct wire_message *m)
{
	if (!wire_is_operation(m->type) || m->type == WIRE_GET || m->type == WIRE_SCAN ||
	    m->prior != 0 || (m->flags & WIRE_OLD) || lock_is_step(m))
		return false;
	return lease_record_of(m->key, m->key_bytes) != LEASE_RECORD_TIMER &&
	       !hidden_match(m->key, m->key_bytes, HIDDEN_CUTS);
}

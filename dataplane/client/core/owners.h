/* SPDX-License-Identifier: Apache-2.0 */
/* The completions and timers of the state machines that run on a core (enum client_owner). */
#ifndef CAIRN_DATAPLANE_CLIENT_OWNERS_H
#define CAIRN_DATAPLANE_CLIENT_OWNERS_H

#include "dataplane/client/core/core_priv.h"

static inline void owners_init(struct client_core *c)
{
	for (uint32_t i = 0; i < CLIENT_OWNERS; i++)
		c->owner_done[i] = (struct op_list) { NONE, NONE };
	c->txn_done = c->watch_done = (struct op_list) { NONE, NONE };
}

/* Returns the list from which a finished operation is collected. */
static inline struct op_list *owners_done_list(struct client_core *c, const struct op *op)
{
	if (op->owner != CLIENT_OWNER_NONE)
		return &c->owner_done[op->owner];
	return op->txn ? &c->txn_done : op->watch ? &c->watch_done : &c->done;
}

/* Returns when a state machine must run next, or UINT64_MAX. */
static inline uint64_t owners_deadline_ns(const struct client_core *c)
{
	uint64_t at_ns = c->watch_due_ns ? c->watch_due_ns : UINT64_MAX;

	for (uint32_t i = CLIENT_OWNER_NONE + 1; i < CLIENT_OWNERS; i++) {
		if (c->owner_done[i].head != NONE)
			return 0;
		if (c->owner_due_ns[i] != 0)
			at_ns = min_u64(at_ns, c->owner_due_ns[i]);
	}
	return c->txn_done.head != NONE || c->watch_done.head != NONE ? 0 : at_ns;
}

#endif

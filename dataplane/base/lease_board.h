/* SPDX-License-Identifier: Apache-2.0 */
/* What a node's workers share with the thread that ends client leases (docs/design/leases.md).
 */
#ifndef CAIRN_DATAPLANE_BASE_LEASE_BOARD_H
#define CAIRN_DATAPLANE_BASE_LEASE_BOARD_H

#include <stdatomic.h>

#include "replication/core/expiry/lease_record.h"

struct lease_board {
	/* Leases may exist. Workers set it, and the thread clears it before it looks for them. */
	atomic_bool wanted;
	void (*wake)(void *context); /* called when a worker sets `wanted`; must not block */
	void *context;
	_Atomic uint64_t count, expired, revoked; /* written by the thread */
};

/*
 * Called for the keys that the sweep visits, which finds every lease within seconds, and for those
 * of multi-gets, with which a grant begins. `b` may be NULL.
 */
static inline void lease_board_note(struct lease_board *b, const uint8_t *key, uint32_t key_bytes)
{
	if (lease_record_of(key, key_bytes) == LEASE_RECORD_LIST && b && b->wake && !b->wanted &&
	    !atomic_exchange(&b->wanted, true))
		b->wake(b->context);
}

#endif

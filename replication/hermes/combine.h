/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Write combining (docs/design/hermes.md). The coordinator applies the updates queued on a key
 * in order and replicates only the final value. The key's front op drives the protocol. The other
 * requests stay at the head of the queue until the update commits, so an abort need not requeue
 * them.
 */
#ifndef CAIRN_REPLICATION_HERMES_COMBINE_H
#define CAIRN_REPLICATION_HERMES_COMBINE_H

#include "replication/hermes/hermes_priv.h"

/* Returns whether the entire write set has sent a HELLO (replica_introduced). */
bool combine_is_supported(const struct replica *r);

/* Returns whether the front op of this Valid key should start through combine_start. */
bool combine_is_possible(const struct replica *r, const struct entry *e, const struct op *op);

/* Returns whether this step has enough free actions for combine_start. */
static inline bool combine_has_room(const struct actions *a)
{
	return a->count + COMBINE_MAX + ACTIONS_PER_EVENT <= ACTIONS_MAX;
}

/*
 * The entry holds the value that the front op produced. Applies the queued updates to it and starts
 * a combined update. Returns false and changes nothing if an ordinary update suffices.
 */
bool combine_start(struct replica *r, struct entry *e, struct op *op, struct actions *a);

/*
 * Dequeues the requests that were combined with the front op. They receive `status`, which is OK or
 * UNKNOWN, from op_resume through combine_reply, because one step may not hold all the replies.
 */
void combine_finish(struct replica *r, struct op *op, enum status status);
void combine_reply(struct replica *r, struct op *op, struct actions *a);

/* Returns the last request of the op's update, which may be the op itself. */
const struct op *combine_last(const struct replica *r, const struct op *op);

/*
 * Completes the last action, which sends an INV of a combined update of this key, by inserting the
 * manifest before it.
 */
void combine_send(struct replica *r, const struct entry *e, struct actions *a);

/* Returns how many requests one manifest may list. */
uint32_t combine_requests_max(const struct replica *r);

#endif

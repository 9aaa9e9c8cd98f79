/* SPDX-License-Identifier: Apache-2.0 */
/*
 * execute.h: what a client's operation does when its turn has come and its key is Valid: it is
 * answered, or it starts an update (hermes_start). Inside a replica, like hermes_priv.h.
 */
#ifndef CAIRN_REPLICATION_HERMES_EXECUTE_H
#define CAIRN_REPLICATION_HERMES_EXECUTE_H

#include "replication/hermes/hermes_priv.h"

/*
 * execute_op: op is the front of e, which is Valid; value: as in its request. True: it is answered;
 * false: it has started an update, or waits for the key to expire.
 */
bool execute_op(struct replica *r, struct entry *e, struct op *op, const uint8_t *value,
		struct actions *a);

/* execute_write: starts a new PUT on a key that has no other request. */
void execute_write(struct replica *r, struct entry *e, struct op *op, const uint8_t *value,
		   struct actions *a);

/*
 * Replaces the entry's value and flags with the result of the op's update. Any status but OK means
 * that the update is refused and nothing has changed.
 */
enum status execute_apply(struct replica *r, struct entry *e, struct op *op, const uint8_t *value);

/* Returns whether a queued update sets or increments the value without a condition. */
bool execute_is_unconditional(const struct replica *r, const struct op *op);

/*
 * execute_is_spent: the key's versions are used up. No update gets there by itself: somebody has
 * made one up.
 */
static inline bool execute_is_spent(const struct replica *r, const struct entry *e)
{
	return (e->version != 0 ? e->version : r->floor) > VERSION_MAX - 2;
}

/* execute_read: the answer to a GET, or to what found nothing; e NULL: the key has no entry. */
void execute_read(struct replica *r, struct op *op, const struct entry *e, const uint8_t *value,
		  struct actions *a);

/* execute_reply: an answer without a value. */
void execute_reply(struct replica *r, struct op *op, enum status status, struct op_ts ts,
		   struct actions *a);

/*
 * execute_resolve: a request that more than one node may work on, at a key that is Valid. What took
 * effect then is answered, what may have is UNKNOWN for ever; what has not can be done now. e NULL:
 * the key has no entry. True: it is answered.
 */
bool execute_resolve(struct replica *r, const struct entry *e, struct op *op, const uint8_t *value,
		     struct actions *a);

/* hermes.c: installs what e holds now as op's update, under ts, and sends it (HWrite, HRMW). */
void hermes_start(struct replica *r, struct entry *e, struct op *op, struct op_ts ts,
		  struct actions *a);

/* hermes.c: the second half of hermes_start, once op->ts, e->base and e->outcome are set. */
void hermes_replicate(struct replica *r, struct entry *e, struct op *op,
		      struct request_id request_id, struct actions *a);

/* Returns whether the update that `op` has made of the entry does nothing but release a lock. */
bool execute_is_release(const struct replica *r, const struct entry *e, const struct op *op);

/* See replica_absence. */
struct absence execute_absence(const struct replica *r, const struct entry *e);

#endif

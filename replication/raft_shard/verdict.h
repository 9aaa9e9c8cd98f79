/* SPDX-License-Identifier: Apache-2.0 */
/*
 * verdict.h: decides whether the request in a committed entry is executed, or skipped because it
 * may have been executed before. The nodes (apply.c) and a salvage (offline_sessions.c) must agree,
 * so the verdict depends only on the entry, its index, the replicated session table and `dropped`,
 * the highest index at which an evicted session was used.
 *
 * A session has the outcomes of its client since the index that created it. The node that submitted
 * the request had applied the entries up to `seen`, and had no outcome for it then. A forgotten
 * execution therefore lies after `seen`, in a session that was used after `seen` and then evicted.
 * Evictions of older sessions do not matter. With a full table, every new client causes one.
 *
 * If the submitting node cannot rule out an execution before `seen` (fresh in request.c), it sets
 * RAFT_SHARD_OLD. A session with a floor may have had a predecessor, and skips such a request.
 */
#ifndef CAIRN_REPLICATION_RAFT_SHARD_VERDICT_H
#define CAIRN_REPLICATION_RAFT_SHARD_VERDICT_H

#include "replication/raft_shard/raft_shard_priv.h"

enum verdict {
	VERDICT_RUN,	    /* the request has not been executed */
	VERDICT_KNOWN,	    /* the session has its outcome */
	VERDICT_FORGOTTEN,  /* it may have been executed, and is never executed again */
	VERDICT_NEW_CLIENT, /* call verdict_open_session, and then verdict_by_floor */
};

/* Returns the slot of the next new session: a free one, or else the least recently used. */
uint32_t verdict_next_slot(const struct session_table *t);

/* Creates the session of the command's client in that slot. An eviction may raise *dropped. */
struct session *verdict_open_session(struct session_table *t, uint64_t *dropped,
				     const struct command *c, uint64_t index);

/* The last step of a verdict. Returns VERDICT_RUN or VERDICT_FORGOTTEN. */
static inline enum verdict verdict_by_floor(const struct session *s, const struct command *c)
{
	if (c->request_id.request < s->floor || (s->floor != 0 && (c->flags & RAFT_SHARD_OLD)))
		return VERDICT_FORGOTTEN;
	return VERDICT_RUN;
}

/* Judges a command that has a client, and marks that client's session `s`, if any, as used. */
static inline enum verdict verdict_judge(const struct session_table *t, uint64_t dropped,
					 struct session *s, const struct command *c, uint64_t index)
{
	const uint64_t request = c->request_id.request;
	/* The command carries the low half of an index at most 2^32 entries before its own. */
	const uint64_t seen = index - (uint32_t)((uint32_t)index - c->seen);
	const bool covers_request = s && s->id <= seen;

	if (s) {
		const struct session_outcome *o = session_outcome_of(t, s, request);

		s->used_ns = index;
		if (o->request == request && o->fate != OUTCOME_NONE)
			return VERDICT_KNOWN;
		if (o->request > request)
			return VERDICT_FORGOTTEN;
	}
	if (!covers_request && dropped > seen)
		return VERDICT_FORGOTTEN;
	if (s)
		return verdict_by_floor(s, c);
	if (!(c->flags & RAFT_SHARD_BELOW))
		return VERDICT_NEW_CLIENT;
	/* The request is below the floor that a new session would get once any was evicted. */
	if (!t->complete || t->list[verdict_next_slot(t)].client != 0)
		return VERDICT_FORGOTTEN;
	return VERDICT_NEW_CLIENT;
}

#endif

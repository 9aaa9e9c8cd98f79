/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A group is a transaction in the log (docs/design/transactions.md). It consists of consecutive
 * entries of one term, which have RAFT_SHARD_GROUPED and the index before the group in `seen`:
 *
 *   - A write is a PUT, DEL or EDIT of client 0, and belongs to no session.
 *   - The result ends the group. It is a CAS of SEQUENCE_KEY that cannot match, with the client's
 *     request ID. Its value is that of the response (program.h).
 *
 * The writes take effect only if their result follows them in the committed log.
 */
#ifndef CAIRN_REPLICATION_RAFT_SHARD_GROUP_H
#define CAIRN_REPLICATION_RAFT_SHARD_GROUP_H

#include "replication/core/txn/sequence.h"
#include "replication/raft_shard/offline.h"
#include "replication/raft_shard/raft_shard_priv.h"

static inline bool command_is_group_write(const struct command *c)
{
	return c->request_id.client == 0;
}

static inline bool command_is_group_result(const struct command *c)
{
	return (c->flags & RAFT_SHARD_GROUPED) && c->type == WIRE_CAS && c->value_bytes >= 8 &&
	       sequence_is_key(c->key, c->key_bytes);
}

/* ---- group.c: every node --------------------------------------------------------------------- */

/*
 * Examines the entries up to `limit` for the end of the group whose write is the next entry to
 * apply. Returns false if it lies beyond them. Otherwise rs->group.is_complete is set.
 */
bool shard_group_decide(struct raft_shard *rs, uint64_t limit);

/* Returns whether all entries up to `index` that are not applied belong to an undecided group. */
static inline bool group_hides(const struct raft_shard *rs, uint64_t index)
{
	return rs->group.awaited == rs->applied + 1 && index <= rs->group.undecided_to;
}

/* Adds the details to the response of a program, if its result is still in the log. */
void shard_group_add_details(const struct raft_shard *rs, struct wire_message *response);

/* ---- request.c: for group_leader.c --------------------------------------------------------------
 */

/* Responds with `status`, or with UNKNOWN if the request may be in a log, and ends the request. */
void shard_request_give_up(struct replica *r, struct pending_request *k, enum status status,
			   struct actions *a);

/* Returns whether the request is known to be in no entry that this node has applied. */
bool shard_request_is_fresh(struct replica *r, const struct pending_request *k);

/* Responds and returns true if the session table has the outcome, or has moved past it. */
bool shard_request_is_settled(struct replica *r, struct pending_request *k, struct actions *a);

/* Returns whether this node is a member, and enough data nodes are reachable for an update. */
bool shard_request_is_writable(const struct replica *r);

/* ---- group_leader.c -------------------------------------------------------------------------- */

/* Returns why this member refuses a WIRE_TXN, or STATUS_OK. */
enum status shard_group_refusal(const struct replica *r, const struct wire_message *m);

/* Leaves a new request to the sequencer. */
void shard_group_admit(struct replica *r, struct pending_request *k, const struct wire_message *m);

/* Handles the retry timer of a program that has no outcome yet. */
void shard_group_visit(struct replica *r, struct pending_request *k, struct actions *a);

/* Returns true if the step must not be followed by others, which could interrupt a group. */
bool shard_group_on_step(struct replica *r, const struct sequence_step *step, struct actions *a);

/* Ends a group that lacks its result and is last in the log. Returns true if it stepped Raft. */
bool shard_group_abandon(struct replica *r, struct actions *a);

#endif

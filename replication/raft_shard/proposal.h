/* SPDX-License-Identifier: Apache-2.0 */
/* Admission of updates to a leader's log. `data` and `bytes` are an encoded command. */
#ifndef CAIRN_REPLICATION_RAFT_SHARD_PROPOSAL_H
#define CAIRN_REPLICATION_RAFT_SHARD_PROPOSAL_H

#include "replication/raft_shard/raft_shard_priv.h"

/* Returns whether a full cluster's leader judges the update by its key (proposal_decide). */
bool proposal_awaits_verdict(const struct replica *r, const struct wire_message *m);

/* Returns whether space is low, and the key's entry at the leader decides on the command. */
bool proposal_needs_verdict(const struct replica *r, const uint8_t *data, uint32_t bytes);

/* Returns whether the command may still be proposed although space is low. */
bool proposal_uses_reserve(const struct replica *r, const uint8_t *data, uint32_t bytes);

/* Returns whether the command must wait for a flush, of which its node may not have known. */
bool proposal_awaits_flush(const struct replica *r, const uint8_t *data, uint32_t bytes);

/* Returns whether the local keys reflect every acknowledged write, unless this node is deposed. */
bool proposal_is_authoritative(const struct raft_shard *rs);

/* Appends to this leader's log, or returns false. With `new_key`, it may need a key's space. */
bool proposal_append(struct replica *r, struct request_id request_id, bool new_key,
		     const uint8_t *data, uint32_t bytes, struct actions *a);

/* Like proposal_append, but leaves the entry to a deferred update that has the turn. */
bool proposal_append_in_turn(struct replica *r, struct request_id request_id, bool new_key,
			     const uint8_t *data, uint32_t bytes, struct actions *a);

/* Returns whether the next entry belongs to a deferred update, which the next tick proposes. */
bool proposal_has_deferred_turn(const struct replica *r);
void proposal_append_deferred(struct replica *r, struct actions *a);

/* Runs the timers of the deferred queue. */
void proposal_tick(struct replica *r);
uint64_t proposal_deadline_ns(const struct replica *r);

/*
 * Proposes a command that has waited for its key's entry `e`, which may be NULL. If the cluster is
 * full and the command would enlarge the key, proposes its cancellation instead.
 */
void proposal_decide(struct replica *r, struct command *c, const struct entry *e,
		     struct actions *a);

void proposal_on_forward(struct replica *r, const struct event *ev, struct actions *a);

#endif

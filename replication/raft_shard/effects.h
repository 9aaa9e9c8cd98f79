/* SPDX-License-Identifier: Apache-2.0 */
/* effects.h: logs the results of applied entries, so that recovery need not recompute them. */
#ifndef CAIRN_REPLICATION_RAFT_SHARD_EFFECTS_H
#define CAIRN_REPLICATION_RAFT_SHARD_EFFECTS_H
#include "replication/raft_shard/offline.h"
#include "replication/raft_shard/raft_shard_priv.h"

/* These add an exception for the entry that is being applied. */
void effects_note_session(struct raft_shard *rs, uint64_t index, const struct session *s,
			  bool dropped);
void effects_note_skipped(struct raft_shard *rs, uint64_t index, bool forgotten);
/* `logged` means that the key's new value has its own record. */
void effects_note_outcome(struct raft_shard *rs, uint64_t index, const struct session_outcome *o,
			  bool logged);
/* Whether the current record must be logged before another entry is applied. */
static inline bool effects_due(const struct raft_shard *rs)
{
	const struct effects *f = &rs->effects;

	return f->count + EFFECTS_PER_ENTRY > EFFECTS_MAX ||
	       rs->applied - f->told >= rs->entries_max / 4;
}

/* Logs the effects of all entries that were applied since the previous record. */
void effects_log(struct replica *r, struct actions *a);

/* Discards unlogged effects. The next record starts after the applied index. */
void effects_discard(struct raft_shard *rs);
/* Starts replaying an effects record. Returns false if the record is malformed. */
bool effects_replay_begin(struct effects_replay *p, const struct raft_entry *e);

/* Whether the entry wrote a value or a tombstone. */
bool effects_replay_writes(const struct raft_shard *rs, uint64_t index);

struct effects_result {
	bool writes;	/* the entry changed its key, which has no record of its own */
	int64_t number; /* the result of an addition */
};

/* Repeats what the entry did to the session table and to `dropped` (verdict.h). */
struct effects_result effects_replay_sessions(struct effects_replay *p, struct session_table *t,
					      uint64_t *dropped, const struct command *c,
					      uint64_t index);

/* Applies an entry with the result that the record states. */
void effects_replay(struct replica *r, const struct command *c, struct entry *e, uint64_t index);

/* effects_lookup: what a record reports of one entry. *ret_number is the result of an addition. */
enum offline_effect effects_lookup(const struct raft_entry *effects, uint64_t index,
				   int64_t *ret_number);

#endif

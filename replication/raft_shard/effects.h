/* SPDX-License-Identifier: Apache-2.0 */
/* effects.h: what applied entries did, for a start that cannot apply them again. */
#ifndef CAIRN_REPLICATION_RAFT_SHARD_EFFECTS_H
#define CAIRN_REPLICATION_RAFT_SHARD_EFFECTS_H
#include "replication/raft_shard/offline.h"
#include "replication/raft_shard/raft_shard_priv.h"

/* effects_note_*: of the entry that is being applied, if it did not simply do what it says. */
void effects_note_session(struct raft_shard *rs, uint64_t index, const struct session *s,
			  bool dropped);
void effects_note_judged(struct raft_shard *rs, uint64_t index, bool forgotten);
/* logged: the log has the key's new value by itself. */
void effects_note_outcome(struct raft_shard *rs, uint64_t index, const struct session_outcome *o,
			  bool logged);
/* effects_tell: logs what is noted; _due: it must be now. _forget: nobody will ask for it. */
static inline bool effects_due(const struct raft_shard *rs)
{
	const struct effects *f = &rs->effects;

	return f->count + EFFECTS_PER_ENTRY > EFFECTS_MAX ||
	       rs->applied - f->told >= rs->entries_max / 4;
}
void effects_tell(struct replica *r, struct actions *a);
void effects_forget(struct raft_shard *rs);
/* effects_replay: recovery: applies the entry as such a record, given to _begin, says. */
bool effects_replay_begin(struct raft_shard *rs, const struct raft_entry *e);
bool effects_replay_writes(const struct raft_shard *rs, uint64_t index);
void effects_replay(struct replica *r, const struct command *c, struct entry *e, uint64_t index);

/* effects_lookup: what a record reports of one entry. *ret_number is the result of an addition. */
enum offline_effect effects_lookup(const struct raft_entry *effects, uint64_t index,
				   int64_t *ret_number);

#endif

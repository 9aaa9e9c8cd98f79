/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Recovery and checkpoints of a Raft shard. Recovery replays the entries that effects records cover
 * (effects.c), and leaves later ones until they are known to be committed. Logs of format 3 have no
 * effects records but contain every entry. Their entries are executed during the scan, just before
 * the Raft core discards them from memory.
 */
#include "replication/raft_shard/recover.h"

#include "replication/raft_shard/effects.h"
#include "replication/raft_shard/raft_shard_priv.h"

/* Advances the applied index over entries that compaction has removed. */
static void jump_to(struct raft_shard *rs, uint64_t index)
{
	if (index <= rs->applied)
		return;
	rs->applied = index;
	for (uint32_t i = 0; i < rs->entries_max; i++)
		rs->size_to[i] = rs->size;
}

/* Returns the index up to which entries must be replayed for this record, or 0. */
static uint64_t replay_limit(struct raft_shard *rs, const struct raft_record *record)
{
	const struct raft_entry *e = &record->entry;

	rs->replay.first = 0;
	if (record->kind != RAFT_RECORD_USER || rs->is_void)
		return 0;
	/*
	 * A node logs all effects before a BEGIN record, but unsafe recovery does not. The state is
	 * complete at this point (see is_spent), so the remaining entries can be executed normally.
	 */
	if (e->term == RAFT_SHARD_RECORD_BEGIN && rs->log_kind == LOG_WHOLE)
		return min_u64(e->index, raft_last(rs->raft));
	if (e->term != RAFT_SHARD_RECORD_EFFECTS)
		return 0;
	if (!effects_replay_begin(&rs->replay, e))
		return 0;
	jump_to(rs, max_u64(rs->replay.first - 1, min_u64(raft_base(rs->raft), e->index)));
	return min_u64(e->index, raft_last(rs->raft));
}

/* Format 3: returns the index up to which entries must be applied before this record. */
static uint64_t apply_limit(const struct raft_shard *rs, const struct raft_record *record)
{
	const struct raft_entry *e = &record->entry;
	uint64_t to = raft_recover_apply(rs->raft);

	if (record->kind == RAFT_RECORD_USER) { /* a snapshot builds on the applied state */
		to = e->term == RAFT_SHARD_RECORD_BEGIN ? e->index : 0;
		if (e->term == RAFT_SHARD_RECORD_NONE)
			to = e->index;
		if (e->term == RAFT_SHARD_RECORD_END && e->bytes == RAFT_SHARD_END_BYTES)
			to = load_u64(e->data + 16);
		return min_u64(to, raft_last(rs->raft));
	}
	if (record->kind == RAFT_RECORD_SNAPSHOT && record->entry.index <= raft_last(rs->raft))
		to = max_u64(to, record->entry.index);
	return to;
}

/*
 * Returns the index up to which the Raft core must discard entries to fit the next one, or 0. Only
 * replayed entries are known to be committed. The applied index may come from a snapshot that
 * conflicts with this log.
 */
static uint64_t discard_index(struct raft_shard *rs)
{
	if (rs->log_kind == LOG_OLD)
		return raft_recover_apply(rs->raft);
	if (raft_recover_room(rs->raft))
		return 0;
	raft_recover_committed(rs->raft, rs->replayed);
	return min_u64(rs->replayed, raft_last(rs->raft));
}

/*
 * Passes a record to the Raft core, after applying all entries that it would discard. A NULL record
 * resumes the current one.
 */
enum step_next raft_shard_recover_raft(struct replica *r, const struct raft_record *record)
{
	struct raft_shard *rs = raft_shard_of(r);
	struct raft_event ev = { .kind = RAFT_EVENT_COMPACT };

	if (record) {
		rs->recovered = true;
		/* The bootstrap snapshot (term 1) is empty, as is every snapshot of a witness. */
		if (record->kind == RAFT_RECORD_SNAPSHOT &&
		    (record->entry.term == 1 || r->config.witness))
			rs->applied = max_u64(rs->applied, record->entry.index);
		rs->recovery_record = *record;
		rs->recover_to = rs->log_kind == LOG_OLD ? apply_limit(rs, record)
							 : replay_limit(rs, record);
		rs->recovering = true;
	}
	if (shard_apply_wanted(r))
		return STEP_APPLY;
	rs->recovering = false;
	if (r->failed)
		return STEP_DONE;
	if (rs->replay.first != 0) {
		jump_to(rs, rs->recovery_record.entry.index);
		rs->replayed = rs->recovery_record.entry.index;
	}
	rs->replay.first = 0;
	if (rs->recovery_record.kind == RAFT_RECORD_USER) {
		snapshot_receive_recover(r, &rs->recovery_record);
		return STEP_DONE;
	}
	ev.index = discard_index(rs);
	if (ev.index != 0) {
		must(raft_step(rs->raft, &ev, &rs->out) == false && rs->out.count == 0);
	}
	raft_recover(rs->raft, &rs->recovery_record);
	return STEP_DONE;
}

bool raft_shard_applies_recovered(const struct replica *r)
{
	const struct raft_shard *rs = raft_shard_of(r);
	uint64_t index = rs->wanted.id;

	return rs->wants && !rs->deciding_delete && index > raft_base(rs->raft) &&
	       index <= raft_last(rs->raft) && raft_entry_seq(rs->raft, index) == 0;
}

/*
 * Replays a RESET record, with which an old log erases a shard before a full snapshot. The Raft
 * log remains, and with it the vote that the other nodes may need to elect a donor.
 */
static void recover_reset(struct replica *r)
{
	struct raft_shard *rs = raft_shard_of(r);

	rs->recovered = true;
	rs->is_void = rs->erased = true;
	rs->applied = 0;
	rs->dropped = 0;
	r->floor = 0;
	session_table_clear(&rs->sessions, true);
}

/* ---- checkpoints (core/checkpoint.h) --------------------------------------------------------- */

#define STATE_BYTES    32u
#define STATE_VOID     0x01u
#define STATE_COMPLETE 0x02u
#define STATE_BLANK    0x04u	    /* the shard has no records and may still bootstrap */
#define STATE_AHEAD    0x08u	    /* raft_shard.pruned_ahead */
#define STATE_LOCK     0x10u	    /* raft_shard.pruned_lock */
#define STATE_HARMLESS 0x20u	    /* !raft_shard.pruned_input; 0 in old logs */
#define AT_ENTRIES     (1ull << 61) /* cursor base of entries, which follow the headers */
#define AT_SESSIONS    (1ull << 62) /* cursor base of sessions: slot << 16 | outcome */

static bool is_untouched(const struct raft_shard *rs)
{
	return raft_shard_is_blank(&rs->common) && raft_term(rs->raft) == 0;
}

static void checkpoint_state(const struct raft_shard *rs, struct checkpoint_part *ret)
{
	memset(ret->data, 0, STATE_BYTES);
	store_u64(ret->data, rs->applied);
	store_u64(ret->data + 8, rs->common.floor);
	store_u64(ret->data + 16, rs->dropped);
	ret->data[24] = (uint8_t)((rs->erased ? STATE_VOID : 0) |
				  (rs->sessions.complete ? STATE_COMPLETE : 0) |
				  (rs->pruned_ahead ? STATE_AHEAD : 0) |
				  (rs->pruned_lock ? STATE_LOCK : 0) |
				  (rs->pruned_input ? 0 : STATE_HARMLESS) |
				  (is_untouched(rs) ? STATE_BLANK : 0));
	ret->kind = CHECKPOINT_STATE;
	ret->bytes = STATE_BYTES;
}

uint64_t shard_recover_index(const struct raft_shard *rs)
{
	return max_u64(raft_base(rs->raft), min_u64(rs->applied, raft_commit(rs->raft)));
}

static bool checkpoint_sessions(const struct raft_shard *rs, uint64_t *cursor,
				struct checkpoint_part *ret)
{
	const struct session_table *t = &rs->sessions;
	uint32_t slot = (uint32_t)(*cursor - AT_SESSIONS) >> 16, at = *cursor & 0xffff;

	while (slot < t->count && (t->list[slot].client == 0 ||
				   (ret->goes_on && session_was_told(t, &t->list[slot])))) {
		slot++;
		at = 0;
	}
	if (slot == t->count)
		return false;
	ret->kind = CHECKPOINT_SESSION;
	ret->bytes = snapshot_send_pack(&t->list[slot], t->window, &at, slot, ret->data);
	*cursor = AT_SESSIONS + (at < t->window ? slot << 16 | at : (slot + 1) << 16);
	return true;
}

bool raft_shard_restate(const struct replica *r, uint64_t *cursor, struct checkpoint_part *ret)
{
	const struct raft_shard *rs = raft_shard_of(r);
	struct raft_record core[2];
	uint64_t index;

	if (*cursor >= AT_SESSIONS)
		return checkpoint_sessions(rs, cursor, ret);
	if (*cursor == 0) {
		checkpoint_state(rs, ret);
		*cursor = is_untouched(rs) ? AT_SESSIONS : 1;
		return true;
	}
	ret->kind = CHECKPOINT_RAFT;
	if (*cursor < AT_ENTRIES) {
		raft_restate(rs->raft, shard_recover_index(rs), ret->data, core);
		ret->raft = core[*cursor - 1];
		*cursor = *cursor == 1 ? 2 : AT_ENTRIES + shard_recover_index(rs) + 1;
		if (ret->raft.kind == RAFT_RECORD_HARD || ret->raft.entry.index != 0)
			return true;
	}
	/*
	 * Entries may have been discarded since the previous part. A snapshot record covers them.
	 */
	index = max_u64(*cursor - AT_ENTRIES, raft_base(rs->raft) + 1);
	if (!ret->entries || index > raft_last(rs->raft)) {
		*cursor = AT_SESSIONS;
		return checkpoint_sessions(rs, cursor, ret);
	}
	ret->raft = (struct raft_record) { .kind = RAFT_RECORD_ENTRY };
	raft_entry(rs->raft, index, &ret->raft.entry);
	*cursor = AT_ENTRIES + index + 1;
	return true;
}

uint64_t raft_shard_restate_bytes(const struct replica *r, bool told)
{
	const struct raft_shard *rs = raft_shard_of(r);
	bool logs = rs->receive.active && rs->receive.phase == RECEIVE_LOGGED;

	if (told) /* a snapshot replaces all sessions */
		return rs->receive.active ? 0 : session_told_bytes(&rs->sessions);
	return max_u64(session_bytes(&rs->sessions), logs ? rs->receive.bytes : 0);
}

uint32_t raft_shard_entry_key(const uint8_t *data, uint32_t bytes, const uint8_t **ret_key)
{
	struct command c;

	if (!shard_apply_decode(data, bytes, &c))
		return 0;
	*ret_key = c.key;
	return c.key_bytes;
}

struct replica_log raft_shard_log(const struct replica *r)
{
	const struct raft_shard *rs = raft_shard_of(r);
	bool logs = rs->receive.active && rs->receive.logged_seq != 0;
	uint64_t copy = logs ? rs->receive.logged_seq : UINT64_MAX;
	uint64_t index = shard_recover_index(rs) + 1, seq = UINT64_MAX;

	if (index <= raft_last(rs->raft))
		seq = max_u64(raft_entry_seq(rs->raft, index),
			      index <= rs->again_to ? rs->again_seq : 0);
	return (struct replica_log) { .needs = copy,
				      .needs_entries = min_u64(seq, copy),
				      .open_bytes =
					      raft_bytes_after(rs->raft, shard_recover_index(rs)) };
}

void raft_shard_log_tell(struct replica *r, enum log_news news, uint64_t value)
{
	struct raft_shard *rs = raft_shard_of(r);

	switch (news) {
	case LOG_HOLDS:
		rs->log_held = value != 0;
		raft_hold_log(rs->raft, rs->log_held);
		rs->wants = false;
		rs->more |= !rs->log_held;
		break;
	case LOG_REWROTE:
		rs->again_to = raft_last(rs->raft);
		rs->again_seq = value;
		break;
	case LOG_TAKES_COPY:
		rs->receive.phase = RECEIVE_LOGGED;
		break;
	case LOG_WANTS_COPY:
		rs->receive.logged_seq = 0;
		rs->more = true;
		break;
	case LOG_DEFERS_COPY:
		break;
	}
}

bool raft_shard_copy_waits(const struct replica *r, uint64_t *ret_bytes)
{
	const struct snapshot_receive *p = &raft_shard_of(r)->receive;

	if (!p->active || p->phase != RECEIVE_COPIED)
		return false;
	*ret_bytes = p->bytes;
	return true;
}

bool raft_shard_state_is_void(const uint8_t *data, uint32_t bytes)
{
	return bytes == STATE_BYTES && (data[24] & STATE_VOID) != 0;
}

static bool recover_state(struct replica *r, const uint8_t *data, uint32_t bytes, bool goes_on)
{
	struct raft_shard *rs = raft_shard_of(r);

	if (bytes != STATE_BYTES)
		return false;
	session_tells(&rs->sessions, goes_on);
	rs->recovered |= (data[24] & STATE_BLANK) == 0;
	if (rs->log_kind != LOG_PARTLY && !raft_recover_lacks(rs->raft)) /* redundant */
		return true;
	rs->log_kind = LOG_WHOLE;
	rs->is_void = rs->erased = raft_shard_state_is_void(data, bytes);
	rs->pruned_ahead = (data[24] & STATE_AHEAD) != 0;
	rs->pruned_lock = (data[24] & STATE_LOCK) != 0;
	rs->pruned_input = (data[24] & STATE_HARMLESS) == 0;
	jump_to(rs, load_u64(data));
	r->floor = load_u64(data + 8);
	shard_recover_evictions(&rs->sessions, &rs->dropped, data, bytes);
	raft_recover_restated(rs->raft);
	return true;
}

void shard_recover_evictions(struct session_table *t, uint64_t *ret_dropped, const uint8_t *state,
			     uint32_t bytes)
{
	if (bytes != STATE_BYTES)
		return;
	*ret_dropped = load_u64(state + 16);
	t->complete = (state[24] & STATE_COMPLETE) != 0;
}

bool shard_recover_session(struct session_table *t, const uint8_t *data, uint32_t bytes)
{
	struct session *s;

	if (bytes < PACK_HEAD || (bytes - PACK_HEAD) % PACK_ONE != 0 || load_u64(data) == 0 ||
	    load_u64(data + 32) >= t->count)
		return false;
	s = session_of(t, load_u64(data));
	if (!s || s != &t->list[load_u64(data + 32)] || s->id != load_u64(data + 24))
		s = session_put(t, (uint32_t)load_u64(data + 32), load_u64(data));
	s->floor = load_u64(data + 8);
	s->used_ns = load_u64(data + 16);
	s->id = load_u64(data + 24);
	for (uint32_t at = PACK_HEAD; at < bytes; at += PACK_ONE)
		snapshot_receive_unpack(t, s, data + at);
	session_told(t, s);
	return true;
}

/*
 * The BEGIN record of an unsafe recovery makes every start execute the entries before it. Once a
 * segment has been freed, the values that they read may be gone, and executing them could give
 * other results. It is also unnecessary: compaction frees no segment until it has logged every key
 * that they changed (compaction_on_execute).
 */
static bool is_spent(const struct recovered *in)
{
	return in->compacted && in->raft->kind == RAFT_RECORD_USER &&
	       in->raft->entry.term == RAFT_SHARD_RECORD_BEGIN;
}

struct recover_result raft_shard_recover(struct replica *r, const struct recovered *in)
{
	struct raft_shard *rs = raft_shard_of(r);
	struct raft_record none = { .kind = RAFT_RECORD_USER,
				    .entry.term = RAFT_SHARD_RECORD_NONE };
	const struct wire_message *m = in->message;
	struct recover_result out = { 0 };

	switch (in->kind) {
	case RECOVER_BEGIN:
		rs->log_kind = in->log;
		if (in->log == LOG_PARTLY)
			raft_recover_partly(rs->raft);
		break;
	case RECOVER_RESET:
		recover_reset(r);
		break;
	case RECOVER_FORGET: /* entries up to its version must be applied first */
	case RECOVER_RAFT:
		if (m)
			snapshot_merge_on_forget(r, m);
		none.entry.index = m ? m->ts.version : 0;
		if (is_spent(in))
			none.entry.term = RAFT_SHARD_RECORD_BEGIN; /* of no entries */
		if (raft_shard_recover_raft(r, m || is_spent(in) ? &none : in->raft) == STEP_APPLY)
			out.apply = &rs->wanted;
		out.told = rs->replay.first != 0;
		break;
	case RECOVER_STATE:
		out.malformed = !recover_state(r, m->value, m->value_bytes, in->goes_on);
		break;
	case RECOVER_SESSION:
		out.malformed = !shard_recover_session(&rs->sessions, m->value, m->value_bytes);
		break;
	case RECOVER_END:
		/*
		 * Replayed entries are committed. If the Raft core did not learn this, compaction
		 * would have to retain them until a leader confirmed it.
		 */
		if (!r->failed)
			raft_recover_committed(rs->raft, rs->replayed);
		out.malformed = !raft_recover_has_beginning(rs->raft);
		break;
	case RECOVER_UPDATE:
		/*
		 * The result of an applied entry names its index, and precedes its effects. It is
		 * now in the store, so no leader may replace that entry unnoticed.
		 */
		if (m->request_id.request != 0 && !in->moved)
			raft_set_proven(rs->raft, m->request_id.request);
		raft_note_result(rs->raft, m->ts.version);
		break;
	case RECOVER_NOTE:
	case RECOVER_REJOIN:
	case RECOVER_STATED:
	case RECOVER_CLOCKS:
		break;
	}
	return out;
}

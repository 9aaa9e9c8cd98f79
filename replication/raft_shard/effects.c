/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Effects records store the results of applied entries. The result of a command such as INCR
 * depends on the key's previous value, which compaction may remove from the log. A node therefore
 * logs the effects before it discards anything that they depend on. Recovery replays the entries
 * that such a record covers without evaluating them. Later entries are executed normally.
 *
 * A record starts with the u64 index of the first entry that it covers. Entries that simply
 * succeeded take no space. Each exception takes 16 bytes:
 *
 *   0  u16 index, relative to the first   2  u8 enum effect   3  u8 zero
 *   4  u32 argument                       8  u64 argument
 */
#include "replication/raft_shard/effects.h"

#include "replication/raft_shard/group.h"

#define HEADER_BYTES	8u
#define EXCEPTION_BYTES 16u

/* An entry without an exception was executed and returned OK. */
enum effect {
	EFFECT_NUMBER = 1, /* u64: the sum */
	EFFECT_REFUSED,	   /* u32: status; u64: the key's version */
	EFFECT_UNSURE,	   /* a snapshot had already delivered the key; u64: its version */
	EFFECT_KNOWN,	   /* a duplicate of an executed request */
	EFFECT_FORGOTTEN,  /* skipped as a possible duplicate */
	EFFECT_SESSION,	   /* created a session; u32: slot; u64: floor */
	EFFECT_DROPPED,	   /* evicted a session; u64: raft_shard.dropped */
	EFFECT_LOGGED,	   /* OK, and the key has its own record; u32: 1 if the u64 is a result */
};

static void add(struct raft_shard *rs, uint64_t index, enum effect what, uint32_t small,
		uint64_t large)
{
	struct effects *f = &rs->effects;
	uint8_t *out = f->data + HEADER_BYTES + f->count * EXCEPTION_BYTES;

	must(f->count < EFFECTS_MAX);
	must(index > f->told && index - f->told <= UINT16_MAX);
	f->count++;
	store_u16(out, (uint16_t)(index - f->told - 1));
	store_u16(out + 2, (uint16_t)what);
	store_u32(out + 4, small);
	store_u64(out + 8, large);
}

void effects_note_session(struct raft_shard *rs, uint64_t index, const struct session *s,
			  bool dropped)
{
	add(rs, index, EFFECT_SESSION, (uint32_t)(s - rs->sessions.list), s->floor);
	if (dropped)
		add(rs, index, EFFECT_DROPPED, 0, rs->dropped);
}

void effects_note_skipped(struct raft_shard *rs, uint64_t index, bool forgotten)
{
	add(rs, index, forgotten ? EFFECT_FORGOTTEN : EFFECT_KNOWN, 0, 0);
}

void effects_note_outcome(struct raft_shard *rs, uint64_t index, const struct session_outcome *o,
			  bool logged)
{
	if (o->fate == OUTCOME_UNSURE)
		add(rs, index, EFFECT_UNSURE, 0, o->ts.version);
	else if (o->status != STATUS_OK)
		add(rs, index, EFFECT_REFUSED, o->status, o->ts.version);
	else if (logged)
		add(rs, index, EFFECT_LOGGED, o->has_number, (uint64_t)o->number);
	else if (o->has_number)
		add(rs, index, EFFECT_NUMBER, 0, (uint64_t)o->number);
}

/* Completes the current record, starts the next one and returns the length. */
static uint32_t finish_record(struct raft_shard *rs)
{
	struct effects *f = &rs->effects;
	uint32_t bytes = HEADER_BYTES + f->count * EXCEPTION_BYTES;

	store_u64(f->data, f->told + 1);
	f->told = rs->applied;
	f->count = 0;
	return bytes;
}

void effects_log(struct replica *r, struct actions *a)
{
	struct raft_shard *rs = raft_shard_of(r);
	uint32_t bytes;

	if (rs->applied <= rs->effects.told)
		return;
	bytes = finish_record(rs);
	raft_shard_note(r, RAFT_SHARD_RECORD_EFFECTS, rs->applied, rs->effects.data, bytes, a);
}

bool raft_shard_tell_effects(struct replica *r, struct checkpoint_part *ret)
{
	struct raft_shard *rs = raft_shard_of(r);

	if (rs->applied <= rs->effects.told || r->failed || !rs->started)
		return false;
	ret->kind = CHECKPOINT_RAFT;
	ret->raft = (struct raft_record) { .kind = RAFT_RECORD_USER };
	ret->raft.entry.term = RAFT_SHARD_RECORD_EFFECTS;
	ret->raft.entry.bytes = (uint16_t)finish_record(rs);
	ret->raft.entry.index = rs->applied;
	ret->raft.entry.data = rs->effects.data;
	return true;
}

void effects_discard(struct raft_shard *rs)
{
	rs->effects.told = rs->applied;
	rs->effects.count = 0;
}

/* ---- recovery -------------------------------------------------------------------------------- */

bool effects_replay_begin(struct effects_replay *p, const struct raft_entry *e)
{
	if (e->bytes < HEADER_BYTES || (e->bytes - HEADER_BYTES) % EXCEPTION_BYTES != 0)
		return false;
	*p = (struct effects_replay) { .first = load_u64(e->data),
				       .at = e->data + HEADER_BYTES,
				       .end = e->data + e->bytes };
	return true;
}

/* Returns the entry's next exception, or NULL. Skips those of entries that were compacted away. */
static const uint8_t *next_exception(struct effects_replay *p, uint64_t index)
{
	while (p->at != p->end && p->first + load_u16(p->at) < index)
		p->at += EXCEPTION_BYTES;
	if (p->at == p->end || p->first + load_u16(p->at) != index)
		return NULL;
	p->at += EXCEPTION_BYTES;
	return p->at - EXCEPTION_BYTES;
}

bool effects_replay_writes(const struct raft_shard *rs, uint64_t index)
{
	struct effects_replay p = rs->replay;
	const uint8_t *exception;

	while ((exception = next_exception(&p, index)) != NULL) {
		enum effect what = load_u16(exception + 2);

		if ((what >= EFFECT_REFUSED && what <= EFFECT_FORGOTTEN) || what == EFFECT_LOGGED)
			return false;
	}
	return true;
}

/* Recreates a session in its original slot, replacing any session there. */
static struct session *put_session(struct session_table *t, uint64_t client, uint32_t slot,
				   uint64_t index, uint64_t floor)
{
	struct session *s = session_put(t, slot, client);

	s->id = index;
	s->floor = floor;
	return s;
}

struct effects_result effects_replay_sessions(struct effects_replay *p, struct session_table *t,
					      uint64_t *dropped, const struct command *c,
					      uint64_t index)
{
	struct session *s = command_is_group_write(c) ? NULL : session_of(t, c->request_id.client);
	struct session_outcome o = { .request = c->request_id.request,
				     .key = index,
				     .ts = { index, RAFT_SHARD_WRITER },
				     .fate = OUTCOME_DONE };
	bool skipped = false, forgotten = false, logged = false;
	const uint8_t *exception;

	while ((exception = next_exception(p, index)) != NULL) {
		uint32_t small = load_u32(exception + 4);
		uint64_t large = load_u64(exception + 8);

		switch ((enum effect)load_u16(exception + 2)) {
		case EFFECT_NUMBER:
			o.has_number = true;
			o.number = (int64_t)large;
			break;
		case EFFECT_LOGGED:
			logged = true;
			o.has_number = small != 0;
			o.number = (int64_t)large;
			break;
		case EFFECT_REFUSED:
			o.status = (uint8_t)small;
			o.ts = (struct op_ts) { large, large != 0 ? RAFT_SHARD_WRITER : 0 };
			break;
		case EFFECT_UNSURE:
			o.fate = OUTCOME_UNSURE;
			o.ts.version = large;
			break;
		case EFFECT_KNOWN:
		case EFFECT_FORGOTTEN:
			skipped = true;
			forgotten = load_u16(exception + 2) == EFFECT_FORGOTTEN;
			break;
		case EFFECT_SESSION:
			s = put_session(t, c->request_id.client, small % t->count, index, large);
			break;
		case EFFECT_DROPPED:
			*dropped = large;
			t->complete = false;
			break;
		}
	}
	/* If the session is missing, a checkpoint later in the log restores it. */
	if (s)
		s->used_ns = index;
	if (s && forgotten)
		session_forget(t, s, o.request);
	else if (s && !skipped)
		*session_outcome_of(t, s, o.request) = o;

	const bool succeeded = !skipped && o.fate == OUTCOME_DONE && o.status == STATUS_OK;

	return (struct effects_result) { .writes = succeeded && !logged, .number = o.number };
}

void effects_replay(struct replica *r, const struct command *c, struct entry *e, uint64_t index)
{
	struct raft_shard *rs = raft_shard_of(r);
	const struct effects_result result =
		effects_replay_sessions(&rs->replay, &rs->sessions, &rs->dropped, c, index);

	if (result.writes)
		shard_apply_known(e, c, index, result.number);
}

enum offline_effect effects_lookup(const struct raft_entry *effects, uint64_t index,
				   int64_t *ret_number)
{
	*ret_number = 0;
	for (uint32_t at = HEADER_BYTES; at + EXCEPTION_BYTES <= effects->bytes;
	     at += EXCEPTION_BYTES) {
		const uint8_t *exception = effects->data + at;
		enum effect what = load_u16(exception + 2);

		if (load_u64(effects->data) + load_u16(exception) != index)
			continue;
		if (what == EFFECT_UNSURE || what == EFFECT_LOGGED)
			return OFFLINE_SEPARATE;
		if (what == EFFECT_FORGOTTEN)
			return OFFLINE_SKIPPED;
		if (what == EFFECT_REFUSED || what == EFFECT_KNOWN)
			return OFFLINE_UNCHANGED;
		if (what == EFFECT_NUMBER)
			*ret_number = (int64_t)load_u64(exception + 8);
	}
	return OFFLINE_WRITTEN;
}

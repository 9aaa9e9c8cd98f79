/* SPDX-License-Identifier: Apache-2.0 */
/* What the log says about clients when a node starts: whose updates it holds. */
#include "replication/hermes/hermes_priv.h"

static uint32_t recover_update(struct replica *r, const struct entry *e,
			       const struct wire_message *m, uint64_t hash, bool moved)
{
	/* Compaction may have dropped a tombstone that this update replaced (Q-RANK). */
	r->deleted_version = max_u64(r->deleted_version, m->ts.version);
	if (manifest_is_named(m))
		manifest_recover_update(r, m);
	if (e && op_ts_compare(m->ts, entry_ts(e)) > 0)
		outcome_settle_by(r, e, m);
	/* The parts of shard 0 follow their record in the same log. */
	if (!moved && r->config.shard != 0 && sequence_is_part(r, m))
		hermes_of(r)->sequence.missing = m->request_id.request;
	/*
	 * Whose it is was not known then, and is not now: it may be anybody's. What was only
	 * written again had been forgotten in order.
	 */
	if (!moved && outcome_is_anonymous(r, m)) {
		r->sessions.complete = r->sessions.whole = false;
		session_stray(&r->sessions, hash, 0);
	}
	return outcome_note(r, m, hash, OUTCOME_SEEN);
}

/* ---- written again, before the log's oldest part goes (core/checkpoint.h)
 * ------------------------
 */

#define STATE_BYTES    16u
#define STATE_COMPLETE 0x01u
#define STATE_BLIND    0x02u

bool hermes_shard_restate(const struct replica *r, uint64_t *cursor, struct checkpoint_part *ret)
{
	uint32_t session = (uint32_t)(*cursor - min_u64(*cursor, 1));
	uint64_t told = *cursor >> 32; /* bytes */
	bool all = session_is_whole(&r->sessions) && session_fits_log(&r->sessions);

	if (*cursor == 0) {
		memset(ret->data, 0, STATE_BYTES);
		store_u64(ret->data, r->floor);
		store_u64(ret->data + 8, generation_pack(r) << 8);
		ret->data[8] = (uint8_t)((all ? STATE_COMPLETE : 0) |
					 (r->sessions.stray_ns != 0 ? STATE_BLIND : 0));
		ret->kind = CHECKPOINT_STATE;
		ret->bytes = STATE_BYTES;
		*cursor = 1 + (all ? SESSION_PACK_ALL : 0);
		if (ret->goes_on)
			*cursor += session_told_bytes(&r->sessions) << 32 | SESSION_PACK_REST;
		return true;
	}
	ret->kind = CHECKPOINT_SESSION;
	/* The state has promised all sessions, and one has made room since: a start must know. */
	if ((session & SESSION_PACK_ALL) && !r->sessions.complete) {
		ret->bytes = session_pack_gap(ret->data);
		*cursor -= SESSION_PACK_ALL;
		return true;
	}
	ret->bytes = session_pack(&r->sessions, &session, ret->data);
	if (ret->bytes != 0 && (session & SESSION_PACK_PLACE) != 0)
		store_u64(ret->data + 8, SESSION_PACK_MORE);
	told += ret->bytes + SESSION_RECORD_BYTES - SESSION_PACK_HEAD;
	*cursor = told << 32 | (session + 1ull);
	return ret->bytes != 0 &&
	       ((session & SESSION_PACK_ALL) || told <= session_bytes_max(&r->sessions));
}

static bool recover_state(struct replica *r, const uint8_t *data, uint32_t bytes, bool goes_on)
{
	if (bytes != STATE_BYTES)
		return false;
	session_tells(&r->sessions, goes_on);
	r->sessions.midst = false;
	r->floor = load_u64(data);
	generation_unpack(r, load_u64(data + 8) >> 8);
	/* That nobody else was ever here cannot be said before all are told of. */
	r->sessions.whole = (data[8] & STATE_COMPLETE) != 0;
	r->sessions.complete &= r->sessions.whole;
	r->sessions.dropped = 0;
	if (data[8] & STATE_BLIND)
		session_blind(&r->sessions, 0);
	return true;
}

struct recover_result hermes_shard_recover(struct replica *r, const struct recovered *in)
{
	const struct wire_message *m = in->message;
	struct recover_result out = { 0 };

	switch (in->kind) {
	case RECOVER_BEGIN: /* a table that begins in the midst of things does not know whom it
			       never met */
		session_table_clear(&r->sessions, in->log != LOG_PARTLY);
		r->sessions.midst = in->log == LOG_PARTLY;
		break;
	case RECOVER_UPDATE:
		out.outcome = recover_update(r, in->entry, m, in->hash, in->moved);
		break;
	case RECOVER_NOTE:
		if (m->request_id.client == 0) {
			generation_unpack(r, m->request_id.request);
			break;
		}
		if ((m->flags & NOTE_MANIFEST) &&
		    m->key_bytes % WIRE_MANIFEST_ITEM_BYTES == sizeof(int64_t)) {
			manifest_recover_note(r, m);
			break;
		}
		outcome_note(r,
			     &(struct wire_message) {
				     .type = WIRE_INV, .ts = m->ts, .request_id = m->request_id },
			     0, OUTCOME_UNSURE);
		break;
	case RECOVER_RESET:
		r->floor = 0;
		hermes_of(r)->sequence.missing = 0;
		generation_unpack(r, 0);
		session_table_clear(&r->sessions, false);
		break;
	case RECOVER_REJOIN: /* of keys that were confirmed later nothing was logged: whose are
				they? */
		hermes_of(r)->sequence.missing = 0;
		generation_unpack(r, 0);
		session_table_clear(&r->sessions, false);
		break;
	case RECOVER_STATE:
		out.malformed = !recover_state(r, m->value, m->value_bytes, in->goes_on);
		break;
	case RECOVER_SESSION:
		out.malformed = !session_restore(&r->sessions, m->value, m->value_bytes);
		break;
	case RECOVER_STATED:
		session_told_all(&r->sessions);
		break;
	case RECOVER_RAFT:
	case RECOVER_FORGET:
	case RECOVER_CLOCKS:
	case RECOVER_END:
		break;
	}
	return out;
}

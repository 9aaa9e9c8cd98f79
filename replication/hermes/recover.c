/* SPDX-License-Identifier: Apache-2.0 */
/* What the log says about clients when a node starts: whose updates it holds. */
#include "replication/hermes/hermes_priv.h"

uint32_t hermes_shard_recover(struct replica *r, const struct entry *e,
			      const struct wire_message *m, uint64_t hash, bool moved)
{
	if (e && op_ts_compare(m->ts, entry_ts(e)) > 0)
		outcome_settle_by(r, e, m);
	/*
	 * Whose it is was not known then, and is not now: it may be anybody's. What was only
	 * written again had been forgotten in order.
	 */
	if (m->request_id.client == 0 && !moved) {
		r->sessions.complete = r->sessions.whole = false;
		session_stray(&r->sessions, hash, 0);
	}
	return outcome_note(r, m, hash, OUTCOME_SEEN);
}

void hermes_shard_recover_note(struct replica *r, const struct request_id *request_id,
			       struct op_ts ts)
{
	struct wire_message m = { .type = WIRE_INV, .ts = ts, .request_id = *request_id };

	outcome_note(r, &m, 0, OUTCOME_UNSURE);
}

void hermes_shard_recover_reset(struct replica *r)
{
	r->floor = 0;
	session_table_clear(&r->sessions, false);
}

void hermes_shard_recover_rejoin(struct replica *r)
{
	/* Of keys that were confirmed later nothing was logged: whose they are is not known. */
	session_table_clear(&r->sessions, false);
}

/* ---- written again, before the log's oldest part goes (core/restate.h) ------------------------
 */

#define STATE_BYTES    16u
#define STATE_COMPLETE 0x01u
#define STATE_BLIND    0x02u

struct request_id hermes_shard_request_id(const struct replica *r, const struct entry *e)
{
	return outcome_request_id(r, e);
}

bool hermes_shard_restate(const struct replica *r, uint64_t *cursor, struct restatement *ret)
{
	uint32_t session = (uint32_t)(*cursor - min_u64(*cursor, 1));
	uint64_t told = *cursor >> 32; /* bytes */
	bool all = session_is_whole(&r->sessions) && session_fits_log(&r->sessions);

	if (*cursor == 0) {
		memset(ret->data, 0, STATE_BYTES);
		store_u64(ret->data, r->floor);
		ret->data[8] = (uint8_t)((all ? STATE_COMPLETE : 0) |
					 (r->sessions.stray_ns != 0 ? STATE_BLIND : 0));
		ret->kind = RESTATED_STATE;
		ret->bytes = STATE_BYTES;
		*cursor = 1 + (all ? SESSION_PACK_ALL : 0);
		if (ret->goes_on)
			*cursor += session_told_bytes(&r->sessions) << 32 | SESSION_PACK_REST;
		return true;
	}
	ret->kind = RESTATED_SESSION;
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

/* A table that begins in the midst of things does not know whom it never met. */
void hermes_shard_recover_begin(struct replica *r, enum log_kind kind)
{
	session_table_clear(&r->sessions, kind != LOG_PARTLY);
	r->sessions.midst = kind == LOG_PARTLY;
}

bool hermes_shard_recover_state(struct replica *r, const uint8_t *data, uint32_t bytes,
				bool goes_on)
{
	if (bytes != STATE_BYTES)
		return false;
	session_tells(&r->sessions, goes_on);
	r->sessions.midst = false;
	r->floor = load_u64(data);
	/* That nobody else was ever here cannot be said before all are told of. */
	r->sessions.whole = (data[8] & STATE_COMPLETE) != 0;
	r->sessions.complete &= r->sessions.whole;
	r->sessions.dropped = 0;
	if (data[8] & STATE_BLIND)
		session_blind(&r->sessions, 0);
	return true;
}

void hermes_shard_recover_stated(struct replica *r)
{
	session_told_all(&r->sessions);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Serialises client sessions for state transfer and for checkpoints. */
#include "replication/core/session/session.h"

_Static_assert(SESSION_PACK_BYTES <= VALUE_BYTES_MAX, "a pack travels as one message's value");

#define RECENT_NS 60000000000ull
/* Marks a gap. Releases that do not know the marker read it as an ordinary client. */
#define GAP_CLIENT UINT64_MAX
#define PLACE_BITS 9u /* of SESSION_PACK_PLACE; the other bits hold `narrowed` */

_Static_assert(OWN_PLACES + SESSION_WINDOW < 1u << PLACE_BITS, "a cursor names each place");

/* Refusals are omitted, because a refused update had no effect. */
static bool worth_copying(const struct session_outcome *o)
{
	if (o->request == 0 || o->fate == OUTCOME_NONE || o->fate == OUTCOME_DEAD)
		return false;
	return o->fate != OUTCOME_DONE || o->status == STATUS_OK;
}

static void pack_one(uint8_t *out, const struct session_outcome *o)
{
	store_u64(out, o->request);
	store_u64(out + 8, o->ts.version);
	store_u32(out + 16, o->ts.writer);
	out[20] = o->fate == OUTCOME_DONE ? OUTCOME_TOOK : o->fate;
	out[21] = o->has_number;
	store_u16(out + 22, 0);
	store_u64(out + 24, (uint64_t)o->number);
}

/* Once a large table holds many sessions, only the recently used ones are serialised. */
static bool should_pack(const struct session_table *t, const struct session *s, uint32_t what)
{
	if (s->client == 0 || ((what & SESSION_PACK_REST) && session_was_told(t, s)))
		return false;
	return (what & SESSION_PACK_ALL) || session_tells_all(t) ||
	       t->newest_ns - min_u64(t->newest_ns, max_u64(s->used_ns, t->began_ns)) < RECENT_NS;
}

/* Returns the session's number of outcome slots: its own, followed by any shared window. */
static uint32_t outcome_slots(const struct session_table *t, const struct session *s)
{
	return (1u << t->own_shift) + (s->wide != 0 ? t->window : 0);
}

static const struct session_outcome *outcome_at(const struct session_table *t,
						const struct session *s, uint32_t at)
{
	if (at < 1u << t->own_shift)
		return &s->window[at];
	return &t->outcomes[t->wide_at + ((s->wide - 1u) << t->window_shift) + at -
			    (1u << t->own_shift)];
}

/*
 * A cursor is session slot << 16 | outcome slot, plus flags. SESSION_PACK_ALL means that the table
 * held at most SESSIONS_MAX sessions when packing started. A session without outcomes is still
 * packed, for the sake of its floor.
 */
uint32_t session_pack(const struct session_table *t, uint32_t *cursor, uint8_t *out)
{
	uint32_t what = *cursor & (SESSION_PACK_ALL | SESSION_PACK_REST);
	uint32_t slots = (what & SESSION_PACK_ALL) ? min_u32(t->filled, SESSIONS_MAX) : t->filled;
	uint32_t slot = *cursor >> 16;
	uint32_t at = *cursor & SESSION_PACK_PLACE;
	uint32_t count = 0, end;
	const struct session *s;

	while (slot < slots && !should_pack(t, &t->list[slot], what)) {
		slot++;
		at = 0;
	}
	if (slot >= slots)
		return 0;
	s = &t->list[slot];
	end = outcome_slots(t, s);
	/* Restart a session that lost its window, which moves outcomes to slots already passed. */
	at = at >> PLACE_BITS == s->narrowed ? at & ((1u << PLACE_BITS) - 1) : 0;
	for (; at < end && count < SESSION_PACK_MAX; at++)
		if (worth_copying(outcome_at(t, s, at)))
			pack_one(out + SESSION_PACK_HEAD + SESSION_PACK_ONE * count++,
				 outcome_at(t, s, at));
	store_u64(out, s->client);
	store_u64(out + 8, max_u64(s->floor, s->lost));
	store_u64(out + 16, count);
	at = at < end ? (uint32_t)s->narrowed << PLACE_BITS | at : 1u << 16;
	*cursor = ((slot << 16) + at) | what;
	return SESSION_PACK_HEAD + SESSION_PACK_ONE * count;
}

uint32_t session_pack_gap(uint8_t *out)
{
	store_u64(out, GAP_CLIENT);
	store_u64(out + 8, UINT64_MAX);
	store_u64(out + 16, 0);
	return SESSION_PACK_HEAD;
}

static void unpack_one(struct session_table *t, struct session *s, const uint8_t *in)
{
	uint64_t request = load_u64(in);
	struct op_ts ts = { load_u64(in + 8), load_u32(in + 16) };
	struct session_outcome *o = session_place_for(t, s, request);

	if (!o || (o->request == request && op_ts_compare(o->ts, ts) > 0))
		return;
	/* A locally resolved outcome is newer than what the donor knew. */
	if (o->request == request && op_ts_compare(o->ts, ts) == 0 && o->fate != OUTCOME_SEEN)
		return;
	*o = (struct session_outcome) { .request = request,
					.ts = ts,
					.fate = in[20],
					.key = o->request == request ? o->key : 0,
					.has_number = in[21] != 0,
					.number = in[21] ? (int64_t)load_u64(in + 24) : 0 };
}

bool session_unpack(struct session_table *t, const uint8_t *in, uint32_t bytes, uint64_t now_ns)
{
	uint64_t count = bytes >= SESSION_PACK_HEAD ? load_u64(in + 16) : SESSION_PACK_MAX + 1;
	uint64_t client = bytes >= SESSION_PACK_HEAD ? load_u64(in) : 0;
	struct session *s;
	bool evicted;

	if (client == 0 || count > SESSION_PACK_MAX ||
	    bytes != SESSION_PACK_HEAD + SESSION_PACK_ONE * count)
		return false;
	for (uint32_t i = 0; i < count; i++) {
		const uint8_t *one = in + SESSION_PACK_HEAD + SESSION_PACK_ONE * i;

		if (load_u64(one) == 0 || one[20] < OUTCOME_SEEN || one[20] > OUTCOME_UNSURE)
			return false;
	}
	s = session_of(t, client);
	if (!s) /* it may have been evicted since its previous pack */
		s = session_make(t, client, UINT64_MAX, &evicted);
	if (!s)
		return true; /* the table is full and has recorded the loss */
	session_use(t, s, now_ns);
	s->told = false;
	s->floor = t->dropped == 0 ? load_u64(in + 8) : max_u64(s->floor, load_u64(in + 8));
	for (uint32_t i = 0; i < count; i++)
		unpack_one(t, s, in + SESSION_PACK_HEAD + SESSION_PACK_ONE * i);
	return true;
}

void session_unpacked(struct session_table *t, bool complete, uint64_t now_ns)
{
	t->complete = complete && t->dropped == 0;
	if (!t->complete)
		t->forgot_ns = now_ns;
}

bool session_restore(struct session_table *t, const uint8_t *in, uint32_t bytes)
{
	struct session *s = bytes < SESSION_PACK_HEAD ? NULL : session_of(t, load_u64(in));
	uint64_t before = s ? s->floor : UINT64_MAX;

	if (bytes == SESSION_PACK_HEAD && load_u64(in) == GAP_CLIENT && load_u64(in + 16) == 0) {
		t->complete = t->whole = false;
		return true;
	}
	if (!session_unpack(t, in, bytes, 0))
		return false;
	s = session_of(t, load_u64(in));
	if (!s)
		return true;
	session_told(t, s);
	if (t->midst || load_u64(in + 8) == SESSION_PACK_MORE) {
		s->floor = before;
		return true;
	}
	/* If the client ever reported its progress, only lost outcomes can explain a floor. */
	if (t->whole && s->floor != 0 && s->floor != UINT64_MAX) {
		s->lost = s->floor;
		s->newest = max_u64(s->newest, s->lost - 1);
		memset(s->here, 0xff, sizeof(s->here));
	}
	return true;
}

void session_tells(struct session_table *t, bool goes_on)
{
	if (t->telling)
		t->telling->told = false;
	t->telling = NULL;
	for (uint32_t i = 0; i < t->filled && !goes_on; i++)
		t->list[i].told = false;
}

/*
 * Until the checkpoint ends, a missing client may simply not have been read yet. A client that
 * appeared during a complete checkpoint without being part of it is new.
 */
void session_told_all(struct session_table *t)
{
	if (!t->whole || t->dropped != 0)
		return;
	t->complete = true;
	for (uint32_t i = 0; i < t->filled; i++)
		if (!t->list[i].told && t->list[i].floor == UINT64_MAX)
			t->list[i].floor = 0;
}

/* With `told`, counts only the sessions that an interrupted checkpoint already wrote. */
static uint64_t bytes_exactly(const struct session_table *t, bool told)
{
	uint64_t bytes = 0;

	for (uint32_t i = 0; i < t->filled; i++) {
		const struct session *s = &t->list[i];
		uint32_t count = 0;

		if (s->client == 0 || (told && !session_was_told(t, s)))
			continue;
		for (uint32_t k = 0; k < outcome_slots(t, s); k++)
			count += outcome_at(t, s, k)->request != 0;
		bytes += count * SESSION_PACK_ONE +
			 (count / SESSION_PACK_MAX + 1) * SESSION_RECORD_BYTES;
	}
	return bytes;
}

/* Upper bound for `sessions` sessions of a large table, of which `wides` have a window. */
static uint64_t bytes_at_most(const struct session_table *t, uint32_t sessions, uint32_t wides)
{
	uint64_t one = SESSION_RECORD_BYTES + OWN_PLACES * SESSION_PACK_ONE;

	return sessions * one +
	       (uint64_t)wides * (t->window * SESSION_PACK_ONE +
				  (t->window / SESSION_PACK_MAX + 1) * SESSION_RECORD_BYTES);
}

uint64_t session_bytes(const struct session_table *t)
{
	if (!session_is_counted(t))
		return bytes_exactly(t, false);
	return min_u64(bytes_at_most(t, t->filled, t->wides_used), session_bytes_max(t));
}

bool session_fits_log(const struct session_table *t)
{
	return !session_is_counted(t) ||
	       bytes_at_most(t, t->filled, t->wides_used) <= session_bytes_max(t);
}

uint64_t session_told_bytes(const struct session_table *t)
{
	/* Cap at the total, or the previous checkpoint would appear to be garbage. */
	return min_u64(bytes_exactly(t, true), session_bytes(t));
}

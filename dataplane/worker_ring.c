/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The log is a ring of segments, and never full as long as what counts fits it. What was last
 * written in its oldest segments is written again, from memory, a little with each write; then they
 * are given up. A pass looks at all keys, by the segment of each (store_next_in), and at what each
 * shard must tell beside them (core/restate.h).
 *
 * How much is due, and what room there is for it, says worker_room.c. What fits into the last block
 * of a batch costs no longer write, so it goes first.
 */
#include "dataplane/worker_priv.h"

#include <errno.h>

#include "replication/core/slot.h"

#define SPARE_SEGMENTS	 3u	      /* that data may never take */
#define LOOKS		 4096u	      /* at places of the store, in one round, */
#define LOOKS_TIGHT	 (64 * LOOKS) /* or when others wait for room */
#define TURN_BYTES	 (32u << 10)  /* written again in one round, at most, */
#define TURN_BYTES_DUE	 (128u << 10) /* or when so much is due */
#define AHEAD_BYTES	 (64 << 10)   /* so much may be done before it is due, if it is for free */
#define LATE_BYTES	 (16 << 10)   /* so much may wait for a place that is for free */
#define RESTATED_AT_ONCE 3u	      /* of a shard: its state, and what its Raft core says */
#define SERVICE_BYTES	 (MEMBERSHIP_ACTIONS_MAX * RECORD_BYTES_MAX)
#define COUNTS		 16u	     /* in one segment, of what shards must tell */
#define COPIED_BYTES	 (64u << 10) /* more than a copy brings of clients in one round */
#define COPY_WAITS_NS	 1000000u    /* before it looks again whether there is room */

static uint32_t service_unit(const struct worker *w)
{
	return w->shard_count;
}

/* ---- how full it is -------------------------------------------------------------------------- */

uint64_t worker_ring_live(const struct worker *w)
{
	const struct bodies *b = store_bodies(w->store);

	return store_logged_bytes(w->store) + b->log_bytes - b->loose_log_bytes + w->ring.pieces;
}

/*
 * worker_ring_usable: the largest sum for which moving always finds room, with one large value in
 * the oldest segment; and never more than leaves something to turn round in.
 */
uint64_t worker_ring_usable(const struct worker *w)
{
	int64_t segments = (int64_t)wal_segments(w->wal), segment = w->sb.segment_bytes;
	int64_t most = (segments - 1) * worker_room_of_segment(w),
		body = (int64_t)w->body.bytes_max;
	int64_t step = min_i64(segment / 2, (ACTIONS_MAX + 16) * RECORD_BYTES_MAX);

	most -= most / 64 + segment + body + worker_room_ease(w);
	most = min_i64(most, (segments - SPARE_SEGMENTS) * (segment - step));
	return (uint64_t)max_i64(most, segment / 4);
}

/* ---- what units must tell -------------------------------------------------------------------- */

/*
 * count_state: what a unit must tell, with room to grow, lies where it was told last; but for what
 * the last life told once more before it died.
 */
static void count_state(struct worker *w, uint32_t unit, uint64_t bytes)
{
	struct worker_ring *ring = &w->ring;
	uint64_t told = 0;

	if (ring->told_since[unit] != 0)
		told = min_u64(replica_told_bytes(w->replica[w->shards[unit]]), bytes);
	ring->states_in[ring->state_at[unit]] -= ring->state_bytes[unit] - ring->told_bytes[unit];
	ring->states_in[ring->told_at[unit]] -= ring->told_bytes[unit];
	ring->pieces += bytes - ring->state_bytes[unit];
	ring->state_bytes[unit] = bytes;
	ring->told_bytes[unit] = told;
	/* A new log has not been told yet: all that there was lies in it. */
	ring->state_at[unit] = max_u32(ring->stated_in[unit], ring->below) % SEGMENTS_MAX;
	ring->told_at[unit] = ring->told_since[unit] % SEGMENTS_MAX;
	ring->states_in[ring->state_at[unit]] += bytes - told;
	ring->states_in[ring->told_at[unit]] += told;
}

static uint64_t with_room_to_grow(uint64_t bytes)
{
	return bytes + bytes / 4;
}

static uint64_t state_bytes(const struct worker *w, uint32_t unit)
{
	if (unit == service_unit(w))
		return w->service.membership ? SERVICE_BYTES : 0;
	return with_room_to_grow(replica_restate_bytes(w->replica[w->shards[unit]]));
}

/*
 * worker_ring_look: a start does not look at a segment without records, so several may have begun
 * since the last look. Each is taken to begin behind all entries there are now. So segment_of may
 * name one that is too old, and a key is moved early; with one that is too new it would be lost.
 */
void worker_ring_look(struct worker *w)
{
	struct worker_ring *ring = &w->ring;
	uint32_t begun = min_u32(wal_segment(w->wal) - ring->segment, SEGMENTS_KNOWN);

	if (begun == 0)
		return;
	ring->segment = wal_segment(w->wal);
	for (uint16_t i = 0; i < w->shard_count; i++) {
		const struct raft *raft = replica_raft(w->replica[w->shards[i]]);
		uint64_t last = raft ? raft_last(raft) : 0;

		for (uint32_t back = 0; back < begun; back++)
			ring->last_at[i][(ring->segment - back) % SEGMENTS_KNOWN] = last;
	}
}

/*
 * worker_ring_count: where that takes a while, one shard after the other: each of a few once a
 * segment, many more often, so that none has outgrown its room by then.
 */
void worker_ring_count(struct worker *w)
{
	uint32_t shards = w->shard_count, round = COUNTS * min_u32(max_u32(shards, 1), 4);
	uint32_t turn = w->ring.turn++ % round;

	for (uint32_t i = 0; i < shards; i++)
		if (i * round / shards == turn || replica_is_counted(w->replica[w->shards[i]]))
			count_state(w, i, state_bytes(w, i));
}

/* admit_clients: engine hermes: a copy brings them bit by bit. Each counts before the next comes.
 */
static void admit_clients(struct worker *w, uint32_t unit)
{
	struct worker_ring *ring = &w->ring;
	uint64_t before = ring->state_bytes[unit];

	count_state(w, unit, state_bytes(w, unit));
	if (ring->state_bytes[unit] > before) {
		if (ring->piece != 0 && ring->unit == unit)
			ring->half_told += ring->state_bytes[unit] - before;
		worker_room_look(w);
	}
	if (worker_room_bears(w, COPIED_BYTES))
		return;
	ring->coming = COPIED_BYTES; /* all shards wait for the same */
	replica_copy_later(w->replica[w->shards[unit]], w->now_ns + COPY_WAITS_NS);
}

/*
 * worker_ring_admit: engine raft: what a shard must tell grows at once by the end of a copy, and
 * has to be written again when the segment goes where it was told last, which may be the oldest
 * one.
 */
void worker_ring_admit(struct worker *w)
{
	struct worker_ring *ring = &w->ring;
	uint64_t bytes;

	ring->coming = 0;
	for (uint16_t i = 0; i < w->shard_count && !w->failed; i++) {
		struct replica *r = w->replica[w->shards[i]];
		bool half = ring->piece != 0 && ring->unit == i;

		if (replica_copies_clients(r))
			admit_clients(w, i);
		if (!replica_copy_waits(r, &bytes))
			continue;
		bytes = with_room_to_grow(bytes);
		bytes -= min_u64(bytes, ring->state_bytes[i] - ring->told_bytes[i]);
		if (!worker_room_bears(w, half ? 2 * bytes : bytes)) {
			ring->coming += bytes;
			continue;
		}
		replica_log_copy(r);
		ring->half_told += half ? bytes : 0;
		count_state(w, i, state_bytes(w, i));
		worker_room_look(w);
	}
}

/* ---- segments -------------------------------------------------------------------------------- */

/* fits: nobody waits for what moves: it leaves batches free to others while some are written. */
static bool fits(struct worker *w, uint32_t n)
{
	return (worker_rx_spares(w, n) || !wal_busy(w->wal)) && worker_room_fits(w, n, ROOM_MOVES);
}

/*
 * segment_of: where the log has the entry of this index, or an older one. What a later leader
 * replaced may lie in a newer one, which does no harm.
 */
static uint32_t segment_of(const struct worker *w, uint32_t unit, uint64_t index)
{
	const struct worker_ring *ring = &w->ring;
	uint32_t segment = ring->segment, oldest = ring->below;

	if (segment - oldest >= SEGMENTS_KNOWN)
		oldest = segment + 1 - SEGMENTS_KNOWN;
	while (segment > oldest && index <= ring->last_at[unit][segment % SEGMENTS_KNOWN])
		segment--;
	return index > ring->last_at[unit][segment % SEGMENTS_KNOWN] ? segment : ring->below;
}

void worker_ring_count_open(struct worker *w)
{
	struct worker_ring *ring = &w->ring;

	ring->open = 0;
	for (uint16_t i = 0; i < w->shard_count; i++) {
		const struct replica *r = w->replica[w->shards[i]];
		uint32_t oldest = wal_segment_of(w->wal, replica_log_needs(r, true));
		uint64_t bytes = replica_open_bytes(r);

		/* Of those from before this start only that is known. */
		if (ring->entries && ring->unit == i)
			bytes = min_u64(bytes, ring->entries_left);
		else
			oldest = max_u32(oldest, ring->stated_in[i]);
		ring->open_in[ring->open_at[i]] -= ring->open_bytes[i];
		ring->open_bytes[i] = bytes;
		ring->open_at[i] =
			max_u32(min_u32(oldest, ring->segment), ring->below) % SEGMENTS_MAX;
		ring->open_in[ring->open_at[i]] += ring->open_bytes[i];
		ring->open += replica_open_bytes(r);
	}
}

void worker_ring_applied(struct worker *w, uint16_t shard, const struct entry *e)
{
	uint32_t unit = shard / w->config.worker_count;
	uint64_t before = store_logged(w->store, e, segment_of(w, unit, e->version));

	w->ring.untold_of[unit] += before;
	w->ring.untold += before;
}

/*
 * skip_empty: segments that the last life had emptied, and not given up yet: that needs no room
 * now, and there may be none. What a shard was receiving lies anywhere.
 */
static void skip_empty(struct worker *w)
{
	for (uint16_t i = 0; i < w->shard_count; i++)
		if (replica_log_needs(w->replica[w->shards[i]], false) != UINT64_MAX)
			return;
	while (w->ring.below < wal_segment(w->wal) && worker_room_counts_in(w, w->ring.below) == 0)
		w->ring.below++;
	worker_body_free_idle(w, w->ring.below);
}

/*
 * look_at_half: a large value whose pieces came out of order, or twice, looks half moved, and what
 * is must be finished first, wherever it lies. It need not be: what leaves more room is right.
 */
static void look_at_half(struct worker *w)
{
	const struct worker_body_move move = w->body.move;
	int64_t left;

	worker_room_look(w);
	left = worker_room_left(w);
	if (move.piece == 0)
		return;
	w->body.move = (struct worker_body_move) { .piece = 0 };
	worker_room_look(w);
	if (worker_room_left(w) > left)
		return;
	w->body.move = move;
	worker_room_look(w);
}

void worker_ring_recovered(struct worker *w)
{
	for (uint16_t i = 0; i < w->shard_count; i++)
		replica_recover_end(w->replica[w->shards[i]]);
	w->ring.untold = 0;
	memset(w->ring.untold_of, 0, sizeof(w->ring.untold_of));
	if (wal_segments(w->wal) == 0) /* of the format before: it will be moved */
		return;
	for (uint32_t i = 0; i <= w->shard_count; i++)
		count_state(w, i, state_bytes(w, i));
	worker_ring_count_open(w);
	skip_empty(w);
	look_at_half(w);
	w->ring.short_at_start = worker_log_lacks(w) != 0;
}

/* ---- what is written again ------------------------------------------------------------------- */

uint64_t worker_ring_append(struct worker *w, const struct record *record)
{
	uint32_t bytes = record_bytes(record);

	w->ring.moved += bytes;
	w->ring.alone += bytes;
	w->ring.records++;
	w->ring.due -= bytes;
	return wal_append_again(w->wal, record);
}

/* needs: a state counts only together with what the log has since that segment. */
static uint64_t append_piece(struct worker *w, uint16_t shard, const struct restatement *piece,
			     uint32_t needs)
{
	struct record record = {
		.kind = piece->kind == RESTATED_STATE ? RECORD_STATE : RECORD_SESSION,
		.ts = { piece->kind == RESTATED_STATE ? needs : 0, 0 },
		.shard = shard,
		.value = piece->data,
		.value_bytes = (uint16_t)piece->bytes,
	};

	if (piece->kind == RESTATED_RAFT)
		record_of_raft(&record, shard, &piece->raft);
	return worker_ring_append(w, &record);
}

void worker_ring_tell(struct worker *w, uint16_t shard)
{
	uint64_t *untold = &w->ring.untold_of[shard / w->config.worker_count];
	struct restatement piece = { 0 };

	if (replica_tell_effects(w->replica[shard], &piece))
		append_piece(w, shard, &piece, 0);
	w->ring.untold -= *untold;
	*untold = 0;
}

/* move_key: false: its value is large, and there is more of it. */
static bool move_key(struct worker *w, struct entry *e)
{
	uint32_t body = store_settle(w->store, e);
	uint16_t shard = slot_shard_of_key(e->blob, e->key_bytes, w->sb.shard_count);
	const struct replica *r = w->replica[shard];
	struct record record = {
		.key = e->blob,
		.value = entry_value(e),
		.ts = entry_ts(e),
		.request_id = replica_request_id(r, e),
		.epoch = replica_epoch(r),
		.base = e->base,
		.key_bytes = e->key_bytes,
		.value_bytes = e->value_bytes,
		.shard = shard,
		.flags = e->flags,
		.kind = RECORD_UPDATE,
		.moved = true,
	};

	if (body != BODY_NONE && body_is_whole(store_bodies(w->store), body) &&
	    body_at(store_bodies(w->store), body)->segment <= w->ring.upto &&
	    !worker_body_move(w, body))
		return false;
	worker_ring_append(w, &record);
	store_logged(w->store, e, wal_segment(w->wal));
	return true;
}

/* move_keys: one key of the segments that are emptied. False: there is none left, or no room. */
static bool move_keys(struct worker *w, uint32_t *looks)
{
	struct entry *e = NULL;
	uint32_t cursor = w->ring.cursor;

	*looks -= store_next_in(w->store, &w->ring.cursor, w->ring.upto, *looks, &e);
	if (!e)
		return *looks != 0;
	if (!fits(w, 3)) {
		w->ring.cursor = cursor;
		return false;
	}
	worker_ring_tell(w, slot_shard_of_key(e->blob, e->key_bytes, w->sb.shard_count));
	if (!move_key(w, e)) /* this key again */
		w->ring.cursor = w->ring.cursor == STORE_END ? cursor : w->ring.cursor - 1;
	return true;
}

/* stated: the shard, or the view service, has told all that it must; a start learns that, too. */
static void stated(struct worker *w, uint32_t unit, uint16_t shard)
{
	struct record record = { .kind = RECORD_STATED,
				 .shard = shard,
				 .ts = { w->ring.stated_in[unit], 0 } };

	worker_ring_append(w, &record);
}

/* restate_service: all of it at once; its log is short. */
static bool restate_service(struct worker *w)
{
	struct membership *m = w->service.membership;
	struct restatement piece = { 0 };
	uint64_t cursor = 0;

	if (!m || w->ring.stated_in[service_unit(w)] > w->ring.upto)
		return true;
	if (!fits(w, MEMBERSHIP_ACTIONS_MAX))
		return false;
	w->ring.stated_in[service_unit(w)] = wal_segment(w->wal);
	while (membership_restate(m, &cursor, &piece))
		append_piece(w, RECORD_SHARD_VIEW, &piece, wal_segment(w->wal));
	stated(w, service_unit(w), RECORD_SHARD_VIEW);
	count_state(w, service_unit(w), SERVICE_BYTES);
	return true;
}

/* moves_log: all is written into another log, and nothing happens meanwhile. */
static bool moves_log(const struct worker *w)
{
	return wal_first(w->wal) > w->ring.upto;
}

/* go_on_telling: what the last life told before it died need not be told again, if it stays. */
static void go_on_telling(struct worker *w, uint32_t *stated_in)
{
	struct worker_ring *ring = &w->ring;
	uint32_t *since = &ring->told_since[ring->unit];

	ring->goes_on = *since > ring->upto;
	if (ring->goes_on)
		*stated_in = min_u32(*stated_in, *since);
	else
		*since = 0;
	count_state(w, ring->unit, state_bytes(w, ring->unit));
	ring->half_told = ring->state_bytes[ring->unit] - ring->told_bytes[ring->unit];
	*since = 0;
	count_state(w, ring->unit, ring->state_bytes[ring->unit]);
}

/*
 * begin_shard: engine raft: where entries that are not applied lie in segments that go, they are
 * written again, too; meanwhile the shard takes no others, so that they stand in order. False: it
 * must wait.
 */
static bool begin_shard(struct worker *w, struct replica *r)
{
	struct worker_ring *ring = &w->ring;
	uint32_t *stated_in = &ring->stated_in[ring->unit], since;

	if (wal_segment_of(w->wal, replica_log_needs(r, false)) <= ring->upto && !moves_log(w)) {
		if (worker_room_is_tight(w)) /* else it may end by itself */
			replica_log_copy_anew(r);
		return false;
	}
	if (!fits(w, RESTATED_AT_ONCE + 2))
		return false;
	worker_ring_tell(w, w->shards[ring->unit]);
	since = wal_segment_of(w->wal, replica_log_needs(r, true));
	ring->entries = since <= ring->upto || moves_log(w);
	ring->from = wal_seq_next(w->wal);
	ring->entries_left = replica_open_bytes(r);
	replica_hold_log(r, ring->entries);
	/* What a copy under way began with is not among the pieces; entries are, if asked for. */
	*stated_in =
		min_u32(wal_segment(w->wal), wal_segment_of(w->wal, replica_log_needs(r, false)));
	if (!ring->entries)
		*stated_in = min_u32(*stated_in, since);
	go_on_telling(w, stated_in);
	return true;
}

/* entries_done: all entries of the shard that are not applied have been written again. */
static void entries_done(struct worker *w, struct replica *r)
{
	if (!w->ring.entries)
		return;
	w->ring.entries = false;
	replica_logged_again(r, w->ring.from);
	replica_hold_log(r, false);
}

/* restate_piece: false: there was none left. */
static bool restate_piece(struct worker *w, struct replica *r)
{
	struct restatement piece = { .entries = w->ring.entries, .goes_on = w->ring.goes_on };

	if (!replica_restate(r, &w->ring.piece, &piece))
		return false;
	if (piece.kind == RESTATED_SESSION)
		entries_done(w, r);
	append_piece(w, w->shards[w->ring.unit], &piece, w->ring.stated_in[w->ring.unit]);
	if (piece.kind == RESTATED_RAFT && piece.raft.kind == RAFT_RECORD_ENTRY)
		w->ring.entries_left -=
			min_u64(w->ring.entries_left, RECORD_HEAD_BYTES + piece.raft.entry.bytes);
	w->ring.half_told -= min_u64(w->ring.half_told, RECORD_HEAD_BYTES + piece.bytes);
	return true;
}

/* restate_shard: the next pieces of the shard whose turn it is. False: no room, or it must wait. */
static bool restate_shard(struct worker *w)
{
	struct replica *r = w->replica[w->shards[w->ring.unit]];
	uint32_t pieces = w->ring.piece == 0 ? RESTATED_AT_ONCE : 1;

	if (w->ring.piece == 0 && w->ring.stated_in[w->ring.unit] > w->ring.upto) {
		w->ring.unit++;
		return true;
	}
	if (w->ring.piece == 0 ? !begin_shard(w, r) : !fits(w, 2))
		return false;
	worker_ring_tell(w, w->shards[w->ring.unit]); /* a piece says what became of all applied */
	while (pieces > 0 && restate_piece(w, r))
		pieces--;
	if (pieces == 0)
		return true;
	entries_done(w, r);
	stated(w, w->ring.unit, w->shards[w->ring.unit]);
	w->ring.half_told = 0;
	w->ring.piece = 0;
	w->ring.unit++;
	return true;
}

/*
 * end_pass: the segments go if nothing that counts lies in them. What applied entries did must be
 * known without what was there before; and an entry of the log may have been applied, and changed
 * its key, when the walk had passed that one: then it goes round again. False: no room.
 */
static bool end_pass(struct worker *w)
{
	struct worker_ring *ring = &w->ring;

	for (uint16_t i = 0; i < w->shard_count; i++) {
		if (!fits(w, 2))
			return false;
		worker_ring_tell(w, w->shards[i]);
	}
	for (uint32_t segment = min_u32(ring->below, ring->upto); segment <= ring->upto; segment++)
		if (store_in_segment(w->store, segment) != 0)
			ring->cursor = 0;
	if (ring->cursor == 0 || !worker_body_clear(w, ring->upto))
		return true;
	ring->below = ring->upto + 1;
	ring->upto = 0;
	worker_room_look(w);
	return true;
}

/*
 * pass_end: up to which segment the next pass goes. One look at all keys is enough for several; but
 * none of them is free before all are, so what counts in them must fit the room there is now.
 */
static uint32_t pass_end(const struct worker *w)
{
	const uint32_t below = w->ring.below, newest = wal_segment(w->wal);
	int64_t room = worker_room_free(w) / 2, live = worker_room_counts_in(w, below);
	uint32_t end = below;

	while (end + 1 < newest && end - below < (newest + 1 - below) / 16) {
		live += worker_room_counts_in(w, end + 1);
		if (live > room)
			break;
		end++;
	}
	return end;
}

/* go_on: the next bit of the pass. False: not now. */
static bool go_on(struct worker *w, uint32_t *looks)
{
	struct worker_ring *ring = &w->ring;
	uint32_t body = worker_body_half_moved(w);

	if (ring->upto == 0) {
		ring->upto = pass_end(w);
		ring->cursor = 0;
		ring->unit = 0;
		ring->piece = 0;
	}
	if (body != BODY_NONE) {
		if (!fits(w, 1))
			return false;
		worker_body_move(w, body);
		return true;
	}
	if (ring->cursor != STORE_END)
		return move_keys(w, looks);
	if (ring->unit < w->shard_count)
		return restate_shard(w);
	return restate_service(w) && end_pass(w);
}

/*
 * is_due: more is to be written again in this round. When nobody else has written anything while
 * all that counts was, it would only go round.
 */
static bool is_due(const struct worker *w)
{
	const struct worker_ring *ring = &w->ring;

	if (ring->entries) /* a shard takes nothing until that is done */
		return true;
	if (ring->alone > worker_room_counts(w) + 2 * w->sb.segment_bytes)
		return false;
	if (worker_room_is_tight(w) || ring->coming != 0)
		return true;
	if (ring->early)
		return false;
	if (ring->due > LATE_BYTES)
		return true;
	return ring->due > -AHEAD_BYTES && wal_padding(w->wal) >= 2 * RECORD_BYTES_MAX;
}

/*
 * mend: the log is damaged, and what counts there is in memory: all up to that segment must be
 * emptied, and then a new one be begun. Returns that segment, if it can be emptied now; or 0.
 */
static uint32_t mend(struct worker *w)
{
	uint32_t damaged = wal_damaged(w->wal);

	if (damaged == 0)
		return 0;
	/* What is left of the newest one stays empty. */
	if (damaged < w->ring.below ||
	    (damaged == wal_segment(w->wal) &&
	     worker_room_left(w) >= worker_room_ease(w) + (int64_t)wal_room(w->wal)))
		worker_room_begin(w);
	return damaged < wal_segment(w->wal) ? wal_damaged(w->wal) : 0;
}

/* account: what others have written since the last round must be paid for. */
static void account(struct worker *w)
{
	const struct wal_counters *c = wal_counters(w->wal);
	struct worker_ring *ring = &w->ring;
	uint64_t others = c->records - c->segments - ring->records;
	uint64_t counts = worker_room_counts(w);

	ring->due += (int64_t)((c->bytes - ring->written) * ring->rate / RATE_UNIT);
	if (ring->early)
		ring->due = min_i64(ring->due, 0);
	ring->written = c->bytes;
	/* Also what counts no more leaves gaps, and old values go without a record. */
	if (others != ring->others || counts < ring->counted)
		ring->alone = 0;
	ring->others = others;
	ring->counted = counts;
}

/* most: bytes to write again in this round. */
static uint64_t most(const struct worker *w)
{
	if (worker_room_is_tight(w))
		return UINT64_MAX;
	return (uint64_t)max_i64(TURN_BYTES, min_i64(w->ring.due, TURN_BYTES_DUE));
}

/*
 * tell_all: engine raft: once a segment, and when much is untold. After a start entries count that
 * nobody has told of, beside all that their keys were before: they must not be old, nor many.
 */
static void tell_all(struct worker *w)
{
	for (uint16_t i = 0; i < w->shard_count; i++) {
		if (!fits(w, 2))
			return;
		worker_ring_tell(w, w->shards[i]);
	}
	w->ring.told = w->ring.segment;
}

bool worker_ring_turn(struct worker *w)
{
	uint32_t looks = worker_room_is_tight(w) ? LOOKS_TIGHT : LOOKS;
	uint32_t damaged = w->apart ? 0 : mend(w);
	/* With nothing else to write it goes on at once. */
	bool idle = damaged != 0 && !wal_busy(w->wal);
	uint64_t moved = w->ring.moved, end;

	account(w);
	worker_room_turn(w);
	/* A life that writes to the log says by it that the others knew it (identity.c). */
	w->ring.moves = false;
	if (w->apart || w->failed || w->ring.below >= wal_segment(w->wal))
		return false;
	if (w->sb.engine == ENGINE_RAFT &&
	    (w->ring.told != w->ring.segment || w->ring.untold > worker_room_untold(w)))
		tell_all(w);
	end = moved + min_u64(most(w), UINT64_MAX - moved);
	while (looks != 0 && w->ring.moved < end &&
	       ((idle && w->ring.below <= damaged) || is_due(w)))
		if (!go_on(w, &looks))
			break;
	w->ring.moves = w->ring.moved != moved || looks == 0;
	return w->ring.moves;
}

void worker_ring_recover_stated(struct worker *w, const struct record *record)
{
	uint32_t unit = record->shard == RECORD_SHARD_VIEW ? service_unit(w)
							   : record->shard / w->config.worker_count;

	w->ring.stated_in[unit] = max_u32(w->ring.below, (uint32_t)record->ts.version);
	w->ring.told_since[unit] = 0;
}

bool worker_ring_recover_state(struct worker *w, const struct record *record)
{
	uint32_t *since = &w->ring.told_since[record->shard / w->config.worker_count];
	uint32_t before = *since;

	*since = (uint32_t)record->ts.version;
	return *since == before;
}

/* ---- another log ----------------------------------------------------------------------------- */

/* flush: until nothing is under way; blocks. */
static int flush(struct worker *w, struct blockdev *disk)
{
	int rc = 0;

	while (rc == 0 && wal_busy(w->wal)) {
		rc = wal_submit(w->wal, w->now_ns);
		if (rc == 0)
			blockdev_wait(disk);
		(void)wal_poll(w->wal);
	}
	return rc != 0 ? rc : wal_failed(w->wal);
}

/* move: all that counts, into the log at hand; what lies in segments up to `last` is elsewhere. */
static int move(struct worker *w, uint32_t last, struct blockdev *disk)
{
	int rc = 0;

	memset(&w->ring, 0, sizeof(w->ring));
	w->ring.below = last + 1;
	w->ring.upto = last;
	for (uint32_t i = 0; i <= w->shard_count; i++)
		w->ring.stated_in[i] = last;
	while (rc == 0 && w->ring.upto != 0) {
		uint32_t looks = LOOKS;

		if (go_on(w, &looks))
			continue;
		if (looks != 0 && !wal_busy(w->wal))
			return -ENOSPC;
		rc = flush(w, disk);
	}
	return rc != 0 ? rc : flush(w, disk);
}

int worker_move_log(struct worker *w, struct superblock *sb, struct blockdev *disk)
{
	_Alignas(BLOCK_BYTES) uint8_t scratch[BLOCK_BYTES];
	const struct worker_logs *logs = &w->logs;
	uint32_t last = max_u32(logs->segment, 1), incarnation = w->sb.incarnation;
	struct record record;
	uint64_t offset;
	int rc;

	sb->moved = 0;
	sb->features |= logs->features;
	w->sb = *sb;
	w->wal = wal_init(w->wal, &w->config.wal, disk, sb);
	rc = wal_recover_next(w->wal, &record, &offset);
	if (rc != 0)
		return rc < 0 ? rc : -EEXIST;
	memset(&w->ring, 0, sizeof(w->ring));
	w->ring.below = 1;
	if (logs->extent != 0 || w->count.recovered_records != 0) { /* else it begins as new */
		wal_continue(w->wal, logs->extent, last, logs->wrote);
		rc = move(w, last, disk);
	}
	if (rc != 0)
		return rc;
	sb->moved = wal_extent(w->wal) - logs->extent;
	rc = superblock_advance(disk, scratch, sb, incarnation);
	if (rc == 0)
		wal_go_on(w->wal, sb);
	w->sb = *sb;
	worker_body_init(w); /* the log has another size */
	worker_ring_recovered(w);
	return rc;
}

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The log is a ring of segments, and never full as long as what counts fits it. What was last
 * written in its oldest segments is written again, from memory, a little with each write; then they
 * are given up. A pass looks at all keys, by the segment of each (store_next_in), and at what each
 * shard must tell beside them (core/restate.h).
 *
 * How much is due, and what room there is for it, says room.c. What fits into the last block
 * of a batch costs no longer write, so it goes first.
 */
#include "dataplane/log/log_priv.h"

#include <errno.h>

#include "replication/core/slot.h"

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

static uint32_t service_unit(const struct log *l)
{
	return l->base->shard_count;
}

/* ---- what units must tell -------------------------------------------------------------------- */

/*
 * count_state: what a unit must tell, with room to grow, lies where it was told last; but for what
 * the last life told once more before it died.
 */
static void count_state(struct log *l, uint32_t unit, uint64_t bytes)
{
	struct ring *ring = &l->ring;
	uint64_t told = 0;

	if (ring->told_since[unit] != 0)
		told = min_u64(replica_restate_bytes(l->base->own[unit], true), bytes);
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

static uint64_t state_bytes(const struct log *l, uint32_t unit)
{
	if (unit == service_unit(l))
		return l->service ? SERVICE_BYTES : 0;
	return with_room_to_grow(replica_restate_bytes(l->base->own[unit], false));
}

/*
 * ring_look: a start does not look at a segment without records, so several may have begun
 * since the last look. Each is taken to begin behind all entries there are now. So segment_of may
 * name one that is too old, and a key is moved early; with one that is too new it would be lost.
 */
void ring_look(struct log *l)
{
	struct ring *ring = &l->ring;
	uint32_t begun = min_u32(wal_segment(l->wal) - ring->segment, SEGMENTS_KNOWN);

	if (begun == 0)
		return;
	ring->segment = wal_segment(l->wal);
	for (uint16_t i = 0; i < l->base->shard_count; i++) {
		const struct raft *raft = replica_raft(l->base->own[i]);
		uint64_t last = raft ? raft_last(raft) : 0;

		for (uint32_t back = 0; back < begun; back++)
			ring->last_at[i][(ring->segment - back) % SEGMENTS_KNOWN] = last;
	}
}

/*
 * ring_count: where that takes a while, one shard after the other: each of a few once a
 * segment, many more often, so that none has outgrown its room by then.
 */
void ring_count(struct log *l)
{
	uint32_t shards = l->base->shard_count, round = COUNTS * min_u32(max_u32(shards, 1), 4);
	uint32_t turn = l->ring.turn++ % round;

	for (uint32_t i = 0; i < shards; i++)
		if (i * round / shards == turn || replica_log(l->base->own[i]).is_counted)
			count_state(l, i, state_bytes(l, i));
}

/* admit_clients: engine hermes: a copy brings them bit by bit. Each counts before the next comes.
 */
static void admit_clients(struct log *l, uint32_t unit)
{
	struct ring *ring = &l->ring;
	uint64_t before = ring->state_bytes[unit];

	count_state(l, unit, state_bytes(l, unit));
	if (ring->state_bytes[unit] > before) {
		if (ring->piece != 0 && ring->unit == unit)
			ring->half_told += ring->state_bytes[unit] - before;
		room_look(l);
	}
	if (room_bears(l, COPIED_BYTES))
		return;
	ring->coming = COPIED_BYTES; /* all shards wait for the same */
	replica_log_tell(l->base->own[unit], LOG_DEFERS_COPY, l->base->now_ns + COPY_WAITS_NS);
}

/*
 * ring_admit: engine raft: what a shard must tell grows at once by the end of a copy, and
 * has to be written again when the segment goes where it was told last, which may be the oldest
 * one.
 */
void ring_admit(struct log *l)
{
	struct ring *ring = &l->ring;
	uint64_t bytes;

	ring->coming = 0;
	for (uint16_t i = 0; i < l->base->shard_count && !l->base->failed; i++) {
		struct replica *r = l->base->own[i];
		struct replica_copy copy = replica_copy(r);
		bool half = ring->piece != 0 && ring->unit == i;

		if (copy.comes)
			admit_clients(l, i);
		if (copy.waits_bytes == 0)
			continue;
		bytes = with_room_to_grow(copy.waits_bytes);
		bytes -= min_u64(bytes, ring->state_bytes[i] - ring->told_bytes[i]);
		if (!room_bears(l, half ? 2 * bytes : bytes)) {
			ring->coming += bytes;
			continue;
		}
		replica_log_tell(r, LOG_TAKES_COPY, 0);
		ring->half_told += half ? bytes : 0;
		count_state(l, i, state_bytes(l, i));
		room_look(l);
	}
}

/* ---- segments -------------------------------------------------------------------------------- */

/* fits: nobody waits for what moves: it leaves batches free to others while some are written. */
static bool fits(struct log *l, uint32_t n)
{
	return (room_spares(l, n) || !wal_busy(l->wal)) && room_fits(l, n, ROOM_MOVES);
}

/*
 * segment_of: where the log has the entry of this index, or an older one. What a later leader
 * replaced may lie in a newer one, which does no harm.
 */
static uint32_t segment_of(const struct log *l, uint32_t unit, uint64_t index)
{
	const struct ring *ring = &l->ring;
	uint32_t segment = ring->segment, oldest = ring->below;

	if (segment - oldest >= SEGMENTS_KNOWN)
		oldest = segment + 1 - SEGMENTS_KNOWN;
	while (segment > oldest && index <= ring->last_at[unit][segment % SEGMENTS_KNOWN])
		segment--;
	return index > ring->last_at[unit][segment % SEGMENTS_KNOWN] ? segment : ring->below;
}

void ring_count_open(struct log *l)
{
	struct ring *ring = &l->ring;

	ring->open = 0;
	for (uint16_t i = 0; i < l->base->shard_count; i++) {
		struct replica_log log = replica_log(l->base->own[i]);
		uint32_t oldest = wal_segment_of(l->wal, log.needs_entries);
		uint64_t bytes = log.open_bytes;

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
		ring->open += log.open_bytes;
	}
}

void ring_applied(struct log *l, uint16_t shard, const struct entry *e)
{
	uint32_t unit = shard / l->base->config.worker_count;
	uint64_t before = store_logged(l->store, e, segment_of(l, unit, e->version));

	l->ring.untold_of[unit] += before;
	l->ring.untold += before;
}

/*
 * skip_empty: segments that the last life had emptied, and not given up yet: that needs no room
 * now, and there may be none. What a shard was receiving lies anywhere.
 */
static void skip_empty(struct log *l)
{
	for (uint16_t i = 0; i < l->base->shard_count; i++)
		if (replica_log(l->base->own[i]).needs != UINT64_MAX)
			return;
	while (l->ring.below < wal_segment(l->wal) && room_counts_in(l, l->ring.below) == 0)
		l->ring.below++;
	log_body_free_idle(l, l->ring.below);
}

/*
 * look_at_half: a large value whose pieces came out of order, or twice, looks half moved, and what
 * is must be finished first, wherever it lies. It need not be: what leaves more room is right.
 */
static void look_at_half(struct log *l)
{
	const struct body_move move = l->move;
	int64_t left;

	room_look(l);
	left = room_left(l);
	if (move.piece == 0)
		return;
	l->move = (struct body_move) { .piece = 0 };
	room_look(l);
	if (room_left(l) > left)
		return;
	l->move = move;
	room_look(l);
}

void ring_recovered(struct log *l)
{
	for (uint16_t i = 0; i < l->base->shard_count; i++)
		replica_recover(l->base->own[i], &(struct recovered) { .kind = RECOVER_END });
	l->ring.untold = 0;
	memset(l->ring.untold_of, 0, sizeof(l->ring.untold_of));
	if (wal_segments(l->wal) == 0) /* of the format before: it will be moved */
		return;
	for (uint32_t i = 0; i <= l->base->shard_count; i++)
		count_state(l, i, state_bytes(l, i));
	ring_count_open(l);
	skip_empty(l);
	look_at_half(l);
	l->ring.short_at_start = log_lacks(l) != 0;
}

/* ---- what is written again ------------------------------------------------------------------- */

uint64_t ring_append(struct log *l, const struct record *record)
{
	uint32_t bytes = record_bytes(record);

	l->ring.moved += bytes;
	l->ring.alone += bytes;
	l->ring.records++;
	l->ring.due -= bytes;
	return wal_append_again(l->wal, record);
}

/* needs: a state counts only together with what the log has since that segment. */
static uint64_t append_piece(struct log *l, uint16_t shard, const struct restatement *piece,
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
	return ring_append(l, &record);
}

void ring_tell(struct log *l, uint16_t shard)
{
	uint64_t *untold = &l->ring.untold_of[shard / l->base->config.worker_count];
	struct restatement piece = { 0 };

	if (replica_tell_effects(l->base->replica[shard], &piece))
		append_piece(l, shard, &piece, 0);
	l->ring.untold -= *untold;
	*untold = 0;
}

/* move_key: false: its value is large, and there is more of it. */
static bool move_key(struct log *l, struct entry *e)
{
	uint32_t body = store_settle(l->store, e);
	uint16_t shard = slot_shard_of_key(e->blob, e->key_bytes, l->base->sb.shard_count);
	const struct replica *r = l->base->replica[shard];
	struct record record = {
		.key = e->blob,
		.value = entry_value(e),
		.ts = entry_ts(e),
		.request_id = replica_request_id(r, e),
		.epoch = replica_view(r)->epoch,
		.base = e->base,
		.key_bytes = e->key_bytes,
		.value_bytes = e->value_bytes,
		.shard = shard,
		.flags = e->flags,
		.kind = RECORD_UPDATE,
		.moved = true,
	};

	if (body != BODY_NONE && body_is_whole(l->bodies, body) &&
	    body_at(l->bodies, body)->segment <= l->ring.upto && !log_body_move(l, body))
		return false;
	ring_append(l, &record);
	store_logged(l->store, e, wal_segment(l->wal));
	return true;
}

/* move_keys: one key of the segments that are emptied. False: there is none left, or no room. */
static bool move_keys(struct log *l, uint32_t *looks)
{
	struct entry *e = NULL;
	uint32_t cursor = l->ring.cursor;

	*looks -= store_next_in(l->store, &l->ring.cursor, l->ring.upto, *looks, &e);
	if (!e)
		return *looks != 0;
	if (!fits(l, 3)) {
		l->ring.cursor = cursor;
		return false;
	}
	ring_tell(l, slot_shard_of_key(e->blob, e->key_bytes, l->base->sb.shard_count));
	if (!move_key(l, e)) /* this key again */
		l->ring.cursor = l->ring.cursor == STORE_END ? cursor : l->ring.cursor - 1;
	return true;
}

/* stated: the shard, or the view service, has told all that it must; a start learns that, too. */
static void stated(struct log *l, uint32_t unit, uint16_t shard)
{
	struct record record = { .kind = RECORD_STATED,
				 .shard = shard,
				 .ts = { l->ring.stated_in[unit], 0 } };

	ring_append(l, &record);
}

/* restate_service: all of it at once; its log is short. */
static bool restate_service(struct log *l)
{
	struct membership *m = l->service;
	struct restatement piece = { 0 };
	uint64_t cursor = 0;

	if (!m || l->ring.stated_in[service_unit(l)] > l->ring.upto)
		return true;
	if (!fits(l, MEMBERSHIP_ACTIONS_MAX))
		return false;
	l->ring.stated_in[service_unit(l)] = wal_segment(l->wal);
	while (membership_restate(m, &cursor, &piece))
		append_piece(l, RECORD_SHARD_VIEW, &piece, wal_segment(l->wal));
	stated(l, service_unit(l), RECORD_SHARD_VIEW);
	count_state(l, service_unit(l), SERVICE_BYTES);
	return true;
}

/* moves_log: all is written into another log, and nothing happens meanwhile. */
static bool moves_log(const struct log *l)
{
	return wal_first(l->wal) > l->ring.upto;
}

/* go_on_telling: what the last life told before it died need not be told again, if it stays. */
static void go_on_telling(struct log *l, uint32_t *stated_in)
{
	struct ring *ring = &l->ring;
	uint32_t *since = &ring->told_since[ring->unit];

	ring->goes_on = *since > ring->upto;
	if (ring->goes_on)
		*stated_in = min_u32(*stated_in, *since);
	else
		*since = 0;
	count_state(l, ring->unit, state_bytes(l, ring->unit));
	ring->half_told = ring->state_bytes[ring->unit] - ring->told_bytes[ring->unit];
	*since = 0;
	count_state(l, ring->unit, ring->state_bytes[ring->unit]);
}

/*
 * begin_shard: engine raft: where entries that are not applied lie in segments that go, they are
 * written again, too; meanwhile the shard takes no others, so that they stand in order. False: it
 * must wait.
 */
static bool begin_shard(struct log *l, struct replica *r)
{
	struct ring *ring = &l->ring;
	uint32_t *stated_in = &ring->stated_in[ring->unit], since;

	if (wal_segment_of(l->wal, replica_log(r).needs) <= ring->upto && !moves_log(l)) {
		if (room_is_tight(l)) /* else it may end by itself */
			replica_log_tell(r, LOG_WANTS_COPY, 0);
		return false;
	}
	if (!fits(l, RESTATED_AT_ONCE + 2))
		return false;
	ring_tell(l, l->base->shard[ring->unit]);
	since = wal_segment_of(l->wal, replica_log(r).needs_entries);
	ring->entries = since <= ring->upto || moves_log(l);
	ring->from = wal_seq_next(l->wal);
	ring->entries_left = replica_log(r).open_bytes;
	replica_log_tell(r, LOG_HOLDS, ring->entries);
	/* What a copy under way began with is not among the pieces; entries are, if asked for. */
	*stated_in = min_u32(wal_segment(l->wal), wal_segment_of(l->wal, replica_log(r).needs));
	if (!ring->entries)
		*stated_in = min_u32(*stated_in, since);
	go_on_telling(l, stated_in);
	return true;
}

/* entries_done: all entries of the shard that are not applied have been written again. */
static void entries_done(struct log *l, struct replica *r)
{
	if (!l->ring.entries)
		return;
	l->ring.entries = false;
	replica_log_tell(r, LOG_REWROTE, l->ring.from);
	replica_log_tell(r, LOG_HOLDS, false);
}

/* restate_piece: false: there was none left. */
static bool restate_piece(struct log *l, struct replica *r)
{
	struct restatement piece = { .entries = l->ring.entries, .goes_on = l->ring.goes_on };

	if (!replica_restate(r, &l->ring.piece, &piece))
		return false;
	if (piece.kind == RESTATED_SESSION)
		entries_done(l, r);
	append_piece(l, l->base->shard[l->ring.unit], &piece, l->ring.stated_in[l->ring.unit]);
	if (piece.kind == RESTATED_RAFT && piece.raft.kind == RAFT_RECORD_ENTRY)
		l->ring.entries_left -=
			min_u64(l->ring.entries_left, RECORD_HEAD_BYTES + piece.raft.entry.bytes);
	l->ring.half_told -= min_u64(l->ring.half_told, RECORD_HEAD_BYTES + piece.bytes);
	return true;
}

/* restate_shard: the next pieces of the shard whose turn it is. False: no room, or it must wait. */
static bool restate_shard(struct log *l)
{
	struct replica *r = l->base->own[l->ring.unit];
	uint32_t pieces = l->ring.piece == 0 ? RESTATED_AT_ONCE : 1;

	if (l->ring.piece == 0 && l->ring.stated_in[l->ring.unit] > l->ring.upto) {
		l->ring.unit++;
		return true;
	}
	if (l->ring.piece == 0 ? !begin_shard(l, r) : !fits(l, 2))
		return false;
	ring_tell(l, l->base->shard[l->ring.unit]); /* a piece says what became of all applied */
	while (pieces > 0 && restate_piece(l, r))
		pieces--;
	if (pieces == 0)
		return true;
	entries_done(l, r);
	stated(l, l->ring.unit, l->base->shard[l->ring.unit]);
	l->ring.half_told = 0;
	l->ring.piece = 0;
	l->ring.unit++;
	return true;
}

/*
 * end_pass: the segments go if nothing that counts lies in them. What applied entries did must be
 * known without what was there before; and an entry of the log may have been applied, and changed
 * its key, when the walk had passed that one: then it goes round again. False: no room.
 */
static bool end_pass(struct log *l)
{
	struct ring *ring = &l->ring;

	for (uint16_t i = 0; i < l->base->shard_count; i++) {
		if (!fits(l, 2))
			return false;
		ring_tell(l, l->base->shard[i]);
	}
	for (uint32_t segment = min_u32(ring->below, ring->upto); segment <= ring->upto; segment++)
		if (store_in_segment(l->store, segment) != 0)
			ring->cursor = 0;
	if (ring->cursor == 0 || !log_body_clear(l, ring->upto))
		return true;
	ring->below = ring->upto + 1;
	ring->upto = 0;
	room_look(l);
	return true;
}

/*
 * pass_end: up to which segment the next pass goes. One look at all keys is enough for several; but
 * none of them is free before all are, so what counts in them must fit the room there is now.
 */
static uint32_t pass_end(const struct log *l)
{
	const uint32_t below = l->ring.below, newest = wal_segment(l->wal);
	int64_t room = room_free(l) / 2, live = room_counts_in(l, below);
	uint32_t end = below;

	while (end + 1 < newest && end - below < (newest + 1 - below) / 16) {
		live += room_counts_in(l, end + 1);
		if (live > room)
			break;
		end++;
	}
	return end;
}

/* go_on: the next bit of the pass. False: not now. */
static bool go_on(struct log *l, uint32_t *looks)
{
	struct ring *ring = &l->ring;
	uint32_t body = log_body_half_moved(l);

	if (ring->upto == 0) {
		ring->upto = pass_end(l);
		ring->cursor = 0;
		ring->unit = 0;
		ring->piece = 0;
	}
	if (body != BODY_NONE) {
		if (!fits(l, 1))
			return false;
		log_body_move(l, body);
		return true;
	}
	if (ring->cursor != STORE_END)
		return move_keys(l, looks);
	if (ring->unit < l->base->shard_count)
		return restate_shard(l);
	return restate_service(l) && end_pass(l);
}

/*
 * is_due: more is to be written again in this round. When nobody else has written anything while
 * all that counts was, it would only go round.
 */
static bool is_due(const struct log *l)
{
	const struct ring *ring = &l->ring;

	if (ring->entries) /* a shard takes nothing until that is done */
		return true;
	if (ring->alone > room_counts(l) + 2 * l->base->sb.segment_bytes)
		return false;
	if (room_is_tight(l) || ring->coming != 0)
		return true;
	if (ring->early)
		return false;
	if (ring->due > LATE_BYTES)
		return true;
	return ring->due > -AHEAD_BYTES && wal_padding(l->wal) >= 2 * RECORD_BYTES_MAX;
}

/*
 * mend: the log is damaged, and what counts there is in memory: all up to that segment must be
 * emptied, and then a new one be begun. Returns that segment, if it can be emptied now; or 0.
 */
static uint32_t mend(struct log *l)
{
	uint32_t damaged = wal_damaged(l->wal);

	if (damaged == 0)
		return 0;
	/* What is left of the newest one stays empty. */
	if (damaged < l->ring.below || (damaged == wal_segment(l->wal) &&
					room_left(l) >= room_ease(l) + (int64_t)wal_room(l->wal)))
		room_begin(l);
	return damaged < wal_segment(l->wal) ? wal_damaged(l->wal) : 0;
}

/* account: what others have written since the last round must be paid for. */
static void account(struct log *l)
{
	const struct wal_counters *c = wal_counters(l->wal);
	struct ring *ring = &l->ring;
	uint64_t others = c->records - c->segments - ring->records;
	uint64_t counts = room_counts(l);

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
static uint64_t most(const struct log *l)
{
	if (room_is_tight(l))
		return UINT64_MAX;
	return (uint64_t)max_i64(TURN_BYTES, min_i64(l->ring.due, TURN_BYTES_DUE));
}

/*
 * tell_all: engine raft: once a segment, and when much is untold. After a start entries count that
 * nobody has told of, beside all that their keys were before: they must not be old, nor many.
 */
static void tell_all(struct log *l)
{
	for (uint16_t i = 0; i < l->base->shard_count; i++) {
		if (!fits(l, 2))
			return;
		ring_tell(l, l->base->shard[i]);
	}
	l->ring.told = l->ring.segment;
}

bool ring_turn(struct log *l)
{
	uint32_t looks = room_is_tight(l) ? LOOKS_TIGHT : LOOKS;
	uint32_t damaged = l->base->apart ? 0 : mend(l);
	/* With nothing else to write it goes on at once. */
	bool idle = damaged != 0 && !wal_busy(l->wal);
	uint64_t moved = l->ring.moved, end;

	account(l);
	room_turn(l);
	/* A life that writes to the log says by it that the others knew it (identity.c). */
	l->ring.moves = false;
	if (l->base->apart || l->base->failed || l->ring.below >= wal_segment(l->wal))
		return false;
	if (l->base->sb.engine == ENGINE_RAFT &&
	    (l->ring.told != l->ring.segment || l->ring.untold > room_untold(l)))
		tell_all(l);
	end = moved + min_u64(most(l), UINT64_MAX - moved);
	while (looks != 0 && l->ring.moved < end &&
	       ((idle && l->ring.below <= damaged) || is_due(l)))
		if (!go_on(l, &looks))
			break;
	l->ring.moves = l->ring.moved != moved || looks == 0;
	return l->ring.moves;
}

void ring_recover_stated(struct log *l, const struct record *record)
{
	uint32_t unit = record->shard == RECORD_SHARD_VIEW
				? service_unit(l)
				: record->shard / l->base->config.worker_count;

	l->ring.stated_in[unit] = max_u32(l->ring.below, (uint32_t)record->ts.version);
	l->ring.told_since[unit] = 0;
}

bool ring_recover_state(struct log *l, const struct record *record)
{
	uint32_t *since = &l->ring.told_since[record->shard / l->base->config.worker_count];
	uint32_t before = *since;

	*since = (uint32_t)record->ts.version;
	return *since == before;
}

/* ---- another log ----------------------------------------------------------------------------- */

/* flush: until nothing is under way; blocks. */
static int flush(struct log *l, struct blockdev *disk)
{
	int rc = 0;

	while (rc == 0 && wal_busy(l->wal)) {
		rc = wal_submit(l->wal, l->base->now_ns);
		if (rc == 0)
			blockdev_wait(disk);
		(void)wal_poll(l->wal);
	}
	return rc != 0 ? rc : wal_failed(l->wal);
}

int ring_move_all(struct log *l, uint32_t last, struct blockdev *disk)
{
	int rc = 0;

	memset(&l->ring, 0, sizeof(l->ring));
	l->ring.below = last + 1;
	l->ring.upto = last;
	for (uint32_t i = 0; i <= l->base->shard_count; i++)
		l->ring.stated_in[i] = last;
	while (rc == 0 && l->ring.upto != 0) {
		uint32_t looks = LOOKS;

		if (go_on(l, &looks))
			continue;
		if (looks != 0 && !wal_busy(l->wal))
			return -ENOSPC;
		rc = flush(l, disk);
	}
	return rc != 0 ? rc : flush(l, disk);
}

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The log is a ring of segments, and never full as long as what counts fits it. What was last
 * written in its oldest segments is written again, from memory, a little with each write; then they
 * are given up. A pass looks at all keys, by the segment of each (store_next_in), and at what each
 * shard must tell beside them (core/checkpoint.h).
 *
 * How much is due, and what room there is for it, says space.c. What fits into the last block
 * of a batch costs no longer write, so it goes first.
 */
#include "dataplane/log/log_priv.h"

#include <errno.h>

#include "replication/core/slot.h"

#define SCAN_SLOTS	  4096u		    /* at places of the store, in one round, */
#define SCAN_SLOTS_TIGHT  (64 * SCAN_SLOTS) /* or when others wait for room */
#define POLL_BYTES	  (32u << 10)	    /* written again in one round, at most, */
#define POLL_BYTES_DUE	  (128u << 10)	    /* or when so much is due */
#define AHEAD_BYTES	  (64 << 10) /* so much may be done before it is due, if it is for free */
#define LATE_BYTES	  (16 << 10) /* so much may wait for a place that is for free */
#define HEADER_PARTS	  3u	     /* of a shard: its state, and what its Raft core says */
#define SERVICE_BYTES	  (MEMBERSHIP_ACTIONS_MAX * RECORD_BYTES_MAX)
#define COUNTS		  16u	      /* in one segment, of what shards must tell */
#define TRANSFER_BYTES	  (64u << 10) /* more than a copy brings of clients in one round */
#define TRANSFER_RETRY_NS 1000000u    /* before it looks again whether there is room */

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
	uint64_t partial = 0;

	if (ring->partial_segment[unit] != 0)
		partial = min_u64(replica_restate_bytes(l->base->own[unit], true), bytes);
	ring->states_in[ring->state_at[unit]] -=
		ring->state_bytes[unit] - ring->partial_bytes[unit];
	ring->states_in[ring->partial_at[unit]] -= ring->partial_bytes[unit];
	ring->checkpoint_bytes += bytes - ring->state_bytes[unit];
	ring->state_bytes[unit] = bytes;
	ring->partial_bytes[unit] = partial;
	/* A new log has not been told yet: all that there was lies in it. */
	ring->state_at[unit] = max_u32(ring->checkpoint_segment[unit], ring->below) % SEGMENTS_MAX;
	ring->partial_at[unit] = ring->partial_segment[unit] % SEGMENTS_MAX;
	ring->states_in[ring->state_at[unit]] += bytes - partial;
	ring->states_in[ring->partial_at[unit]] += partial;
}

static uint64_t with_headroom(uint64_t bytes)
{
	return bytes + bytes / 4;
}

static uint64_t state_bytes(const struct log *l, uint32_t unit)
{
	if (unit == service_unit(l))
		return l->service ? SERVICE_BYTES : 0;
	return with_headroom(replica_restate_bytes(l->base->own[unit], false));
}

/*
 * compaction_track_segment: a start does not look at a segment without records, so several may have
 * begun since the last look. Each is taken to begin behind all entries there are now. So segment_of
 * may name one that is too old, and a key is moved early; with one that is too new it would be
 * lost.
 */
void compaction_track_segment(struct log *l)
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
 * compaction_count_checkpoints: where that takes a while, one shard after the other: each of a few
 * once a segment, many more often, so that none has outgrown its room by then.
 */
void compaction_count_checkpoints(struct log *l)
{
	uint32_t shards = l->base->shard_count, round = COUNTS * min_u32(max_u32(shards, 1), 4);
	uint32_t turn = l->ring.turn++ % round;

	for (uint32_t i = 0; i < shards; i++)
		if (i * round / shards == turn || replica_log(l->base->own[i]).is_counted)
			count_state(l, i, state_bytes(l, i));
}

/* admit_sessions: engine hermes: a copy brings them bit by bit. Each counts before the next comes.
 */
static void admit_sessions(struct log *l, uint32_t unit)
{
	struct ring *ring = &l->ring;
	uint64_t before = ring->state_bytes[unit];

	count_state(l, unit, state_bytes(l, unit));
	if (ring->state_bytes[unit] > before) {
		if (ring->piece != 0 && ring->unit == unit)
			ring->checkpoint_left += ring->state_bytes[unit] - before;
		space_refresh(l);
	}
	if (space_can_hold(l, TRANSFER_BYTES))
		return;
	ring->deferred_bytes = TRANSFER_BYTES; /* all shards wait for the same */
	replica_log_tell(l->base->own[unit], LOG_DEFERS_COPY, l->base->now_ns + TRANSFER_RETRY_NS);
}

/*
 * compaction_admit_transfers: engine raft: what a shard must tell grows at once by the end of a
 * copy, and has to be written again when the segment goes where it was told last, which may be the
 * oldest one.
 */
void compaction_admit_transfers(struct log *l)
{
	struct ring *ring = &l->ring;
	uint64_t bytes;

	ring->deferred_bytes = 0;
	for (uint16_t i = 0; i < l->base->shard_count && !l->base->failed; i++) {
		struct replica *r = l->base->own[i];
		struct replica_copy copy = replica_copy(r);
		bool in_checkpoint = ring->piece != 0 && ring->unit == i;

		if (copy.comes)
			admit_sessions(l, i);
		if (copy.waits_bytes == 0)
			continue;
		bytes = with_headroom(copy.waits_bytes);
		bytes -= min_u64(bytes, ring->state_bytes[i] - ring->partial_bytes[i]);
		if (!space_can_hold(l, in_checkpoint ? 2 * bytes : bytes)) {
			ring->deferred_bytes += bytes;
			continue;
		}
		replica_log_tell(r, LOG_TAKES_COPY, 0);
		ring->checkpoint_left += in_checkpoint ? bytes : 0;
		count_state(l, i, state_bytes(l, i));
		space_refresh(l);
	}
}

/* ---- segments -------------------------------------------------------------------------------- */

/* fits: nobody waits for what moves: it leaves batches free to others while some are written. */
static bool fits(struct log *l, uint32_t n)
{
	return (space_keeps_batch_reserve(l, n) || !wal_busy(l->wal)) &&
	       space_fits(l, n, APPEND_COMPACTION);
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

void compaction_count_unapplied(struct log *l)
{
	struct ring *ring = &l->ring;

	ring->unapplied = 0;
	for (uint16_t i = 0; i < l->base->shard_count; i++) {
		struct replica_log log = replica_log(l->base->own[i]);
		uint32_t oldest = wal_segment_of(l->wal, log.needs_entries);
		uint64_t bytes = log.open_bytes;

		/* Of those from before this start only that is known. */
		if (ring->entries && ring->unit == i)
			bytes = min_u64(bytes, ring->entries_left);
		else
			oldest = max_u32(oldest, ring->checkpoint_segment[i]);
		ring->open_in[ring->open_at[i]] -= ring->open_bytes[i];
		ring->open_bytes[i] = bytes;
		ring->open_at[i] =
			max_u32(min_u32(oldest, ring->segment), ring->below) % SEGMENTS_MAX;
		ring->open_in[ring->open_at[i]] += ring->open_bytes[i];
		ring->unapplied += log.open_bytes;
	}
}

void compaction_on_apply(struct log *l, uint16_t shard, const struct entry *e)
{
	uint32_t unit = shard / l->base->config.worker_count;
	uint64_t before = store_logged(l->store, e, segment_of(l, unit, e->version));

	l->ring.unlogged_of[unit] += before;
	l->ring.unlogged += before;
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
	while (l->ring.below < wal_segment(l->wal) && space_retained_in(l, l->ring.below) == 0)
		l->ring.below++;
	log_body_free_idle(l, l->ring.below);
}

/*
 * choose_body_resume: a large value whose pieces came out of order, or twice, looks half moved, and
 * what is must be finished first, wherever it lies. It need not be: what leaves more room is right.
 */
static void choose_body_resume(struct log *l)
{
	const struct body_move move = l->move;
	int64_t left;

	space_refresh(l);
	left = space_slack(l);
	if (move.piece == 0)
		return;
	l->move = (struct body_move) { .piece = 0 };
	space_refresh(l);
	if (space_slack(l) > left)
		return;
	l->move = move;
	space_refresh(l);
}

void compaction_recovered(struct log *l)
{
	for (uint16_t i = 0; i < l->base->shard_count; i++)
		replica_recover(l->base->own[i], &(struct recovered) { .kind = RECOVER_END });
	l->ring.unlogged = 0;
	memset(l->ring.unlogged_of, 0, sizeof(l->ring.unlogged_of));
	if (wal_segments(l->wal) == 0) /* of the format before: it will be moved */
		return;
	for (uint32_t i = 0; i <= l->base->shard_count; i++)
		count_state(l, i, state_bytes(l, i));
	compaction_count_unapplied(l);
	skip_empty(l);
	choose_body_resume(l);
	l->ring.short_at_start = log_shortfall(l) != 0;
}

/* ---- what is written again ------------------------------------------------------------------- */

uint64_t compaction_append(struct log *l, const struct record *record)
{
	uint32_t bytes = record_bytes(record);

	l->ring.moved += bytes;
	l->ring.moved_idle += bytes;
	l->ring.records++;
	l->ring.due -= bytes;
	return wal_append_again(l->wal, record);
}

/* needs: a state counts only together with what the log has since that segment. */
static uint64_t append_part(struct log *l, uint16_t shard, const struct checkpoint_part *piece,
			    uint32_t needs)
{
	struct record record = {
		.kind = piece->kind == CHECKPOINT_STATE ? RECORD_STATE : RECORD_SESSION,
		.ts = { piece->kind == CHECKPOINT_STATE ? needs : 0, 0 },
		.shard = shard,
		.value = piece->data,
		.value_bytes = (uint16_t)piece->bytes,
	};

	if (piece->kind == CHECKPOINT_RAFT)
		record_of_raft(&record, shard, &piece->raft);
	return compaction_append(l, &record);
}

void compaction_log_effects(struct log *l, uint16_t shard)
{
	uint64_t *unlogged = &l->ring.unlogged_of[shard / l->base->config.worker_count];
	struct checkpoint_part piece = { 0 };

	if (replica_tell_effects(l->base->replica[shard], &piece))
		append_part(l, shard, &piece, 0);
	l->ring.unlogged -= *unlogged;
	*unlogged = 0;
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
	compaction_append(l, &record);
	store_logged(l->store, e, wal_segment(l->wal));
	return true;
}

/* move_keys: one key of the segments that are emptied. False: there is none left, or no room. */
static bool move_keys(struct log *l, uint32_t *scan_budget)
{
	struct entry *e = NULL;
	uint32_t cursor = l->ring.cursor;

	*scan_budget -= store_next_in(l->store, &l->ring.cursor, l->ring.upto, *scan_budget, &e);
	if (!e)
		return *scan_budget != 0;
	if (!fits(l, 3)) {
		l->ring.cursor = cursor;
		return false;
	}
	compaction_log_effects(l,
			       slot_shard_of_key(e->blob, e->key_bytes, l->base->sb.shard_count));
	if (!move_key(l, e)) /* this key again */
		l->ring.cursor = l->ring.cursor == STORE_END ? cursor : l->ring.cursor - 1;
	return true;
}

/* stated: the shard, or the view service, has told all that it must; a start learns that, too. */
static void end_checkpoint(struct log *l, uint32_t unit, uint16_t shard)
{
	struct record record = { .kind = RECORD_STATED,
				 .shard = shard,
				 .ts = { l->ring.checkpoint_segment[unit], 0 } };

	compaction_append(l, &record);
}

/* checkpoint_service: all of it at once; its log is short. */
static bool checkpoint_service(struct log *l)
{
	struct membership *m = l->service;
	struct checkpoint_part piece = { 0 };
	uint64_t cursor = 0;

	if (!m || l->ring.checkpoint_segment[service_unit(l)] > l->ring.upto)
		return true;
	if (!fits(l, MEMBERSHIP_ACTIONS_MAX))
		return false;
	l->ring.checkpoint_segment[service_unit(l)] = wal_segment(l->wal);
	while (membership_restate(m, &cursor, &piece))
		append_part(l, RECORD_SHARD_VIEW, &piece, wal_segment(l->wal));
	end_checkpoint(l, service_unit(l), RECORD_SHARD_VIEW);
	count_state(l, service_unit(l), SERVICE_BYTES);
	return true;
}

/* is_migrating: all is written into another log, and nothing happens meanwhile. */
static bool is_migrating(const struct log *l)
{
	return wal_first(l->wal) > l->ring.upto;
}

/* resume_checkpoint: what the last life told before it died need not be told again, if it stays. */
static void resume_checkpoint(struct log *l, uint32_t *checkpoint_segment)
{
	struct ring *ring = &l->ring;
	uint32_t *since = &ring->partial_segment[ring->unit];

	ring->goes_on = *since > ring->upto;
	if (ring->goes_on)
		*checkpoint_segment = min_u32(*checkpoint_segment, *since);
	else
		*since = 0;
	count_state(l, ring->unit, state_bytes(l, ring->unit));
	ring->checkpoint_left = ring->state_bytes[ring->unit] - ring->partial_bytes[ring->unit];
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
	uint32_t *checkpoint_segment = &ring->checkpoint_segment[ring->unit], since;

	if (wal_segment_of(l->wal, replica_log(r).needs) <= ring->upto && !is_migrating(l)) {
		if (space_is_tight(l)) /* else it may end by itself */
			replica_log_tell(r, LOG_WANTS_COPY, 0);
		return false;
	}
	if (!fits(l, HEADER_PARTS + 2))
		return false;
	compaction_log_effects(l, l->base->shard[ring->unit]);
	since = wal_segment_of(l->wal, replica_log(r).needs_entries);
	ring->entries = since <= ring->upto || is_migrating(l);
	ring->from = wal_seq_next(l->wal);
	ring->entries_left = replica_log(r).open_bytes;
	replica_log_tell(r, LOG_HOLDS, ring->entries);
	/* What a copy under way began with is not among the pieces; entries are, if asked for. */
	*checkpoint_segment =
		min_u32(wal_segment(l->wal), wal_segment_of(l->wal, replica_log(r).needs));
	if (!ring->entries)
		*checkpoint_segment = min_u32(*checkpoint_segment, since);
	resume_checkpoint(l, checkpoint_segment);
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

/* checkpoint_next_part: false: there was none left. */
static bool checkpoint_next_part(struct log *l, struct replica *r)
{
	struct checkpoint_part piece = { .entries = l->ring.entries, .goes_on = l->ring.goes_on };

	if (!replica_restate(r, &l->ring.piece, &piece))
		return false;
	if (piece.kind == CHECKPOINT_SESSION)
		entries_done(l, r);
	append_part(l, l->base->shard[l->ring.unit], &piece,
		    l->ring.checkpoint_segment[l->ring.unit]);
	if (piece.kind == CHECKPOINT_RAFT && piece.raft.kind == RAFT_RECORD_ENTRY)
		l->ring.entries_left -=
			min_u64(l->ring.entries_left, RECORD_HEAD_BYTES + piece.raft.entry.bytes);
	l->ring.checkpoint_left -=
		min_u64(l->ring.checkpoint_left, RECORD_HEAD_BYTES + piece.bytes);
	return true;
}

/* checkpoint_shard: the next pieces of the shard whose turn it is. False: no room, or it must wait.
 */
static bool checkpoint_shard(struct log *l)
{
	struct replica *r = l->base->own[l->ring.unit];
	uint32_t pieces = l->ring.piece == 0 ? HEADER_PARTS : 1;

	if (l->ring.piece == 0 && l->ring.checkpoint_segment[l->ring.unit] > l->ring.upto) {
		l->ring.unit++;
		return true;
	}
	if (l->ring.piece == 0 ? !begin_shard(l, r) : !fits(l, 2))
		return false;
	compaction_log_effects(
		l, l->base->shard[l->ring.unit]); /* a piece says what became of all applied */
	while (pieces > 0 && checkpoint_next_part(l, r))
		pieces--;
	if (pieces == 0)
		return true;
	entries_done(l, r);
	end_checkpoint(l, l->ring.unit, l->base->shard[l->ring.unit]);
	l->ring.checkpoint_left = 0;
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
		compaction_log_effects(l, l->base->shard[i]);
	}
	for (uint32_t segment = min_u32(ring->below, ring->upto); segment <= ring->upto; segment++)
		if (store_in_segment(l->store, segment) != 0)
			ring->cursor = 0;
	if (ring->cursor == 0 || !log_body_clear(l, ring->upto))
		return true;
	ring->below = ring->upto + 1;
	ring->upto = 0;
	space_refresh(l);
	return true;
}

/*
 * pass_end: up to which segment the next pass goes. One look at all keys is enough for several; but
 * none of them is free before all are, so what counts in them must fit the room there is now.
 */
static uint32_t pass_end(const struct log *l)
{
	const uint32_t below = l->ring.below, newest = wal_segment(l->wal);
	int64_t available = space_free(l) / 2, live = space_retained_in(l, below);
	uint32_t end = below;

	while (end + 1 < newest && end - below < (newest + 1 - below) / 16) {
		live += space_retained_in(l, end + 1);
		if (live > available)
			break;
		end++;
	}
	return end;
}

/* pass_step: the next bit of the pass. False: not now. */
static bool pass_step(struct log *l, uint32_t *scan_budget)
{
	struct ring *ring = &l->ring;
	uint32_t body = log_body_moving(l);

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
		return move_keys(l, scan_budget);
	if (ring->unit < l->base->shard_count)
		return checkpoint_shard(l);
	return checkpoint_service(l) && end_pass(l);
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
	if (ring->moved_idle > space_retained(l) + 2 * l->base->sb.segment_bytes)
		return false;
	if (space_is_tight(l) || ring->deferred_bytes != 0)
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
static uint32_t repair(struct log *l)
{
	uint32_t damaged = wal_damaged(l->wal);

	if (damaged == 0)
		return 0;
	/* What is left of the newest one stays empty. */
	if (damaged < l->ring.below ||
	    (damaged == wal_segment(l->wal) &&
	     space_slack(l) >= space_slack_target(l) + (int64_t)wal_room(l->wal)))
		space_begin_segment(l);
	return damaged < wal_segment(l->wal) ? wal_damaged(l->wal) : 0;
}

/* account: what others have written since the last round must be paid for. */
static void account(struct log *l)
{
	const struct wal_counters *c = wal_counters(l->wal);
	struct ring *ring = &l->ring;
	uint64_t others = c->records - c->segments - ring->records;
	uint64_t counts = space_retained(l);

	ring->due += (int64_t)((c->bytes - ring->written) * ring->rate / RATE_UNIT);
	if (ring->early)
		ring->due = min_i64(ring->due, 0);
	ring->written = c->bytes;
	/* Also what counts no more leaves gaps, and old values go without a record. */
	if (others != ring->others || counts < ring->counted)
		ring->moved_idle = 0;
	ring->others = others;
	ring->counted = counts;
}

/* most: bytes to write again in this round. */
static uint64_t poll_budget(const struct log *l)
{
	if (space_is_tight(l))
		return UINT64_MAX;
	return (uint64_t)max_i64(POLL_BYTES, min_i64(l->ring.due, POLL_BYTES_DUE));
}

/*
 * log_all_effects: engine raft: once a segment, and when much is untold. After a start entries
 * count that nobody has told of, beside all that their keys were before: they must not be old, nor
 * many.
 */
static void log_all_effects(struct log *l)
{
	for (uint16_t i = 0; i < l->base->shard_count; i++) {
		if (!fits(l, 2))
			return;
		compaction_log_effects(l, l->base->shard[i]);
	}
	l->ring.effects_segment = l->ring.segment;
}

bool compaction_poll(struct log *l)
{
	uint32_t scan_budget = space_is_tight(l) ? SCAN_SLOTS_TIGHT : SCAN_SLOTS;
	uint32_t damaged = l->base->apart ? 0 : repair(l);
	/* With nothing else to write it goes on at once. */
	bool idle = damaged != 0 && !wal_busy(l->wal);
	uint64_t moved = l->ring.moved, end;

	account(l);
	space_poll(l);
	/* A life that writes to the log says by it that the others knew it (identity.c). */
	l->ring.active = false;
	if (l->base->apart || l->base->failed || l->ring.below >= wal_segment(l->wal))
		return false;
	if (l->base->sb.engine == ENGINE_RAFT && (l->ring.effects_segment != l->ring.segment ||
						  l->ring.unlogged > space_unlogged_limit(l)))
		log_all_effects(l);
	end = moved + min_u64(poll_budget(l), UINT64_MAX - moved);
	while (scan_budget != 0 && l->ring.moved < end &&
	       ((idle && l->ring.below <= damaged) || is_due(l)))
		if (!pass_step(l, &scan_budget))
			break;
	l->ring.active = l->ring.moved != moved || scan_budget == 0;
	return l->ring.active;
}

void compaction_recover_stated(struct log *l, const struct record *record)
{
	uint32_t unit = record->shard == RECORD_SHARD_VIEW
				? service_unit(l)
				: record->shard / l->base->config.worker_count;

	l->ring.checkpoint_segment[unit] = max_u32(l->ring.below, (uint32_t)record->ts.version);
	l->ring.partial_segment[unit] = 0;
}

bool compaction_recover_state(struct log *l, const struct record *record)
{
	uint32_t *since = &l->ring.partial_segment[record->shard / l->base->config.worker_count];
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

int compaction_migrate(struct log *l, uint32_t last, struct blockdev *disk)
{
	int rc = 0;

	memset(&l->ring, 0, sizeof(l->ring));
	l->ring.below = last + 1;
	l->ring.upto = last;
	for (uint32_t i = 0; i <= l->base->shard_count; i++)
		l->ring.checkpoint_segment[i] = last;
	while (rc == 0 && l->ring.upto != 0) {
		uint32_t scan_budget = SCAN_SLOTS;

		if (pass_step(l, &scan_budget))
			continue;
		if (scan_budget != 0 && !wal_busy(l->wal))
			return -ENOSPC;
		rc = flush(l, disk);
	}
	return rc != 0 ? rc : flush(l, disk);
}

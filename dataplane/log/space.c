/* SPDX-License-Identifier: Apache-2.0 */
/*
 * How much room the log has, and who may take it.
 *
 * The log is a ring. Its oldest segment is free once all that counts there has been written again
 * (compaction.c), and that takes room itself. So this always holds:
 *
 *     free >= owed
 *
 * free is what the rest of the newest segment takes in, and the segments that can be begun. owed is
 * what moving needs at its worst moment: what counts in the k oldest segments, less the k - 1 that
 * are free by then, for the k that makes it largest.
 *
 * Moving keeps it: it takes as much from free as from owed, and each segment that it has emptied is
 * free. Nobody else breaks it: others append only while free - owed stays above a level, lower for
 * those whose records make an end of something, or room; and what they append counts in the newest
 * segment, which is in no sum but the last. That one is all that counts, and is kept small by
 * refusing clients in time (capacity.c). So moving never comes to a stand. Once it has gone
 * round, all that counts is packed, and free - owed is above all levels: who had to wait goes on.
 *
 * It holds for the next start, too, which has only what is durable: that must not find more in old
 * segments than this life did. So a start learns exactly where things lie (body_location.c),
 * and what only a record that is still to come makes old counts until then (ring.untold).
 *
 * Nobody should have to wait so long. Each byte that comes in pays for what it will displace: the
 * rate is the share of all writing that moving needs, so that the room there is now lasts until
 * the oldest segments are empty, however full they are.
 */
#include "dataplane/log/log_priv.h"

#define BATCH_RESERVE_MAX 128u	      /* records, at most: space_keeps_batch_reserve */
#define SEGMENTS_USED	  8u	      /* nothing moves before */
#define LIVE_SHARE	  4u	      /* nor before so many times what counts is in use */
#define PADDING		  64u	      /* at most such a part of what is written in large batches */
#define REFRESH_SHARE	  16u	      /* of a segment, is written between two looks */
#define BLOCKS_CUT	  3	      /* ends of batches that are not full, in one step */
#define DUE_MAX		  (256 << 10) /* so much may be due before others wait */
#define RATE_EARLY	  (RATE_UNIT / 4 * 3) /* below this rate compaction waits */
#define RATE_ABOVE	  16u /* by such a part more is written again than must be */
#define RATE_MAX	  (RATE_UNIT / 16u * 15u)

/* What is left empty at the end of a segment when only moving goes on. */
#define TAIL_BYTES    (8 * RECORD_BYTES_MAX + 4 * BLOCK_BYTES)
#define STEP_BYTES    (ACTIONS_MAX * RECORD_BYTES_MAX)
#define SERVICE_BYTES (MEMBERSHIP_RECORDS_MAX * RECORD_BYTES_MAX)

/*
 * What a start must have, since nothing moves before others were heard: a step of the view service.
 * Many lives may end before that: each has written a little, and a death leaves a gap.
 */
#define START_BYTES    (SERVICE_BYTES + BLOCKS_CUT * BLOCK_BYTES)
#define RESTARTS_BYTES (16 * BLOCK_BYTES)

/* ---- how full it is -------------------------------------------------------------------------- */

/* space_retained: also what nobody refers to yet, or any more. */
uint64_t space_retained(const struct log *l)
{
	return log_live(l) + l->bodies->loose_log_bytes + l->ring.unapplied;
}

int64_t space_per_segment(const struct log *l)
{
	return (int64_t)l->base->sb.segment_bytes - TAIL_BYTES;
}

/* level: so much stays free of what is owed when somebody has appended. */
static int64_t watermark(const struct log *l, enum append_priority priority)
{
	int64_t start = l->reserve == 0 ? 0 : START_BYTES;
	int64_t all = RESTARTS_BYTES + 2 * start; /* the service goes on when others wait */

	switch (priority) {
	case APPEND_COMPACTION:
		return INT64_MIN;
	case APPEND_SERVICE:
		return l->base->apart ? 0 : RESTARTS_BYTES + start;
	case APPEND_IN_FLIGHT:
		return all;
	case APPEND_NEW:
		return all + STEP_BYTES + l->base->sb.segment_bytes / REFRESH_SHARE +
		       (int64_t)l->ring.crash_reserve;
	}
	return INT64_MAX;
}

int64_t space_slack_target(const struct log *l)
{
	return watermark(l, APPEND_NEW) + 2 * STEP_BYTES + 8 * BLOCK_BYTES;
}

static uint32_t used(const struct log *l)
{
	return wal_segment(l->wal) + 1 - l->ring.below;
}

/* spare: segments that can be begun now. */
static uint32_t spare(const struct log *l)
{
	return wal_spare_segments(l->wal) + l->ring.below - wal_first(l->wal);
}

int64_t space_free(const struct log *l)
{
	int64_t rest = (int64_t)wal_room(l->wal) - TAIL_BYTES;

	return spare(l) * space_per_segment(l) + max_i64(rest, 0);
}

int64_t space_slack(const struct log *l)
{
	const struct ring *ring = &l->ring;

	return space_free(l) - (int64_t)ring->unlogged -
	       max_i64(ring->owed - (int64_t)(ring->moved - ring->moved_at_refresh), 0);
}

uint64_t space_unlogged_limit(const struct log *l)
{
	return l->base->sb.segment_bytes / REFRESH_SHARE;
}

uint64_t log_shortfall(const struct log *l)
{
	int64_t left = space_slack(l), least = l->reserve == 0 ? 0 : START_BYTES;

	/* If it grows, then so much that nobody has to wait when the node begins to serve. */
	return left >= least ? 0 : (uint64_t)(space_slack_target(l) - left);
}

/* ---- what is owed, and how fast it must be paid ---------------------------------------------- */

int64_t space_retained_in(const struct log *l, uint32_t segment)
{
	uint32_t slot = segment % SEGMENTS_MAX;

	/* A shard's entries that are not applied are written again together. */
	return (int64_t)(store_in_segment(l->store, segment) + l->bodies->in_segment[slot] +
			 l->ring.states_in[slot] + l->ring.open_in[slot]);
}

/*
 * horizon: bytes that may be written until moving must be done. A log is not filled without need: a
 * start reads all that is in use.
 */
static int64_t horizon(const struct log *l)
{
	uint64_t counts = space_retained(l) / (uint64_t)space_per_segment(l) + 1;
	uint64_t wanted = max_u64(LIVE_SHARE * counts, SEGMENTS_USED);
	int64_t available = space_free(l) - space_slack_target(l);

	if (used(l) > wanted)
		available = min_i64(available, (int64_t)(wanted + wanted / 4 + 2 - used(l)) *
						       space_per_segment(l));
	return max_i64(available, space_per_segment(l) / 2);
}

struct share {
	uint64_t part, of;
};

/* higher: without a division: there may be thousands of segments. */
static struct share higher(struct share a, struct share b)
{
	return (u128)a.part * b.of >= (u128)b.part * a.of ? a : b;
}

/*
 * crash_reserve: what a shard must tell is written again as a whole. Who dies before its end leaves
 * some that the next life tells again, and that takes room for a round of the log: the shard's
 * state, and the session it was at. All of it, if the sessions are others by then: Hermes copies
 * them.
 */
static uint64_t crash_reserve(const struct log *l)
{
	uint64_t largest = 0;

	for (uint16_t i = 0; i < l->base->shard_count; i++)
		largest = max_u64(largest, l->ring.state_bytes[i]);
	return largest + largest / PADDING;
}

void space_refresh(struct log *l)
{
	struct ring *ring = &l->ring;
	int64_t sum, until, freed = 0, owed = 0;
	struct share rate = { 0, 1 };
	const struct body_progress progress = log_body_progress(l);
	uint32_t newest = wal_segment(l->wal);

	compaction_count_unapplied(l);
	ring->crash_reserve = crash_reserve(l);
	until = horizon(l);
	/* What has begun is finished first, wherever it lies. */
	sum = (int64_t)(ring->checkpoint_left + progress.bytes - progress.moved);
	/* None of a pass is free before all are. */
	for (uint32_t segment = ring->below; segment <= newest; segment++) {
		sum += space_retained_in(l, segment);
		if (segment == progress.from)
			sum -= (int64_t)progress.bytes;
		if (segment == progress.to)
			sum += (int64_t)progress.bytes;
		if (segment < ring->upto)
			continue;
		owed = max_i64(owed, sum - freed);
		rate = higher(rate, (struct share) { (uint64_t)max_i64(sum, 0),
						     (uint64_t)(until + freed) });
		freed = (int64_t)(segment + 1 - ring->below) * space_per_segment(l);
	}
	ring->owed = owed + owed / PADDING;
	ring->moved_at_refresh = ring->moved;
	ring->written_at_refresh = wal_counters(l->wal)->bytes;
	rate.part += rate.part / RATE_ABOVE;
	ring->rate = (uint32_t)min_u64(rate.part * RATE_UNIT / rate.of, RATE_MAX);
	ring->early = ring->rate < RATE_EARLY && until > space_per_segment(l) / 2;
}

void space_poll(struct log *l)
{
	must_dbg(space_slack(l) >= 0 || l->ring.short_at_start);
	if (wal_counters(l->wal)->bytes - l->ring.written_at_refresh <
	    l->base->sb.segment_bytes / REFRESH_SHARE)
		return;
	compaction_count_checkpoints(l);
	space_refresh(l);
}

/* ---- who may take it ------------------------------------------------------------------------- */

bool space_is_tight(const struct log *l)
{
	return space_slack(l) < space_slack_target(l);
}

bool space_can_hold(const struct log *l, uint64_t bytes)
{
	return space_slack(l) - (int64_t)(bytes + bytes / PADDING) >= watermark(l, APPEND_NEW);
}

/*
 * space_is_throttled: only while something moves: what that may have to wait for, such as a copy
 * that ends, must not wait for it.
 */
bool space_is_throttled(const struct log *l)
{
	return l->ring.active && (l->ring.due > DUE_MAX || space_is_tight(l));
}

/* may_append: so many bytes; rest: what stays empty behind the newest record. */
static bool may_append(const struct log *l, enum append_priority priority, uint64_t bytes,
		       uint64_t rest)
{
	int64_t lost = max_i64((int64_t)rest - TAIL_BYTES, 0); /* of what counts as free */
	int64_t left = space_slack(l) - (int64_t)bytes - lost - BLOCKS_CUT * BLOCK_BYTES;

	if (priority == APPEND_COMPACTION)
		return true;
	if (priority == APPEND_NEW && l->ring.due > DUE_MAX && l->ring.active)
		return false;
	return left >= watermark(l, priority);
}

bool space_begin_segment(struct log *l)
{
	if (!wal_can_begin(l->wal, l->ring.below))
		return false;
	wal_begin(l->wal, l->ring.below);
	l->fits_seq = 0;
	compaction_track_segment(l);
	space_refresh(l);
	return true;
}

bool space_fits(struct log *l, uint32_t n, enum append_priority priority)
{
	uint32_t others = priority >= APPEND_IN_FLIGHT ? l->reserve : 0;
	uint64_t bytes = (uint64_t)n * RECORD_BYTES_MAX;

	if (l->base->failed || !wal_batches_fit(l->wal, n + others))
		return false;
	if (wal_segment_fits(l->wal, n))
		return may_append(l, priority, bytes, 0);
	return may_append(l, priority, bytes, wal_room(l->wal)) && space_begin_segment(l) &&
	       wal_can_append(l->wal, n);
}

bool space_fits_in_segment(const struct log *l, uint32_t n, enum append_priority priority)
{
	return !l->base->failed && wal_can_append(l->wal, n) &&
	       may_append(l, priority, (uint64_t)n * RECORD_BYTES_MAX, 0);
}

/*
 * While all other batches are being written, the one that is left must still take frames, if it is
 * large enough: with a slow disk it is always like that.
 */
static uint32_t batch_reserve_of(const struct log *l)
{
	const struct wal_config *c = &l->base->config.wal;
	uint32_t batch = c->batch_bytes_max / RECORD_BYTES_MAX, others = l->reserve + ACTIONS_MAX;

	if (batch <= others)
		batch *= c->batches_in_flight_max + 1;
	return min_u32(BATCH_RESERVE_MAX, (batch - min_u32(batch, others)) / 2);
}

void log_init(struct log *l, struct base *base, struct wal *wal, struct store *store)
{
	l->base = base;
	l->wal = wal;
	l->store = store;
	l->bodies = store_bodies(store);
	if (base->config.service && base->config.worker_index == 0)
		l->reserve = MEMBERSHIP_RECORDS_MAX;
	l->batch_reserve = batch_reserve_of(l);
	l->ring.below = 1;
	log_body_init(l);
}

bool space_keeps_batch_reserve(const struct log *l, uint32_t records)
{
	return wal_batches_fit(l->wal, l->reserve + ACTIONS_MAX + l->batch_reserve + records);
}

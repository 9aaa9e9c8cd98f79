/* SPDX-License-Identifier: Apache-2.0 */
/*
 * worker_room.c: how much room the log has, and who may take it.
 *
 * The log is a ring. Its oldest segment is free once all that counts there has been written again
 * (worker_ring.c), and that takes room itself. So this always holds:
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
 * refusing clients in time (worker_space.c). So moving never comes to a stand. Once it has gone
 * round, all that counts is packed, and free - owed is above all levels: who had to wait goes on.
 *
 * It holds for the next start, too, which has only what is durable: that must not find more in old
 * segments than this life did. So a start learns exactly where things lie (worker_body_place.c),
 * and what only a record that is still to come makes old counts until then (ring.untold).
 *
 * Nobody should have to wait so long. Each byte that comes in pays for what it will displace: the
 * rate is the share of all writing that moving needs, so that the room there is now lasts until
 * the oldest segments are empty, however full they are.
 */
#include "dataplane/worker_priv.h"

#define SPARE_SEGMENTS 3u	   /* that data may never take */
#define SEGMENTS_USED  8u	   /* nothing moves before */
#define LIVE_SHARE     4u	   /* nor before so many times what counts is in use */
#define PADDING	       64u	   /* at most such a part of what is written in large batches */
#define LOOK_SHARE     16u	   /* of a segment, is written between two looks */
#define BLOCKS_CUT     3	   /* ends of batches that are not full, in one step */
#define DUE_MAX	       (256 << 10) /* so much may be due before others wait */
#define RATE_EARLY     (RATE_UNIT / 4 * 3) /* less is too early: much may be written over by then */
#define RATE_ABOVE     16u		   /* by such a part more is written again than must be */
#define RATE_MAX       (RATE_UNIT / 16u * 15u)

/* What is left empty at the end of a segment when only moving goes on. */
#define TAIL_BYTES    (8 * RECORD_BYTES_MAX + 4 * BLOCK_BYTES)
#define STEP_BYTES    (ACTIONS_MAX * RECORD_BYTES_MAX)
#define SERVICE_BYTES (MEMBERSHIP_RECORDS_MAX * RECORD_BYTES_MAX)

/*
 * What a start must have, since nothing moves before others were heard: a step of the view service.
 * Many lives may end before that: each has written a little, and a death leaves a gap.
 */
#define START_BYTES (SERVICE_BYTES + BLOCKS_CUT * BLOCK_BYTES)
#define LIVES_BYTES (16 * BLOCK_BYTES)

/* ---- how full it is -------------------------------------------------------------------------- */

/* worker_room_counts: also what nobody refers to yet, or any more. */
uint64_t worker_room_counts(const struct worker *w)
{
	return worker_ring_live(w) + store_bodies(w->store)->loose_log_bytes + w->ring.open;
}

int64_t worker_room_of_segment(const struct worker *w)
{
	return (int64_t)w->sb.segment_bytes - TAIL_BYTES;
}

/* level: so much stays free of what is owed when somebody has appended. */
static int64_t level(const struct worker *w, enum room_use use)
{
	int64_t start = w->reserve == 0 ? 0 : START_BYTES;
	int64_t all = LIVES_BYTES + 2 * start; /* the service goes on when others wait */

	switch (use) {
	case ROOM_MOVES:
		return INT64_MIN;
	case ROOM_SERVICE:
		return w->apart ? 0 : LIVES_BYTES + start;
	case ROOM_GOES_ON:
		return all;
	case ROOM_BEGINS:
		return all + STEP_BYTES + w->sb.segment_bytes / LOOK_SHARE +
		       (int64_t)w->ring.in_vain;
	}
	return INT64_MAX;
}

int64_t worker_room_ease(const struct worker *w)
{
	return level(w, ROOM_BEGINS) + 2 * STEP_BYTES + 8 * BLOCK_BYTES;
}

static uint32_t used(const struct worker *w)
{
	return wal_segment(w->wal) + 1 - w->ring.below;
}

/* spare: segments that can be begun now. */
static uint32_t spare(const struct worker *w)
{
	return wal_spare_segments(w->wal) + w->ring.below - wal_first(w->wal);
}

int64_t worker_room_free(const struct worker *w)
{
	int64_t rest = (int64_t)wal_room(w->wal) - TAIL_BYTES;

	return spare(w) * worker_room_of_segment(w) + max_i64(rest, 0);
}

int64_t worker_room_left(const struct worker *w)
{
	const struct worker_ring *ring = &w->ring;

	return worker_room_free(w) - (int64_t)ring->untold -
	       max_i64(ring->owed - (int64_t)(ring->moved - ring->moved_then), 0);
}

uint64_t worker_room_untold(const struct worker *w)
{
	return w->sb.segment_bytes / LOOK_SHARE;
}

int64_t worker_log_slack(const struct worker *w)
{
	return worker_room_left(w);
}

uint64_t worker_log_lacks(const struct worker *w)
{
	int64_t left = worker_room_left(w), least = w->reserve == 0 ? 0 : START_BYTES;

	/* If it grows, then so much that nobody has to wait when the node begins to serve. */
	return left >= least ? 0 : (uint64_t)(worker_room_ease(w) - left);
}

/* ---- what is owed, and how fast it must be paid ---------------------------------------------- */

int64_t worker_room_counts_in(const struct worker *w, uint32_t segment)
{
	uint32_t place = segment % SEGMENTS_MAX;

	/* A shard's entries that are not applied are written again together. */
	return (int64_t)(store_in_segment(w->store, segment) +
			 store_bodies(w->store)->in_segment[place] + w->ring.states_in[place] +
			 w->ring.open_in[place]);
}

/*
 * horizon: bytes that may be written until moving must be done. A log is not filled without need: a
 * start reads all that is in use.
 */
static int64_t horizon(const struct worker *w)
{
	uint64_t counts = worker_room_counts(w) / (uint64_t)worker_room_of_segment(w) + 1;
	uint64_t wanted = max_u64(LIVE_SHARE * counts, SEGMENTS_USED);
	int64_t room = worker_room_free(w) - worker_room_ease(w);

	if (used(w) > wanted)
		room = min_i64(room, (int64_t)(wanted + wanted / 4 + 2 - used(w)) *
					     worker_room_of_segment(w));
	return max_i64(room, worker_room_of_segment(w) / 2);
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
 * in_vain: what a shard must tell is written again as a whole. Who dies before its end leaves some
 * that the next life tells again, and that takes room for a round of the log: the shard's state,
 * and the session it was at. All of it, if the sessions are others by then: Hermes copies them.
 */
static uint64_t in_vain(const struct worker *w)
{
	uint64_t most = 0;

	for (uint16_t i = 0; i < w->shard_count; i++)
		most = max_u64(most, w->ring.state_bytes[i]);
	return most + most / PADDING;
}

void worker_room_look(struct worker *w)
{
	struct worker_ring *ring = &w->ring;
	int64_t sum, until, given = 0, owed = 0;
	struct share rate = { 0, 1 };
	const struct body_half half = worker_body_half(w);
	uint32_t newest = wal_segment(w->wal);

	worker_ring_count_open(w);
	ring->in_vain = in_vain(w);
	until = horizon(w);
	/* What has begun is finished first, wherever it lies. */
	sum = (int64_t)(ring->half_told + half.bytes - half.moved);
	/* None of a pass is free before all are. */
	for (uint32_t segment = ring->below; segment <= newest; segment++) {
		sum += worker_room_counts_in(w, segment);
		if (segment == half.from)
			sum -= (int64_t)half.bytes;
		if (segment == half.to)
			sum += (int64_t)half.bytes;
		if (segment < ring->upto)
			continue;
		owed = max_i64(owed, sum - given);
		rate = higher(rate, (struct share) { (uint64_t)max_i64(sum, 0),
						     (uint64_t)(until + given) });
		given = (int64_t)(segment + 1 - ring->below) * worker_room_of_segment(w);
	}
	ring->owed = owed + owed / PADDING;
	ring->moved_then = ring->moved;
	ring->looked = wal_counters(w->wal)->bytes;
	rate.part += rate.part / RATE_ABOVE;
	ring->rate = (uint32_t)min_u64(rate.part * RATE_UNIT / rate.of, RATE_MAX);
	ring->early = ring->rate < RATE_EARLY && until > worker_room_of_segment(w) / 2;
}

void worker_room_turn(struct worker *w)
{
	must_dbg(worker_room_left(w) >= 0 || w->ring.short_at_start);
	if (wal_counters(w->wal)->bytes - w->ring.looked < w->sb.segment_bytes / LOOK_SHARE)
		return;
	worker_ring_count(w);
	worker_room_look(w);
}

/* ---- who may take it ------------------------------------------------------------------------- */

bool worker_room_is_tight(const struct worker *w)
{
	return worker_room_left(w) < worker_room_ease(w);
}

bool worker_room_bears(const struct worker *w, uint64_t bytes)
{
	return worker_room_left(w) - (int64_t)(bytes + bytes / PADDING) >= level(w, ROOM_BEGINS);
}

/*
 * worker_room_pauses: only while something moves: what that may have to wait for, such as a copy
 * that ends, must not wait for it.
 */
bool worker_room_pauses(const struct worker *w)
{
	return w->ring.moves && (w->ring.due > DUE_MAX || worker_room_is_tight(w));
}

/* may_take: so many bytes; rest: what stays empty behind the newest record. */
static bool may_take(const struct worker *w, enum room_use use, uint64_t bytes, uint64_t rest)
{
	int64_t lost = max_i64((int64_t)rest - TAIL_BYTES, 0); /* of what counts as free */
	int64_t left = worker_room_left(w) - (int64_t)bytes - lost - BLOCKS_CUT * BLOCK_BYTES;

	if (use == ROOM_MOVES)
		return true;
	if (use == ROOM_BEGINS && w->ring.due > DUE_MAX && w->ring.moves)
		return false;
	return left >= level(w, use);
}

bool worker_room_begin(struct worker *w)
{
	if (!wal_can_begin(w->wal, w->ring.below))
		return false;
	wal_begin(w->wal, w->ring.below);
	w->fits_seq = 0;
	worker_ring_look(w);
	worker_room_look(w);
	return true;
}

bool worker_room_fits(struct worker *w, uint32_t n, enum room_use use)
{
	uint32_t others = use >= ROOM_GOES_ON ? w->reserve : 0;
	uint64_t bytes = (uint64_t)n * RECORD_BYTES_MAX;

	if (w->failed || !wal_batches_fit(w->wal, n + others))
		return false;
	if (wal_segment_fits(w->wal, n))
		return may_take(w, use, bytes, 0);
	return may_take(w, use, bytes, wal_room(w->wal)) && worker_room_begin(w) &&
	       wal_can_append(w->wal, n);
}

bool worker_room_fits_many(const struct worker *w, uint32_t n, enum room_use use)
{
	return !w->failed && wal_can_append(w->wal, n) &&
	       may_take(w, use, (uint64_t)n * RECORD_BYTES_MAX, 0);
}

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * How much room the log has, and who may take it.
 *
 * The log is a ring. Its oldest segment is free once all that counts there has been written again
 * (ring.c), and that takes room itself. So this always holds:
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
 * refusing clients in time (full.c). So moving never comes to a stand. Once it has gone
 * round, all that counts is packed, and free - owed is above all levels: who had to wait goes on.
 *
 * It holds for the next start, too, which has only what is durable: that must not find more in old
 * segments than this life did. So a start learns exactly where things lie (body_place.c),
 * and what only a record that is still to come makes old counts until then (ring.untold).
 *
 * Nobody should have to wait so long. Each byte that comes in pays for what it will displace: the
 * rate is the share of all writing that moving needs, so that the room there is now lasts until
 * the oldest segments are empty, however full they are.
 */
#include "dataplane/log/log_priv.h"

#define SPARED	      128u	  /* records, at most: room_spares */
#define SEGMENTS_USED 8u	  /* nothing moves before */
#define LIVE_SHARE    4u	  /* nor before so many times what counts is in use */
#define PADDING	      64u	  /* at most such a part of what is written in large batches */
#define LOOK_SHARE    16u	  /* of a segment, is written between two looks */
#define BLOCKS_CUT    3		  /* ends of batches that are not full, in one step */
#define DUE_MAX	      (256 << 10) /* so much may be due before others wait */
#define RATE_EARLY    (RATE_UNIT / 4 * 3) /* less is too early: much may be written over by then */
#define RATE_ABOVE    16u		  /* by such a part more is written again than must be */
#define RATE_MAX      (RATE_UNIT / 16u * 15u)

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

/* room_counts: also what nobody refers to yet, or any more. */
uint64_t room_counts(const struct log *l)
{
	return log_live(l) + l->bodies->loose_log_bytes + l->ring.open;
}

int64_t room_of_segment(const struct log *l)
{
	return (int64_t)l->base->sb.segment_bytes - TAIL_BYTES;
}

/* level: so much stays free of what is owed when somebody has appended. */
static int64_t level(const struct log *l, enum room_use use)
{
	int64_t start = l->reserve == 0 ? 0 : START_BYTES;
	int64_t all = LIVES_BYTES + 2 * start; /* the service goes on when others wait */

	switch (use) {
	case ROOM_MOVES:
		return INT64_MIN;
	case ROOM_SERVICE:
		return l->base->apart ? 0 : LIVES_BYTES + start;
	case ROOM_GOES_ON:
		return all;
	case ROOM_BEGINS:
		return all + STEP_BYTES + l->base->sb.segment_bytes / LOOK_SHARE +
		       (int64_t)l->ring.in_vain;
	}
	return INT64_MAX;
}

int64_t room_ease(const struct log *l)
{
	return level(l, ROOM_BEGINS) + 2 * STEP_BYTES + 8 * BLOCK_BYTES;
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

int64_t room_free(const struct log *l)
{
	int64_t rest = (int64_t)wal_room(l->wal) - TAIL_BYTES;

	return spare(l) * room_of_segment(l) + max_i64(rest, 0);
}

int64_t room_left(const struct log *l)
{
	const struct ring *ring = &l->ring;

	return room_free(l) - (int64_t)ring->untold -
	       max_i64(ring->owed - (int64_t)(ring->moved - ring->moved_then), 0);
}

uint64_t room_untold(const struct log *l)
{
	return l->base->sb.segment_bytes / LOOK_SHARE;
}

uint64_t log_lacks(const struct log *l)
{
	int64_t left = room_left(l), least = l->reserve == 0 ? 0 : START_BYTES;

	/* If it grows, then so much that nobody has to wait when the node begins to serve. */
	return left >= least ? 0 : (uint64_t)(room_ease(l) - left);
}

/* ---- what is owed, and how fast it must be paid ---------------------------------------------- */

int64_t room_counts_in(const struct log *l, uint32_t segment)
{
	uint32_t place = segment % SEGMENTS_MAX;

	/* A shard's entries that are not applied are written again together. */
	return (int64_t)(store_in_segment(l->store, segment) + l->bodies->in_segment[place] +
			 l->ring.states_in[place] + l->ring.open_in[place]);
}

/*
 * horizon: bytes that may be written until moving must be done. A log is not filled without need: a
 * start reads all that is in use.
 */
static int64_t horizon(const struct log *l)
{
	uint64_t counts = room_counts(l) / (uint64_t)room_of_segment(l) + 1;
	uint64_t wanted = max_u64(LIVE_SHARE * counts, SEGMENTS_USED);
	int64_t room = room_free(l) - room_ease(l);

	if (used(l) > wanted)
		room = min_i64(room,
			       (int64_t)(wanted + wanted / 4 + 2 - used(l)) * room_of_segment(l));
	return max_i64(room, room_of_segment(l) / 2);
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
static uint64_t in_vain(const struct log *l)
{
	uint64_t most = 0;

	for (uint16_t i = 0; i < l->base->shard_count; i++)
		most = max_u64(most, l->ring.state_bytes[i]);
	return most + most / PADDING;
}

void room_look(struct log *l)
{
	struct ring *ring = &l->ring;
	int64_t sum, until, given = 0, owed = 0;
	struct share rate = { 0, 1 };
	const struct body_half half = log_body_half(l);
	uint32_t newest = wal_segment(l->wal);

	ring_count_open(l);
	ring->in_vain = in_vain(l);
	until = horizon(l);
	/* What has begun is finished first, wherever it lies. */
	sum = (int64_t)(ring->half_told + half.bytes - half.moved);
	/* None of a pass is free before all are. */
	for (uint32_t segment = ring->below; segment <= newest; segment++) {
		sum += room_counts_in(l, segment);
		if (segment == half.from)
			sum -= (int64_t)half.bytes;
		if (segment == half.to)
			sum += (int64_t)half.bytes;
		if (segment < ring->upto)
			continue;
		owed = max_i64(owed, sum - given);
		rate = higher(rate, (struct share) { (uint64_t)max_i64(sum, 0),
						     (uint64_t)(until + given) });
		given = (int64_t)(segment + 1 - ring->below) * room_of_segment(l);
	}
	ring->owed = owed + owed / PADDING;
	ring->moved_then = ring->moved;
	ring->looked = wal_counters(l->wal)->bytes;
	rate.part += rate.part / RATE_ABOVE;
	ring->rate = (uint32_t)min_u64(rate.part * RATE_UNIT / rate.of, RATE_MAX);
	ring->early = ring->rate < RATE_EARLY && until > room_of_segment(l) / 2;
}

void room_turn(struct log *l)
{
	must_dbg(room_left(l) >= 0 || l->ring.short_at_start);
	if (wal_counters(l->wal)->bytes - l->ring.looked < l->base->sb.segment_bytes / LOOK_SHARE)
		return;
	ring_count(l);
	room_look(l);
}

/* ---- who may take it ------------------------------------------------------------------------- */

bool room_is_tight(const struct log *l)
{
	return room_left(l) < room_ease(l);
}

bool room_bears(const struct log *l, uint64_t bytes)
{
	return room_left(l) - (int64_t)(bytes + bytes / PADDING) >= level(l, ROOM_BEGINS);
}

/*
 * room_pauses: only while something moves: what that may have to wait for, such as a copy
 * that ends, must not wait for it.
 */
bool room_pauses(const struct log *l)
{
	return l->ring.moves && (l->ring.due > DUE_MAX || room_is_tight(l));
}

/* may_take: so many bytes; rest: what stays empty behind the newest record. */
static bool may_take(const struct log *l, enum room_use use, uint64_t bytes, uint64_t rest)
{
	int64_t lost = max_i64((int64_t)rest - TAIL_BYTES, 0); /* of what counts as free */
	int64_t left = room_left(l) - (int64_t)bytes - lost - BLOCKS_CUT * BLOCK_BYTES;

	if (use == ROOM_MOVES)
		return true;
	if (use == ROOM_BEGINS && l->ring.due > DUE_MAX && l->ring.moves)
		return false;
	return left >= level(l, use);
}

bool room_begin(struct log *l)
{
	if (!wal_can_begin(l->wal, l->ring.below))
		return false;
	wal_begin(l->wal, l->ring.below);
	l->fits_seq = 0;
	ring_look(l);
	room_look(l);
	return true;
}

bool room_fits(struct log *l, uint32_t n, enum room_use use)
{
	uint32_t others = use >= ROOM_GOES_ON ? l->reserve : 0;
	uint64_t bytes = (uint64_t)n * RECORD_BYTES_MAX;

	if (l->base->failed || !wal_batches_fit(l->wal, n + others))
		return false;
	if (wal_segment_fits(l->wal, n))
		return may_take(l, use, bytes, 0);
	return may_take(l, use, bytes, wal_room(l->wal)) && room_begin(l) &&
	       wal_can_append(l->wal, n);
}

bool room_fits_many(const struct log *l, uint32_t n, enum room_use use)
{
	return !l->base->failed && wal_can_append(l->wal, n) &&
	       may_take(l, use, (uint64_t)n * RECORD_BYTES_MAX, 0);
}

/*
 * While all other batches are being written, the one that is left must still take frames, if it is
 * large enough: with a slow disk it is always like that.
 */
static uint32_t spared_of(const struct log *l)
{
	const struct wal_config *c = &l->base->config.wal;
	uint32_t batch = c->batch_bytes_max / RECORD_BYTES_MAX, others = l->reserve + ACTIONS_MAX;

	if (batch <= others)
		batch *= c->batches_in_flight_max + 1;
	return min_u32(SPARED, (batch - min_u32(batch, others)) / 2);
}

void log_init(struct log *l, struct base *base, struct wal *wal, struct store *store)
{
	l->base = base;
	l->wal = wal;
	l->store = store;
	l->bodies = store_bodies(store);
	if (base->config.service && base->config.worker_index == 0)
		l->reserve = MEMBERSHIP_RECORDS_MAX;
	l->spared = spared_of(l);
	l->ring.below = 1;
	log_body_init(l);
}

bool room_spares(const struct log *l, uint32_t records)
{
	return wal_batches_fit(l->wal, l->reserve + ACTIONS_MAX + l->spared + records);
}

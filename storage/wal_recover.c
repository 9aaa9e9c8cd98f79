/* SPDX-License-Identifier: Apache-2.0 */
/*
 * wal_recover.c: reads the log back, and tells a torn tail from rot. It never changes what is on
 * the device; the last batches it may write again as they were read (prove_tail).
 *
 * Where to begin. A segment's first batch is written when everything before it is durable, and says
 * from which segment on the log is needed. So the newest segment whose first batch is whole rules:
 * all from there up to it was durable, and a batch that is missing there is rot.
 *
 * The walk. Batches lie one after the other; where a segment ends, the next one goes on in the
 * place that it names. A batch is accepted when its head and body are intact and it is ours, meant
 * for this place, the next in sequence, chained to the head before it, and of an incarnation not
 * older than that one. The first place in the newest segment where this fails is where the log
 * ends: batch b is missing.
 *
 * Torn or rot? Let D be the highest batch such that it and all before it were durable. D never
 * falls, and a head states D as it was when the head was made. So an intact head of this device
 * that states durable >= b proves that b was durable, and perhaps acknowledged: b is rot. That
 * holds for any such head, whether its own body is whole or not. The writer has at most
 * batches_in_flight_max writes under way, so every batch that much later than b, and the seal of an
 * idle log, is such a proof. It can only lie behind b in this segment, or in the place of the next
 * one. Without one, b and all after it were never durable in order, never acknowledged (acks follow
 * wal_poll, which moves over the contiguous prefix only), and may be cut.
 *
 * Blocks that cannot be read. Before the newest segment's end they are rot, like any damage. Behind
 * it they are mostly what a power cut left of a write, or were never in use: no reason to stop. But
 * one may hide b itself, or a head that proves it. Batches lie one after the other, and none is
 * longer than a transfer. So a head can be hidden only within one transfer behind b, or right
 * behind a batch that can be read, or within one transfer behind a block that cannot: the reach.
 * In the next place the first batch begins with the first block, and vouches for b. A block out of
 * reach hides nothing. One within reach is a doubt, which the log's owner learns: b was perhaps
 * acknowledged.
 *
 * Leftovers. Whole batches of incarnation i may lie beyond the cut at b; incarnation j > i writes
 * its own batches b, b+1, ... over them from the cut on, of other lengths. Behind them, and in
 * places that are free, lie batches of earlier rounds of the ring.
 *  - No false proof: had a leftover stated durable >= b, the cut would have been rot. So all state
 *    less than b, and a later walk that ends at e >= b finds no proof in them. A later walk that
 *    ends at e < b has lost a batch that was read back before: what a leftover says of it is true.
 *    Those of earlier rounds state less than any batch since.
 *  - Never part of the chain: after a batch of j none of i is accepted (incarnations do not fall).
 *    Before j has written its first batch the place b is still not valid, and the leftovers are
 *    behind it. A torn first batch of j over b leaves a mix of both: it is accepted only if it is,
 *    to the byte, batch b of i or of j: records that were logged and never acknowledged, which
 *    recovery may keep or drop as it likes. What is older has another sequence.
 *  - A torn first batch b of the next segment closes the current one, so that j also writes its b
 *    there. Otherwise j could append b to the current segment, and later tear a first batch b + 1
 *    with the same records. That write could complete the body of the old b, and recovery would
 *    then find a whole segment that does not continue the log.
 *  - If j could not read that header, or ran a release before 0.7.0, it has appended b to the
 *    current segment nevertheless. The later incarnation's b then counts, and the old first batch
 *    starts no segment even if it is whole (is_superseded).
 */
#include "storage/wal.h"

#include <errno.h>

#include "replication/core/crc.h"
#include "replication/core/crc_long.h"
#include "storage/wal_priv.h"

#define UNREADABLE_MAX 64u /* blocks behind the end: a disk with more of them is broken */

static bool continues(const struct wal *w, const struct batch_head *head)
{
	if (head->seq != w->durable_batch + 1)
		return false;
	if (head->previous_crc != w->chain_crc)
		return false;
	return head->incarnation >= w->recovery.incarnation;
}

/* ---- where to begin -------------------------------------------------------------------------- */

/*
 * look_at_places: which batch each of them begins with: its sequence goes into ring.record for the
 * moment, 0: none of ours, or it cannot be read. If that one counts the walk will come to it.
 */
static int look_at_places(struct wal *w)
{
	struct wal_ring *ring = &w->ring;
	struct batch_head head;

	for (uint32_t i = 0; i < ring->count; i++) {
		int rc;

		wal_priv_enter(w, i);
		rc = wal_priv_transfer(w, w->offset_next, BLOCK_BYTES, false);
		if (rc < 0 && rc != -EIO)
			return rc;
		ring->record[i] = 0;
		if (rc < 0 || batch_head_decode(w->recovery.reader.data, &head) != RECORD_OK ||
		    !wal_priv_fits(w, &head, w->offset_next, w->offset_end))
			continue;
		ring->record[i] = head.seq;
		w->recovery.proof = max_u64(w->recovery.proof, head.durable_batch);
	}
	return 0;
}

/* read_first: the batch that this place begins with. 1: it is whole and begins a segment. */
static int read_first(struct wal *w, uint32_t place, struct batch_head *head,
		      struct wal_segment_info *ret_info)
{
	const uint8_t *data = w->recovery.reader.data;
	int rc;

	wal_priv_enter(w, place);
	rc = wal_priv_transfer(w, w->offset_next, BLOCK_BYTES, false);
	if (rc == 0 && batch_head_decode(data, head) != RECORD_OK)
		return 0;
	if (rc == 0)
		rc = wal_priv_transfer(w, w->offset_next, (uint32_t)wal_priv_span(head), false);
	if (rc == -EIO)
		return 0;
	if (rc < 0 || crc32c(data + BATCH_HEAD_BYTES, head->body_bytes) != head->body_crc)
		return rc;
	return wal_priv_segment_read(w, data + BATCH_HEAD_BYTES, head->body_bytes, ret_info);
}

/*
 * Returns 1 if the block at `at` starts a later incarnation's batch that has the sequence number of
 * `first`, or that proves such a batch durable. A reused slot holds such proofs for `first` itself.
 */
static int supersedes(struct wal *w, uint64_t at, const struct batch_head *first,
		      bool may_be_reused)
{
	struct batch_head head;
	const uint8_t *batch;
	int rc = wal_priv_need(w, at, BLOCK_BYTES, &batch);

	if (rc < 0)
		return rc;
	if (batch_head_decode(batch, &head) != RECORD_OK ||
	    !wal_priv_fits(w, &head, at, w->offset_end) || head.incarnation <= first->incarnation)
		return 0;
	if (head.seq != first->seq)
		return head.durable_batch >= first->seq && !may_be_reused;
	rc = wal_priv_need(w, at, (uint32_t)wal_priv_span(&head), &batch);
	return rc < 0 ? rc : crc32c(batch + BATCH_HEAD_BYTES, head.body_bytes) == head.body_crc;
}

/* Returns 1 if the log has continued in the slot `previous` instead of with the batch `first`. */
static int is_superseded(struct wal *w, const struct batch_head *first,
			 const struct wal_segment_info *info, uint32_t previous)
{
	uint32_t unreadable = 0;
	int rc = 0;

	wal_priv_enter(w, previous);
	wal_priv_seek(w, w->offset_next, w->offset_end);
	for (uint64_t at = w->offset_next; at < w->offset_end && rc == 0; at += BLOCK_BYTES) {
		rc = supersedes(w, at, first, info->next_place == previous);
		if (rc == -EIO && ++unreadable < UNREADABLE_MAX)
			rc = 0;
	}
	(void)wal_priv_settle(w);
	return rc == -EIO ? 0 : rc; /* the walk reports the damage if it needs this segment */
}

/* Returns the slot whose first batch is the newest that find_last has not examined yet. */
static uint32_t newest_place(const struct wal_ring *ring)
{
	uint32_t best = 0;

	for (uint32_t i = 1; i < ring->count; i++)
		if (ring->record[i] > ring->record[best])
			best = i;
	return best;
}

/* Returns 1 if the slot starts a segment of the log. */
static int starts_segment(struct wal *w, uint32_t place, struct wal_segment_info *ret_info)
{
	struct wal_segment_info info;
	struct batch_head head;
	uint32_t previous;
	int rc = read_first(w, place, &head, &info);

	w->ring.record[place] = 0;
	if (rc <= 0)
		return rc;
	previous = newest_place(&w->ring);
	rc = w->ring.record[previous] != 0 ? is_superseded(w, &head, &info, previous) : 0;
	if (rc != 0)
		return rc < 0 ? rc : 0;
	*ret_info = info;
	return 1;
}

/* Finds the newest segment whose first batch is whole and not superseded. 1: there is one. */
static int find_last(struct wal *w, struct wal_segment_info *ret_info)
{
	struct wal_ring *ring = &w->ring;
	int rc = look_at_places(w);

	while (rc == 0 && ring->record[newest_place(ring)] != 0)
		rc = starts_segment(w, newest_place(ring), ret_info);
	memset(ring->record, 0, sizeof(ring->record));
	return rc;
}

static int begin(struct wal *w)
{
	struct wal_segment_info last = { .first = 1 };
	int rc;

	w->recovery.begun = true;
	if (w->ring.count == 0) { /* one piece, numbered 1 */
		w->recovery.segment = w->ring.first = w->ring.last = 1;
		wal_priv_seek(w, w->offset_next, w->offset_end);
		return 0;
	}
	rc = find_last(w, &last);
	if (rc < 0)
		return rc;
	w->ring.last = last.number;
	w->ring.first = last.first;
	wal_priv_enter(w, last.first_place);
	wal_priv_seek(w, w->offset_next, w->offset_end);
	return 0;
}

/* ---- the walk -------------------------------------------------------------------------------- */

static int finish(struct wal *w, int result)
{
	(void)wal_priv_settle(w); /* it read ahead */
	if (result < 0) {
		w->failed = result;
		return result;
	}
	if (w->ring.last == 0) /* nothing is written before a segment is begun */
		w->offset_end = w->offset_next;
	if (w->ring.count != 0)
		wal_priv_open(w);
	else
		w->mode = WAL_CLOSED;
	return 0;
}

static int rot(struct wal *w, uint64_t offset, uint64_t *ret_offset)
{
	*ret_offset = offset;
	return finish(w, -EBADMSG);
}

/*
 * prove_tail: writes those batches again that no later head says were durable, where they may have
 * been read from a cache: their write may have failed, nobody was told that they are durable, and
 * from now on the log rests on them. They can only be the last ones, since no more were under way.
 * What was read a moment ago and is gone now never was on the disk: -EIO, the next start sees it.
 */
static int prove_tail(struct wal *w)
{
	const struct wal_recovery *r = &w->recovery;
	const uint8_t *body = r->reader.data + BATCH_HEAD_BYTES;
	uint64_t seq = w->durable_batch - min_u64(w->durable_batch - r->proven, WAL_DEPTH_MAX);
	struct batch_head head;
	int rc = 0;

	while (rc == 0 && seq < w->durable_batch) {
		const struct wal_place *place = &r->last[++seq % WAL_DEPTH_MAX];

		rc = wal_priv_transfer(w, place->offset, place->bytes, false);
		if (rc < 0)
			return rc;
		if (batch_head_decode(r->reader.data, &head) != RECORD_OK ||
		    head.crc != place->crc || crc32c(body, head.body_bytes) != head.body_crc)
			return -EIO;
		rc = wal_priv_transfer(w, place->offset, place->bytes, true);
	}
	return rc;
}

/* What lies behind the end of the log. */
struct survey {
	bool proof;	     /* a head says that the missing batch was durable */
	uint64_t end;	     /* of the last batch that is not older than it */
	uint64_t reach;	     /* up to there a head may begin that came later */
	uint32_t unreadable; /* blocks */
};

/* cannot_read: a block: what it hides may go on as far as a batch does. */
static void cannot_read(struct wal *w, struct survey *s, uint64_t at)
{
	s->unreadable++;
	if (at > s->reach)
		return;
	s->reach = at + BLOCKDEV_TRANSFER_MAX;
	if (w->recovery.doubt == 0)
		w->recovery.doubt = at;
}

/* survey: looks for heads from the missing batch on, or in the place where the next ones may be. */
static int survey(struct wal *w, uint64_t from, uint64_t end, struct survey *s)
{
	struct batch_head head;
	const uint8_t *block;
	int rc;

	wal_priv_seek(w, from, end);
	for (uint64_t at = from; at < end && !s->proof; at += BLOCK_BYTES) {
		rc = wal_priv_need(w, at, BLOCK_BYTES, &block);
		if (rc == -EIO && s->unreadable < UNREADABLE_MAX) {
			cannot_read(w, s, at);
			continue;
		}
		if (rc < 0)
			return rc;
		if (batch_head_decode(block, &head) != RECORD_OK ||
		    !wal_priv_fits(w, &head, at, end))
			continue;
		s->proof = head.durable_batch > w->durable_batch;
		if (head.seq > w->durable_batch) {
			s->end = at + wal_priv_span(&head);
			s->reach = max_u64(s->reach, s->end);
		}
	}
	return 0;
}

/*
 * old_end: format 3: where looking may end: all after it is blank. A mark that the log has passed
 * is a lie of the disk, or there is none (0): then all is looked at.
 */
static uint64_t old_end(const struct wal *w)
{
	if (w->sb.blank_from < w->offset_next)
		return w->sb.device_bytes;
	return min_u64(w->sb.device_bytes, w->sb.blank_from + BLOCK_BYTES);
}

/* end_of_log: batch durable + 1 is not at offset_next. stale: an older incarnation's is. */
static int end_of_log(struct wal *w, bool stale, uint64_t *ret_offset)
{
	const uint64_t here = w->offset_next, end = w->ring.count == 0 ? old_end(w) : w->offset_end;
	const uint32_t place = w->ring.place;
	struct survey s = { .proof = w->recovery.proof > w->durable_batch,
			    .end = here,
			    .reach = here + BLOCKDEV_TRANSFER_MAX };
	int rc = survey(w, here, end, &s);
	uint64_t torn = s.end - here;

	if (rc == 0 && !s.proof && w->ring.last != 0 && w->ring.count != 0) {
		wal_priv_enter(w, w->ring.next_place);
		s.reach = w->offset_next;
		s.end = 0;
		rc = survey(w, w->offset_next, w->offset_end, &s);
		wal_priv_enter(w, place);
		w->offset_next = here;
		if (s.end != 0) /* a torn batch has begun the next segment */
			w->offset_end = here;
	}
	if (rc < 0)
		return finish(w, rc);
	if (s.proof)
		return rot(w, here, ret_offset);
	/* A leftover at the very cut is no tail of this life: it was reported when it was cut. */
	w->recovery.torn_bytes = stale ? 0 : torn;
	(void)wal_priv_settle(w);
	return finish(w, blockdev_cached(w->dev) ? prove_tail(w) : 0);
}

/* accept_segment: the batch at hand begins one, which must be the next. */
static bool accept_segment(struct wal *w, const struct batch_head *head, const uint8_t *body)
{
	struct wal_recovery *r = &w->recovery;
	uint32_t expected = r->segment == 0 ? w->ring.first : r->segment + 1;
	struct wal_segment_info info;

	if (!wal_priv_segment_read(w, body, head->body_bytes, &info) || info.number != expected)
		return false;
	r->segment = info.number;
	r->first = info.first;
	w->ring.number[w->ring.place] = info.number;
	w->ring.next_place = info.next_place;
	return true;
}

/* accept: starts: its first record is that of the segment, which says nothing of its writer. */
static void accept(struct wal *w, const struct batch_head *head, const uint8_t *batch, bool starts)
{
	struct wal_recovery *r = &w->recovery;

	r->body = batch + BATCH_HEAD_BYTES;
	r->body_bytes = head->body_bytes;
	r->body_offset = 0;
	r->ahead_offset = 0;
	r->records_left = head->record_count;
	r->batch_offset = w->offset_next;
	r->incarnation = head->incarnation;
	r->last[head->seq % WAL_DEPTH_MAX] = (struct wal_place) {
		.offset = w->offset_next, .bytes = (uint32_t)wal_priv_span(head), .crc = head->crc
	};
	r->proven = min_u64(head->durable_batch, head->seq);
	w->tail_sealed = head->record_count == 0;
	if (head->record_count > starts)
		w->wrote = head->incarnation;
	w->chain_crc = head->crc;
	w->durable_batch = head->seq;
	w->offset_next += wal_priv_span(head);
}

/*
 * read_batch: 1: the next batch lies at offset_next and is accepted; 0: it does not, *ret_stale:
 * one of an older incarnation does; -EBADMSG: it does, and cannot be right.
 */
static int read_batch(struct wal *w, bool starts, bool *ret_stale)
{
	struct batch_head head;
	const uint8_t *batch;
	int rc;

	if (w->offset_next == w->offset_end)
		return 0;
	rc = wal_priv_need(w, w->offset_next, BLOCK_BYTES, &batch);
	if (rc < 0)
		return rc;
	if (batch_head_decode(batch, &head) != RECORD_OK ||
	    !wal_priv_fits(w, &head, w->offset_next, w->offset_end))
		return 0;
	if (starts && w->recovery.segment == 0) { /* what came before it is not needed */
		w->durable_batch = head.seq - 1;
		w->chain_crc = head.previous_crc;
	}
	*ret_stale = head.incarnation < w->recovery.incarnation;
	if (!continues(w, &head))
		return 0;
	*ret_stale = false;
	rc = wal_priv_need(w, w->offset_next, (uint32_t)wal_priv_span(&head), &batch);
	if (rc < 0)
		return rc;
	if (~crc32c_update_long(~0u, batch + BATCH_HEAD_BYTES, head.body_bytes) != head.body_crc)
		return 0;
	/* Written by a life this superblock knows nothing of: an old copy of it was put back. */
	if (head.incarnation > w->sb.incarnation)
		return -EBADMSG;
	if (starts && !accept_segment(w, &head, batch + BATCH_HEAD_BYTES))
		return -EBADMSG;
	accept(w, &head, batch, starts);
	return 1;
}

/* next_batch: 1: accepted; otherwise as wal_recover_next. */
static int next_batch(struct wal *w, uint64_t *ret_offset)
{
	bool starts = false, stale = false;
	uint64_t missing;
	int rc = 0;

	if (!w->recovery.begun) {
		rc = begin(w);
		starts = w->ring.last != 0 && w->ring.count != 0;
	}
	missing = w->offset_next;
	if (rc == 0)
		rc = read_batch(w, starts, &stale);
	if (rc == -EIO) /* what cannot be read is not there; whether it was, the rest tells */
		rc = 0;
	/* All segments but the newest are whole: where one ends the next goes on. */
	if (rc == 0 && w->recovery.segment != w->ring.last) {
		if (!starts) {
			wal_priv_enter(w, w->ring.next_place);
			wal_priv_seek(w, w->offset_next, w->offset_end);
			rc = read_batch(w, true, &stale);
		}
		if (rc == 0 || rc == -EIO)
			rc = -EBADMSG;
	}
	if (rc == -EBADMSG)
		return rot(w, missing, ret_offset);
	if (rc < 0)
		return finish(w, rc);
	return rc == 1 ? 1 : end_of_log(w, stale, ret_offset);
}

int wal_recover_next(struct wal *w, struct record *ret_record, uint64_t *ret_offset)
{
	struct wal_recovery *r = &w->recovery;
	enum record_verdict verdict;
	int rc;

	do {
		while (w->mode == WAL_RECOVERING && w->failed == 0 && r->records_left == 0) {
			if (r->body_offset != r->body_bytes)
				return rot(w, r->batch_offset, ret_offset);
			rc = next_batch(w, ret_offset);
			if (rc <= 0)
				return rc;
		}
		if (w->failed != 0)
			return w->failed;
		if (w->mode != WAL_RECOVERING)
			return 0;
		/* The batch is whole, so a bad record was written bad: nothing after it can be
		 * trusted. */
		verdict = record_decode(r->body, r->body_bytes, &r->body_offset, ret_record);
		if (verdict != RECORD_OK)
			return rot(w, r->batch_offset, ret_offset);
		r->records_left--;
	} while (ret_record->kind == RECORD_SEGMENT);
	return 1;
}

bool wal_recover_ahead(struct wal *w, struct record *ret_record)
{
	struct wal_recovery *r = &w->recovery;

	if (r->records_left == 0)
		return false;
	r->ahead_offset = max_u32(r->ahead_offset, r->body_offset);
	do {
		if (!record_look(r->body, r->body_bytes, r->ahead_offset, ret_record))
			return false;
		r->ahead_offset += record_bytes(ret_record);
	} while (ret_record->kind == RECORD_SEGMENT);
	return true;
}

uint64_t wal_recovered_torn(const struct wal *w)
{
	return w->recovery.torn_bytes;
}

uint64_t wal_recovered_doubt(const struct wal *w)
{
	return w->recovery.doubt;
}

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * wal_scrub.c: reads what counts in the log while it is in use, so that rot is found as long as its
 * owner still has in memory what was there.
 *
 * It goes the way of a start: from the oldest segment that is needed, along sequence and chain. A
 * segment has no mark at its end: where the next batch is missing, it either ended, and the next
 * segment goes on with that very batch; or it is damaged. All segments but the newest are complete
 * and durable when that one's first batch is. Of the newest only the first head is looked at, to
 * see that the one before is whole.
 *
 * A segment may be given up while a read of it is under way, and its place be written to. So its
 * number is looked at after the read.
 */
#include "replication/core/crc.h"
#include "storage/wal_priv.h"

#define READ_BYTES (32u << 10) /* a write that comes meanwhile waits behind no more */

/* memory: recovery's; its first part may be in use for the superblock. */
static uint8_t *memory(const struct wal *w)
{
	return w->recovery.reader.data + BLOCKDEV_TRANSFER_MAX;
}

static uint64_t segment_end(const struct wal *w)
{
	return wal_priv_offset(w, w->scrub.place) + w->sb.segment_bytes;
}

static void enter(struct wal *w, uint32_t segment)
{
	struct wal_scrub *s = &w->scrub;

	s->segment = segment;
	s->place = 0;
	while (s->place < w->ring.count && w->ring.number[s->place] != segment)
		s->place++;
	must(s->place < w->ring.count);
	s->next = wal_priv_offset(w, s->place);
	s->starts = true;
	s->left = 0;
}

/* leave: there is no more to see in this segment. */
static void leave(struct wal *w)
{
	if (w->scrub.newest) {
		w->scrub.segment = 0;
		return;
	}
	w->counters.scrubbed++;
	enter(w, w->scrub.segment + 1);
}

static void found(struct wal *w, uint32_t segment, uint64_t offset)
{
	w->scrub.chained = false;
	if (segment < w->ring.first)
		return;
	w->scrub.damaged = max_u32(w->scrub.damaged, segment);
	w->counters.damage_offset = offset;
	w->counters.damaged++;
}

/* missing: the next batch is not there. No segment ends before its first one. */
static void missing(struct wal *w, uint64_t offset)
{
	if (w->scrub.starts)
		found(w, w->scrub.segment, offset);
	else
		w->scrub.ended = offset;
	leave(w);
}

/* begin_batch: false: the next batch does not begin there. */
static bool begin_batch(struct wal *w, const uint8_t *data, uint32_t bytes, uint64_t offset)
{
	struct wal_scrub *s = &w->scrub;
	struct wal_segment_info info;
	struct batch_head head;

	if (batch_head_decode(data, &head) != RECORD_OK ||
	    !wal_priv_fits(w, &head, offset, segment_end(w)))
		return false;
	bytes = min_u32(bytes - BATCH_HEAD_BYTES, head.body_bytes);
	if (s->starts && (!wal_priv_segment_read(w, data + BATCH_HEAD_BYTES, bytes, &info) ||
			  info.number != s->segment))
		return false;
	/* This segment begins as it should, so there was more in the one before. */
	if (s->starts && s->chained && head.seq > s->seq + 1)
		found(w, s->segment - 1, s->ended);
	if (s->chained && (head.seq != s->seq + 1 || head.previous_crc != s->chain_crc))
		return false;
	s->head = head;
	s->offset = offset;
	s->left = (uint32_t)wal_priv_span(&head) - BATCH_HEAD_BYTES;
	s->body_left = head.body_bytes;
	s->body_crc = ~0u;
	return true;
}

/* end_batch: all of it has come. False: its body is not what was written. */
static bool end_batch(struct wal_scrub *s)
{
	if (~s->body_crc != s->head.body_crc)
		return false;
	s->seq = s->head.seq;
	s->chain_crc = s->head.crc;
	s->chained = true;
	s->starts = false;
	return true;
}

/* look: through what was read; a batch may go on in the next read. */
static void look(struct wal *w, const uint8_t *data, uint32_t bytes)
{
	struct wal_scrub *s = &w->scrub;
	const uint64_t from = s->next;
	uint32_t at = 0;

	s->next += bytes;
	while (at < bytes) {
		uint32_t n, body;

		if (s->left == 0) {
			if (!begin_batch(w, data + at, bytes - at, from + at)) {
				missing(w, from + at);
				return;
			}
			at += BATCH_HEAD_BYTES;
		}
		n = min_u32(s->left, bytes - at);
		body = min_u32(s->body_left, n);
		s->body_crc = crc32c_update(s->body_crc, data + at, body);
		s->body_left -= body;
		s->left -= n;
		at += n;
		if (s->left == 0 && !end_batch(s)) {
			missing(w, s->offset);
			return;
		}
	}
	if (s->newest)
		leave(w);
	else if (s->left == 0 && s->next == segment_end(w))
		missing(w, s->next);
}

void wal_priv_scrubbed(struct wal *w, int32_t result)
{
	struct wal_scrub *s = &w->scrub;
	uint32_t bytes = s->reading;

	s->reading = 0;
	if (s->segment < w->ring.first)
		return;
	if (result == (int32_t)bytes) {
		look(w, memory(w), bytes);
		return;
	}
	found(w, s->segment, s->next); /* the disk itself says so */
	leave(w);
}

uint32_t wal_damaged(const struct wal *w)
{
	return w->scrub.damaged >= w->ring.first ? w->scrub.damaged : 0;
}

/* pause_between: half as long as it might be: a read may have to wait for its moment. */
static uint64_t pause_between(const struct wal *w, uint64_t round_ns)
{
	uint64_t bytes = (uint64_t)(w->ring.last - w->ring.first) * w->sb.segment_bytes;

	return round_ns / 2 / (bytes / READ_BYTES + 1);
}

void wal_scrub(struct wal *w, uint64_t now_ns, uint64_t round_ns)
{
	struct wal_scrub *s = &w->scrub;
	uint64_t pause_ns;
	uint32_t bytes;

	if (round_ns == 0 || w->mode != WAL_WRITABLE || w->failed != 0 || s->reading != 0)
		return;
	if (w->durable_batch < w->ring.began || wal_damaged(w) != 0)
		return;
	if (s->damaged != 0) {
		s->damaged = 0;
		w->counters.mended = w->counters.damaged;
	}
	if (w->ring.last <= w->ring.first)
		return;
	pause_ns = pause_between(w, round_ns);
	if (s->due_ns == 0)
		s->due_ns = now_ns + pause_ns;
	if (now_ns < s->due_ns || (wal_busy(w) && now_ns < s->due_ns + pause_ns))
		return;
	if (s->segment < w->ring.first) {
		enter(w, w->ring.first);
		s->chained = false;
	}
	s->newest = s->segment == w->ring.last;
	bytes = s->newest ? BLOCK_BYTES : (uint32_t)min_u64(READ_BYTES, segment_end(w) - s->next);
	if (blockdev_read(w->dev, WAL_SCRUB_TOKEN, memory(w), bytes, s->next) == 0)
		s->reading = bytes;
	s->due_ns = now_ns + pause_ns;
}

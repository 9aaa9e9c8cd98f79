/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Background scrubbing of the log, which detects corruption while the affected data is still in
 * memory.
 *
 * Like recovery, the scrubber follows batch sequences and the checksum chain from the oldest needed
 * segment. Segments have no end marker. If the next batch is missing, either the following segment
 * starts with that batch or the current one is corrupt. All older segments are complete and durable
 * once the newest segment's first batch is. In the newest segment only the first header is read, to
 * verify that the previous segment is complete.
 *
 * A segment can be released and overwritten during a read, so its number is checked again
 * afterwards.
 */
#include "replication/core/crc.h"
#include "storage/wal_priv.h"

#define READ_BYTES (32u << 10) /* small, because a write may queue behind it */

/* Reuses the recovery buffer, except for its start, which may hold the superblock. */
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

/* Moves on to the next segment, or ends the pass. */
static void leave(struct wal *w)
{
	if (w->scrub.newest) {
		w->scrub.segment = 0;
		return;
	}
	w->counters.scrubbed++;
	enter(w, w->scrub.segment + 1);
}

static void report_damage(struct wal *w, uint32_t segment, uint64_t offset)
{
	w->scrub.chained = false;
	if (segment < w->ring.first)
		return;
	w->scrub.damaged = max_u32(w->scrub.damaged, segment);
	w->counters.damage_offset = offset;
	w->counters.damaged++;
}

/* Handles a missing batch. That is certainly corruption if it is the segment's first. */
static void missing(struct wal *w, uint64_t offset)
{
	if (w->scrub.starts)
		report_damage(w, w->scrub.segment, offset);
	else
		w->scrub.ended = offset;
	leave(w);
}

/* Returns false if the expected batch does not start at this offset. */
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
	/* This segment starts correctly, so the gap is at the end of the previous one. */
	if (s->starts && s->chained && head.seq > s->seq + 1)
		report_damage(w, s->segment - 1, s->ended);
	if (s->chained && (head.seq != s->seq + 1 || head.previous_crc != s->chain_crc))
		return false;
	s->head = head;
	s->offset = offset;
	s->left = (uint32_t)wal_priv_span(&head) - BATCH_HEAD_BYTES;
	s->body_left = head.body_bytes;
	s->body_crc = ~0u;
	return true;
}

/* Finishes a completely read batch. Returns false on a checksum mismatch. */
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

/* Verifies the data from one read. A batch may continue in the next read. */
static void verify(struct wal *w, const uint8_t *data, uint32_t bytes)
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
		verify(w, memory(w), bytes);
		return;
	}
	report_damage(w, s->segment, s->next); /* I/O error */
	leave(w);
}

uint32_t wal_damaged(const struct wal *w)
{
	return w->scrub.damaged >= w->ring.first ? w->scrub.damaged : 0;
}

/* Uses half of the available interval, since a read may be delayed while the log is busy. */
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

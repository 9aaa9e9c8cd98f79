/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/common/wal_scan.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "mgmt/common/streams.h"
#include "replication/core/crc.h"

#define SECTOR_BYTES 512u
#define CHUNK_BYTES  BLOCKDEV_TRANSFER_MAX

struct wal_scan_batch {
	uint64_t offset, seq;
	uint32_t incarnation, body_bytes, body_crc;
	uint32_t segment; /* 0 if the segment record is corrupt */
};

struct walk {
	const struct wal_scan *scan;
	void (*visit)(void *context, const struct wal_scan_item *item);
	void *context;
	uint64_t seq, offset;  /* expected of the next batch */
	uint64_t compacted_at; /* slot of the last segment that predates the newest release; or 0 */
};

bool wal_scan_read(const struct wal_scan *scan, uint8_t *out, uint32_t bytes, uint64_t offset)
{
	bool complete = true;

	if (pread(scan->fd, out, bytes, (off_t)offset) == (ssize_t)bytes)
		return true;
	memset(out, 0, bytes);
	for (uint32_t at = 0, n; at < bytes; at += n) {
		n = min_u32(bytes - at, BLOCK_BYTES - (uint32_t)((offset + at) % BLOCK_BYTES));
		complete &= pread(scan->fd, out + at, n, (off_t)(offset + at)) == (ssize_t)n;
	}
	return complete;
}

/* A format 3 log is treated as a single slot. */
static uint64_t slot_bytes(const struct wal_scan *scan)
{
	return scan->sb.segment_bytes != 0 ? scan->sb.segment_bytes
					   : scan->sb.device_bytes - LOG_OFFSET;
}

static uint64_t slot_start(const struct wal_scan *scan, uint64_t offset)
{
	return offset - (offset - LOG_OFFSET) % slot_bytes(scan);
}

static uint32_t span(uint32_t body_bytes)
{
	return (uint32_t)round_up(BATCH_HEAD_BYTES + body_bytes, BLOCK_BYTES);
}

/* ---- index ----------------------------------------------------------------------------------- */

static bool decode_header(const struct wal_scan *scan, const uint8_t *block, uint64_t offset,
			  struct batch_head *ret_head)
{
	return batch_head_decode(block, ret_head) == RECORD_OK &&
	       ret_head->disk_id == scan->sb.disk_id && ret_head->offset == offset;
}

static bool decode_segment(const uint8_t *block, struct record *ret_record)
{
	uint32_t at = BATCH_HEAD_BYTES;

	return record_decode(block, BLOCK_BYTES, &at, ret_record) == RECORD_OK &&
	       ret_record->kind == RECORD_SEGMENT;
}

/*
 * The writer always takes the lowest free slot, so most of a large device is never used. The extent
 * includes one slot after the last that is used or unreadable, in case the start of that slot was
 * destroyed.
 */
static uint64_t find_extent(const struct wal_scan *scan)
{
	const uint64_t slot = slot_bytes(scan), end = slot_start(scan, scan->sb.device_bytes);
	const uint32_t bytes = (uint32_t)min_u64(slot, CHUNK_BYTES);
	struct batch_head head;

	for (uint64_t start = end - slot; start > LOG_OFFSET; start -= slot) {
		bool readable = wal_scan_read(scan, scan->buffer, bytes, start);

		for (uint32_t at = 0; at < bytes; at += BLOCK_BYTES)
			if (!readable || decode_header(scan, scan->buffer + at, start + at, &head))
				return min_u64(start + 2 * slot, end);
	}
	return min_u64(LOG_OFFSET + 2 * slot, end);
}

static int index_block(struct wal_scan *scan, const uint8_t *block, uint64_t offset)
{
	const struct wal_scan_batch *last = scan->count ? &scan->batch[scan->count - 1] : NULL;
	const uint64_t start = slot_start(scan, offset);
	struct batch_head head;
	struct record record;
	uint32_t segment = 0;

	if (!decode_header(scan, block, offset, &head))
		return 0;
	if (offset == start && decode_segment(block, &record))
		segment = (uint32_t)record.ts.version;
	if (last && last->offset >= start) {
		if (head.seq < last->seq) /* left over from an earlier use of this slot */
			return 0;
		if (head.seq - last->seq <= (offset - last->offset) / BLOCK_BYTES)
			segment = last->segment;
	}
	if (scan->count == scan->capacity) {
		size_t capacity = 2 * scan->capacity + 1024;
		void *grown = reallocarray(scan->batch, capacity, sizeof(*scan->batch));

		if (!grown)
			return -ENOMEM;
		scan->batch = grown;
		scan->capacity = capacity;
	}
	scan->batch[scan->count++] =
		(struct wal_scan_batch) { offset,	   head.seq,	  head.incarnation,
					  head.body_bytes, head.body_crc, segment };
	scan->proven = max_u64(scan->proven, head.durable_batch);
	return 0;
}

/* Orders by sequence number, then newest incarnation first. */
static int compare_batches(const void *left, const void *right)
{
	const struct wal_scan_batch *a = left, *b = right;

	if (a->seq != b->seq)
		return a->seq < b->seq ? -1 : 1;
	return (a->incarnation < b->incarnation) - (a->incarnation > b->incarnation);
}

/* Drops the torn tails of earlier incarnations, whose sequence numbers were used again. */
static void drop_old_tails(struct wal_scan *scan)
{
	size_t kept = 1;

	for (size_t i = 1; i < scan->count; i++)
		if (scan->batch[i].seq != scan->batch[kept - 1].seq &&
		    scan->batch[i].incarnation >= scan->batch[kept - 1].incarnation)
			scan->batch[kept++] = scan->batch[i];
	scan->count = kept;
}

/* The newest intact segment record identifies the oldest live segment. */
static void find_first_segment(struct wal_scan *scan)
{
	struct record r;

	for (size_t i = scan->count; i-- > 0;) {
		uint64_t offset = scan->batch[i].offset;

		if (offset != slot_start(scan, offset) ||
		    !wal_scan_read(scan, scan->buffer, BLOCK_BYTES, offset) ||
		    !decode_segment(scan->buffer, &r))
			continue;
		scan->first = (uint32_t)r.request_id.client;
		scan->first_at = LOG_OFFSET + (uint32_t)r.request_id.request * slot_bytes(scan);
		if (offset == slot_start(scan, scan->batch[scan->count - 1].offset))
			scan->next_at =
				LOG_OFFSET + (r.request_id.request >> 32) * slot_bytes(scan);
		return;
	}
}

/* Freed segments must not be read: they hold keys whose deletion is no longer recorded. */
static void drop_freed_segments(struct wal_scan *scan)
{
	size_t live = 0;

	for (size_t i = 0; i < scan->count; i++) {
		const struct wal_scan_batch *b = &scan->batch[i];

		if (b->segment != 0 && b->segment < scan->first)
			live = i + 1;
		if (b->segment == scan->first && b->offset == scan->first_at)
			live = i;
	}
	scan->count -= live;
	memmove(scan->batch, scan->batch + live, scan->count * sizeof(*scan->batch));
}

static int build_index(struct wal_scan *scan)
{
	int rc = 0;

	scan->extent = find_extent(scan);
	scan->next_at = scan->sb.device_bytes - BLOCK_BYTES;
	for (uint64_t start = LOG_OFFSET; rc == 0 && start < scan->extent; start += CHUNK_BYTES) {
		uint32_t bytes = (uint32_t)min_u64(CHUNK_BYTES, scan->extent - start);

		(void)wal_scan_read(scan, scan->buffer, bytes, start);
		for (uint32_t at = 0; rc == 0 && at < bytes; at += BLOCK_BYTES)
			rc = index_block(scan, scan->buffer + at, start + at);
	}
	if (rc != 0 || scan->count == 0)
		return rc;
	qsort(scan->batch, scan->count, sizeof(*scan->batch), compare_batches);
	drop_old_tails(scan);
	find_first_segment(scan);
	drop_freed_segments(scan);
	scan->digest = (uint64_t)scan->count << 32 |
		       crc32c(scan->batch, scan->count * sizeof(*scan->batch));
	return 0;
}

int wal_scan_open(struct wal_scan *scan, const char *path)
{
	int rc;

	*scan = (struct wal_scan) { .first = 1, .first_at = LOG_OFFSET };
	scan->fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	if (scan->fd < 0)
		return -errno;
	scan->buffer = malloc(CHUNK_BYTES);
	if (!streams_superblock(path, &scan->sb))
		rc = -EBADMSG;
	else
		rc = scan->buffer ? build_index(scan) : -ENOMEM;
	if (rc != 0)
		wal_scan_close(scan);
	return rc;
}

void wal_scan_close(struct wal_scan *scan)
{
	close(scan->fd);
	free(scan->batch);
	free(scan->buffer);
}

/* ---- walk ------------------------------------------------------------------------------------ */

static void visit_gap(const struct walk *w, uint64_t offset, uint64_t bytes, uint8_t *data)
{
	w->visit(w->context,
		 &(struct wal_scan_item) {
			 .kind = WAL_SCAN_GAP, .offset = offset, .bytes = bytes, .data = data });
}

/* Visits consecutive records in the buffer, which was read at w->offset. Returns their end. */
static uint32_t visit_run(struct walk *w, enum wal_scan_kind kind, uint32_t at, uint32_t end)
{
	const uint64_t slot = slot_start(w->scan, w->offset);
	struct wal_scan_item item = { .kind = kind };

	for (uint32_t next = at;
	     record_decode(w->scan->buffer, end, &next, &item.record) == RECORD_OK; at = next) {
		item.offset = w->offset + at;
		item.bytes = next - at;
		item.data = w->scan->buffer + at;
		item.compacted = slot == w->compacted_at;
		if (item.record.kind != RECORD_SEGMENT)
			w->visit(w->context, &item);
		else if (kind == WAL_SCAN_RECORD && item.record.request_id.client < w->scan->first)
			w->compacted_at = slot;
	}
	return at;
}

static void visit_orphans(struct walk *w, uint32_t at, uint32_t end)
{
	while (at < end)
		at = visit_run(w, WAL_SCAN_ORPHAN, at, end) + 8;
}

/* Returns the length of the corrupt record at `at`, or 0 if what follows does not confirm it. */
static uint32_t corrupt_record_bytes(const uint8_t *data, uint32_t at, uint32_t end)
{
	struct record record;
	uint32_t bytes, next;

	if (!record_look(data, end, at, &record))
		return 0;
	bytes = record_bytes(&record);
	next = at + bytes;
	return next == end || record_decode(data, end, &next, &record) == RECORD_OK ? bytes : 0;
}

static void visit_corrupt_batch(struct walk *w, uint32_t end, uint32_t body_crc)
{
	uint8_t *data = w->scan->buffer;
	uint32_t at = visit_run(w, WAL_SCAN_RECORD, BATCH_HEAD_BYTES, end), bytes;
	const bool all_valid = at == end;

	while (at < end && (bytes = corrupt_record_bytes(data, at, end)) != 0) {
		visit_gap(w, w->offset + at, bytes, data + at);
		at = visit_run(w, WAL_SCAN_RECORD, at + bytes, end);
	}
	if (at != end) {
		visit_orphans(w, at, end);
		visit_gap(w, w->offset + at, end - at, NULL);
	} else if ((all_valid || end > SECTOR_BYTES) &&
		   crc32c(data + BATCH_HEAD_BYTES, end - BATCH_HEAD_BYTES) != body_crc) {
		/* A sector that was never written may hold valid records of an older batch. */
		visit_gap(w, w->offset, end, NULL);
	}
}

/* Reads the expected batch if the remains of its corrupt header confirm that it is complete. */
static bool visit_despite_header(struct walk *w, const struct wal_scan_batch *next)
{
	const uint8_t *data = w->scan->buffer;
	uint32_t end = BATCH_HEAD_BYTES, count = 0;
	struct record record;

	if (w->seq == next->seq || w->offset == next->offset)
		return false;
	(void)wal_scan_read(w->scan, w->scan->buffer, CHUNK_BYTES, w->offset);
	while (record_decode(data, CHUNK_BYTES, &end, &record) == RECORD_OK)
		count++;
	if (count == 0 || load_u64(data + 24) != w->seq ||
	    (load_u32(data + 52) != count &&
	     load_u32(data + 56) != crc32c(data + BATCH_HEAD_BYTES, end - BATCH_HEAD_BYTES)))
		return false;
	(void)visit_run(w, WAL_SCAN_RECORD, BATCH_HEAD_BYTES, end);
	w->offset += round_up(end, BLOCK_BYTES);
	w->seq++;
	return true;
}

/* Visits what remains of the batches before `next` whose headers were not found. */
static void visit_missing(struct walk *w, const struct wal_scan_batch *next)
{
	const uint64_t slot = slot_start(w->scan, next->offset);
	struct batch_head head;
	uint64_t from;

	while (visit_despite_header(w, next))
		continue;
	if (w->offset < slot || w->offset > next->offset)
		w->offset = slot;
	while (visit_despite_header(w, next))
		continue;
	if (w->seq == next->seq)
		return;
	for (from = w->offset; w->offset < next->offset; w->offset += CHUNK_BYTES) {
		uint32_t bytes = (uint32_t)min_u64(CHUNK_BYTES, next->offset - w->offset);

		(void)wal_scan_read(w->scan, w->scan->buffer, bytes, w->offset);
		if (batch_head_decode(w->scan->buffer, &head) == RECORD_OK)
			break; /* a lost or misdirected write left another batch here */
		visit_orphans(w, 0, bytes);
	}
	visit_gap(w, from, next->offset - from, NULL);
}

/* Returns false at a torn tail. */
static bool visit_batch(struct walk *w, const struct wal_scan_batch *b)
{
	const struct wal_scan *scan = w->scan;
	const uint32_t end = BATCH_HEAD_BYTES + b->body_bytes;
	uint32_t at;
	bool readable;

	if (w->seq != b->seq && w->seq > scan->proven)
		return false;
	if (w->seq != b->seq)
		visit_missing(w, b);
	w->offset = b->offset;
	readable = wal_scan_read(scan, scan->buffer, end, b->offset);
	if (crc32c(scan->buffer + BATCH_HEAD_BYTES, b->body_bytes) == b->body_crc) {
		at = visit_run(w, WAL_SCAN_RECORD, BATCH_HEAD_BYTES, end);
		if (at != end) {
			visit_orphans(w, at, end);
			visit_gap(w, b->offset + at, end - at, NULL);
		}
	} else if (b->seq <= scan->proven || !readable) {
		visit_corrupt_batch(w, end, b->body_crc);
	} else {
		return false;
	}
	w->offset += span(b->body_bytes);
	w->seq = b->seq + 1;
	return true;
}

static bool is_unreadable(const struct wal_scan *scan, uint64_t offset)
{
	return offset >= LOG_OFFSET && offset < scan->sb.device_bytes &&
	       !wal_scan_read(scan, scan->buffer, BLOCK_BYTES, offset);
}

void wal_scan_walk(const struct wal_scan *scan,
		   void (*visit)(void *context, const struct wal_scan_item *item), void *context)
{
	struct walk w = { scan, visit, context, .offset = scan->first_at };

	if (scan->count != 0) {
		const struct wal_scan_batch *b = &scan->batch[0];

		w.offset = slot_start(scan, b->offset);
		w.seq = b->seq - (b->offset != w.offset);
		if (w.offset != scan->first_at || b->segment > scan->first)
			visit_gap(&w, scan->first_at, 0, NULL);
	}
	for (size_t i = 0; i < scan->count && visit_batch(&w, &scan->batch[i]); i++)
		continue;
	if (is_unreadable(scan, w.offset) || is_unreadable(scan, scan->next_at))
		visit_gap(&w, w.offset, 0, NULL);
}

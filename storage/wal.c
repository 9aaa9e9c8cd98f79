/* SPDX-License-Identifier: Apache-2.0 */
/* wal.c: append, group commit, sealing. The ring is wal_segment.c, recovery wal_recover.c. */
#include "storage/wal.h"

#include <errno.h>

#include "replication/core/crc.h"
#include "storage/wal_priv.h"

#define MARK_TOKEN 0u /* batches are numbered from 1 */

static uint32_t buffer_count(const struct wal_config *config)
{
	return config->batches_in_flight_max + 1;
}

uint64_t wal_size(const struct wal_config *config)
{
	return round_up(sizeof(struct wal), BLOCK_BYTES) +
	       (uint64_t)buffer_count(config) * config->batch_bytes_max + WAL_READ_BYTES;
}

struct wal *wal_init(void *mem, const struct wal_config *config, struct blockdev *dev,
		     const struct superblock *sb)
{
	struct wal *w = mem;
	uint8_t *p = (uint8_t *)mem + round_up(sizeof(*w), BLOCK_BYTES);

	must((uintptr_t)mem % BLOCK_BYTES == 0);
	must(config->batch_bytes_max % BLOCK_BYTES == 0 && config->batch_bytes_max > 0);
	must(config->batch_bytes_max <= BLOCKDEV_TRANSFER_MAX);
	must(config->batches_in_flight_max >= 1);
	must(config->batches_in_flight_max <= WAL_DEPTH_MAX);
	must(sb->device_bytes <= blockdev_bytes(dev));
	memset(w, 0, sizeof(*w));
	w->dev = dev;
	w->config = *config;
	w->sb = *sb;
	w->writer = sb->incarnation;
	w->mode = WAL_RECOVERING;
	w->front.record_next = 1;
	w->batch = w->batches;
	wal_priv_ring(w);
	for (uint32_t i = 0; i < buffer_count(config); i++) {
		w->batches[i].data = p;
		p += config->batch_bytes_max;
	}
	w->recovery.reader.data = p;
	return w;
}

static void start_open(struct wal *w)
{
	struct wal_batch *b = wal_priv_batch(w, w->open);

	w->batch = b;
	b->used = BATCH_HEAD_BYTES;
	b->record_count = 0;
	b->again_count = 0;
	b->body_crc = ~0u;
	b->first = false;
	b->done = false;
}

void wal_priv_open(struct wal *w)
{
	w->mode = WAL_WRITABLE;
	w->submitted = w->durable_batch;
	w->open = w->durable_batch + 1;
	if (w->ring.last != 0) /* what is appended from now on lies in it, or behind it */
		w->ring.record[w->ring.place] = 1;
	start_open(w);
}

void wal_continue(struct wal *w, uint64_t extent, uint32_t segment, uint32_t wrote)
{
	must(w->mode == WAL_WRITABLE && w->ring.last == 0 && w->front.record_next == 1);
	w->durable_batch = extent;
	w->wrote = w->writer = wrote;
	w->ring.last = segment;
	w->ring.first = segment + 1;
	wal_priv_open(w);
}

void wal_go_on(struct wal *w, const struct superblock *sb)
{
	must(w->mode == WAL_WRITABLE && !wal_busy(w));
	w->sb = *sb;
	w->writer = sb->incarnation;
}

static uint64_t in_flight(const struct wal *w)
{
	return w->submitted - w->durable_batch;
}

static bool can_close(const struct wal *w)
{
	return w->open - w->durable_batch < buffer_count(&w->config);
}

bool wal_priv_can_close(const struct wal *w)
{
	return w->batch->record_count == 0 || can_close(w);
}

/* footprint_end: where the device is written up to once the open batch is. */
static uint64_t footprint_end(const struct wal *w)
{
	const struct wal_batch *b = w->batch;

	return w->offset_next + (b->record_count == 0 ? 0 : round_up(b->used, BLOCK_BYTES));
}

uint64_t wal_room(const struct wal *w)
{
	return w->offset_end - footprint_end(w);
}

bool wal_segment_fits(const struct wal *w, uint32_t n)
{
	uint32_t batch = w->config.batch_bytes_max - BATCH_HEAD_BYTES;
	uint64_t bytes = (uint64_t)n * RECORD_BYTES_MAX;

	/*
	 * Each batch that is closed on the way ends with a block that is not full. One block more
	 * stays free for the batch that seals the tail.
	 */
	bytes += (bytes / (batch - RECORD_BYTES_MAX) + 3) * BLOCK_BYTES;
	return wal_room(w) >= bytes;
}

bool wal_batches_fit(const struct wal *w, uint32_t n)
{
	uint32_t batch = w->config.batch_bytes_max - BATCH_HEAD_BYTES;
	uint64_t fit, spare;

	if (w->failed != 0 || w->mode != WAL_WRITABLE)
		return false;
	fit = (w->config.batch_bytes_max - w->batch->used) / RECORD_BYTES_MAX;
	if (fit >= n)
		return true;
	spare = buffer_count(&w->config) - (w->open - w->durable_batch);
	fit += spare * (batch / RECORD_BYTES_MAX);
	return fit >= n;
}

bool wal_can_append(const struct wal *w, uint32_t n)
{
	return wal_batches_fit(w, n) && wal_segment_fits(w, n);
}

uint32_t wal_padding(const struct wal *w)
{
	const struct wal_batch *b = w->batch;
	uint32_t end = min_u32((uint32_t)round_up(b->used, BLOCK_BYTES), w->config.batch_bytes_max);

	return b->record_count == 0 ? 0 : end - b->used;
}

/* close_open: fixes size and place of the open batch and begins the next one. */
static void close_open(struct wal *w)
{
	struct wal_batch *b = w->batch;

	must(can_close(w));
	b->write_bytes = (uint32_t)round_up(b->used, BLOCK_BYTES);
	b->offset = w->offset_next;
	b->last_record = w->front.record_next - 1;
	w->offset_next += b->write_bytes;
	must(w->offset_next <= w->offset_end);
	w->open++;
	start_open(w);
}

void wal_priv_close(struct wal *w)
{
	if (w->batch->record_count != 0)
		close_open(w);
}

/* features_of: a record that not every release knows. */
static __attribute__((noinline)) uint32_t features_of(const struct record *r)
{
	if (r->kind == RECORD_CLOCKS || (r->flags & ENTRY_EXPIRED))
		return FEATURE_EDITS;
	if (r->kind == RECORD_SPLICE)
		return FEATURE_SPLICED;
	return FEATURE_BODIES | (value_is_timed(r->flags, r->value) ? FEATURE_EDITS : 0) |
	       (value_lock_bits(r->flags, r->value) != 0 ? FEATURE_LOCKS : 0);
}

static __attribute__((noinline)) void announce_long_value(struct wal *w, const struct record *r)
{
	if (r->kind == RECORD_UPDATE &&
	    value_is_long((struct value) { r->value, r->value_bytes, r->flags }))
		wal_announce(w, FEATURE_LONG);
}

uint64_t wal_append(struct wal *w, const struct record *record)
{
	struct wal_batch *b = w->batch;
	uint32_t bytes = record_bytes(record);

	must(w->mode == WAL_WRITABLE && w->failed == 0);
	if (record->kind >= RECORD_BODY || (record->flags & (ENTRY_META | ENTRY_EXPIRED)))
		wal_announce(w, features_of(record));
	if (record->value_bytes > VALUE_BYTES_MAX)
		announce_long_value(w, record);
	if (b->used + bytes > w->config.batch_bytes_max) {
		close_open(w);
		b = w->batch;
	}
	w->front.last_record = b->data + b->used;
	__builtin_prefetch(b->data + b->used + bytes + 64, 1); /* for the next record */
	__builtin_prefetch(b->data + b->used + bytes + 128, 1);
	record_encode(b->data + b->used, record);
	/* The batch's checksum grows with it: at its end everybody would wait for it. */
	b->body_crc = crc32c_update(b->body_crc, b->data + b->used, bytes);
	b->used += bytes;
	b->record_count++;
	w->counters.records++;
	return w->front.record_next++;
}

uint64_t wal_append_again(struct wal *w, const struct record *record)
{
	uint64_t seq = wal_append(w, record);

	w->batch->again_count++;
	return seq;
}

/* write_batch: seals the batch after the submitted ones and starts its write. */
static int write_batch(struct wal *w, uint64_t now_ns)
{
	uint64_t seq = w->submitted + 1;
	struct wal_batch *b = wal_priv_batch(w, seq);
	struct batch_head head = {
		.disk_id = w->sb.disk_id,
		.offset = b->offset,
		.seq = seq,
		.durable_batch = w->durable_batch,
		.incarnation = w->writer,
		.previous_crc = w->chain_crc,
		.body_bytes = b->used - BATCH_HEAD_BYTES,
		.record_count = b->record_count,
		.body_crc = ~b->body_crc,
	};
	int rc;

	memset(b->data + b->used, 0, b->write_bytes - b->used);
	batch_head_encode(b->data, &head);
	rc = blockdev_write(w->dev, seq, b->data, b->write_bytes, b->offset);
	if (rc < 0) {
		w->failed = rc;
		return rc;
	}
	b->written_ns = now_ns;
	w->interval_end_ns = w->config.interval_ns != 0 ? now_ns + w->config.interval_ns : 0;
	w->chain_crc = head.crc;
	w->submitted = seq;
	w->tail_sealed = b->record_count == 0;
	w->counters.batches++;
	w->counters.bytes += b->write_bytes;
	return 0;
}

/* renew_superblock: a disk that had forgotten something is whole, or the log has features. */
static int renew_superblock(struct wal *w, uint64_t now_ns)
{
	int rc;

	if (w->marking || !w->renew)
		return 0;
	w->renew = w->renew_twice;
	w->renew_twice = false;
	/* What recovery read is not needed any more. */
	rc = superblock_begin(w->dev, MARK_TOKEN, w->recovery.reader.data, &w->sb);
	w->marking = rc == 0;
	w->marking_ns = now_ns;
	w->failed = rc;
	return rc;
}

/* may_write: the next closed batch. The first one of a segment vouches for all that is before. */
static bool may_write(struct wal *w)
{
	if (w->announcing)
		return false;
	return !wal_priv_batch(w, w->submitted + 1)->first || in_flight(w) == 0;
}

static bool idle(const struct wal *w)
{
	return w->submitted == w->durable_batch && w->submitted + 1 == w->open &&
	       w->batch->record_count == 0;
}

/* Returns the earliest time at which to submit a batch that is not full. */
static uint64_t open_until_ns(const struct wal *w)
{
	return max_u64(w->interval_end_ns, w->hold_ns);
}

void wal_hold(struct wal *w, uint64_t until_ns)
{
	w->hold_ns = until_ns;
}

uint32_t wal_open_bytes(const struct wal *w)
{
	return w->batch->used;
}

struct pace *wal_pace(struct wal *w)
{
	return &w->pace;
}

uint64_t wal_deadline_ns(const struct wal *w)
{
	uint64_t next_ns = open_until_ns(w);

	if (w->mode != WAL_WRITABLE || w->failed != 0)
		return UINT64_MAX;
	if (w->batch->record_count > 0 && next_ns > w->active_ns)
		return next_ns;
	if (w->config.seal_ns == 0 || w->seals_paused)
		return UINT64_MAX;
	if (!idle(w) || w->tail_sealed || wal_room(w) < BLOCK_BYTES)
		return UINT64_MAX;
	return w->active_ns + w->config.seal_ns;
}

/* measure: a write of done_written_ns has become durable between the last submit and this one. */
static void measure(struct wal *w, uint64_t now_ns)
{
	uint64_t took_ns = now_ns - min_u64(now_ns, w->done_written_ns);

	w->latency_ns = w->latency_ns - w->latency_ns / 8 + took_ns / 8;
	w->latency_at_ns = now_ns;
	w->done_written_ns = 0;
	pace_done(&w->pace, now_ns, took_ns, w->done_records);
	w->done_records = 0;
}

uint64_t wal_pending_ns(const struct wal *w, uint64_t now_ns)
{
	uint64_t since_ns = w->marking && w->announcing ? w->marking_ns : now_ns;

	if (in_flight(w) != 0) {
		uint64_t oldest = (w->durable_batch + 1) % buffer_count(&w->config);

		since_ns = min_u64(since_ns, w->batches[oldest].written_ns);
	}
	return now_ns - min_u64(now_ns, since_ns);
}

uint64_t wal_latency_ns(const struct wal *w, uint64_t now_ns)
{
	uint64_t idle_s = (now_ns - min_u64(now_ns, w->latency_at_ns)) / 1000000000u;

	return max_u64(idle_s < 64 ? w->latency_ns >> idle_s : 0, wal_pending_ns(w, now_ns));
}

static int submit(struct wal *w, uint64_t now_ns, bool is_paced)
{
	int rc = 0;

	if (w->failed != 0)
		return w->failed;
	must(w->mode == WAL_WRITABLE);
	if (w->done_written_ns != 0)
		measure(w, now_ns);
	rc = renew_superblock(w, now_ns);
	if (rc == 0 && idle(w)) {
		if (now_ns < wal_deadline_ns(w))
			return 0;
		close_open(w);
		w->counters.seals++;
		rc = write_batch(w, now_ns);
	}
	while (rc == 0 && in_flight(w) < w->config.batches_in_flight_max && may_write(w)) {
		if (w->submitted + 1 == w->open) {
			if (w->batch->record_count == 0 || (is_paced && now_ns < open_until_ns(w)))
				break;
			close_open(w);
		}
		rc = write_batch(w, now_ns);
	}
	w->active_ns = now_ns;
	if (rc == 0 && !wal_can_append(w, 1))
		w->counters.full++;
	return rc;
}

int wal_submit(struct wal *w, uint64_t now_ns)
{
	return submit(w, now_ns, true);
}

int wal_flush(struct wal *w, uint64_t now_ns)
{
	return submit(w, now_ns, false);
}

static void complete_mark(struct wal *w, int32_t result)
{
	w->marking = false;
	if (result != (int32_t)BLOCK_BYTES && w->failed == 0)
		w->failed = result < 0 ? result : -EIO;
	if (w->failed == 0 && !w->renew) /* else this write had begun before */
		w->announcing = w->clearing = false;
}

/* complete: notes the end of one write. */
static void complete(struct wal *w, const struct blockdev_completion *c)
{
	struct wal_batch *b = wal_priv_batch(w, c->token);

	if (c->token == MARK_TOKEN) {
		complete_mark(w, c->result);
		return;
	}
	if (c->token == WAL_SCRUB_TOKEN) {
		wal_priv_scrubbed(w, c->result);
		return;
	}
	must(c->token > w->durable_batch && c->token <= w->submitted);
	must(!b->done);
	if (c->result != (int32_t)b->write_bytes) {
		if (w->failed == 0)
			w->failed = c->result < 0 ? c->result : -EIO;
		return;
	}
	b->done = true;
}

uint64_t wal_poll(struct wal *w)
{
	struct blockdev_completion done[BLOCKDEV_DEPTH];
	uint32_t n;

	if (w->mode != WAL_WRITABLE || (in_flight(w) == 0 && !w->marking && w->scrub.reading == 0))
		return w->durable_seq;
	n = blockdev_poll(w->dev, done, ARRAY_LEN(done));
	for (uint32_t i = 0; i < n; i++)
		complete(w, &done[i]);
	/* A batch behind a failed or missing one is on disk, but recovery could not reach it. */
	while (w->failed == 0 && w->durable_batch < w->submitted) {
		struct wal_batch *b = wal_priv_batch(w, w->durable_batch + 1);

		if (!b->done)
			break;
		b->done = false;
		w->done_written_ns = b->written_ns;
		w->done_records += b->record_count - b->again_count;
		w->durable_batch++;
		w->durable_seq = max_u64(w->durable_seq, b->last_record);
	}
	return w->durable_seq;
}

uint64_t wal_submitted(const struct wal *w)
{
	return w->batches[w->submitted % buffer_count(&w->config)].last_record;
}

uint64_t wal_extent(const struct wal *w)
{
	return w->durable_batch - min_u64(w->durable_batch, w->sb.moved);
}

uint32_t wal_last_incarnation(const struct wal *w)
{
	return w->wrote;
}

void wal_pause_seals(struct wal *w, bool is_paused)
{
	w->seals_paused = is_paused;
}

void wal_clear_forgot(struct wal *w)
{
	w->renew |= w->sb.forgot;
	w->clearing |= w->sb.forgot;
	w->sb.forgot = false;
}

bool wal_is_stale(const struct wal *w)
{
	return w->sb.forgot || w->clearing;
}

void wal_announce(struct wal *w, uint32_t features)
{
	if ((features & ~w->sb.features) == 0)
		return;
	w->sb.features |= features;
	w->renew = true;
	w->announcing = true;
}

bool wal_is_announcing(const struct wal *w)
{
	return w->announcing && w->failed == 0;
}

void wal_retract(struct wal *w, uint32_t features)
{
	if ((w->sb.features & features) == 0)
		return;
	w->renew = w->renew_twice = true; /* a reader refuses unknown features in either copy */
	w->sb.features &= ~features;
}

int wal_failed(const struct wal *w)
{
	return w->failed;
}

bool wal_busy(const struct wal *w)
{
	return w->mode == WAL_WRITABLE && w->failed == 0 && (w->marking || !idle(w));
}

const struct wal_counters *wal_counters(const struct wal *w)
{
	return &w->counters;
}

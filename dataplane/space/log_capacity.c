/* SPDX-License-Identifier: Apache-2.0 */
/* Measures the live data in the log and decides when the log is full. */
#include "dataplane/log/log_priv.h"

#include "replication/replica_inspect.h"

#define SPARE_SEGMENTS 3u  /* never available for live data */
#define BACKLOG_SHARE  32u /* unapplied Raft entries may take this fraction of the log */

/* Thresholds in percent of log_usable(). */
#define LOG_RESUME 82u	/* below this, client writes are accepted again */
#define LOG_LOW	   85u	/* above this, client writes are refused */
#define LOG_OPEN   92u	/* limit including updates in flight */
#define LOG_TTL	   94u	/* limit for adding TTLs to existing keys */
#define LOG_LARGE  97u	/* limit including large values in flight */
#define LOG_FULL   100u /* above this, a joining node abandons its state transfer */

uint64_t log_live(const struct log *l)
{
	const struct bodies *b = l->bodies;

	return store_logged_bytes(l->store) + b->log_bytes - b->loose_log_bytes +
	       l->ring.checkpoint_bytes;
}

/*
 * The most live data for which compaction always finds space, even with a maximum-size value in the
 * oldest segment. At least SPARE_SEGMENTS remain as working space.
 */
static uint64_t usable_of(int64_t segments, uint32_t segment_bytes, int64_t body, int64_t slack)
{
	int64_t segment = segment_bytes, limit = (segments - 1) * space_of_segment(segment_bytes);
	int64_t step = min_i64(segment / 2, (ACTIONS_MAX + 16) * RECORD_BYTES_MAX);

	limit -= limit / 64 + segment + body + slack;
	limit = min_i64(limit, (segments - SPARE_SEGMENTS) * (segment - step));
	return (uint64_t)max_i64(limit, segment / 4);
}

uint64_t log_usable(const struct log *l)
{
	return usable_of(wal_segments(l->wal), l->base->sb.segment_bytes,
			 (int64_t)l->body_bytes_max, space_slack_target(l));
}

uint64_t log_nominal(uint64_t device_bytes, uint32_t segment_bytes, uint64_t blob_bytes)
{
	const struct superblock sb = { .device_bytes = max_u64(device_bytes, LOG_OFFSET),
				       .segment_bytes = max_u32(segment_bytes, 1) };
	uint64_t body = body_log_bytes(1u << log_value_log2(device_bytes, blob_bytes));

	return usable_of(superblock_segments(&sb), segment_bytes, (int64_t)body,
			 space_nominal_slack(segment_bytes));
}

uint64_t log_quota_size(const struct log *l)
{
	uint64_t usable = log_usable(l);

	return usable - min_u64(usable, l->quota.excess);
}

uint64_t log_refuses_above(uint64_t usable)
{
	return usable * LOG_LOW / 100;
}

static uint64_t charged(const struct log *l)
{
	return log_live(l) + l->quota.extra;
}

uint64_t log_record_bytes(const struct log *l)
{
	return l->bodies->record_bytes + l->other_record_bytes;
}

/* The last of the writes must still pass log_admits_body, which wants space for every node. */
uint64_t log_promised_bytes(const struct log *l)
{
	uint64_t bytes = log_record_bytes(l);

	if (bytes == 0 || l->base->shard_count == 0)
		return 0;
	return log_with_overhead(bytes) +
	       (log_coordinators(l) - 1) *
		       min_u64(bytes, max_u64(l->other_record_max, l->bodies->record_max));
}

/* Each level has hysteresis: it ends slightly below the threshold at which it starts. */
enum log_fill log_fill(const struct log *l)
{
	uint64_t live = (log_live(l) + l->ring.deferred_bytes) * 100;
	uint64_t usable = log_usable(l);

	if (live > usable * (l->fill == LOG_OVERFULL ? 97 : LOG_FULL))
		return LOG_OVERFULL;
	live += (l->quota.extra + log_promised_bytes(l) + l->held_bytes) * 100;
	usable -= min_u64(usable, l->quota.excess);
	return live > usable * (l->fill != LOG_HAS_SPACE ? LOG_RESUME : LOG_LOW) ? LOG_REFUSES
										 : LOG_HAS_SPACE;
}

struct log_pressure log_pressure(struct log *l)
{
	uint64_t live = log_live(l) + l->ring.deferred_bytes, usable = log_usable(l);
	uint64_t part = usable / BACKLOG_SHARE / max_u32(l->base->shard_count, 1);
	struct log_pressure pressure = { .backlog_log2 =
						 (uint8_t)(63 - __builtin_clzll(part | 1)) };

	if (live + l->ring.unapplied <= usable && l->ring.unapplied <= usable / BACKLOG_SHARE)
		return pressure;
	compaction_count_unapplied(l); /* otherwise only writes refresh the count */
	pressure.excess = max_u64(live + l->ring.unapplied, usable) - usable;
	pressure.backlogged = l->ring.unapplied > usable / BACKLOG_SHARE;
	return pressure;
}

bool log_admits_restore(const struct log *l)
{
	uint64_t live = charged(l) + l->ring.deferred_bytes;

	return live * 100 <= log_quota_size(l) * LOG_LARGE;
}

bool log_admits_growth(const struct log *l, uint64_t bytes)
{
	return charged(l) + log_promised_bytes(l) + bytes <= log_refuses_above(log_quota_size(l));
}

bool log_admits_ttl(const struct log *l)
{
	uint64_t live = charged(l) + l->ring.deferred_bytes;

	return (live + log_promised_bytes(l) + l->held_bytes) * 100 <= log_quota_size(l) * LOG_TTL;
}

bool log_admits_hosted(const struct log *l)
{
	return (charged(l) + l->ring.deferred_bytes + log_promised_bytes(l)) * 100 <=
	       log_quota_size(l) * LOG_LOW;
}

uint64_t log_reserve_margin(const struct log *l)
{
	return log_quota_size(l) / 100 * (LOG_TTL - LOG_LOW);
}

int64_t log_reservable(const struct log *l)
{
	return (int64_t)(log_quota_size(l) / 100 * LOG_RESUME - log_reserve_margin(l) - charged(l));
}

uint64_t log_updates_left(const struct log *l)
{
	uint64_t limit = log_quota_size(l) / 100 * LOG_OPEN;
	uint64_t live = charged(l) + l->ring.unapplied;

	return max_u64((limit - min_u64(limit, live)) / RECORD_BYTES_MAX, 1);
}

uint64_t log_coordinators(const struct log *l)
{
	const struct view *view = replica_view(l->base->own[0]);

	return max_u64((uint64_t)__builtin_popcount(view_write_set(view)), 1) * l->quota.spread;
}

uint64_t log_headroom(const struct log *l)
{
	uint64_t limit = log_quota_size(l) / 100 * LOG_OPEN;

	return limit - min_u64(limit, charged(l) + l->held_bytes);
}

bool log_admits_body(const struct log *l, uint32_t bytes, bool alone, uint64_t coming)
{
	uint64_t limit = log_quota_size(l) / 100 * LOG_LARGE;
	uint64_t taken = charged(l) + l->ring.unapplied, begun = body_log_bytes(bytes);

	if (!alone) {
		begun += coming;
		taken += l->bodies->loose_log_bytes;
	}
	return taken + log_coordinators(l) * begun <= limit;
}

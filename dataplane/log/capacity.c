/* SPDX-License-Identifier: Apache-2.0 */
/* How much of the log counts, and when it is full. */
#include "dataplane/log/log_priv.h"

#define SPARE_SEGMENTS 3u /* that data may never take */

/* Percent of what the log can hold. */
#define LOG_LOW	  85u  /* more: clients are refused */
#define LOG_OPEN  92u  /* it may become so much by what is under way then */
#define LOG_LARGE 97u  /* likewise by large values */
#define LOG_FULL  100u /* more: a node that joins gives up */

uint64_t log_live(const struct log *l)
{
	const struct bodies *b = l->bodies;

	return store_logged_bytes(l->store) + b->log_bytes - b->loose_log_bytes +
	       l->ring.checkpoint_bytes;
}

/*
 * log_usable: the largest sum for which moving always finds room, with one large value in
 * the oldest segment; and never more than leaves something to turn round in.
 */
uint64_t log_usable(const struct log *l)
{
	int64_t segments = (int64_t)wal_segments(l->wal), segment = l->base->sb.segment_bytes;
	int64_t limit = (segments - 1) * space_per_segment(l), body = (int64_t)l->body_bytes_max;
	int64_t step = min_i64(segment / 2, (ACTIONS_MAX + 16) * RECORD_BYTES_MAX);

	limit -= limit / 64 + segment + body + space_slack_target(l);
	limit = min_i64(limit, (segments - SPARE_SEGMENTS) * (segment - step));
	return (uint64_t)max_i64(limit, segment / 4);
}

/*
 * log_fill: what counts must fit the log, with room to turn round in. What it said before stays
 * until there is a little more room than it takes to say so.
 */
enum log_fill log_fill(const struct log *l)
{
	uint64_t live = (log_live(l) + l->ring.deferred_bytes) * 100;
	uint64_t usable = log_usable(l);

	if (live > usable * (l->fill == LOG_OVERFULL ? 97 : LOG_FULL))
		return LOG_OVERFULL;
	return live > usable * (l->fill != LOG_HAS_SPACE ? 82 : LOG_LOW) ? LOG_REFUSES
									 : LOG_HAS_SPACE;
}

uint64_t log_updates_left(const struct log *l)
{
	uint64_t limit = log_usable(l) / 100 * LOG_OPEN;
	uint64_t live = log_live(l) + l->ring.unapplied;

	return max_u64((limit - min_u64(limit, live)) / RECORD_BYTES_MAX, 1);
}

uint64_t log_coordinators(const struct log *l)
{
	const struct view *view = replica_view(l->base->own[0]);

	return max_u64((uint64_t)__builtin_popcount(view->members | view->shadows), 1);
}

bool log_admits_body(const struct log *l, uint32_t bytes, bool alone, uint64_t coming)
{
	uint64_t limit = log_usable(l) / 100 * LOG_LARGE;
	uint64_t taken = log_live(l) + l->ring.unapplied, begun = body_log_bytes(bytes);

	if (!alone) {
		begun += coming;
		taken += l->bodies->loose_log_bytes;
	}
	return taken + log_coordinators(l) * begun <= limit;
}

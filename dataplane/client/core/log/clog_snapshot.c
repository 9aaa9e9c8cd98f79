/* SPDX-License-Identifier: Apache-2.0 */
/* Stores the writer's snapshot in chunks, and publishes it in the head. */
#include <stdlib.h>

#include "dataplane/client/core/log/clog_priv.h"

#define RING_BYTES	(1u << 20)
#define CHUNK_BYTES_MIN 1024u
#define FULL_SPANS	100u /* a snapshot waits this long for space, and for any sweep */

_Static_assert(RING_BYTES % CLOG_CHUNK_BYTES_MAX == 0, "no chunk wraps around");

static void finish(struct clog *log, enum cairn_status outcome)
{
	struct clog_snapshots *s = &log->snapshots;

	SLIST_INSERT_HEAD(&s->finished, s->current, link);
	s->current = NULL;
	s->outcome = outcome;
}

void clog_snapshot_free(struct clog *log)
{
	struct clog_upload *u;

	free(log->snapshots.current);
	while ((u = SLIST_FIRST(&log->snapshots.finished))) {
		SLIST_REMOVE_HEAD(&log->snapshots.finished, link);
		free(u);
	}
}

enum cairn_status clog_snapshot_begin(struct clog *log, uint64_t position, uint32_t flags)
{
	const struct clog_snapshot *latest = &log->view.head.snapshot;
	struct clog_writer *w = &log->writer;
	struct clog_upload *u;

	if (clog_failure(log))
		return clog_failure(log);
	/* L6: the snapshot's position only advances. */
	if (!w->active || !log->claim.wanted || log->snapshots.current ||
	    (flags & ~CAIRN_LOG_RESET) || (latest->token != 0 && position <= latest->position))
		return CAIRN_BAD_REQUEST;
	u = malloc(sizeof(*u) + RING_BYTES);
	if (!u)
		return CAIRN_BUSY;
	*u = (struct clog_upload) { .snapshot = { .token = log->claim.token,
						  .serial = ++log->snapshots.serial,
						  .position = position,
						  .chunk_bytes = log->claim.value_bytes >>
								 log->snapshots.halvings,
						  .place = w->appended },
				    .history = flags ? clog_random(log) : 0,
				    .placed = position == w->appended.position };
	if (w->newest) /* so that trimming can separate this snapshot from the next */
		w->newest->sealed = true;
	log->snapshots.current = u;
	clog_wake(log);
	return CAIRN_OK;
}

enum cairn_status clog_snapshot_write(struct clog *log, struct cairn_bytes data, size_t *ret_bytes)
{
	struct clog_upload *u = log->snapshots.current;

	*ret_bytes = 0;
	if (clog_failure(log))
		return clog_failure(log);
	if (!u && log->snapshots.outcome != CAIRN_OK)
		return log->snapshots.outcome;
	if (!u || u->ended)
		return CAIRN_BAD_REQUEST;
	while (*ret_bytes < data.bytes) {
		uint64_t at = u->snapshot.bytes % RING_BYTES;
		uint64_t used = u->snapshot.bytes - u->stored * u->snapshot.chunk_bytes;
		size_t count = min_u64(data.bytes - *ret_bytes, RING_BYTES - max_u64(at, used));

		if (count == 0)
			return CAIRN_BUSY;
		memcpy(u->ring + at, (const uint8_t *)data.data + *ret_bytes, count);
		u->snapshot.bytes += count;
		*ret_bytes += count;
		clog_wake(log);
	}
	return CAIRN_OK;
}

enum cairn_status clog_snapshot_publish(struct clog *log)
{
	if (clog_failure(log))
		return clog_failure(log);
	if (!log->snapshots.current)
		return log->snapshots.outcome;
	if (!log->snapshots.current->ended)
		clog_wake(log);
	log->snapshots.current->ended = true;
	return CAIRN_BUSY;
}

/* An update of the head may still take effect after it has failed, so an offer is final. */
void clog_snapshot_abort(struct clog *log)
{
	if (!log->snapshots.current || log->snapshots.current->offered)
		return;
	finish(log, CAIRN_BAD_REQUEST);
	clog_wake(log);
}

static void on_chunk(const struct clog_request *q, const struct client_completion *done)
{
	struct clog_upload *u = q->object;
	struct clog *log = q->log;

	u->in_flight--;
	u->slot[q->number % CLOG_CHUNK_WINDOW] = done->status == STATUS_OK ? SLOT_DONE : SLOT_EMPTY;
	while (u->slot[u->stored % CLOG_CHUNK_WINDOW] == SLOT_DONE)
		u->slot[u->stored++ % CLOG_CHUNK_WINDOW] = SLOT_EMPTY;
	if (done->status == STATUS_OK || log->trim.sweep)
		u->full_ns = 0;
	if (done->status == STATUS_OK || u != log->snapshots.current)
		return;
	if (done->status == STATUS_TOO_LARGE && u->snapshot.chunk_bytes > CHUNK_BYTES_MIN)
		log->snapshots.halvings++;
	if (done->status == STATUS_NO_SPACE && u->full_ns == 0)
		u->full_ns = clog_after_ns(log, clog_span_ns(log, FULL_SPANS));
	if (done->status == STATUS_TOO_LARGE ||
	    (done->status == STATUS_NO_SPACE && log->client->now_ns >= u->full_ns))
		finish(log, (enum cairn_status)done->status);
	else
		clog_on_failure(log, done->status, &u->retry_ns);
}

static void send_chunks(struct clog *log, struct clog_upload *u)
{
	const struct clog_snapshot *s = &u->snapshot;
	uint64_t ready = u->ended ? clog_chunk_count(s) : s->bytes / s->chunk_bytes;

	for (uint64_t n = u->stored; n < min_u64(ready, u->stored + CLOG_CHUNK_WINDOW); n++) {
		struct client_op op = { .type = WIRE_PUT };
		uint64_t at = n * s->chunk_bytes;

		if (u->slot[n % CLOG_CHUNK_WINDOW] != SLOT_EMPTY ||
		    !clog_is_due(log, u->retry_ns) || !clog_has_slot(log, false))
			continue;
		u->slot[n % CLOG_CHUNK_WINDOW] = SLOT_BUSY;
		u->in_flight++;
		clog_set_value(&op, u->ring + at % RING_BYTES,
			       (uint32_t)min_u64(s->chunk_bytes, s->bytes - at));
		clog_submit((struct clog_request) { log, on_chunk, u, .number = n },
			    clog_chunk_key(s, n), op);
	}
}

/* L6: a snapshot is published only when its position is committed. */
static bool is_committed(const struct clog *log, const struct clog_upload *u)
{
	return u->snapshot.position <= log->writer.committed.position;
}

/* Trimming follows a snapshot once its requests have ended, so that it finds all abandoned chunks.
 */
static void collect(struct clog *log)
{
	struct clog_upload **at = &SLIST_FIRST(&log->snapshots.finished), *u;

	while ((u = *at)) {
		if (u->in_flight != 0) {
			at = &SLIST_NEXT(u, link);
			continue;
		}
		*at = SLIST_NEXT(u, link);
		free(u);
		clog_trim_request(log);
	}
}

void clog_snapshot_run(struct clog *log)
{
	struct clog_upload *u = log->snapshots.current;

	collect(log);
	if (!u)
		return;
	send_chunks(log, u);
	if (u->placed || !is_committed(log, u))
		return;
	if (!u->searching)
		clog_search_begin(log, log->view.head.snapshot.place, log->writer.committed,
				  u->snapshot.position);
	u->searching = true;
	u->placed = clog_search_run(log);
	u->snapshot.place = log->search.low;
}

void clog_snapshot_edit(struct clog *log, struct clog_head *h)
{
	struct clog_upload *u = log->snapshots.current;

	if (!u || !clog_is_mine(log) || !u->ended || !u->placed || !is_committed(log, u) ||
	    u->stored != clog_chunk_count(&u->snapshot))
		return;
	u->offered = true;
	h->snapshot = u->snapshot;
	if (u->history != 0)
		h->history = u->history;
}

void clog_snapshot_on_head(struct clog *log)
{
	const struct clog_snapshot *s = &log->view.head.snapshot;
	const struct clog_upload *u = log->snapshots.current;

	if (u && s->token == u->snapshot.token && s->serial == u->snapshot.serial)
		finish(log, CAIRN_OK);
	else if (u && !clog_is_mine(log))
		finish(log, CAIRN_BAD_REQUEST);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses where a reader starts, and loads the snapshot. */
#include "dataplane/client/core/log/clog_priv.h"

_Static_assert(CLOG_CHUNK_WINDOW *CLOG_CHUNK_BYTES_MAX <= CLOG_WINDOW * CLOG_ENTRY_BYTES_MAX,
	       "chunks use the buffer and the slots of a round");

static void choose_start(struct clog *log)
{
	const struct clog_head *h = &log->view.head;
	struct clog_reader *r = &log->reader;

	if (log->options.from == CAIRN_LOG_FROM_SNAPSHOT || log->purpose == CLOG_FOR_BACKUP)
		r->snapshot = h->snapshot;
	if (log->options.from == CAIRN_LOG_FROM_RECENT) {
		r->position = h->committed.position;
		clog_read_from(log, h->committed);
	} else if (log->options.from == CAIRN_LOG_FROM_SNAPSHOT) {
		r->position = h->snapshot.position;
		clog_read_from(log, h->snapshot.place);
		if (h->snapshot.bytes != 0)
			r->stage = STAGE_SNAPSHOT;
	} else if (log->options.position < h->trimmed.position) {
		clog_stop(log, CAIRN_LOG_TRIMMED);
	} else {
		r->position = log->options.position;
		r->stage = STAGE_SEARCH;
		clog_search_begin(log,
				  r->position >= h->snapshot.place.position ? h->snapshot.place
									    : h->trimmed,
				  h->committed, r->position);
	}
}

static uint32_t chunk_bytes(const struct clog_snapshot *s, uint64_t number)
{
	return (uint32_t)min_u64(s->chunk_bytes, s->bytes - number * s->chunk_bytes);
}

static uint8_t *chunk_buffer(struct clog_reader *r, uint64_t number)
{
	return r->buffer + number % CLOG_CHUNK_WINDOW * CLOG_CHUNK_BYTES_MAX;
}

static void on_chunk(const struct clog_request *q, const struct client_completion *done)
{
	struct clog_reader *r = &q->log->reader;
	uint8_t *slot = &r->round.slot[q->number % CLOG_CHUNK_WINDOW];

	r->error = STATUS_OK;
	if (done->status == STATUS_OK &&
	    done->value_bytes == chunk_bytes(&r->snapshot, q->number)) {
		clog_take_value(done, chunk_buffer(r, q->number));
		*slot = SLOT_DONE;
	} else if (done->status == STATUS_OK || done->status == STATUS_NOT_FOUND) {
		*slot = SLOT_ABSENT;
		r->barrier = clog_barrier(q->log);
	} else {
		*slot = SLOT_EMPTY;
		r->error = done->status;
		clog_on_failure(q->log, done->status, &r->retry_ns);
	}
}

static void load_snapshot(struct clog *log)
{
	struct clog_reader *r = &log->reader;
	uint64_t end = min_u64(r->chunk_next + CLOG_CHUNK_WINDOW - r->chunk_lent,
			       clog_chunk_count(&r->snapshot));

	for (uint64_t n = r->chunk_next; n < end; n++) {
		uint8_t *slot = &r->round.slot[n % CLOG_CHUNK_WINDOW];

		if (*slot == SLOT_ABSENT && clog_has_passed(log, r->barrier))
			clog_stop(log, log->view.head.snapshot.position != r->snapshot.position
					       ? CAIRN_LOG_TRIMMED
					       : CAIRN_LOG_DAMAGED);
		if (*slot != SLOT_EMPTY || !clog_is_due(log, r->retry_ns) ||
		    !clog_has_slot(log, false))
			continue;
		*slot = SLOT_BUSY;
		clog_submit((struct clog_request) { log, on_chunk, .number = n },
			    clog_chunk_key(&r->snapshot, n),
			    (struct client_op) { .type = WIRE_GET,
						 .body = chunk_buffer(r, n),
						 .body_bytes = CLOG_CHUNK_BYTES_MAX });
	}
}

void clog_start_run(struct clog *log)
{
	struct clog_reader *r = &log->reader;

	/* L7: a reader pins first, and then reads the head. */
	if (r->stage == STAGE_PIN && (log->options.pin_ns == 0 || log->pin.tried)) {
		r->barrier = clog_barrier(log);
		r->stage = STAGE_HEAD;
	}
	if (r->stage == STAGE_HEAD && clog_has_passed(log, r->barrier) &&
	    log->view.head.phase != CLOG_RESTORING)
		choose_start(log);
	if (r->stage == STAGE_SEARCH && clog_search_run(log))
		clog_read_from(log, log->search.low);
	if (r->stage == STAGE_SNAPSHOT)
		load_snapshot(log);
}

/* Produces the START and SNAPSHOT events. */
bool clog_start_event(struct clog *log)
{
	struct clog_reader *r = &log->reader;
	const struct clog_snapshot *s = &r->snapshot;
	uint64_t n = r->chunk_next;

	if (r->chunk_lent)
		clog_wake(log);
	r->chunk_lent = false;
	if (r->stage < STAGE_SNAPSHOT)
		return false;
	if (!r->announced) {
		r->announced = true;
		r->event = (struct cairn_log_event) { .kind = CAIRN_LOG_EVENT_START,
						      .position = r->position,
						      .snapshot_bytes = s->bytes };
		return true;
	}
	if (r->stage == STAGE_SNAPSHOT && n == clog_chunk_count(s))
		r->stage = STAGE_RECORDS;
	if (r->stage != STAGE_SNAPSHOT || r->round.slot[n % CLOG_CHUNK_WINDOW] != SLOT_DONE)
		return false;
	r->round.slot[n % CLOG_CHUNK_WINDOW] = SLOT_EMPTY;
	r->chunk_next++;
	r->chunk_lent = true;
	r->event = (struct cairn_log_event) {
		.kind = CAIRN_LOG_EVENT_SNAPSHOT,
		.data = { chunk_buffer(r, n), chunk_bytes(s, n) },
		.position = r->position,
		.snapshot_bytes = s->bytes - n * s->chunk_bytes - chunk_bytes(s, n),
	};
	return true;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Packs the writer's records into entries, stores them and commits them. */
#include <stdlib.h>

#include "dataplane/client/core/log/clog_priv.h"

/* With this many entries in flight, the newest entry keeps collecting records until it is full. */
#define PARTIAL_IN_FLIGHT_MAX 2u

static uint32_t entry_bytes_max(const struct clog *log)
{
	return min_u32(log->claim.value_bytes, CLOG_ENTRY_BYTES_MAX);
}

void clog_append_begin(struct clog *log)
{
	struct clog_writer *w = &log->writer;

	w->active = true;
	w->committed = w->checking = w->stored = w->appended = log->reader.verified;
	w->error = STATUS_OK;
	log->reader.sync_wanted = false;
	clog_trim_request(log); /* deletes what earlier writers left behind */
}

void clog_append_free(struct clog *log)
{
	struct clog_entry *e;

	while ((e = STAILQ_FIRST(&log->writer.entries))) {
		STAILQ_REMOVE_HEAD(&log->writer.entries, link);
		free(e);
	}
}

static struct clog_entry *add_entry(struct clog *log, struct clog_part part)
{
	struct clog_entry *e = malloc(sizeof(*e) + entry_bytes_max(log));
	struct clog_writer *w = &log->writer;

	if (!e)
		return NULL;
	*e = (struct clog_entry) { .number = w->appended.entry + part.number,
				   .bytes = sizeof(part) };
	memcpy(e->data, &part, sizeof(part));
	if (e->number == log->view.head.last.first) {
		memcpy(e->data + e->bytes, &log->view.head.previous, sizeof(struct clog_segment));
		e->bytes += (uint32_t)sizeof(struct clog_segment);
	}
	if (w->newest)
		w->newest->sealed = true;
	w->newest = e;
	w->buffered_bytes += entry_bytes_max(log);
	STAILQ_INSERT_TAIL(&w->entries, e, link);
	return e;
}

/* A record that does not fit into the newest entry starts a new group. */
static struct clog_entry *start_record(struct clog *log, size_t bytes)
{
	struct clog_writer *w = &log->writer;
	struct clog_entry *e = w->newest;

	if (!e || e->sealed || e->bytes + CLOG_LENGTH_BYTES + bytes > entry_bytes_max(log))
		e = add_entry(log, (struct clog_part) { .position = w->appended.position });
	if (!e)
		return NULL;
	store_u32(e->data + e->bytes, (uint32_t)bytes);
	e->bytes += CLOG_LENGTH_BYTES;
	return e;
}

/* Starts or continues a record. Pauses between two entries once buffer_bytes are buffered. */
static enum cairn_status pack(struct clog *log, struct cairn_bytes record, uint64_t buffer_bytes)
{
	struct clog_writer *w = &log->writer;

	while (w->packed_entries == 0 || w->buffered_bytes < buffer_bytes) {
		const struct clog_part part = { w->appended.position, .number = w->packed_entries };
		struct clog_entry *e =
			part.number == 0 ? start_record(log, record.bytes) : add_entry(log, part);

		if (!e) {
			clog_stop(log, CAIRN_LOG_NO_MEMORY);
			return clog_failure(log);
		}
		uint32_t count = (uint32_t)min_u64(record.bytes - w->packed_bytes,
						   entry_bytes_max(log) - e->bytes);

		memcpy(e->data + e->bytes, (const uint8_t *)record.data + w->packed_bytes, count);
		e->bytes += count;
		w->packed_bytes += count;
		w->packed_entries++;
		clog_wake(log);
		if (w->packed_bytes == record.bytes) {
			w->packed_bytes = w->packed_entries = 0;
			e->end = w->appended =
				(struct clog_place) { e->number + 1, part.position + record.bytes };
			return CAIRN_OK;
		}
		e->more = e->sealed = true;
		store_u32(e->data + offsetof(struct clog_part, more), 1);
	}
	return CAIRN_BUSY;
}

static enum cairn_status check_record(const struct clog *log, struct cairn_bytes record)
{
	const struct clog_writer *w = &log->writer;

	if (clog_failure(log))
		return clog_failure(log);
	if (!w->active || !log->claim.wanted || record.bytes == 0)
		return CAIRN_BAD_REQUEST;
	if (record.bytes > CAIRN_LOG_RECORD_BYTES_MAX)
		return CAIRN_TOO_LARGE;
	if (w->buffered_bytes != 0 && w->buffered_bytes + record.bytes > log->options.buffer_bytes)
		return CAIRN_BUSY;
	return CAIRN_OK;
}

enum cairn_status clog_append(struct clog *log, struct cairn_bytes record, uint64_t *ret_end)
{
	enum cairn_status status = check_record(log, record);

	must(log->writer.packed_entries == 0);
	if (status == CAIRN_OK)
		status = pack(log, record, UINT64_MAX);
	if (status == CAIRN_OK && ret_end)
		*ret_end = log->writer.appended.position;
	return status;
}

enum cairn_status clog_append_gradually(struct clog *log, struct cairn_bytes record)
{
	enum cairn_status status =
		log->writer.packed_entries == 0 ? check_record(log, record) : clog_failure(log);

	return status == CAIRN_OK ? pack(log, record, log->options.buffer_bytes) : status;
}

bool clog_append_is_committed(const struct clog *log)
{
	const struct clog_writer *w = &log->writer;

	return w->committed.entry == w->appended.entry && w->packed_entries == 0;
}

uint64_t clog_confirm(struct clog *log)
{
	if (log->writer.ticket <= log->view.started)
		clog_wake(log);
	log->writer.ticket = log->view.started + 1;
	return log->writer.ticket;
}

static void on_stored(const struct clog_request *q, const struct client_completion *done)
{
	struct clog_writer *w = &q->log->writer;
	struct clog_entry *e = q->object;

	w->in_flight--;
	w->error = done->status;
	/* L2: an entry never changes once it was sent, so it is repeated whatever the outcome was.
	 */
	e->slot = done->status == STATUS_OK ? SLOT_DONE : SLOT_EMPTY;
	if (done->status != STATUS_OK)
		clog_on_failure(q->log, done->status, &w->retry_ns);
	while ((e = STAILQ_FIRST(&w->entries)) && e->slot == SLOT_DONE) {
		STAILQ_REMOVE_HEAD(&w->entries, link);
		if (!e->more)
			w->stored = e->end;
		if (e == w->newest)
			w->newest = NULL;
		w->buffered_bytes -= entry_bytes_max(q->log);
		free(e);
	}
}

/*
 * L1: a record commits when all entries up to it are stored, and a request for the head that
 * started afterwards finds this writer's token.
 */
void clog_append_on_head(struct clog *log)
{
	struct clog_writer *w = &log->writer;

	if (!w->active || !clog_is_mine(log) || log->stop != CAIRN_LOG_RUNNING)
		return;
	w->committed = w->checking;
	w->confirmed = log->view.seen;
}

static void send_entries(struct clog *log)
{
	struct clog_writer *w = &log->writer;
	struct clog_entry *e = STAILQ_FIRST(&w->entries);

	for (uint32_t i = 0; e && i < CLOG_WINDOW; i++, e = STAILQ_NEXT(e, link)) {
		struct client_op op = { .type = WIRE_PUT };

		if (e->slot != SLOT_EMPTY)
			continue;
		if (!clog_is_due(log, w->retry_ns) || !clog_has_slot(log, i == 0) ||
		    (!e->sealed &&
		     (w->in_flight >= PARTIAL_IN_FLIGHT_MAX || (w->error != STATUS_OK && i != 0))))
			return;
		e->sealed = true;
		e->slot = SLOT_BUSY;
		w->in_flight++;
		clog_set_value(&op, e->data, e->bytes);
		clog_submit((struct clog_request) { log, on_stored, .object = e },
			    (struct clog_key) { CLOG_KEY_ENTRY, .token = log->claim.token,
						.number = e->number },
			    op);
	}
}

void clog_append_run(struct clog *log)
{
	struct clog_writer *w = &log->writer;
	bool is_checked = w->stored.entry == (log->view.busy ? w->checking : w->committed).entry;

	if (!w->active)
		return;
	send_entries(log);
	/* A ticket shares the request that follows the entries in flight. */
	if (!is_checked || (w->ticket > (log->view.busy ? log->view.started : w->confirmed) &&
			    (w->in_flight == 0 || w->error != STATUS_OK)))
		clog_barrier(log);
}

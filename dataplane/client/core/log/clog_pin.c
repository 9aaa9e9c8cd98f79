/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Keeps a reader's pin in one of the log's slots. A pin only prevents a reader from falling behind
 * the trimming. A reader that has none notices the missing keys and stops.
 */
#include "dataplane/client/core/log/clog_priv.h"
#include "replication/core/time_units.h"

#define RENEW_SPANS 50u

static bool is_held(const struct clog_pin *p)
{
	return p->version.version != 0;
}

static bool is_wanted(const struct clog *log)
{
	return log->options.pin_ns != 0 && log->options.from != CAIRN_LOG_FROM_NOWHERE &&
	       !log->closed && log->stop == CAIRN_LOG_RUNNING && !log->writer.active &&
	       !log->view.is_suspended;
}

/* Until the reader has chosen its start, the pin covers the whole log. */
static struct clog_place wanted_place(const struct clog *log)
{
	if (log->reader.stage <= STAGE_SEARCH)
		return (struct clog_place) { 0 };
	return log->purpose == CLOG_FOR_BACKUP ? log->reader.snapshot.place : log->reader.verified;
}

static void on_written(const struct clog_request *q, const struct client_completion *done)
{
	struct clog *log = q->log;
	struct clog_pin *p = &log->pin;
	bool is_lost = done->status == STATUS_CONFLICT;

	p->busy = false;
	p->due_ns = p->sent_ns + min_u64(log->options.pin_ns / 3, clog_span_ns(log, RENEW_SPANS));
	p->failed = done->status != STATUS_OK;
	if (done->status == STATUS_OK) {
		p->version = done->ts;
		p->place = p->sent;
		p->expires_ns = p->sent_ns + log->options.pin_ns;
	} else if (is_lost) { /* expired, taken, or renewed by a request with an unknown outcome */
		p->version = (struct op_ts) { 0 };
		p->slot = (p->slot + 1) % CAIRN_LOG_PINS_MAX;
	}
	if (is_lost && ++p->tries < CAIRN_LOG_PINS_MAX) {
		p->due_ns = 0;
		return;
	}
	p->tries = 0;
	if (done->status == STATUS_OK || is_lost || done->status == STATUS_NO_SPACE ||
	    done->status == STATUS_DENIED || done->status == STATUS_OLD_RELEASE)
		p->tried = true;
	else
		p->due_ns = clog_after_ns(log, clog_span_ns(log, 1));
}

static void on_deleted(const struct clog_request *q, const struct client_completion *done)
{
	(void)done; /* the TTL removes it otherwise */
	q->log->pin.busy = false;
	q->log->pin.version = (struct op_ts) { 0 };
}

/* A reader that has passed the latest snapshot says so immediately, because a trim may wait. */
static bool holds_back_trim(const struct clog *log)
{
	uint64_t entry = log->view.head.snapshot.place.entry;

	return !log->pin.failed && log->pin.place.entry < entry && wanted_place(log).entry >= entry;
}

void clog_pin_run(struct clog *log)
{
	struct clog_pin *p = &log->pin;
	struct clog_key key = { CLOG_KEY_PIN, .number = p->slot };
	struct clog_pin_value value = { .place = wanted_place(log) };
	struct client_op op = { .type = WIRE_DELV, .expected = p->version };

	if (p->busy || !clog_has_slot(log, true))
		return;
	if (!is_wanted(log)) {
		p->busy = is_held(p);
		if (p->busy)
			clog_submit((struct clog_request) { .log = log, .done = on_deleted }, key,
				    op);
		return;
	}
	if (!holds_back_trim(log) && !clog_is_due(log, p->due_ns))
		return;
	value.history = log->reader.stage > STAGE_HEAD ? log->history : 0;
	memcpy(value.instance, log->instance, sizeof(value.instance));
	op.type = WIRE_EDIT;
	op.edit = (struct edit) { .guard = is_held(p) ? EDIT_IF_VERSION : EDIT_IF_ABSENT,
				  .change = EDIT_PUT,
				  .timing = EDIT_IN,
				  .deadline.due_ms = log->options.pin_ns / NSEC_PER_MSEC + 1 };
	clog_set_value(&op, &value, sizeof(value));
	p->busy = true;
	p->sent = value.place;
	p->sent_ns = log->client->now_ns;
	clog_submit((struct clog_request) { .log = log, .done = on_written }, key, op);
}

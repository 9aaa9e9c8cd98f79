/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Trims and deletes a log. A trim only advances head.trimmed, and a deletion only removes the head.
 * The sweep that follows deletes every key that the head does not need, so any later sweep
 * completes an interrupted one. If the writer has a lease, a deletion first stops it and waits.
 *
 *   IDLE --> HEAD --> PINS --> ADVANCE --> SWEEP --> IDLE
 */
#include "dataplane/client/core/log/clog_priv.h"

#define PINNED_SPANS 12u    /* between attempts while a pin holds trimming back */
#define SWEEP_SPANS  30000u /* between a writer's sweeps, which find the late writes of others */
#define CONDEMNED    2ull   /* the bit of the history that clog_trim_condemn inverts */

void clog_trim_request(struct clog *log)
{
	log->trim.requested = true;
}

static enum cairn_status await(struct clog *log)
{
	struct clog_trim *t = &log->trim;

	if (t->awaited && !t->requested && t->step == STEP_IDLE) {
		t->awaited = false;
		return CAIRN_OK;
	}
	if (!t->awaited) {
		t->requested = true;
		clog_wake(log);
	}
	t->awaited = true;
	return CAIRN_BUSY;
}

enum cairn_status clog_trim(struct clog *log, uint32_t flags)
{
	if (clog_failure(log))
		return clog_failure(log);
	if (flags & ~CAIRN_LOG_IGNORE_PINS)
		return CAIRN_BAD_REQUEST;
	if (flags != log->trim.awaited_flags)
		log->trim.awaited = false;
	log->trim.awaited_flags = flags;
	log->trim.force_next |= flags != 0 && !log->trim.awaited;
	return await(log);
}

enum cairn_status clog_delete(struct clog *log)
{
	struct clog_trim *t = &log->trim;

	if (clog_failure(log))
		return clog_failure(log);
	if (log->options.from != CAIRN_LOG_FROM_NOWHERE)
		return CAIRN_BAD_REQUEST;
	if (!t->awaited || t->awaited_flags != UINT32_MAX) {
		t->awaited = false;
		t->awaited_flags = UINT32_MAX;
		t->deleting = true;
		t->delete_history = log->view.head.history;
		t->delete_barrier = clog_barrier(log);
	}
	if (await(log) == CAIRN_BUSY)
		return CAIRN_BUSY;
	return t->delete_conflict ? CAIRN_CONFLICT : CAIRN_OK;
}

/* L9: a head with another history belongs to a log that was created afterwards. */
bool clog_is_doomed(const struct clog *log)
{
	return log->trim.deleting && log->view.exists &&
	       (log->view.head.history | CONDEMNED) == (log->trim.delete_history | CONDEMNED);
}

/* The history changes, which stops all readers, but remains recognizable for other deletions. */
void clog_trim_condemn(struct clog_head *h)
{
	*h = (struct clog_head) { CLOG_MAGIC, CLOG_RESTORING, .history = h->history ^ CONDEMNED,
				  .term = h->term, .heartbeats = h->heartbeats };
}

static void on_pin(const struct clog_request *q, const struct client_completion *done)
{
	struct clog_trim *t = &q->log->trim;
	struct clog_pin_value pin;

	t->pins_pending--;
	if (done->status != STATUS_OK && done->status != STATUS_NOT_FOUND) {
		t->failed = true;
		clog_on_failure(q->log, done->status, &t->retry_ns);
	}
	if (done->status != STATUS_OK || done->value_bytes != sizeof(pin))
		return;
	memcpy(&pin, done->value, sizeof(pin));
	if ((pin.history == 0 || pin.history == t->history) && pin.place.entry < t->target.entry &&
	    pin.place.position <= t->target.position)
		t->target = pin.place;
}

/* L7: the limit comes from a snapshot that was published before the pins are read. */
static void read_pins(struct clog *log)
{
	struct clog_trim *t = &log->trim;

	if (t->failed && t->pins_pending == 0 && clog_is_due(log, t->retry_ns)) {
		t->failed = false;
		t->pin_next = 0;
	}
	for (; t->pin_next < CAIRN_LOG_PINS_MAX && clog_has_slot(log, false); t->pin_next++) {
		t->pins_pending++;
		clog_submit((struct clog_request) { .log = log, .done = on_pin },
			    (struct clog_key) { CLOG_KEY_PIN, .number = t->pin_next },
			    (struct client_op) { .type = WIRE_GET });
	}
	if (t->pin_next == CAIRN_LOG_PINS_MAX && t->pins_pending == 0 && !t->failed)
		t->step = STEP_ADVANCE;
}

static bool is_target_ahead(const struct clog *log)
{
	const struct clog_head *h = &log->view.head;
	const struct clog_trim *t = &log->trim;

	return h->history == t->history && t->target.entry > h->trimmed.entry &&
	       t->target.position >= h->trimmed.position;
}

static bool must_advance(const struct clog *log)
{
	return log->trim.step == STEP_ADVANCE && !log->trim.cleaning && is_target_ahead(log);
}

void clog_trim_edit(struct clog *log, struct clog_head *h)
{
	if (must_advance(log))
		h->trimmed = log->trim.target;
}

static bool is_due(struct clog *log)
{
	const struct clog_head *h = &log->view.head;
	struct clog_trim *t = &log->trim;

	if (t->cleaning) /* the sweep must follow this writer's last writes */
		return log->requests == 0;
	if (log->writer.active && clog_is_due(log, t->sweep_ns))
		t->requested = true;
	return t->requested || (log->writer.active && h->trimmed.entry < h->snapshot.place.entry &&
				clog_is_due(log, t->due_ns));
}

static void begin(struct clog *log)
{
	struct clog_trim *t = &log->trim;

	t->step = STEP_HEAD;
	t->barrier = clog_barrier(log);
	t->must_sweep = t->requested;
	t->force = t->force_next;
	t->requested = t->force_next = false;
}

static void choose_target(struct clog *log)
{
	const struct clog_head *h = &log->view.head;
	struct clog_trim *t = &log->trim;

	/* L6: trimming stays at or below the latest snapshot. */
	t->target = h->snapshot.place;
	t->history = h->history;
	t->pin_next = 0;
	t->step = t->force || t->target.entry == h->trimmed.entry ? STEP_ADVANCE : STEP_PINS;
}

void clog_trim_run(struct clog *log)
{
	struct clog_trim *t = &log->trim;

	if (t->deleting && clog_has_passed(log, t->delete_barrier) && !clog_is_doomed(log)) {
		t->deleting = false;
		t->delete_conflict = log->view.exists;
	}
	if (t->step == STEP_HEAD && clog_has_passed(log, t->barrier) && !t->deleting)
		choose_target(log);
	if (t->step == STEP_PINS)
		read_pins(log);
	t->must_sweep |= must_advance(log);
	if (!is_target_ahead(log))
		t->refused = t->blocked = false;
	/* If even the reserve is exhausted, a sweep may free the space to update the head. */
	if (must_advance(log) && log->view.write_error == STATUS_NO_SPACE) {
		log->view.write_error = STATUS_OK;
		t->blocked = t->refused;
		t->refused = true;
		t->requested = true;
		t->force_next |= t->force;
		t->step = STEP_SWEEP;
	}
	if (t->step == STEP_ADVANCE && !must_advance(log))
		t->step = STEP_SWEEP;
	if (t->step == STEP_SWEEP && (!t->must_sweep || clog_sweep_run(log))) {
		t->step = STEP_IDLE;
		t->cleaning &= t->requested;
		t->due_ns = clog_after_ns(log, clog_span_ns(log, PINNED_SPANS));
		if (t->must_sweep)
			t->sweep_ns = clog_after_ns(log, clog_span_ns(log, SWEEP_SPANS));
	}
	if (t->step == STEP_IDLE && (t->cleaning || log->stop == CAIRN_LOG_RUNNING) && is_due(log))
		begin(log);
}

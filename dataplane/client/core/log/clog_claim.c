/* SPDX-License-Identifier: Apache-2.0 */
/* Elects and fences writers, and hands a log over. */
#include "dataplane/client/core/log/clog_priv.h"

#define VALUE_BYTES_MIN 512u /* fits in any cluster */

/* The core only reads it. */
static uint8_t zeros[CLOG_CHUNK_BYTES_MAX];

enum cairn_status clog_claim(struct clog *log, uint64_t silence_ns)
{
	if (clog_failure(log))
		return clog_failure(log);
	if (log->options.from == CAIRN_LOG_FROM_NOWHERE || log->claim.releasing)
		return CAIRN_BAD_REQUEST;
	silence_ns = min_u64(silence_ns, CAIRN_TIME_MAX);
	if (!log->claim.wanted || log->claim.silence_ns != silence_ns)
		clog_wake(log);
	log->claim.wanted = true;
	log->claim.silence_ns = silence_ns;
	return CAIRN_OK;
}

enum cairn_status clog_release(struct clog *log, const char *successor)
{
	struct clog_claim *c = &log->claim;

	if (clog_failure(log))
		return clog_failure(log);
	if (successor && strlen(successor) > CAIRN_LOG_NAME_BYTES_MAX)
		return CAIRN_BAD_REQUEST;
	if (c->wanted) {
		memset(c->successor, 0, sizeof(c->successor));
		if (successor)
			memcpy(c->successor, successor, strlen(successor));
		c->wanted = false;
		log->lease.own_end_ns = 0; /* L11: before the head says so */
		c->releasing = c->token != 0;
		c->release_barrier = clog_barrier(log);
		clog_snapshot_abort(log);
		clog_wake(log);
	}
	return c->releasing ? CAIRN_BUSY : CAIRN_OK;
}

enum cairn_status clog_set_note(struct clog *log, struct cairn_bytes note)
{
	if (note.bytes > sizeof(log->claim.note))
		return CAIRN_TOO_LARGE;
	memset(log->claim.note, 0, sizeof(log->claim.note));
	if (note.bytes != 0)
		memcpy(log->claim.note, note.data, note.bytes);
	log->claim.note_bytes = (uint32_t)note.bytes;
	return CAIRN_OK;
}

/* ---- the largest value ----------------------------------------------------------------------- */

static void on_probe(const struct clog_request *q, const struct client_completion *done)
{
	struct clog_claim *c = &q->log->claim;

	c->probing = false;
	c->error = STATUS_OK;
	if (done->status == STATUS_TOO_LARGE) {
		c->value_bytes /= 2;
	} else if (done->status == STATUS_CONFLICT || done->status == STATUS_NO_SPACE) {
		c->probed = true;
	} else {
		c->error = done->status;
		clog_on_failure(q->log, done->status, &c->retry_ns);
	}
}

/* An entry cannot be split once it was sent. A compare-and-set that always fails tests the size. */
static void probe(struct clog *log)
{
	struct clog_claim *c = &log->claim;
	struct client_op op = { .type = WIRE_CAS, .expected = { 1, 1 } };

	c->probed |= c->value_bytes <= VALUE_BYTES_MIN;
	if (c->probed || c->probing || !clog_is_due(log, c->retry_ns) || !clog_has_slot(log, true))
		return;
	c->probing = true;
	clog_set_value(&op, zeros, c->value_bytes);
	clog_submit((struct clog_request) { .log = log, .done = on_probe },
		    (struct clog_key) { .kind = CLOG_KEY_ENTRY }, op);
}

/* ---- claims ---------------------------------------------------------------------------------- */

/* After an outage of the cluster, the writer gets a quarter of the time again. */
static uint64_t silence_ends_ns(const struct clog *log)
{
	const struct clog_view *v = &log->view;

	return max_u64(v->heard_ns + log->claim.silence_ns,
		       v->resumed_ns ? v->resumed_ns + log->claim.silence_ns / 4 : 0);
}

static bool may_claim(const struct clog *log)
{
	const struct clog_head *h = &log->view.head;

	if (!log->claim.wanted || log->reader.stage <= STAGE_HEAD ||
	    (!log->view.exists && !log->options.create))
		return false;
	if (log->claim.silence_ns == 0)
		return true;
	if (!clog_read_is_caught_up(log))
		return false;
	if (h->token == 0 && (h->writer[0] == '\0' || strcmp(h->writer, log->instance) == 0))
		return true;
	return log->view.seen_ns >= silence_ends_ns(log);
}

void clog_claim_run(struct clog *log)
{
	struct clog_claim *c = &log->claim;
	const struct clog_view *v = &log->view;

	if (c->releasing && !clog_is_mine(log) && clog_has_passed(log, c->release_barrier))
		c->releasing = false;
	if (!c->wanted)
		return;
	if (v->exists && v->head.phase != CLOG_RESTORING &&
	    strcmp(v->head.application, log->application) != 0) {
		clog_stop(log, CAIRN_LOG_FOREIGN);
		return;
	}
	probe(log);
	if (!clog_is_mine(log) && c->silence_ns != 0 && v->started_ns < silence_ends_ns(log) &&
	    clog_is_due(log, silence_ends_ns(log)))
		clog_barrier(log);
}

void clog_head_seal(struct clog_head *h, struct clog_place end, uint64_t id)
{
	if (end.entry > h->last.first)
		h->previous = h->last;
	h->last = (struct clog_segment) { id, end.entry };
	h->committed = end;
	h->phase = id != 0 ? CLOG_OPEN : CLOG_CLOSED;
}

static void open_segment(const struct clog *log, struct clog_head *h, struct clog_place end)
{
	clog_head_seal(h, end, h->token);
	clog_set_lease_ms(h, log->lease.own_ms);
}

/* L11: a claim may fence a writer whose lease is valid, but nothing may be written until it ends.
 */
static void take(struct clog *log, struct clog_head *h)
{
	if (clog_lease_has_ended(log))
		clog_set_lease_ms(h, 0);
	else if (h->phase == CLOG_CLOSED)
		return;
	/* L2: the token is random, so no other writer ever uses the keys of its segment. */
	if (log->claim.token == 0)
		log->claim.token = clog_random(log);
	if (!log->view.exists) {
		h->history = log->claim.token;
		memcpy(h->application, log->application, sizeof(h->application));
	}
	h->term++;
	h->token = log->claim.token;
	memcpy(h->writer, log->instance, sizeof(h->writer));
	/* L3: a new writer first changes the head, and only then looks for the end. */
	if (h->phase == CLOG_CLOSED)
		open_segment(log, h, h->committed);
	else
		h->phase = CLOG_CLAIMED;
}

static void give_up(struct clog *log, struct clog_head *h)
{
	const struct clog_writer *w = &log->writer;

	if (w->active && (!clog_append_is_committed(log) || log->snapshots.current))
		return;
	if (h->phase == CLOG_OPEN) {
		clog_head_seal(h, w->active ? w->committed : h->committed, 0);
		clog_set_lease_ms(h, 0);
	}
	h->token = 0;
	memcpy(h->writer, log->claim.successor, sizeof(h->writer));
}

void clog_claim_edit(struct clog *log, struct clog_head *h)
{
	if (!clog_is_mine(log)) {
		if (may_claim(log))
			take(log, h);
	} else if (!log->claim.wanted) {
		give_up(log, h);
	} else if (h->phase == CLOG_OPEN) {
		clog_set_lease_ms(h, log->lease.own_ms);
	} else if (clog_read_is_at_end(log) && clog_lease_has_ended(log)) {
		/* L3: the old segment ends at the last complete record before the first gap. */
		open_segment(log, h, log->reader.verified);
	}
}

void clog_claim_on_tenure(struct clog *log, bool was_mine)
{
	struct clog_writer *w = &log->writer;

	if (clog_is_mine(log))
		return;
	log->claim.token = 0;
	if (w->active && !log->claim.wanted && clog_append_is_committed(log)) {
		w->active = false;
		log->reader.position = w->committed.position;
		clog_read_from(log, w->committed);
	} else if (w->active || (was_mine && log->claim.wanted && log->claim.silence_ns == 0)) {
		clog_stop(log, CAIRN_LOG_FENCED);
	}
}

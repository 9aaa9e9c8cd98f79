/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Reads and updates the head. Each update is a compare-and-set that applies the goals of all parts
 * to the latest known head. After any failure, including UNKNOWN, the head is read again and shows
 * which goals remain.
 */
#include "dataplane/client/core/log/clog_priv.h"

#define REFRESH_SPANS 12u /* the head is read at least this often */

static const struct clog_key head_key = { .kind = CLOG_KEY_HEAD };

uint64_t clog_barrier(struct clog *log)
{
	log->view.wanted = log->view.started + 1;
	return log->view.wanted;
}

void clog_suspend(struct clog *log, bool is_suspended)
{
	if (log->view.is_suspended == is_suspended)
		return;
	log->view.is_suspended = is_suspended;
	log->pin.due_ns = 0;
	clog_wake(log);
}

void clog_heard(struct clog *log, uint64_t at_ns)
{
	log->view.heard_ns = max_u64(log->view.heard_ns, at_ns);
	log->view.resumed_ns = 0;
}

static bool is_heartbeat_due(struct clog *log)
{
	const struct clog_view *v = &log->view;
	bool is_current = v->head.committed.entry == log->writer.committed.entry &&
			  v->head.note_bytes == log->claim.note_bytes &&
			  memcmp(v->head.note, log->claim.note, sizeof(v->head.note)) == 0;

	return !(v->is_suspended && is_current) && clog_is_due(log, v->heartbeat_ns);
}

/* Stops a reader or writer whose state does not belong to the log that the head describes. */
static void check_history(struct clog *log)
{
	const struct clog_view *v = &log->view;
	bool started = log->reader.stage > STAGE_HEAD;

	if (log->options.from == CAIRN_LOG_FROM_NOWHERE)
		return;
	if (v->invalid)
		clog_stop(log, CAIRN_LOG_DAMAGED);
	/* The cluster has lost the write that opened this writer's segment. */
	if (log->writer.active && clog_is_mine(log) && v->head.phase != CLOG_OPEN)
		clog_stop(log, CAIRN_LOG_FENCED);
	/* A reader of a log that did not exist can follow it, unless it starts with a snapshot. */
	if (!started || clog_is_mine(log) ||
	    (log->history == 0 && v->head.snapshot.token == 0 && v->head.phase != CLOG_RESTORING))
		log->history = v->head.history;
	if (log->history == v->head.history)
		return;
	/* Nothing else would delete what this writer stored after the log's deletion. */
	if (log->writer.active && !v->exists && log->stop == CAIRN_LOG_RUNNING) {
		log->trim.cleaning = true;
		clog_trim_request(log);
	}
	clog_stop(log, log->history == 0 ? CAIRN_LOG_TRIMMED : CAIRN_LOG_REPLACED);
}

static void observe(struct clog *log, const struct clog_head *h, struct op_ts version)
{
	struct clog_view *v = &log->view;
	struct clog_segment old_last = v->head.last;
	bool was_mine = clog_is_mine(log);
	bool moved = h->term != v->head.term || h->phase != v->head.phase ||
		     h->token != v->head.token || h->history != v->head.history;

	if (moved || h->heartbeats != v->head.heartbeats) {
		v->heard_ns = log->client->now_ns;
		v->resumed_ns = 0;
	} else if (v->resumed_ns == 0 &&
		   (v->error != STATUS_OK ||
		    log->client->now_ns - v->started_ns > clog_span_ns(log, REFRESH_SPANS))) {
		v->resumed_ns = log->client->now_ns;
	}
	if (v->seen == 0)
		log->trim.delete_history = h->history;
	v->head = *h;
	v->version = version;
	v->exists = version.version != 0;
	v->seen = v->started;
	v->seen_ns = v->started_ns;
	v->stale = false;
	v->error = STATUS_OK;
	v->tenure += moved;
	check_history(log);
	clog_chain_on_head(log, old_last);
	clog_append_on_head(log);
	clog_snapshot_on_head(log);
	if (moved)
		clog_claim_on_tenure(log, was_mine);
}

static void on_read(const struct clog_request *q, const struct client_completion *done)
{
	struct clog_head h = { .magic = CLOG_MAGIC, .phase = CLOG_CLOSED };
	struct clog_view *v = &q->log->view;
	bool is_large = done->status == STATUS_TOO_LARGE && done->number > VALUE_BYTES_MAX;

	v->busy = false;
	if (done->status != STATUS_OK && done->status != STATUS_NOT_FOUND && !is_large) {
		v->error = done->status;
		clog_on_failure(q->log, done->status, &v->read_retry_ns);
		q->log->trim.cleaning &= done->status != STATUS_DENIED;
		return;
	}
	v->invalid = is_large || (done->status == STATUS_OK &&
				  !clog_head_parse(done->value, done->value_bytes, &h));
	if (v->invalid)
		h.phase = CLOG_RESTORING; /* in which nothing is read, claimed or trimmed */
	clog_lease_on_read(q->log, &h);
	observe(q->log, &h, done->status == STATUS_NOT_FOUND ? (struct op_ts) { 0 } : done->ts);
}

static void on_written(const struct clog_request *q, const struct client_completion *done)
{
	struct clog *log = q->log;
	struct clog_view *v = &log->view;

	v->busy = false;
	v->stale = true;
	v->write_error = done->status == STATUS_CONFLICT ? STATUS_OK : done->status;
	if (v->write_error != STATUS_OK)
		clog_on_failure(log, done->status, &v->write_retry_ns);
	if (done->status != STATUS_OK || q->number == WIRE_DELV)
		return;
	v->heartbeat_ns = clog_after_ns(log, log->options.heartbeat_ns);
	observe(log, &v->sent, done->ts);
	clog_lease_on_written(log);
}

static void send(struct clog *log, clog_done *done, struct client_op op)
{
	struct clog_view *v = &log->view;

	v->busy = true;
	v->started++;
	v->started_ns = log->client->now_ns;
	log->writer.checking = log->writer.stored;
	clog_submit((struct clog_request) { log, done, .number = op.type }, head_key, op);
}

/* Puts the head that all parts want into view.sent. Returns false if that is the current one. */
static bool plan(struct clog *log)
{
	struct clog_view *v = &log->view;
	struct clog_head *h = &v->sent;
	bool is_mine;

	*h = v->head;
	if (h->phase == CLOG_RESTORING)
		return false;
	if (log->purpose == CLOG_FOR_REPAIR && log->reader.found_hole)
		return clog_range_cut(log, h);
	if (clog_is_doomed(log)) {
		clog_trim_condemn(h);
		return true;
	}
	clog_claim_edit(log, h);
	clog_snapshot_edit(log, h);
	clog_trim_edit(log, h);
	is_mine = h->token != 0 && h->token == log->claim.token;
	if (memcmp(h, &v->head, sizeof(*h)) == 0 && !(is_mine && is_heartbeat_due(log)))
		return false;
	if (!is_mine)
		return true;
	h->heartbeats++;
	h->note_bytes = log->claim.note_bytes;
	memcpy(h->note, log->claim.note, sizeof(h->note));
	if (log->writer.active)
		h->committed = log->writer.committed;
	return true;
}

static bool write_head(struct clog *log)
{
	struct clog_view *v = &log->view;
	struct client_op op = { .type = WIRE_CAS, .expected = v->version };

	if (v->seen == 0 || v->stale || log->stop != CAIRN_LOG_RUNNING || log->closed ||
	    !clog_is_due(log, v->write_retry_ns))
		return false;
	/* L11: only the head records the lease, so it outlasts the lease. */
	if (clog_is_doomed(log) && clog_lease_has_ended(log)) {
		op.type = WIRE_DELV;
	} else if (plan(log)) {
		clog_set_value(&op, &v->sent, sizeof(v->sent));
	} else {
		v->write_error = STATUS_OK;
		return false;
	}
	send(log, on_written, op);
	return true;
}

void clog_head_run(struct clog *log)
{
	struct clog_view *v = &log->view;

	if (v->busy || !clog_has_slot(log, true) || write_head(log))
		return;
	if ((v->wanted > v->seen || v->stale ||
	     clog_is_due(log, v->seen_ns + clog_span_ns(log, REFRESH_SPANS))) &&
	    clog_is_due(log, v->read_retry_ns))
		send(log, on_read, (struct client_op) { .type = WIRE_GET });
}

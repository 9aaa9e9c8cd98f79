/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Follows one shard. A lane polls a node's change feed, and scans the shard at that node after each
 * gap. A barrier is a SCAN without a cursor, which a node serves only if it has every committed
 * update. Barriers choose the node, detect that it is cut off, and begin each sync.
 */
#include <stdlib.h>

#include "dataplane/client/core/watch/watch_priv.h"
#include "replication/core/time_units.h"

#define LOCK_FAILURES_MAX 3u
/* Backpressure: with this many stale keys, a watch scans slowly, and then stops polling. */
#define SCAN_STALE_MAX 1024u
#define POLL_STALE_MAX 65536u

static uint64_t retransmit_ns(const struct watch *w)
{
	return w->client->core->config.retransmit_ns;
}

static void fail(struct watch *w, struct lane *l, const struct client_completion *done)
{
	if (watch_check_fatal(w, done))
		return;
	if (!l->failing)
		l->served_ns = l->failed_ns = w->client->now_ns;
	l->failing = true;
	l->failures = (uint8_t)min_u32(l->failures + 1u, UINT8_MAX);
	l->barrier_ns = 0;
	watch_check_stall(w, &l->served_ns);
}

/* Discards all progress, which is valid only for one incarnation of one node. */
static void restart(struct lane *l)
{
	l->cursor = (struct op_ts) { 0, 0 };
	l->scanning = false;
	l->scan_due = true;
	l->scan++;
	l->sync = SYNC_BARRIER;
}

static struct client_op scan_op(const struct watch *w)
{
	return (struct client_op) { .type = WIRE_SCAN,
				    .key = w->key,
				    .key_bytes = w->config.key_bytes,
				    .timeout_ns = watch_timeout_ns(w) };
}

/* ---- barriers -------------------------------------------------------------------------------- */

/* The core does not try other servers if failover is disabled. */
static void try_next_server(const struct client_core *core, struct lane *l)
{
	for (uint32_t i = 0; i < core->config.server_count; i++) {
		l->first = (uint8_t)((l->first + 1u) % core->config.server_count);
		if (!(core->config.servers_unused & server_bit(l->first)))
			return;
	}
}

static void on_barrier(struct watch_request *q, const struct client_completion *done)
{
	struct watch *w = q->watch;
	struct lane *l = q->lane;

	l->polling = false;
	if (done->status != STATUS_OK) {
		fail(w, l, done);
		try_next_server(w->client->core, l);
		return;
	}
	if (!op_ts_same(done->ts, l->origin))
		restart(l);
	l->origin = done->ts;
	l->server = l->first = done->server;
	l->barrier_ns = w->client->now_ns + WATCH_BARRIER_RETRANSMITS * retransmit_ns(w);
	watch_renewal_note_barrier(w->client, l);
	if (l->sync == SYNC_BARRIER && q->number == w->sync_number)
		l->sync = SYNC_POLL;
}

static void send_barrier(struct watch *w, struct lane *l)
{
	struct client_op op = scan_op(w);

	/* A move makes a backup compare all keys again, so it waits for a node that is only slow.
	 */
	op.any = w->config.kind != CHANGES_LOCKS || l->cursor.version == 0 ||
		 l->failures >= LOCK_FAILURES_MAX;
	op.server = l->first;
	op.delay_ns = l->failing ? retransmit_ns(w) : 0;
	l->polling = true;
	watch_submit(&(struct watch_request) { w, on_barrier, l, .number = w->sync_number,
					       .is_poll = l != &w->probe },
		     &op);
}

/* ---- polls ----------------------------------------------------------------------------------- */

static void note(struct watch *w, struct lane *l, struct cairn_bytes name,
		 const struct scan_item *listed)
{
	if (!watch_is_cut(w) || watch_cut_keeps(w, name))
		watch_keys_note(w, l, name, listed);
}

static void note_names(struct watch *w, struct lane *l, const struct client_completion *done)
{
	struct cairn_bytes names[WATCH_BATCH];
	uint32_t count = 0;

	for (uint32_t at = 1; at + 2 <= done->value_bytes;) {
		struct cairn_bytes name = { done->value + at + 2, load_u16(done->value + at) };

		at += 2 + (uint32_t)name.bytes;
		if (name.bytes != 0 && name.bytes <= KEY_BYTES_MAX && at <= done->value_bytes)
			names[count++] = name;
		if (count < WATCH_BATCH && at + 2 <= done->value_bytes)
			continue;
		watch_keys_prefetch(w, names, count);
		for (uint32_t i = 0; i < count; i++)
			note(w, l, names[i], NULL);
		count = 0;
	}
}

static void on_gap(struct watch *w, struct lane *l)
{
	w->gaps++;
	w->quiet = false;
	l->scan_due = w->config.kind != CHANGES_KEY;
	if (!l->scan_due)
		watch_keys_note(w, l, (struct cairn_bytes) { w->key, w->config.key_bytes }, NULL);
}

static void on_poll(struct watch_request *q, const struct client_completion *done)
{
	struct watch *w = q->watch;
	struct lane *l = q->lane;

	l->polling = false;
	if (done->status != STATUS_OK) {
		fail(w, l, done);
		/* The core repeats a refused poll without a hold, which needs no waiting slot. */
		if (done->status == STATUS_BUSY) /* the node's table of topics is full */
			try_next_server(w->client->core, l);
		return;
	}
	if (done->ts.writer != l->origin.writer || done->value_bytes == 0) {
		restart(l);
		return;
	}
	l->failing = false;
	l->failures = 0;
	l->cursor = done->ts;
	l->has_more = done->value[0] & CHANGES_MORE;
	if (done->value[0] & CHANGES_GAP)
		on_gap(w, l);
	note_names(w, l, done);
	if (l->sync == SYNC_POLL && !(done->value[0] & CHANGES_MORE))
		l->sync = SYNC_DONE;
}

static void send_poll(struct watch *w, struct lane *l)
{
	struct client_op op = scan_op(w);

	op.poll = true;
	op.flags = w->config.kind | (w->pausing ? CHANGES_PAUSE : 0);
	op.flags |= watch_is_cut(w) ? CHANGES_ALL : 0;
	op.expected = l->cursor;
	/* Nothing waits for these names, so they may accumulate into full datagrams. */
	if (watch_is_cut(w) && l->sync == SYNC_DONE && !l->has_more && !w->cut.is_paused &&
	    (!w->draining || w->stale_count > SCAN_STALE_MAX))
		op.delay_ns = retransmit_ns(w) / 2;
	if (l->sync == SYNC_DONE && !l->failing) {
		op.hold_ms = watch_hold_ms(w);
		watch_renewal_plan(w);
	}
	op.timeout_ns += (uint64_t)op.hold_ms * NSEC_PER_MSEC;
	l->polling = true;
	l->operation =
		watch_submit(&(struct watch_request) { w, on_poll, l, .is_poll = true }, &op);
}

/* ---- scans ----------------------------------------------------------------------------------- */

static void on_page(struct watch_request *q, const struct client_completion *done)
{
	uint32_t offset = SCAN_HEAD_BYTES;
	struct watch *w = q->watch;
	struct lane *l = q->lane;
	struct scan_item item;

	l->listing = false;
	if (q->number != l->scan)
		return;
	if (done->status != STATUS_OK) {
		fail(w, l, done);
		return;
	}
	if (done->value_bytes < SCAN_HEAD_BYTES) { /* the node has restarted or reset the shard */
		restart(l);
		return;
	}
	while (scan_item_read(done->value, done->value_bytes, &offset, &item))
		note(w, l, (struct cairn_bytes) { item.key, item.key_bytes },
		     item.unsure ? NULL : &item);
	if (scan_place(done->ts) == SCAN_BY_KEY) {
		if (!l->resume)
			l->resume = calloc(1, sizeof(*l->resume));
		if (!l->resume) {
			w->error = STATUS_BUSY;
			return;
		}
		scan_resume_take(l->resume, w->config.key_bytes, done->value, done->value_bytes);
	}
	l->scan_cursor = done->ts;
	l->scanning = scan_place(done->ts) != SCAN_END;
	if (!l->scanning)
		watch_keys_note_unlisted(w, l);
}

/* A gap during a scan does not interrupt it, or repeated gaps could starve the last keys. */
static void send_scan(struct watch *w, struct lane *l)
{
	struct client_op op = scan_op(w);

	if (!l->scanning) {
		l->scanning = true;
		l->scan_due = false;
		l->scan_cursor = l->origin;
		l->scan++;
	}
	op.flags = w->config.kind == CHANGES_LOCKS ? WIRE_COUNT : 0; /* still lists locked keys */
	op.flags |= watch_has_sums(w) ? WIRE_SUMS : 0;
	op.flags |= watch_is_cut(w) ? WIRE_UNSETTLED | WIRE_HIDDEN : 0;
	op.expected = l->scan_cursor;
	scan_resume_ask(l->resume, &op);
	l->listing = true;
	watch_submit(&(struct watch_request) { w, on_page, l, .number = l->scan }, &op);
}

void lane_run(struct watch *w, struct lane *l)
{
	uint32_t backlog = w->config.kind == CHANGES_LOCKS ? 0 : w->stale_count;
	bool needs_barrier = l->sync == SYNC_BARRIER || w->client->now_ns >= l->barrier_ns;

	if (l == &w->probe) {
		if (!l->polling && watch_may_read(w))
			send_barrier(w, l);
		return;
	}
	if (!l->polling && needs_barrier)
		send_barrier(w, l);
	else if (!l->polling && (backlog < POLL_STALE_MAX || l->failing))
		send_poll(w, l);
	/* W-CURSOR-FIRST. With a backlog, a scan advances only as fast as keys are read. */
	if ((l->scanning || l->scan_due) && l->cursor.version != 0 && !l->listing && !l->failing &&
	    (backlog < SCAN_STALE_MAX || w->scan_credit >= SCAN_ITEMS_MAX) && watch_may_read(w)) {
		w->scan_credit = 0;
		w->scan_turn = (uint32_t)(l - w->lanes) + 1;
		send_scan(w, l);
	}
}

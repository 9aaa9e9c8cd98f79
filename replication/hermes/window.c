/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/hermes/window.h"

#include "replication/hermes/hermes_priv.h"

static uint32_t window_size(const struct replica *r)
{
	return congestion_limit(r->limits.worst_path.window, UINT32_MAX);
}

static void window_enter(struct window *w, struct op *op)
{
	op->window_place = WINDOW_SENT;
	w->sent++;
}

bool window_admits(struct replica *r, struct op *op)
{
	struct hermes_shard *h = hermes_of(r);
	struct window *w = &h->window;

	if (op->window_place != WINDOW_OUTSIDE)
		return op->window_place == WINDOW_SENT;
	if (r->limits.worst_path.window == 0 || !op_started(op) || op->type == WIRE_TXN)
		return true;
	if (w->queued == 0 && w->sent < window_size(r)) {
		window_enter(w, op);
		return true;
	}
	op->window_place = WINDOW_QUEUED;
	op->window_prev = (uint16_t)w->tail;
	if (w->queued++ == 0)
		w->head = op->index;
	else
		h->ops[w->tail].window_next = (uint16_t)op->index;
	w->tail = op->index;
	return false;
}

void window_leave(struct replica *r, struct op *op)
{
	struct hermes_shard *h = hermes_of(r);
	struct window *w = &h->window;
	bool was_sent = op->window_place == WINDOW_SENT;

	op->window_place = WINDOW_OUTSIDE;
	must((was_sent ? w->sent : w->queued) != 0);
	if (was_sent) {
		w->sent--;
		return;
	}
	w->queued--;
	if (w->head == op->index)
		w->head = op->window_next;
	else
		h->ops[op->window_prev].window_next = op->window_next;
	if (w->tail == op->index)
		w->tail = op->window_prev;
	else
		h->ops[op->window_next].window_prev = op->window_prev;
}

/* The queue waits until half of the window is free, so that its INVs share packets. */
bool window_is_due(const struct replica *r)
{
	const struct hermes_shard *h = hermes_of(r);

	return h->window.queued != 0 && h->window.sent <= window_size(r) / 2 && h->write_set != 0 &&
	       !view_dismissing(r) && !r->failed;
}

void window_tick(struct replica *r, struct actions *a)
{
	struct hermes_shard *h = hermes_of(r);
	struct window *w = &h->window;

	if (!window_is_due(r))
		return;
	while (w->queued != 0 && w->sent < window_size(r) && actions_room(a)) {
		struct op *op = &h->ops[w->head];

		window_leave(r, op);
		window_enter(w, op);
		hermes_resend(r, op, a);
	}
}

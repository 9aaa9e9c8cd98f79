/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The table of client operations that this node runs, and the ring of keys that can go on as soon
 * as there is room in struct actions for what they will say.
 */
#include "replication/hermes/combine.h"

void op_init(struct replica *r)
{
	struct hermes_shard *h = hermes_of(r);

	for (uint16_t i = 0; i < r->config.ops_max; i++) {
		memset(&h->ops[i], 0, sizeof(h->ops[i]));
		h->ops[i].index = i;
		h->ops[i].next = i + 1u < r->config.ops_max ? (uint16_t)(i + 1) : OP_NONE;
	}
	/* Op ids differ between incarnations too, beside the incarnation check of every frame. */
	h->op_seq = (uint64_t)(r->config.incarnation & 0xffff) << 32;
}

struct op *op_alloc(struct replica *r)
{
	return op_room(r) ? op_take(r) : NULL;
}

inline struct op *op_take(struct replica *r)
{
	struct hermes_shard *h = hermes_of(r);
	uint16_t index = h->ops_free;
	struct op *op = &h->ops[index];
	bool ready;

	must(op->seq == 0 && !op->armed);
	h->ops_free = op->next;
	if (op->next != OP_NONE)
		op_prefetch(&h->ops[op->next]);
	h->ops_open++;
	ready = op->ready;
	/* By the line: the whole at once the compiler clears with a string instruction, far slower.
	 */
	memset(op, 0, 64);
	memset((uint8_t *)op + 64, 0, 64);
	memset((uint8_t *)op + 128, 0, sizeof(*op) - 128);
	op->seq = ++h->op_seq;
	op->index = index;
	op->next = OP_NONE;
	op->ready = ready;
	return op;
}

void op_free(struct replica *r, struct op *op)
{
	struct hermes_shard *h = hermes_of(r);

	must(op->seq != 0 && !op->armed);
	if (op->window_place != WINDOW_OUTSIDE)
		window_leave(r, op);
	op->seq = 0;
	op->target.version = 0;
	op->entry = NULL;
	op->next = h->ops_free;
	h->ops_free = op->index;
	h->ops_open--;
}

void op_visit(struct replica *r, struct entry *e, struct actions *a)
{
	struct op *op = op_take(r);

	op->type = WIRE_GET;
	op->entry = e;
	op->next = e->wait = op->index;
	hermes_run(r, e, a);
}

void op_ready(struct replica *r, const struct op *op)
{
	struct hermes_shard *h = hermes_of(r);
	struct op *o = &h->ops[op->index];

	must(o->target.version == 0); /* nothing may commit it while it waits */
	if (o->ready)
		return;
	o->ready = true;
	h->ready[h->ready_tail++ % r->config.ops_max] = op->index;
}

void op_resume(struct replica *r, uint64_t limit, struct actions *a)
{
	struct hermes_shard *h = hermes_of(r);

	while (h->ready_head != limit && actions_room(a)) {
		struct op *op = &h->ops[h->ready[h->ready_head++ % r->config.ops_max]];

		op->ready = false;
		if (op->entry && op->finished)
			combine_reply(r, op, a);
		else if (op->entry)
			hermes_run(r, op->entry, a);
	}
}

void op_check(const struct replica *r)
{
	const struct hermes_shard *h = hermes_of(r);
	uint32_t open = 0;

	must(h->ready_tail - h->ready_head <= r->config.ops_max);
	for (uint32_t i = 0; i < r->config.ops_max; i++) {
		const struct op *op = &h->ops[i];
		const struct entry *e = op->entry;

		open += op->seq != 0;
		if (op->seq == 0)
			continue;
		must(e != NULL);
		must(op_started(op) == false || e->op == i);
		must(op->combined == 0 || (op_started(op) && combine_last(r, op) != NULL));
		must(!op->finished || op->ready);
		/* An op awaits acknowledgements only while it replicates its key's update. */
		must(op->target.version == 0 ||
		     (e->op == i && e->state != HERMES_VALID && e->state != HERMES_INVALID));
		if (e->op != i)
			continue;
		/* Only a front that was left for want of room may sit on a Valid key. */
		must(e->state != HERMES_VALID || op->ready);
		must(e->state == HERMES_VALID || op->armed);
		if (e->state == HERMES_WRITE)
			must(op_ts_compare(op->ts, entry_ts(e)) == 0);
		if (e->state == HERMES_TRANS)
			must(op_ts_compare(op->ts, entry_ts(e)) < 0);
	}
	must(open == h->ops_open);
}

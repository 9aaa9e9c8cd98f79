/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/hermes/combine.h"

#include "replication/hermes/execute.h"

bool combine_is_supported(const struct replica *r)
{
	return (replica_others(r) & ~replica_introduced(r)) == 0;
}

/* ---- the requests of an update --------------------------------------------------------------- */

/* Returns the first update queued after `op`, which may be the front, or NULL. */
static struct op *next_update(const struct replica *r, const struct op *op)
{
	struct op *ops = hermes_of(r)->ops;
	const struct entry *e = op->entry;
	struct op *next;

	if (e->wait == OP_NONE || e->wait == op->index)
		return NULL;
	next = &ops[e->op == op->index ? ops[e->wait].next : op->next];
	while (!op_is_update(next) && next->index != e->wait)
		next = &ops[next->next];
	return op_is_update(next) ? next : NULL;
}

const struct op *combine_last(const struct replica *r, const struct op *op)
{
	for (uint32_t left = op->combined; left > 1; left--)
		op = next_update(r, op);
	return op;
}

static const struct manifest *build_manifest(struct replica *r, const struct op *front)
{
	struct manifest_item items[COMBINE_MAX];
	const struct op *op = front;
	uint32_t count = 0;

	do {
		items[count++] = (struct manifest_item) { { op->owner, op->request }, op->result };
		op = next_update(r, op);
	} while (count < front->combined);
	return manifest_stage(r, front->ts, items, count);
}

/* ---- starting -------------------------------------------------------------------------------- */

/* A manifest must fit the path MTU. Unlike an INV, it is sent without header compression. */
uint32_t combine_requests_max(const struct replica *r)
{
	uint32_t bytes = r->limits.sure_bytes - min_u32(r->limits.sure_bytes, WIRE_HEADER_BYTES);

	return min_u32(bytes / WIRE_MANIFEST_ITEM_BYTES, COMBINE_MAX);
}

/* Concurrent updates of an absent key have no common base, on which their precedence depends. */
bool combine_is_possible(const struct replica *r, const struct entry *e, const struct op *op)
{
	return (e->wait != OP_NONE || op->losses != 0) && entry_exists(e) &&
	       e->version <= VERSION_MAX - STEP_EXCLUSIVE && combine_requests_max(r) != 0 &&
	       combine_is_supported(r);
}

/*
 * A request that loses to combined updates reruns as an exclusive update, or it could lose forever.
 * A PUT waits until every other member could have won once. Otherwise, nodes that only write would
 * keep aborting each other after a single exclusive update.
 */
static bool is_starved(const struct replica *r, const struct op *op)
{
	return op->losses >= (op->type == WIRE_PUT ? __builtin_popcount(r->view.members) : 1);
}

/*
 * Applies a queued update to the uncommitted value. Returns false if it must wait for its own turn.
 * That includes every refusal, since a refusal would reveal the value.
 */
static bool absorb(struct replica *r, struct entry *e, struct op *op)
{
	const struct session_outcome *o = session_at(&r->sessions, op->link);

	if (op->retry || (o->fate != OUTCOME_NONE && !op_ts_same(o->ts, op->tried)))
		return false; /* another node may have executed it */
	if (!entry_exists(e) || deadlines_passed(r, e) || !execute_is_unconditional(r, op))
		return false;
	if (op->expires_ns != 0 && r->now_ns >= op->expires_ns)
		return false;
	return execute_apply(r, e, op, op_value(r, op)) == STATUS_OK;
}

/*
 * Of two attempts of a request, the session table keeps the one with the higher timestamp, so that
 * must be the winner. A retry therefore runs alone, with the timestamp of its update, and combined
 * blind writes stay above base + STEP_RMW, which a concurrent retry would use.
 */
static bool may_grow(const struct op *front, uint32_t count, bool exclusive)
{
	return !front->retry && (exclusive || count < STEP_COMBINED - STEP_RMW);
}

bool combine_start(struct replica *r, struct entry *e, struct op *op, struct actions *a)
{
	struct op_ts ts = { e->version, writer_make(r->config.node, r->config.incarnation) };
	bool exclusive = op_is_rmw(op) || is_starved(r, op);
	uint32_t count = 1, max = combine_requests_max(r);
	struct op *request = op;
	const struct manifest *f;

	while (count < max && may_grow(op, count, exclusive) &&
	       (request = next_update(r, request)) && absorb(r, e, request)) {
		exclusive |= op_is_rmw(request);
		count++;
	}
	if (count == 1 && !op->exclusive && !is_starved(r, op))
		return false;
	ts.version += exclusive ? STEP_EXCLUSIVE : STEP_COMBINED;
	request = op;
	for (uint32_t i = 0; i < count; i++, request = next_update(r, request)) {
		request->exclusive = exclusive;
		outcome_start(r, request, manifest_item_ts(ts, count, i));
	}
	op->combined = (uint8_t)count;
	op->ts = ts;
	f = build_manifest(r, op);
	manifest_log(r, f, a);
	e->flags |= exclusive ? ENTRY_RMW : 0;
	e->base = e->writer | BASE_COMBINED;
	e->outcome = manifest_attach(r, f, e->hash);
	hermes_replicate(r, e, op, (struct request_id) { 0, f->tag }, a);
	return true;
}

/* ---- sending --------------------------------------------------------------------------------- */

void combine_send(struct replica *r, const struct entry *e, struct actions *a)
{
	struct action *last = &a->list[a->count - 1];
	struct wire_message inv = last->message;
	uint8_t to = last->to;
	const struct manifest *f = op_ts_same(inv.ts, entry_ts(e)) ? manifest_of(r, e) : NULL;
	const struct op *front = e->op != OP_NONE ? &hermes_of(r)->ops[e->op] : NULL;

	last->message.request_id = (struct request_id) { 0, 0 };
	if (!f && front && front->combined != 0 && op_ts_same(inv.ts, front->ts))
		f = build_manifest(r, front);
	if (!f)
		return;
	last->message = (struct wire_message) {
		.type = WIRE_MANIFEST,
		.ts = f->ts,
		.value = (const uint8_t *)f->item,
		.value_bytes = (uint16_t)(f->count * sizeof(f->item[0])),
	};
	inv.request_id = (struct request_id) { 0, f->tag };
	*replica_send(r, a, to, WIRE_INV) = inv;
}

/* ---- finishing ------------------------------------------------------------------------------- */

void combine_finish(struct replica *r, struct op *op, enum status status)
{
	struct op *ops = hermes_of(r)->ops;
	struct entry *e = op->entry;
	uint16_t previous = e->wait;

	for (; op->combined > 1; op->combined--) {
		struct op *request;

		while (!op_is_update(&ops[ops[previous].next]))
			previous = ops[previous].next;
		request = &ops[ops[previous].next];
		ops[previous].next = request->next;
		if (e->wait == request->index)
			e->wait = previous != request->index ? previous : OP_NONE;
		request->finished = true;
		request->status = (uint8_t)status;
		op_ready(r, request);
	}
}

void combine_reply(struct replica *r, struct op *op, struct actions *a)
{
	if (op->status == STATUS_OK) {
		r->counters.commits++;
		answer_committed(r, a, op);
	} else {
		execute_reply(r, op, (enum status)op->status, (struct op_ts) { 0, 0 }, a);
	}
	op_free(r, op);
}

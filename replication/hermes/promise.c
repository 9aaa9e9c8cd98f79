/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Promises that wait for the disk, in the order of the log: acknowledgements to other nodes, and
 * this node's own part in its updates.
 */
#include "replication/hermes/hermes_priv.h"

static WITHIN void send_ack(struct replica *r, uint8_t to, struct op_ts ts, uint64_t id,
			    struct actions *a)
{
	struct action *action = replica_add(a, ACTION_SEND);

	action->to = replica_bit(to);
	action->message = (struct wire_message) { .type = WIRE_ACK, .ts = ts, .id = id };
	r->counters.ack_sent++;
}

/* hold: a place for one more. */
static WITHIN struct held *hold(struct replica *r)
{
	struct hermes_shard *h = hermes_of(r);

	must(promise_room(r)); /* the worker asks replica_can_hold() before it brings an INV */
	return &h->held[h->held_tail++ & h->held_mask];
}

WITHIN void promise_ack(struct replica *r, uint8_t to, uint64_t id, const struct entry *e,
			uint64_t persist_seq, struct actions *a)
{
	/* The promise is of the key's update: it rests on that record, or on a later one. */
	must_dbg(persist_seq >= e->persist_seq);
	must_dbg(persist_seq < r->persist_next);
	if (e->state == HERMES_WRITE && previous_is_hot(&hermes_of(r)->previous, e))
		previous_on_ack(r, e);
	if (persist_seq <= r->durable_seq) {
		send_ack(r, to, entry_ts(e), id, a);
		return;
	}
	r->counters.acks_held++;
	*hold(r) = (struct held) {
		.persist_seq = persist_seq,
		.ts = entry_ts(e),
		.id = id,
		.about = r->view_count,
		.to = to,
	};
}

void promise_own(struct replica *r, uint64_t persist_seq, const struct op *op)
{
	*hold(r) = (struct held) {
		.persist_seq = persist_seq,
		.ts = op->target,
		.id = op->seq,
		.about = op->index,
		.to = HELD_OWN,
	};
}

/* keep_ack: sends an acknowledgement of this view. */
static inline void keep_ack(struct replica *r, const struct held *p, struct actions *a)
{
	if (r->view_count == p->about)
		send_ack(r, p->to, p->ts, p->id, a);
}

static inline const struct held *oldest(const struct replica *r)
{
	const struct hermes_shard *h = hermes_of(r);

	return &h->held[h->held_head & h->held_mask];
}

/* keep_own: this node's own copy counts; true: its update is held by all now. */
static inline bool keep_own(struct replica *r, const struct held *p)
{
	struct op *op = &hermes_of(r)->ops[p->about];

	return op->seq == p->id && hermes_on_durable(r, op, p->ts);
}

/* keep_rest: promise_keep, from one on that commits an update, or has no room. */
static APART enum step_next keep_rest(struct replica *r, struct actions *a)
{
	struct hermes_shard *h = hermes_of(r);

	while (promise_due(r)) {
		const struct held *p = oldest(r);

		if (!actions_room(a))
			return STEP_TICK;
		h->held_head++; /* a callee may hold anew, in *p */
		if (p->to != HELD_OWN)
			keep_ack(r, p, a);
		else if (keep_own(r, p))
			hermes_commit(r, &h->ops[p->about], a);
	}
	return op_left(r);
}

APART enum step_next promise_keep(struct replica *r, struct actions *a)
{
	for (; promise_due(r); hermes_of(r)->held_head++) {
		const struct held *p = oldest(r);

		if (!actions_room(a) || (p->to == HELD_OWN && keep_own(r, p)))
			return keep_rest(r, a);
		if (p->to != HELD_OWN)
			keep_ack(r, p, a);
	}
	return STEP_DONE;
}

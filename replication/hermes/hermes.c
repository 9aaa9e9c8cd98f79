/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The per-key protocol. docs/design/hermes.md explains where its rules differ from the published
 * table: updates start only from Valid; nobody validates a value that has a rival; and the live
 * coordinator of an RMW does not acknowledge a replay of it, so that "aborted" is never said of an
 * RMW that somebody else has committed.
 */
#include "replication/hermes/hermes.h"

#include "replication/core/absent.h"
#include "replication/core/transfer/narrow.h"
#include "replication/hermes/combine.h"
#include "replication/hermes/execute.h"
#include "replication/hermes/hermes_priv.h"

static const char *const state_names[HERMES_STATE_COUNT] = {
	[HERMES_VALID] = "valid",   [HERMES_INVALID] = "invalid", [HERMES_WRITE] = "write",
	[HERMES_REPLAY] = "replay", [HERMES_TRANS] = "trans",
};

#define TO(state) (1u << (state))

/* Covers every value of entry.state, so an invalid state has no moves and needs no other check. */
static const uint8_t moves[UINT8_MAX + 1] = {
	[HERMES_VALID] = TO(HERMES_INVALID) | TO(HERMES_WRITE),
	[HERMES_INVALID] = TO(HERMES_VALID) | TO(HERMES_REPLAY),
	[HERMES_WRITE] = TO(HERMES_VALID) | TO(HERMES_INVALID) | TO(HERMES_TRANS),
	[HERMES_REPLAY] = TO(HERMES_VALID) | TO(HERMES_INVALID),
	[HERMES_TRANS] = TO(HERMES_VALID) | TO(HERMES_INVALID),
};

const char *hermes_state_name(enum hermes_state state)
{
	return (unsigned)state < HERMES_STATE_COUNT ? state_names[state] : "?";
}

bool hermes_can_move(enum hermes_state from, enum hermes_state to)
{
	return (moves[from] & TO(to)) != 0;
}

WITHIN void hermes_move(struct entry *e, enum hermes_state to)
{
	must(hermes_can_move((enum hermes_state)e->state, to));
	e->state = (uint8_t)to;
}

static struct op *front(const struct replica *r, const struct entry *e)
{
	return e->op == OP_NONE ? NULL : &hermes_of(r)->ops[e->op];
}

/* covers: everybody an update needs has acknowledged. */
static bool covers(const struct replica *r, uint8_t acks)
{
	return (hermes_of(r)->write_set & (uint8_t)~acks) == 0;
}

/*
 * gives_way: overtaken, this op's update has not happened, and runs again: its answer says what it
 * found, and a delete's that there was something to delete. A delete has a blind write's version
 * all the same: it wins its share of ties, and no stream of writes holds it up for ever.
 */
static bool gives_way(const struct op *op)
{
	return op_is_rmw(op) || op->type == WIRE_DEL;
}

/* ---- sending --------------------------------------------------------------------------------- */

/* send_inv_of: the key's current update, made for this request. */
static WITHIN void send_inv_of(struct replica *r, const struct entry *e, uint8_t to, uint64_t id,
			       struct request_id request_id, struct actions *a)
{
	struct wire_message *m = replica_send(r, a, to, WIRE_INV);
	/* Our own delete, too: who holds something newer is to say so, not to acknowledge. */
	bool exact = e->state == HERMES_REPLAY ||
		     (e->state == HERMES_WRITE && (e->flags & ENTRY_TOMBSTONE));

	m->flags = e->flags | (exact ? WIRE_REPLAY : 0);
	m->key_bytes = e->key_bytes;
	m->value_bytes = e->value_bytes;
	m->ts = entry_ts(e);
	m->prior = e->base;
	m->id = id;
	m->request_id = request_id;
	m->key = e->blob;
	m->value = entry_value(e);
	r->counters.inv_sent++;
	if ((e->base & BASE_COMBINED) && to != 0)
		combine_send(r, e, a);
}

/* hermes_send_inv: the key's current update, whoever made it: a retransmission is also a replay. */
void hermes_send_inv(struct replica *r, const struct entry *e, uint8_t to, uint64_t id,
		     struct actions *a)
{
	send_inv_of(r, e, to, id, hermes_shard_request_id(r, e), a);
}

static void send_val(struct replica *r, const struct entry *e, struct actions *a)
{
	struct wire_message *m = replica_send(r, a, replica_others(r), WIRE_VAL);

	m->key_bytes = e->key_bytes;
	m->ts = entry_ts(e);
	m->key = e->blob;
	r->counters.val_sent++;
}

/* hermes_no_op_id: for an INV whose ACK nobody waits for. Its number grows, too (tombstone.c). */
uint64_t hermes_no_op_id(struct replica *r)
{
	return ++hermes_of(r)->op_seq << WIRE_OP_BITS | WIRE_OP_NONE;
}

/* hermes_arm_resend: what comes twice while the first waits for its turn only makes nodes slower.
 */
inline void hermes_arm_resend(struct replica *r, struct op *op, uint32_t shift)
{
	uint64_t retransmit_ns = r->config.retransmit_ns;
	uint64_t slow_ns = min_u64(2 * hermes_of(r)->commit_ns, retransmit_ns << SLOW_SHIFT_MAX);

	slow_ns = max_u64(slow_ns, congestion_timeout_ns(r->limits.worst_path));
	/* The queue of a narrow link varies faster than it is measured. */
	if (congestion_is_narrow(r->limits.worst_path.window))
		slow_ns += 2 * r->config.queue_ns;
	timer_arm(r, op, max_u64(retransmit_ns << shift, slow_ns));
}

/* hermes_count_self: this node's own durable copy counts as an acknowledgement once it is on disk.
 */
inline void hermes_count_self(struct replica *r, const struct entry *e, struct op *op)
{
	if (e->persist_seq <= r->durable_seq)
		op->acks |= replica_bit(r->config.node);
	else if (promise_room(r))
		promise_own(r, e->persist_seq, op);
	/* No room: a timer finds it durable. */
}

/*
 * hermes_broadcast: asks every other replica to hold the key's update, made for this request; acks
 * count for `op`.
 */
WITHIN void hermes_broadcast(struct replica *r, const struct entry *e, struct op *op,
			     struct request_id request_id, struct actions *a)
{
	op->target = entry_ts(e);
	op->acks = 0;
	op->newer = false;
	if (r->limits.worst_path.window != 0 && !window_admits(r, op)) {
		op->attempts = 0;
		hermes_arm_resend(r, op, BACKOFF_SHIFT_MAX);
		return;
	}
	hermes_count_self(r, e, op);
	send_inv_of(r, e, replica_others(r), op_id(op), request_id, a);
	op->attempts = 1;
	hermes_arm_resend(r, op, 0);
}

/* ---- finishing an operation ------------------------------------------------------------------ */

/* reply_committed: the update of a started op is on every replica's disk. */
static void reply_committed(struct replica *r, struct op *op, struct actions *a)
{
	uint64_t took_ns =
		min_u64(r->now_ns - op->began_ns, r->config.retransmit_ns << SLOW_SHIFT_MAX);

	hermes_of(r)->commit_ns += took_ns / 8 - hermes_of(r)->commit_ns / 8;
	hermes_of(r)->window.committed_ns = r->now_ns;
	hermes_of(r)->window.committed_began_ns = op->began_ns;
	r->counters.commits++;
	if (op->type == WIRE_TXN)
		return; /* the sequencer answers the requests of its record */
	answer_committed(r, a, op);
	if (op->combined != 0)
		combine_finish(r, op, STATUS_OK);
}

/*
 * The op stays at the front but has no update in flight, so late acknowledgements and local disk
 * completions must no longer match it.
 */
static void stop_replicating(struct replica *r, struct op *op)
{
	if (op->window_place != WINDOW_OUTSIDE)
		window_leave(r, op);
	op->target = (struct op_ts) { 0, 0 };
	timer_disarm(r, op);
}

/* release_front: the front op is done; the key may take the next one. */
static void release_front(struct replica *r, struct entry *e, struct op *op)
{
	timer_disarm(r, op);
	e->op = OP_NONE;
	op_free(r, op);
}

/* ---- starting updates ------------------------------------------------------------------------ */

WITHIN void hermes_replicate(struct replica *r, struct entry *e, struct op *op,
			     struct request_id request_id, struct actions *a)
{
	must(op_ts_compare(op->ts, entry_ts(e)) > 0);
	must_dbg(e->op == op->index);
	digest_on_change(r, e);
	if (previous_is_hot(&hermes_of(r)->previous, e)) {
		previous_on_update(r, e, true);
		previous_on_value(r, e, op->ts);
	}
	if ((e->flags & ENTRY_TOMBSTONE) && !execute_is_release(r, e, op))
		tombstone_note_delete(r, e);
	e->version = op->ts.version;
	e->writer = op->ts.writer;
	op->began_ns = r->now_ns;
	hermes_move(e, HERMES_WRITE);
	replica_persist(r, e, request_id, a);
	hermes_broadcast(r, e, op, request_id, a);
}

WITHIN void hermes_start(struct replica *r, struct entry *e, struct op *op, struct op_ts ts,
			 struct actions *a)
{
	must_dbg(!op_started(op));
	outcome_start(r, op, ts);
	op->ts = ts;
	e->base = e->writer;
	e->outcome = op->link;
	hermes_replicate(r, e, op, (struct request_id) { op->owner, op->request }, a);
}

/* ---- the queue of a key ---------------------------------------------------------------------- */

static void enqueue_first(struct replica *r, struct entry *e, struct op *op)
{
	struct hermes_shard *h = hermes_of(r);
	uint16_t index = op->index;

	if (e->wait == OP_NONE) {
		op->next = e->wait = index;
	} else {
		op->next = h->ops[e->wait].next;
		h->ops[e->wait].next = index;
	}
}

/* Reads go first. They then wait for one update at most, and do not separate the updates. */
static void enqueue(struct replica *r, struct entry *e, struct op *op)
{
	enqueue_first(r, e, op);
	if (op_is_update(op) || !combine_is_supported(r))
		e->wait = op->index;
}

static bool is_this_read(const struct op *op, const struct op *read)
{
	return op->type == WIRE_GET && op->session == read->session && op->request == read->request;
}

/* waits_already: this read is in the queue; a copy of its request would only lengthen it. */
static bool waits_already(const struct replica *r, const struct entry *e, const struct op *read)
{
	const struct hermes_shard *h = hermes_of(r);
	uint32_t index = e->wait;

	if (e->op != OP_NONE && is_this_read(&h->ops[e->op], read))
		return true;
	if (index == OP_NONE)
		return false;
	do {
		index = h->ops[index].next;
		if (is_this_read(&h->ops[index], read))
			return true;
	} while (index != e->wait);
	return false;
}

static void dequeue_to_front(struct replica *r, struct entry *e)
{
	struct hermes_shard *h = hermes_of(r);
	uint16_t index = h->ops[e->wait].next;

	if (index == e->wait)
		e->wait = OP_NONE;
	else
		h->ops[e->wait].next = h->ops[index].next;
	h->ops[index].next = OP_NONE;
	e->op = index;
}

/* If a read is next in a Valid key's queue, it swaps places with the update at the front. */
static struct op *yield_to_read(struct replica *r, struct entry *e, struct op *op)
{
	const struct op *ops = hermes_of(r)->ops;

	if (!op_is_update(op) || e->wait == OP_NONE || op_is_update(&ops[ops[e->wait].next]) ||
	    !combine_is_supported(r))
		return op;
	dequeue_to_front(r, e);
	enqueue_first(r, e, op);
	return front(r, e);
}

static void run_queue(struct replica *r, struct entry *e, struct actions *a)
{
	/* A reply to a read points at the value: no update may start in the same step. */
	bool value_lent = false;

	for (;;) {
		struct op *op;

		if (e->op == OP_NONE) {
			if (e->wait == OP_NONE)
				return;
			dequeue_to_front(r, e);
			if (e->state == HERMES_INVALID)
				hermes_await_valid(r, e, front(r, e));
		}
		op = front(r, e);
		if (e->state != HERMES_VALID || op_started(op))
			return;
		op = yield_to_read(r, e, op);
		if (!actions_room(a) ||
		    (op_is_update(op) && (value_lent || !combine_has_room(a)))) {
			op_ready(r, op);
			return;
		}
		value_lent |= op->type == WIRE_GET;
		if (!execute_op(r, e, op, op_value(r, op), a))
			return;
		release_front(r, e, op);
	}
}

void hermes_run(struct replica *r, struct entry *e, struct actions *a)
{
	if (e->op != OP_NONE || e->wait != OP_NONE)
		run_queue(r, e, a);
}

/* submit_oddly: to a key without an entry, or that somebody is busy with. */
static APART void submit_oddly(struct replica *r, const struct event *ev, struct op *op,
			       struct actions *a)
{
	struct entry *e = ev->entry;

	if (!e) { /* never written: Valid and absent */
		const struct entry absent = entry_absent(ev->message->key, ev->message->key_bytes);

		must(op->type == WIRE_GET || type_deletes(op->type));
		if (!op->retry || !execute_resolve(r, NULL, op, ev->message->value, a))
			execute_read(r, op, &absent, ev->message->value, a);
		op_free(r, op);
		return;
	}
	op->entry = e;
	if (op->type == WIRE_GET && waits_already(r, e, op)) {
		r->counters.duplicate_requests++;
		op_free(r, op);
		return;
	}
	if (op->value_bytes)
		memcpy(op_value(r, op), ev->message->value, op->value_bytes);
	r->counters.reads_queued += op->type == WIRE_GET;
	enqueue(r, e, op);
	hermes_run(r, e, a);
}

void hermes_submit(struct replica *r, const struct event *ev, struct op *op, struct actions *a)
{
	struct entry *e = ev->entry;

	if (!e || e->op != OP_NONE || e->state != HERMES_VALID) {
		submit_oddly(r, ev, op, a);
		return;
	}
	if (op->type >= WIRE_CAS && op->value_bytes != 0) /* it may run again, or later */
		memcpy(op_value(r, op), ev->message->value, op->value_bytes);
	op->entry = e;
	e->op = op->index;
	if (execute_op(r, e, op, ev->message->value, a))
		release_front(r, e, op);
}

/* ---- commit ---------------------------------------------------------------------------------- */

static WITHIN void validate(struct replica *r, struct entry *e)
{
	hermes_move(e, HERMES_VALID);
	e->period = hermes_of(r)->periods.ended;
	hermes_of(r)->generation.validated |= e->flags;
	if (e->base & BASE_COMBINED)
		outcome_commit_combined(r, e);
	if (previous_is_hot(&hermes_of(r)->previous, e))
		previous_on_valid(r, e);
}

void hermes_validate_idle(struct replica *r, struct entry *e)
{
	if (entry_is_pending(e) || sequence_is_key(e->blob, e->key_bytes))
		return; /* some node may lack other parts of the record */
	if (e->state == HERMES_INVALID && e->op == OP_NONE && e->wait == OP_NONE)
		validate(r, e);
}

/*
 * become_valid: the key's update is on every replica's disk. Its front, if started, is answered; an
 * overtaken one has to wait until everybody has seen its own INV: should the answer be lost, its
 * client may ask any of them (S-ONCE).
 */
static enum step_next become_valid(struct replica *r, struct entry *e, struct op *op,
				   bool tell_peers, struct actions *a)
{
	if (e->state == HERMES_TRANS && !covers(r, op->acks)) {
		op->validated = true;
		return op_left(r);
	}
	validate(r, e);
	if (op && op_started(op)) {
		reply_committed(r, op, a);
		release_front(r, e, op);
	} else if (op) {
		stop_replicating(r, op);
	}
	if (tell_peers)
		send_val(r, e, a);
	hermes_run(r, e, a);
	return op_left(r);
}

/*
 * commit_overtaken: the op's update is on every disk, or something newer is. The key stays Invalid
 * and nobody gets a VAL: a read here would be right, but an RMW would miss the newer update.
 */
static enum step_next commit_overtaken(struct replica *r, struct entry *e, struct actions *a)
{
	struct op *op = front(r, e);

	hermes_move(e, HERMES_INVALID);
	if (op_started(op)) {
		reply_committed(r, op, a);
		release_front(r, e, op);
	} else {
		stop_replicating(r, op);
		hermes_await_valid(r, e, op);
	}
	hermes_run(r, e, a);
	return op_left(r);
}

/* hermes_is_held_by_all: every replica holds the op's target durably; no lease is needed to say so.
 */
inline bool hermes_is_held_by_all(const struct replica *r, const struct op *op)
{
	uint8_t missing = hermes_of(r)->write_set & (uint8_t)~op->acks;

	return missing == 0;
}

inline enum step_next hermes_commit(struct replica *r, struct op *op, struct actions *a)
{
	struct entry *e = op->entry;

	must_dbg(e->op == op->index);
	must_dbg(hermes_is_held_by_all(r, op));
	if (e->state == HERMES_TRANS) {
		must(op_started(op));
		must(op_ts_compare(op->ts, entry_ts(e)) < 0);
		/* No VAL; the coordinator of the newer update will validate the key. */
		if (op->validated)
			return become_valid(r, e, op, false, a);
		return commit_overtaken(r, e, a);
	}
	must(e->state == HERMES_WRITE || e->state == HERMES_REPLAY);
	must(op_ts_same(op->target, entry_ts(e)));
	if (e->key_bytes == SEQUENCE_KEY_BYTES && sequence_is_unapplied(r, e)) /* Q-APPLIED */
		return op_left(r);
	if (op->newer)
		return commit_overtaken(r, e, a);
	return become_valid(r, e, op, true, a);
}

inline bool hermes_on_durable(struct replica *r, struct op *op, struct op_ts ts)
{
	/* It has another one now, or none: a key never goes back. */
	if (!op_ts_same(ts, op->target))
		return false;
	op->acks |= replica_bit(r->config.node);
	return hermes_is_held_by_all(r, op);
}

static APART enum step_next on_last_ack(struct replica *r, struct op *op, struct actions *a)
{
	return hermes_commit(r, op, a);
}

/* count_ack: its sender holds the op's target, or something newer. */
static inline enum step_next count_ack(struct replica *r, const struct event *ev, struct op *op,
				       struct actions *a)
{
	/* Whatever the frame claims, it has led to an op that awaits acknowledgements. */
	must_dbg(op->seq != 0);
	must_dbg(op->target.version != 0);
	/* Only a key's front does, for no more than the key holds: that never goes back. */
	must_dbg(op->entry->op == op->index);
	must_dbg(op_ts_compare(op->target, entry_ts(op->entry)) <= 0);
	/* What it has started is what it waits for; else it replays somebody else's. */
	must_dbg(!op_started(op) || op_ts_same(op->ts, op->target));
	/* If this is not the last one, a timer asks for the others. */
	must_dbg(op->armed);
	r->counters.ack_received++;
	op->acks |= replica_bit(ev->header->from);
	return hermes_is_held_by_all(r, op) ? on_last_ack(r, op, a) : STEP_DONE;
}

/* on_odd_ack: not of exactly what this op waits for. */
static APART enum step_next on_odd_ack(struct replica *r, const struct event *ev, struct op *op,
				       struct actions *a)
{
	const struct wire_message *m = ev->message;
	bool ours = op && op->seq != 0 && op->seq == m->id >> WIRE_OP_BITS;
	int order = ours ? op_ts_compare(m->ts, op->target) : -1;

	if (!op)
		reconcile_on_ack(r, ev);
	if (order < 0 || op->target.version == 0) {
		r->counters.ack_unmatched++; /* late, duplicate, or for what a replay replaced */
		return STEP_DONE;
	}
	op->newer |= order > 0;
	return count_ack(r, ev, op, a);
}

enum step_next hermes_on_ack(struct replica *r, const struct event *ev, struct actions *a)
{
	const struct wire_message *m = ev->message;
	uint32_t index = (uint32_t)(m->id & WIRE_OP_NONE);
	struct op *op = index < r->config.ops_max ? &hermes_of(r)->ops[index] : NULL;

	/* No update has version 0; the target of an op has when it is free, or awaits no ACK. */
	if (!op || op->seq != m->id >> WIRE_OP_BITS || m->ts.version == 0 ||
	    !op_ts_same(m->ts, op->target))
		return on_odd_ack(r, ev, op, a);
	return count_ack(r, ev, op, a);
}

/*
 * is_held: what the key holds may be on every replica's disk. Who says so of what is not even on
 * this one's has not heard it from this node.
 */
static inline bool is_held(struct replica *r, const struct entry *e)
{
	bool held = e->persist_seq <= r->durable_seq || !r->member || (e->flags & ENTRY_TOMBSTONE);

	r->counters.contradicted += !held;
	return held;
}

enum step_next hermes_on_val(struct replica *r, const struct event *ev, struct actions *a)
{
	struct entry *e = ev->entry;
	bool same;

	r->counters.val_received++;
	same = e && op_ts_same(ev->message->ts, entry_ts(e));
	/* VAL before its INV, for another update, or for a key already Valid: no effect. */
	if (!same || e->state == HERMES_VALID) {
		r->counters.val_ignored++;
		return STEP_DONE;
	}
	/*
	 * The sender has everybody's durable ACK, ours too; so in Write and Replay our own op is
	 * committed, and in Trans our older one is, since all hold something newer.
	 */
	if (!is_held(r, e))
		return STEP_DONE;
	if (e->state != HERMES_INVALID || e->op != OP_NONE || e->wait != OP_NONE)
		return become_valid(r, e, front(r, e), false, a);
	validate(r, e);
	return STEP_DONE;
}

bool hermes_base_validates(struct replica *r, const struct event *ev, struct actions *a)
{
	const struct wire_message *m = ev->message;
	struct entry *e = ev->entry;
	struct op_ts base = entry_base_ts(m->flags, m->ts.version, m->prior);

	if (m->prior == 0 || e->version != base.version)
		return false;
	if (e->writer != base.writer)
		return false;
	if (!is_held(r, e))
		return false;
	r->counters.base_validated++;
	become_valid(r, e, front(r, e), false, a);
	return e->state != HERMES_TRANS;
}

bool hermes_validate_committed(struct replica *r, struct entry *e, struct actions *a)
{
	become_valid(r, e, front(r, e), false, a);
	return e->state != HERMES_TRANS;
}

/* ---- INV ------------------------------------------------------------------------------------- */

/*
 * abort_update: the front's own RMW was overtaken, or its blind write by an update that excludes
 * it, or what it replayed. It goes on, from the start, when the key is Valid.
 */
static void abort_update(struct replica *r, struct op *op, const struct wire_message *winner)
{
	if (op_started(op) && (!gives_way(op) || (winner->prior & BASE_COMBINED))) {
		op->losses = (uint8_t)min_u32(op->losses + 1u, UINT8_MAX);
		/* Peers may still acknowledge the old INV as superseded. That must not count. */
		op->seq = ++hermes_of(r)->op_seq;
	}
	op->combined = 0;
	r->counters.rmw_aborts += op_started(op);
	op->ts = (struct op_ts) { 0, 0 };
	stop_replicating(r, op);
	hermes_await_valid(r, op->entry, op);
}

/* save_value: a PUT may have to run again after its value was overwritten: keep it. */
static void save_value(struct replica *r, struct op *op)
{
	if (op->type != WIRE_PUT || op->combined != 0) /* queued requests have their own copies */
		return;
	memcpy(op_value(r, op), entry_value(op->entry), op->entry->value_bytes);
}

/* Returns whether a blind write with `ts` would be ordered between an exclusive update and its
 * base. */
static bool splits_exclusive(struct op_ts ts, uint8_t flags, uint64_t version, uint32_t base)
{
	return entry_is_exclusive(flags, base) &&
	       op_ts_compare(ts, entry_base_ts(flags, version, base)) > 0;
}

/* Ends the superseded blind write of an Invalid key's front op with UNKNOWN. */
static void abandon(struct replica *r, struct entry *e, struct actions *a)
{
	combine_finish(r, front(r, e), STATUS_UNKNOWN);
	execute_reply(r, front(r, e), STATUS_UNKNOWN, (struct op_ts) { 0, 0 }, a);
	release_front(r, e, front(r, e));
	hermes_run(r, e, a);
}

/*
 * make_way: what a newer update does to our own op on a key that is not Valid. The answer to an
 * aborted RMW is given only when the newer update is known committed, because it runs again from
 * Valid.
 */
static APART void make_way(struct replica *r, struct entry *e, const struct wire_message *m)
{
	struct op *op = front(r, e);
	bool unbased = entry_is_unbased(m->flags, m->ts.version, m->prior);
	bool excluded = op && splits_exclusive(op->ts, m->flags, m->ts.version, m->prior);

	switch ((enum hermes_state)e->state) {
	case HERMES_WRITE:
		save_value(r, op);
		op->base = e->base;
		op->validated = false;
		if (!gives_way(op) && !unbased && !excluded) {
			hermes_move(e, HERMES_TRANS);
			return;
		}
		hermes_move(e, HERMES_INVALID);
		abort_update(r, op, m);
		return;
	case HERMES_REPLAY:
		must(!op_started(op));
		hermes_move(e, HERMES_INVALID);
		abort_update(r, op, m);
		return;
	case HERMES_TRANS:
		op->validated = false;
		if (!unbased && !excluded)
			return;
		hermes_move(e, HERMES_INVALID);
		abort_update(r, op, m); /* no node has validated a superseded write */
		return;
	case HERMES_VALID:
	case HERMES_INVALID:
	case HERMES_STATE_COUNT:
		return;
	}
}

/* The message has the entry's timestamp, so it must have the same value (H-UNIQUE-TS). */
static void compare_value(struct replica *r, const struct event *ev)
{
	const struct wire_message *m = ev->message;
	const struct entry *e = ev->entry;

	if (e->value_bytes != m->value_bytes || e->flags != (m->flags & ENTRY_FLAGS) ||
	    memcmp(entry_value(e), m->value, m->value_bytes) != 0)
		replica_note_conflict(r, ev->header->from);
}

/* overtake: m's update is newer than the key's. Returns the link to its outcome. */
static uint32_t overtake(struct replica *r, struct entry *e, const struct wire_message *m)
{
	if (e->state == HERMES_VALID)
		hermes_move(e, HERMES_INVALID);
	else
		make_way(r, e, m);
	outcome_settle_by(r, e, m);
	if (m->type == WIRE_INV && outcome_is_anonymous(r, m))
		session_stray(&r->sessions, e->hash, r->now_ns);
	return outcome_note(r, m, e->hash, OUTCOME_SEEN);
}

static APART void note_metadata(struct replica *r, const struct entry *e,
				const struct wire_message *m)
{
	struct deadline d;

	tombstone_on_update(r, e, m);
	if (value_deadline((struct value) { m->value, m->value_bytes, m->flags }, &d))
		deadlines_learn_clock(r, &d);
}

/*
 * install: the key's update is this one now, but for its value: that the caller copies, last of all
 * (install_value).
 */
static inline void install(struct replica *r, struct entry *e, const struct wire_message *m,
			   uint32_t outcome, struct actions *a)
{
	digest_on_change(r, e);
	if (m->flags & (ENTRY_TOMBSTONE | ENTRY_META))
		note_metadata(r, e, m);
	e->version = m->ts.version;
	e->writer = m->ts.writer;
	e->base = m->prior;
	e->period = hermes_of(r)->periods.ended;
	e->outcome = outcome;
	/* Any update may have replaced a tombstone that this node never held (Q-RANK). */
	r->deleted_version = max_u64(r->deleted_version, m->ts.version);
	replica_persist(r, e, m->request_id, a);
}

static inline void install_value(struct replica *r, struct entry *e, const struct wire_message *m)
{
	entry_set_value(e, m->value, m->value_bytes, m->flags & ENTRY_FLAGS);
	if (previous_is_hot(&hermes_of(r)->previous, e))
		previous_on_value(r, e, m->ts);
}

void hermes_adopt_part(struct replica *r, struct entry *e, const struct wire_message *m,
		       struct actions *a)
{
	(void)overtake(r, e, m);
	install(r, e, m, ENTRY_PENDING, a);
	install_value(r, e, m);
}

void hermes_on_copy(struct replica *r, const struct event *ev, struct actions *a)
{
	const struct wire_message *m = ev->message;
	struct entry *e = ev->entry;
	int order = op_ts_compare(m->ts, entry_ts(e));

	if (order < 0)
		return; /* something newer came by itself */
	if (order != 0) {
		install(r, e, m, overtake(r, e, m), a);
		install_value(r, e, m);
	} else {
		compare_value(r, ev);
	}
	/* The donor has it Valid in this very epoch: as good as a VAL. */
	if ((m->flags & WIRE_VALID) && e->state != HERMES_VALID)
		become_valid(r, e, front(r, e), false, a);
}

/*
 * refuses: whether a stale INV is answered with the newer update. An RMW that lost; a replay of
 * what is not the newest; and a blind write below an unbased RMW or concurrent with an exclusive
 * update, which may not know of it: it cannot be said to have happened just before.
 */
static bool refuses(const struct entry *e, const struct wire_message *m)
{
	if (entry_is_unbased(e->flags, e->version, e->base))
		return true;
	if (splits_exclusive(m->ts, e->flags, e->version, e->base))
		return true;
	if (m->flags & WIRE_RMW)
		return true;
	return m->flags & WIRE_REPLAY;
}

/* An ACK that can commit the sequence record waits until its parts are durable (Q-APPLIED). */
static void acknowledge(struct replica *r, const struct event *ev, struct actions *a)
{
	const struct entry *e = ev->entry;
	uint64_t id = ev->message->id;

	if ((id & WIRE_OP_NONE) == WIRE_OP_NONE || !sequence_is_unapplied(r, e)) {
		promise_ack(r, ev->header->from, id, e, e->persist_seq, a);
		return;
	}
	if (!(ev->message->flags & WIRE_REPLAY))
		hermes_of(r)->sequence.invited = ev->message->ts;
	sequence_defer_ack(r, ev->header->from, id);
}

/* adopt: this INV is the key's newest update. */
static APART enum step_next adopt(struct replica *r, const struct event *ev, struct actions *a)
{
	const struct wire_message *m = ev->message;
	const struct manifest *f = manifest_staged(r, m);
	struct entry *e = ev->entry;

	if (e->state == HERMES_VALID && previous_is_hot(&hermes_of(r)->previous, e))
		previous_on_update(r, e, false);
	if (f)
		manifest_log(r, f, a);
	install(r, e, m, overtake(r, e, m), a);
	acknowledge(r, ev, a);
	install_value(r, e, m);
	return op_left(r);
}

/* on_odd_inv: not a write made from what this node holds Valid. It may be an older one. */
static APART enum step_next on_odd_inv(struct replica *r, const struct event *ev, struct actions *a)
{
	const struct wire_message *m = ev->message;
	struct entry *e = ev->entry;
	int order = op_ts_compare(m->ts, entry_ts(e));
	uint64_t note_seq;

	if ((m->flags & WIRE_REPLAY) && reconcile_has_pushed_update(r, ev)) {
		promise_ack(r, ev->header->from, m->id, e, e->persist_seq, a);
		return STEP_DONE;
	}
	if (order != 0 && manifest_is_missing(r, m))
		return STEP_DONE; /* the sender retransmits both */
	if (order > 0 && (m->flags & WIRE_OVERTAKEN))
		return STEP_DONE; /* a tombstone forgotten here may be newer; the sender sends it,
				     too */
	if (order > 0)
		return adopt(r, ev, a);
	if (order == 0)
		compare_value(r, ev);
	if (order == 0 && e->state == HERMES_TRANS && m->prior == 0 &&
	    entry_is_exclusive(e->flags, e->base)) {
		/* Without the base, the sender rejects our superseded write forever. */
		hermes_move(e, HERMES_INVALID);
		abandon(r, e, a);
		return op_left(r);
	}
	if (order == 0) {
		/*
		 * A duplicate, or somebody replays it: acknowledge, change nothing. Except for our
		 * own RMW or delete under way: while we say nothing, only we can commit it, and an
		 * abort is final.
		 */
		if (e->state == HERMES_WRITE && gives_way(front(r, e)))
			return STEP_DONE;
		acknowledge(r, ev, a);
		/* No replay can finish in a read-only view, but this update is committed. */
		if (r->view.read_only && e->state == HERMES_VALID)
			send_val(r, e, a);
		return STEP_DONE;
	}
	r->counters.inv_stale++;
	if (entry_is_pending(e)) /* Q-WHOLE: the record tells the sender what it has lost to */
		return STEP_DONE;
	if (refuses(e, m)) {
		/*
		 * An RMW that lost, or a replay of what is not the newest: tell the sender what
		 * beat it (the NACK of 3.6 and of 3.11).
		 */
		r->counters.inv_refused++;
		hermes_send_inv(r, e, replica_bit(ev->header->from), hermes_no_op_id(r), a);
		return STEP_DONE;
	}
	/*
	 * Stale: acknowledged because we hold something newer, which the lower write may precede.
	 * But not before that something is durable, or both could be lost (3.11).
	 */
	note_seq = outcome_note_stale(r, m, e->hash, a);
	promise_ack(r, ev->header->from, m->id, e, max_u64(e->persist_seq, note_seq), a);
	return STEP_DONE;
}

static APART enum step_next on_hot_inv(struct replica *r, const struct event *ev, uint32_t outcome,
				       struct actions *a)
{
	struct entry *e = ev->entry;

	previous_on_update(r, e, false);
	hermes_move(e, HERMES_INVALID);
	install(r, e, ev->message, outcome, a);
	promise_ack(r, ev->header->from, ev->message->id, e, e->persist_seq, a);
	install_value(r, e, ev->message);
	return STEP_DONE;
}

WITHIN enum step_next hermes_on_inv(struct replica *r, const struct event *ev, struct actions *a)
{
	const struct wire_message *m = ev->message;
	struct entry *e = ev->entry;
	uint32_t outcome = 0;

	r->counters.inv_received++;
	if (e->state == HERMES_VALID && !(m->flags & WIRE_OVERTAKEN))
		outcome = outcome_succeed(r, e, m);
	if (outcome == 0)
		return on_odd_inv(r, ev, a);
	if (previous_is_hot(&hermes_of(r)->previous, e))
		return on_hot_inv(r, ev, outcome, a);
	hermes_move(e, HERMES_INVALID);
	install(r, e, m, outcome, a);
	promise_ack(r, ev->header->from, m->id, e, e->persist_seq, a);
	entry_set_value(e, m->value, m->value_bytes, m->flags & ENTRY_FLAGS);
	return STEP_DONE; /* an INV for a Valid key comes only when nothing is left to do */
}

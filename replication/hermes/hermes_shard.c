/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A shard with engine Hermes: hands on what comes in: views and HELLOs to view.c, clients to
 * request.c, the bulk copy to join.c, everything about keys to hermes.c.
 */
#include "replication/hermes/hermes_shard.h"

#include "replication/core/space/prune.h"
#include "replication/core/value_meta.h"
#include "replication/hermes/hermes_priv.h"

/* ---- memory ---------------------------------------------------------------------------------- */

static uint64_t layout(const struct replica_config *c, uint8_t *base, struct hermes_shard **ret_h,
		       void **ret_sessions)
{
	uint64_t offset = 0;
	struct hermes_shard *h = replica_carve(base, &offset, sizeof(*h));
	struct op *ops = replica_carve(base, &offset, c->ops_max * sizeof(struct op));
	uint8_t *values = replica_carve(base, &offset, (uint64_t)c->ops_max * FIELD_BYTES_MAX);
	struct held *held = replica_carve(base, &offset, c->held_max * sizeof(struct held));
	uint32_t *ready = replica_carve(base, &offset, c->ops_max * sizeof(uint32_t));
	void *manifests = replica_carve(base, &offset, manifest_size(c));
	struct reconcile_pass *pass =
		c->reconcile ? replica_carve(base, &offset, sizeof(*pass)) : NULL;
	uint32_t buckets = c->reconcile ? digest_buckets_for(c->keys_max) : 0;
	uint64_t *sums = replica_carve(base, &offset, buckets * sizeof(*sums));
	uint8_t *flags = replica_carve(base, &offset, buckets);
	uint32_t slots = previous_slot_count(c->ops_max);
	const struct entry **hot = replica_carve(base, &offset, slots * sizeof(void *));
	struct previous_slot *previous = replica_carve(base, &offset, slots * sizeof(*previous));

	must(c->retransmit_ns >= TICKS_PER_RETRANSMIT);
	must(c->replay_ns <= c->retransmit_ns << BACKOFF_SHIFT_MAX >> 1);
	*ret_sessions = replica_carve(base, &offset,
				      session_table_size(replica_clients(c), c->session_window));
	if (h) {
		memset(h, 0, sizeof(*h));
		h->ops = ops;
		h->values = values;
		h->held = held;
		h->held_mask = c->held_max - 1;
		h->ready = ready;
		manifest_init(&h->manifests, manifests, c);
		previous_init(&h->previous, hot, previous, slots);
		h->reconcile.pass = pass;
		h->digest = (struct digest) { .buckets = buckets, .sums = sums, .flags = flags };
	}
	*ret_h = h;
	return offset;
}

uint64_t hermes_shard_size(const struct replica_config *config)
{
	struct hermes_shard *h;
	void *sessions;

	return layout(config, NULL, &h, &sessions);
}

struct replica *hermes_shard_init(void *mem, const struct replica_config *config)
{
	struct hermes_shard *h;
	struct replica *r;
	void *sessions;

	layout(config, mem, &h, &sessions);
	r = &h->common;
	replica_begin(r, config, sessions);
	timer_init(r);
	op_init(r);
	view_start(r);
	return r;
}

/* ---- peers ----------------------------------------------------------------------------------- */

typedef void handler(struct replica *r, const struct event *ev, struct actions *a);

/* Beside INV, ACK and VAL, which take knows by name: they are most of what comes. */
static handler *const handlers[] = {
	[WIRE_FETCH] = join_on_fetch,
	[WIRE_COPY] = join_on_copy,
	[WIRE_COPY_SESSION] = join_on_copy_session,
	[WIRE_COPIED] = join_on_copied,
	[WIRE_DIGEST] = reconcile_on_digest,
	[WIRE_MANIFEST] = manifest_on_message,
	[WIRE_COMPARE] = compare_on_message,
};

/* on_awaited_inv: readers and the next update first: they have waited for the version it names. */
static APART enum step_next on_awaited_inv(struct replica *r, const struct event *ev,
					   struct actions *a)
{
	struct hermes_shard *h = hermes_of(r);

	if (h->ready_head != h->ready_tail) {
		op_resume(r, h->ready_tail, a);
		return STEP_SAME;
	}
	return hermes_base_validates(r, ev, a) ? STEP_SAME : hermes_on_inv(r, ev, a);
}

static inline enum step_next on_inv(struct replica *r, const struct event *ev, struct actions *a)
{
	if (tombstone_is_late(r, ev)) {
		r->counters.inv_stale++;
		return STEP_DONE;
	}
	if (ev->entry->state == HERMES_VALID && op_left(r) == STEP_DONE)
		return hermes_on_inv(r, ev, a);
	return on_awaited_inv(r, ev, a);
}

static APART enum step_next on_copying(struct replica *r, const struct event *ev, struct actions *a)
{
	enum wire_type type = ev->message->type;

	/* wire_message_decode lets no other type through in a peer frame. */
	must(type < ARRAY_LEN(handlers) && handlers[type]);
	handlers[type](r, ev, a);
	return op_left(r);
}

/* take: a message of a frame that counts. */
static WITHIN enum step_next take(struct replica *r, const struct event *ev, struct actions *a)
{
	enum wire_type type = ev->message->type;

	r->peers[ev->header->from].heard_ns = r->now_ns;
	if (type == WIRE_ACK)
		return hermes_on_ack(r, ev, a);
	if (type == WIRE_INV)
		return on_inv(r, ev, a);
	if (type == WIRE_VAL)
		return hermes_on_val(r, ev, a);
	return on_copying(r, ev, a);
}

/*
 * take_anonymous: adopts an update without its request ID. This node then reports earlier requests
 * for the key as possibly executed, instead of executing their retries (S-ONCE).
 */
static enum step_next take_anonymous(struct replica *r, const struct event *ev, struct actions *a)
{
	struct wire_message m = *ev->message;
	struct event anonymous = *ev;

	m.request_id = (struct request_id) { 0, 0 };
	anonymous.message = &m;
	return on_inv(r, &anonymous, a);
}

/* examine: may this message be taken, and if not, why? */
static APART enum step_next examine(struct replica *r, const struct event *ev, struct actions *a)
{
	const struct wire_header *header = ev->header;

	must(header->from < r->config.node_count && header->from != r->config.node);
	if (header->cluster != r->config.cluster) {
		r->counters.foreign_cluster++;
		return STEP_DONE;
	}
	if (r->failed)
		return STEP_DONE;
	if (ev->message->type == WIRE_HELLO) {
		view_on_hello(r, ev);
		return view_dismissing(r) ? STEP_TICK : STEP_DONE;
	}
	if (ev->message->type == WIRE_CLOCKS) {
		deadlines_on_clocks(r, ev, r->view.epoch);
		return STEP_DONE;
	}
	if ((hermes_of(r)->closed && join_guards(r, ev, a)) || !view_accepts(r, ev))
		return STEP_DONE;
	return reconcile_reveals_gap(r, ev) ? take_anonymous(r, ev, a) : take(r, ev, a);
}

/* is_usual: nearly all frames between members are: examine would find nothing wrong. */
static inline bool is_usual(const struct replica *r, const struct wire_header *header)
{
	const struct hermes_shard *h = hermes_of(r);

	return header->cluster == r->config.cluster && header->epoch == h->usual_epoch &&
	       header->from_incarnation == h->usual_from[header->from] &&
	       header->to_incarnation == r->config.incarnation && !r->failed;
}

static inline enum step_next on_peer(struct replica *r, const struct event *ev, struct actions *a)
{
	if (is_usual(r, ev->header) && ev->message->type <= WIRE_VAL)
		return take(r, ev, a);
	return examine(r, ev, a);
}

/* ---- one event ------------------------------------------------------------------------------- */

static uint64_t generation_deadline_ns(const struct replica *r)
{
	const struct generation *g = &hermes_of(r)->generation;

	return g->persist_seq != 0 && g->persist_seq <= r->durable_seq ? 0 : g->due_ns;
}

static void on_tick(struct replica *r, uint64_t ready_limit, struct actions *a)
{
	replica_turn(r);
	if (reconcile_is_running(&hermes_of(r)->reconcile) && reconcile_tick(r, a))
		return;
	timer_turn(r, a);
	window_tick(r, a);
	if (generation_deadline_ns(r) <= r->now_ns)
		generation_tick(r, a);
	view_send_hellos(r, a);
	op_resume(r, ready_limit, a);
	join_tick(r, a);
}

/* after_tick: what is left to do when all that waited for it has been said. */
static enum step_next after_tick(struct replica *r, struct actions *a)
{
	return timer_due(r) ? STEP_TICK : walk_begin_tick(r, a);
}

/* on_other: what comes less often than messages and news from the disk. */
static APART enum step_next on_other(struct replica *r, const struct event *event,
				     struct actions *actions)
{
	struct hermes_shard *h = hermes_of(r);
	uint64_t ready_limit = h->ready_tail;

	if (event->kind == EVENT_SEQUENCE)
		return sequence_on(r, event, actions);
	must(op_left(r) == STEP_DONE || event->kind == EVENT_TICK);
	switch (event->kind) {
	case EVENT_TICK:
		on_tick(r, ready_limit, actions);
		break;
	case EVENT_VIEW:
		view_install(r, event->view);
		break;
	case EVENT_LEASE:
		view_lease(r, event);
		break;
	case EVENT_WALK:
		walk_on_entries(r, event, actions);
		break;
	case EVENT_ASSURE:
		tombstone_assure(r, event, actions);
		break;
	case EVENT_EXPIRE:
		expiry_on(r, event, actions);
		break;
	case EVENT_PEER:
	case EVENT_REQUEST:
	case EVENT_DURABLE:
	case EVENT_RAFT:
	case EVENT_APPLY:
	case EVENT_SEQUENCE:
		break; /* of the other engine, or not for this function */
	}
	if (h->view_change_pending) {
		view_dismiss(r, actions);
		h->view_change_pending = view_dismissing(r) || (h->join.guard & GUARD_RESET) != 0;
	}
	if (promise_keep(r, actions) != STEP_DONE || op_left(r) != STEP_DONE ||
	    h->view_change_pending)
		return STEP_TICK;
	if (event->kind == EVENT_WALK)
		return walk_next_step(r, actions);
	return event->kind == EVENT_TICK ? after_tick(r, actions) : STEP_DONE;
}

/* on_doubtful: a request while it is not known how much the ways to the others carry. */
static APART enum step_next on_doubtful(struct replica *r, const struct event *event,
					struct actions *actions)
{
	return replica_in_doubt(r, event->message) ? STEP_DONE : request_on(r, event, actions);
}

static APART enum step_next on_durable(struct replica *r, const struct event *event,
				       struct actions *actions)
{
	must(event->durable_seq >= r->durable_seq);
	r->durable_seq = event->durable_seq;
	return promise_keep(r, actions);
}

/*
 * Promises become due by news from the disk alone, and what a step leaves undone the ticks after it
 * do, before anything else comes. So most events need not look for either.
 */
enum step_next hermes_shard_step(struct replica *r, const struct event *event,
				 struct actions *actions)
{
	uint64_t now_ns = event->now_ns;

	must(now_ns >= r->now_ns);
	actions->count = 0;
	r->now_ns = now_ns;
	r->persist_next = event->persist_seq_next;
	if (event->kind == EVENT_PEER)
		return on_peer(r, event, actions);
	if (op_left(r) == STEP_DONE && event->kind == EVENT_DURABLE)
		return on_durable(r, event, actions);
	if (op_left(r) != STEP_DONE || event->kind != EVENT_REQUEST)
		return on_other(r, event, actions);
	if (r->limits.sure_bytes != r->limits.carry_bytes)
		return on_doubtful(r, event, actions);
	return request_on(r, event, actions);
}

uint64_t hermes_shard_deadline_ns(const struct replica *r)
{
	uint64_t deadline = min_u64(join_deadline_ns(r), timer_deadline_ns(r));

	if (walk_is_due(r) || window_is_due(r))
		return 0;
	deadline = min_u64(deadline, generation_deadline_ns(r));
	if (reconcile_is_running(&hermes_of(r)->reconcile))
		deadline = min_u64(deadline, reconcile_deadline_ns(r));
	for (uint8_t n = 0; n < r->config.node_count; n++)
		if (n != r->config.node)
			deadline = min_u64(deadline, r->peers[n].hello_ns);
	return deadline;
}

/* ---- what others may ask --------------------------------------------------------------------- */

bool hermes_shard_can_hold(const struct replica *r)
{
	return promise_room(r);
}

uint32_t hermes_shard_ops(const struct replica *r)
{
	return hermes_of(r)->ops_open;
}

bool hermes_shard_next_rmw(const struct replica *r, uint32_t *cursor, struct wire_message *ret)
{
	while (hermes_of(r)->ops_open != 0 && *cursor < r->config.ops_max) {
		const struct op *op = &hermes_of(r)->ops[(*cursor)++];

		if (op->seq == 0 || op->type < WIRE_CAS || op->type == WIRE_TXN || !op->entry)
			continue;
		*ret = op_request(op, op_value(r, op));
		ret->key = op->entry->blob;
		ret->key_bytes = op->entry->key_bytes;
		return true;
	}
	return false;
}

void hermes_shard_check(const struct replica *r)
{
	const struct hermes_shard *h = hermes_of(r);

	must(h->held_tail - h->held_head <= r->config.held_max);
	op_check(r);
	timer_check(r);
}

bool hermes_shard_proven(const struct replica *r, const struct entry *e)
{
	return !join_unproven(r, e);
}

bool hermes_shard_joined(const struct replica *r)
{
	const struct join *j = &hermes_of(r)->join;

	return j->done && !hermes_of(r)->generation.incomplete && j->persist_seq <= r->durable_seq;
}

bool hermes_shard_settled(const struct replica *r)
{
	const struct join *j = &hermes_of(r)->join;

	return (j->active || j->done) && (j->guard == 0 || j->pruned);
}

void hermes_shard_status(const struct replica *r, struct replica_status *s)
{
	s->joined = hermes_shard_joined(r);
	s->retired = hermes_of(r)->retired;
	s->unverified = hermes_of(r)->reconcile.unverified;
	s->holders = r->view.members;
}

enum judgement hermes_shard_judge(struct replica *r, struct session *s,
				  const struct wire_message *m)
{
	struct session_outcome *o;
	enum session_verdict verdict = session_check(&r->sessions, s, m->id, &o);

	if (verdict != SESSION_NEW && verdict != SESSION_KNOWN)
		return verdict == SESSION_DONE ? JUDGED_ANSWERED : JUDGED_DROPPED;
	return replica_is_first_asked(r, m) || view_gone(r, m->prior) ? JUDGED_NEWS : JUDGED_WAITS;
}

/* Visits the body, if any, that the operation may still write. */
static bool visit_body(const struct replica *r, const struct op *op, body_visitor *visit,
		       void *context)
{
	struct wire_message m = op_request(op, op_value(r, op));
	struct reference own;

	return op->seq != 0 && op->meta != 0 &&
	       reference_decode(m.value + edit_written_at(&m), &own) && visit(own.name, context);
}

bool hermes_shard_visit_bodies(const struct replica *r, body_visitor *visit, void *context)
{
	const struct hermes_shard *h = hermes_of(r);
	uint32_t left = h->ops_open;

	for (uint32_t i = 0; left > 0; i++) {
		if (visit_body(r, &h->ops[i], visit, context))
			return true;
		left -= h->ops[i].seq != 0;
	}
	return false;
}

/* attempts_in: how often an update was sent when it is older than that; see arm_backoff. */
static uint32_t attempts_in(const struct replica *r, uint64_t older_ns)
{
	uint32_t attempts = 2;
	uint64_t age_ns = r->config.retransmit_ns;

	for (; age_ns < older_ns && attempts < UINT8_MAX; attempts++)
		age_ns += r->config.retransmit_ns << min_u64(attempts - 1, BACKOFF_SHIFT_MAX);
	return attempts;
}

/* Returns the peers that have not acknowledged an update within older_ns. */
static uint8_t overdue_peers(struct replica *r, uint64_t older_ns)
{
	struct hermes_shard *h = hermes_of(r);
	uint8_t nobody = replica_bit(r->config.node) | replica_bit(PEER_NOBODY);
	uint32_t attempts, left = h->ops_open;

	if (reconcile_is_running(&h->reconcile) && reconcile_stuck(r, older_ns) != 0)
		return reconcile_stuck(r, older_ns);
	/* Nothing was sent again since: nothing has grown old. */
	if (h->stuck == 0 && r->counters.retransmits == h->stuck_seen)
		return 0;
	attempts = attempts_in(r, older_ns);
	h->stuck_seen = r->counters.retransmits;
	h->stuck = 0;
	for (uint32_t i = 0; i < r->config.ops_max && left > 0; i++) {
		const struct op *op = &h->ops[i];

		if (op->seq == 0)
			continue;
		left--;
		if (op->target.version != 0 && op->attempts >= attempts)
			h->stuck |= h->write_set & (uint8_t) ~(op->acks | nobody);
	}
	return h->stuck;
}

/*
 * A silent peer blocks this shard without leaving an update open, because new updates are refused
 * and reconciliation cannot start. The view service may still reach that peer on another UDP port.
 */
uint8_t hermes_shard_stuck(struct replica *r, uint64_t older_ns)
{
	uint8_t stuck = overdue_peers(r, older_ns) & (uint8_t)~prune_awaited_shadows(r);

	/*
	 * No update commits in a read-only view, so a shadow delays none. If its store is full, it
	 * can accept them only after its join has removed obsolete keys, and an exclusion would
	 * restart that join.
	 */
	if (r->view.read_only)
		stuck &= (uint8_t)~r->view.shadows;
	for (uint8_t n = 0; n < r->config.node_count && !r->failed; n++)
		if ((replica_others(r) & replica_bit(n)) && !peer_is_heard(r, &r->peers[n]))
			stuck |= replica_bit(n);
	return stuck;
}

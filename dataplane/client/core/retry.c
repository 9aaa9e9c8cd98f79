/* SPDX-License-Identifier: Apache-2.0 */
/*
 * retry.c: where an operation goes when its server does not answer, cannot, or has restarted, so
 * that every update takes effect at most once (S-ONCE), and what answers mean then.
 *
 * An update's first attempt goes to its home, and stays there while the home answers others, or
 * OPENs sent to find out whether it lives, for up to half of the operation's time. What may have
 * been executed is never sent as something new: it keeps its request id, and is sent with `prior`,
 * the writer word of the home's incarnation. A node asked with it looks into what all replicas
 * remember, and executes the update only once the prior one can no longer; until then it says WAIT.
 *
 * Who may execute it, beyond the home: one node, the retrier. The rules:
 *  1. prior stays that of the first attempt for ever. Every later one runs under RMW rules, and two
 *     RMWs of one request cannot both commit; a blind first attempt is what others must wait out.
 *  2. Another retrier is chosen only when every request sent to the present one was answered with
 *     WAIT or a refusal, or when it said UNKNOWN: that it does not go on with it. A silent retrier
 *     is asked again, also after it restarted: its new incarnation takes part only where the old
 *     one no longer can. So is the home, in turn with it, while its session lives: it remembers
 *     what it did. With Raft, whose log executes a request once, a dead retrier is left too.
 *  3. OK is taken from whoever says it. That nothing happened (CONFLICT, NOT_FOUND..) is taken
 *     from the home only if nobody was asked after it, and from the retrier only if it was the
 *     only one: a late copy of the request must find a node that remembers its answer. Otherwise
 *     such an answer leaves the outcome UNKNOWN.
 *  4. OPENED reports whether a node can have forgotten a request (marks.h). One that lost the
 * session of a first attempt may still know that the request never was there, and gets it again. If
 * it cannot, nobody can while it lives: EVICTED. So it is when all that were asked elsewhere have
 *     forgotten too much.
 *  5. A server whose memory of this client may have a hole where the request is (struct
 * server_session, first, known_from and is_sure) is not asked: an OPEN that travelled long may have
 * made its session anew. Reads have no such worries: they go to the next server under the same
 * request id.
 */
#include "dataplane/client/core/core_priv.h"
#include "replication/core/txn/program.h"

#define AVOID_FACTOR	 8u  /* in failover_ns: how long new operations avoid a silent server */
#define TURNS_MAX	 16u /* times a retrier may say WAIT before another one is asked */
#define TURNS_REFUSED	 4u  /* so much counts NOT_SERVING */
#define COUNT_MAX	 UINT16_MAX
#define PAUSES_MAX	 4u	   /* after BUSY; the last is 8 times as long as the first */
#define LOCKED_NS	 250000ull /* first pause after a lock has refused the request */
#define LOCKED_DOUBLINGS 3u
#define LOCKED_BYTE_NS	 20u /* added for each byte of a large value, which must be sent again */

bool retry_can_move(const struct client_core *c, const struct op *op)
{
	uint32_t used = ((1u << c->config.server_count) - 1) & ~(uint32_t)c->config.servers_unused;

	return c->config.failover_ns != 0 && op->any && (used & (used - 1)) != 0;
}

static bool is_usable(const struct client_core *c, uint32_t server)
{
	return (c->config.servers_unused & server_bit(server)) == 0;
}

/* remembers: rule 5. */
static bool remembers(const struct server_session *ss, const struct op *op)
{
	if (ss->first == 0 || op->id < ss->first)
		return true;
	return ss->state == SESSION_OPEN && (op->id >= ss->known_from || ss->is_sure);
}

/* server_after: the next usable server after this one that is not in `without`, or SERVER_NONE. */
static uint8_t server_after(const struct client_core *c, uint32_t server, uint16_t without)
{
	for (uint32_t i = 1; i <= c->config.server_count; i++) {
		uint32_t s = (server + i) % c->config.server_count;

		if (is_usable(c, s) && (without & server_bit(s)) == 0)
			return (uint8_t)s;
	}
	return SERVER_NONE;
}

/* retrier_after: likewise, among those that may be asked to retry op; silent ones come last. */
static uint8_t retrier_after(const struct client_core *c, const struct op *op, uint32_t server,
			     uint16_t without)
{
	uint16_t silent = 0;
	uint8_t s;

	for (uint32_t i = 0; i < c->config.server_count; i++) {
		const struct server_session *ss = &c->sessions[op_session_at(c, op, i)];

		if (!remembers(ss, op))
			without |= server_bit(i);
		if (ss->avoid_ns != 0)
			silent |= server_bit(i);
	}
	s = server_after(c, server, without | silent);
	return s != SERVER_NONE ? s : server_after(c, server, without);
}

static void avoid(struct client_core *c, struct server_session *ss)
{
	paths_on_failure(c, ss->server);
	if (ss->avoid_ns == 0)
		ss->avoid_ns = c->now_ns + AVOID_FACTOR * c->config.failover_ns;
}

/* Whether a silent one is back an OPEN finds out, no operation: they would hold up the window. */
uint8_t retry_begins_at(struct client_core *c, uint8_t first, uint32_t shard)
{
	uint32_t server = first;

	if (c->config.failover_ns == 0)
		return first;
	for (uint32_t i = 0; i < c->config.server_count; i++) {
		struct server_session *ss = &c->sessions[server * c->shards_max + shard];

		if (is_usable(c, server) && ss->avoid_ns == 0)
			return (uint8_t)server;
		if (is_usable(c, server) && c->now_ns >= ss->avoid_ns) {
			ss->avoid_ns = c->now_ns + AVOID_FACTOR * c->config.failover_ns;
			session_ping(c, ss);
		}
		server = (server + 1) % c->config.server_count;
	}
	return first;
}

/* A large value takes time to upload, and would have to be sent again. */
uint64_t retry_patience_ns(const struct client_core *c, const struct op *op)
{
	if (!op->to_leader || op->refused != 0 || op->prior != 0 || (op->flags & WIRE_META))
		return c->config.failover_ns;
	return route_leader_patience_ns(c, c->sessions[op->session].server);
}

static uint64_t failover_ns(const struct client_core *c, const struct op *op)
{
	return c->config.failover_ns ? retry_patience_ns(c, op) : op->deadline_ns;
}

/* visit: the operation is to be sent in this session. */
static void visit(struct client_core *c, struct op *op, uint32_t session)
{
	if (session != op->session && op->prior == 0)
		op->attempts = 0;
	op_move(c, op, op->id ? OP_RESEND : OP_WAITING, session);
	op_arm(c, op, op_again_at(c, op, failover_ns(c, op)));
	if (op->state == OP_WAITING && op_is_update(op))
		marks_on_update(c, op_session(c, op));
	session_wake(c, op_session(c, op));
}

/* elsewhere: to the next server that has not refused; false: all have. */
static bool elsewhere(struct client_core *c, struct op *op)
{
	uint32_t server = op->session / c->shards_max;
	uint8_t next;

	paths_on_failure(c, (uint8_t)server);
	op->refused |= server_bit(server);
	next = server_after(c, server, op->refused);
	if (next == SERVER_NONE && !op->told) {
		op->refused = 0; /* nobody answered: round again, until the deadline */
		next = server_after(c, server, 0);
	}
	if (next == SERVER_NONE)
		return false;
	op->silent_ns = op_again_at(c, op, c->config.failover_ns);
	visit(c, op, op_session_at(c, op, next));
	return true;
}

/* start_over: no server can have executed it. It becomes new, and gets another request id. */
static void start_over(struct client_core *c, struct op *op, enum op_state state)
{
	op_move(c, op, state, op->session);
	if (op->id)
		op_forget_id(c, op);
	op->prior = 0;
	op->home = op->retrier = SERVER_NONE;
	op->asked = 0;
	op->copies = op->answers = 0;
	op->turns = 0;
}

/*
 * take_pause: the server has too much to do. Who asked at the same time does not ask again at the
 * same time. false: it was asked often enough, or there is no time left.
 */
static bool take_pause(struct client_core *c, struct op *op)
{
	uint64_t queued_ns = op->poll ? 0 : op->hold_ms * 1000000ull;
	uint64_t most_ns = (c->config.retransmit_ns << op->pauses) + queued_ns;
	uint64_t wait_ns = most_ns - core_random(c) % (most_ns / 2 + 1);

	if (op->pauses == PAUSES_MAX ||
	    wait_ns >= op->deadline_ns - min_u64(c->now_ns, op->deadline_ns))
		return false;
	op->pauses++;
	c->counters.pauses++;
	if (op->body)
		body_end(c, op); /* a second answer: the value of the first was on its way */
	start_over(c, op, OP_PAUSED);
	op_arm(c, op, c->now_ns + wait_ns);
	return true;
}

/* The last retry needs time for its response, or the update would end as UNKNOWN. */
bool retry_locked(struct client_core *c, struct op *op)
{
	uint64_t wait_ns = min_u64(LOCKED_NS << op->lock_waits, 2 * c->config.retransmit_ns);

	wait_ns -= core_random(c) % (wait_ns / 2);
	wait_ns += op_is_update(op) ? (uint64_t)op->body_bytes * LOCKED_BYTE_NS : 0;
	if (op_again_at(c, op, wait_ns + c->config.retransmit_ns) == op->deadline_ns)
		return false;
	if (op->lock_waits < LOCKED_DOUBLINGS)
		op->lock_waits++;
	op->denied = op->told = op->rejected = false;
	op->refused = 0;
	if (op->body)
		body_end(c, op);
	start_over(c, op, OP_PAUSED);
	op_arm(c, op, c->now_ns + wait_ns);
	return true;
}

/* ---- updates that may have been executed ---- */

static void retry_begin(struct client_core *c, struct op *op, uint32_t incarnation, uint8_t retrier)
{
	op->prior = writer_make(c->sessions[op_session_at(c, op, op->home)].node, incarnation);
	paths_on_failure(c, op->home);
	op->forgotten = false;
	op->retrier = retrier;
	op->copies = op->answers = 0;
	op->turns = 0;
	op->unknown_at = 0;
	c->counters.retries++;
}

/*
 * Rule 2. A program may also leave a retrier that has not answered every copy, because only the
 * sequencer can run it, and does so at most once (Q-ONCE, G-ONCE).
 */
static bool retrier_free(const struct op *op)
{
	if (op->type == WIRE_TXN && op->turns >= TURNS_MAX)
		return true;
	return op->copies != COUNT_MAX && op->answers >= op->copies;
}

/* home_lives: the home is still the one that got the first attempt, and may be asked about it. */
static bool home_lives(const struct client_core *c, const struct op *op)
{
	const struct server_session *ss = &c->sessions[op_session_at(c, op, op->home)];

	return (op->asked & server_bit(op->home)) != 0 &&
	       writer_make(ss->node, ss->incarnation) == op->prior;
}

/* A home that has restarted is not asked in turn, but a program may need it as the sequencer. */
static void retrier_change(struct client_core *c, struct op *op)
{
	bool skips_home = op->home != op->retrier && (op->type != WIRE_TXN || home_lives(c, op));
	uint16_t home_bit = skips_home ? op->asked & server_bit(op->home) : 0;
	uint8_t next = retrier_after(c, op, op->retrier, home_bit);

	if (next == SERVER_NONE || next == op->retrier)
		return;
	op->scattered |= op->copies > 0;
	op->retrier = next;
	op->copies = op->answers = 0;
	op->turns = 0;
}

/* Any server may be the sequencer, even one that was silent. The present retrier may be dead. */
static void seek_sequencer(struct client_core *c, struct op *op)
{
	if (op->turns < TURNS_MAX)
		op->turns += TURNS_REFUSED;
	for (uint32_t server = 0; server < c->config.server_count; server++) {
		struct server_session *ss = &c->sessions[op_session_at(c, op, server)];

		if (ss->avoid_ns != 0 && is_usable(c, server))
			session_ping(c, ss);
	}
}

/*
 * A Raft node holds a request without a response during an election. Leaving it then would turn a
 * negative result into UNKNOWN (rule 3), so it counts as dead only if it also ignores OPENs.
 */
static void leave_dead_retrier(struct client_core *c, struct op *op)
{
	struct server_session *ss = &c->sessions[op_session_at(c, op, op->retrier)];

	if (!(ss->knows & WIRE_KNOWS_SHARD_TXN) || op->copies <= op->answers)
		return;
	session_ping(c, ss);
	if (ss->ping_ns != 0 && c->now_ns >= ss->ping_ns + c->config.failover_ns) {
		avoid(c, ss);
		retrier_change(c, op);
	}
}

/* retry_again: the home and the retrier in turn. */
static void retry_again(struct client_core *c, struct op *op)
{
	bool home = op->home != op->retrier && home_lives(c, op);
	bool unsent = op->state == OP_RESEND && op->session / c->shards_max == op->retrier;

	if (op->denied && c->now_ns >= op->silent_ns) {
		op_give_up(c, op);
		return;
	}
	if (op->type == WIRE_TXN && retry_can_move(c, op))
		seek_sequencer(c, op);
	if (retry_can_move(c, op) && retrier_free(op) && (op->turns >= TURNS_MAX || unsent))
		retrier_change(c, op);
	else if (retry_can_move(c, op) && op->type != WIRE_TXN)
		leave_dead_retrier(c, op);
	if (home && op->session / c->shards_max != op->home)
		visit(c, op, op_session_at(c, op, op->home));
	else
		visit(c, op, op_session_at(c, op, op->retrier));
}

/* Starts to ask another node, in turn with the home. Returns false if there is none. */
static bool leave_home(struct client_core *c, struct op *op)
{
	const struct server_session *ss = op_session(c, op);
	uint8_t retrier = retrier_after(c, op, op->home, server_bit(op->home));

	if (retrier == SERVER_NONE)
		return false;
	retry_begin(c, op, op->forgotten ? ss->newest_incarnation : ss->incarnation, retrier);
	visit(c, op, op_session_at(c, op, retrier));
	return true;
}

/*
 * home_silent: the first attempt has no answer: ask somebody else. But a home that shows life has
 * half of the operation's time: while it is in the view nobody else may execute the update anyway.
 */
static void home_silent(struct client_core *c, struct op *op)
{
	struct server_session *ss = op_session(c, op);
	uint64_t patience_ns = retry_patience_ns(c, op);
	uint64_t start_ns = op->silent_ns - min_u64(patience_ns, op->silent_ns);
	bool alive = ss->ping_ns == 0 || c->now_ns < ss->ping_ns + patience_ns / 2;
	bool waits = alive && !route_is_deposed(c, op) &&
		     c->now_ns < start_ns + (op->deadline_ns - start_ns) / 2;

	if (waits || !leave_home(c, op)) {
		session_ping(c, ss);
		visit(c, op, op->session);
	} else if (!alive) {
		avoid(c, ss);
	}
}

/* ---- events ---- */

void retry_timer(struct client_core *c, struct op *op)
{
	struct server_session *ss = op_session(c, op);
	bool silent = retry_can_move(c, op) && c->now_ns >= op->silent_ns;
	/*
	 * Queued operations also move away from an unresponsive server. Otherwise, each window of
	 * operations would wait for its own failover timeout.
	 */
	bool responds = ss->state == SESSION_OPEN && ss->avoid_ns == 0 && !ss->marks.is_awaited;

	datagram_max_on_timeout(c, op);
	if (op->state == OP_PAUSED) {
		uint32_t server = op->session / c->shards_max;

		op->silent_ns = op_again_at(c, op, c->config.failover_ns);
		/* How many shards there are may have been learnt meanwhile. */
		visit(c, op, server * c->shards_max + op_shard_index(c, op));
	} else if (op->prior) {
		retry_again(c, op);
	} else if (op->state == OP_WAITING && (!silent || responds)) {
		op_arm(c, op, op_again_at(c, op, failover_ns(c, op))); /* for the window */
	} else if (!silent) {
		if (op->state == OP_SENT && c->config.failover_ns != 0 &&
		    (op_is_update(op) || !retry_can_move(c, op)))
			session_ping(c, ss);
		visit(c, op, op->session);
	} else if (op->id && op_is_update(op)) {
		home_silent(c, op);
	} else {
		avoid(c, ss);
		if (!elsewhere(c, op))
			op_give_up(c, op);
	}
}

static void op_evicted(struct client_core *c, struct op *op)
{
	op->ts = (struct op_ts) { 0 };
	op->number = 0;
	op->value_bytes = 0;
	c->counters.outcomes_evicted++;
	op_finish(c, op, STATUS_EVICTED);
}

void retry_lost(struct client_core *c, struct op *op, struct server_session *ss, uint32_t was,
		uint32_t is)
{
	uint8_t server = ss->server;

	op->asked &= (uint16_t)~server_bit(server);
	if (op_session(c, op) != ss)
		return;
	if (op_is_update(op) && op->prior == 0) {
		if (c->config.failover_ns == 0) {
			op_give_up(c, op);
			return;
		}
		op->forgotten = was == is;
		if (!op->forgotten)
			retry_begin(c, op, was, server);
	}
	visit(c, op, op->prior ? op_session_at(c, op, op->retrier) : op->session);
}

void retry_opened(struct client_core *c, struct server_session *ss, uint32_t was)
{
	const struct shard *s = session_shard(c, ss);
	uint64_t end = s->id_next;

	for (uint64_t id = s->id_low; id < end; id++) {
		uint32_t index = s->ring[id & (SESSION_WINDOW - 1)];
		struct op *op = index == NONE ? NULL : &c->ops[index];

		if (!op || op->id != id || !op->forgotten || op_session(c, op) != ss)
			continue;
		op->forgotten = false;
		if (was == 0 || (was == ss->incarnation && !ss->is_sure))
			op_evicted(c, op);
		else if (was != ss->incarnation)
			retry_begin(c, op, was, ss->server);
	}
}

/* Whoever was asked there may live elsewhere, with a copy: rule 3. */
void retry_other_node(struct client_core *c, const struct server_session *ss)
{
	const struct shard *s = session_shard(c, ss);

	for (uint64_t id = s->id_low; id < s->id_next; id++) {
		uint32_t index = s->ring[id & (SESSION_WINDOW - 1)];
		struct op *op = index == NONE ? NULL : &c->ops[index];

		if (op && op->prior && op->retrier == ss->server)
			op->scattered |= op->copies > 0;
	}
}

/* ask_later: what must not be asked at once again waits as if it had been sent. */
static void ask_later(struct client_core *c, struct op *op)
{
	uint32_t shift = op->turns < 2 ? op->turns : 2;

	if (op->state == OP_RESEND)
		op_move(c, op, OP_SENT, op->session);
	op_arm(c, op, op_again_at(c, op, c->config.retransmit_ns << shift));
}

/* No other server would help, and the coordinator can use locks instead. */
static bool has_fallback(const struct op *op, enum status status)
{
	return op->type == WIRE_TXN && status == STATUS_OLD_RELEASE;
}

void retry_refused(struct client_core *c, struct op *op, enum status status)
{
	if (op->prior) {
		ask_later(c, op);
		if (retry_can_move(c, op) && retrier_free(op))
			retrier_change(c, op);
		return;
	}
	if (op->forgotten) {
		op_evicted(c, op);
		return;
	}
	/* Sessions are the node's own matter: others may have some left. */
	if (status == STATUS_BUSY && !retry_can_move(c, op) && take_pause(c, op))
		return;
	op->told = true;
	op->rejected |= status == STATUS_DENIED;
	if (retry_can_move(c, op) && !has_fallback(op, status) && elsewhere(c, op))
		return;
	op->ts = (struct op_ts) { 0 };
	op->number = 0;
	op->value_bytes = 0;
	op_finish(c, op, status);
}

/* first_unknown: the home has dropped it; the others can tell what becomes of it. */
static bool first_unknown(struct client_core *c, struct op *op)
{
	uint8_t retrier = retrier_after(c, op, op->home, server_bit(op->home));

	if (!retry_can_move(c, op) || retrier == SERVER_NONE)
		return true;
	retry_begin(c, op, op_session(c, op)->incarnation, retrier);
	op->asked = 0; /* the home has told all it knows */
	visit(c, op, op_session_at(c, op, retrier));
	return false;
}

/* first_result: an answer of the only server that was ever asked. */
static bool first_result(struct client_core *c, struct op *op, enum status status)
{
	if (status == STATUS_UNKNOWN)
		return first_unknown(c, op);
	if (status == STATUS_WAIT) { /* the home is cut off, or cannot decide yet */
		if (!retry_can_move(c, op) || !leave_home(c, op))
			ask_later(c, op);
		return false;
	}
	if (status == STATUS_BUSY)
		return !take_pause(c, op);
	if (status != STATUS_NOT_SERVING && status != STATUS_OLD_RELEASE)
		return true;
	op->told = true;
	if (!retry_can_move(c, op) || has_fallback(op, status))
		return true;
	if (op_is_update(op))
		start_over(c, op, OP_WAITING);
	return !elsewhere(c, op);
}

/* A Raft leader may still run a copy of the program, unless its log has declined it (G-DECLINE). */
static bool awaits_log(const struct client_core *c, const struct op *op, uint8_t server)
{
	return op->type == WIRE_TXN &&
	       (c->sessions[op_session_at(c, op, server)].knows & WIRE_KNOWS_SHARD_TXN);
}

/* other_result: of a server asked before the retrier: the home, mostly. */
static bool other_result(struct client_core *c, struct op *op, uint8_t server, enum status status)
{
	if (status == STATUS_WAIT)
		return false;
	if (server == op->home && home_lives(c, op) && op->copies == 0 && !op->scattered &&
	    status != STATUS_UNKNOWN) {
		/* The home gets retries too, and runs them despite its earlier refusal. */
		if (status != STATUS_EVICTED && awaits_log(c, op, server))
			return false;
		op->prior = 0; /* nobody but the home was asked after all */
		op_move(c, op, OP_RESEND, op_session_at(c, op, server));
		return first_result(c, op, status);
	}
	op->asked &= (uint16_t)~server_bit(server);
	if (server == op->home && status != STATUS_UNKNOWN) {
		op->denied = true;
		op->silent_ns = op_again_at(c, op, c->config.failover_ns);
	}
	return false;
}

/*
 * nobody_knows: all that may be asked beside the home said UNKNOWN. The home gets one more chance:
 * waiting any longer would tell the caller the same, later.
 */
static bool nobody_knows(const struct client_core *c, const struct op *op)
{
	uint16_t out = op->unknown_at | server_bit(op->home);

	return server_after(c, op->retrier, out) == SERVER_NONE;
}

/*
 * A retrier executes nothing while the home runs, and after a lost message rule 2 keeps the update
 * there. If the home has dropped the update, it may wait only until it blocks the shard's others.
 */
static bool is_stranded(struct client_core *c, const struct op *op)
{
	const struct server_session *home = &c->sessions[op_session_at(c, op, op->home)];
	const struct shard *s = session_shard(c, home);
	bool home_has_dropped = home->state == SESSION_OPEN &&
				!(op->asked & server_bit(op->home)) &&
				writer_make(home->node, home->incarnation) == op->prior;
	bool must_stay = op->turns >= TURNS_MAX && !retrier_free(op);
	bool blocks_window = op->id == s->id_low && s->id_next - s->id_low >= s->window_max;

	return home_has_dropped && must_stay && blocks_window;
}

static bool retrier_result(struct client_core *c, struct op *op, enum status *status)
{
	bool refused = *status == STATUS_BUSY || *status == STATUS_NO_SPACE ||
		       *status == STATUS_NOT_SERVING || awaits_log(c, op, op->retrier);

	if (*status == STATUS_EVICTED || *status == STATUS_UNKNOWN) {
		/* Only the sequencer says this twice of a program, and no other node can decide. */
		if (op->type == WIRE_TXN && (op->unknown_at & server_bit(op->retrier)))
			return true;
		/* It dropped it, or cannot tell: it does no more, and others may know. */
		op->turns = TURNS_MAX;
		op->unknown_at |= server_bit(op->retrier);
		if (*status == STATUS_EVICTED && (!retry_can_move(c, op) || nobody_knows(c, op)))
			return true;
		if (!op->denied && nobody_knows(c, op)) {
			op->denied = true;
			op->silent_ns = op_again_at(c, op, 2 * c->config.failover_ns);
		}
		ask_later(c, op);
		if (retry_can_move(c, op))
			retrier_change(c, op);
		return false;
	}
	if (op->denied && *status == STATUS_WAIT) {
		*status = STATUS_UNKNOWN; /* the home lives: nothing more can be found out */
		return true;
	}
	if (refused || *status == STATUS_WAIT) {
		if (op->answers < op->copies)
			op->answers++;
		if (op->turns < TURNS_MAX)
			op->turns += *status == STATUS_NOT_SERVING ? TURNS_REFUSED : 1u;
		if (op->type == WIRE_TXN) /* only the sequencer will ever run it */
			op->turns += TURNS_MAX / 2;
		if (*status == STATUS_WAIT && is_stranded(c, op)) {
			*status = STATUS_UNKNOWN;
			return true;
		}
		ask_later(c, op);
		return false;
	}
	if (op->scattered)
		*status = STATUS_UNKNOWN;
	return true;
}

bool retry_result(struct client_core *c, struct op *op, uint8_t server, enum status *status)
{
	if (*status == STATUS_OK ||
	    (!op_is_update(op) && *status != STATUS_NOT_SERVING && *status != STATUS_BUSY))
		return true;
	if (!op_is_update(op) && op->session / c->shards_max != server) {
		op->refused |= server_bit(server); /* late: another one is being asked */
		op->told = true;
		return false;
	}
	/* A copy before the one that was refused may have been taken up. */
	if (op->prior == 0 && *status == STATUS_NOT_SERVING && op_is_update(op) && op->attempts > 1)
		*status = STATUS_UNKNOWN;
	if (op->prior == 0)
		return first_result(c, op, *status);
	if (server != op->retrier)
		return other_result(c, op, server, *status);
	return retrier_result(c, op, status);
}

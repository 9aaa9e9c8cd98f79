/* SPDX-License-Identifier: Apache-2.0 */
/* Sends a job's code, guarded commit or request for a hold (docs/design/transactions.md). */
#include "dataplane/client/core/core_priv.h"
#include "dataplane/client/core/txn/txn_priv.h"
#include "replication/core/time_units.h"
#include "replication/core/txn/sequence.h"

#define REDIRECTS_MAX	   3u
#define UNREACHABLE_FACTOR 10u	/* of retransmit_ns, for which all jobs then use locks */
#define OLD_RELEASE_FACTOR 100u /* likewise */
#define WAITED_FACTOR	   2u	/* of retransmit_ns; a later refusal has waited for something */
#define QUEUED_SHARE	   8u	/* of a job's timeout, by which a retransmission may be delayed */

static void send_program(struct txn_job *j);

/* ---- finding the sequencer ------------------------------------------------------------------- */

static bool has_sequencer(const struct txn_client *c)
{
	const struct client_core *core = c->config.core;

	if (!c->config.sequenced)
		return false;
	for (uint32_t server = 0; server < core->config.server_count; server++) {
		const struct server_session *ss = &core->sessions[server * core->shards_max];

		if (ss->state == SESSION_OPEN && (ss->knows & WIRE_KNOWS_TXN))
			return true;
	}
	for (uint32_t server = 0; server < core->config.server_count; server++)
		if (core->sessions[server * core->shards_max].state == SESSION_OPEN)
			return false;
	return true;
}

bool txn_client_is_sequenced(const struct txn_client *c)
{
	return c->now_ns >= c->sequencer_retry_ns && has_sequencer(c);
}

static bool is_by_shard(struct txn_client *c)
{
	const struct client_core *core = c->config.core;

	for (uint32_t server = 0; server < core->config.server_count; server++) {
		const struct server_session *ss = &core->sessions[server * core->shards_max];

		if (ss->state == SESSION_OPEN)
			c->by_shard = (ss->knows & WIRE_KNOWS_SHARD_TXN) != 0;
	}
	return c->by_shard;
}

/* Sets j->sequencing.shard. Returns false if no single sequencer covers all keys. */
static bool find_shard(struct txn_job *j)
{
	const struct client_core *core = j->client->config.core;

	j->sequencing.shard = 0;
	if (!is_by_shard(j->client))
		return true;
	j->sequencing.shard = (uint16_t)op_shard_of(core, j->items[0].key, j->items[0].key_bytes);
	for (uint32_t i = 1; i < j->count; i++)
		if (op_shard_of(core, j->items[i].key, j->items[i].key_bytes) !=
		    j->sequencing.shard)
			return false;
	return true;
}

uint32_t txn_sequencer_facts(struct txn_job *j)
{
	const struct txn_client *c = j->client;

	if (!has_sequencer(c))
		return TXN_FACT(TXN_NO_SEQUENCER);
	if (c->now_ns < c->sequencer_retry_ns)
		return TXN_FACT(c->sequencer_lack);
	return find_shard(j) ? 0 : TXN_FACT(TXN_SEVERAL_SHARDS);
}

/* Makes this job take locks, and all others for a while. */
static void suspend(struct txn_job *j, enum txn_reason lack, uint32_t factor)
{
	struct txn_client *c = j->client;

	c->sequencer_lack = (uint8_t)lack;
	c->sequencer_retry_ns = c->now_ns + factor * c->config.core->config.retransmit_ns;
	j->sequencing.hold = 0;
	txn_reroute(j, lack);
}

/* Returns the node's server, or else one that has not answered yet, or SERVER_NONE. */
static uint8_t server_of(const struct client_core *core, uint64_t node)
{
	uint8_t guess = SERVER_NONE;

	for (uint8_t server = 0; server < core->config.server_count; server++) {
		bool has_answered = (core->answered & server_bit(server)) != 0;

		if (core->config.servers_unused & server_bit(server))
			continue;
		if (core->node[server] == node && has_answered)
			return server;
		if (!has_answered && (guess == SERVER_NONE || core->node[server] == node))
			guess = server;
	}
	return guess;
}

static struct server_session *session_of(const struct txn_job *j, uint8_t server)
{
	struct client_core *core = j->client->config.core;

	return &core->sessions[server * core->shards_max + j->sequencing.shard];
}

/* Returns the probable sequencer, or the job's own server until the former responds again. */
static uint8_t choose_server(const struct txn_job *j)
{
	struct client_core *core = j->client->config.core;
	uint8_t server = j->client->sequencer[j->sequencing.shard];

	if (server == SERVER_NONE || (core->config.servers_unused & server_bit(server)))
		return j->server;
	if (session_of(j, server)->avoid_ns == 0)
		return server;
	session_ping(core, session_of(j, server));
	return j->server;
}

/* Failover may be disabled, or take longer than the timeout. The next job must still move on. */
static void note_failure(const struct txn_job *j, uint8_t server)
{
	if (server != j->client->sequencer[j->sequencing.shard])
		return;
	j->client->sequencer[j->sequencing.shard] = SERVER_NONE;
	if (server != j->server && session_of(j, server)->avoid_ns == 0)
		session_of(j, server)->avoid_ns = max_u64(j->client->now_ns, 1);
}

/* ---- encoding -------------------------------------------------------------------------------- */

/* Gets statement `index` of the guarded commit, which has up to two for each item. */
static bool guarded_statement(const struct txn_job *j, uint32_t index,
			      struct program_statement *ret)
{
	static const uint8_t kinds[] = {
		[TXN_PUT] = PROGRAM_PUT, [TXN_DELETE] = PROGRAM_DELETE, [TXN_TOUCH] = PROGRAM_TOUCH
	};
	const struct txn_item *item = &j->items[index % j->count];
	const struct txn_key *k = item->user;
	const struct txn_write *w = &item->write;
	uint16_t key = (uint16_t)(k - j->txn->keys);

	if (index < j->count) { /* Q-GUARD */
		*ret = (struct program_statement) { PROGRAM_IF_VERSION, PROGRAM_EQUAL, key,
						    .number = k->version.version,
						    .extra = k->version.writer };
		return txn_item_is_wanted(item);
	}
	*ret = (struct program_statement) {
		kinds[w->change], w->timing | PROGRAM_QUIET, key, w->value_bytes,
		.extra = w->ms,	  .value = w->value
	};
	return w->change != TXN_UNCHANGED;
}

static bool statement_of(const struct txn_job *j, uint32_t index, struct program_statement *ret)
{
	if (j->routing.route != TXN_ROUTE_CODE)
		return guarded_statement(j, index, ret);
	j->txn->code->statement(j->txn, index, ret);
	return true;
}

/* Builds j->sequencing.program. Returns false if it is too large, or memory is exhausted. */
static bool encode(struct txn_job *j, enum program_mode mode)
{
	const struct txn *t = j->txn;
	struct program_head head = { (uint16_t)j->count, .hold = j->sequencing.hold,
				     .mode = (uint8_t)mode };
	uint32_t count = j->routing.route != TXN_ROUTE_CODE ? 2 * j->count : t->statement_count;
	uint64_t bytes = PROGRAM_HEAD_BYTES;
	struct program_statement s;
	uint8_t *out;

	count = mode == PROGRAM_RUN ? count : 0;
	for (uint32_t i = 0; i < j->count; i++)
		bytes += PROGRAM_KEY_BYTES + t->keys[i].key_bytes;
	for (uint32_t i = 0; i < count; i++) {
		if (!statement_of(j, i, &s))
			continue;
		bytes += PROGRAM_STATEMENT_BYTES + s.value_bytes;
		if (s.kind < PROGRAM_GET)
			head.compares++;
		else
			head.thens++;
	}
	if (bytes > PROGRAM_BYTES_MAX ||
	    !txn_buffer_resize(&j->sequencing.program, (uint32_t)bytes))
		return false;
	head.elses = count != 0 && j->routing.route == TXN_ROUTE_CODE ? t->else_count : 0;
	head.thens -= head.elses;
	out = program_put_head(j->sequencing.program.data, &head);
	for (uint32_t i = 0; i < j->count; i++)
		out = program_put_key(out, t->keys[i].key, t->keys[i].key_bytes);
	for (uint32_t i = 0; i < count; i++)
		if (statement_of(j, i, &s))
			out = program_put_statement(out, &s);
	j->sequencing.is_hold = mode == PROGRAM_HOLD;
	return true;
}

/* A hold probably queues as long as the previous one. Resending it meanwhile only adds load. */
static uint8_t queued_ms(const struct txn_job *j)
{
	uint64_t max_ns = (j->deadline_ns - j->started_ns) / QUEUED_SHARE;

	return (uint8_t)min_u64(min_u64(j->client->hold_wait_ns, max_ns) / NSEC_PER_MSEC,
				UINT8_MAX);
}

static bool program_request(struct txn_job *j, uint32_t index, struct client_op *op)
{
	(void)index;
	op->hold_ms = j->sequencing.is_hold ? queued_ms(j) : 0;
	op->type = WIRE_TXN;
	op->shard = j->sequencing.shard;
	op->server = choose_server(j);
	op->key = (const uint8_t *)SEQUENCE_KEY;
	op->key_bytes = SEQUENCE_KEY_BYTES;
	txn_op_value(j->sequencing.program.data, j->sequencing.program.bytes, op);
	return true;
}

bool txn_free_request(struct txn_job *j, struct client_op *op)
{
	const struct program_head head = { .hold = j->sequencing.hold, .mode = PROGRAM_FREE };

	j->sequencing.hold = 0;
	j->sequencing.is_hold = false;
	if (head.hold == 0 || !txn_buffer_resize(&j->sequencing.program, PROGRAM_HEAD_BYTES))
		return false;
	program_put_head(j->sequencing.program.data, &head);
	return program_request(j, 0, op);
}

/* ---- results --------------------------------------------------------------------------------- */

static enum status accept_code(struct txn_job *j, const struct client_completion *done,
			       struct op_ts version)
{
	uint64_t summary = load_u64(done->value);
	const struct txn_verdict verdict = { .succeeded = (summary & 1) != 0,
					     .version = version,
					     .details = done->value + 8,
					     .details_bytes = done->value_bytes - 8u };

	if (program_is_detailed(summary) && verdict.details_bytes == 0)
		return STATUS_UNKNOWN; /* it has run, but no node remembers its results */
	return j->txn->code->accept(j->txn, &verdict);
}

/* With Raft, each write of the branch that has run is an entry, whose index is its version. */
static void number_writes(struct txn_job *j, uint64_t summary)
{
	uint64_t version = program_version(summary);
	struct program_head head;
	const uint8_t *in = program_get_head(j->sequencing.program.data, &head), *key;
	uint32_t first = head.compares + (summary & 1 ? 0 : head.thens);
	uint16_t key_bytes;

	for (uint32_t i = 0; i < head.keys; i++)
		in = program_get_key(in, &key, &key_bytes);
	for (uint32_t i = 0; i < first + (summary & 1 ? head.thens : head.elses); i++) {
		struct program_statement s;

		in = program_get_statement(in, &s);
		if (i < first || s.kind == PROGRAM_GET)
			continue;
		if (j->txn->keys[s.key].written.version != 0)
			j->txn->keys[s.key].written.version = version;
		version++;
	}
}

static void program_result(struct txn_job *j, uint32_t index, const struct client_completion *done)
{
	bool by_shard = (done->number & WIRE_KNOWS_SHARD_TXN) != 0;
	struct op_ts version;

	(void)index;
	j->error = done->status;
	if (done->status == PROGRAM_REDIRECTED)
		j->sequencing.redirect = server_of(j->client->config.core, done->ts.version - 1);
	if (done->status == STATUS_UNKNOWN || done->status == STATUS_NOT_SERVING)
		note_failure(j, done->server);
	if (done->status != STATUS_OK)
		return;
	j->client->sequencer[j->sequencing.shard] = done->server;
	if (j->sequencing.is_hold)
		return;
	j->sequencing.hold = 0;
	if (by_shard && load_u64(done->value) == PROGRAM_NOT_RUN) {
		j->error = PROGRAM_DECLINED;
		return;
	}
	version = (struct op_ts) { program_version(load_u64(done->value)), done->ts.writer };
	j->outcome = j->routing.route == TXN_ROUTE_CODE ? accept_code(j, done, version) : STATUS_OK;
	j->conflict = j->routing.route != TXN_ROUTE_CODE && !(load_u64(done->value) & 1);
	for (uint32_t i = 0; i < j->count && j->routing.route != TXN_ROUTE_CODE && !j->conflict;
	     i++)
		if (j->items[i].write.change != TXN_UNCHANGED)
			j->items[i].user->written = version;
	if (by_shard)
		number_writes(j, load_u64(done->value));
}

static void on_redirect(struct txn_job *j)
{
	if (j->sequencing.redirect == SERVER_NONE || ++j->sequencing.redirects > REDIRECTS_MAX) {
		suspend(j, TXN_UNREACHABLE, UNREACHABLE_FACTOR);
		return;
	}
	j->client->sequencer[j->sequencing.shard] = j->sequencing.redirect;
	send_program(j);
}

static void on_answer(struct txn_job *j)
{
	if (j->sequencing.is_hold) {
		j->client->hold_wait_ns = j->client->now_ns - j->sequencing.sent_ns;
		j->sequencing.holds++;
		j->sequencing.asked_ns = 0;
		txn_read(j);
	} else if (!j->conflict) {
		txn_conclude(j, j->outcome, false);
	} else if (txn_is_late(j)) {
		txn_abort(j, STATUS_BUSY);
	} else {
		txn_reroute(j, TXN_CONFLICT);
	}
}

/*
 * The sequencer declines a hold that has waited long for a locked key. If all clients that wait
 * then took locks, they would keep the key locked. A job therefore asks again for half of its time.
 */
static bool asks_again(const struct txn_job *j)
{
	const struct txn_client *c = j->client;

	return j->sequencing.is_hold && j->error == PROGRAM_DECLINED &&
	       c->now_ns - j->sequencing.sent_ns >=
		       WAITED_FACTOR * c->config.core->config.retransmit_ns &&
	       c->now_ns - j->started_ns < (j->deadline_ns - j->started_ns) / 2;
}

/* A refusal ends the hold. */
static void on_refusal(struct txn_job *j)
{
	j->sequencing.hold = 0;
	if (asks_again(j))
		txn_proceed(j);
	else if (j->error == STATUS_NO_SPACE)
		txn_reroute(j, TXN_LOW_SPACE);
	else
		txn_reroute(j, j->routing.route == TXN_ROUTE_CODE ? TXN_CODE_UNFIT : TXN_DECLINED);
}

static void program_finish(struct txn_job *j)
{
	if (j->error == STATUS_OK) {
		on_answer(j);
	} else if (j->error == PROGRAM_REDIRECTED) {
		on_redirect(j);
	} else if (j->error == STATUS_OLD_RELEASE) {
		suspend(j, TXN_NO_SEQUENCER, OLD_RELEASE_FACTOR);
	} else if (j->error == PROGRAM_DECLINED || j->error == STATUS_NO_SPACE) {
		on_refusal(j);
	} else if (txn_is_unknown(j->error) && !j->sequencing.is_hold) {
		txn_conclude(j, STATUS_UNKNOWN, false); /* Q-NO-RERUN */
	} else {
		txn_abort(j, j->error);
	}
}

static const struct txn_phase program_phase = { program_request, program_result, program_finish,
						false };

static void send_program(struct txn_job *j)
{
	j->sequencing.sent_ns = j->client->now_ns;
	txn_run(j, &program_phase, 0, 1);
}

bool txn_send_program(struct txn_job *j, enum program_mode mode)
{
	uint64_t held = j->sequencing.hold;

	if (mode == PROGRAM_HOLD && held == 0)
		j->sequencing.hold = core_random(j->client->config.core);
	if (!encode(j, mode)) {
		j->sequencing.hold = held;
		return false;
	}
	send_program(j);
	return true;
}

static bool free_request(struct txn_job *j, uint32_t index, struct client_op *op)
{
	(void)index;
	return txn_free_request(j, op);
}

static const struct txn_phase free_phase = { free_request, txn_note, txn_proceed, false };

void txn_free_hold(struct txn_job *j)
{
	txn_run(j, &free_phase, 0, 1);
}

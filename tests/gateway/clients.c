/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/gateway/clients.h"

#include "tests/gateway/gateways.h"
#include "tests/gateway/nodes.h"
#include "tests/gateway/workload.h"

#define REPLY_NS       (10000 * RUN_MS) /* a transaction may take 4.5 s by design */
#define DISCONNECT_PPM 20000u		/* per pipeline */

struct client {
	uint8_t gateway;
	struct connection *connection; /* NULL until it connects */
	uint32_t connection_number;
	struct buffer unsent, received;
	size_t sent_bytes, taken_bytes; /* of those buffers */
	struct op *first, *last;	/* pending */
	const struct op *watch;
	uint32_t failed_pipeline; /* the last one in which a write has failed */
	uint64_t next_ns;	  /* of the next pipeline, if the earlier ones have ended */
	uint64_t progress_ns;
	uint64_t disconnect_ns; /* 0 if the client does not plan to */
};

static struct clients {
	struct rng rng;
	struct client client[RUN_CLIENTS_MAX];
	uint32_t count, connections, pipelines;
	struct history *filling, *inspected; /* may be NULL */
} all;

void clients_begin(void)
{
	all = (struct clients) { .rng = rng_make(plan.seed, RUN_CLIENTS), .count = plan.clients };
	for (uint32_t i = 0; i < all.count; i++)
		all.client[i].gateway = (uint8_t)(i % plan.gateways);
	workload_begin();
}

/* ---- replies ---- */

/* Remove one reply from the front. Returns false if it is incomplete. */
static bool skip_reply(struct text *rest)
{
	for (int64_t left = 1; left > 0; left--) {
		int64_t number = -1;

		if (!memchr(rest->data, '\n', rest->bytes))
			return false;
		struct text line = text_split(rest, '\n');

		if (line.data[0] == '*' || line.data[0] == '$')
			must(text_integer((struct text) { line.data + 1, line.bytes - 2 },
					  &number));
		if (line.data[0] == '*')
			left += max_i64(number, 0);
		else if (number >= 0 && rest->bytes < (size_t)number + 2)
			return false;
		else if (number >= 0)
			*rest = text_from(*rest, (size_t)number + 2);
	}
	return true;
}

static enum op_result result_of(const struct op *op)
{
	static const char *const refusals[] = { "-TRYAGAIN", "-CLUSTERDOWN", "-EXECABORT" };
	struct text reply = buffer_text(&op->reply);

	for (size_t i = 0; i < ARRAY_LEN(refusals); i++)
		if (text_begins(reply, text_of(refusals[i])))
			return OP_REFUSED;
	if (text_begins(reply, text_of("-UNKNOWN")))
		return OP_UNKNOWN;
	return text_begins(reply, text_of("*-1")) ? OP_ABORTED : OP_OK;
}

/*
 * After a failure, the gateway also refuses writes that arrive later, but only for a limited time.
 * It cannot see where a pipeline ends, so those refusals may stop in the middle of one.
 */
static bool is_skipped(const struct op *op)
{
	struct text reply = buffer_text(&op->reply);

	return text_begins(reply, text_of("-TRYAGAIN an earlier command")) ||
	       text_begins(reply, text_of("-EXECABORT"));
}

static void check_result(struct client *c, const struct op *op)
{
	bool has_failed = op->result == OP_REFUSED || op->result == OP_UNKNOWN;

	if (has_failed && plan.is_calm)
		run_violation("G-PROGRESS: failure without a fault: %s", op_describe(op));
	if (op->result == OP_ABORTED && !op->watch)
		run_violation("G-WATCH: abort without a WATCH: %s", op_describe(op));
	if (op->result == OP_OK && op->watch && op->watch->result != OP_OK)
		run_violation("G-WATCH: commit after a failed WATCH: %s", op_describe(op));
	if (!op_may_write(op))
		return;
	if (op->result == OP_OK && op->pipeline == c->failed_pipeline)
		run_violation("G-PIPELINE: write after a failed write: %s", op_describe(op));
	if (has_failed && !is_skipped(op))
		c->failed_pipeline = op->pipeline;
}

static struct op *finish_first(struct client *c, enum op_result result)
{
	struct op *op = c->first;

	c->first = op->next;
	c->progress_ns = op->ended_ns = nodes_now_ns();
	c->next_ns = op->ended_ns + rng_exponential(&all.rng, plan.think_ns);
	op->result = result;
	totals.ok += result == OP_OK;
	totals.refused += result == OP_REFUSED;
	totals.unknown += result == OP_UNKNOWN;
	totals.watched_commits += result == OP_OK && op->watch;
	totals.watched_aborts += result == OP_ABORTED;
	totals.digest = text_hash(buffer_text(&op->reply), totals.digest + op->ended_ns);
	if (run_is_traced)
		run_trace("%s", op_describe(op));
	return op;
}

static void take_reply(struct client *c, struct text reply)
{
	struct op *op = c->first;

	if (!op)
		run_violation("G-SERIAL: reply without a command: %.*s", TEXT_SHOWN(reply));
	if (--op->replies_left > 0)
		return;
	buffer_add(&op->reply, reply);
	check_result(c, finish_first(c, result_of(op)));
}

static void receive(struct client *c)
{
	uint8_t scratch[256];

	while (connection_output(c->connection).bytes > 0) {
		struct text out = outbox_peek(&c->connection->out, scratch, sizeof(scratch));

		buffer_add(&c->received, out);
		connection_sent(c->connection, out.bytes);
	}
	while (c->taken_bytes < c->received.bytes) {
		struct text reply = text_from(buffer_text(&c->received), c->taken_bytes),
			    rest = reply;

		if (!skip_reply(&rest))
			return;
		reply.bytes -= rest.bytes;
		c->taken_bytes += reply.bytes;
		take_reply(c, reply);
	}
	c->taken_bytes = c->received.bytes = 0;
}

/* ---- commands ---- */

static void enqueue(struct client *c, struct history *h, struct op *op)
{
	op->history = h->number;
	op->index = (uint32_t)(op - h->op);
	op->connection = c->connection_number;
	op->pipeline = all.pipelines;
	op->began_ns = nodes_now_ns();
	op->watch = op->kind == OP_EXEC ? c->watch : NULL;
	op->replies_left = op_encode(op, &c->unsent);
	if (op->kind != OP_PLAIN)
		c->watch = op->kind == OP_WATCH ? op : NULL;
	if (c->first) {
		c->last->next = op;
	} else {
		c->first = op;
		c->progress_ns = op->began_ns;
	}
	c->last = op;
}

static void add_pipeline(struct client *c, struct history *h)
{
	uint64_t count = rng_range(&all.rng, 1, plan.depth);

	all.pipelines++;
	for (; count > 0 && !clients_have_filled(); count--) {
		struct op *op = &h->op[h->count++];

		if (c->watch && c->watch->history != h->number)
			op->kind = OP_UNWATCH;
		else
			workload_draw(op, c->watch != NULL);
		enqueue(c, h, op);
	}
	if (plan.disconnects && rng_chance(&all.rng, DISCONNECT_PPM))
		c->disconnect_ns = nodes_now_ns() + rng_below(&all.rng, 2 * RUN_MS);
}

/* Some pipelines are sent before the previous one has ended. */
static bool wants_pipeline(const struct client *c)
{
	if (!c->first)
		return nodes_now_ns() >= c->next_ns;
	return plan.depth > 1 && c->first == c->last && rng_below(&all.rng, 100) == 0;
}

static void send_fragment(struct client *c)
{
	struct text rest = text_from(buffer_text(&c->unsent), c->sent_bytes);

	if (rest.bytes == 0 || !connection_wants_input(c->connection))
		return;
	if (rng_below(&all.rng, 4) == 0)
		rest.bytes = rng_range(&all.rng, 1, rest.bytes);
	c->sent_bytes += rest.bytes;
	connection_input(c->connection, rest);
	if (c->sent_bytes == c->unsent.bytes)
		c->sent_bytes = c->unsent.bytes = 0;
}

/* ---- connections ---- */

static size_t unread_bytes(const void *owner)
{
	const struct client *c = owner;

	return c->unsent.bytes - c->sent_bytes;
}

static void disconnect(struct client *c)
{
	run_trace("connection %u closes", c->connection_number);
	connection_close(c->connection);
	while (c->first)
		finish_first(c, OP_UNKNOWN);
	buffer_free(&c->unsent);
	buffer_free(&c->received);
	*c = (struct client) { .gateway = c->gateway };
}

static void serve(struct client *c, struct gateway *g)
{
	if (!c->connection) {
		c->connection = connection_open(g, CONNECTION_TRUSTED, c);
		c->connection->unread_bytes = unread_bytes;
		c->connection_number = ++all.connections;
		run_trace("connection %u opens at gateway %u", c->connection_number, c->gateway);
	}
	receive(c);
	if (connection_is_over(c->connection) && plan.is_calm)
		run_violation("G-PROGRESS: the gateway closed connection %u", c->connection_number);
	if (connection_is_over(c->connection) ||
	    (c->disconnect_ns != 0 && nodes_now_ns() >= c->disconnect_ns))
		disconnect(c);
	else
		send_fragment(c);
}

static const struct op *first_pending(void)
{
	for (const struct client *c = all.client; c < all.client + all.count; c++)
		if (c->first)
			return c->first;
	return NULL;
}

static void inspect(struct history *h)
{
	struct client *c = &all.client[h->number % all.count];
	struct op *op = &h->op[h->count - 1];

	if (op->result == OP_OK) {
		all.inspected = NULL;
	} else if (c->watch) {
		disconnect(c);
	} else if (c->connection) {
		buffer_free(&op->reply);
		*op = (struct op) { 0 };
		workload_inspect(op);
		all.pipelines++;
		enqueue(c, h, op);
	}
}

void clients_step(void)
{
	for (struct client *c = all.client; c < all.client + all.count; c++) {
		struct gateway *g = gateways_enter(c->gateway);

		if (g)
			serve(c, g);
		if (c->first && nodes_now_ns() - c->progress_ns > REPLY_NS)
			run_violation("G-PROGRESS: no reply: %s", op_describe(c->first));
		if (c->connection && !clients_have_filled() && wants_pipeline(c))
			add_pipeline(c, all.filling);
	}
	if (all.inspected && !first_pending())
		inspect(all.inspected);
}

void clients_end(void)
{
	for (; all.count > 0; all.count--)
		if (all.client[all.count - 1].connection)
			disconnect(&all.client[all.count - 1]);
}

void clients_fill(struct history *h)
{
	all.filling = h;
}

bool clients_have_filled(void)
{
	return all.filling->count >= HISTORY_OPS_MAX - 1;
}

void clients_inspect(struct history *h)
{
	h->count++;
	all.inspected = h;
}

const char *clients_pending(void)
{
	if (!all.inspected)
		return NULL;
	return first_pending() ? "a command gets no reply" : "the final read keeps failing";
}

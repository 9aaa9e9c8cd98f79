/* SPDX-License-Identifier: Apache-2.0 */
/* Runs a list of operations through libcairn's core and coordinator, and records their outcomes. */
#include "dataplane/client/core/locked_reads.h"
#include "dataplane/client/core/txn/txn_program.h"
#include "replication/core/number.h"
#include "replication/core/slot.h"
#include "tests/model/sequencer/model.h"

#define LIST_MAX       (NODES * KEYS)
#define LONG_KEY_BYTES 500u

static struct workload {
	struct client_core *core;
	struct txn_client *txns;
	const struct operation *operations;
	bool pinned;
	uint32_t started, running, key_bytes;
	uint32_t refused; /* bitmap of the operations to send again */
	uint32_t handles[LIST_MAX];
	struct cairn_txn_result results[LIST_MAX];
	uint8_t keys[KEYS][LONG_KEY_BYTES];
} c;

static int64_t number_of(const void *text, size_t bytes)
{
	int64_t number = 0;

	if (!number_parse(text, (uint32_t)bytes, &number) || number <= 0)
		search_violation("a key has the value '%.*s', which no operation wrote", (int)bytes,
				 (const char *)text);
	return number;
}

const struct entry *workload_entry(struct worker *w, enum key key)
{
	struct store *store = worker_store(w);

	return store_find(store, store_hash(store, c.keys[key], c.key_bytes), c.keys[key],
			  c.key_bytes);
}

int64_t workload_number(const struct entry *e)
{
	struct value v;

	if (!e || !entry_exists(e))
		return 0;
	v = value_plain(value_of_entry(e));
	return number_of(v.data, v.bytes);
}

/* ---- outcomes -------------------------------------------------------------------------------- */

/* Delays and losses must not fail an operation, and nothing may fail one in a healthy cluster. */
static void finish(uint64_t index, enum status status, struct outcome *outcome)
{
	search_note("operation %u ends: %s, %s branch, results %lld %lld %lld", (unsigned)index,
		    status_name(status), outcome->succeeded ? "then" : "else",
		    (long long)outcome->results[0], (long long)outcome->results[1],
		    (long long)outcome->results[2]);
	if (status == STATUS_OK || status == STATUS_NOT_FOUND)
		outcome->fate = FATE_DONE;
	else if (c.pinned || !events_had_failure())
		search_violation("an operation ends as %s without a failure", status_name(status));
	else if (status != STATUS_UNKNOWN && status != STATUS_EVICTED)
		outcome->fate = FATE_REFUSED;
	history_end(c.handles[index], outcome);
	c.running--;
}

static void on_single(const struct client_completion *done)
{
	enum cairn_txn_kind kind = c.operations[done->tag].thens[0].kind;
	struct outcome outcome = { .succeeded = true };

	if (done->status == STATUS_OK && kind == CAIRN_TXN_GET)
		outcome.results[0] = number_of(done->value, done->value_bytes);
	else if (done->status == STATUS_OK && kind == CAIRN_TXN_INCR)
		outcome.results[0] = done->number;
	if (c.pinned && done->status == STATUS_NOT_SERVING) /* the node is still catching up */
		c.refused |= 1u << done->tag;
	else
		finish(done->tag, done->status, &outcome);
}

static void on_txn(void *context, struct txn *t, uint64_t index)
{
	struct cairn_txn_result *r = &c.results[index];
	enum status status = t->status;
	struct outcome outcome = { 0 };

	(void)context;
	txn_program_finish(t);
	outcome.succeeded = r->succeeded;
	for (size_t i = 0; i < r->item_count; i++) {
		const struct cairn_item *item = &r->items[i];

		outcome.results[i] = item->value.data
					     ? number_of(item->value.data, item->value.bytes)
					     : item->number;
	}
	cairn_txn_result_free(r);
	finish(index, status, &outcome);
}

/* ---- requests -------------------------------------------------------------------------------- */

static void start_single(const struct operation *o, uint32_t index)
{
	static const enum wire_type types[] = { [CAIRN_TXN_GET] = WIRE_GET,
						[CAIRN_TXN_PUT] = WIRE_PUT,
						[CAIRN_TXN_DEL] = WIRE_DEL,
						[CAIRN_TXN_INCR] = WIRE_INCR };
	uint8_t text[NUMBER_BYTES_MAX];
	const struct client_op op = { .type = types[o->thens[0].kind],
				      .server = o->node,
				      .any = !c.pinned,
				      .key = c.keys[o->thens[0].key],
				      .key_bytes = c.key_bytes,
				      .value = text,
				      .value_bytes = number_print(text, o->thens[0].number),
				      .delta = o->thens[0].number,
				      .tag = index };

	must(client_core_submit(c.core, &op, now_ns) == STATUS_OK);
}

struct branch {
	struct cairn_txn_op ops[STATEMENTS_MAX];
	uint8_t text[STATEMENTS_MAX][NUMBER_BYTES_MAX];
};

/* Returns the number of statements. */
static size_t translate(const struct statement *list, struct branch *b)
{
	size_t i;

	for (i = 0; i < STATEMENTS_MAX && list[i].kind != 0; i++) {
		b->ops[i] = (struct cairn_txn_op) { .kind = list[i].kind,
						    .key = { c.keys[list[i].key], c.key_bytes } };
		if (list[i].kind == CAIRN_TXN_INCR)
			b->ops[i].delta = list[i].number;
		else if (list[i].kind == CAIRN_TXN_PUT)
			b->ops[i].value =
				(struct cairn_bytes) { b->text[i],
						       number_print(b->text[i], list[i].number) };
	}
	return i;
}

static void start_txn(const struct operation *o, uint32_t index)
{
	const struct cairn_compare absent = { .key = { c.keys[o->absent], c.key_bytes } };
	struct branch thens, elses;
	const struct cairn_txn_request request = { .compares = &absent,
						   .compare_count = o->has_guard,
						   .then_ops = thens.ops,
						   .then_count = translate(o->thens, &thens),
						   .else_ops = elses.ops,
						   .else_count = translate(o->elses, &elses) };
	struct txn *t = txn_program_create(&request, &c.results[index]);

	must(t != NULL);
	if (o->route != AS_CODE)
		t->code = NULL;
	t->proves_absence = o->route == AS_LOCKS;
	must(txn_start(c.txns, t, index, o->node, now_ns) == STATUS_OK);
}

/* Each operation's first request gets a frame of its own. */
static void transmit(void)
{
	const struct frame_addr self = cluster_address(CLIENT, 0);
	uint8_t frame[NETDEV_FRAME_MAX], node;
	uint16_t shard;
	uint32_t bytes;

	txn_client_poll(c.txns, now_ns);
	txn_client_check(c.txns);
	while ((bytes = client_core_output(c.core, frame + FRAME_HEADERS_BYTES, &node, &shard,
					   now_ns)) != 0) {
		const struct frame_addr target = cluster_address(node, shard);

		events_frame(CLIENT, node, frame, frame_udp_finish(frame, bytes, &self, &target));
	}
}

bool workload_has_waiting(void)
{
	return c.operations && c.operations[c.started].route != 0;
}

void workload_start_next(void)
{
	do {
		const struct operation *o = &c.operations[c.started];

		must(c.started < LIST_MAX);
		search_note("operation %u starts", c.started);
		c.handles[c.started] = history_begin(o);
		c.running++;
		(o->route == AS_SINGLE ? start_single : start_txn)(o, c.started++);
		transmit();
	} while (workload_has_waiting() && c.operations[c.started].overlaps);
}

void workload_run(const struct operation *operations, bool pinned)
{
	must(workload_is_done());
	c.operations = operations;
	c.pinned = pinned;
	c.started = 0;
	workload_start_next();
}

bool workload_is_done(void)
{
	return c.running == 0 && !workload_has_waiting() && txn_client_is_idle(c.txns);
}

void workload_poll(uint8_t from, uint8_t *frame, uint32_t bytes)
{
	struct client_completion done;
	struct frame_info f;

	if (frame && frame_is_udp(frame, bytes, &f))
		client_core_input(c.core, from, f.payload, f.payload_bytes, now_ns);
	for (; !frame && c.refused != 0; c.refused &= c.refused - 1) {
		uint32_t index = (uint32_t)__builtin_ctz(c.refused);

		start_single(&c.operations[index], index);
	}
	client_core_tick(c.core, now_ns);
	transmit();
	while (client_core_complete(c.core, &done))
		on_single(&done);
	if (c.running == 0 && workload_has_waiting())
		workload_start_next();
}

uint64_t workload_deadline_ns(void)
{
	return client_core_deadline_ns(c.core);
}

/* No operation times out, so the search finds one that never ends. */
void workload_create(void)
{
	const struct client_core_config settings = { .seed = 5,
						     .cluster = CLUSTER_ID,
						     .retransmit_ns = 1 * MS,
						     .failover_ns = 3 * MS,
						     .timeout_ns = 10000 * MS,
						     .ops_max = 48,
						     .shard_count = WORKERS,
						     .server_count = NODES };

	snapshot_include(&c, sizeof(c));
	c.core = client_core_init(snapshot_allocate(client_core_size(&settings)), &settings);
	locked_reads_of(c.core)->consults = true;
	c.key_bytes = config->has_long_keys ? LONG_KEY_BYTES : 1;
	for (uint32_t key = 0, name = 'a'; key < KEYS; name++) {
		memset(c.keys[key], (int)name, c.key_bytes);
		key += slot_shard_of_key(c.keys[key], c.key_bytes, WORKERS) == key % WORKERS;
	}
}

void workload_connect(void)
{
	c.txns = txn_client_create(&(struct txn_client_config) {
		.core = c.core, .ops_max = 24, .sequenced = true, .done = on_txn });
	must(c.txns != NULL);
}

void workload_disconnect(void)
{
	txn_client_destroy(c.txns);
}

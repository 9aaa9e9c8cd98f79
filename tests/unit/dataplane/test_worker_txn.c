/* SPDX-License-Identifier: Apache-2.0 */
/* Transactions on whole workers: in a full cluster, at a small MTU and with 0.1.0 clients. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "dataplane/client/core/txn/txn.h"
#include "dataplane/worker_priv.h"
#include "tests/unit/dataplane/worker_client.h"

#define MS	 1000000ull
#define MIB	 (1u << 20)
#define JOBS_MAX 48u
#define KEYS_MAX 64u
#define UPLOADS	 64u
#define OPS_MAX	 256u

/* A transaction that is started again until it fails or the load stops. */
struct job {
	struct txn txn;
	struct txn_key keys[KEYS_MAX];
	char names[KEYS_MAX][16];
	bool running;
};

static struct load {
	uint32_t jobs, keys, value_bytes;
	const char *hot; /* the only key, or NULL for new keys in every transaction */
	uint32_t running, commits, next_key;
	bool stops;
	struct job job[JOBS_MAX];
} load;

static struct client_core *core;
static struct txn_client *coordinator;
static uint64_t old_session;
static struct wire_message old_result;

static void receive(uint8_t from, const uint8_t *payload, uint32_t bytes)
{
	uint32_t offset = WIRE_HEADER_BYTES;
	struct wire_header h;

	assert_int_equal(wire_header_decode(payload, bytes, &h), WIRE_OK);
	if (old_session != 0 && h.session == old_session)
		wire_message_decode(payload, bytes, WIRE_REPLY, &offset, &old_result);
	else
		client_core_input(core, from, payload, bytes, rig.now_ns);
}

static enum status decide(struct txn *t)
{
	static const uint8_t value[1 << 16];

	for (uint32_t i = 0; i < t->key_count; i++)
		t->keys[i].write =
			(struct txn_write) { TXN_PUT, EDIT_CLEAR, load.value_bytes, value, 0 };
	return STATUS_OK;
}

static void done(void *context, struct txn *t, uint64_t tag)
{
	(void)context;
	load.job[tag].running = false;
	load.running--;
	load.commits += t->status == STATUS_OK;
}

static void start_job(uint32_t index)
{
	struct job *j = &load.job[index];

	for (uint32_t i = 0; i < load.keys; i++) {
		const char *name = load.hot ? load.hot : j->names[i];

		snprintf(j->names[i], sizeof(j->names[i]), "%u", load.next_key++);
		j->keys[i] = (struct txn_key) { .key = (const uint8_t *)name,
						.key_bytes = (uint16_t)strlen(name),
						.access = TXN_WRITE };
	}
	j->txn = (struct txn) { .keys = j->keys, .key_count = load.keys, .decide = decide };
	j->running = true;
	load.running++;
	assert_int_equal(
		txn_start(coordinator, &j->txn, index, (uint8_t)(index % RIG_NODES), rig.now_ns),
		STATUS_OK);
}

static void turn(void)
{
	uint8_t data[NETDEV_FRAME_MAX], node;
	uint16_t shard;
	uint32_t bytes;

	client_core_tick(core, rig.now_ns);
	txn_client_poll(coordinator, rig.now_ns);
	for (uint32_t i = 0; i < load.jobs && !load.stops; i++)
		if (!load.job[i].running && load.job[i].txn.status == STATUS_OK)
			start_job(i);
	while ((bytes = client_core_output(core, data + FRAME_HEADERS_BYTES, &node, &shard,
					   rig.now_ns)) != 0) {
		struct frame_addr to = rig_addr(node, shard);
		struct netdev_buf buf = { .data = data };

		buf.bytes = frame_udp_finish(data, bytes, &rig_client, &to);
		rig_deliver(&rig.node[node].net, &buf);
	}
	rig_turn(RIG_TURN_NS);
}

/* Starts the nodes of rig_make and a coordinator. */
static void start(void)
{
	struct client_core_config config = { .seed = 5,
					     .cluster = RIG_CLUSTER,
					     .retransmit_ns = 2 * MS,
					     .timeout_ns = 200 * MS,
					     .ops_max = OPS_MAX + UPLOADS,
					     .server_count = RIG_NODES };

	for (uint8_t n = 0; n < RIG_NODES; n++) {
		rig.node[n].config.session_window = SESSION_WINDOW;
		rig_start(n);
	}
	rig_serve();
	rig_turn(100 * MS);
	core = client_core_init(aligned_alloc(64, round_up(client_core_size(&config), 64)),
				&config);
	coordinator = txn_client_create(
		&(struct txn_client_config) { .core = core, .ops_max = OPS_MAX, .done = done });
	old_session = 0;
	rig.to_client = receive;
}

/* No resolver runs, so the coordinator must have unlocked every key. */
static void finish(enum status last)
{
	load.stops = true;
	while (!txn_client_is_idle(coordinator))
		turn();
	rig_turn(10 * MS);
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		struct store *store = worker_store(rig.node[n].worker);

		assert_int_not_equal(rig.node[n].stats.state, DATAPLANE_DISK_FAILED);
		for (uint32_t i = 0; i < store_usage(store).keys_end; i++) {
			const struct entry *e = store_entry(store, i);

			assert_false(e && entry_is_locked(e) &&
				     !lock_is_record(e->blob, e->key_bytes));
		}
	}
	for (struct job *j = load.job; j < load.job + load.jobs; j++)
		assert_int_equal(j->txn.status, last);
	txn_client_destroy(coordinator);
	free(core);
	rig_end();
}

struct fill {
	uint32_t keys_max, memory; /* of node 2 */
	uint32_t factor;	   /* the other nodes have this many times its memory */
	uint32_t keys, value_bytes;
	uint32_t stored_min; /* keys that must fit */
};

static void fill(void **state)
{
	const struct fill *f = *state;

	rig_make(RIG_NODES, 3);
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		struct worker_config *c = &rig.node[n].config;

		c->store.keys_max = f->keys_max;
		c->store.blob_bytes = (uint64_t)f->memory * (n == 2 ? 1 : f->factor);
		c->space_low_permille = 50;
		c->hello_ns = 50 * MS;
	}
	start();
	load = (struct load) { .jobs = JOBS_MAX, .keys = f->keys, .value_bytes = f->value_bytes };
	do
		turn();
	while (load.running != 0);
	assert_true(load.commits * f->keys >= f->stored_min);
	finish(STATUS_NO_SPACE);
}

/* The store's reserve is larger than the promise, but it cannot make up for log space. */
static void promised_log_space_is_kept(void **state)
{
	struct shards *s;

	(void)state;
	rig_engine = ENGINE_HERMES;
	rig_make(RIG_NODES, 1);
	for (uint8_t n = 0; n < RIG_NODES; n++)
		rig.node[n].config.store.blob_bytes = 32 * MIB;
	start();
	load = (struct load) { 0 };
	s = &rig.node[0].worker->shards;
	s->log->other_record_bytes = log_usable(s->log) / 2;
	admission_refresh(s);
	assert_in_range((uint64_t)s->in_flight_max * RIG_NODES * RECORD_BYTES_MAX, 1,
			log_usable(s->log) - s->promised);
	finish(STATUS_OK);
}

static void upload(void)
{
	static const uint8_t value[16000];
	const struct client_op op = { .type = WIRE_PUT,
				      .key = (const uint8_t *)"large",
				      .key_bytes = 5,
				      .body = (void *)value,
				      .body_bytes = sizeof(value) };

	assert_int_equal(client_core_submit(core, &op, rig.now_ns), STATUS_OK);
}

static void uploads_do_not_starve_commits(void **state)
{
	struct client_completion put;

	(void)state;
	rig_make(RIG_NODES, 1);
	for (uint8_t n = 0; n < RIG_NODES; n++)
		rig.node[n].config.store.blob_bytes = 16 * MIB;
	start();
	load = (struct load) { .keys = 1, .value_bytes = 10, .hot = "small" };
	for (uint32_t i = 0; i < UPLOADS; i++)
		upload();
	for (uint32_t puts = 0; puts < 500; turn()) {
		for (; client_core_complete(core, &put); puts++) {
			assert_int_equal(put.status, STATUS_OK);
			upload();
		}
		load.jobs = puts >= UPLOADS;
	}
	assert_in_range(load.commits, 10, UINT32_MAX);
	finish(STATUS_OK);
}

static void largest_entry_is_locked_at_small_mtu(void **state)
{
	char key[KEY_BYTES_MAX + 1] = "";

	(void)state;
	memset(key, 'k', KEY_BYTES_MAX);
	rig_make(RIG_NODES, 1);
	for (uint8_t n = 0; n < RIG_NODES; n++)
		rig.node[n].net.link.mtu = 1460;
	start();
	rig.loss_percent = 5;
	load = (struct load) { .jobs = 1, .keys = 1, .value_bytes = VALUE_BYTES_MAX, .hot = key };
	do
		turn();
	while (load.running != 0 && load.commits < 20);
	rig.loss_percent = 0;
	finish(STATUS_OK);
}

/* Returns the status of a request from a client that announces no capabilities. */
static enum status old_request(uint8_t node, enum wire_type type, uint64_t id)
{
	struct wire_message m = message(type, id, load.hot, type == WIRE_PUT ? "old" : "");

	old_result.id = 0;
	ask(node, old_session, &m, 1);
	for (uint64_t end_ns = rig.now_ns + 20 * MS; old_result.id != id; turn())
		assert_true(rig.now_ns < end_ns);
	return old_result.status;
}

static void old_client_is_refused_at_most_once(void **state)
{
	(void)state;
	rig_engine = ENGINE_RAFT;
	for (uint8_t node = 0; node < RIG_NODES; node++) {
		uint32_t refusals = 0;

		rig_make(RIG_NODES, 1);
		start();
		rig.to_client = NULL;
		old_session = open_session(node, 1, 1);
		rig.to_client = receive;
		load = (struct load) { .jobs = JOBS_MAX, .keys = 1, .hot = "hot" };
		while (load.commits == 0)
			turn();
		for (uint64_t id = 1; id < 200; id += 2) {
			refusals += old_request(node, WIRE_PUT, id) != STATUS_OK;
			assert_int_equal(old_request(node, WIRE_GET, id + 1), STATUS_OK);
		}
		assert_int_equal(refusals, 1);
		assert_true(load.commits >= 20);
		finish(STATUS_OK);
	}
}

#define FILL(name, ...)                                \
	{                                              \
		name, fill, NULL, NULL, &(struct fill) \
		{                                      \
			__VA_ARGS__                    \
		}                                      \
	}

int main(void)
{
	const struct CMUnitTest both[] = {
		FILL("out_of_keys", 400, 2 * MIB, 1, 2, 100, 100),
		FILL("out_of_memory", 20000, MIB, 1, 1, 800, 900),
		FILL("out_of_memory_with_large_records", 20000, 2 * MIB, 1, 32, 800, 1400),
		FILL("one_node_out_of_memory", 20000, MIB, 8, 16, 800, 700),
		FILL("out_of_log", 20000, 16 * MIB, 1, 2, 15000, 150),
		cmocka_unit_test(uploads_do_not_starve_commits),
		cmocka_unit_test(largest_entry_is_locked_at_small_mtu),
	};
	const struct CMUnitTest once[] = {
		cmocka_unit_test(old_client_is_refused_at_most_once),
		cmocka_unit_test(promised_log_space_is_kept),
	};
	int failed = 0;

	for (rig_engine = ENGINE_HERMES; rig_engine <= ENGINE_RAFT; rig_engine++)
		failed += cmocka_run_group_tests(both, NULL, NULL);
	return failed + cmocka_run_group_tests(once, NULL, NULL);
}

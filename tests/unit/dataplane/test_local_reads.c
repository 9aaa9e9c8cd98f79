/* SPDX-License-Identifier: Apache-2.0 */
/* Reads that take no step: multi-gets, and the leases that workers publish for direct reads. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "dataplane/client/core/core_priv.h"
#include "dataplane/client/core/txn/txn.h"
#include "dataplane/worker_priv.h"
#include "replication/core/slot.h"
#include "replication/core/txn/get_many.h"
#include "replication/core/txn/sequence.h"
#include "replication/raft_shard/raft_shard_priv.h"
#include "replication/replica_inspect.h"
#include "storage/store_reader.h"
#include "tests/unit/dataplane/worker_rig.h"

#define MS	    1000000ull
#define SHARDS	    4u
#define KEYS	    200u
#define OPS	    256u
#define LARGE_BYTES 2000u
#define READER_NS   (1000 * MS) /* how far the readers' clock is ahead */

static struct client_core *core;
static struct txn_client *coordinator;

static struct {
	uint32_t gets, multi_gets, lost_bytes;
	uint8_t lost[FRAME_PAYLOAD_MAX];
	bool loses_part, cuts_node_2, forges_parts;
} net;

/* Key i is the number i. Its value repeats that byte. */
static struct {
	struct txn txn;
	struct txn_key keys[KEYS];
	uint8_t names[KEYS];
	uint32_t bytes[KEYS]; /* the expected length; 0 for an absent key */
	bool done;
} snapshot;

static uint64_t reader_ns(void *context)
{
	(void)context;
	return rig.now_ns + rig.ahead_ns + READER_NS;
}

static uint64_t wall_ms(void *context)
{
	(void)context;
	return 1700000000000ull + rig.now_ns / MS;
}

static bool drops(const struct netdev_buf *buf)
{
	struct wire_header h;

	return net.cuts_node_2 &&
	       wire_header_decode(buf->data + FRAME_HEADERS_BYTES, buf->bytes - FRAME_HEADERS_BYTES,
				  &h) == WIRE_OK &&
	       h.to == 2;
}

static void receive(uint8_t from, const uint8_t *payload, uint32_t bytes)
{
	uint8_t copy[FRAME_PAYLOAD_MAX], *first = copy + WIRE_HEADER_BYTES;

	memcpy(copy, payload, bytes);
	if (net.forges_parts && first[0] == WIRE_VALUES && load_u32(first + 16) != 0) {
		first[15] ^= 1; /* another execution, with another value */
		copy[bytes - 1] ^= 1;
	}
	if (net.loses_part && first[0] == WIRE_VALUES && load_u32(first + 16) == 0) {
		memcpy(net.lost, payload, net.lost_bytes = bytes);
		return;
	}
	wire_seal(copy, bytes);
	client_core_input(core, from, copy, bytes, rig.now_ns);
}

static void turn(void)
{
	uint8_t data[NETDEV_FRAME_MAX], *payload = data + FRAME_HEADERS_BYTES, node;
	struct wire_message m;
	uint16_t shard;
	uint32_t bytes;

	client_core_tick(core, rig.now_ns);
	txn_client_poll(coordinator, rig.now_ns);
	while ((bytes = client_core_output(core, payload, &node, &shard, rig.now_ns)) != 0) {
		struct frame_addr to = rig_addr(node, shard);
		struct netdev_buf buf = { .data = data };

		for (uint32_t at = WIRE_HEADER_BYTES; at < bytes;) {
			assert_int_equal(wire_message_decode(payload, bytes, WIRE_REQUEST, &at, &m),
					 WIRE_OK);
			net.gets += m.type == WIRE_GET;
			net.multi_gets += m.type == WIRE_GET_MANY;
		}
		buf.bytes = frame_udp_finish(data, bytes, &rig_client, &to);
		rig_deliver(&rig.node[node].net, &buf);
	}
	rig_turn(RIG_TURN_NS);
}

static void start_put(uint8_t key, uint32_t bytes, uint64_t ttl_ms)
{
	static uint8_t value[LARGE_BYTES];
	struct client_op op = {
		.type = ttl_ms != 0 ? WIRE_EDIT : WIRE_PUT,
		.key = &key,
		.key_bytes = 1,
		.edit = { .change = EDIT_PUT, .timing = EDIT_IN, .deadline.due_ms = ttl_ms }
	};

	memset(value, key, bytes);
	op.value = op.body = value;
	*(bytes > VALUE_BYTES_MAX ? &op.body_bytes : &op.value_bytes) = bytes;
	if (op.body_bytes == 0)
		op.body = NULL;
	assert_int_equal(client_core_submit(core, &op, rig.now_ns), STATUS_OK);
	snapshot.bytes[key] = bytes;
}

static void put(uint8_t key, uint32_t bytes, uint64_t ttl_ms)
{
	struct client_completion done;

	start_put(key, bytes, ttl_ms);
	while (!client_core_complete(core, &done))
		turn();
	assert_int_equal(done.status, STATUS_OK);
}

static enum status check_values(struct txn *t)
{
	for (uint32_t i = 0; i < t->key_count; i++) {
		assert_int_equal(t->keys[i].exists, snapshot.bytes[i] != 0);
		assert_int_equal(t->keys[i].version.version != 0, snapshot.bytes[i] != 0);
		assert_int_equal(t->keys[i].value_bytes, snapshot.bytes[i]);
		for (uint32_t at = 0; at < snapshot.bytes[i]; at++)
			assert_int_equal(t->keys[i].value[at], i);
	}
	return STATUS_OK;
}

static void on_done(void *context, struct txn *t, uint64_t tag)
{
	(void)context, (void)t, (void)tag;
	snapshot.done = true;
}

static void start_snapshot(uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		snapshot.names[i] = (uint8_t)i;
		snapshot.keys[i] = (struct txn_key) { .key = &snapshot.names[i],
						      .key_bytes = 1,
						      .access = TXN_READ };
	}
	snapshot.txn =
		(struct txn) { .keys = snapshot.keys, .key_count = count, .decide = check_values };
	snapshot.done = false;
	net.gets = net.multi_gets = 0;
	assert_int_equal(txn_start(coordinator, &snapshot.txn, 0, 0, rig.now_ns), STATUS_OK);
}

static enum status await_snapshot(void)
{
	while (!snapshot.done)
		turn();
	return snapshot.txn.status;
}

static void expect_snapshot(uint32_t count)
{
	start_snapshot(count);
	assert_int_equal(await_snapshot(), STATUS_OK);
}

static int set_up(void **state)
{
	const struct client_core_config config = { .seed = 5,
						   .cluster = RIG_CLUSTER,
						   .retransmit_ns = 5 * MS,
						   .timeout_ns = 200 * MS,
						   .ops_max = OPS + 1,
						   .merge_reads = true,
						   .server_count = RIG_NODES };

	memset(&net, 0, sizeof(net));
	memset(&snapshot, 0, sizeof(snapshot));
	rig_engine = *state ? ENGINE_RAFT : ENGINE_HERMES;
	rig_make(RIG_NODES, SHARDS);
	rig.to_client = receive;
	rig.drops = drops;
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		rig.node[n].config.session_window = SESSION_WINDOW;
		rig.node[n].config.wall_ms = wall_ms;
		rig.node[n].config.reader_ns = reader_ns;
		rig_start(n);
	}
	rig_serve();
	rig_turn(*state ? 300 * MS : 100 * MS);
	core = client_core_init(aligned_alloc(64, round_up(client_core_size(&config), 64)),
				&config);
	coordinator = txn_client_create(
		&(struct txn_client_config) { .core = core, .ops_max = OPS, .done = on_done });
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	txn_client_destroy(coordinator);
	free(core);
	rig_end();
	return 0;
}

/* Writes 30 of 40 keys, and lets the client open its sessions and learn the number of workers. */
static void prepare(void)
{
	for (uint8_t key = 0; key < 30; key++)
		put(key, 200, key == 7 ? 60000 : 0);
	expect_snapshot(40);
	expect_snapshot(40);
}

static void one_request_reads_a_snapshot(void **state)
{
	(void)state;
	prepare();
	expect_snapshot(40);
	assert_true(net.multi_gets == 1 && net.gets == 0);
	assert_in_range(snapshot.keys[7].ttl_ms, 50000, 60000);
	assert_int_equal(snapshot.keys[8].ttl_ms, 0);
}

static void several_requests_are_validated(void **state)
{
	(void)state;
	prepare();
	expect_snapshot(KEYS);
	assert_true(net.multi_gets == 4 && net.gets == 0);
}

static void other_keys_get_their_own_requests(void **state)
{
	(void)state;
	prepare();
	put(1, LARGE_BYTES, 0);
	put(2, 10, 1);
	rig_turn(5 * MS);
	snapshot.bytes[2] = 0;
	expect_snapshot(40);
	assert_in_range(net.gets, 2, 6);
	for (uint8_t key = 0; key < 40; key++) /* more than one response holds */
		put(key, VALUE_BYTES_MAX, 0);
	expect_snapshot(40);
}

static void an_uncommitted_value_is_not_read(void **state)
{
	(void)state;
	prepare();
	net.cuts_node_2 = true;
	start_put(3, 100, 0);
	for (uint32_t i = 0; i < 20; i++)
		turn();
	start_snapshot(40);
	for (uint32_t i = 0; i < 100; i++)
		turn();
	assert_false(snapshot.done);
	net.cuts_node_2 = false;
	assert_int_equal(await_snapshot(), STATUS_OK);
}

static void a_paused_worker_returns_no_value(void **state)
{
	(void)state;
	prepare();
	assert_true(worker_set_lease(rig.node[0].worker, 1, rig.now_ns + 50 * MS, rig.now_ns));
	rig.ahead_ns = 50 * MS;
	start_snapshot(40);
	assert_int_equal(await_snapshot(), STATUS_NOT_SERVING);
}

static void parts_of_different_executions_are_not_mixed(void **state)
{
	(void)state;
	prepare();
	net.forges_parts = true;
	expect_snapshot(40);
	assert_int_not_equal(client_core_counters(core)->retransmits, 0);
}

static void a_raft_follower_gets_single_reads(void **state)
{
	uint32_t led = 0;

	(void)state;
	prepare();
	for (uint8_t key = 0; key < 40; key++) {
		struct replica *r =
			worker_replica(rig.node[0].worker, (uint16_t)op_shard_of(core, &key, 1));

		led += raft_role(replica_raft(r)) == RAFT_LEADER;
	}
	expect_snapshot(40);
	assert_in_range(led, 2, 39);
	assert_true(net.multi_gets == 2 && net.gets == 2 * (40 - led));
}

/* The transaction client refuses this key, so the test builds the request itself. */
static void the_sequence_record_is_skipped(void **state)
{
	uint8_t list[GET_MANY_LENGTH_BYTES + SEQUENCE_KEY_BYTES], response[256], route = 0;
	struct client_many many = { .data = response, .bytes_max = sizeof(response) };
	struct client_op op = { .type = WIRE_GET,
				.key = &route,
				.key_bytes = 1,
				.value = list,
				.value_bytes = sizeof(list),
				.many = &many };
	struct client_completion done;

	(void)state;
	prepare();
	store_u16(list, SEQUENCE_KEY_BYTES);
	memcpy(list + GET_MANY_LENGTH_BYTES, SEQUENCE_KEY, SEQUENCE_KEY_BYTES);
	assert_int_equal(client_core_submit(core, &op, rig.now_ns), STATUS_OK);
	while (!client_core_complete(core, &done))
		turn();
	assert_int_equal(done.status, STATUS_OK);
	assert_int_equal(many.bytes, GET_MANY_HEAD_BYTES + 1);
	assert_int_equal(response[GET_MANY_HEAD_BYTES], GET_MANY_SKIPPED);
}

static void malformed_key_lists_are_rejected(void **state)
{
	uint8_t list[3 * (GET_MANY_KEYS_MAX + 1)], payload[FRAME_PAYLOAD_MAX];
	struct wire_message m = {
		.type = WIRE_GET_MANY, .key = list, .key_bytes = 1, .value = list
	};
	struct wire_message decoded;

	(void)state;
	for (uint32_t at = 0; at < sizeof(list); at += 3)
		memcpy(list + at, (const uint8_t[]) { 1, 0, 'k' }, 3);
	for (m.value_bytes = 1; m.value_bytes <= sizeof(list); m.value_bytes++) {
		uint32_t offset = 0;

		wire_message_encode(payload, &m);
		assert_int_equal(wire_message_decode(payload, sizeof(payload), WIRE_REQUEST,
						     &offset, &decoded),
				 m.value_bytes % 3 == 0 && m.value_bytes < sizeof(list)
					 ? WIRE_OK
					 : WIRE_BAD_FIELD);
	}
	assert_false(get_many_keys_ok((const uint8_t[]) { 0, 0, 1, 0, 'k' }, 5));
	assert_false(get_many_keys_ok((const uint8_t[]) { 2, 0, 'k' }, 3));
}

/* ---- direct reads ---------------------------------------------------------------------------- */

static struct store_reader reader_of(uint8_t node)
{
	struct store_reader reader;

	assert_true(store_reader_init(&reader, worker_store(rig.node[node].worker),
				      store_size(&rig.node[node].config.store)));
	return reader;
}

static uint64_t until_ns(uint8_t node, uint16_t shard)
{
	struct store_reader reader = reader_of(node);

	return store_reader_until_ns(&reader, shard);
}

static void every_replica_has_readable_values(void **state)
{
	uint8_t key = 5, buffer[FIELD_BYTES_MAX];
	struct store_copy copy;

	(void)state;
	put(key, 10, 0);
	put(key, 300, 0);
	rig_turn(50 * MS);
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		struct store_reader reader = reader_of(n);

		assert_int_equal(store_reader_copy(&reader, store_reader_hash(&reader, &key, 1),
						   &key, 1, buffer, &copy),
				 STORE_READ_OK);
		assert_int_equal(copy.value_bytes, 300);
	}
}

static bool is_live(uint8_t node, uint8_t key)
{
	struct store_reader reader = reader_of(node);
	uint8_t buffer[FIELD_BYTES_MAX];
	struct store_copy copy;

	return store_reader_copy(&reader, store_reader_hash(&reader, &key, 1), &key, 1, buffer,
				 &copy) == STORE_READ_OK &&
	       copy.is_timed &&
	       store_reader_is_live(&reader, slot_shard_of_key(&key, 1, SHARDS), &copy.deadline,
				    reader_ns(NULL));
}

static void a_ttl_is_readable_until_shortly_before_it_ends(void **state)
{
	(void)state;
	put(5, 10, 700);
	put(6, 10, 60000);
	rig_turn(50 * MS);
	for (uint8_t n = 0; n < RIG_NODES; n++)
		assert_true(is_live(n, 5));
	rig_turn(200 * MS);
	for (uint8_t n = 0; n < RIG_NODES; n++)
		assert_true(!is_live(n, 5) && is_live(n, 6));
	rig.ahead_ns = 250 * MS; /* the workers are paused, but their leases have no end */
	assert_false(is_live(0, 6));
}

static void the_clocks_bound_gives_the_remaining_ttl(void **state)
{
	struct clocks c = { .base_ns = 1, .drift_ppm = 200 };
	const struct deadline d = { 9000, 1000, writer_make(1, 4) };
	struct clocks_bound bound;

	(void)state;
	c.steady[1][0] = (struct steady_clock) { 4, 1000 * MS, 1, 1 };
	clocks_bound(&c, 500 * MS, &bound);
	assert_int_equal(clocks_bound_left_ms(&bound, &d, 1), 7999);
	for (uint64_t now_ns = 5 * MS; now_ns < 250 * MS; now_ns += 1234567)
		assert_in_range(clocks_bound_left_ms(&bound, &d, now_ns) -
					clocks_left_ms(&c, &d, now_ns),
				0, 2);
	c.held = 1u << 1;
	clocks_bound(&c, 500 * MS, &bound);
	assert_int_equal(clocks_bound_left_ms(&bound, &d, MS), 0);
}

/* Compares the bound with the node's own decision, across restarts of the clock's owner. */
static void the_clocks_bound_never_hides_an_expiry(void **state)
{
	uint32_t live = 0;
	uint64_t random = 1;

	(void)state;
	for (uint32_t i = 0; i < 20000; i++) {
		struct clocks c = { .base_ns = 1 };
		struct clocks_bound bound;
		uint64_t n[10];

		for (uint32_t j = 0; j < ARRAY_LEN(n); j++)
			n[j] = (random = random * 6364136223846793005ull + 1) >> 54;
		for (uint32_t j = 0; j < 2; j++)
			c.steady[1][j] = (struct steady_clock) { 4 - 2 * j, n[j] * MS, n[2 + j] | 1,
								 n[4 + j] };
		struct deadline d = { n[6] + n[7], n[6], writer_make(1, 1 + (uint32_t)n[8] % 5) };

		clocks_bound(&c, 1 + n[9] * MS, &bound);
		if (!clocks_bound_precedes(&bound, &d))
			continue;
		live++;
		assert_true(clocks_left_ms(&c, &d, 1 + n[9] * MS) > 0);
	}
	assert_true(live > 2000);
}

static void the_published_lease_ends_first(void **state)
{
	struct view next = *replica_view(worker_replica(rig.node[0].worker, 0));

	(void)state;
	assert_true(worker_set_lease(rig.node[0].worker, 1, rig.now_ns + 800 * MS, rig.now_ns));
	assert_in_range(until_ns(0, 3) - reader_ns(NULL), 690 * MS, 700 * MS);
	next.epoch++;
	assert_true(worker_install_view(rig.node[0].worker, &next, rig.now_ns));
	assert_int_equal(until_ns(0, 3), 0);
	assert_int_not_equal(until_ns(1, 3), 0);
	shards_fail(&rig.node[1].worker->shards);
	assert_int_equal(until_ns(1, 3), 0);
}

static void only_a_current_raft_leader_is_readable(void **state)
{
	(void)state;
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		struct replica *r = worker_replica(rig.node[n].worker, 0);

		assert_int_equal(until_ns(n, 0) > reader_ns(NULL),
				 raft_role(replica_raft(r)) == RAFT_LEADER);
		raft_shard_of(r)->applied--;
		readers_update(&rig.node[n].worker->shards, 0);
		assert_int_equal(until_ns(n, 0), 0);
	}
}

/* ---- merged reads ---------------------------------------------------------------------------- */

static struct client_completion results[KEYS];

static void start_get(uint8_t key, uint64_t timeout_ns)
{
	static uint8_t buffers[KEYS][LARGE_BYTES];
	struct client_op op = { .type = WIRE_GET,
				.key = &key,
				.key_bytes = 1,
				.only_left = key % 10 == 9,
				.body = key % 2 ? buffers[key] : NULL,
				.body_bytes = key % 2 ? LARGE_BYTES : 0,
				.timeout_ns = timeout_ns,
				.tag = key };

	assert_int_equal(client_core_submit(core, &op, rig.now_ns), STATUS_OK);
}

static void start_gets(uint32_t count)
{
	net.gets = net.multi_gets = 0;
	for (uint32_t key = 0; key < count; key++)
		start_get((uint8_t)key, 0);
}

/* Waits until only `left` operations are open. An update's result is stored as that of key 0. */
static void await_results(uint32_t left)
{
	struct client_completion done;

	while (client_core_open(core) > left) {
		if (client_core_complete(core, &done))
			results[done.tag] = done;
		else
			turn();
	}
}

/* Compares the results with those of single GETs. */
static void expect_single_results(uint32_t count)
{
	for (uint32_t key = 0; key < count; key++) {
		const struct client_completion merged = results[key], *single = &results[key];

		start_get((uint8_t)key, 0);
		await_results(0);
		assert_int_equal(merged.status, single->status);
		assert_int_equal(merged.durability, single->durability);
		assert_true(merged.node == single->node && op_ts_same(merged.ts, single->ts));
		assert_in_range(merged.number, single->number, single->number * 101 / 100);
		assert_int_equal(merged.is_body, single->is_body);
		assert_int_equal(merged.value_bytes, single->value_bytes);
		assert_memory_equal(merged.value, single->value,
				    single->is_body ? 0 : single->value_bytes);
	}
}

static void prepare_merges(void)
{
	for (uint8_t key = 0; key < 30; key++)
		put(key, 100, key == 7 || key == 9 ? 60000 : 0);
	start_gets(40);
	await_results(0);
}

static void merged_reads_equal_single_ones(void **state)
{
	struct client_op delete = { .type = WIRE_DEL,
				    .key = (const uint8_t *)"\5",
				    .key_bytes = 1 };

	prepare_merges();
	start_gets(40);
	await_results(0);
	assert_true(net.multi_gets == 1 && (*state || net.gets == 0));
	assert_in_range(client_core_counters(core)->reads_merged, 2, 80);
	put(1, LARGE_BYTES, 0);
	put(2, LARGE_BYTES, 0); /* its read has no buffer */
	put(3, 10, 1);
	put(6, 1000, 0);
	put(11, 1000, 0);
	rig_turn(5 * MS);
	assert_int_equal(client_core_submit(core, &delete, rig.now_ns), STATUS_OK);
	await_results(0);
	start_gets(40);
	await_results(0);
	expect_single_results(40);
}

static void unexpectedly_large_values_are_all_read(void **state)
{
	(void)state;
	prepare_merges();
	for (uint8_t key = 0; key < 40; key++)
		put(key, 800, 0);
	start_gets(40);
	await_results(0);
	assert_true(net.multi_gets == 1 && net.gets > 10);
	expect_single_results(40);
	start_gets(40);
	await_results(0);
	assert_int_equal(net.multi_gets, 0);
}

static void a_merged_read_keeps_its_order_with_updates(void **state)
{
	(void)state;
	prepare_merges();
	start_gets(40);
	start_put(3, 50, 0);
	await_results(0);
	assert_true(results[3].value_bytes == 100 && net.gets == 1);
	start_put(3, 60, 0);
	start_gets(40);
	await_results(0);
	assert_true(results[3].value_bytes == 60 && net.gets == 1);
}

static void a_lost_part_delays_only_its_reads(void **state)
{
	(void)state;
	prepare_merges();
	net.loses_part = true;
	start_gets(40);
	await_results(0);
	assert_in_range(net.gets, 1, 20);
	client_core_input(core, 0, net.lost, net.lost_bytes, rig.now_ns);
	assert_int_equal(client_core_counters(core)->drop_unmatched, 1);
	expect_single_results(40);
}

/* On a slow path, a read must not have to wait for the response to its retransmission. */
static void a_late_part_still_counts(void **state)
{
	uint64_t merged;

	(void)state;
	prepare_merges();
	net.loses_part = true;
	start_gets(4);
	while (net.lost_bytes == 0)
		turn();
	merged = client_core_counters(core)->reads_merged;
	client_core_tick(core, rig.now_ns += 6 * MS);
	assert_int_equal(client_core_counters(core)->retransmits, 4);
	client_core_input(core, 0, net.lost, net.lost_bytes, rig.now_ns);
	assert_int_equal(client_core_counters(core)->reads_merged, merged + 4);
	await_results(0);
	expect_single_results(4);
}

static void a_merged_read_keeps_its_timeout(void **state)
{
	uint64_t start_ns;

	(void)state;
	prepare_merges();
	start_ns = rig.now_ns;
	net.loses_part = true;
	start_gets(3);
	start_get(3, MS);
	await_results(3);
	assert_int_equal(results[3].status, STATUS_NOT_SERVING);
	assert_in_range(rig.now_ns - start_ns, MS, 2 * MS);
	await_results(0);
	expect_single_results(3);
}

static void a_paused_worker_serves_no_merged_read(void **state)
{
	(void)state;
	prepare_merges();
	assert_true(worker_set_lease(rig.node[0].worker, 1, rig.now_ns + 50 * MS, rig.now_ns));
	rig.ahead_ns = 50 * MS;
	start_gets(40);
	await_results(0);
	for (uint32_t key = 0; key < 40; key++)
		assert_int_equal(results[key].status, STATUS_NOT_SERVING);
}

static void merged_reads_cannot_name_a_record(void **state)
{
	uint8_t data[FRAME_PAYLOAD_MAX];
	struct wire_message m = { .type = WIRE_GET_MANY,
				  .flags = GET_MANY_MERGED,
				  .key = (const uint8_t *)SEQUENCE_KEY,
				  .key_bytes = SEQUENCE_KEY_BYTES,
				  .value = (const uint8_t *)"\1\0k",
				  .value_bytes = 3 };
	uint32_t at = 0;

	(void)state;
	wire_message_encode(data, &m);
	assert_int_equal(wire_message_decode(data, wire_message_bytes(&m), WIRE_REQUEST, &at, &m),
			 WIRE_BAD_FIELD);
}

static void merged_reads_survive_a_fork(void **state)
{
	(void)state;
	prepare_merges();
	start_gets(40);
	client_core_reset_identity(core, 77, true, rig.now_ns);
	await_results(0);
	expect_single_results(40);
}

/* ---- read-modify-writes ---------------------------------------------------------------------- */

static void all_clients_choose_one_home(void **state)
{
	uint32_t keys_at[RIG_NODES] = { 0 };

	(void)state;
	for (uint32_t i = 0; i < 900; i++) {
		const uint8_t *key = (const uint8_t *)&i;

		memcpy(core->node, (const uint8_t[]) { 0, 1, 2 }, 3);
		uint8_t node = route_home(core, key, 4, 7);

		keys_at[node]++;
		assert_int_not_equal(route_home(core, key, 4, 7 & ~server_bit(node)), node);
		assert_int_equal(route_home(core, key, 4, 7 & ~server_bit((node + 1u) % 3)), node);
		memcpy(core->node, (const uint8_t[]) { 2, 0, 1 },
		       3); /* another order of endpoints */
		assert_int_equal(core->node[route_home(core, key, 4, 7)], node);
	}
	for (uint8_t n = 0; n < RIG_NODES; n++)
		assert_in_range(keys_at[n], 240, 360);
}

int main(void)
{
#define HERMES(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
#define RAFT(name)   cmocka_unit_test_prestate_setup_teardown(name, set_up, tear_down, &core)
	const struct CMUnitTest tests[] = {
		HERMES(one_request_reads_a_snapshot),
		HERMES(several_requests_are_validated),
		HERMES(other_keys_get_their_own_requests),
		HERMES(an_uncommitted_value_is_not_read),
		HERMES(a_paused_worker_returns_no_value),
		HERMES(parts_of_different_executions_are_not_mixed),
		HERMES(the_sequence_record_is_skipped),
		RAFT(a_raft_follower_gets_single_reads),
		cmocka_unit_test(malformed_key_lists_are_rejected),
		HERMES(every_replica_has_readable_values),
		RAFT(every_replica_has_readable_values),
		HERMES(a_ttl_is_readable_until_shortly_before_it_ends),
		RAFT(a_ttl_is_readable_until_shortly_before_it_ends),
		cmocka_unit_test(the_clocks_bound_never_hides_an_expiry),
		cmocka_unit_test(the_clocks_bound_gives_the_remaining_ttl),
		HERMES(the_published_lease_ends_first),
		RAFT(only_a_current_raft_leader_is_readable),
		HERMES(merged_reads_equal_single_ones),
		RAFT(merged_reads_equal_single_ones),
		HERMES(unexpectedly_large_values_are_all_read),
		HERMES(a_merged_read_keeps_its_order_with_updates),
		HERMES(a_lost_part_delays_only_its_reads),
		HERMES(a_late_part_still_counts),
		HERMES(a_merged_read_keeps_its_timeout),
		HERMES(a_paused_worker_serves_no_merged_read),
		HERMES(merged_reads_survive_a_fork),
		cmocka_unit_test(merged_reads_cannot_name_a_record),
		HERMES(all_clients_choose_one_home),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

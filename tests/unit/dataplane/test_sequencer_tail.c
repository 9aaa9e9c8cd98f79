/* SPDX-License-Identifier: Apache-2.0 */
/* A node loses the tail of a log that holds sequence records or their parts. */
#include "dataplane/client/core/txn/txn_program.h"
#include "replication/core/number.h"
#include "replication/replica_inspect.h"
#include "tests/unit/dataplane/sequencer_rig.h"

static char keys[4][2]; /* of shards 0, 1, 0 and 1 */
#define A keys[0]
#define B keys[1]
#define C keys[2]
#define D keys[3]

#define ALL_WORKERS 0x3u
#define WORKER_1    0x2u
#define LARGE_BYTES (32u << 10)

static bool is_running;

static void on_done(void *context, struct txn *t, uint64_t tag)
{
	(void)context;
	(void)tag;
	is_running = false;
	txn_program_finish(t);
}

static void run_for(uint64_t ns)
{
	for (uint64_t end_ns = rig.now_ns + ns; rig.now_ns < end_ns;)
		sequencer_rig_turn();
}

/* Runs a transaction until it commits or times out. */
static void run_ops(const struct cairn_txn_op *ops, uint32_t count, uint64_t timeout_ns)
{
	const struct cairn_txn_request request = { .then_ops = ops,
						   .then_count = count,
						   .timeout_ns = timeout_ns };
	struct cairn_txn_result result = { 0 };

	is_running = true;
	assert_int_equal(
		txn_start(client.txns, txn_program_create(&request, &result), 0, 0, rig.now_ns),
		STATUS_OK);
	while (is_running)
		sequencer_rig_turn();
	cairn_txn_result_free(&result);
}

static void increment(const char *first, const char *second, uint64_t timeout_ns)
{
	const struct cairn_txn_op ops[] = {
		{ .kind = CAIRN_TXN_INCR, .key = { first, 1 }, .delta = 1 },
		{ .kind = CAIRN_TXN_INCR, .key = { second, 1 }, .delta = 1 },
	};

	run_ops(ops, ARRAY_LEN(ops), timeout_ns);
}

/* Sends a single-key request. Returns the number in the response, or 0 without one. */
static int64_t request(uint8_t node, enum wire_type type, const char *key, const char *value)
{
	const struct client_op op = { .type = type,
				      .server = node,
				      .key = (const uint8_t *)key,
				      .key_bytes = 1,
				      .value = (const uint8_t *)value,
				      .value_bytes = (uint32_t)strlen(value) };
	struct client_completion done;
	int64_t number = 0;

	assert_int_equal(client_core_submit(client.core, &op, rig.now_ns), STATUS_OK);
	while (!client_core_complete(client.core, &done))
		sequencer_rig_turn();
	if (type == WIRE_GET && done.status == STATUS_NOT_FOUND)
		return 0;
	assert_int_equal(done.status, STATUS_OK);
	if (type == WIRE_GET)
		assert_true(number_parse(done.value, (uint16_t)done.value_bytes, &number));
	return number;
}

static int64_t get(uint8_t node, const char *key)
{
	return request(node, WIRE_GET, key, "");
}

/* Fills `names` with one-byte keys of shard 1, other than B and D. */
static void name_keys(char (*names)[2], uint32_t count)
{
	for (uint32_t i = 0, name = 1; i < count; name++) {
		names[i][0] = (char)name;
		names[i][1] = 0;
		i += slot_shard_of_key((const uint8_t *)names[i], 1, SHARDS) == 1 &&
		     names[i][0] != B[0] && names[i][0] != D[0];
	}
}

/* A and B start as 1. */
static int set_up(void **state)
{
	(void)state;
	for (uint32_t i = 0, name = 'a'; i < ARRAY_LEN(keys); name++) {
		keys[i][0] = (char)name;
		i += slot_shard_of_key((const uint8_t *)keys[i], 1, SHARDS) == i % SHARDS;
	}
	sequencer_rig_begin(on_done);
	increment(A, B, 0);
	for (uint8_t n = 0; n < rig.count; n++)
		assert_int_equal(get(n, A) + get(n, B), 2);
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	sequencer_rig_end();
	return 0;
}

static void restart_with(uint8_t nodes)
{
	for (uint8_t n = 0; n < rig.count; n++) {
		if (rig.node[n].worker[0])
			stop(n);
		rig.node[n].config.membership.life = membership_life(0x1234u << n);
		rig.node[n].config.join_delta = true;
		if (nodes >> n & 1)
			start(n, 0);
	}
	run_for(200 * MS);
}

/* From here on, these logs of node 0 write to a volatile cache. */
static void start_caching(uint8_t workers)
{
	struct membership_command copies = { .verb = VERB_COPIES, .value = 2 };

	(void)control_command(&rig.node[0].control, &copies);
	run_for(20 * MS);
	for (uint8_t w = 0; w < WORKERS; w++)
		if (workers >> w & 1)
			sim_disk_keep(rig.node[0].disk[w]);
}

/* The power fails, and node 1 is excluded before node 0 has reconciled with node 2. */
static void lose_cache(uint8_t workers)
{
	stop(0);
	for (uint8_t w = 0; w < WORKERS; w++)
		if (workers >> w & 1)
			sim_disk_put_back(rig.node[0].disk[w]);
	rig.loses = WIRE_DIGEST;
	restart_with(0x05);
	assert_int_equal(view_write_set(membership_installed(service(0))), 0x05);
	rig.loses = 0;
}

/* Node 0 resumes alone, and node 1 joins it. */
static void resume_with_shadow(void)
{
	restart_with(0x03);
	(void)await(0x03);
	assert_int_equal(rig.node[0].restarts, 0);
}

static void expect(const char *key, int64_t number)
{
	assert_int_equal(get(0, key), number);
	assert_int_equal(get(1, key), number);
}

static uint32_t delayed_digests;

static bool delays_shard_0(uint8_t to, const struct netdev_buf *buf)
{
	(void)to;
	if (delayed_digests == 0 || !sequencer_rig_has_message(buf, 0, WIRE_DIGEST))
		return false;
	delayed_digests--;
	return true;
}

static bool drops_digest_of_shard_1(uint8_t to, const struct netdev_buf *buf)
{
	(void)to;
	return sequencer_rig_has_message(buf, 1, WIRE_DIGEST);
}

static bool is_verified(uint8_t node)
{
	for (uint16_t shard = 0; shard < SHARDS; shard++)
		if (!replica_status(worker_replica(rig.node[node].worker[shard], shard)).linked)
			return false;
	return true;
}

static bool drops_hello_once_verified(uint8_t to, const struct netdev_buf *buf)
{
	for (uint16_t shard = 0; shard < SHARDS; shard++)
		if (sequencer_rig_has_message(buf, shard, WIRE_HELLO))
			return replica_status(worker_replica(rig.node[to].worker[shard], shard))
				.linked;
	return false;
}

/* Q-GAP */
static void a_member_that_has_lost_a_batch_waits_for_a_standby(void **state)
{
	(void)state;
	start_caching(ALL_WORKERS);
	increment(A, B, 0);
	increment(A, C, 0);
	lose_cache(ALL_WORKERS);
	restart_with(0x03);
	assert_false(settled(0x03));
	start(2, 0);
	(void)await(ALL_NODES);
	for (uint8_t n = 0; n < rig.count; n++) {
		assert_int_equal(get(n, A), 3);
		assert_int_equal(get(n, B), 2);
	}
}

/* Q-OFFER. The record is large enough to have a body. */
static void a_shadow_restores_the_last_batch(void **state)
{
	static const char text[800];
	const struct cairn_txn_op ops[] = {
		{ .kind = CAIRN_TXN_INCR, .key = { A, 1 }, .delta = 1 },
		{ .kind = CAIRN_TXN_INCR, .key = { B, 1 }, .delta = 1 },
		{ .kind = CAIRN_TXN_INCR, .key = { D, 1 }, .delta = 1 },
		{ .kind = CAIRN_TXN_PUT, .key = { "x", 1 }, .value = { text, sizeof(text) } },
		{ .kind = CAIRN_TXN_PUT, .key = { "y", 1 }, .value = { text, sizeof(text) } },
	};

	(void)state;
	start_caching(ALL_WORKERS);
	run_ops(ops, ARRAY_LEN(ops), 0);
	lose_cache(ALL_WORKERS);
	resume_with_shadow();
	expect(A, 2);
	expect(B, 2);
	expect(D, 1);
}

/* Q-OFFER: the offers of the later writes must not make the batch look obsolete. */
static void a_shadow_restores_a_batch_whose_keys_were_overwritten(void **state)
{
	const struct cairn_txn_op ops[] = {
		{ .kind = CAIRN_TXN_INCR, .key = { A, 1 }, .delta = 1 },
		{ .kind = CAIRN_TXN_INCR, .key = { B, 1 }, .delta = 1 },
		{ .kind = CAIRN_TXN_INCR, .key = { D, 1 }, .delta = 1 },
	};

	(void)state;
	start_caching(ALL_WORKERS);
	run_ops(ops, ARRAY_LEN(ops), 0);
	(void)request(0, WIRE_PUT, A, "7");
	(void)request(0, WIRE_PUT, B, "8");
	lose_cache(ALL_WORKERS);
	rig.drops = delays_shard_0;
	delayed_digests = 3;
	resume_with_shadow();
	expect(A, 7);
	expect(B, 8);
	expect(D, 1);
}

/* Q-OFFER: the sequencer's own writes of B must not make the creation of D look obsolete. */
static void a_shadow_restores_a_batch_beside_a_hot_key(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < 80; i++)
		(void)request(0, WIRE_PUT, B, "1");
	start_caching(ALL_WORKERS);
	increment(A, D, 0);
	lose_cache(ALL_WORKERS);
	resume_with_shadow();
	expect(A, 2);
	expect(D, 1);
}

/* Q-COMMITTED: node 0 keeps both records, and loses the part that the first one wrote to B. */
static void a_shadow_restores_a_committed_part(void **state)
{
	(void)state;
	start_caching(WORKER_1);
	increment(A, B, 0);
	increment(A, C, 0);
	lose_cache(WORKER_1);
	resume_with_shadow();
	expect(A, 3);
	expect(B, 2);
	expect(C, 1);
}

/* The version floor is above 0, and node 0 loses the creation of two keys. */
static void a_shadow_restores_new_keys(void **state)
{
	(void)state;
	(void)request(0, WIRE_DEL, B, "");
	run_for(100 * MS);
	assert_null(sequencer_rig_entry(0, B, 1));
	start_caching(ALL_WORKERS);
	(void)request(0, WIRE_PUT, B, "5");
	(void)request(1, WIRE_PUT, D, "6");
	lose_cache(ALL_WORKERS);
	resume_with_shadow();
	expect(B, 5);
	expect(D, 6);
}

/* Only node 0 has raised its floor, so the last write of the new key has a base below it. */
static void a_shadow_restores_a_new_key_that_was_overwritten(void **state)
{
	(void)state;
	rig.node[1].config.sweep_ns = UINT64_MAX;
	restart_with(ALL_NODES);
	(void)request(0, WIRE_DEL, B, "");
	run_for(100 * MS);
	assert_null(sequencer_rig_entry(0, B, 1));
	start_caching(ALL_WORKERS);
	(void)request(1, WIRE_PUT, D, "5");
	(void)request(1, WIRE_PUT, D, "6");
	lose_cache(ALL_WORKERS);
	resume_with_shadow();
	expect(D, 6);
}

/* Node 1 has collected the tombstone of B, and node 0 still holds it. */
static void a_shadow_restores_a_key_that_was_created_again(void **state)
{
	(void)state;
	rig.node[0].config.sweep_ns = UINT64_MAX;
	restart_with(ALL_NODES);
	(void)request(0, WIRE_DEL, B, "");
	run_for(100 * MS);
	assert_null(sequencer_rig_entry(1, B, 1));
	assert_non_null(sequencer_rig_entry(0, B, 1));
	start_caching(ALL_WORKERS);
	(void)request(1, WIRE_PUT, B, "5");
	lose_cache(ALL_WORKERS);
	resume_with_shadow();
	expect(B, 5);
}

/* A batch on A and `key` reaches only node 1, and node 0 crashes before it has logged it. */
static void abandon_batch(const char *key)
{
	start_caching(ALL_WORKERS);
	rig.node[2].cut = 0x03;
	increment(A, key, 2 * MS);
	rig.node[2].cut = 0;
	assert_true(entry_is_pending(sequencer_rig_entry(1, key, 1)));
	lose_cache(ALL_WORKERS);
}

/* Commits a write without node 1, and stops before the generations show that node 1 is behind. */
static void write_without_node_1(const char *key, const char *value)
{
	rig.drops = drops_hello_once_verified;
	while (!is_verified(0) || !is_verified(2))
		sequencer_rig_turn();
	(void)request(0, WIRE_PUT, key, value);
	rig.drops = NULL;
}

/* Q-OFFER */
static void a_batch_does_not_overwrite_a_later_write(void **state)
{
	(void)state;
	abandon_batch(B);
	write_without_node_1(B, "9");
	resume_with_shadow();
	expect(A, 1);
	expect(B, 9);
}

/* Q-OFFER */
static void a_batch_does_not_overwrite_a_key_created_later(void **state)
{
	(void)state;
	abandon_batch(D);
	write_without_node_1(D, "9");
	resume_with_shadow();
	expect(A, 1);
	expect(D, 9);
}

/* Q-COMMITTED: node 1 copies the older record, and restarts with a part of the abandoned batch. */
static void a_part_of_an_abandoned_batch_is_not_restored(void **state)
{
	(void)state;
	(void)request(0, WIRE_DEL, B, ""); /* shard 1 logs its generation */
	run_for(100 * MS);
	abandon_batch(D);
	write_without_node_1(A, "9");
	rig.drops = drops_digest_of_shard_1;
	restart_with(0x03);
	assert_int_equal(sequencer_rig_entry(1, A, 1)->version,
			 sequencer_rig_entry(0, A, 1)->version);
	assert_non_null(sequencer_rig_entry(1, D, 1));
	rig.drops = NULL;
	resume_with_shadow();
	expect(A, 9);
	expect(D, 0);
}

static bool drops_hello_of_shard_0(uint8_t to, const struct netdev_buf *buf)
{
	return sequencer_rig_has_message(buf, 0, WIRE_HELLO) && drops_hello_once_verified(to, buf);
}

/* Nodes 0 and 2 serve, but the generation of shard 0 does not show that node 1 is behind. */
static void serve_without_node_1(void)
{
	rig.drops = drops_hello_of_shard_0;
	while (!is_verified(0) || !is_verified(2))
		sequencer_rig_turn();
}

/* Q-OFFER: the store has filled since the batch was abandoned. */
static void a_batch_that_does_not_fit_is_declined(void **state)
{
	struct cairn_txn_op ops[12];
	char names[ARRAY_LEN(ops) + 56][2];

	(void)state;
	name_keys(names, ARRAY_LEN(names));
	for (uint32_t i = 0; i < ARRAY_LEN(ops); i++)
		ops[i] = (struct cairn_txn_op) { .kind = CAIRN_TXN_INCR, .key = { names[i], 1 } };
	for (uint8_t n = 0; n < rig.count; n++)
		rig.node[n].config.store.keys_max = 64;
	restart_with(ALL_NODES);
	increment(A, B, 0);
	start_caching(ALL_WORKERS);
	rig.node[2].cut = 0x03;
	run_ops(ops, ARRAY_LEN(ops), 2 * MS);
	rig.node[2].cut = 0;
	assert_true(entry_is_pending(sequencer_rig_entry(1, names[0], 1)));
	lose_cache(ALL_WORKERS);
	serve_without_node_1();
	for (uint32_t i = ARRAY_LEN(ops); i < ARRAY_LEN(names); i++)
		(void)request(0, WIRE_PUT, names[i], "1");
	rig.drops = NULL;
	resume_with_shadow();
	expect(names[0], 0);
	expect(B, 2);
}

/* Sends PUTs to node 0 at the same time. Returns how many have succeeded. */
static uint32_t put_all(char (*names)[2], uint32_t count, uint32_t bytes, uint64_t timeout_ns)
{
	static uint8_t value[LARGE_BYTES];
	struct client_completion done;
	uint32_t succeeded = 0;

	for (uint32_t i = 0; i < count; i++) {
		struct client_op op = { .type = WIRE_PUT,
					.key = (const uint8_t *)names[i],
					.key_bytes = 1,
					.value = value,
					.timeout_ns = timeout_ns };

		op.body = bytes > VALUE_BYTES_MAX ? value : NULL;
		*(op.body ? &op.body_bytes : &op.value_bytes) = bytes;
		assert_int_equal(client_core_submit(client.core, &op, rig.now_ns), STATUS_OK);
	}
	for (uint32_t i = 0; i < count; i++) {
		while (!client_core_complete(client.core, &done))
			sequencer_rig_turn();
		succeeded += done.status == STATUS_OK;
	}
	return succeeded;
}

static bool drops_inv_to_node_2(uint8_t to, const struct netdev_buf *buf)
{
	return to == 2 && sequencer_rig_has_message(buf, 1, WIRE_INV);
}

/* The PUTs reach only node 1, and node 0 crashes before it has logged them. */
static void abandon_puts(char (*names)[2], uint32_t count, uint32_t bytes)
{
	start_caching(ALL_WORKERS);
	rig.drops = drops_inv_to_node_2;
	assert_int_equal(put_all(names, count, bytes, 10 * MS), 0);
	rig.drops = NULL;
	assert_non_null(sequencer_rig_entry(1, names[count - 1], 1));
	lose_cache(ALL_WORKERS);
	rig.drops = drops_hello_once_verified;
	while (!is_verified(0) || !is_verified(2))
		sequencer_rig_turn();
}

/* The store has filled since the writes were abandoned. */
static void writes_that_do_not_fit_are_declined(void **state)
{
	char names[12 + 56][2];

	(void)state;
	name_keys(names, ARRAY_LEN(names));
	for (uint8_t n = 0; n < rig.count; n++)
		rig.node[n].config.store.keys_max = 64;
	restart_with(ALL_NODES);
	abandon_puts(names, 12, 1);
	for (uint32_t i = 12; i < ARRAY_LEN(names); i++)
		(void)request(0, WIRE_PUT, names[i], "1");
	rig.drops = NULL;
	resume_with_shadow();
	expect(B, 1);
	assert_true(store_usage(worker_store(rig.node[0].worker[1])).keys < 64);
}

/* As above, but node 0 takes the later writes while it is unverified, and does not restart. */
static void writes_that_no_longer_fit_a_standby_are_declined(void **state)
{
	char names[15 + 50][2];

	(void)state;
	name_keys(names, ARRAY_LEN(names));
	for (uint8_t n = 0; n < rig.count; n++)
		rig.node[n].config.store.keys_max = 64;
	restart_with(ALL_NODES);
	abandon_puts(names, 15, 1);
	stop(0);
	rig.drops = drops_digest_of_shard_1;
	start(0, 0);
	run_for(200 * MS);
	for (uint32_t i = 15; i < ARRAY_LEN(names); i++)
		(void)request(2, WIRE_PUT, names[i], "1");
	stop(2);
	run_for(100 * MS);
	assert_false(is_verified(0));
	start(1, 0);
	while (membership_installed(service(0))->members != 0x01)
		sequencer_rig_turn();
	rig.drops = NULL;
	(void)await(0x03);
	expect(B, 1);
	assert_true(store_usage(worker_store(rig.node[0].worker[1])).keys < 64);
}

/* Node 0 restarts with too little free memory to fetch the payload of the abandoned write. */
static void a_large_value_that_does_not_fit_is_declined(void **state)
{
	char names[21][2];

	(void)state;
	name_keys(names, ARRAY_LEN(names));
	abandon_puts(names, 1, LARGE_BYTES);
	for (uint32_t i = 1; i < ARRAY_LEN(names); i++)
		assert_int_equal(put_all(&names[i], 1, LARGE_BYTES, 0), 1);
	rig.drops = NULL;
	rig.node[0].config.store.blob_bytes =
		store_usage(worker_store(rig.node[0].worker[1])).blob_used + LARGE_BYTES;
	resume_with_shadow();
	expect(names[0], 0);
}

/* Q-OFFER: node 0 restarts with less free space than half of its reserve. */
static void a_batch_that_enlarges_no_key_needs_no_space(void **state)
{
	char names[56][2];

	(void)state;
	name_keys(names, ARRAY_LEN(names));
	assert_int_equal(put_all(names, ARRAY_LEN(names), 1, 0), ARRAY_LEN(names));
	start_caching(ALL_WORKERS);
	increment(A, B, 0);
	lose_cache(ALL_WORKERS);
	rig.node[0].config.store.keys_max = 64;
	rig.node[0].config.space_low_permille = 400;
	resume_with_shadow();
	expect(A, 2);
	expect(B, 2);
}

/* Q-OFFER: node 2 has collected B's tombstone, and creates B from a floor above the batch. */
static void a_batch_must_outrank_the_creation_of_a_deleted_key(void **state)
{
	const struct client_op add = { .type = WIRE_INCR,
				       .server = 2,
				       .key = (const uint8_t *)B,
				       .key_bytes = 1,
				       .delta = 5,
				       .timeout_ns = 2 * MS };
	struct client_completion done;

	(void)state;
	rig.node[0].config.sweep_ns = UINT64_MAX;
	restart_with(ALL_NODES);
	(void)request(0, WIRE_DEL, B, "");
	increment(A, C, 0);
	abandon_batch(B);
	serve_without_node_1();
	for (uint32_t i = 0; i < 80; i++)
		(void)request(2, WIRE_PUT, D, "1");
	(void)request(2, WIRE_DEL, D, "");
	while (sequencer_rig_entry(2, B, 1) || sequencer_rig_entry(2, D, 1))
		sequencer_rig_turn();
	rig.node[0].cut = 0x04;
	assert_int_equal(client_core_submit(client.core, &add, rig.now_ns), STATUS_OK);
	while (!client_core_complete(client.core, &done))
		sequencer_rig_turn();
	rig.node[0].cut = 0;
	rig.drops = NULL;
	rig.loses = WIRE_FETCH;
	restart_with(0x03);
	start(2, 0);
	run_for(100 * MS);
	rig.loses = 0;
	(void)await(ALL_NODES);
	expect(B, 5);
	expect(A, 2);
}

static bool drops_digest_of_shard_0(uint8_t to, const struct netdev_buf *buf)
{
	(void)to;
	return sequencer_rig_has_message(buf, 0, WIRE_DIGEST);
}

/* Q-CONFIRM: node 0 loses the part that creates D, and only node 0 has the next record. */
static void a_lost_part_is_restored_although_its_record_is_superseded(void **state)
{
	(void)state;
	run_for(10 * MS);
	sim_disk_keep(rig.node[0].disk[1]);
	increment(A, D, 0);
	rig.node[1].cut = rig.node[2].cut = 0x01;
	increment(A, C, 2 * MS);
	stop(0);
	sim_disk_put_back(rig.node[0].disk[1]);
	rig.node[1].cut = rig.node[2].cut = 0;
	rig.drops = drops_digest_of_shard_0;
	restart_with(ALL_NODES);
	rig.drops = NULL;
	run_for(100 * MS);
	for (uint8_t n = 0; n < rig.count; n++)
		assert_int_equal(get(n, D), 1);
}

/* Q-CONFIRM: the other members cannot confirm node 0's part until shard 0 has reconciled. */
static void a_member_that_awaits_a_record_is_not_excluded(void **state)
{
	uint32_t epoch;

	(void)state;
	rig.node[1].cut = rig.node[2].cut = 0x01;
	increment(A, D, 2 * MS);
	rig.node[1].cut = rig.node[2].cut = 0;
	rig.drops = drops_digest_of_shard_0;
	restart_with(ALL_NODES);
	epoch = membership_installed(service(0))->epoch;
	run_for(1000 * MS);
	assert_null(sequencer_rig_entry(1, D, 1));
	rig.drops = NULL;
	(void)await(ALL_NODES);
	assert_int_equal(membership_installed(service(0))->epoch, epoch);
	assert_int_equal(get(1, D), 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_member_that_has_lost_a_batch_waits_for_a_standby),
		TEST(a_shadow_restores_the_last_batch),
		TEST(a_shadow_restores_a_batch_whose_keys_were_overwritten),
		TEST(a_shadow_restores_a_batch_beside_a_hot_key),
		TEST(a_shadow_restores_a_committed_part),
		TEST(a_shadow_restores_new_keys),
		TEST(a_shadow_restores_a_new_key_that_was_overwritten),
		TEST(a_shadow_restores_a_key_that_was_created_again),
		TEST(a_batch_does_not_overwrite_a_later_write),
		TEST(a_batch_does_not_overwrite_a_key_created_later),
		TEST(a_part_of_an_abandoned_batch_is_not_restored),
		TEST(a_batch_that_does_not_fit_is_declined),
		TEST(writes_that_do_not_fit_are_declined),
		TEST(writes_that_no_longer_fit_a_standby_are_declined),
		TEST(a_large_value_that_does_not_fit_is_declined),
		TEST(a_batch_that_enlarges_no_key_needs_no_space),
		TEST(a_batch_must_outrank_the_creation_of_a_deleted_key),
		TEST(a_lost_part_is_restored_although_its_record_is_superseded),
		TEST(a_member_that_awaits_a_record_is_not_excluded),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

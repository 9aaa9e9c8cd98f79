/* SPDX-License-Identifier: Apache-2.0 */
/* A node loses the tail of a log that holds sequence records or their parts. */
#include "dataplane/client/core/txn/txn_program.h"
#include "replication/core/number.h"
#include "tests/unit/txn/sequencer_rig.h"

static char keys[4][2]; /* of shards 0, 1, 0 and 1 */
#define A keys[0]
#define B keys[1]
#define C keys[2]
#define D keys[3]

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
	/* The only new view is the one that ends the restart. */
	assert_int_equal(membership_installed(service(0))->epoch, epoch + 1);
	assert_int_equal(get(1, D), 1);
}

/* The record cannot commit until the shadow's promotion has made the view writable. */
static void a_shadow_joins_a_read_only_view_with_pending_parts(void **state)
{
	struct membership_command copies = { .verb = VERB_COPIES, .value = 2 };

	(void)state;
	(void)control_command(&rig.node[0].control, &copies);
	run_for(20 * MS);
	stop(2);
	(void)await(0x03);
	increment(A, C, 0); /* commits the barrier of this view */
	rig.node[1].cut = 0x01;
	increment(A, B, 2 * MS);
	rig.node[1].cut = 0;
	rig.loses = WIRE_FETCH;
	restart_with(0x05);
	assert_true(membership_installed(service(0))->read_only);
	assert_int_equal(membership_installed(service(0))->shadows, 0x04);
	assert_true(entry_is_pending(sequencer_rig_entry(0, B, 1)));
	rig.loses = 0;
	(void)await(0x05);
	assert_int_equal(get(2, A), 3);
	assert_int_equal(get(2, B), 2);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_lost_part_is_restored_although_its_record_is_superseded),
		TEST(a_member_that_awaits_a_record_is_not_excluded),
		TEST(a_shadow_joins_a_read_only_view_with_pending_parts),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* A client loses the sequencer, and failover does not move its program to another node. */
#include "dataplane/client/core/txn/txn_priv.h"
#include "dataplane/client/core/txn/txn_program.h"
#include "tests/unit/txn/sequencer_rig.h"

static struct cairn_txn_result result;
static bool is_running;

static void on_done(void *context, struct txn *t, uint64_t tag)
{
	(void)context;
	(void)tag;
	is_running = false;
	txn_program_finish(t);
}

/* Runs one increment for a caller that has chosen node 2. */
static enum cairn_status transact_at_node_2(void)
{
	const struct cairn_txn_op op = { .kind = CAIRN_TXN_INCR, .key = { "a", 1 }, .delta = 1 };
	const struct cairn_txn_request request = { .then_ops = &op,
						   .then_count = 1,
						   .timeout_ns = 30 * MS };

	cairn_txn_result_free(&result);
	is_running = true;
	assert_int_equal(
		txn_start(client.txns, txn_program_create(&request, &result), 0, 2, rig.now_ns),
		STATUS_OK);
	while (is_running)
		sequencer_rig_turn();
	return result.status;
}

static int set_up(void **state)
{
	(void)state;
	sequencer_rig_begin(on_done);
	assert_int_equal(transact_at_node_2(), CAIRN_OK);
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	sequencer_rig_end();
	cairn_txn_result_free(&result);
	return 0;
}

static void leave_a_dead_sequencer(uint64_t failover_ns)
{
	sequencer_rig_set_failover(failover_ns);
	stop(0);
	(void)await(0x06);
	assert_int_equal(transact_at_node_2(), CAIRN_UNKNOWN);
	assert_int_equal(transact_at_node_2(), CAIRN_OK);
	assert_int_equal(client.txns->sequencer[0], 1);
	assert_int_equal(result.items[0].number, 2);
}

static void a_client_without_failover_finds_the_successor(void **state)
{
	(void)state;
	leave_a_dead_sequencer(0);
}

static void a_client_with_slow_failover_finds_the_successor(void **state)
{
	(void)state;
	leave_a_dead_sequencer(1000 * MS);
}

static void a_client_without_failover_starts_at_its_own_node(void **state)
{
	const struct txn_client_config config = client.txns->config;

	(void)state;
	sequencer_rig_set_failover(0);
	txn_client_destroy(client.txns);
	client.txns = txn_client_create(&config);
	stop(0);
	(void)await(0x06);
	assert_int_equal(transact_at_node_2(), CAIRN_OK);
}

static void ignore_node_0(uint8_t from, const uint8_t *payload, uint32_t bytes)
{
	if (from != 0)
		client_core_input(client.core, from, payload, bytes, rig.now_ns);
}

static void a_client_without_failover_locks_while_the_sequencer_is_unreachable(void **state)
{
	void (*receive)(uint8_t, const uint8_t *, uint32_t) = rig.to_client;
	uint64_t locked_ns;

	(void)state;
	sequencer_rig_set_failover(0);
	rig.to_client = ignore_node_0;
	assert_int_equal(transact_at_node_2(), CAIRN_UNKNOWN);
	for (uint32_t i = 0; i < 2; i++) {
		assert_int_equal(transact_at_node_2(), CAIRN_OK);
		for (uint64_t end_ns = rig.now_ns + 20 * MS; rig.now_ns < end_ns;)
			sequencer_rig_turn(); /* until the client tries the sequencer again */
	}
	locked_ns = client.txns->locked_ns;
	assert_int_not_equal(locked_ns, 0);
	rig.to_client = receive;
	assert_int_equal(transact_at_node_2(), CAIRN_OK);
	assert_int_equal(client.txns->locked_ns, locked_ns);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_client_without_failover_finds_the_successor),
		TEST(a_client_with_slow_failover_finds_the_successor),
		TEST(a_client_without_failover_starts_at_its_own_node),
		TEST(a_client_without_failover_locks_while_the_sequencer_is_unreachable),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* A client loses the sequencer, or the sequencer loses its peers. */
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
static enum cairn_status transact_within(uint64_t timeout_ns)
{
	const struct cairn_txn_op op = { .kind = CAIRN_TXN_INCR, .key = { "a", 1 }, .delta = 1 };
	const struct cairn_txn_request request = { .then_ops = &op,
						   .then_count = 1,
						   .timeout_ns = timeout_ns };

	cairn_txn_result_free(&result);
	is_running = true;
	assert_int_equal(
		txn_start(client.txns, txn_program_create(&request, &result), 0, 2, rig.now_ns),
		STATUS_OK);
	while (is_running)
		sequencer_rig_turn();
	return result.status;
}

static enum cairn_status transact_at_node_2(void)
{
	return transact_within(30 * MS);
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

/* Node 0 still responds to the client, which would wait for half of its timeout. */
static void leave_a_cut_off_node(uint64_t limit_ns)
{
	const struct client_op put = { WIRE_PUT, .key = (const uint8_t *)"b", .key_bytes = 1,
				       .any = true };
	uint64_t start_ns = rig.now_ns;
	uint8_t lost = client.txns->sequencer[slot_shard_of_key((const uint8_t *)"a", 1, SHARDS) *
					      (rig.engine == ENGINE_RAFT)];
	struct client_completion done;

	for (uint8_t n = 0; n < rig.count; n++)
		rig.node[n].cut = (uint8_t)(n == lost ? ALL_NODES : 1u << lost);
	assert_int_equal(client_core_submit(client.core, &put, rig.now_ns), STATUS_OK);
	assert_int_equal(transact_within(1000 * MS), CAIRN_OK);
	assert_int_equal(result.items[0].number, 2);
	while (!client_core_complete(client.core, &done))
		sequencer_rig_turn();
	assert_int_equal(done.status, STATUS_OK);
	assert_in_range(rig.now_ns - start_ns, 0, limit_ns);
}

static void a_node_without_its_lease_releases_its_clients(void **state)
{
	(void)state;
	leave_a_cut_off_node(2 * config_of(0).membership.lease_ns);
}

static void a_leader_without_its_quorum_releases_its_clients(void **state)
{
	(void)state;
	sequencer_rig_end();
	sequencer_rig_begin_with(ENGINE_RAFT, on_done);
	assert_int_equal(transact_within(1000 * MS), CAIRN_OK);
	leave_a_cut_off_node(4 * config_of(0).raft.election_ns);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_client_without_failover_finds_the_successor),
		TEST(a_client_with_slow_failover_finds_the_successor),
		TEST(a_client_without_failover_starts_at_its_own_node),
		TEST(a_client_without_failover_locks_while_the_sequencer_is_unreachable),
		TEST(a_node_without_its_lease_releases_its_clients),
		TEST(a_leader_without_its_quorum_releases_its_clients),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

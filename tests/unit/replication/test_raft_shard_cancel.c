/* SPDX-License-Identifier: Apache-2.0 */
/* The outcome of an update that a follower forwarded just before the cluster became full. */
#include "replication/raft_shard/cancel.h"
#include "tests/unit/replication/raft_shard_rig.h"

#define KEY 25u
#define ID  1000u

static uint8_t leader, follower, third;

static void put(uint8_t node, uint64_t id)
{
	rig_request(node, WIRE_PUT, KEY, id, "7", (struct op_ts) { 0, 0 });
}

static int setup(void **state)
{
	(void)state;
	rig_begin(3, 17, 0);
	rig.quiet = true;
	rig_run(1000); /* until the preferred node leads */
	leader = (uint8_t)rig_leader();
	follower = (uint8_t)((leader + 1) % 3);
	third = (uint8_t)((leader + 2) % 3);
	return 0;
}

static void set_space(uint8_t node, enum space space)
{
	replica_set_space(rig.node[node].r, space, UINT32_MAX);
}

static void expect_result(enum status status)
{
	rig_run(100);
	assert_int_equal(rig.result.id, ID);
	assert_int_equal(rig.result.status, status);
	for (uint8_t n = 0; n < 3; n++)
		assert_int_equal(rig.node[n].present[KEY] && entry_exists(&rig.node[n].e[KEY]),
				 status == STATUS_OK);
	rig_check_same();
	rig.result.id = 0;
}

static void delayed_copy_is_not_executed(void **state)
{
	struct raft_shard *rs = raft_shard_of(rig.node[follower].r);
	uint8_t copy[RAFT_ENTRY_BYTES_MAX];
	uint64_t applied;
	uint16_t bytes;

	(void)state;
	put(follower, ID);
	bytes = rs->pending[rs->newest].bytes;
	memcpy(copy, pending_data(rs, &rs->pending[rs->newest]), bytes);
	set_space(leader, SPACE_LOW);
	expect_result(STATUS_NO_SPACE);

	/* The retransmission of another request delivers the copy. */
	set_space(leader, SPACE_OK);
	rig_run(100);
	applied = rs->applied;
	rig_cut(follower, leader, true);
	put(follower, ID + 1);
	memcpy(pending_data(rs, &rs->pending[rs->newest]), copy, bytes);
	rig_heal();
	rig_run(100);
	assert_int_equal(rs->applied, applied);

	rig_crash(third);
	rig_start(third, 0);
	rig_run(300);
	put(third, ID);
	expect_result(STATUS_NO_SPACE);
	rig_end();
}

static void appended_update_wins(void **state)
{
	struct raft_shard *rs = raft_shard_of(rig.node[follower].r);

	(void)state;
	rig.disk_us = 30000;
	put(follower, ID);
	while (raft_shard_unapplied(rig.node[leader].r) == 0)
		rig_run(1);
	assert_int_equal(rs->open, 1);
	cancel_update(rig.node[follower].r, &rs->pending[rs->newest]);
	expect_result(STATUS_OK);
	rig_end();
}

/* A client that has failed over would repeat the request for as long as it gets NO_SPACE. */
static void retry_after_failover_ends(void **state)
{
	(void)state;
	put(follower, ID);
	set_space(leader, SPACE_LOW);
	expect_result(STATUS_NO_SPACE);
	set_space(leader, SPACE_OK);
	rig.prior = writer_make(follower, rig.node[follower].r->config.incarnation);
	for (uint8_t n = 0; n < 3; n++) {
		put(n, ID);
		expect_result(n == follower ? STATUS_NO_SPACE : STATUS_UNKNOWN);
	}
	rig_end();
}

static void update_is_refused_while_a_node_is_down(void **state)
{
	(void)state;
	rig_crash(third);
	rig_run(1000);
	put(follower, ID);
	set_space(leader, SPACE_LOW);
	rig_run(100);
	assert_int_equal(rig.result.id, ID);
	rig_start(third, 0);
	rig_run(300);
	expect_result(STATUS_NO_SPACE);
	rig_end();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(delayed_copy_is_not_executed, setup),
		cmocka_unit_test_setup(appended_update_wins, setup),
		cmocka_unit_test_setup(retry_after_failover_ends, setup),
		cmocka_unit_test_setup(update_is_refused_while_a_node_is_down, setup),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

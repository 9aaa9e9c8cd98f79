/* SPDX-License-Identifier: Apache-2.0 */
/* Raft shards whose nodes withhold the view, because the cluster version is below the floor. */
#include "tests/unit/replication/raft_shard_rig.h"

#define NODES 0x7u

/* Returns the nodes that lead within a second. None of them may change the configuration. */
static uint8_t leaders(void)
{
	uint8_t seen = 0;

	for (uint32_t ms = 0; ms < 1000; ms++) {
		rig_run(1);
		if (rig_leader() < 0)
			continue;
		seen |= replica_bit((uint8_t)rig_leader());
		assert_int_equal(raft_conf(replica_raft(rig.node[rig_leader()].r))->voters, NODES);
	}
	return seen;
}

static void the_shard_bootstraps_and_reaches_every_voter(void **state)
{
	(void)state;
	rig_begin(3, 1, NODES);
	rig.view = (struct view) { .epoch = 1, .first_disk = true };
	rig_view(&rig.view);
	assert_int_equal(leaders(), NODES);
	rig_request(0, WIRE_PUT, 0, 1, "7", (struct op_ts) { 0 });
	rig_run(100);
	assert_int_equal(raft_shard_of(rig.node[0].r)->open, 0);
	assert_int_equal(rig_keys(0), 0);

	rig.view = (struct view) { .epoch = 2, .members = NODES, .homes = NODES };
	rig_view(&rig.view);
	rig_run(2000);
	assert_int_equal(leaders(), replica_bit(0));
	rig_request(0, WIRE_PUT, 0, 2, "7", (struct op_ts) { 0 });
	rig_run(100);
	assert_int_equal(rig.result.id, 2);
	assert_int_equal(rig.result.status, STATUS_OK);
	rig_end();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_shard_bootstraps_and_reaches_every_voter),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* An idle cluster of whole workers, with the timers for virtual machines. */
#include "tests/unit/dataplane/service_rig.h"

#include "replication/membership/cadence.h"

static void begin(uint8_t engine, uint64_t idle_ns)
{
	make_rig_of(engine, 3, 0, 2, false);
	for (uint8_t n = 0; n < 3; n++) {
		struct worker_config *c = &rig.node[n].config;

		c->hello_ns = 50 * MS;
		c->raft.heartbeat_ns = c->membership.heartbeat_ns = 2 * MS;
		c->raft.election_ns = c->membership.election_ns = 150 * MS;
		c->membership.detect_ns = 200 * MS;
		c->membership.lease_ns = 300 * MS;
		c->membership.idle_ns = idle_ns;
	}
	start_all(3);
	turn(3000 * MS); /* until the shards' leaders are in place */
	await(0x7);
	fill(0, "before");
	turn(500 * MS);
}

static uint64_t bytes_received(uint64_t ns)
{
	uint64_t before = rig.node[0].peer_bytes;

	turn(ns);
	return rig.node[0].peer_bytes - before;
}

static void traffic_falls_to_a_tenth_until_the_next_write(void **state)
{
	uint8_t engine = *state ? ENGINE_RAFT : ENGINE_HERMES;

	begin(engine, 0);
	uint64_t usual = bytes_received(600 * MS);

	end_rig();
	begin(engine, 40 * MS);
	assert_in_range(bytes_received(600 * MS), 1, usual / 10);
	expect_all(1, "before");
	fill(2, "after");
	turn(45 * MS);
	for (uint8_t n = 0; n < 3; n++)
		assert_int_equal(membership_idle_ns(service(n)), 0);
	expect_all(1, "after");
	end_rig();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(traffic_falls_to_a_tenth_until_the_next_write),
		cmocka_unit_test_prestate(traffic_falls_to_a_tenth_until_the_next_write, &rig),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* The heartbeats of an idle cluster (cadence.h), with the timers for virtual machines. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "replication/membership/membership_priv.h"
#include "tests/unit/replication/membership_rig.h"

#define SECOND	(1000 * RIG_MS)
#define IDLE_NS (40 * RIG_MS)
#define NODES	3u
#define ALL	0x7u

static struct rig *founded(uint64_t idle_ns)
{
	struct rig *r = rig_prepare(NODES, 0, ENGINE_HERMES);

	r->config.idle_ns = idle_ns;
	r->config.election_ns = 150 * RIG_MS;
	r->config.detect_ns = 200 * RIG_MS;
	r->config.lease_ns = 300 * RIG_MS;
	r->config.slow_ns = 2 * SECOND;
	rig_found(r);
	assert_true(rig_until(r, rig_leased, ALL, 3 * SECOND));
	rig_run(r, SECOND / 2);
	return r;
}

static uint64_t beats_sent(const struct rig *r)
{
	uint64_t count = 0;

	for (uint8_t n = 0; n < NODES; n++)
		count += membership_counters(r->node[n].service)->reports_sent +
			 raft_counters(membership_raft(r->node[n].service))->heartbeats_sent;
	return count;
}

static bool is_idle(struct rig *r, uint32_t nodes)
{
	for (uint8_t n = 0; n < NODES; n++)
		if (r->node[n].up &&
		    (membership_idle_ns(r->node[n].service) != 0) != (nodes >> n & 1))
			return false;
	return true;
}

static bool lacks_lease(struct rig *r, uint32_t nodes)
{
	return !rig_leased(r, nodes);
}

static void idle_nodes_send_a_twentieth_and_keep_their_leases(void **state)
{
	struct rig *r = founded(IDLE_NS);
	uint64_t before = beats_sent(r);

	(void)state;
	assert_false(rig_until(r, lacks_lease, ALL, SECOND));
	/* Three reports and two heartbeats per interval. */
	assert_in_range(beats_sent(r) - before, 5 * (SECOND / IDLE_NS - 1),
			5 * (SECOND / IDLE_NS + 1));
	rig_destroy(r);
}

static void many_reads_on_one_node_wake_all(void **state)
{
	struct rig *r = founded(IDLE_NS);

	(void)state;
	r->node[1].reads = 10;
	assert_false(rig_until(r, is_idle, 0, 2 * IDLE_NS));
	r->node[1].reads = 1000;
	assert_true(rig_until(r, is_idle, 0, 3 * RIG_MS));
	assert_true(rig_until(r, is_idle, ALL, 3 * IDLE_NS));
	rig_destroy(r);
}

/* Its reports equal those of release 0.3.0, which offer no interval either. */
static void a_node_with_short_timeouts_keeps_all_fast(void **state)
{
	struct rig *r = founded(IDLE_NS);

	(void)state;
	rig_stop(r, 2);
	r->config.idle_ns = 0;
	r->config.election_ns = 20 * RIG_MS;
	r->config.detect_ns = 30 * RIG_MS;
	r->config.lease_ns = 40 * RIG_MS;
	rig_start(r, 2);
	rig_run(r, SECOND);
	assert_true(rig_members(r, ALL));
	assert_true(is_idle(r, 0));
	assert_false(rig_until(r, lacks_lease, ALL, SECOND / 2));
	rig_destroy(r);
}

/* Returns the longest time until a dead node is excluded, over the phases of an idle interval. */
static uint64_t longest_failover_ns(uint64_t idle_ns)
{
	uint64_t longest_ns = 0;

	for (uint64_t phase_ns = 0; phase_ns < IDLE_NS; phase_ns += 5 * RIG_MS) {
		struct rig *r = founded(idle_ns);
		uint8_t dead = (uint8_t)((rig_leader(r) + 1) % NODES);

		rig_run(r, phase_ns);
		uint64_t died_ns = r->now_ns;

		rig_kill(r, dead);
		assert_true(rig_until(r, rig_members, ALL & ~(1u << dead), SECOND));
		longest_ns = max_u64(longest_ns, r->now_ns - died_ns);
		rig_destroy(r);
	}
	return longest_ns;
}

static void failover_is_no_slower(void **state)
{
	(void)state;
	assert_in_range(longest_failover_ns(IDLE_NS), 0, longest_failover_ns(0));
}

static void a_pause_below_the_timeout_excludes_no_node(void **state)
{
	struct rig *r = founded(IDLE_NS);
	uint8_t paused = (uint8_t)((rig_leader(r) + 1) % NODES);
	uint32_t epoch = rig_newest(r)->epoch;

	(void)state;
	for (uint64_t phase_ns = 0; phase_ns < IDLE_NS; phase_ns += 5 * RIG_MS) {
		assert_true(rig_until(r, is_idle, ALL, SECOND));
		rig_run(r, IDLE_NS + phase_ns);
		rig_pause(r, paused, 190 * RIG_MS);
		rig_run(r, 200 * RIG_MS);
	}
	assert_int_equal(rig_newest(r)->epoch, epoch);
	rig_destroy(r);
}

static void a_lost_heartbeat_is_repeated_at_the_short_interval(void **state)
{
	struct rig *r = founded(IDLE_NS);
	uint8_t leader = rig_leader(r);
	const struct raft_counters *c = raft_counters(membership_raft(r->node[leader].service));
	uint64_t before = c->heartbeats_sent;

	(void)state;
	r->cut[leader][(leader + 1) % NODES] = true;
	while (c->heartbeats_sent == before)
		rig_run(r, RIG_MS);
	rig_run(r, 3 * RIG_MS);
	assert_true(c->heartbeats_sent >= before + 2 * (NODES - 1));
	rig_destroy(r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(idle_nodes_send_a_twentieth_and_keep_their_leases),
		cmocka_unit_test(many_reads_on_one_node_wake_all),
		cmocka_unit_test(a_node_with_short_timeouts_keeps_all_fast),
		cmocka_unit_test(failover_is_no_slower),
		cmocka_unit_test(a_pause_below_the_timeout_excludes_no_node),
		cmocka_unit_test(a_lost_heartbeat_is_repeated_at_the_short_interval),
	};

	return cmocka_run_group_tests_name("membership_idle", tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * During one snapshot pass, clients write more than the leader's log holds. The node must still
 * catch up, and clients must not be throttled for a node that never will.
 */
#include "tests/unit/replication/raft_shard_rig.h"

#define CLIENTS 60u
#define STEP_MS 5u
#define DISK_US 3000u

/* Transfer rates in bytes per second, at which a pass takes 0.2 or 8 seconds. */
#define SLOW	 150000u
#define CRAWLING 4000u

static uint64_t copy_bytes_per_s;
static uint8_t lagging;

static void slow_copy(struct replica_config *c)
{
	c->raft.entries_max = 1024;
	c->raft.bytes_max = 1u << 20;
	c->sessions_max = 128;
	c->ops_max = 256;
	c->join_streams = FETCH_STREAMS_MAX;
	c->join_bytes_per_s = copy_bytes_per_s;
}

static const struct raft_shard *shard_of(int node)
{
	assert_true(node >= 0);
	return raft_shard_of(rig.node[node].r);
}

static uint64_t committed(void)
{
	return raft_commit(shard_of(rig_leader())->raft);
}

static bool is_throttled(void)
{
	return replica_status(&shard_of(rig_leader())->common).throttled;
}

static bool has_caught_up(void)
{
	return !replica_status(rig.node[lagging].r).copying &&
	       shard_of(lagging)->applied + CLIENTS >= committed();
}

/* Returns the number of updates that commit in this many milliseconds. */
static uint64_t updates(uint64_t ms)
{
	uint64_t from = committed();

	rig_run(ms);
	return committed() - from;
}

static void run_until(bool (*condition)(void), uint32_t ms_max)
{
	for (uint32_t ms = 0; !condition(); ms += STEP_MS) {
		assert_true(ms < ms_max);
		rig_run(STEP_MS);
	}
}

static void begin_with(uint8_t nodes, uint64_t bytes_per_s)
{
	copy_bytes_per_s = bytes_per_s;
	rig_adjust = slow_copy;
	rig_begin(nodes, 5, 0);
	rig.clients = CLIENTS;
	rig.in_order = true;
	rig.disk_us = DISK_US;
	rig_run(500);
}

/* Takes down the node at this offset from the leader. */
static uint8_t crash_follower(int offset, int nodes)
{
	uint8_t node = (uint8_t)((rig_leader() + offset) % nodes);

	rig_crash(node);
	rig.asked &= (uint8_t) ~(1u << node);
	return node;
}

/* Starts a node that has been down. Returns the number of updates in 100 ms without it. */
static uint64_t begin(uint64_t bytes_per_s)
{
	uint64_t usual;

	begin_with(3, bytes_per_s);
	lagging = crash_follower(1, 3);
	rig_run(300);
	usual = updates(100);
	rig_start(lagging, 0);
	return usual;
}

static void end(void)
{
	rig_finish();
	rig_end();
	rig_adjust = NULL;
}

static uint64_t failed_updates(void)
{
	uint64_t sum = 0;

	for (uint32_t i = 0; i < CLIENTS; i++)
		sum += rig.client[i].unknown + rig.client[i].refused + rig.client[i].evicted;
	return sum;
}

static void returns_though_clients_outrun_it(void **state)
{
	uint64_t usual = begin(SLOW), before = failed_updates();

	(void)state;
	run_until(is_throttled, 2000);
	run_until(has_caught_up, 3000);
	assert_int_equal(failed_updates(), before);
	rig_run(2 * STEP_MS);
	assert_true(updates(100) > usual * 3 / 4);
	end();
}

/* Runs until the leader handles another fetch request from a node that waits for its turn. */
static void await_fetch(const struct raft_shard *leader, uint8_t node)
{
	uint64_t before_ns = leader->throttle.waiting_ns[node];

	for (uint32_t ms = 0; leader->throttle.waiting_ns[node] == before_ns; ms++) {
		assert_true(ms < 500);
		rig_run(1);
	}
}

/* A second receiver arrives while clients are throttled for the first, and must not preempt it. */
static void two_return_one_after_the_other(void **state)
{
	const struct raft_shard *leader;
	uint8_t second;

	(void)state;
	begin_with(5, SLOW);
	leader = shard_of(rig_leader());
	lagging = crash_follower(1, 5);
	second = crash_follower(2, 5);
	rig_run(400);
	rig_start(lagging, 0);
	run_until(is_throttled, 2000);
	rig_start(second, 0);
	for (uint32_t ms = 0; leader->send.active && leader->send.to == lagging; ms++) {
		assert_true(ms < 3000);
		rig_run(1);
	}
	/*
	 * The first has its snapshot but not yet the rest of the log when the second requests one.
	 */
	assert_true(is_throttled());
	rig.cut[rig_leader()] = (uint8_t)(1u << lagging);
	await_fetch(leader, second);
	assert_int_equal(leader->throttle.node, lagging);
	rig.cut[rig_leader()] = 0;
	run_until(has_caught_up, 500);
	lagging = second;
	run_until(has_caught_up, 2500);
	end();
}

/* At the full rate, the first would fall behind again before the second had caught up. */
static void the_second_takes_over_the_rate(void **state)
{
	uint64_t usual;
	uint8_t second;

	(void)state;
	begin_with(5, SLOW);
	lagging = crash_follower(1, 5);
	second = crash_follower(2, 5);
	rig_run(300);
	usual = updates(100);
	rig_start(lagging, 0);
	run_until(is_throttled, 2000);
	rig_start(second, 0);
	run_until(has_caught_up, 3000);
	lagging = second;
	assert_true(updates(100) < usual / 2);
	run_until(has_caught_up, 1000);
	rig_run(2 * STEP_MS);
	assert_true(updates(100) > usual * 3 / 4);
	end();
}

/* The second is back after one pass. The third must not lose its turn for needing a little more. */
static void the_third_takes_over_from_the_second(void **state)
{
	uint8_t node[3];

	(void)state;
	begin_with(7, SLOW);
	for (int i = 0; i < 3; i++)
		node[i] = crash_follower(i + 1, 7);
	rig_run(400);
	rig_start(node[0], 0);
	run_until(is_throttled, 3000);
	rig_start(node[1], 0);
	rig_start(node[2], 0);
	for (uint32_t ms = 0; is_throttled(); ms += STEP_MS) {
		assert_true(ms < 3000);
		rig_run(STEP_MS);
	}
	for (int i = 0; i < 3; i++)
		assert_false(replica_status(rig.node[node[i]].r).copying);
	end();
}

static void ends_when_the_node_dies(void **state)
{
	uint64_t usual = begin(SLOW);

	(void)state;
	run_until(is_throttled, 2000);
	rig_crash(lagging);
	rig_run(snapshot_send_timeout_ns(&shard_of(rig_leader())->common) / RIG_MS + 2 * STEP_MS);
	assert_true(updates(100) > usual * 3 / 4);
	end();
}

/* The receiver stays responsive but fetches nothing. */
static void ends_when_the_transfer_stalls(void **state)
{
	uint64_t usual = begin(SLOW);

	(void)state;
	run_until(is_throttled, 2000);
	rig.node[lagging].r->config.join_bytes_per_s = 1;
	rig_run(4000);
	assert_true(shard_throttle_in_cooldown(&shard_of(rig_leader())->common, lagging));
	assert_true(updates(100) > usual * 3 / 4);
	rig_crash(lagging);
	end();
}

/* One pass takes as long as clients need to fill the log a hundred times. */
static void returns_however_long_a_pass_takes(void **state)
{
	uint64_t usual = begin(CRAWLING);

	(void)state;
	run_until(is_throttled, 60000);
	for (uint32_t seconds = 0; !has_caught_up(); seconds++) {
		assert_true(updates(1000) > 0);
		assert_true(seconds < 200);
	}
	rig_run(100);
	assert_true(updates(100) > usual * 3 / 4);
	end();
}

/* The first receiver either stalls or keeps restarting. It never completes a pass. */
static void stalled_receiver_loses_its_turn(void **state)
{
	(void)state;
	for (int restarts = 0; restarts < 2; restarts++) {
		uint8_t first;

		begin_with(5, restarts ? CRAWLING : 1);
		first = crash_follower(1, 5);
		lagging = crash_follower(2, 5);
		rig_run(400);
		rig.quiet = true;
		rig_start(first, 0);
		rig_run(200);
		assert_int_equal(shard_of(rig_leader())->send.to, first);
		rig_start(lagging, 0);
		rig.node[lagging].r->config.join_bytes_per_s = SLOW;
		for (uint32_t ms = 0; !has_caught_up(); ms += 200) {
			assert_true(ms < 4000);
			if (restarts) {
				rig_crash(first);
				rig_start(first, 0);
			}
			rig_run(200);
		}
		rig_crash(first);
		copy_bytes_per_s = 0;
		end();
	}
}

/* The rate limit of each receiver causes pauses that look like a stall. */
static void two_slow_receivers_both_return(void **state)
{
	uint8_t node[2];

	(void)state;
	begin_with(5, CRAWLING / 4);
	for (int i = 0; i < 2; i++)
		node[i] = crash_follower(i + 1, 5);
	rig_run(400);
	rig.quiet = true;
	for (int i = 0; i < 2; i++)
		rig_start(node[i], 0);
	rig_run(10000);
	assert_true(shard_of(rig_leader())->progress.stalls[node[0]] > 0);
	rig.clients = 0;
	rig_settle(200000);
	end();
}

static bool is_unthrottled(void)
{
	return !is_throttled();
}

static void outrun_receiver_is_preempted(void **state)
{
	uint8_t first, second;

	(void)state;
	begin_with(5, SLOW);
	first = crash_follower(1, 5);
	second = crash_follower(2, 5);
	rig_run(400);
	rig_start(first, 0);
	run_until(is_throttled, 2000);
	rig.node[first].r->config.join_bytes_per_s = 1;
	run_until(is_unthrottled, 4000);
	rig_run(200); /* the log outruns its pass */
	raft_shard_of(rig.node[rig_leader()].r)->progress.advanced_ns = rig.now;
	rig_start(second, 0);
	rig_run(300);
	assert_int_equal(shard_of(rig_leader())->send.to, second);
	lagging = second;
	run_until(has_caught_up, 2500);
	rig_crash(first);
	end();
}

/* The inherited throttle times out during the first pass, and a third node then asks for a turn. */
static void long_first_pass_keeps_its_turn(void **state)
{
	const struct raft_shard *leader;
	uint8_t second, third;

	(void)state;
	begin_with(7, SLOW);
	leader = shard_of(rig_leader());
	lagging = crash_follower(1, 7);
	second = crash_follower(2, 7);
	third = crash_follower(3, 7);
	rig_run(400);
	rig_start(lagging, 0);
	run_until(is_throttled, 3000);
	rig_start(second, 0);
	rig.node[second].r->config.join_bytes_per_s = 2 * CRAWLING;
	run_until(has_caught_up, 3000);
	rig_run(100);
	assert_true(shard_throttle_is_for_other(&leader->common, lagging));
	run_until(is_unthrottled, 4000);
	rig_run(200); /* the log outruns its pass */
	rig_start(third, 0);
	rig_run(300);
	assert_int_equal(leader->send.to, second);
	rig_crash(second);
	rig_crash(third);
	copy_bytes_per_s = 0;
	end();
}

/* No client writes, so this pass is its last. */
static void last_pass_is_not_preempted(void **state)
{
	struct raft_shard *leader;
	uint8_t second;

	(void)state;
	begin_with(5, CRAWLING);
	leader = raft_shard_of(rig.node[rig_leader()].r);
	lagging = crash_follower(1, 5);
	second = crash_follower(2, 5);
	rig_run(400);
	rig.quiet = true;
	rig_run(100);
	leader->throttle.cooldown_ns[lagging] = UINT64_MAX;
	rig_start(lagging, 0);
	rig_run(200);
	rig_start(second, 0);
	rig_run(500);
	assert_true(leader->send.active);
	assert_int_equal(leader->send.to, lagging);
	rig_crash(lagging);
	rig_crash(second);
	copy_bytes_per_s = 0;
	end();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(returns_though_clients_outrun_it),
		cmocka_unit_test(two_return_one_after_the_other),
		cmocka_unit_test(the_second_takes_over_the_rate),
		cmocka_unit_test(the_third_takes_over_from_the_second),
		cmocka_unit_test(ends_when_the_node_dies),
		cmocka_unit_test(ends_when_the_transfer_stalls),
		cmocka_unit_test(returns_however_long_a_pass_takes),
		cmocka_unit_test(stalled_receiver_loses_its_turn),
		cmocka_unit_test(two_slow_receivers_both_return),
		cmocka_unit_test(outrun_receiver_is_preempted),
		cmocka_unit_test(long_first_pass_keeps_its_turn),
		cmocka_unit_test(last_pass_is_not_preempted),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

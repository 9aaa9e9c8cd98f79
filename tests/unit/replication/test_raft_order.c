/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A shard of the raft engine under more load than a few clients make: how much it does on a network
 * that keeps no order, and whether a node that was away comes back meanwhile.
 */
#include "tests/unit/replication/raft_shard_rig.h"

#define CLIENTS 60u

/* busy: a log and a session table like those of a node, but smaller. */
static void busy(struct replica_config *c)
{
	c->raft.entries_max = 1024;
	c->raft.bytes_max = 1u << 20;
	c->sessions_max = 128;
	c->session_window = SESSION_WINDOW;
	c->ops_max = 256;
	c->join_streams = FETCH_STREAMS_MAX;
}

static void begin(void)
{
	rig_adjust = busy;
	rig_begin(3, 5, 0);
	rig.clients = CLIENTS;
	rig.in_order = true;
	rig_run(500);
	assert_true(rig_leader() >= 0);
}

static const struct raft *raft_of(uint8_t n)
{
	return replica_raft(rig.node[n].r);
}

static void end(void)
{
	rig_end();
	rig_adjust = NULL;
}

/* updates: committed in so many milliseconds. */
static uint64_t updates(uint64_t ms)
{
	uint8_t leader = (uint8_t)rig_leader();
	uint64_t from = raft_commit(raft_of(leader));

	rig_run(ms);
	assert_int_equal(rig_leader(), leader);
	return raft_commit(raft_of(leader)) - from;
}

/* Messages take up to half a millisecond, and come in any order; nothing is lost. */
static void any_order_will_do(void **state)
{
	uint64_t in_order, reordered, resent;
	uint8_t leader;

	(void)state;
	begin();
	rig.delay_max_us = 500;
	rig_run(100);
	in_order = updates(300);
	rig.in_order = false;
	rig_run(100);
	leader = (uint8_t)rig_leader();
	resent = raft_counters(raft_of(leader))->retransmits;
	reordered = updates(300);
	assert_true(reordered > in_order * 3 / 4);
	assert_true(raft_counters(raft_of(leader))->retransmits <= resent + 2);
	rig_finish();
	end();
}

/* One frame in a hundred is lost, in order or not: most others count all the same. */
static void losses_are_made_up_for(void **state)
{
	uint64_t whole;

	(void)state;
	begin();
	whole = updates(300);
	for (uint32_t i = 0; i < 2; i++) {
		rig.in_order = i == 0;
		rig.loss_permille = 10;
		rig_run(100);
		assert_true(updates(300) > whole / 4);
	}
	rig_finish();
	end();
}

/*
 * The log in memory holds what is written in a fraction of a second. What a node has to copy beside
 * the keys, whatever has changed, must not take longer, or one pass follows the other for ever.
 */
static void comes_back_under_load(void **state)
{
	const struct raft_shard *rs;
	uint8_t away;
	uint32_t ms = 0;

	(void)state;
	begin();
	away = (uint8_t)((rig_leader() + 1) % 3);
	rig_crash(away);
	rig.asked &= (uint8_t) ~(1u << away);
	rig_run(1500);
	rig_start(away, 0);
	rs = raft_shard_of(rig.node[away].r);
	do {
		rig_run(5);
		/* A throttle would bring it back, too, but at the clients' cost. */
		assert_int_equal(raft_shard_of(rig.node[rig_leader()].r)->throttle.gap_ns, 0);
	} while ((rs->restore != 0 || rs->receive.active ||
		  rs->applied + CLIENTS < raft_commit(raft_of((uint8_t)rig_leader()))) &&
		 ms++ < 200);
	assert_true(ms < 200);
	assert_in_range(replica_counters(rig.node[away].r)->joins, 1, 3);
	rig_finish();
	end();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(any_order_will_do),
		cmocka_unit_test(losses_are_made_up_for),
		cmocka_unit_test(comes_back_under_load),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

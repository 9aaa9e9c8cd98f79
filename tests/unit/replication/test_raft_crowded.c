/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A Raft log that is full of leaders' initial entries: which leader may append, and what commits
 * when none may.
 */
#include "tests/unit/replication/raft_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

static const struct raft_conf three = { .voters = 0x07 };

static int done(void **state)
{
	(void)state;
	rig_end();
	return 0;
}

static struct raft *core(uint8_t node)
{
	return rig.node[node].raft;
}

/* Elects node 0, and partitions it once it has appended its initial entry or cannot do so. */
static void elect_and_partition(bool appends)
{
	uint64_t before = raft_last(core(0));

	rig_heal();
	for (uint32_t i = 0; i < 60 && raft_last(core(0)) == before; i++) {
		while (raft_last(core(0)) == before && rig_deliver())
			if (!appends)
				rig_drop(1, RAFT_APPEND);
		rig.now_ns = max_u64(rig.now_ns, raft_deadline_ns(core(0)));
		rig_tick(0);
		if (!appends)
			rig_drop(1, RAFT_APPEND);
	}
	rig_cut(0, 1);
	rig_settle();
	rig_pass(3 * ELECTION);
	rig_tick(0);
	assert_int_not_equal(raft_role(core(0)), RAFT_LEADER);
}

static void start_two_nodes(void)
{
	struct raft_conf conf = { .voters = 0x03 };

	rig_start(2, &conf);
	rig_pass(4 * ELECTION);
	rig_lead(0);
	rig_settle();
}

/* The initial entries of successive isolated leaders leave space for a later leader. */
static void noops_leave_space(void **state)
{
	(void)state;
	start_two_nodes();
	for (uint32_t i = 0; i < 80; i++)
		elect_and_partition(false);
	assert_in_range(raft_last(core(0)) - raft_commit(core(0)), 20, 40);
	rig_heal();
	rig_run(20 * ELECTION);
	assert_true(raft_ready(core(rig_leader())));
}

/* 5.4.2: in a nearly full log, an entry that every voter holds commits, whatever its term. */
static void full_log_commits(void **state)
{
	(void)state;
	start_two_nodes();
	for (uint32_t i = 0; i < 80; i++)
		elect_and_partition(true);
	rig_heal();
	rig_run(20 * ELECTION);
	for (uint8_t i = 0; i < 2; i++)
		rig_compact(i, raft_commit(core(i)), "settled");
	rig_run(20 * ELECTION);
	assert_int_not_equal(rig_leader(), RAFT_NODE_NONE);
	assert_true(raft_ready(core(rig_leader())));
	assert_int_not_equal(rig_propose(rig_leader(), "room"), 0);
}

/* Elects this node, and drops everything that it sends as leader. */
static void elect_and_drop_messages(uint8_t node)
{
	for (uint32_t i = 0; i < 400 && raft_role(core(node)) != RAFT_LEADER; i++) {
		rig.now_ns = max_u64(rig.now_ns, raft_deadline_ns(core(node)));
		rig_tick(node);
		while (raft_role(core(node)) != RAFT_LEADER && rig_deliver())
			;
	}
	rig.packets_count = 0;
}

/*
 * "Every voter" includes intermediate configurations. One of their voters may have a later entry of
 * its own, and could become leader.
 */
static void intermediate_configurations_count(void **state)
{
	struct raft_conf learns = { .voters = 0x07, .learners = 0x08 }, four = { .voters = 0x0f };
	uint64_t joint;

	(void)state;
	rig_start(4, &three);
	rig.unknown_flags = RAFT_SEAL;
	rig_pass(4 * ELECTION);
	rig_lead(0);
	while (raft_last(core(0)) < 54)
		rig_propose(0, "all"), rig_settle();
	rig_configure(0, learns), rig_run(3 * ELECTION);
	rig_configure(0, four), rig_run(3 * HEARTBEAT);
	rig_transfer(0, 1); /* compacted for node 3, whereas node 1 has the full log */
	rig_run(2 * HEARTBEAT);
	joint = rig_configure(1, three); /* on all nodes; only node 1 gets the rest */
	do
		while (raft_last(core(1)) > joint && rig_drop(RAFT_NODE_ANY, RAFT_APPEND))
			;
	while (rig_deliver() || rig_propose(1, "alone") != 0);
	assert_int_equal(raft_last(core(1)), 65); /* no space for a new leader's initial entry */
	rig_crash(1);
	rig_cut(0, 2);
	rig_pass(ELECTION);
	elect_and_drop_messages(3);
	rig_heal();
	rig_isolate(3);
	for (uint8_t i = 0; i < 3; i++) {
		rig_crash(i);
		rig_restart(i);
	}
	elect_and_drop_messages(1);
	assert_true(raft_conf_index(core(1)) == joint + 1 && raft_commit(core(1)) < joint);
	for (uint32_t k = 0; k < 4; k++, rig_pass(HEARTBEAT), rig_tick(1))
		while (rig_deliver())
			for (uint32_t i = 0; i < rig.packets_count; i++)
				if (rig.packets[i].message.index == joint && rig.packets[i].to == 1)
					rig.packets[i].to = 3; /* lose the ACKs of `joint` */
	assert_int_equal(raft_match(core(1), 0), 65);
	assert_int_equal(raft_match(core(1), 2), 65);
	assert_true(raft_commit(core(1)) <= joint); /* node 3 would lead if node 1 failed now */
	rig_heal();
	rig_run(20 * ELECTION);
	assert_int_equal(raft_commit(core(3)), 65);
}

/* A restart forgets that a voter was removed, and then the log fills up. */
static void remove_voter_and_fill(bool removed_is_down)
{
	struct raft_conf pair = { .voters = 0x03 }, learns = { .voters = 0x03, .learners = 0x08 };

	rig_start(3, &three);
	rig.unknown_flags = removed_is_down ? 0 : RAFT_SEAL;
	rig_pass(4 * ELECTION);
	rig_lead(0);
	rig_settle();
	rig_configure(0, pair), rig_run(3 * HEARTBEAT);
	rig_configure(0, learns), rig_run(3 * HEARTBEAT);
	assert_int_equal(raft_conf(core(0))->learners, 0x08);
	if (removed_is_down)
		rig_crash(2);
	for (uint8_t i = 0; i < 2; i++) {
		rig_crash(i);
		rig_restart(i);
		assert_int_equal(raft_commit(core(i)), 1); /* no later update proves more */
	}
	rig_pass(4 * ELECTION);
	for (uint32_t i = 0; i < 80; i++)
		elect_and_partition(true);
	rig_heal();
	rig_run(20 * ELECTION);
	for (uint8_t i = 0; i < 2; i++)
		rig_compact(i, raft_commit(core(i)), "settled");
	rig_run(20 * ELECTION);
	assert_int_not_equal(rig_leader(), RAFT_NODE_NONE);
	assert_true(raft_ready(core(rig_leader())));
}

/* Without seals the removed voter is needed, so it is asked however long ago it left. */
static void removed_voter_is_queried(void **state)
{
	(void)state;
	remove_voter_and_fill(false);
}

static void full_log_needs_no_removed_voter(void **state)
{
	(void)state;
	remove_voter_and_fill(true);
}

/* Figure 8 with a full log: node 2 has a later term, but lacks what a sealed quorum committed. */
static void seal_outranks_a_later_entry(void **state)
{
	(void)state;
	rig_start(3, &three);
	rig_pass(4 * ELECTION);
	rig_lead(0);
	while (raft_last(core(0)) < 60)
		rig_propose(0, "all"), rig_settle();
	rig_isolate(0);
	while (rig_propose(0, "alone") != 0)
		rig_settle();
	rig_crash(0);
	rig_heal();
	rig_pass(4 * ELECTION);
	elect_and_drop_messages(2);
	assert_int_equal(raft_last(core(2)), 61);
	rig_crash(2);
	rig_restart(0);
	rig_pass(4 * ELECTION);
	elect_and_drop_messages(0);
	rig_run(2 * ELECTION);
	assert_int_equal(raft_commit(core(0)), 65);

	rig_crash(0);
	rig_crash(1);
	rig_restart(1);
	rig_restart(2);
	elect_and_drop_messages(2);
	assert_int_not_equal(raft_role(core(2)), RAFT_LEADER);
	rig_run(20 * ELECTION);
	assert_int_equal(rig_leader(), 1);
	assert_int_equal(raft_match(core(1), 2), 65);
}

/* A leader whose disk is full neither appends nor seals, and needs a commit to free space. */
static void held_log_commits_what_all_voters_have(void **state)
{
	uint64_t index;

	(void)state;
	start_two_nodes();
	index = rig_propose(0, "on both disks");
	rig_settle();
	for (uint8_t i = 0; i < 2; i++) {
		rig_crash(i);
		rig_restart(i);
		raft_hold_log(core(i), true);
		assert_true(raft_commit(core(i)) < index);
	}
	rig_run(20 * ELECTION);
	assert_int_equal(raft_last(core(0)), index);
	assert_int_equal(raft_commit(core(0)), index);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_teardown(noops_leave_space, done),
		cmocka_unit_test_teardown(full_log_commits, done),
		cmocka_unit_test_teardown(intermediate_configurations_count, done),
		cmocka_unit_test_teardown(removed_voter_is_queried, done),
		cmocka_unit_test_teardown(full_log_needs_no_removed_voter, done),
		cmocka_unit_test_teardown(seal_outranks_a_later_entry, done),
		cmocka_unit_test_teardown(held_log_commits_what_all_voters_have, done),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A witness votes and cannot lead. So it must never hold more than those who can: nobody would win
 * an election any more.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "tests/unit/replication/raft_rig.h"

/*
 * One node has data, one witness votes, and leaves. The leader dies before its own disk has the
 * entry that says so: the conf of before is in force again, and needs the witness's vote.
 */
static void who_leaves_has_no_more(void **state)
{
	struct raft_conf both = { .voters = 0x03, .witnesses = 0x02 };
	struct raft_conf one = { .voters = 0x01 };

	(void)state;
	rig_start(2, &both);
	rig_pass(4 * ELECTION);
	rig_lead(0);
	rig_settle();
	assert_int_not_equal(rig_configure(0, one), 0);
	rig.node[0].slow_disk = true; /* the joint conf is on it, what follows is not */
	rig_settle();
	assert_int_equal(raft_conf(rig.node[0].raft)->voters_old, 0);
	rig_crash(0);
	rig.node[0].slow_disk = false;
	rig_restart(0);
	rig_run(20 * ELECTION);
	assert_int_equal(raft_role(rig.node[0].raft), RAFT_LEADER);
	assert_true(raft_ready(rig.node[0].raft));
	rig_end();
}

/* Node 2 is the witness, and node 1 leads. */
static void start_with_relay(uint8_t nodes, bool strip)
{
	struct raft_conf conf = { .voters = (uint8_t)(raft_bit(nodes) - 1), .witnesses = 4 };

	rig_start(nodes, &conf);
	for (uint8_t n = 0; n < nodes; n++) {
		rig.node[n].config.strip = strip;
		rig.node[n].config.relays = true;
		rig_crash(n);
		rig_restart(n);
	}
	rig_pass(4 * ELECTION);
	rig_lead(1);
}

/* Node 1 misses an election and perhaps a write. Node 0 is then lost. Returns the next leader. */
static uint8_t leader_after_loss(bool strip, bool misses_data)
{
	uint8_t leader;

	start_with_relay(3, strip);
	assert_int_not_equal(rig_propose(1, "on both"), 0);
	rig_run(ELECTION);
	rig_crash(1);
	rig_run(6 * ELECTION);
	assert_true(raft_ready(rig.node[0].raft));
	if (misses_data)
		assert_int_not_equal(rig_propose(0, "on one"), 0);
	rig_run(ELECTION);
	rig_crash(0);
	rig_restart(1);
	rig_run(12 * ELECTION);
	leader = rig_leader();
	assert_int_equal(rig.node[1].raft->stripped, 0);
	assert_int_equal(raft_ready(rig.node[1].raft), leader == 1);
	rig_end();
	return leader;
}

static void witness_relays_the_entries_that_it_has_in_full(void **state)
{
	(void)state;
	assert_int_equal(leader_after_loss(false, true), 1);
	assert_int_equal(leader_after_loss(true, false), 1);
	assert_int_equal(leader_after_loss(true, true), RAFT_NODE_NONE);
}

/* Node 0 is lost after it sealed only the witness, or sealed node 1 and sent the witness its no-op.
 */
static void witness_relays_across_seals(void **state)
{
	(void)state;
	for (uint8_t sealed = 1; sealed <= 2; sealed++) {
		struct raft_message request = { .type = RAFT_HEARTBEAT,
						.flags = RAFT_SEAL,
						.id = 1 };
		struct raft_message noop = { .type = RAFT_APPEND, .id = 1 };

		start_with_relay(3, true);
		request.index = noop.index = rig_propose(1, "on all");
		rig_run(ELECTION);
		rig_crash(0);
		noop.log_term = raft_term(rig.node[1].raft);
		request.term = noop.term = noop.log_term + 1;
		request.log_term = raft_bit(sealed);
		noop.entry = (struct raft_entry) { .index = noop.index + 1, .term = noop.term };
		rig_message(sealed, 0, &request);
		assert_int_equal(rig.node[sealed].raft->sealed_term, request.term);
		if (sealed == 1)
			rig_message(2, 0, &noop);
		rig_run(16 * ELECTION);
		assert_true(raft_ready(rig.node[1].raft));
		rig_end();
	}
}

/* Node 0 is lost. Only learner 3 has its last write, and node 1 needs a slow snapshot. */
static void learner_relays_a_snapshot(void **state)
{
	struct raft_conf conf = { .voters = 7, .learners = 8, .witnesses = 4 };
	struct raft_event restored = { .kind = RAFT_EVENT_RESTORED };
	uint32_t term;

	(void)state;
	rig_start(4, &conf);
	for (uint8_t n = 0; n < 4; n++) {
		rig.node[n].config.strip = rig.node[n].config.relays = true;
		rig_crash(n);
		rig_restart(n);
	}
	rig_pass(4 * ELECTION);
	rig_lead(0);
	rig_run(ELECTION);
	rig_crash(1);
	restored.index = rig_propose(0, "on the learner");
	rig_run(2 * ELECTION);
	rig_compact(3, restored.index, "state");
	rig_crash(0);
	term = raft_term(rig.node[3].raft);
	rig_run(20 * ELECTION);
	assert_int_equal(raft_term(rig.node[3].raft), term); /* the witness alone is no quorum */

	rig_restart(1);
	rig.node[1].no_restore = true;
	rig_run(30 * ELECTION);
	assert_int_equal(rig_leader(), 3);
	assert_int_equal(raft_term(rig.node[3].raft), term + 1);
	assert_int_equal(raft_last(rig.node[3].raft), restored.index);
	assert_int_equal(rig.node[1].restore, restored.index);
	rig_event(1, &restored);
	rig_run(4 * ELECTION);
	assert_true(raft_ready(rig.node[1].raft));
	rig_end();
}

/*
 * Of four voters, nodes 0 and 3 are down while the leader appends a write. The leader is then lost.
 * A witness that held the write would refuse both survivors the vote that they need.
 */
static void witness_gets_no_write_that_lacks_a_quorum(void **state)
{
	uint64_t index;

	(void)state;
	start_with_relay(4, true);
	rig_run(ELECTION);
	rig_crash(0);
	rig_crash(3);
	rig_run(ELECTION - HEARTBEAT / 2); /* they count as unreachable, but node 1 still leads */
	assert_int_not_equal(rig_propose(1, "on the leader"), 0);
	rig_settle();
	rig_crash(1);
	rig_restart(0);
	rig_restart(3);
	rig_run(20 * ELECTION);
	assert_int_not_equal(rig_leader(), RAFT_NODE_NONE);
	assert_true(raft_ready(rig.node[rig_leader()].raft));

	/* The witness still completes the quorum of the two survivors. */
	index = rig_propose(rig_leader(), "on both survivors");
	rig_settle();
	assert_int_equal(raft_commit(rig.node[rig_leader()].raft), index);
	rig_end();
}

/* Node 0 is down while the leader appends a write that needs two copies, and is then lost. */
static void witness_gets_no_write_that_lacks_copies(void **state)
{
	(void)state;
	start_with_relay(3, true);
	raft_set_copies(rig.node[1].raft, 2);
	rig_run(ELECTION);
	rig_crash(0);
	rig_run(ELECTION);
	assert_int_not_equal(rig_propose(1, "on the leader"), 0);
	rig_run(ELECTION);
	rig_crash(1);
	rig_restart(0);
	rig_run(20 * ELECTION);
	assert_int_equal(rig_leader(), 0);
	assert_true(raft_ready(rig.node[0].raft));
	rig_end();
}

static void witness_gets_the_write_when_one_copy_suffices(void **state)
{
	uint64_t index;

	(void)state;
	start_with_relay(3, true);
	raft_set_copies(rig.node[1].raft, 2);
	rig_run(ELECTION);
	rig_crash(0);
	index = rig_propose(1, "on the leader");
	rig_run(ELECTION);
	assert_true(raft_commit(rig.node[1].raft) < index);
	raft_set_copies(rig.node[1].raft, 1);
	rig_run(2 * HEARTBEAT);
	assert_int_equal(raft_commit(rig.node[1].raft), index);
	rig_end();
}

/* Node 0 is the anchor, and node 1 leads. */
static void start_with_anchor(void)
{
	start_with_relay(3, true);
	for (uint8_t n = 0; n < 3; n++)
		raft_set_anchors(rig.node[n].raft, raft_bit(0));
	assert_int_not_equal(rig_propose(1, "on both"), 0);
	rig_run(ELECTION);
}

static void leader_makes_way_for_the_anchor(void **state)
{
	uint64_t index;

	(void)state;
	start_with_anchor();
	rig_cut(0, 1);
	index = rig_propose(1, "would keep node 0 from leading");
	rig_run(2 * ELECTION);
	assert_true(raft_last(rig.node[2].raft) < index);
	rig_run(5 * ELECTION);
	assert_int_equal(rig_leader(), 0);
	assert_true(raft_ready(rig.node[0].raft));
	rig_end();
}

/* The anchor never wins, here because it is down although the hint still names it. */
static void leader_serves_if_the_anchor_cannot(void **state)
{
	uint32_t term;

	(void)state;
	start_with_anchor();
	rig_crash(0);
	rig_run(30 * ELECTION);
	assert_true(raft_ready(rig.node[1].raft));
	term = raft_term(rig.node[1].raft);
	rig_run(30 * ELECTION);
	assert_int_equal(raft_term(rig.node[1].raft), term);
	rig_end();
}

static void a_cut_off_node_stands_later(void **state)
{
	(void)state;
	start_with_anchor();
	raft_set_cut_off(rig.node[0].raft, true);
	rig_run(ELECTION);
	rig_crash(1);
	rig_run(3 * ELECTION - 2 * HEARTBEAT);
	assert_int_equal(raft_role(rig.node[0].raft), RAFT_FOLLOWER);
	rig_run(2 * ELECTION);
	assert_int_equal(rig_leader(), 0);
	rig_end();
}

static void silent_stalled_leader_is_replaced_early(void **state)
{
	(void)state;
	start_with_relay(3, true);
	for (uint8_t n = 0; n < 3; n++) {
		raft_set_patience(rig.node[n].raft, 2 * ELECTION);
		raft_set_stalled_disks(rig.node[n].raft, raft_bit(1));
	}
	rig_run(ELECTION);
	rig_isolate(1);
	rig_run(ELECTION - 2 * HEARTBEAT);
	assert_int_equal(raft_leader(rig.node[0].raft), 1);
	rig_run(3 * HEARTBEAT);
	assert_int_equal(raft_role(rig.node[0].raft), RAFT_LEADER);
	rig_end();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(leader_makes_way_for_the_anchor),
		cmocka_unit_test(leader_serves_if_the_anchor_cannot),
		cmocka_unit_test(a_cut_off_node_stands_later),
		cmocka_unit_test(silent_stalled_leader_is_replaced_early),
		cmocka_unit_test(learner_relays_a_snapshot),
		cmocka_unit_test(witness_gets_no_write_that_lacks_a_quorum),
		cmocka_unit_test(witness_gets_no_write_that_lacks_copies),
		cmocka_unit_test(witness_gets_the_write_when_one_copy_suffices),
		cmocka_unit_test(witness_relays_across_seals),
		cmocka_unit_test(witness_relays_the_entries_that_it_has_in_full),
		cmocka_unit_test(who_leaves_has_no_more),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

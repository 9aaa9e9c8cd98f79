/* SPDX-License-Identifier: Apache-2.0 */
/* Raft elections and acknowledgements with suspect disks (replication/raft/suspect.c). */
#include "tests/unit/replication/raft_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#define RESTART_WAIT (4 * ELECTION)
#define LONG_TIME    (40 * ELECTION)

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

/* Node 0 leads, and all logs are equal. Returns the number of records in node 1's log. */
static uint32_t start(uint8_t nodes, bool lossy)
{
	struct raft_conf conf = { .voters = (uint8_t)((1u << nodes) - 1) };

	rig_start(nodes, &conf);
	for (uint8_t n = 0; n < nodes; n++) {
		rig.node[n].config.lossy_disk = core(n)->config.lossy_disk = lossy;
		rig.node[n].config.restart_wait_ns = RESTART_WAIT;
		rig.node[n].config.suspect = true; /* from its next start */
	}
	rig_pass(4 * ELECTION);
	rig_lead(0);
	rig_propose(0, "known");
	rig_run(4 * HEARTBEAT);
	return rig.node[1].records_count;
}

/* Nodes 0 and 1 commit an entry. All three lose power, and node 1 loses the entry. */
static uint64_t lose_tail(bool lossy)
{
	uint32_t records = start(3, lossy);
	uint64_t index;

	rig_isolate(2);
	index = rig_propose(0, "acknowledged");
	rig_run(HEARTBEAT);
	assert_int_equal(raft_commit(core(0)), index);
	for (uint8_t n = 0; n < 3; n++)
		rig_crash(n);
	rig.node[1].records_count = records;
	rig_heal();
	rig_restart(1);
	rig_restart(2);
	return index;
}

static void majority_waits_for_the_intact_log(void **state)
{
	(void)state;
	for (int lossy = 0; lossy < 2; lossy++) {
		uint64_t index = lose_tail(lossy);

		rig_run(LONG_TIME);
		assert_int_equal(rig_leader(), RAFT_NODE_NONE);
		rig_restart(0);
		rig_run(10 * ELECTION);
		assert_int_equal(rig_leader(), 0);
		for (uint8_t n = 0; n < 3; n++) {
			assert_true(raft_commit(core(n)) > index);
			assert_false(raft_is_suspect(core(n)));
		}
		rig_end();
	}
}

static void wait_ends_when_all_running_disks_are_trusted(void **state)
{
	(void)state;
	start(3, true);
	for (uint8_t n = 0; n < 3; n++)
		rig_crash(n);
	rig_restart(1);
	rig_restart(2);
	raft_trust(core(1));
	rig_run(LONG_TIME);
	assert_int_equal(rig_leader(), RAFT_NODE_NONE);
	raft_trust(core(2));
	rig_run(10 * ELECTION);
	assert_true(raft_ready(core(rig_leader())));
}

static void four_of_five_resume_but_three_do_not(void **state)
{
	(void)state;
	start(5, true);
	for (uint8_t n = 0; n < 5; n++)
		rig_crash(n);
	for (uint8_t n = 0; n < 3; n++)
		rig_restart(n);
	rig_run(LONG_TIME);
	assert_int_equal(rig_leader(), RAFT_NODE_NONE);
	rig_restart(3);
	rig_run(LONG_TIME);
	assert_true(raft_ready(core(rig_leader())));
	for (uint8_t n = 0; n < 4; n++)
		assert_false(raft_is_suspect(core(n)));
}

/* Node 2 has kept running, but only node 0 can tell what node 1 has lost. */
static void running_voter_waits_for_a_suspect_disk(void **state)
{
	(void)state;
	for (int lossy = 0; lossy < 2; lossy++) {
		start(3, lossy);
		rig_crash(0);
		rig_crash(1);
		rig_restart(1);
		rig_run(LONG_TIME);
		assert_int_equal(rig_leader(), RAFT_NODE_NONE);
		raft_trust(core(1));
		rig_run(RESTART_WAIT);
		assert_int_not_equal(rig_leader(), RAFT_NODE_NONE);
		rig_end();
	}
}

/* Node 1 loses a term that node 0, which keeps running, has never seen. Either may then stand. */
static void lost_term_is_not_reused(void **state)
{
	(void)state;
	for (uint8_t candidate = 0; candidate < 2; candidate++) {
		uint32_t records = start(3, false), lost;

		rig_isolate(0);
		rig_run(10 * ELECTION);
		lost = raft_term(core(2));
		assert_true(lost > raft_term(core(0)));
		rig_crash(1);
		rig_crash(2);
		rig.node[1].records_count = records;
		rig_heal();
		rig_restart(1);
		core(!candidate)->config.passive = true;
		rig_run(LONG_TIME);
		memset(rig.chosen, 0, sizeof(rig.chosen)); /* trusting the disk accepts the loss */
		raft_trust(core(1));
		rig_run(10 * ELECTION);
		assert_int_equal(rig_leader(), candidate);
		assert_true(raft_term(core(candidate)) > lost);
		rig_end();
	}
}

static void restart_wait_runs_during_the_suspicion(void **state)
{
	(void)state;
	rig.chosen[lose_tail(false)] = 0; /* trusting the disks accepts the loss */
	rig_run(LONG_TIME);
	raft_trust(core(1));
	raft_trust(core(2));
	rig_run(RESTART_WAIT - HEARTBEAT);
	assert_int_not_equal(rig_leader(), RAFT_NODE_NONE);
}

/* Node 1 has lost the term that deposed node 0, which still believes that it leads. */
static void deposed_leader_gets_no_acknowledgement(void **state)
{
	uint32_t records = start(3, true);
	uint64_t index;

	(void)state;
	core(0)->patience_ns = 2 * LONG_TIME;
	rig_isolate(0);
	rig_run(10 * ELECTION);
	assert_true(raft_term(core(1)) > raft_term(core(0)));
	rig_crash(1);
	rig_crash(2);
	rig.node[1].records_count = records;
	rig_heal();
	rig_restart(1);
	index = rig_propose(0, "conflicts with the entry of the later term");
	assert_int_not_equal(index, 0);
	rig_run(LONG_TIME);
	assert_int_equal(raft_role(core(0)), RAFT_LEADER);
	assert_true(raft_commit(core(0)) < index);
	assert_true(raft_is_suspect(core(1)));
}

/* The intact suspect node can be confirmed only with the help of the stale one. */
static void stale_disk_counts_as_a_suspect(void **state)
{
	uint32_t records = start(3, true);

	(void)state;
	rig_propose(0, "acknowledged");
	rig_run(HEARTBEAT);
	for (uint8_t n = 0; n < 3; n++)
		rig_crash(n);
	rig.node[1].records_count = records;
	rig.node[1].config.forgot = true;
	for (uint8_t n = 0; n < 3; n++)
		rig_restart(n);
	rig_run(LONG_TIME);
	assert_true(raft_ready(core(rig_leader())));
	for (uint8_t n = 0; n < 3; n++)
		assert_false(raft_withholds_promises(core(n)));
}

/* Only the witness still has an entry, without its data. No node is missing, so none is awaited. */
static void witness_with_a_lost_entry_abstains(void **state)
{
	uint32_t records;

	(void)state;
	rig_start(3, &(struct raft_conf) { .voters = 7, .witnesses = 4 });
	for (uint8_t n = 0; n < 3; n++) {
		rig.node[n].config.strip = core(n)->config.strip = true;
		rig.node[n].config.relays = rig.node[n].config.suspect = true;
		rig.node[n].config.lossy_disk = true;
	}
	rig.node[2].config.passive = true;
	rig_pass(4 * ELECTION);
	rig_lead(0);
	rig_run(4 * HEARTBEAT);
	records = rig.node[0].records_count;
	raft_set_commit_max(core(0), raft_commit(core(0)));
	rig_isolate(1);
	rig_propose(0, "never committed");
	rig_run(8 * HEARTBEAT);
	assert_true(raft_last(core(2)) > raft_last(core(1)));
	for (uint8_t n = 0; n < 3; n++)
		rig_crash(n);
	rig.node[0].records_count = records;
	rig_heal();
	for (uint8_t n = 0; n < 3; n++)
		rig_restart(n);
	rig_run(LONG_TIME);
	assert_in_range(rig_leader(), 0, 1);
	assert_true(raft_ready(core(rig_leader())));
}

/* The leader, the witness and a learner commit an entry, which the leader then loses. */
static void witness_waits_for_the_copy_on_a_learner(void **state)
{
	uint32_t records;
	uint64_t index;

	(void)state;
	rig_start(4, &(struct raft_conf) { .voters = 7, .learners = 8, .witnesses = 4 });
	for (uint8_t n = 0; n < 4; n++) {
		rig.node[n].config.strip = core(n)->config.strip = true;
		rig.node[n].config.relays = rig.node[n].config.suspect = true;
		rig.node[n].config.lossy_disk = true;
	}
	rig_pass(4 * ELECTION);
	rig_lead(0);
	rig_run(4 * HEARTBEAT);
	records = rig.node[0].records_count;
	raft_set_copies(core(0), 2);
	rig_isolate(1);
	index = rig_propose(0, "acknowledged");
	rig_run(8 * HEARTBEAT);
	assert_int_equal(raft_commit(core(0)), index);
	for (uint8_t n = 0; n < 4; n++)
		rig_crash(n);
	rig.node[0].records_count = records;
	rig_heal();
	for (uint8_t n = 0; n < 3; n++)
		rig_restart(n);
	rig_run(LONG_TIME);
	assert_int_equal(rig_leader(), RAFT_NODE_NONE);
	rig_restart(3);
	rig_run(LONG_TIME);
	assert_in_range(rig_leader(), 0, 1);
	assert_true(raft_commit(core(rig_leader())) > index);
}

/* Nodes 0, 1 and 3 commit an entry. Node 0 loses it unnoticed, and node 1 is known to be stale. */
static void stale_disk_does_not_vouch_for_a_lossy_one(void **state)
{
	uint32_t records = start(4, true), leader_records = rig.node[0].records_count;
	uint64_t index;

	(void)state;
	rig_isolate(2);
	index = rig_propose(0, "acknowledged");
	rig_run(HEARTBEAT);
	assert_int_equal(raft_commit(core(0)), index);
	for (uint8_t n = 0; n < 4; n++)
		rig_crash(n);
	rig.node[0].records_count = leader_records;
	rig.node[1].records_count = records;
	rig.node[1].config.forgot = true;
	rig_heal();
	for (uint8_t n = 0; n < 3; n++)
		rig_restart(n);
	rig_run(LONG_TIME);
	assert_int_equal(rig_leader(), RAFT_NODE_NONE);
	rig_restart(3);
	rig_run(LONG_TIME);
	assert_int_equal(rig_leader(), 3);
	for (uint8_t n = 0; n < 4; n++)
		assert_true(raft_commit(core(n)) > index);
}

static void stale_node_with_the_best_log_wins_if_all_run(void **state)
{
	(void)state;
	start(5, true);
	rig_isolate(0);
	rig_propose(0, "uncommitted");
	rig_run(HEARTBEAT);
	for (uint8_t n = 0; n < 5; n++)
		rig_crash(n);
	rig.node[0].config.forgot = rig.node[1].config.forgot = true;
	rig_heal();
	for (uint8_t n = 0; n < 5; n++)
		rig_restart(n);
	rig_run(LONG_TIME);
	assert_int_equal(rig_leader(), 0);
	assert_true(raft_ready(core(0)));
}

/* Compares the formula with the definition, for all voters, responses and suspects of five nodes.
 */
static void covering_matches_its_definition(void **state)
{
	(void)state;
	for (uint32_t all = 0; all < 32 * 32 * 32; all++) {
		uint8_t voters = all % 32, present = all / 32 % 32,
			suspects = (uint8_t)(all / 1024);
		bool expected = true;

		for (uint8_t majority = 0; majority < 32; majority++) {
			uint8_t here = majority & voters & present;

			if (raft_is_majority(majority, voters) && !(here & ~suspects) &&
			    raft_bits(here) < 2)
				expected = false;
		}
		assert_int_equal(raft_covers_majorities(voters, present, suspects),
				 expected || (voters & ~present) == 0);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(majority_waits_for_the_intact_log),
		cmocka_unit_test_teardown(wait_ends_when_all_running_disks_are_trusted, done),
		cmocka_unit_test_teardown(four_of_five_resume_but_three_do_not, done),
		cmocka_unit_test(running_voter_waits_for_a_suspect_disk),
		cmocka_unit_test(lost_term_is_not_reused),
		cmocka_unit_test_teardown(restart_wait_runs_during_the_suspicion, done),
		cmocka_unit_test_teardown(deposed_leader_gets_no_acknowledgement, done),
		cmocka_unit_test_teardown(stale_disk_counts_as_a_suspect, done),
		cmocka_unit_test_teardown(witness_with_a_lost_entry_abstains, done),
		cmocka_unit_test_teardown(witness_waits_for_the_copy_on_a_learner, done),
		cmocka_unit_test_teardown(stale_disk_does_not_vouch_for_a_lossy_one, done),
		cmocka_unit_test_teardown(stale_node_with_the_best_log_wins_if_all_run, done),
		cmocka_unit_test(covering_matches_its_definition),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Raft: a voter with an older copy of its disk earns its vote; and a log that lacks its start. */
#include "tests/unit/replication/raft_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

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

/* start: node 0 leads, all hold what it has. Returns how long node 1's log is: the old copy. */
static uint32_t start(uint8_t voters)
{
	struct raft_conf conf = { .voters = voters };

	rig_start(raft_bits(voters), &conf);
	rig_pass(4 * ELECTION);
	rig_lead(0);
	rig_propose(0, "known");
	rig_run(4 * HEARTBEAT);
	return rig.node[1].records_count;
}

/* put_back: node 1 ends, gets the old copy, and was told so. */
static void put_back(uint32_t records)
{
	rig_crash(1);
	rig.node[1].records_count = records;
	rig.node[1].config.forgot = true;
	rig_restart(1);
}

/*
 * What 0 and 1 agreed on without 2 is not lost by 1's old copy: 1 and 2 elect nobody while the only
 * one that knows is away.
 */
static void elects_nobody_who_lacks_it(void **state)
{
	uint32_t records = start(7);
	uint64_t index;

	(void)state;
	rig_isolate(2);
	index = rig_propose(0, "forgotten");
	rig_run(2 * HEARTBEAT);
	assert_int_equal(raft_commit(core(0)), index);
	rig_crash(0);
	put_back(records);
	assert_true(raft_last(core(1)) < index);
	rig_heal();
	rig_run(20 * ELECTION);
	assert_int_equal(rig_leader(), RAFT_NODE_NONE);
	rig_restart(0);
	rig_run(10 * ELECTION);
	assert_int_equal(rig_leader(), 0);
	for (uint8_t n = 0; n < 3; n++)
		assert_true(raft_commit(core(n)) >= index);
	/* And by then it has earned its vote: with it alone the group goes on. */
	assert_false(raft_lacks_vote(core(1)));
	rig_crash(2);
	index = rig_propose(0, "again");
	assert_int_not_equal(index, 0);
	rig_run(4 * HEARTBEAT);
	assert_int_equal(raft_commit(core(0)), index);
}

/*
 * It has followed a newer leader, and forgotten that: the one before, which has not heard of it
 * either, commits nothing with its help.
 */
static void follows_no_deposed_leader(void **state)
{
	uint32_t records = start(7);
	uint64_t before = raft_commit(core(0)), index = 0;

	(void)state;
	rig_transfer(0, 2);
	while (raft_role(core(2)) == RAFT_FOLLOWER)
		assert_true(rig_deliver());
	rig_isolate(0);
	rig_settle();
	assert_int_equal(raft_role(core(2)), RAFT_LEADER);
	assert_int_equal(raft_role(core(0)), RAFT_LEADER);
	assert_true(raft_commit(core(2)) > before);
	rig_crash(2);
	put_back(records);
	core(1)->silent_ns = 0; /* it asks at once, as with a clock that jumps */
	rig_heal();
	while (index == 0 && raft_role(core(0)) == RAFT_LEADER) {
		rig_run(MS);
		index = rig_propose(0, "of an older term");
	}
	assert_int_not_equal(index, 0);
	rig_run(20 * ELECTION);
	assert_int_equal(raft_commit(core(0)), before);
	assert_true(raft_lacks_vote(core(1)));
	rig_restart(2);
	rig_run(20 * ELECTION);
	assert_false(raft_lacks_vote(core(1)));
	for (uint8_t n = 0; n < 3; n++)
		assert_true(raft_commit(core(n)) > before);
}

/* The leader that told it how far it must come dies with entries that nobody else has. */
static void is_told_by_the_next_leader(void **state)
{
	uint32_t records = start(31);

	(void)state;
	rig_crash(1);
	rig_propose(0, "forgotten");
	rig_run(2 * HEARTBEAT);
	put_back(records);
	raft_set_void(core(1), true); /* until it was told */
	while (core(1)->regain_index == 0)
		rig_run(MS);
	core(1)->regain_index = raft_last(core(0)) + 100;
	raft_set_void(core(1), false);
	rig_run(4 * HEARTBEAT);
	assert_true(raft_lacks_vote(core(1)));
	rig_crash(0);
	rig_run(20 * ELECTION);
	assert_int_not_equal(rig_leader(), RAFT_NODE_NONE);
	assert_false(raft_lacks_vote(core(1)));
}

/* Of two voters the other one knows everything: it is elected, by the old copy's vote. */
static void of_two_the_other_leads(void **state)
{
	uint32_t records = start(3);
	uint64_t index = rig_propose(0, "forgotten");

	(void)state;
	rig_run(2 * HEARTBEAT);
	assert_int_equal(raft_commit(core(0)), index);
	rig_crash(0);
	put_back(records);
	rig_run(4 * ELECTION);
	rig_restart(0);
	rig_run(10 * ELECTION);
	assert_int_equal(rig_leader(), 0);
	assert_false(raft_lacks_vote(core(1)));
	assert_true(raft_commit(core(1)) > index);
}

/*
 * The copy is of when there were two voters, and there are three by now: that the other one knows
 * everything is not true any more, whatever the copy says.
 */
static void of_two_that_are_three(void **state)
{
	struct raft_conf two = { .voters = 3 }, three = { .voters = 7 };
	struct raft_conf learns = { .voters = 3, .learners = 4 };
	uint32_t records;
	uint64_t index;

	(void)state;
	rig_start(3, &two);
	rig_pass(4 * ELECTION);
	rig_lead(0);
	rig_propose(0, "known");
	rig_run(4 * HEARTBEAT);
	records = rig.node[1].records_count;
	assert_int_not_equal(rig_configure(0, learns), 0);
	rig_run(4 * ELECTION);
	assert_int_not_equal(rig_configure(0, three), 0);
	rig_run(4 * ELECTION);
	assert_int_equal(raft_conf(core(2))->voters, 7);
	rig_isolate(2);
	index = rig_propose(0, "forgotten");
	rig_run(2 * HEARTBEAT);
	assert_int_equal(raft_commit(core(0)), index);
	rig_crash(0);
	put_back(records);
	assert_int_equal(raft_conf(core(1))->voters, 3);
	rig_heal();
	rig_run(20 * ELECTION);
	assert_int_equal(rig_leader(), RAFT_NODE_NONE);
	rig_restart(0);
	rig_run(20 * ELECTION);
	assert_int_equal(rig_leader(), 0);
	assert_false(raft_lacks_vote(core(1)));
	assert_true(raft_commit(core(1)) >= index);
}

/*
 * A change of voters makes a pair of node 0 and the copy, and is cut short: the two can end it, for
 * 0 has everything that either set decided.
 */
static void of_two_that_are_becoming_a_pair(void **state)
{
	struct raft_conf before = { .voters = 5, .learners = 2 }, after = { .voters = 3 };
	uint32_t records;

	(void)state;
	rig_start(3, &before);
	rig_pass(4 * ELECTION);
	rig_lead(0);
	rig_propose(0, "known");
	rig_run(4 * HEARTBEAT);
	records = rig.node[1].records_count;
	rig_isolate(1);
	assert_int_not_equal(rig_configure(0, after), 0);
	rig_run(4 * HEARTBEAT);
	assert_int_not_equal(raft_conf(core(0))->voters_old, 0);
	rig_crash(0);
	put_back(records);
	rig_heal();
	rig_restart(0);
	rig_run(20 * ELECTION);
	assert_int_equal(rig_leader(), 0);
	assert_int_equal(raft_conf(core(0))->voters, 3);
	assert_int_equal(raft_conf(core(0))->voters_old, 0);
	assert_false(raft_lacks_vote(core(1)));
}

/*
 * Two voters take in a third one, and that is cut short: nobody leads without this node, which has
 * nothing to say alone. But it may follow where all others go.
 */
static void of_two_that_are_becoming_three(void **state)
{
	struct raft_conf before = { .voters = 3, .learners = 4 }, after = { .voters = 7 };
	uint32_t records;

	(void)state;
	rig_start(3, &before);
	rig_pass(4 * ELECTION);
	rig_lead(0);
	rig_propose(0, "known");
	rig_run(4 * HEARTBEAT);
	records = rig.node[1].records_count;
	rig_isolate(1);
	assert_int_not_equal(rig_configure(0, after), 0);
	rig_run(4 * HEARTBEAT);
	assert_int_not_equal(raft_conf(core(2))->voters_old, 0);
	rig_crash(0);
	put_back(records);
	rig_heal();
	rig_run(20 * ELECTION);
	assert_int_equal(rig_leader(), RAFT_NODE_NONE);
	rig_restart(0);
	rig_run(20 * ELECTION);
	assert_int_not_equal(rig_leader(), RAFT_NODE_NONE);
	assert_int_equal(raft_conf(core(0))->voters, 7);
	assert_int_equal(raft_conf(core(0))->voters_old, 0);
	assert_false(raft_lacks_vote(core(1)));
}

/*
 * The log is full of what others began, and is settled once every voter holds it. The copy holds it
 * too, but says so only after a word of the leader, which has no room to begin with.
 */
static void makes_room(void **state)
{
	uint32_t records = start(7);

	(void)state;
	while (raft_last(core(0)) < 54)
		rig_propose(0, "all"), rig_settle();
	rig_isolate(1);
	do
		while (rig_drop(0, RAFT_APPEND_ACK))
			;
	while (rig_deliver() || rig_propose(0, "more") != 0);
	assert_int_equal(raft_last(core(0)), 65);
	assert_true(raft_commit(core(0)) < 65);
	rig_crash(0);
	put_back(records);
	rig_restart(0);
	rig_heal();
	rig_run(20 * ELECTION);
	assert_int_equal(rig_leader(), 0);
	assert_int_equal(raft_commit(core(0)), 65);
	assert_false(raft_lacks_vote(core(1)));
	for (uint8_t n = 0; n < 3; n++)
		rig_compact(n, raft_commit(core(n)), "settled");
	rig_run(4 * ELECTION);
	assert_true(raft_ready(core(0)));
}

/* partly: a member that reads a log on disk whose beginning is gone. */
static struct raft *partly(struct raft_config *ret_config)
{
	struct raft *r;
	void *mem;

	rig_config(ret_config, 0);
	mem = aligned_alloc(16, round_up(raft_size(ret_config), 16));
	assert_non_null(mem);
	r = raft_init(mem, ret_config);
	raft_recover_partly(r);
	return r;
}

/* There was nothing yet when it was written again. */
static void starts_without_entries(void **state)
{
	const struct raft_record hard = { .kind = RAFT_RECORD_HARD,
					  .term = 7,
					  .vote = RAFT_NODE_NONE };
	struct raft_config config;
	struct raft *r = partly(&config);

	(void)state;
	raft_recover_restated(r);
	raft_recover(r, &hard);
	raft_start(r, 0);
	assert_int_equal(raft_last(r), 0);
	free(r);
}

/*
 * However much follows before all is known, memory has room: the log was shortened when this was
 * written, and once a copy replaced entries that others had not.
 */
static void reads_on_without_a_beginning(void **state)
{
	const struct raft_conf conf = { .voters = 1 };
	uint8_t payload[RAFT_CONF_BYTES], data[RAFT_ENTRY_BYTES_MAX] = { 0 };
	struct raft_record hard = { .kind = RAFT_RECORD_HARD, .term = 7, .vote = RAFT_NODE_NONE };
	struct raft_record snapshot = { .kind = RAFT_RECORD_SNAPSHOT };
	struct raft_record entry = { .kind = RAFT_RECORD_ENTRY };
	struct raft_config config;
	struct raft *r = partly(&config);
	uint64_t last = 1000, every = config.entries_max / 4;

	(void)state;
	raft_conf_encode(payload, &conf);
	snapshot.entry = (struct raft_entry) { .data = payload, .bytes = sizeof(payload) };
	entry.entry = (struct raft_entry) { .kind = RAFT_ENTRY_DATA, .data = data, .bytes = 1 };
	for (uint32_t i = 1; i <= 5 * config.entries_max; i++) {
		if (i == 2 * config.entries_max) { /* its newest were not the ones that counted */
			hard.term = 8;
			last -= every / 2;
			snapshot.entry.index = last;
			snapshot.entry.term = 8;
			raft_recover(r, &hard);
			raft_recover(r, &snapshot);
		}
		entry.entry.index = ++last;
		entry.entry.term = hard.term;
		raft_recover(r, &hard);
		raft_recover(r, &entry);
		if (i % every != 0)
			continue;
		snapshot.entry.index = last - every / 4;
		snapshot.entry.term = hard.term;
		raft_recover(r, &snapshot);
	}
	raft_recover_restated(r);
	raft_recover(r, &hard);
	raft_recover(r, &snapshot);
	raft_start(r, 0);
	assert_int_equal(raft_last(r), last);
	assert_int_equal(raft_base(r), snapshot.entry.index);
	assert_int_equal(raft_commit(r), snapshot.entry.index);
	free(r);
}

/* It restarts while still marked as an old copy, and no other data node has its last entry. */
static void old_copy_with_the_best_log_is_elected(void **state)
{
	static const struct raft_conf confs[] = { { .voters = 7, .witnesses = 4 },
						  { .voters = 3 } };

	(void)state;
	for (uint32_t i = 0; i < ARRAY_LEN(confs); i++) {
		uint64_t index;

		rig_start(raft_bits(confs[i].voters), &confs[i]);
		rig_pass(4 * ELECTION);
		rig_lead(1);
		rig_run(HEARTBEAT);
		rig_crash(0);
		index = rig_propose(1, "newest");
		rig_run(2 * ELECTION);
		put_back(rig.node[1].records_count);
		rig_run(10 * ELECTION);
		assert_int_equal(rig_leader(), RAFT_NODE_NONE);
		rig_restart(0);
		rig_run(10 * ELECTION);
		assert_int_equal(rig_leader(), 1);
		assert_false(raft_lacks_vote(core(1)));
		assert_true(raft_commit(core(0)) > index);
		rig_end();
	}
}

#define RESTART_WAIT (20 * ELECTION)

/*
 * Node 2 lags, the power fails, and node 1 loses its last writes unnoticed. With five nodes, 3 lags
 * too and 4 stays down. Node 0 alone has the entry, and starts last.
 */
static void cold_start_waits_for_the_best_log(void **state)
{
	(void)state;
	for (uint8_t nodes = 3; nodes <= 5; nodes += 2) {
		uint32_t records = start((uint8_t)((1u << nodes) - 1));
		uint64_t index;

		rig_cut(0, 2);
		rig_cut(0, 3);
		index = rig_propose(0, "acknowledged");
		rig_run(HEARTBEAT);
		assert_int_equal(raft_commit(core(0)), index);
		for (uint8_t n = 0; n < nodes; n++) {
			rig_crash(n);
			rig.node[n].config.restart_wait_ns = RESTART_WAIT;
		}
		rig.node[1].records_count = nodes == 3 ? 0 : records; /* 0: even its term */
		rig_heal();
		for (uint8_t n = 1; n < nodes && n < 4; n++)
			rig_restart(n);
		rig_run(RESTART_WAIT / 2);
		assert_int_equal(rig_leader(), RAFT_NODE_NONE);
		rig_restart(0);
		rig_run(4 * ELECTION + (nodes == 5 ? RESTART_WAIT : 0));
		assert_int_equal(rig_leader(), 0);
		assert_true(raft_commit(core(1)) > index);
		rig_end();
	}
}

static void restart_without_a_voter_skips_terms(void **state)
{
	(void)state;
	for (uint8_t present = 2; present <= 3; present++) {
		uint32_t term;

		start(7);
		term = raft_term(core(0));
		for (uint8_t n = 0; n < 3; n++) {
			rig_crash(n);
			rig.node[n].config.restart_wait_ns = RESTART_WAIT;
		}
		for (uint8_t n = 0; n < present; n++)
			rig_restart(n);
		rig_run(8 * ELECTION + RESTART_WAIT);
		assert_int_not_equal(rig_leader(), RAFT_NODE_NONE);
		assert_int_equal(raft_term(core(0)) > term + 10, present == 2);
		rig_end();
	}
}

/* The only voter loses a term in which it added a learner, and thus knows of no absent node. */
static void a_sole_suspect_voter_reuses_no_term(void **state)
{
	uint32_t records, lost_term;

	(void)state;
	rig_start(2, &(struct raft_conf) { .voters = 1 });
	rig_run(4 * ELECTION);
	records = rig.node[0].records_count;
	lost_term = raft_term(core(0)) + 1;
	rig_crash(0);
	rig_restart(0);
	rig_run(4 * ELECTION);
	rig_configure(0, (struct raft_conf) { .voters = 1, .learners = 2 });
	rig_run(4 * HEARTBEAT);
	assert_int_equal(raft_term(core(1)), lost_term);

	rig_crash(0);
	rig_crash(1);
	rig.node[0].records_count = records;
	memset(rig.chosen, 0, sizeof(rig.chosen)); /* committed entries are lost */
	rig.node[0].config.suspect = true;
	rig.node[0].config.restart_wait_ns = RESTART_WAIT;
	rig_restart(0);
	rig_run(4 * ELECTION);
	assert_int_equal(rig_leader(), 0);
	assert_true(raft_term(core(0)) > lost_term);
}

static void a_learner_that_relays_to_the_only_voter_skips_terms(void **state)
{
	uint32_t term;

	(void)state;
	rig_start(2, &(struct raft_conf) { .voters = 1 });
	rig_run(4 * ELECTION);
	rig_configure(0, (struct raft_conf) { .voters = 1, .learners = 2 });
	rig_run(4 * HEARTBEAT);
	term = raft_term(core(0));
	for (uint8_t n = 0; n < 2; n++) {
		rig_crash(n);
		rig.node[n].config.restart_wait_ns = RESTART_WAIT;
		rig.node[n].config.relays = true;
		rig.node[n].config.passive = n == 0;
		rig_restart(n);
	}
	rig_run(14 * ELECTION);
	assert_true(raft_term(core(0)) > term + 10);
}

static void single_restart_does_not_wait(void **state)
{
	(void)state;
	start(7);
	rig_crash(2);
	rig_isolate(0);
	rig_propose(0, "only here");
	rig_settle();
	rig_crash(0);
	rig_heal();
	rig.node[0].config.restart_wait_ns = RESTART_WAIT;
	rig_restart(0);
	rig_run(4 * ELECTION);
	assert_int_equal(rig_leader(), 0);
}

/* Every majority of four includes node 0 or node 2, but not necessarily node 2 alone. */
static void two_intact_voters_of_four_suffice(void **state)
{
	uint32_t records = start(0xf);
	uint64_t index;

	(void)state;
	rig_isolate(2);
	index = rig_propose(0, "acknowledged");
	rig_run(HEARTBEAT);
	assert_int_equal(raft_commit(core(0)), index);
	rig_crash(0);
	rig_crash(3);
	put_back(records);
	rig_heal();
	rig_run(10 * ELECTION);
	assert_int_equal(rig_leader(), RAFT_NODE_NONE);
	rig_restart(0);
	rig_run(10 * ELECTION);
	assert_int_equal(rig_leader(), 0);
	assert_true(raft_commit(core(1)) > index);
	assert_false(raft_lacks_vote(core(1)));
}

/*
 * Node 2 is replacing node 1 when it loses its log. After a restart, node 0 does not know that the
 * entry that added node 2 is committed, and cannot commit anything until node 2 has a snapshot.
 */
static void new_voter_that_lost_its_log_gets_a_snapshot(void **state)
{
	struct raft_conf two = { .voters = 3 };
	uint64_t added;

	(void)state;
	rig_start(3, &two);
	rig_pass(4 * ELECTION);
	rig_lead(1);
	rig_run(4 * HEARTBEAT);
	added = rig_configure(1, (struct raft_conf) { .voters = 3, .learners = 4 });
	rig_run(4 * HEARTBEAT);
	rig_compact(1, added, "state");
	rig_run(4 * ELECTION);
	rig_isolate(2);
	assert_int_not_equal(rig_configure(1, (struct raft_conf) { .voters = 5 }), 0);
	rig_run(HEARTBEAT);
	for (uint8_t n = 0; n < 3; n++)
		rig_crash(n);
	rig.node[2].records_count = 0;
	rig.node[2].config.forgot = true;
	rig_heal();
	for (uint8_t n = 0; n < 3; n++) {
		rig.node[n].config.passive = n == 1;
		rig_restart(n);
	}
	assert_true(raft_commit(core(0)) < added);
	rig_run(20 * ELECTION);
	assert_int_equal(rig_leader(), 0);
	assert_false(raft_configuring(core(0)));
	assert_false(raft_lacks_vote(core(2)));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(old_copy_with_the_best_log_is_elected),
		cmocka_unit_test(cold_start_waits_for_the_best_log),
		cmocka_unit_test(restart_without_a_voter_skips_terms),
		cmocka_unit_test_teardown(a_sole_suspect_voter_reuses_no_term, done),
		cmocka_unit_test_teardown(a_learner_that_relays_to_the_only_voter_skips_terms,
					  done),
		cmocka_unit_test_teardown(two_intact_voters_of_four_suffice, done),
		cmocka_unit_test_teardown(single_restart_does_not_wait, done),
		cmocka_unit_test_teardown(elects_nobody_who_lacks_it, done),
		cmocka_unit_test_teardown(follows_no_deposed_leader, done),
		cmocka_unit_test_teardown(is_told_by_the_next_leader, done),
		cmocka_unit_test_teardown(of_two_the_other_leads, done),
		cmocka_unit_test_teardown(of_two_that_are_three, done),
		cmocka_unit_test_teardown(of_two_that_are_becoming_a_pair, done),
		cmocka_unit_test_teardown(of_two_that_are_becoming_three, done),
		cmocka_unit_test_teardown(new_voter_that_lost_its_log_gets_a_snapshot, done),
		cmocka_unit_test_teardown(makes_room, done),
		cmocka_unit_test(starts_without_entries),
		cmocka_unit_test(reads_on_without_a_beginning),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

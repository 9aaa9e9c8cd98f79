/* SPDX-License-Identifier: Apache-2.0 */
/* A node that joins an even number of voters votes before it has received the shard's keys. */
#include "tests/unit/replication/raft_shard_rig.h"

#define KEYS 30u

#define RUN_UNTIL(condition)                                          \
	for (uint32_t waited = 0; !(condition); waited++, rig_run(1)) \
	assert_true(waited < 5000)

static uint64_t request;
static uint8_t witnesses;

static void adjust(struct replica_config *c)
{
	c->witnesses = witnesses;
	c->witness = (witnesses & replica_bit(c->node)) != 0;
}

static const struct raft *raft(uint8_t n)
{
	return replica_raft(rig.node[n].r);
}

static void put(uint8_t node, uint8_t key)
{
	rig_request(node, WIRE_PUT, key, ++request, "7", (struct op_ts) { 0, 0 });
	RUN_UNTIL(rig.result.id == request);
	assert_int_equal(rig.result.status, STATUS_OK);
}

static void set_view(uint8_t members, uint8_t shadows, uint8_t may_vote)
{
	rig.view = (struct view) { .epoch = rig.view.epoch + 1,
				   .first_disk = rig.view.epoch == 0,
				   .members = members,
				   .shadows = shadows,
				   .may_vote = may_vote,
				   .witnesses = witnesses,
				   .homes = members | shadows };
	rig_view(&rig.view);
	rig_run(1000);
}

static void start_cluster(uint8_t nodes, uint8_t members, uint8_t with_witnesses)
{
	request = 0;
	witnesses = with_witnesses;
	rig_adjust = adjust;
	rig_begin(nodes, 1, members | witnesses);
	set_view(members, 0, members);
	rig.view.first_disk = false;
	RUN_UNTIL(rig_leader() == 0);
	for (uint8_t key = 0; key < KEYS; key++)
		put(0, key);
}

/* The node's store is too small, so its snapshot completes only after keys_max is reset. */
static void add_node(uint8_t node, bool may_vote)
{
	rig.node[node].keys_max = KEYS / 2;
	rig_start(node, 0);
	set_view(rig.view.members, replica_bit(node), may_vote ? replica_bit(node) : 0);
	assert_false(raft_shard_joined(rig.node[node].r));
}

static void restart(uint8_t node)
{
	rig_crash(node);
	rig_start(node, 0);
}

static void lose_half_of_the_voters(uint8_t voters, bool lose_leader, bool restart_survivors)
{
	uint8_t added = voters, survivor = lose_leader ? 1 : 0;

	start_cluster(voters + 1, replica_bit(voters) - 1, 0);
	add_node(added, true);
	put(0, KEYS);
	for (uint8_t n = 0; n <= added; n++) {
		if (n != added && n % 2 != survivor)
			rig_crash(n);
		else if (restart_survivors)
			restart(n);
	}
	rig_run(500);
	rig.node[added].keys_max = 0;
	RUN_UNTIL(raft_shard_joined(rig.node[added].r));
	put(survivor, KEYS + 1);
	for (uint8_t key = 0; key <= KEYS; key++)
		assert_int_equal(rig_value(added, key), 7);
	rig_end();
}

static void new_node_completes_the_quorum(void **state)
{
	(void)state;
	for (uint32_t variant = 0; variant < 8; variant++)
		lose_half_of_the_voters(variant & 4 ? 4 : 2, variant & 2, variant & 1);
}

static void quorum_does_not_grow_and_learners_do_not_vote(void **state)
{
	(void)state;
	for (uint8_t voters = 2; voters <= 3; voters++) {
		start_cluster(voters + 1, replica_bit(voters) - 1, 0);
		add_node(voters, voters == 3);
		assert_int_equal(raft_conf(raft(0))->voters, rig.view.members);
		rig_end();
	}
}

/* Node 1 still takes node 2 for the voter that it knew, and the two would be its majority. */
static void reused_id_elects_no_outdated_node(void **state)
{
	(void)state;
	start_cluster(4, 0x7, 0);
	rig_crash(1);
	rig_start(3, 0);
	set_view(0xf, 0, 0xf);
	set_view(0x9, 0, 0x9);
	rig_wipe(2);
	add_node(2, true);
	assert_int_equal(raft_conf(raft(0))->voters, 0xd);
	rig_crash(0);
	rig_crash(3);
	restart(2);
	rig_start(1, 0);
	assert_int_equal(raft_conf(raft(1))->voters, 0x7);
	rig_run(2000);
	assert_true(raft_counters(raft(1))->pre_votes > 0);
	assert_int_equal(raft_counters(raft(1))->elections, 0);
	rig_end();
}

static void removal_waits_until_the_new_node_can_commit(void **state)
{
	(void)state;
	start_cluster(3, 0x3, 0);
	add_node(2, true);
	set_view(0x1, 0x4, 0x5);
	put(0, KEYS);
	rig.node[2].keys_max = 0;
	RUN_UNTIL(raft_conf(raft(0))->voters == 0x5);
	rig_end();
}

/* A node that is drained or has restarted is no shadow, but it still responds to heartbeats. */
static void removal_waits_while_the_new_node_is_outside_the_view(void **state)
{
	(void)state;
	start_cluster(3, 0x3, 0);
	add_node(2, true);
	set_view(0x1, 0x4, 0x5);
	rig.view.epoch++;
	rig.view.shadows = 0;
	rig.view.may_vote = 0x1;
	rig_view(&rig.view);
	rig_run(1000);
	put(0, KEYS);
	rig.node[2].keys_max = 0;
	RUN_UNTIL(raft_conf(raft(0))->voters == 0x5);
	rig_end();
}

static void postponed_removal_does_not_block_another_node(void **state)
{
	(void)state;
	start_cluster(4, 0x3, 0);
	add_node(2, true);
	set_view(0x1, 0x4, 0x5);
	rig_start(3, 0);
	set_view(0x1, 0xc, 0xd);
	RUN_UNTIL(raft_shard_joined(rig.node[3].r));
	RUN_UNTIL(raft_conf(raft(0))->voters == 0xd);
	put(0, KEYS);
	rig_end();
}

static void witness_commits_while_the_new_node_catches_up(void **state)
{
	(void)state;
	start_cluster(3, 0x1, 0x2);
	add_node(2, true);
	assert_int_equal(raft_conf(raft(0))->voters, 0x7);
	restart(0);
	RUN_UNTIL(raft_role(raft(0)) == RAFT_LEADER);
	rig_run(40);
	assert_true(raft_ready(raft(0)));
	rig_end();
}

/* The leader retains its log for node 3, whose transfer is very slow. */
static void witness_does_not_wait_for_another_snapshot(void **state)
{
	(void)state;
	start_cluster(4, 0x3, 0);
	rig_start(3, 0);
	rig.node[3].r->config.join_bytes_per_s = 10;
	set_view(0x3, 0x8, 0x3);
	witnesses = 0x4;
	rig_start(2, 0);
	set_view(0x3, 0x8, 0x3);
	assert_true(raft_shard_of(rig.node[0].r)->send.active);
	assert_int_equal(raft_conf(raft(0))->voters, 0x7);
	rig_crash(1);
	put(0, KEYS);
	rig_end();
}

/* Nodes 1 and 4 cannot leave while nodes 2 and 3 are down. */
static void addition_does_not_wait_for_a_postponed_removal(void **state)
{
	(void)state;
	start_cluster(6, 0x1f, 0);
	rig_crash(2);
	rig_crash(3);
	rig_run(1000);
	rig_start(5, 0);
	set_view(0x2d, 0, 0x2d);
	assert_int_equal(raft_conf(raft(0))->voters, 0x3f);
	rig_start(2, 0);
	RUN_UNTIL(raft_conf(raft(0))->voters == 0x2d);
	rig_end();
}

static void tiebreaker_gives_up_its_vote_among_even_voters(void **state)
{
	(void)state;
	start_cluster(5, 0xf, 0);
	add_node(4, true);
	assert_int_equal(raft_conf(raft(0))->voters, 0x1f);
	set_view(0x7, 0x10, 0x17);
	rig_crash(3);
	rig_crash(2);
	put(0, KEYS);
	rig.node[4].keys_max = 0;
	set_view(0x17, 0, 0x17);
	RUN_UNTIL(raft_conf(raft(0))->voters == 0x17);
	rig_end();
}

static void initial_member_keeps_its_vote_until_it_starts(void **state)
{
	(void)state;
	request = witnesses = 0;
	rig_adjust = adjust;
	rig_begin(3, 1, 0x7);
	rig_crash(2);
	set_view(0x3, 0, 0x7);
	put(0, 0);
	rig_crash(1);
	rig_start(2, 0x7);
	set_view(0x3, 0x4, 0x7);
	put(0, 1);
	rig_end();
}

static void first_node_in_the_view_is_the_tiebreaker(void **state)
{
	(void)state;
	start_cluster(4, 0x3, 0);
	rig_start(2, 0);
	rig_start(3, 0);
	set_view(0x3, 0xc, 0x3);
	rig.view.since[2] = ++rig.view.epoch;
	rig.view.may_vote = 0xf;
	rig_view(&rig.view);
	rig_run(1000);
	assert_int_equal(raft_conf(raft(0))->voters, 0xb);
	rig_end();
}

static void drained_node_regains_its_vote(void **state)
{
	(void)state;
	start_cluster(3, 0x7, 0);
	set_view(0x3, 0, 0x3); /* the effect of a drain under release 0.1.0 */
	for (uint32_t i = 0; i < 300; i++)
		put(0, KEYS);
	rig.view.epoch++;
	rig.view.homes = rig.view.may_vote = 0x7;
	rig.view.drained = 0x4;
	rig.view.incarnation[2] = rig.node[2].incarnation + 1;
	rig_view(&rig.view);
	rig_run(1000);
	assert_int_equal(raft_conf(raft(0))->voters, 0x3); /* an outdated process gets no vote */
	restart(2);
	rig_run(2000);
	assert_int_equal(raft_conf(raft(0))->voters, 0x7);
	assert_int_equal(rig_value(2, KEYS), 7);
	rig_crash(0);
	RUN_UNTIL(rig_leader() == 1);
	put(1, KEYS + 1);
	rig_end();
}

/* Nodes 2 and 3 are candidates, in that order. Node 2's first disk write takes `stall_ms`. */
static void add_two_candidates(uint64_t stall_ms)
{
	start_cluster(4, 0x3, 0);
	rig.node[2].keys_max = rig.node[3].keys_max = KEYS / 2;
	rig_start(2, 0);
	rig_start(3, 0);
	rig.view.epoch++;
	rig.view.shadows = 0xc;
	rig.view.homes = rig.view.may_vote = 0xf;
	rig.disk_us = 4000; /* a write spans several iterations of RUN_UNTIL */
	rig_view(&rig.view);
	RUN_UNTIL(rig.node[2].writing != 0);
	rig.node[2].durable_at_ns = rig.now + stall_ms * RIG_MS;
	RUN_UNTIL(raft_can_promote(raft(0), 3));
	assert_false(raft_can_promote(raft(0), 2));
	RUN_UNTIL(raft_conf(raft(0))->voters != 0x3 && !raft_configuring(raft(0)));
}

static void hung_candidate_is_skipped_and_slow_one_is_not(void **state)
{
	(void)state;
	add_two_candidates(300);
	assert_int_equal(raft_conf(raft(0))->voters, 0x7);
	rig_end();

	add_two_candidates(UINT32_MAX);
	assert_int_equal(raft_conf(raft(0))->voters, 0xb);
	rig_crash(0);
	rig.node[3].keys_max = 0;
	RUN_UNTIL(rig_leader() == 1 && raft_shard_joined(rig.node[3].r));
	put(1, KEYS);
	rig_end();
}

/* The node has regained its vote, but would lose it again at a restart. */
static void stale_disk_becomes_no_voter(void **state)
{
	(void)state;
	start_cluster(3, 0x3, 0);
	rig_start(2, 0);
	replica_limits(rig.node[2].r)->stale_disk = true;
	set_view(0x3, 0x4, 0x7);
	assert_true(raft_shard_joined(rig.node[2].r));
	assert_int_equal(raft_conf(raft(0))->voters, 0x3);
	set_view(0x7, 0, 0x7);
	assert_int_equal(raft_conf(raft(0))->voters, 0x3);
	replica_limits(rig.node[2].r)->stale_disk = false;
	RUN_UNTIL(raft_conf(raft(0))->voters == 0x7);
	rig_end();
}

static void removal_leaves_no_majority_of_stale_disks(void **state)
{
	(void)state;
	for (uint8_t stays = 0; stays < 2; stays++) { /* the leader, then the follower */
		start_cluster(2, 0x3, 0);
		replica_limits(rig.node[stays].r)->stale_disk = true;
		rig_run(100);
		set_view(replica_bit(stays), 0, replica_bit(stays));
		assert_int_equal(raft_conf(raft(stays))->voters, 0x3);
		replica_limits(rig.node[stays].r)->stale_disk = false;
		RUN_UNTIL(raft_conf(raft(stays))->voters == replica_bit(stays));
		rig_end();
	}
}

/* Node 0 is an initial member that was formatted to join, and node 1 never starts. */
static void joining_founder_votes(void **state)
{
	struct view v = {
		.epoch = 1, .members = 5, .homes = 7, .first_disk = true, .incarnation = { 1, 0, 1 }
	};

	(void)state;
	rig_adjust = NULL;
	rig_begin(3, 25, 7);
	rig_wipe(0);
	rig_wipe(1);
	rig_start(0, 0);
	rig_view(&v);
	rig_run(1000);
	put(0, 0);
	rig_end();
}

static void only_node_0_joins(struct replica_config *c)
{
	c->witness = c->node == 2;
	c->founders = c->node == 0 ? 0 : 7;
	c->witnesses = c->founders & 4;
}

/* Node 1 fails before it contacts node 0, so only the witness knows the initial voters. */
static void witness_bootstraps_a_joining_founder(void **state)
{
	(void)state;
	rig_adjust = only_node_0_joins;
	for (int elected = 0; elected <= 1; elected++) {
		struct view v = { .epoch = 1,
				  .members = 3,
				  .witnesses = 4,
				  .homes = 3,
				  .first_disk = true,
				  .versions_above = elected ? 1000 : 0,
				  .incarnation = { 1, 1, 1 } };

		rig_begin(3, 26, 7);
		rig_cut(0, 1, true);
		rig.view = v;
		rig_view(&v);
		if (elected)
			RUN_UNTIL(raft_last(raft(2)) > v.versions_above + 1);
		rig_crash(1);
		assert_int_equal(raft_last(raft(0)), 0);
		rig_run(2000);
		assert_int_equal(rig_leader(), 0);
		put(0, 0);
		rig_crash(0);
		rig_start(0, 0);
		rig_run(1000);
		put(0, 1);
		rig_end();
	}
	rig_adjust = NULL;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(stale_disk_becomes_no_voter),
		cmocka_unit_test(removal_leaves_no_majority_of_stale_disks),
		cmocka_unit_test(hung_candidate_is_skipped_and_slow_one_is_not),
		cmocka_unit_test(drained_node_regains_its_vote),
		cmocka_unit_test(first_node_in_the_view_is_the_tiebreaker),
		cmocka_unit_test(witness_does_not_wait_for_another_snapshot),
		cmocka_unit_test(addition_does_not_wait_for_a_postponed_removal),
		cmocka_unit_test(tiebreaker_gives_up_its_vote_among_even_voters),
		cmocka_unit_test(initial_member_keeps_its_vote_until_it_starts),
		cmocka_unit_test(joining_founder_votes),
		cmocka_unit_test(witness_bootstraps_a_joining_founder),
		cmocka_unit_test(new_node_completes_the_quorum),
		cmocka_unit_test(quorum_does_not_grow_and_learners_do_not_vote),
		cmocka_unit_test(reused_id_elects_no_outdated_node),
		cmocka_unit_test(removal_waits_until_the_new_node_can_commit),
		cmocka_unit_test(removal_waits_while_the_new_node_is_outside_the_view),
		cmocka_unit_test(postponed_removal_does_not_block_another_node),
		cmocka_unit_test(witness_commits_while_the_new_node_catches_up),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

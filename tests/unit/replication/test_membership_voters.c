/* SPDX-License-Identifier: Apache-2.0 */
/* The view service's voters follow those of the Raft shards. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "replication/membership/data_peers.h"
#include "replication/membership/membership_priv.h"
#include "replication/membership/voter_summary.h"
#include "tests/unit/replication/membership_rig.h"

#define SECOND (1000 * RIG_MS)

static void report_shard_voters(struct rig *r, uint8_t voters)
{
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		r->node[n].raft_nodes = voters;
		r->node[n].raft_voters = voters | RAFT_VOTERS_REPORTED;
	}
}

static void add_new_node(struct rig *r, uint8_t node)
{
	rig_new_disk(r, node);
	rig_start(r, node);
	assert_int_equal(rig_command(r, 0, rig_add_command(node, WANT_DATA)), COMMAND_DONE);
}

static void test_voters_follow_the_shards(void **state)
{
	struct rig *r = rig_create(2, 0, ENGINE_RAFT);
	struct membership_command remove = { .verb = VERB_REMOVE, .node = 1 };

	(void)state;
	report_shard_voters(r, 0x3);
	assert_true(rig_until(r, rig_members, 0x3, 2 * SECOND));
	add_new_node(r, 2);
	assert_false(rig_until(r, rig_members, 0x7, 9 * r->config.election_ns));
	assert_true(rig_until(r, rig_members, 0x7, 2 * SECOND));
	assert_true(rig_voters(r, 0x3));
	report_shard_voters(r, 0x7);
	assert_true(rig_until(r, rig_voters, 0x7, SECOND));

	add_new_node(r, 3); /* a fourth voter claims no additional fault tolerance */
	assert_true(rig_until(r, rig_voters, 0xf, 2 * SECOND));
	assert_in_range(r->node[3].joined_ns, 1, r->now_ns);
	assert_true(rig_until(r, rig_members, 0xf, 2 * SECOND));
	assert_int_equal(rig_command(r, 0, remove), COMMAND_DONE);
	rig_run(r, SECOND);
	assert_true(rig_voters(r, 0xf));
	report_shard_voters(r, 0x5);
	assert_true(rig_until(r, rig_voters, 0x5, SECOND));

	r->node[2].raft_voters = 0; /* release 0.1.0 */
	assert_true(rig_until(r, rig_voters, 0xd, SECOND));
	rig_destroy(r);
}

static void report_three_shards(struct rig *r, uint8_t a, uint8_t b, uint8_t c)
{
	struct voter_summary sum = voter_summary_of(a);

	voter_summary_add(&sum, voter_summary_of(b));
	voter_summary_add(&sum, voter_summary_of(c));
	report_shard_voters(r, voter_summary_report(sum));
	rig_run(r, SECOND);
}

static void test_shards_with_different_tiebreakers(void **state)
{
	struct rig *r = rig_create(2, 0, ENGINE_RAFT);

	(void)state;
	report_shard_voters(r, 0x3);
	assert_true(rig_until(r, rig_members, 0x3, 2 * SECOND));
	add_new_node(r, 2);
	rig_run(r, SECOND);
	add_new_node(r, 3);
	report_three_shards(r, 0x7, 0xb, 0x3);
	assert_true(rig_voters(r, 0x3));
	report_three_shards(r, 0x7, 0xb, 0x7);
	assert_true(rig_voters(r, 0xf));
	rig_isolate(r, 1, true);
	rig_run(r, SECOND);
	add_new_node(r, 4); /* the view service still commits */
	rig_destroy(r);
}

static void test_view_names_drained_members(void **state)
{
	struct membership_state s = { .engine = ENGINE_RAFT, .epoch = 1, .members = 0x1 };
	struct view v;

	(void)state;
	for (uint8_t n = 0; n < 5; n++)
		s.node[n] = (struct membership_node) { .want = WANT_DATA,
						       .flags = MEMBER_DRAINED,
						       .incarnation = 3 };
	s.node[2].floor = 3;
	s.node[3].flags |= MEMBER_LEAVING;
	s.node[4].flags |= MEMBER_UNCOUNTED;
	membership_view(&s, &v);
	assert_int_equal(v.drained, 0x2);
}

static struct rig *start_with_identities(uint8_t nodes, enum membership_engine engine)
{
	struct rig *r = rig_prepare(nodes, 0, engine);

	r->lives = true;
	rig_found(r);
	assert_true(rig_until(r, rig_members, (1u << nodes) - 1, 8 * SECOND));
	return r;
}

static void add_learner(struct rig *r, uint8_t node)
{
	struct membership_command add = rig_add_command(node, WANT_DATA);

	add.member_flags = MEMBER_LEARNER;
	rig_new_disk(r, node);
	rig_start(r, node);
	assert_int_equal(rig_command(r, 0, add), COMMAND_DONE);
	rig_run(r, SECOND);
}

static void test_removal_leaves_no_majority_of_stale_disks(void **state)
{
	struct membership_command remove = { .verb = VERB_REMOVE, .flags = COMMAND_FORCE };
	struct rig *r = start_with_identities(2, ENGINE_HERMES);

	(void)state;
	r->node[1].stale_disk = true;
	rig_run(r, 100 * RIG_MS);
	assert_int_equal(rig_command(r, 1, remove), COMMAND_DONE);
	rig_run(r, SECOND);
	assert_true(rig_voters(r, 0x3));
	r->node[1].stale_disk = false;
	assert_true(rig_until(r, rig_voters, 0x2, SECOND));
	rig_destroy(r);
}

static void test_raft_node_repairs_its_disk_without_being_a_member(void **state)
{
	struct rig *r = start_with_identities(2, ENGINE_RAFT);

	(void)state;
	add_learner(r, 2);
	rig_kill(r, 2);
	r->node[2].forgot = true;
	rig_start(r, 2);
	rig_run(r, 2 * SECOND);
	assert_int_equal(rig_newest(r)->members, 0x3);
	assert_false(r->node[2].forgot);
	rig_destroy(r);
}

static bool leader_has_voters(struct rig *r, uint32_t voters)
{
	uint8_t leader = rig_leader(r);
	const struct raft_conf *conf;

	if (leader == RAFT_NODE_NONE)
		return false;
	conf = raft_conf(membership_raft(r->node[leader].service));
	return conf->voters == voters && conf->voters_old == 0;
}

/* Nodes 0 and 1 are a majority of the new voters, but only the learner knows that this suffices. */
static void test_learner_relays_the_end_of_a_joint_configuration(void **state)
{
	struct membership_command remove = { .verb = VERB_REMOVE, .node = 2 };
	struct rig *r = start_with_identities(4, ENGINE_RAFT);

	(void)state;
	add_learner(r, 4);
	for (uint8_t n = 0; n < 4; n++)
		r->node[n].disk_ns = RIG_MS;
	rig_ask(r, 0, &remove);
	assert_true(rig_until(r, leader_has_voters, 0xb, 2 * SECOND));
	for (uint8_t n = 0; n < 4; n++)
		rig_kill(r, n);
	rig_run(r, 10 * RIG_MS);
	assert_int_equal(raft_conf(membership_raft(r->node[4].service))->voters_old, 0);
	for (uint8_t n = 0; n < 2; n++) {
		rig_start(r, n);
		assert_int_equal(raft_conf(membership_raft(r->node[n].service))->voters_old, 0xf);
	}
	assert_true(rig_until(r, rig_led, 0, 20 * SECOND));
	rig_destroy(r);
}

static bool is_joint(struct rig *r, uint32_t node)
{
	return raft_conf(membership_raft(r->node[node].service))->voters_old != 0;
}

static void restart_without_log(struct rig *r, uint8_t node)
{
	r->node[node].records = 0;
	r->node[node].forgot = r->node[node].joining = true;
	rig_start(r, node);
}

/* Stops all nodes while the voters change from nodes 0 and 1 to nodes 0 and 2. */
static struct rig *stop_during_replacement(void)
{
	struct rig *r = start_with_identities(2, ENGINE_HERMES);
	struct membership_command replace = rig_add_command(2, WANT_DATA);

	rig_new_disk(r, 2);
	rig_start(r, 2);
	replace.replaces = 2; /* node 1 */
	assert_int_equal(rig_command(r, 0, replace), COMMAND_DONE);
	assert_true(rig_until(r, is_joint, 2, 4 * SECOND));
	rig_isolate(r, 2, true);
	rig_run(r, RIG_MS);
	for (uint8_t n = 0; n < 3; n++)
		if (r->node[n].up)
			rig_kill(r, n);
	rig_run(r, 10 * RIG_MS);
	rig_isolate(r, 2, false);
	return r;
}

/* Nodes 1 and 2 know only the address of node 0, which belongs to every majority. */
static void test_two_voters_lose_their_logs_during_a_replacement(void **state)
{
	struct rig *r = stop_during_replacement();

	(void)state;
	rig_start(r, 0);
	assert_true(is_joint(r, 0));
	restart_without_log(r, 1);
	restart_without_log(r, 2);
	assert_true(rig_until(r, rig_voters, 0x5, 8 * SECOND));
	rig_destroy(r);
}

static void test_stale_voter_needs_the_consent_of_both_sets_of_voters(void **state)
{
	struct rig *r = stop_during_replacement();

	(void)state;
	rig_start(r, 2);
	assert_true(is_joint(r, 2));
	restart_without_log(r, 1);
	rig_run(r, 2 * SECOND);
	assert_int_equal(r->node[1].service->self.verdict[2], VERDICT_WELL);
	assert_int_equal(membership_self(r->node[1].service), LIFE_ASKS);
	rig_destroy(r);
}

/* Starts to remove node 1 of two data nodes and a witness. The shards keep all three voters. */
static struct rig *start_removal(void)
{
	struct rig *r = rig_create(2, 1, ENGINE_RAFT);
	struct membership_command lead = { .verb = VERB_TRANSFER, .node = 1 };
	struct membership_command remove = { .verb = VERB_REMOVE, .node = 1 };

	report_shard_voters(r, 0x7);
	assert_true(rig_until(r, rig_members, 0x3, 2 * SECOND));
	assert_int_equal(rig_command(r, 1, lead), COMMAND_DONE);
	rig_run(r, SECOND);
	assert_int_equal(rig_leader(r), 1);
	assert_int_equal(rig_command(r, 1, remove), COMMAND_DONE);
	return r;
}

static bool node_1_serves(struct rig *r, uint32_t members)
{
	return r->node[1].view.members == members && rig_leased(r, 0x2);
}

static void test_leaving_node_stays_while_no_other_member_is_alive(void **state)
{
	struct rig *r = start_removal();

	(void)state;
	rig_kill(r, 0);
	rig_peer_down(r, 0, 1);
	rig_run(r, 2 * SECOND);
	assert_true(node_1_serves(r, 0x3));
	assert_int_equal(r->node[1].incarnation, 1);
	rig_start(r, 0);
	assert_true(rig_until(r, rig_members, 0x1, 2 * SECOND));
	rig_destroy(r);
}

static void test_leaving_node_returns_until_a_lost_member_is_replaced(void **state)
{
	struct rig *r = start_removal();
	struct membership_command remove = { .verb = VERB_REMOVE, .node = 0 };

	(void)state;
	assert_true(rig_until(r, rig_members, 0x1, 2 * SECOND));
	rig_kill(r, 0);
	assert_true(rig_until(r, node_1_serves, 0x3, 5 * SECOND));
	assert_int_equal(rig_command(r, 1, remove), COMMAND_DONE);
	report_shard_voters(r, 0x6);
	assert_true(rig_until(r, rig_voters, 0x6, 2 * SECOND));
	rig_run(r, SECOND);
	assert_true(node_1_serves(r, 0x2));
	rig_new_disk(r, 0);
	rig_start(r, 0);
	assert_int_equal(rig_command(r, 1, rig_add_command(0, WANT_DATA)), COMMAND_DONE);
	assert_true(rig_until(r, rig_members, 0x3, 5 * SECOND));
	assert_int_equal(rig_newest(r)->node[1].flags & MEMBER_LEAVING, 0);
	rig_destroy(r);
}

/* Both members were leaving, and each stayed as the other's last resort. */
static void test_removal_ends_although_the_lost_member_returns(void **state)
{
	struct rig *r = start_removal();
	struct membership_command remove = { .verb = VERB_REMOVE, .node = 0 };

	(void)state;
	rig_kill(r, 0);
	assert_true(rig_until(r, node_1_serves, 0x3, 5 * SECOND));
	rig_run(r, SECOND);
	assert_int_equal(r->node[1].notes[NOTE_REMOVAL_CANCELLED], 0);
	assert_int_equal(rig_command(r, 1, remove), COMMAND_DONE);
	assert_int_equal(r->node[1].notes[NOTE_REMOVAL_CANCELLED], 1);
	rig_start(r, 0);
	rig_run(r, 3 * SECOND);
	assert_true(node_1_serves(r, 0x2));
	report_shard_voters(r, 0x6);
	assert_true(rig_until(r, rig_voters, 0x6, 2 * SECOND));
	rig_destroy(r);
}

static void test_leaving_voter_is_a_data_peer(void **state)
{
	struct rig *r = start_removal();
	struct membership_state hermes;

	(void)state;
	assert_true(rig_until(r, rig_members, 0x1, 2 * SECOND));
	assert_true(membership_has_data_peers(rig_newest(r), 0));
	hermes = *rig_newest(r);
	hermes.engine = ENGINE_HERMES;
	assert_false(membership_has_data_peers(&hermes, 0));
	hermes.members = 0x3;
	assert_true(membership_has_data_peers(&hermes, 0));
	report_shard_voters(r, 0x5);
	rig_run(r, SECOND);
	assert_false(membership_has_data_peers(rig_newest(r), 0));
	rig_destroy(r);
}

static bool is_shadow(struct rig *r, uint32_t node)
{
	return membership_has(r->node[node].view.shadows, (uint8_t)node);
}

static void test_cancelled_replacement_removes_no_member(void **state)
{
	struct rig *r = start_removal();
	struct membership_command replace = rig_add_command(3, WANT_DATA);
	struct membership_command cancel = { .verb = VERB_REMOVE, .node = 3 };

	(void)state;
	rig_kill(r, 0);
	assert_true(rig_until(r, node_1_serves, 0x3, 5 * SECOND));
	rig_new_disk(r, 3);
	rig_start(r, 3);
	replace.replaces = 1; /* node 0 */
	assert_int_equal(rig_command(r, 1, replace), COMMAND_DONE);
	assert_true(rig_until(r, is_shadow, 3, 2 * SECOND));
	r->node[3].joined_ns = r->now_ns + SECOND;
	assert_int_equal(rig_command(r, 1, cancel), COMMAND_DONE);
	rig_run(r, 3 * SECOND);
	rig_start(r, 0);
	assert_true(rig_until(r, rig_members, 0x1, 2 * SECOND));
	rig_destroy(r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_removal_leaves_no_majority_of_stale_disks),
		cmocka_unit_test(test_raft_node_repairs_its_disk_without_being_a_member),
		cmocka_unit_test(test_learner_relays_the_end_of_a_joint_configuration),
		cmocka_unit_test(test_two_voters_lose_their_logs_during_a_replacement),
		cmocka_unit_test(test_stale_voter_needs_the_consent_of_both_sets_of_voters),
		cmocka_unit_test(test_voters_follow_the_shards),
		cmocka_unit_test(test_shards_with_different_tiebreakers),
		cmocka_unit_test(test_view_names_drained_members),
		cmocka_unit_test(test_leaving_node_stays_while_no_other_member_is_alive),
		cmocka_unit_test(test_leaving_node_returns_until_a_lost_member_is_replaced),
		cmocka_unit_test(test_removal_ends_although_the_lost_member_returns),
		cmocka_unit_test(test_leaving_voter_is_a_data_peer),
		cmocka_unit_test(test_cancelled_replacement_removes_no_member),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

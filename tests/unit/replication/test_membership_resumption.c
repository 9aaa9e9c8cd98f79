/* SPDX-License-Identifier: Apache-2.0 */
/* Which resumptions are evidence of lost writes. The leader is node 0. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "replication/membership/membership_priv.h"
#include "replication/raft/raft_priv.h"

#define NODES	    5u
#define VOTERS	    0x1fu
#define OBSERVER    4u
#define MARK	    1000u
#define COMMITTED   486u
#define LAGGING	    389u
#define ROLLED_BACK 454u

static struct membership leader;
static struct evidence_positions observed;

static void set_running(uint8_t nodes)
{
	for (uint8_t n = 1; n < NODES; n++)
		leader.peer[n].heard_ns = membership_has(nodes, n) ? leader.now_ns : 0;
}

/* Nodes 1, 3 and 4 hold the committed entries, and nodes 0 and 2 lag. */
static int set_up(void **state)
{
	(void)state;
	memset(&leader, 0, sizeof(leader));
	leader.now_ns = 1;
	leader.health.entries = LAGGING;
	leader.agreed = (struct membership_state) {
		.members = VOTERS, .engine = ENGINE_RAFT, .version = RELEASE_CURRENT, .revision = 4
	};
	observed = (struct evidence_positions) { .committed = COMMITTED, .holders = VOTERS };
	leader.config.incarnation = 1;
	for (uint8_t n = 0; n < NODES; n++) {
		leader.agreed.node[n] =
			(struct membership_node) { .want = WANT_DATA, .incarnation = 1 };
		leader.peer[n].incarnation = observed.incarnation[n] = 1;
		leader.life[n].life = 1;
		leader.evidence.entries[n] = n == 2 ? LAGGING : COMMITTED;
		observed.mark[n] = MARK;
	}
	return 0;
}

/* Passes the state through its encoding. */
static void commit(struct membership_state *next)
{
	uint8_t bytes[MEMBERSHIP_STATE_BYTES];

	resumption_track(&leader, next);
	assert_true(membership_state_decode(bytes, membership_state_encode(bytes, next),
					    &leader.agreed));
}

/* Admits a new incarnation of the node. */
static void resume(uint8_t node, uint64_t mark, uint32_t entries)
{
	struct membership_state next = leader.agreed;

	leader.peer[node].incarnation = ++next.node[node].incarnation;
	leader.evidence.began[node] = mark;
	leader.evidence.entries[node] = entries;
	commit(&next);
}

static bool has_evidence(void)
{
	return resumption_is_contradicted(&leader.agreed, OBSERVER, &observed, VOTERS);
}

static void a_shorter_log_without_the_other_holders_is_evidence(void **state)
{
	(void)state;
	set_running(0x07);
	resume(1, MARK - 1, ROLLED_BACK);
	assert_true(has_evidence());
}

/* The indexes of a restored cluster start anywhere, but a node's first incarnation reports 0. */
static void a_node_that_never_restarted_hides_no_loss(void **state)
{
	const uint32_t first = 3u << 30;

	(void)state;
	set_running(0x07);
	leader.evidence.entries[2] = 0;
	observed.committed += first;
	resume(1, MARK - 1, first + ROLLED_BACK);
	assert_true(has_evidence());
}

static void an_intact_log_is_no_evidence(void **state)
{
	(void)state;
	set_running(0x07);
	resume(1, MARK, ROLLED_BACK);
	assert_false(has_evidence());
}

static void a_running_voter_with_the_entries_prevents_the_loss(void **state)
{
	(void)state;
	set_running(0x0b);
	resume(1, MARK - 1, ROLLED_BACK);
	assert_int_equal(leader.agreed.resumption.awaited, 0x14);
	assert_false(has_evidence());
}

static void an_earlier_absence_does_not_count_against_a_later_resumption(void **state)
{
	(void)state;
	set_running(0x07);
	resume(2, MARK, LAGGING);
	set_running(VOTERS);
	resume(1, MARK - 1, ROLLED_BACK);
	assert_int_equal(leader.agreed.resumption.awaited, 0x18);
	assert_false(has_evidence());
}

static void a_later_resumption_does_not_hide_an_earlier_loss(void **state)
{
	(void)state;
	set_running(0x07);
	resume(1, MARK - 1, ROLLED_BACK);
	resume(2, MARK, 2 * COMMITTED);
	assert_true(has_evidence());
}

static void resume_guarded(uint8_t node)
{
	leader.config.lossy_disk = true;
	leader.life[node].suspect = true;
	set_running(0x07);
	resume(node, MARK - 1, ROLLED_BACK);
}

static void one_guarded_disk_is_no_evidence(void **state)
{
	(void)state;
	resume_guarded(1);
	assert_int_equal(leader.agreed.resumption.awaited, 0x18);
	assert_false(has_evidence());
	resume_guarded(2);
	assert_true(has_evidence());
}

static void an_override_after_the_resumption_makes_it_evidence(void **state)
{
	struct membership_state next;

	(void)state;
	resume_guarded(1);
	leader.life[1].suspect = false;
	leader.life[1].overridden = true;
	next = leader.agreed;
	resumption_track(&leader, &next);
	leader.agreed = next;
	assert_true(has_evidence());
}

static void a_restart_does_not_hide_an_override(void **state)
{
	(void)state;
	resume_guarded(1);
	resume_guarded(1);
	assert_false(has_evidence());
	leader.life[1].suspect = false;
	resume(1, MARK, ROLLED_BACK);
	assert_true(has_evidence());
}

/* Returns whether the observer's alarm is final when a peer responds to its probe with `s`. */
static bool is_final_after(const struct membership_state *s)
{
	static struct membership observer;
	static struct membership_actions actions;
	uint8_t payload[MEMBERSHIP_ANSWER_BYTES + MEMBERSHIP_STATE_BYTES] = { 0 };
	uint32_t bytes = membership_state_encode(payload + MEMBERSHIP_ANSWER_BYTES, s);
	const struct raft_message answer = { .payload = payload,
					     .payload_bytes =
						     (uint16_t)(MEMBERSHIP_ANSWER_BYTES + bytes),
					     .commit = s->revision };
	static struct raft raft;

	observer = (struct membership) { .config.node = OBSERVER,
					 .raft = &raft,
					 .self.state = LIFE_ASKS,
					 .evidence.known = observed };
	assert_true(evidence_on_answer(&observer, &(struct membership_event) { .message = &answer },
				       &actions));
	return observer.evidence.is_final;
}

/* Hermes engine: restarts the cluster from these disks, which are too few to accept writes. */
static void restart_from(uint8_t nodes, uint64_t mark)
{
	struct membership_state next = leader.agreed;

	next.engine = ENGINE_HERMES;
	next.epoch = 4;
	next.copies_min = 3;
	next.members = next.recovered = nodes;
	for (uint8_t n = 1; n < NODES; n++) {
		if (!membership_has(nodes, n))
			continue;
		leader.peer[n].incarnation = ++next.node[n].incarnation;
		leader.evidence.began[n] = mark;
	}
	commit(&next);
}

static void promote(uint8_t node)
{
	struct membership_state next = leader.agreed;

	leader.agreed.shadows = membership_bit(node);
	next.members |= membership_bit(node);
	next.recovered = 0;
	next.node[node].incarnation++;
	commit(&next);
}

static void only_a_standby_keeps_an_alarm_open(void **state)
{
	(void)state;
	restart_from(0x02, MARK - 1);
	promote(2);
	assert_true(is_final_after(&leader.agreed));
	leader.agreed.node[3].since = leader.agreed.epoch;
	assert_false(is_final_after(&leader.agreed));
}

static void the_restart_of_a_copy_changes_no_verdict(void **state)
{
	for (uint32_t lost = 0; lost < 2; lost++) {
		set_up(state);
		restart_from(0x02, MARK - lost);
		promote(2);
		restart_from(0x06, 2 * MARK);
		assert_int_equal(has_evidence(), lost);
		restart_from(0x04, 2 * MARK);
		assert_int_equal(has_evidence(), lost);
	}
}

static void a_copy_stands_only_for_its_own_donors(void **state)
{
	for (uint32_t lost = 0; lost < 2; lost++) {
		set_up(state);
		restart_from(0x02, MARK - lost);
		promote(2);
		restart_from(0x08, MARK - !lost);
		assert_int_equal(has_evidence(), !lost);
		restart_from(0x04, 2 * MARK);
		assert_int_equal(has_evidence(), lost);
	}
}

static void a_source_that_returns_keeps_its_first_position(void **state)
{
	(void)state;
	restart_from(0x06, MARK - 1);
	restart_from(0x02, 2 * MARK);
	restart_from(0x06, 2 * MARK);
	assert_true(has_evidence());
}

static void a_reconciled_member_stands_for_an_intact_one(void **state)
{
	for (uint32_t is_verified = 0; is_verified < 2; is_verified++) {
		struct membership_state next;

		set_up(state);
		leader.config.lossy_disk = true;
		observed.mark[1] = MARK + 1; /* only node 1 has a shorter log */
		leader.last[1].flags = leader.last[2].flags = is_verified ? 0 : REPORT_UNVERIFIED;
		restart_from(0x06, MARK);
		next = leader.agreed;
		commit(&next);
		restart_from(0x02, 2 * MARK);
		assert_int_equal(has_evidence(), !is_verified);
	}
}

static const uint8_t evidence_of_0_5_0[] =
	"\xe6\x01\x00\x00\x7f\x02\x00\x00"		   /* committed, holders, unsafe */
	"\x10\x00\x00\x00\x01\x00\x00\x00\x01\x00\x00\x00" /* node 0 */
	"\x11\x00\x00\x00\x01\x00\x00\x00\x02\x00\x00\x00" /* node 1 */
	"\x12\x00\x00\x00\x01\x00\x00\x00\x03\x00\x00\x00" /* node 2 */
	"\x13\x00\x00\x00\x01\x00\x00\x00\x04\x00\x00\x00" /* node 3 */
	"\x14\x00\x00\x00\x01\x00\x00\x00\x05\x00\x00\x00" /* node 4 */
	"\x15\x00\x00\x00\x01\x00\x00\x00\x06\x00\x00\x00" /* node 5 */
	"\x16\x00\x00\x00\x01\x00\x00\x00\x07\x00\x00\x00" /* node 6 */
	"\x20\x00\x00\x00\x02\x00\x00\x00\x85\x01\x00\x00\x09\x00\x00\x00"; /* origin */

/* Replays the first `bytes` of that record, and checks the positions and the next checkpoint. */
static void recover_evidence(uint16_t bytes)
{
	struct raft_record record = { .kind = RAFT_RECORD_USER,
				      .entry = { .data = evidence_of_0_5_0, .bytes = bytes } };
	const struct evidence_positions *p = &leader.evidence.known;

	memset(&leader, 0, sizeof(leader));
	leader.health.began = 0x300000000;
	leader.health.entries = 500;
	leader.health.wrote = 9;
	membership_recover(&leader, &record);
	evidence_find_origin(&leader);
	assert_true(p->committed == 486 && p->holders == 0x7f && p->unsafe == 2);
	for (uint32_t n = 0; n < 7; n++) {
		assert_int_equal(p->mark[n], 0x100000010 + n);
		assert_int_equal(p->incarnation[n], n + 1);
	}
	assert_true(evidence_restate(&leader, &record));
	assert_int_equal(record.entry.bytes, bytes);
	assert_memory_equal(record.entry.data, evidence_of_0_5_0, bytes);
}

static void evidence_of_0_5_0_is_readable_with_and_without_an_origin(void **state)
{
	(void)state;
	recover_evidence(108);
	assert_true(evidence_mark(&leader) == 0x200000020 && leader.self.entries == 389);
	recover_evidence(92);
	assert_true(evidence_mark(&leader) == 0x300000000 && leader.self.entries == 500);
}

/* Each start lengthens the log, until it is as long as the one that a peer remembers. */
static void a_log_that_has_lost_every_view_keeps_its_origin(void **state)
{
	static struct membership_actions actions;

	(void)state;
	memset(&leader, 0, sizeof(leader));
	leader.self.counted = leader.self.suspect = true;
	leader.self.began = 4;
	leader.health.mark = 19;
	evidence_keep_origin(&leader, &actions);
	assert_int_equal(actions.count, 1);
	assert_int_equal(evidence_mark(&leader), 4);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(a_shorter_log_without_the_other_holders_is_evidence, set_up),
		cmocka_unit_test_setup(an_intact_log_is_no_evidence, set_up),
		cmocka_unit_test_setup(a_node_that_never_restarted_hides_no_loss, set_up),
		cmocka_unit_test_setup(a_running_voter_with_the_entries_prevents_the_loss, set_up),
		cmocka_unit_test_setup(an_earlier_absence_does_not_count_against_a_later_resumption,
				       set_up),
		cmocka_unit_test_setup(a_later_resumption_does_not_hide_an_earlier_loss, set_up),
		cmocka_unit_test_setup(one_guarded_disk_is_no_evidence, set_up),
		cmocka_unit_test_setup(an_override_after_the_resumption_makes_it_evidence, set_up),
		cmocka_unit_test_setup(a_restart_does_not_hide_an_override, set_up),
		cmocka_unit_test_setup(only_a_standby_keeps_an_alarm_open, set_up),
		cmocka_unit_test_setup(the_restart_of_a_copy_changes_no_verdict, set_up),
		cmocka_unit_test_setup(a_copy_stands_only_for_its_own_donors, set_up),
		cmocka_unit_test_setup(a_source_that_returns_keeps_its_first_position, set_up),
		cmocka_unit_test(a_reconciled_member_stands_for_an_intact_one),
		cmocka_unit_test(evidence_of_0_5_0_is_readable_with_and_without_an_origin),
		cmocka_unit_test(a_log_that_has_lost_every_view_keeps_its_origin),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

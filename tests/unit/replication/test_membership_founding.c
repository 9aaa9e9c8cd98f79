/* SPDX-License-Identifier: Apache-2.0 */
/* Empty disks can neither replace a cluster nor vouch for another disk. */
#include "replication/membership/founding.h"
#include "tests/unit/replication/membership_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#define SECOND (1000 * RIG_MS)

static struct rig *prepare(void)
{
	struct rig *r = rig_prepare(3, 0, ENGINE_HERMES);

	r->lives = true;
	r->config.recover_ns = 100 * RIG_MS;
	return r;
}

static struct rig *serving(void)
{
	struct rig *r = prepare();

	rig_found(r);
	assert_true(rig_until(r, rig_members, 7, SECOND));
	rig_run(r, 100 * RIG_MS);
	return r;
}

static void expect_wait(struct rig *r, uint8_t node)
{
	rig_run(r, SECOND);
	assert_true(membership_awaits_founders(r->node[node].service));
	assert_int_equal(raft_leader(membership_raft(r->node[node].service)), RAFT_NODE_NONE);
}

static void a_new_cluster_waits_for_its_last_founder(void **state)
{
	const struct membership_command resume = { .verb = VERB_RESUME };

	(void)state;
	for (uint32_t joins = 0; joins < 2; joins++) {
		struct rig *r = prepare();

		rig_start(r, 0);
		rig_start(r, 1);
		expect_wait(r, 0);
		assert_int_equal(rig_command(r, 0, resume), COMMAND_DONE);
		expect_wait(r, 0);
		if (joins)
			rig_new_disk(r, 2);
		rig_start(r, 2);
		assert_true(rig_until(r, rig_members, 7, SECOND));
		assert_false(membership_awaits_founders(r->node[0].service));
		rig_destroy(r);
	}
}

/* Only node 0 has a vote, so the operator must be able to give one to the late founder. */
static void a_stale_disk_does_not_replace_a_late_founder(void **state)
{
	struct rig *r = prepare();
	struct rig_copy unfounded;

	(void)state;
	rig_start(r, 0);
	rig_start(r, 2);
	expect_wait(r, 0);
	unfounded = rig_copy(r, 2);
	rig_skip_founders(r, 0);
	assert_true(rig_until(r, rig_members, 5, SECOND));
	rig_kill(r, 2);
	rig_run(r, SECOND);
	rig_put_back(r, 2, unfounded, false);
	rig_start(r, 2);
	rig_start(r, 1);
	expect_wait(r, 0);
	rig_skip_founders(r, 0);
	assert_true(rig_until(r, rig_led, 0, SECOND));
	rig_destroy(r);
}

static void a_majority_that_was_formatted_to_join_founds_nothing(void **state)
{
	struct rig *r = prepare();

	(void)state;
	rig_new_disk(r, 1);
	rig_new_disk(r, 2);
	for (uint8_t n = 0; n < 3; n++)
		rig_start(r, n);
	assert_false(rig_until(r, rig_led, 0, SECOND));
	rig_destroy(r);
}

static void a_founder_is_found_at_its_newly_configured_address(void **state)
{
	struct rig *r = prepare();

	(void)state;
	rig_start(r, 0);
	rig_start(r, 1);
	expect_wait(r, 0);
	r->node[2].ip += 0x100;
	for (uint8_t n = 0; n < 2; n++) {
		rig_kill(r, n);
		r->node[n].file[2] = r->node[2].ip;
		rig_start(r, n);
	}
	rig_start(r, 2);
	assert_true(rig_until(r, rig_members, 7, 5 * SECOND));
	rig_destroy(r);
}

static void two_empty_disks_do_not_replace_an_unreachable_survivor(void **state)
{
	struct rig *r = serving();

	(void)state;
	rig_isolate(r, 0, true);
	for (uint8_t n = 1; n < 3; n++) {
		rig_kill(r, n);
		rig_format(r, n);
	}
	rig_start(r, 1);
	rig_start(r, 2);
	expect_wait(r, 1);
	rig_destroy(r);
}

/* Node 1 receives the override and is cut off. It must not apply that to a later disk. */
static void the_override_covers_only_the_running_disks(void **state)
{
	struct rig *r = prepare();

	(void)state;
	r->config.recover_ns = 500 * RIG_MS;
	rig_start(r, 0);
	rig_start(r, 1);
	rig_skip_founders(r, 1);
	rig_kill(r, 0);
	rig_start(r, 2);
	expect_wait(r, 1);
	rig_skip_founders(r, 1);
	assert_true(rig_until(r, rig_members, 6, 3 * SECOND));
	rig_destroy(r);
}

static void one_entry_registers_all_founders(void **state)
{
	struct rig *r = prepare();
	uint8_t absent;

	(void)state;
	rig_found(r);
	assert_true(rig_until(r, rig_led, 0, SECOND));
	absent = (uint8_t)((rig_leader(r) + 1) % 3);
	assert_int_equal(rig_newest(r)->node[absent].disk_id, 0);
	rig_stop(r, absent);
	/* Without this report, the leader would still count the founder as alive. */
	rig_peer_down(r, absent, rig_leader(r));
	assert_true(rig_until(r, rig_members, 7 & ~(1u << absent), SECOND));
	assert_int_equal(rig_newest(r)->node[absent].disk_id, r->node[absent].disk_id);
	rig_destroy(r);
}

static void an_empty_disk_does_not_vouch_for_a_snapshot(void **state)
{
	const struct membership_command copies = { .verb = VERB_COPIES, .value = 1 };
	struct rig *r = serving();
	struct rig_copy snapshot = rig_copy(r, 2);

	(void)state;
	assert_int_equal(rig_command(r, 0, copies), COMMAND_DONE);
	rig_run(r, 100 * RIG_MS);
	rig_isolate(r, 0, true);
	rig_kill(r, 1);
	rig_kill(r, 2);
	rig_new_disk(r, 1);
	rig_put_back(r, 2, snapshot, true);
	rig_start(r, 1);
	rig_start(r, 2);
	rig_run(r, SECOND);
	assert_int_equal(membership_self(r->node[2].service), LIFE_ASKS);
	rig_isolate(r, 0, false);
	rig_run(r, SECOND);
	assert_true(r->node[2].forgot);
	rig_destroy(r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_new_cluster_waits_for_its_last_founder),
		cmocka_unit_test(a_stale_disk_does_not_replace_a_late_founder),
		cmocka_unit_test(a_majority_that_was_formatted_to_join_founds_nothing),
		cmocka_unit_test(a_founder_is_found_at_its_newly_configured_address),
		cmocka_unit_test(two_empty_disks_do_not_replace_an_unreachable_survivor),
		cmocka_unit_test(the_override_covers_only_the_running_disks),
		cmocka_unit_test(one_entry_registers_all_founders),
		cmocka_unit_test(an_empty_disk_does_not_vouch_for_a_snapshot),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

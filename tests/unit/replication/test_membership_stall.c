/* SPDX-License-Identifier: Apache-2.0 */
/* A member whose disk stalls is excluded quickly, but only if the other members' disks work. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/unit/replication/membership_rig.h"

#define SECOND	  (1000 * RIG_MS)
#define THRESHOLD (30 * RIG_MS)
#define EXCLUDED  (50 * RIG_MS)	 /* by then; less than the threshold plus a lease */
#define BRIEF	  (200 * RIG_MS) /* a stall that ends before slow_ns */

static struct rig *start(struct rig *r, uint32_t data_nodes)
{
	r->config.stall_ns = THRESHOLD;
	rig_found(r);
	assert_true(rig_until(r, rig_members, (1u << data_nodes) - 1, 2 * SECOND));
	rig_run(r, SECOND);
	return r;
}

static struct rig *start_three(void)
{
	return start(rig_prepare(3, 0, ENGINE_HERMES), 3);
}

static uint8_t follower_of(const struct rig *r, uint32_t data_nodes)
{
	return (uint8_t)((rig_leader(r) + 1) % data_nodes);
}

static uint32_t evictions(const struct rig *r)
{
	uint32_t sum = 0;

	for (uint8_t n = 0; n < RIG_NODES; n++)
		sum += rig_newest(r)->node[n].evictions;
	return sum;
}

static void expect_no_eviction(struct rig *r)
{
	rig_run(r, SECOND);
	assert_int_equal(evictions(r), 0);
	for (uint8_t n = 0; n < RIG_NODES; n++)
		assert_int_equal(r->node[n].notes[NOTE_DISK_RESUMED], 0);
	rig_destroy(r);
}

static void expect_quick_exclusion(uint32_t data_nodes, uint32_t witnesses, bool is_leader)
{
	struct rig *r = start(rig_prepare(data_nodes, witnesses, ENGINE_HERMES), data_nodes);
	uint8_t node = is_leader ? rig_leader(r) : follower_of(r, data_nodes);
	uint32_t all = (1u << data_nodes) - 1, others = all & ~(1u << node);
	uint32_t incarnation = r->node[node].incarnation;

	rig_stall_disk(r, node, SECOND, true);
	assert_true(rig_until(r, rig_members, others, EXCLUDED));
	assert_in_range(r->node[rig_leader(r)].note_value[NOTE_DISK_STALLED], THRESHOLD, EXCLUDED);

	/* The node restarts only when its disk can serve the restart. */
	rig_run(r, SECOND / 2);
	assert_int_equal(r->node[node].incarnation, incarnation);
	assert_true(rig_until(r, rig_members, all, 5 * SECOND));
	assert_in_range(r->node[node].note_value[NOTE_DISK_RESUMED], SECOND * 9 / 10, SECOND);
	rig_destroy(r);
}

static void stalled_member_is_excluded(void **state)
{
	(void)state;
	expect_quick_exclusion(3, 0, false);
	expect_quick_exclusion(3, 0, true);
	expect_quick_exclusion(3, 2, false);
}

static struct rig *start_pair(enum membership_engine engine)
{
	struct rig *r = rig_prepare(2, 1, engine);

	membership_set_copies(&r->first, 1);
	return start(r, 2);
}

static void second_copy_outlasts_a_short_stall(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < 4; i++) {
		struct rig *r = start_pair(i & 1 ? ENGINE_RAFT : ENGINE_HERMES);

		rig_stall_disk(r, i & 2 ? rig_leader(r) : follower_of(r, 2), BRIEF, true);
		expect_no_eviction(r);
	}
}

static void second_copy_returns_without_holddown(void **state)
{
	struct rig *r = start_pair(ENGINE_HERMES);

	(void)state;
	for (uint32_t round = 0; round < 4; round++) {
		uint8_t node = round & 1 ? rig_leader(r) : follower_of(r, 2);

		rig_stall_disk(r, node, SECOND, true);
		assert_true(rig_until(r, rig_members, 3u & ~(1u << node), 2 * r->config.slow_ns));
		assert_true(rig_until(r, rig_members, 3, SECOND + r->config.holddown_ns / 4));
		rig_run(r, SECOND);
	}
	rig_destroy(r);
}

static void slow_second_copy_stays(void **state)
{
	struct rig *r = start_pair(ENGINE_HERMES);

	(void)state;
	r->node[follower_of(r, 2)].disk_ns = 8 * RIG_MS;
	expect_no_eviction(r);
}

static void short_stall_is_tolerated(void **state)
{
	struct rig *r = start_three();

	(void)state;
	rig_stall_disk(r, follower_of(r, 3), THRESHOLD - 3 * RIG_MS, true);
	expect_no_eviction(r);
}

/* Only one node has a write in flight, so the others learn of their stall by testing their disks.
 */
static void idle_disks_are_tested(void **state)
{
	struct rig *r = start_three();
	uint8_t busy = follower_of(r, 3);

	(void)state;
	for (uint8_t n = 0; n < 3; n++)
		rig_stall_disk(r, n, BRIEF, n == busy);
	expect_no_eviction(r);
}

static void disks_may_resume_one_after_another(void **state)
{
	struct rig *r = start_three();
	uint8_t last = follower_of(r, 3);

	(void)state;
	for (uint8_t n = 0; n < 3; n++)
		rig_stall_disk(r, n, BRIEF + (n == last ? THRESHOLD * 2 / 3 : 0), true);
	expect_no_eviction(r);
}

/* With copies_min = 1, only the lack of a majority keeps the three. */
static void three_of_five_stay(void **state)
{
	struct rig *r = rig_prepare(5, 0, ENGINE_HERMES);

	(void)state;
	r->first.copies_min = 1;
	start(r, 5);
	for (uint8_t i = 1; i <= 3; i++)
		rig_stall_disk(r, (uint8_t)((rig_leader(r) + i) % 5), BRIEF, true);
	expect_no_eviction(r);
}

static void needed_copy_stays(void **state)
{
	(void)state;
	for (enum membership_engine engine = ENGINE_HERMES; engine <= ENGINE_RAFT; engine++) {
		struct rig *r = rig_prepare(3, 0, engine);

		r->first.copies_min = 3;
		start(r, 3);
		rig_stall_disk(r, follower_of(r, 3), BRIEF, true);
		expect_no_eviction(r);
	}
}

/* The process resumes with an old write in flight, which completes a little later. */
static void paused_process_is_no_stall(void **state)
{
	struct rig *r = rig_prepare(3, 0, ENGINE_HERMES);
	uint8_t node;

	(void)state;
	r->config.detect_ns = 200 * RIG_MS;
	node = follower_of(start(r, 3), 3);
	rig_stall_disk(r, node, 150 * RIG_MS + THRESHOLD * 2 / 3, true);
	rig_run(r, RIG_MS);
	rig_pause(r, node, 150 * RIG_MS);
	rig_run(r, 150 * RIG_MS + 4 * RIG_MS);
	assert_in_range(r->node[node].health_wait_us * 1000ull, 150 * RIG_MS, SECOND);
	expect_no_eviction(r);
}

static void slow_factor_applies(void **state)
{
	static const uint32_t factors[] = { 0, 100 };

	(void)state;
	for (uint32_t i = 0; i < ARRAY_LEN(factors); i++) {
		struct rig *r = rig_prepare(3, 0, ENGINE_HERMES);

		r->config.slow_factor = factors[i];
		for (uint8_t n = 0; n < 3; n++)
			r->node[n].disk_ns = 3 * RIG_MS;
		start(r, 3);
		rig_stall_disk(r, follower_of(r, 3), BRIEF, true);
		expect_no_eviction(r);
	}
}

static bool is_shadow(struct rig *r, uint32_t node)
{
	return rig_newest(r)->shadows >> node & 1 && r->node[node].joined_ns != UINT64_MAX;
}

static void catch_up_has_more_time(void **state)
{
	struct rig *r = start_three();
	uint8_t node = follower_of(r, 3);

	(void)state;
	rig_kill(r, node);
	rig_start(r, node);
	assert_true(rig_until(r, is_shadow, node, SECOND));
	r->node[node].joined_ns = r->now_ns + 10 * SECOND;
	rig_run(r, 10 * RIG_MS);
	rig_stall_disk(r, node, 3 * THRESHOLD, true);
	rig_run(r, SECOND);
	assert_int_equal(evictions(r), 0);
	rig_stall_disk(r, node, SECOND, true);
	rig_run(r, 3 * THRESHOLD + EXCLUDED);
	assert_int_equal(evictions(r), 1);
	rig_destroy(r);
}

/* The rule for slow members waits until a new member has proved itself. A stall need not. */
static void new_member_confirms_a_stall(void **state)
{
	struct rig *r = start_three();
	uint8_t leader = rig_leader(r), restarted = follower_of(r, 3);
	uint8_t stalled = (uint8_t)(3 - leader - restarted);

	(void)state;
	rig_kill(r, restarted);
	rig_start(r, restarted);
	assert_true(rig_until(r, is_shadow, restarted, SECOND));
	assert_true(rig_until(r, rig_members, 7, SECOND));
	rig_stall_disk(r, stalled, SECOND, true);
	assert_true(rig_until(r, rig_members, 7u & ~(1u << stalled), EXCLUDED));
	rig_destroy(r);
}

static void stalled_raft_member_leads_nothing(void **state)
{
	struct rig *r = start(rig_prepare(3, 0, ENGINE_RAFT), 3);
	uint8_t node = rig_leader(r);

	(void)state;
	rig_stall_disk(r, node, 5 * SECOND, true);
	rig_run(r, EXCLUDED);
	assert_int_equal(r->node[node].view.slow, 1u << node);
	rig_run(r, 4 * SECOND);
	assert_int_equal(r->node[node].view.slow, 1u << node);
	assert_int_equal(evictions(r), 1);
	rig_run(r, 4 * SECOND);
	assert_int_equal(r->node[node].view.slow, 0);
	rig_destroy(r);
}

static void repeated_stalls_cause_few_exclusions(void **state)
{
	struct rig *r = start_three();
	uint8_t node = follower_of(r, 3);

	(void)state;
	for (uint32_t i = 0; i < 12; i++) {
		rig_stall_disk(r, node, SECOND, true);
		rig_run(r, 10 * SECOND);
	}
	assert_in_range(evictions(r), 2, 6);
	rig_destroy(r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(stalled_member_is_excluded),
		cmocka_unit_test(second_copy_outlasts_a_short_stall),
		cmocka_unit_test(second_copy_returns_without_holddown),
		cmocka_unit_test(slow_second_copy_stays),
		cmocka_unit_test(short_stall_is_tolerated),
		cmocka_unit_test(idle_disks_are_tested),
		cmocka_unit_test(disks_may_resume_one_after_another),
		cmocka_unit_test(three_of_five_stay),
		cmocka_unit_test(needed_copy_stays),
		cmocka_unit_test(paused_process_is_no_stall),
		cmocka_unit_test(slow_factor_applies),
		cmocka_unit_test(catch_up_has_more_time),
		cmocka_unit_test(new_member_confirms_a_stall),
		cmocka_unit_test(stalled_raft_member_leads_nothing),
		cmocka_unit_test(repeated_stalls_cause_few_exclusions),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

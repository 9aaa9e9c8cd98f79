/* SPDX-License-Identifier: Apache-2.0 */
/* Clocks: a deadline is never early, whatever is lost, late or forgotten; and seldom late. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "replication/core/expiry/clocks.h"

#define MS    1000000ull
#define S     (1000 * MS)
#define DRIFT 1000u

static struct clocks clocks_of(uint8_t node, uint32_t incarnation)
{
	return (struct clocks) { .node = node, .incarnation = incarnation, .drift_ppm = DRIFT };
}

static void tell(struct clocks *from, uint64_t sent_ns, struct clocks *to, uint64_t came_ns,
		 uint64_t wall_ms)
{
	uint8_t bytes[CLOCKS_BYTES_MAX];
	uint16_t count = clocks_pack(from, wall_ms, sent_ns, bytes);

	assert_true(clocks_merge(to, from->node, bytes, count, came_ns));
}

static void its_own_node_is_on_time(void **state)
{
	struct clocks a = clocks_of(0, 1);
	struct deadline d = clocks_begin(&a, 10000, 5 * S + 700000);

	(void)state;
	assert_int_equal(clocks_left_ms(&a, &d, 15 * S + 699999), 2);
	assert_true(clocks_left_ms(&a, &d, 15 * S + 700000 + MS) <= 0);
}

/* A node that was cut off for a day, with a fast clock, brings no time back that never passed. */
static void a_fast_node_does_not_get_ahead(void **state)
{
	const uint64_t day = 86400 * S;
	struct clocks slow = clocks_of(0, 1), fast = clocks_of(1, 1);
	struct deadline d = clocks_begin(&slow, 1, S);

	(void)state;
	tell(&slow, S, &fast, S, 0);
	d = clocks_begin(&slow, 10000, S + day - day / DRIFT);
	tell(&fast, S + day + day / DRIFT, &slow, S + day - day / DRIFT, 0);
	assert_true(clocks_left_ms(&fast, &d, S + day + day / DRIFT) >= 10000);
	assert_true(clocks_left_ms(&slow, &d, S + day - day / DRIFT) >= 10000);
}

/* The node is paused for a minute, and sets a TTL in the same millisecond of its own clock. */
static void a_stopped_clock_shortens_no_later_ttl(void **state)
{
	struct clocks paused = clocks_of(0, 1), peer = clocks_of(1, 1);
	struct deadline before = clocks_begin(&paused, 10000, S), after;

	(void)state;
	clocks_set_writers(&peer, 3, S);
	tell(&paused, 2 * S, &peer, 2 * S, 0);
	after = clocks_begin(&paused, 10000, 2 * S);
	assert_true(clocks_left_ms(&peer, &before, 62 * S) <= 0);
	assert_true(clocks_left_ms(&peer, &after, 62 * S) >= 10000);
	tell(&peer, 62 * S, &paused, 2 * S, 0);
	assert_true(clocks_left_ms(&paused, &after, 2 * S) >= 10000);
}

static void a_held_clock_runs_on_after_its_node_has_left(void **state)
{
	struct clocks dead = clocks_of(0, 1), peer = clocks_of(1, 1);
	struct deadline d = clocks_begin(&dead, 10000, S);

	(void)state;
	clocks_set_writers(&peer, 3, S);
	assert_true(clocks_left_ms(&peer, &d, S) >= 10000);
	clocks_set_writers(&peer, 2, 20 * S);
	assert_true(clocks_left_ms(&peer, &d, 30 * S) > 0);
	assert_true(clocks_left_ms(&peer, &d, 30 * S + 30 * MS) <= 0);
}

/* A month is a month, though the node that began it starts again every day. */
static void lives_go_on_from_each_other(void **state)
{
	const uint64_t day = 86400 * S;
	struct clocks a = clocks_of(0, 1), b = clocks_of(1, 1);
	struct deadline d = clocks_begin(&a, 100 * day / MS, S);

	(void)state;
	for (uint32_t life = 1; life <= 99; life++) {
		tell(&a, S + day, &b, life * day, 0);
		a = clocks_of(0, life + 1);
		tell(&b, life * day, &a, S, 0);
		(void)clocks_begin(&a, 1, S);
	}
	assert_in_range(clocks_left_ms(&a, &d, S), day / MS, day / MS + 1000);
}

/* The second life knew nothing of the first, and the third only of the first. */
static void a_life_outside_the_lineage_begins_anew(void **state)
{
	struct clocks first = clocks_of(0, 1), second = clocks_of(0, 2), third = clocks_of(0, 3);
	struct deadline d = clocks_begin(&second, 10000, S);

	(void)state;
	(void)clocks_begin(&first, 1, S);
	tell(&first, 3600 * S, &third, S, 0);
	(void)clocks_begin(&third, 1, S);
	assert_true(clocks_left_ms(&third, &d, 11 * S) > 0);
	assert_true(clocks_left_ms(&third, &d, 11 * S + 3 * MS) <= 0);
}

/* Three times, a node restarts, sets a TTL and crashes before it has announced its new clock. */
static void unannounced_clocks_keep_elapsed_time(void **state)
{
	struct clocks a = clocks_of(0, 1), b = clocks_of(1, 1), restarted = clocks_of(1, 2);
	struct deadline d[4];

	(void)state;
	for (uint32_t i = 0; i < ARRAY_LEN(d); i++) {
		uint64_t now_ns = S + 10 * S * i;

		a = clocks_of(0, 1 + i);
		tell(&b, now_ns, &a, S, 0);
		d[i] = clocks_begin(&a, 100000, S);
		assert_in_range(clocks_left_ms(&b, &d[i], now_ns), 100000, 100001);
	}
	tell(&b, 41 * S, &restarted, 0, 0);
	for (uint32_t i = 0; i < ARRAY_LEN(d); i++)
		assert_in_range(clocks_left_ms(&restarted, &d[i], S), 60000 + 10000 * i,
				60100 + 10000 * i);
}

static void a_clock_resumed_from_a_stale_log_keeps_elapsed_time(void **state)
{
	struct clocks first = clocks_of(0, 1), second = clocks_of(0, 2), b = clocks_of(1, 1);
	struct deadline d = clocks_begin(&first, 100000, S);

	(void)state;
	tell(&first, S, &b, S, 0);
	tell(&first, S, &second, 0, 0);
	(void)clocks_begin(&second, 1, S);
	tell(&second, S, &b, 51 * S, 0);
	assert_in_range(clocks_left_ms(&b, &d, 51 * S), 50000, 50200);
}

/* The sweep must revisit the older clock's keys, which it had dated by the newer clock. */
static void an_older_clock_that_is_far_ahead_counts_as_a_jump(void **state)
{
	struct clocks first = clocks_of(0, 1), second = clocks_of(0, 2), b = clocks_of(1, 1);
	uint32_t revision;

	(void)state;
	(void)clocks_begin(&first, 1, S);
	tell(&first, S, &second, 0, 0);
	(void)clocks_begin(&second, 1, S);
	tell(&second, S, &b, S, 0);
	revision = b.revision;
	tell(&first, S, &b, S, 0);
	assert_int_equal(b.revision, revision);
	tell(&first, 61 * S, &b, S, 0);
	assert_int_not_equal(b.revision, revision);
}

static void a_ttl_outside_the_lineage_starts_over_only_once(void **state)
{
	struct clocks lost = clocks_of(0, 1), a = clocks_of(0, 2), next;
	struct deadline d = clocks_begin(&lost, 100000, S);

	(void)state;
	for (uint32_t i = 1; i <= 9; i++) {
		(void)clocks_begin(&a, 1, S);
		assert_in_range(clocks_left_ms(&a, &d, 11 * S), 100000 - 10000 * i,
				100200 - 10000 * i);
		next = clocks_of(0, 2 + i);
		tell(&a, 11 * S, &next, 0, 0);
		a = next;
	}
}

/* What the log says counts from the first look at the time, not from when the machine started. */
static void time_without_nodes_does_not_count(void **state)
{
	struct clocks before = clocks_of(0, 1), after = clocks_of(0, 2), blank = clocks_of(1, 1);
	struct deadline d = clocks_begin(&before, 10000, S);

	(void)state;
	tell(&before, 5 * S, &after, 0, 0);
	assert_int_equal(clocks_left_ms(&after, &d, 900 * S), 6001);
	assert_int_equal(clocks_left_ms(&blank, &d, 900 * S), 10001);
	assert_true(clocks_left_ms(&blank, &d, 911 * S) <= 0);
}

static void the_wall_clock_is_a_majority_s(void **state)
{
	struct clocks a = clocks_of(0, 1), b = clocks_of(1, 1), c = clocks_of(2, 1);

	(void)state;
	assert_int_equal(clocks_wall_ms(&a, 1, 5000, S, S), 5000);
	assert_int_equal(clocks_wall_ms(&a, 7, 5000, S, S), 0);
	tell(&b, S, &a, S, 9001);
	assert_int_equal(clocks_wall_ms(&a, 7, 5000, S, S), 5000); /* of two the earlier */
	tell(&c, S, &a, S, 7001);
	assert_int_equal(clocks_wall_ms(&a, 7, 5000, S, S), 7000);
	assert_int_equal(clocks_wall_ms(&a, 7, 99000, S, S), 9000);
	assert_int_equal(clocks_wall_ms(&a, 3, 5000, S, S), 5000);  /* who has left has no say */
	assert_int_equal(clocks_wall_ms(&a, 7, 6000, S, 2 * S), 0); /* nor who is silent */
}

static void agreement_needs_a_majority_of_close_clocks(void **state)
{
	struct clocks a = clocks_of(0, 1), b = clocks_of(1, 1), c = clocks_of(2, 1);

	(void)state;
	assert_int_equal(clocks_agreed_ms(&a, 1, 5000, S, S), 5000);
	assert_int_equal(clocks_agreed_ms(&a, 7, 5000, S, S), 0);
	tell(&b, S, &a, S, 9001);
	assert_int_equal(clocks_agreed_ms(&a, 7, 5000, S, S), 0);
	assert_int_equal(clocks_agreed_ms(&a, 7, 9500, S, S), 9000);
	tell(&c, S, &a, S, 9101);
	assert_int_equal(clocks_agreed_ms(&a, 7, 5000, S, S), 9000);
	assert_int_equal(clocks_agreed_ms(&a, 7, 99000, S, S), 9100);
}

static void nonsense_is_refused(void **state)
{
	struct clocks a = clocks_of(0, 1), b = clocks_of(1, 1);
	static const uint32_t tops[] = { 7, CLOCKS_HEAD_BYTES + 3, CLOCKS_HEAD_BYTES + 11,
					 CLOCKS_HEAD_BYTES + 27 };
	uint8_t bytes[CLOCKS_BYTES_MAX];
	uint16_t count;

	(void)state;
	(void)clocks_begin(&a, 1, S);
	for (uint32_t i = 0; i < ARRAY_LEN(tops); i++) {
		count = clocks_pack(&a, 1, S, bytes);
		bytes[tops[i]] = 0xff;
		assert_false(clocks_merge(&b, 0, bytes, count, S));
	}
	count = clocks_pack(&a, 1, S, bytes);
	assert_false(clocks_merge(&b, 0, bytes, count - 1u, S));
	assert_int_equal(b.reported, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(its_own_node_is_on_time),
		cmocka_unit_test(a_fast_node_does_not_get_ahead),
		cmocka_unit_test(a_stopped_clock_shortens_no_later_ttl),
		cmocka_unit_test(a_held_clock_runs_on_after_its_node_has_left),
		cmocka_unit_test(lives_go_on_from_each_other),
		cmocka_unit_test(a_life_outside_the_lineage_begins_anew),
		cmocka_unit_test(unannounced_clocks_keep_elapsed_time),
		cmocka_unit_test(a_clock_resumed_from_a_stale_log_keeps_elapsed_time),
		cmocka_unit_test(an_older_clock_that_is_far_ahead_counts_as_a_jump),
		cmocka_unit_test(a_ttl_outside_the_lineage_starts_over_only_once),
		cmocka_unit_test(time_without_nodes_does_not_count),
		cmocka_unit_test(the_wall_clock_is_a_majority_s),
		cmocka_unit_test(agreement_needs_a_majority_of_close_clocks),
		cmocka_unit_test(nonsense_is_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Verdicts of replica verification on samples that were taken at different times. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "dataplane/verify/verify_priv.h"

#define VALID(v)   ((struct key_sample) { v, 100 + (v), 1, SAMPLE_EXISTS | SAMPLE_SETTLED })
#define INVALID(v) ((struct key_sample) { v, 100 + (v), 1, SAMPLE_EXISTS })
#define WRONG(v)   ((struct key_sample) { v, 7, 1, SAMPLE_EXISTS | SAMPLE_SETTLED })
#define ABSENT	   ((struct key_sample) { .flags = SAMPLE_SETTLED })

static struct judge_round current;
static struct judge_key key;

static void begin(bool has_log)
{
	current = (struct judge_round) { .nodes = 7, .has_log = has_log };
	key = (struct judge_key) { 0 };
}

/* One round in which nodes 0 and 1 agree. */
static enum judge_verdict sample(struct key_sample most, struct key_sample last)
{
	key.sample[0] = key.sample[1] = most;
	key.sample[2] = last;
	judge_end_round(&current);
	return judge_samples(&current, &key);
}

static void applied(uint64_t most, uint64_t last)
{
	current.index[0] = current.index[1] = most;
	current.index[2] = last;
}

static enum judge_verdict pick(struct key_sample most, struct key_sample last)
{
	current.follow[0].pick = current.follow[1].pick = most;
	current.follow[2].pick = last;
	return judge_picks(&current, &key);
}

static void a_lasting_difference_needs_three_rounds(void **state)
{
	const struct key_sample wrong[] = { WRONG(4), VALID(2), ABSENT };

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(wrong); i++) {
		begin(false);
		assert_int_equal(sample(VALID(4), wrong[i]), VERDICT_OPEN);
		assert_int_equal(sample(VALID(4), wrong[i]), VERDICT_OPEN);
		assert_int_equal(sample(VALID(4), wrong[i]), VERDICT_DIFFERENT);
		assert_int_equal(judge_suspects(7, key.sample), 4);
	}
}

/* Node 2 is sampled before each write in one round, and after its delete in the next. */
static void a_key_that_comes_and_goes_stays_open(void **state)
{
	(void)state;
	begin(false);
	for (uint64_t i = 2; i < 20; i++)
		assert_int_equal(sample(VALID(i / 2), ABSENT), VERDICT_OPEN);
	assert_int_equal(sample(ABSENT, ABSENT), VERDICT_EQUAL);
}

static void an_update_in_flight_stays_open(void **state)
{
	(void)state;
	begin(false);
	for (int i = 0; i < 9; i++)
		assert_int_equal(sample(INVALID(6), VALID(4)), VERDICT_OPEN);
	assert_int_equal(sample(VALID(6), INVALID(6)), VERDICT_EQUAL);
}

static void a_lagging_follower_is_judged_once_it_has_caught_up(void **state)
{
	(void)state;
	begin(true);
	for (uint64_t i = 0; i < 9; i++) {
		applied(100 + i, 50 + i);
		assert_int_equal(sample(VALID(90), VALID(40)), VERDICT_OPEN);
	}
	applied(200, 100);
	assert_int_equal(sample(VALID(90), VALID(40)), VERDICT_OPEN);
	applied(300, 200);
	assert_int_equal(sample(VALID(90), VALID(40)), VERDICT_DIFFERENT);
}

static void picks_decide_a_hot_key(void **state)
{
	(void)state;
	begin(false);
	assert_int_equal(pick(ABSENT, ABSENT), VERDICT_OPEN);
	assert_int_equal(pick(INVALID(8), INVALID(9)), VERDICT_OPEN);
	assert_true(judge_picks_are_stuck(&current));
	assert_int_equal(pick(INVALID(8), VALID(8)), VERDICT_EQUAL);
	assert_int_equal(pick(INVALID(8), WRONG(8)), VERDICT_DIFFERENT);
	assert_int_equal(judge_suspects(7, key.sample), 4);
}

static void a_follower_that_skips_a_version_differs(void **state)
{
	(void)state;
	begin(true);
	applied(100, 60);
	assert_int_equal(pick(VALID(80), ABSENT), VERDICT_OPEN);
	assert_false(judge_picks_are_stuck(&current));
	applied(120, 90);
	current.follow[2].from_index = 80;
	assert_int_equal(pick(VALID(80), ABSENT), VERDICT_OPEN);
	current.follow[2].from_index = 79;
	assert_int_equal(pick(VALID(80), ABSENT), VERDICT_DIFFERENT);
	assert_int_equal(pick(VALID(80), VALID(85)), VERDICT_DIFFERENT);
}

static void suspects_are_the_minority_or_everyone(void **state)
{
	struct key_sample samples[NODES_MAX] = { VALID(4), WRONG(4), VALID(4), ABSENT, VALID(4) };

	(void)state;
	assert_int_equal(judge_suspects(0x1f, samples), 0x0a);
	assert_int_equal(judge_suspects(0x0f, samples), 0x0f);
	assert_int_equal(judge_suspects(0x03, samples), 0x03);
	samples[1].flags |= SAMPLE_DAMAGED;
	assert_int_equal(judge_suspects(0x03, samples), 0x02);
	assert_int_equal(judge_suspects(0x02, samples), 0x02);
}

static void malformed_key_lists_are_rejected(void **state)
{
	uint8_t list[VALUE_BYTES_MAX] = { 0 };

	(void)state;
	for (size_t i = 0; i <= VERIFY_BATCH_MAX; i++)
		list[3 * i] = 1;
	assert_int_equal(serve_count_keys(list, 3 * VERIFY_BATCH_MAX), VERIFY_BATCH_MAX);
	assert_int_equal(serve_count_keys(list, 3 * VERIFY_BATCH_MAX + 3), -1);
	assert_int_equal(serve_count_keys(list, 4), -1);
	assert_int_equal(serve_count_keys(list, 5), -1);
	store_u16(list, 0);
	assert_int_equal(serve_count_keys(list, 2), -1);
	store_u16(list, KEY_BYTES_MAX + 1);
	assert_int_equal(serve_count_keys(list, KEY_BYTES_MAX + 3), -1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_lasting_difference_needs_three_rounds),
		cmocka_unit_test(a_key_that_comes_and_goes_stays_open),
		cmocka_unit_test(an_update_in_flight_stays_open),
		cmocka_unit_test(a_lagging_follower_is_judged_once_it_has_caught_up),
		cmocka_unit_test(picks_decide_a_hot_key),
		cmocka_unit_test(a_follower_that_skips_a_version_differs),
		cmocka_unit_test(suspects_are_the_minority_or_everyone),
		cmocka_unit_test(malformed_key_lists_are_rejected),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

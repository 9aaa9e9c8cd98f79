/* SPDX-License-Identifier: Apache-2.0 */
/* The checker of EDITs and deadlines takes what may happen, and nothing else. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/check/check_edit.h"

#define MS 1000000ull
/* clang-format off */
#define TEXT(t) { (const uint8_t *)(t), sizeof(t) - 1 }
/* clang-format on */

/* lock: from 0 to 1 ms; it stays until 10 ms. */
static struct check_edit lock(enum status outcome)
{
	return (struct check_edit) { 0,
				     MS,
				     (uint8_t)outcome,
				     false,
				     EDIT_IF_ABSENT,
				     EDIT_PUT,
				     EDIT_IN,
				     .ts = { 1, 1 },
				     .value = TEXT("a"),
				     .earliest_ns = 10 * MS,
				     .longest_ms = 12 };
}

static struct check_edit found(uint64_t ms, int64_t left_ms)
{
	return (struct check_edit) { ms * MS,	     ms * MS + 1,	 STATUS_OK,	   true,
				     .ts = { 1, 1 }, .value = TEXT("a"), .result = left_ms };
}

static struct check_edit missed(uint64_t ms)
{
	return (struct check_edit) { .start_ns = ms * MS,
				     .end_ns = ms * MS + 1,
				     .outcome = STATUS_NOT_FOUND,
				     .reads = true };
}

/* WRONG: the place of the operation that cannot be; -1: none. */
static int wrong(const struct check_edit *ops, uint32_t count)
{
	const struct check_edit *o = check_edits(ops, count);

	return o ? (int)(o - ops) : -1;
}
#define WRONG(...)                                   \
	wrong((struct check_edit[]) { __VA_ARGS__ }, \
	      sizeof((struct check_edit[]) { __VA_ARGS__ }) / sizeof(struct check_edit))

static void expiry(void **state)
{
	(void)state;
	assert_int_equal(WRONG(lock(STATUS_OK), found(5, 5), found(20, 1), missed(21)), -1);
	assert_int_equal(WRONG(lock(STATUS_OK), missed(10)), -1);
	assert_int_equal(WRONG(lock(STATUS_OK), missed(9)), 1);		       /* early */
	assert_int_equal(WRONG(lock(STATUS_OK), missed(11), found(12, 1)), 2); /* back again */
	assert_int_equal(WRONG(lock(STATUS_OK), found(5, 0)), 1); /* it has a deadline */
	assert_int_equal(WRONG(lock(STATUS_OK), found(5, 2)), 1);
	assert_int_equal(WRONG(lock(STATUS_OK), found(5, 13)), 1);
}

static void unknown_outcomes(void **state)
{
	(void)state;
	assert_int_equal(WRONG(lock(STATUS_UNKNOWN), missed(2), found(5, 5), missed(10)), -1);
	assert_int_equal(WRONG(lock(STATUS_UNKNOWN), found(11, 1), missed(12), found(13, 1)), 3);
	assert_int_equal(WRONG(lock(STATUS_BUSY), found(5, 5)), 1);
	assert_int_equal(WRONG(lock(STATUS_CONFLICT)), 0);
}

/* The lock was asked for at 0 ms, and taken after a delete that was sent at 5 ms. */
static void a_late_request_has_all_its_time(void **state)
{
	struct check_edit put = { 2 * MS, 3 * MS, STATUS_OK, .change = EDIT_PUT, .ts = { 1, 1 } };
	struct check_edit del = { 5 * MS, 6 * MS, STATUS_OK, .change = EDIT_DELETE };
	struct check_edit late = lock(STATUS_UNKNOWN), seen = found(7, 9);

	(void)state;
	put.value = seen.value;
	seen.ts.version = 3;
	assert_int_equal(WRONG(late, put, del, seen, missed(15)), -1);
	assert_int_equal(WRONG(late, put, del, seen, missed(14)), 4);
}

static void a_version_that_nobody_was_told(void **state)
{
	struct check_edit del = { 5 * MS,
				  6 * MS,
				  STATUS_OK,
				  .guard = EDIT_IF_VERSION,
				  .change = EDIT_DELETE,
				  .expected = { 1, 1 } };

	(void)state;
	assert_int_equal(WRONG(lock(STATUS_UNKNOWN), del), -1);
	del.expected = (struct op_ts) { 0, 0 };
	assert_int_equal(WRONG(lock(STATUS_UNKNOWN), del), 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(expiry),
					    cmocka_unit_test(unknown_outcomes),
					    cmocka_unit_test(a_version_that_nobody_was_told),
					    cmocka_unit_test(a_late_request_has_all_its_time) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}

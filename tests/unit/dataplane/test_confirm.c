/* SPDX-License-Identifier: Apache-2.0 */
/* Which question to the voters speaks for what a worker has read, and when the next one is due. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "dataplane/tx/confirm.h"

#define WORKERS 3

static struct confirm_board board;

/* One that was made before, answered or not, says nothing about what was read since. */
static void only_later_questions_speak(void **state)
{
	(void)state;
	confirm_tell(&board, 70, 70);
	assert_true(confirm_next(&board) > confirm_done(&board));
	confirm_tell(&board, 71, 70);
	assert_int_equal(confirm_next(&board), 72);
}

static void one_question_for_all(void **state)
{
	(void)state;
	confirm_tell(&board, 80, 80);
	confirm_want(&board, 2, confirm_next(&board));
	assert_int_equal(confirm_wanted(&board, WORKERS), 81);
	confirm_tell(&board, 81, 80);
	confirm_want(&board, 1, confirm_next(&board));
	assert_int_equal(confirm_wanted(&board, WORKERS), 82);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_later_questions_speak),
		cmocka_unit_test(one_question_for_all),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

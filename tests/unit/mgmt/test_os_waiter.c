/* SPDX-License-Identifier: Apache-2.0 */
/* A waiter's deadline, interval and interruption. */
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <unistd.h>

#include <cmocka.h>

#include "mgmt/os/waiter.h"

#define HOUR_MS 3600000u

static void the_deadline_ends_a_pause(void **state)
{
	struct waiter waiter = waiter_start(30, HOUR_MS);

	(void)state;
	(void)waiter_pause(&waiter);
	assert_true(clock_now_ms() >= waiter.started_ms + 30);
	assert_false(waiter_pause(&waiter));
	waiter = waiter_start(0, WAITER_BACKOFF);
	assert_false(waiter_pause(&waiter));
}

static void a_huge_timeout_does_not_wrap(void **state)
{
	struct waiter waiter = waiter_start(WAITER_FOREVER - 1, WAITER_BACKOFF);

	(void)state;
	assert_true(waiter_pause(&waiter));
	assert_true(clock_now_ms() >= waiter.started_ms + 10);
}

static void a_signal_ends_only_interruptible_waits(void **state)
{
	struct waiter waiter = waiter_start(WAITER_FOREVER, HOUR_MS);
	struct waiter cleanup = waiter_start(WAITER_FOREVER, 1);

	(void)state;
	waiter.interruptible = true;
	sigaction(SIGALRM, &(struct sigaction) { .sa_handler = waiter_interrupt }, NULL);
	ualarm(20000, 0);
	assert_false(waiter_pause(&waiter));
	assert_int_equal(waiter_signal(), SIGALRM);
	assert_false(waiter_pause(&waiter));
	assert_true(waiter_pause(&cleanup));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_deadline_ends_a_pause),
		cmocka_unit_test(a_huge_timeout_does_not_wrap),
		cmocka_unit_test(a_signal_ends_only_interruptible_waits),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

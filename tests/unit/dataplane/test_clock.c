/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The clock that leases are counted in, on a machine whose time service slews CLOCK_MONOTONIC and
 * that is suspended. Clocks of the kernel are played: this test has its own copy of idle.c.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <time.h>

#include <cmocka.h>

#define MS	1000000ull
#define STEP_NS 30ull /* between two readings */

/* played: what the kernel's clocks show. */
static struct {
	uint64_t raw_ns, monotonic_ns, asleep_ns;
	uint32_t rate_permille; /* of CLOCK_MONOTONIC */
	uint32_t held_up; /* the thread loses the core for 4 ms before its next readings, so many */
	uint32_t held_at; /* or before the reading that many from now; 0: none */
	uint32_t slow_ns; /* so much longer does a reading take than STEP_NS */
	uint32_t readings;
	uint32_t boot_permille; /* of CLOCK_BOOTTIME: as the last, but for who plays with clocks */
	uint64_t boot_ns;
} played;

static void pass(uint64_t ns)
{
	played.raw_ns += ns;
	played.monotonic_ns += ns * played.rate_permille / 1000;
	played.boot_ns += ns * played.boot_permille / 1000;
}

static int play(clockid_t clock, struct timespec *ret)
{
	uint64_t ns;

	pass(STEP_NS + played.slow_ns);
	played.readings++;
	if (played.held_at > 0 && --played.held_at == 0)
		pass(4 * MS);
	if (played.held_up > 0) {
		played.held_up--;
		pass(4 * MS);
	}
	ns = clock == CLOCK_MONOTONIC_RAW ? played.raw_ns
	     : clock == CLOCK_BOOTTIME	  ? played.boot_ns + played.asleep_ns
					  : played.monotonic_ns;
	*ret = (struct timespec) { .tv_sec = (time_t)(ns / 1000000000u),
				   .tv_nsec = (long)(ns % 1000000000u) };
	return 0;
}

#define clock_gettime play
#include "dataplane/port/idle.c"
#undef clock_gettime

/* passed: idle_clock_ns has gone on by about so much. */
static void assert_passed(uint64_t since_ns, uint64_t ns)
{
	uint64_t passed_ns = idle_clock_ns() - since_ns;

	assert_in_range(passed_ns, ns - 3000, ns + 3000);
}

static void a_time_service_slews_no_lease(void **state)
{
	static const uint32_t rates[] = { 917, 1083, 900, 1100 };

	(void)state;
	for (uint32_t i = 0; i < ARRAY_LEN(rates); i++) {
		uint64_t began_ns = idle_clock_ns(), shown_ns = idle_shown_ns();

		played.rate_permille = played.boot_permille = rates[i];
		pass(40 * MS);
		assert_passed(began_ns, 40 * MS);
		assert_in_range(idle_shown_ns() - shown_ns, 40000ull * rates[i] - 3000,
				40000ull * rates[i] + 3000);
	}
}

/* A sandbox that slews one clock alone has not been asleep. */
static void clocks_that_drift_apart(void **state)
{
	static const uint32_t rates[] = { 917, 1083 };

	(void)state;
	played.boot_permille = 1000;
	for (uint32_t i = 0; i < ARRAY_LEN(rates); i++) {
		uint64_t raw_ns = played.raw_ns, began_ns = idle_clock_ns();

		played.rate_permille = rates[i];
		for (uint32_t n = 0; n < 100; n++) {
			pass(n % 10 == 0 ? 30 * MS : MS / 4);
			(void)idle_clock_ns();
		}
		assert_passed(began_ns, played.raw_ns - raw_ns);
	}
	played.rate_permille = 1000;
	pass(2 * MS);
	(void)idle_clock_ns();
}

/* Leases have run out when a suspended machine goes on, though its clocks stood still. */
static void time_passes_in_suspend(void **state)
{
	uint64_t began_ns = idle_clock_ns();

	(void)state;
	pass(5 * MS); /* tasks are frozen, devices stopped and started */
	played.asleep_ns += 3600000 * MS;
	assert_passed(began_ns, 3600005 * MS);
	pass(10 * MS);
	assert_passed(began_ns, 3600015 * MS);
	played.asleep_ns += 20 * MS; /* noticed within a moment even when nobody was away */
	for (uint32_t i = 0; i < 100000; i++)
		(void)idle_clock_ns();
	assert_true(idle_clock_ns() - began_ns > 3600035 * MS);
}

/* Promises of voters count on this clock as well: it must not run ahead. */
static void being_held_up_is_no_sleep(void **state)
{
	uint64_t raw_ns = played.raw_ns, began_ns = idle_clock_ns();

	(void)state;
	for (uint32_t i = 0; i < 50; i++) {
		played.held_up = i;
		pass(2 * MS);
		(void)idle_clock_ns();
	}
	played.held_up = 0;
	pass(2 * MS);
	(void)idle_clock_ns();
	assert_passed(began_ns, played.raw_ns - raw_ns);
}

/* Where a reading takes microseconds, no two are near each other, and any may be the late one. */
static void slow_clocks_are_read_right(void **state)
{
	(void)state;
	played.slow_ns = 1500;
	for (uint32_t i = 1; i <= 60; i++) {
		uint64_t raw_ns = played.raw_ns, began_ns = idle_clock_ns();

		pass(2 * MS);
		played.held_at = i;
		(void)idle_clock_ns();
		played.held_at = 0;
		pass(2 * MS);
		(void)idle_clock_ns();
		assert_in_range(idle_clock_ns() - began_ns, 0, played.raw_ns - raw_ns);
	}
	played.slow_ns = 0;
}

/* It costs one reading, but for one in a millisecond. */
static void it_is_cheap(void **state)
{
	uint32_t readings = played.readings;

	(void)state;
	for (uint32_t i = 0; i < 100000; i++) /* 3 ms */
		(void)idle_clock_ns();
	assert_in_range(played.readings - readings, 100000, 100020);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_time_service_slews_no_lease),
		cmocka_unit_test(clocks_that_drift_apart),
		cmocka_unit_test(time_passes_in_suspend),
		cmocka_unit_test(being_held_up_is_no_sleep),
		cmocka_unit_test(slow_clocks_are_read_right),
		cmocka_unit_test(it_is_cheap),
	};

	played.raw_ns = 5000 * MS;
	played.monotonic_ns = 7000 * MS;
	played.asleep_ns = 86400000 * MS; /* it slept before this process began */
	played.boot_ns = played.monotonic_ns;
	played.rate_permille = played.boot_permille = 1000;
	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* A bond's use of DPDK's interrupt thread, whose alarms the test runs itself (--wrap). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <rte_alarm.h>
#include <rte_ethdev.h>

#include "dataplane/port/idle.h"
#include "dataplane/port/netdev_bond.h"
#include "replication/core/time_units.h"

#define REFRESHES_PER_SECOND 10u

static struct bond bond;
static struct rte_eth_stats nic; /* of each member */
static rte_eal_alarm_callback pending_alarm;
static bool is_in_alarm;
static uint64_t now_ns;

__typeof__(rte_eal_alarm_set) __wrap_rte_eal_alarm_set;
__typeof__(rte_eal_alarm_cancel) __wrap_rte_eal_alarm_cancel;
__typeof__(rte_eth_stats_get) __wrap_rte_eth_stats_get;
__typeof__(idle_clock_ns) __wrap_idle_clock_ns;

int __wrap_rte_eal_alarm_set(uint64_t us, rte_eal_alarm_callback callback, void *context)
{
	(void)us, (void)context;
	assert_false(pending_alarm);
	pending_alarm = callback;
	return 0;
}

int __wrap_rte_eal_alarm_cancel(rte_eal_alarm_callback callback, void *context)
{
	assert_true(callback == pending_alarm && context == &bond);
	pending_alarm = NULL;
	return 1;
}

int __wrap_rte_eth_stats_get(uint16_t device, struct rte_eth_stats *stats)
{
	(void)device;
	assert_true(is_in_alarm);
	*stats = nic;
	return 0;
}

uint64_t __wrap_idle_clock_ns(void)
{
	return now_ns;
}

static int create_bond(void **state)
{
	(void)state;
	bond = (struct bond) { .count = 2, .member = { 1, 2 } };
	pending_alarm = NULL;
	return 0;
}

static void run_alarm(void)
{
	rte_eal_alarm_callback callback = pending_alarm;

	pending_alarm = NULL;
	is_in_alarm = true;
	callback(&bond);
	is_in_alarm = false;
}

/* Returns the number of new drops. */
static uint64_t refresh(void)
{
	uint64_t dropped;

	now_ns += NSEC_PER_SEC / REFRESHES_PER_SECOND;
	(void)netdev_bond_refresh(&bond, &dropped);
	return dropped;
}

static void only_the_interrupt_thread_queries_the_members(void **state)
{
	(void)state;
	nic = (struct rte_eth_stats) { .ipackets = 50, .imissed = 3 };
	assert_int_equal(refresh(), 0);
	run_alarm();
	assert_int_equal(refresh(), 2 * 3);
	assert_int_equal(bond.stats[1].rx_frames, 50);
	nic.imissed++;
	assert_int_equal(refresh(), 0);
	run_alarm();
	assert_int_equal(refresh(), 2);
	netdev_bond_stop(&bond);
	assert_false(pending_alarm);
}

static void an_alarm_that_never_runs_is_reported(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < 5 * REFRESHES_PER_SECOND; i++)
		(void)refresh();
	assert_false(netdev_bond_is_stuck(&bond));
	(void)refresh();
	assert_true(netdev_bond_is_stuck(&bond));
	run_alarm();
	(void)refresh();
	assert_false(netdev_bond_is_stuck(&bond));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(only_the_interrupt_thread_queries_the_members, create_bond),
		cmocka_unit_test_setup(an_alarm_that_never_runs_is_reported, create_bond),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

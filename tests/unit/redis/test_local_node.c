/* SPDX-License-Identifier: Apache-2.0 */
/* The replica count that the gateway's WAIT derives from the local node's status. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "mgmt/redis/server/local_node.h"
#include "replication/core/time_units.h"

#define LEASE_NS (100 * NSEC_PER_MSEC)
#define WROTE_NS NSEC_PER_SEC
#define NOW_NS	 (WROTE_NS + 10 * NSEC_PER_MSEC)

/* The node is one of three members, and has just published a lease from requested_ns. */
static struct backend_facts facts_after_write(enum config_reads reads, uint64_t requested_ns)
{
	static struct config config = { .timers_lease_us = LEASE_NS / NSEC_PER_USEC };
	static struct local_node node = { .config = &config };

	config.cluster_reads = reads;
	node.status.state.engine = ENGINE_HERMES;
	node.status.state.copies_min = 2;
	node.status.installed.members = 0x7;
	node.status.updated_ns = NOW_NS;
	node.status.lease_left_ns = requested_ns + LEASE_NS - NOW_NS;
	return local_node_facts(&node, WROTE_NS, NOW_NS);
}

static void older_lease_proves_nothing_if_the_clock_may_stop(void **state)
{
	struct backend_facts facts = facts_after_write(CONFIG_READS_CONFIRMED, WROTE_NS);

	(void)state;
	assert_false(facts.exact);
	assert_int_equal(facts.disks, 2);
}

static void newer_lease_gives_the_count(void **state)
{
	struct backend_facts facts = facts_after_write(CONFIG_READS_CONFIRMED, WROTE_NS + 1);

	(void)state;
	assert_true(facts.exact);
	assert_int_equal(facts.disks, 3);
}

static void older_lease_suffices_if_the_clock_never_stops(void **state)
{
	struct backend_facts facts = facts_after_write(CONFIG_READS_LEASE, WROTE_NS);

	(void)state;
	assert_true(facts.exact);
	assert_int_equal(facts.disks, 3);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(older_lease_proves_nothing_if_the_clock_may_stop),
		cmocka_unit_test(newer_lease_gives_the_count),
		cmocka_unit_test(older_lease_suffices_if_the_clock_never_stops),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

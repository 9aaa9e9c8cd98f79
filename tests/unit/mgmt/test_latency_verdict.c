/* SPDX-License-Identifier: Apache-2.0 */
/* test_latency_verdict.c: what writes wait for longest, by what three nodes say. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "mgmt/cairnctl/monitoring/latency_verdict.h"

static struct latency_node node[NODES_MAX];

/* Node 1 sends the writes; all is well and fast. */
static int make_nodes(void **state)
{
	(void)state;
	memset(node, 0, sizeof(node));
	for (uint8_t n = 0; n < 3; n++)
		node[n] = (struct latency_node) {
			.reported = true, .writes = 5, .core_us = 4, .disk_us = 200, .wait_us = 5
		};
	node[1].writes = 1000;
	node[1].acked_us[0] = 240;
	node[1].acked_us[2] = 250;
	return 0;
}

static void expect(uint32_t needed, enum latency_cause cause, uint8_t about, uint64_t us)
{
	struct latency_verdict v = latency_verdict(node, needed);

	assert_string_equal(latency_cause_name(v.cause), latency_cause_name(cause));
	assert_int_equal(v.node, about);
	assert_in_range(v.us, us - us / 10, us + us / 10);
	assert_int_equal(v.at, cause == LATENCY_NOTHING ? 0 : 1);
}

static void no_writes(void **state)
{
	(void)state;
	for (uint8_t n = 0; n < 3; n++)
		node[n].writes = 0;
	expect(0, LATENCY_NOTHING, 0, 0);
}

static void own_core(void **state)
{
	(void)state;
	node[1].wait_us = 900;
	node[1].acked_us[0] = node[1].acked_us[2] = node[1].disk_us = 1100;
	expect(0, LATENCY_CORE, 1, 1800);
}

static void which_disk(void **state)
{
	(void)state;
	expect(0, LATENCY_DISK, 2, 200); /* the last one, by a little */
	node[1].disk_us = 5000;
	expect(0, LATENCY_DISK, 1, 5000);
	node[0].disk_us = 8000;
	node[1].acked_us[0] = 8100;
	expect(0, LATENCY_DISK, 0, 8000);
}

static void which_peer(void **state)
{
	(void)state;
	node[2].wait_us = 2000;
	node[2].disk_us = 2100;
	node[1].acked_us[2] = 4300;
	expect(0, LATENCY_PEER, 2, 4000);
	node[2] = (struct latency_node) { 0 }; /* its cairnd was not asked */
	expect(0, LATENCY_PEER, 2, 4300);
}

static void the_network(void **state)
{
	(void)state;
	node[1].acked_us[0] = 7000;
	expect(0, LATENCY_NETWORK, 0, 6800);
}

/* With raft two of three are enough: the slowest one does not count. */
static void a_majority_is_enough(void **state)
{
	(void)state;
	node[1].acked_us[0] = 7000;
	expect(2, LATENCY_DISK, 2, 200);
	node[1].disk_us = 6000;
	expect(2, LATENCY_DISK, 1, 6000);
	node[1].acked_us[2] = 7500;
	expect(2, LATENCY_NETWORK, 0, 6800);
}

static void one_node_alone(void **state)
{
	(void)state;
	memset(node, 0, sizeof(node));
	node[1] = (struct latency_node) {
		.reported = true, .writes = 9, .core_us = 3, .disk_us = 80
	};
	expect(0, LATENCY_DISK, 1, 80);
	expect(1, LATENCY_DISK, 1, 80);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(no_writes, make_nodes),
		cmocka_unit_test_setup(own_core, make_nodes),
		cmocka_unit_test_setup(which_disk, make_nodes),
		cmocka_unit_test_setup(which_peer, make_nodes),
		cmocka_unit_test_setup(the_network, make_nodes),
		cmocka_unit_test_setup(a_majority_is_enough, make_nodes),
		cmocka_unit_test_setup(one_node_alone, make_nodes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

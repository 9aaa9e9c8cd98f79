/* SPDX-License-Identifier: Apache-2.0 */
/* test_slow.c: which node is called slow, and why. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "mgmt/telemetry/slow.h"

static struct slow_measure m[NODES_MAX];
static struct slow slow;

static void set_link(uint8_t a, uint8_t b, uint32_t us)
{
	m[a].rtt_us[b] = m[b].rtt_us[a] = us;
}

/* Three that are well. */
static int make_nodes(void **state)
{
	(void)state;
	memset(m, 0, sizeof(m));
	memset(&slow, 0, sizeof(slow));
	for (uint8_t n = 0; n < 3; n++)
		m[n] = (struct slow_measure) {
			.reachable = true, .member = true, .disk_us = 200, .wait_us = 5
		};
	for (uint8_t n = 0; n < 3; n++)
		set_link(n, (uint8_t)((n + 1) % 3), 100);
	return 0;
}

/* expect: after so many looks; a letter for each node: the first of its cause. */
static void expect(uint32_t looks, const char *causes)
{
	char said[4] = "";

	while (looks-- > 0)
		slow_update(&slow, m);
	for (uint8_t n = 0; n < 3; n++)
		said[n] = slow_cause_name(slow.node[n].cause)[0];
	assert_string_equal(said, causes);
}

static void a_disk_is_slow_for_a_while(void **state)
{
	(void)state;
	m[1].disk_us = 1900; /* slower than the others, and fast enough */
	expect(9, "nnn");
	m[1].disk_us = 3000;
	expect(SLOW_CONFIRM_SAMPLES - 1, "nnn");
	expect(1, "ndn");
	m[1].disk_us = 200;
	expect(SLOW_HOLD_SAMPLES - 1, "ndn");
	expect(1, "nnn");
}

static void all_disks_are_slow(void **state)
{
	(void)state;
	m[0].disk_us = m[1].disk_us = m[2].disk_us = 8000;
	expect(9, "nnn");
	m[2].member = false; /* a witness has nothing to write */
	m[2].disk_us = 1;
	expect(9, "nnn");
	m[0].disk_us = m[1].disk_us = 30000;
	expect(9, "ddn");
}

static void one_link_or_all_of_a_node(void **state)
{
	(void)state;
	set_link(0, 2, 5000);
	expect(9, "nnl");
	assert_int_equal(slow.node[2].other, 0);
	set_link(0, 1, 5000);
	expect(9, "lnn");
	assert_int_equal(slow.node[0].other, SLOW_NO_PEER);
}

/* Its disk and its links seem slow, too. */
static void a_starved_node_is_only_that(void **state)
{
	(void)state;
	m[0].wait_us = 4000;
	m[0].disk_us = 50000;
	set_link(0, 1, 50000);
	set_link(0, 2, 50000);
	expect(9, "pnn");
	m[0].wait_us = 0; /* it is stopped, and its daemon with it */
	m[0].late = true;
	expect(9, "pnn");
}

/* Who told nothing, as an earlier release does, was taken for one that never waits. */
static void silence_is_no_measure(void **state)
{
	(void)state;
	m[0].wait_us = m[1].wait_us = 1200;
	m[2].wait_us = 0;
	expect(9, "nnn");
}

/* Left out it has nothing to write; that does not make it well. Dead it is not slow. */
static void the_cause_stays_while_it_is_out(void **state)
{
	(void)state;
	m[2].disk_us = 90000;
	m[2].excluded = true;
	expect(1, "nnd");
	m[2].disk_us = 0;
	expect(99, "nnd");
	m[2].reachable = false;
	expect(SLOW_HOLD_SAMPLES, "nnn");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(a_disk_is_slow_for_a_while, make_nodes),
		cmocka_unit_test_setup(all_disks_are_slow, make_nodes),
		cmocka_unit_test_setup(one_link_or_all_of_a_node, make_nodes),
		cmocka_unit_test_setup(a_starved_node_is_only_that, make_nodes),
		cmocka_unit_test_setup(silence_is_no_measure, make_nodes),
		cmocka_unit_test_setup(the_cause_stays_while_it_is_out, make_nodes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

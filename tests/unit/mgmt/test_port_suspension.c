/* SPDX-License-Identifier: Apache-2.0 */
/* Which NICs the next dataplane omits after failures. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "mgmt/dataplane/port_suspension.h"

static struct config c = { .net_device = "pci:a",
			   .net_bond_device = "pci:b",
			   .peer_count = 1,
			   .peer[0].device = "pci:c" };

static void make_directory(void)
{
	snprintf(c.node_runtime, sizeof(c.node_runtime), "/tmp/cairn-suspension-XXXXXX");
	assert_non_null(mkdtemp(c.node_runtime));
}

static void expect_suspended(bool first, bool second, bool cable)
{
	assert_int_equal(port_suspension_applies(&c, "pci:a"), first);
	assert_int_equal(port_suspension_applies(&c, "pci:b"), second);
	assert_int_equal(port_suspension_applies(&c, "pci:c"), cable);
}

static void the_second_failure_suspends_a_redundant_nic(void **state)
{
	(void)state;
	make_directory();
	for (int i = 0; i < 2; i++) {
		expect_suspended(false, false, false);
		port_suspension_count_failure(&c, "pci:b");
		port_suspension_count_failure(&c, "pci:c");
		port_suspension_count_failure(&c, i == 0 ? "pci:a" : "pci:c");
	}
	expect_suspended(false, true, true);
	port_suspension_count_failure(&c, "pci:a");
	expect_suspended(false, false, true);
	port_suspension_clear(&c);
	assert_int_equal(rmdir(c.node_runtime), 0);
}

static void each_member_is_tried_alone_once(void **state)
{
	(void)state;
	make_directory();
	assert_true(port_suspension_try_next_member(&c));
	expect_suspended(false, true, false);
	assert_true(port_suspension_try_next_member(&c));
	expect_suspended(true, false, false);
	assert_false(port_suspension_try_next_member(&c));
	assert_int_equal(rmdir(c.node_runtime), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_second_failure_suspends_a_redundant_nic),
		cmocka_unit_test(each_member_is_tried_alone_once),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

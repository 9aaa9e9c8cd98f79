/* SPDX-License-Identifier: Apache-2.0 */
/* The memory check before an upgrade, for a host whose facts the test supplies. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "mgmt/cairnctl/provision/upgrade_memory.h"
#include "mgmt/cli/output.h"
#include "mgmt/cli/pool.h"
#include "storage/key_order.h"

#define KEYS 100000000

static uint64_t free_bytes;

int fleet_inspect(struct fleet_host *host, const char *data)
{
	(void)data;
	host->facts = pool_keep(json_pack("{s:I}", "memory_bytes", (json_int_t)free_bytes));
	return CTL_EXIT_OK;
}

static int check(const char *from, int keys, const char *service_bytes)
{
	const struct installer i = { .host.name = "server", .from = from, .to = "0.5.0" };

	setenv("CAIRN_SSH", pool_text("sh -c 'echo %s'", service_bytes), 1);
	return upgrade_memory_check(&i,
				    pool_keep(json_pack("{s:{s:i}}", "store", "keys_max", keys)));
}

static void the_index_must_fit(void **state)
{
	(void)state;
	free_bytes = key_order_size(KEYS);
	assert_int_equal(check("0.4.0-1", KEYS, "infinity"), CTL_EXIT_CONFLICT);
	assert_int_equal(check("0.5.0-1", KEYS, "infinity"), CTL_EXIT_OK);
	assert_int_equal(check("0.4.0", 0, "infinity"), CTL_EXIT_OK); /* the node is down */
	free_bytes += free_bytes / 10;
	assert_int_equal(check("0.4.0", KEYS, "infinity"), CTL_EXIT_OK);
	assert_int_equal(check("0.4.0", KEYS, "1000000000"), CTL_EXIT_CONFLICT);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(the_index_must_fit) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* The progress and remaining time that status shows for a node that is catching up. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "dataplane/telemetry/stats.h"
#include "mgmt/telemetry/catch_up.h"

#define SECOND_NS 1000000000ull

static struct stats_region region = { .shard_count = 4, .worker_count = 2 };
static struct catch_up estimate;
static uint64_t now_ns;

/* Sets the position of both shards of a worker. 100 means that they have finished. */
static void set_percent(uint32_t worker, uint32_t percent)
{
	region.extra[worker].stats.catch_up_shards = percent < 100 ? 2 : 0;
	region.extra[worker].stats.catch_up_left = 2 * WIRE_POSITION_END * (100 - percent) / 100;
}

static const char *after(uint64_t secs, uint32_t first, uint32_t second)
{
	static char text[CATCH_UP_TEXT_BYTES];
	json_t *json;
	bool shown;

	now_ns += secs * SECOND_NS;
	set_percent(0, first);
	set_percent(1, second);
	json = catch_up_json(catch_up_measure(&estimate, &region, now_ns));
	shown = catch_up_text(json, text);
	json_decref(json);
	return shown ? text : "";
}

static void the_estimate_follows_the_passes(void **state)
{
	(void)state;
	assert_string_equal(after(1, 100, 100), "");
	assert_string_equal(after(1, 0, 0), "0% done");
	assert_string_equal(after(1, 0, 0), "0% done");
	assert_string_equal(after(1, 20, 40), "30% done, about 3 s left");
	assert_string_equal(after(1, 20, 100), "60% done, about 2 s left");
	assert_string_equal(after(1, 10, 10), "10% done");
	assert_string_equal(after(70, 20, 20), "20% done, about 9 min left");
	assert_string_equal(after(1, 100, 100), "");
}

static void a_stall_lengthens_the_estimate(void **state)
{
	(void)state;
	after(1, 0, 0);
	after(1, 50, 50);
	for (int i = 0; i < 100; i++)
		after(1, 50, 50);
	assert_string_equal(after(1, 50, 50), "50% done, over 1092 min left");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_estimate_follows_the_passes),
		cmocka_unit_test(a_stall_lengthens_the_estimate),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

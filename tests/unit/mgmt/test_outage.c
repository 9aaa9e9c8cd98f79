/* SPDX-License-Identifier: Apache-2.0 */
/* Outages as events, the file that keeps events, and the periods that select them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

#include "mgmt/cairnctl/monitoring/period.h"
#include "mgmt/cairnd/cluster/event_file.h"
#include "mgmt/cairnd/node/outage.h"
#include "replication/core/time_units.h"

#define MIDNIGHT_S 1799366400ull /* 2027-01-08, UTC */
#define AT(s)	   ((MIDNIGHT_S + (s)) * NSEC_PER_SEC)

static struct config config;
static struct events events;
static struct outage outage;
static char path[CONFIG_PATH_BYTES + 16];

static void start_daemon(void)
{
	if (events.file)
		event_file_close(&events);
	memset(&events, 0, sizeof(events));
	outage_init(&outage, &events, event_file_open(&events, &config));
}

static int set_up(void **state)
{
	(void)state;
	config.cluster_id = 0xc0ffee;
	snprintf(config.node_data, sizeof(config.node_data), "/tmp/cairn-outage.XXXXXX");
	assert_non_null(mkdtemp(config.node_data));
	snprintf(path, sizeof(path), "%s/" EVENT_FILE_NAME, config.node_data);
	start_daemon();
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	event_file_close(&events);
	unlink(path);
	return rmdir(config.node_data);
}

static void observe(enum outage_kind kind, uint64_t from_s, uint64_t to_s)
{
	for (uint64_t s = from_s; s <= to_s; s++)
		outage_update(&outage,
			      &(struct outage_observation) { AT(s), kind, 0, "node0", "a cause" },
			      &events);
}

static void expect_event(uint64_t sequence, uint64_t at_s, const char *text)
{
	assert_string_equal(events.ring[sequence - 1].text, text);
	assert_int_equal(events.ring[sequence - 1].unix_ns, AT(at_s));
}

static size_t count_between(uint64_t since_s, uint64_t until_s)
{
	json_t *answer = events_json_between(&events, 0, AT(since_s), AT(until_s));
	size_t count = json_array_size(json_object_get(answer, "events"));

	json_decref(answer);
	return count;
}

static void an_outage_has_one_start_and_one_end(void **state)
{
	(void)state;
	observe(OUTAGE_NODE, 0, 4); /* the first start is no outage */
	observe(OUTAGE_NONE, 5, 9);
	observe(OUTAGE_NO_QUORUM, 10, 19);
	observe(OUTAGE_NONE, 20, 20);
	observe(OUTAGE_NO_QUORUM, 21, 29);
	observe(OUTAGE_READ_ONLY, 30, 47);
	assert_int_equal(count_between(100, 200), 1);
	observe(OUTAGE_NONE, 48, 60);
	assert_int_equal(events.count, 3);
	expect_event(1, 10, "outage on node0 started: a cause");
	expect_event(2, 30, "outage on node0 continues: a cause");
	expect_event(3, 48, "outage on node0 ended after 38.0 s");
	assert_int_equal(count_between(0, 9), 0);
	assert_int_equal(count_between(35, 40), 1);
	assert_int_equal(count_between(49, 200), 0);
}

static void a_power_failure_is_an_outage(void **state)
{
	(void)state;
	observe(OUTAGE_NONE, 0, 25);
	start_daemon();
	observe(OUTAGE_NONE, 26, 39); /* only cairnd restarted */
	assert_int_equal(events.count, 0);
	start_daemon();
	observe(OUTAGE_NODE, 600, 601);
	start_daemon();
	observe(OUTAGE_NODE, 700, 701);
	observe(OUTAGE_NONE, 702, 703);
	start_daemon();
	assert_int_equal(events.count, 2);
	assert_int_equal(events.ring[0].unix_ns, AT(30));
	assert_int_equal(events.ring[0].end_ns, AT(702));
	expect_event(2, 702, "outage on node0 ended after 11 min 12 s");
}

static void damaged_and_foreign_events_are_skipped(void **state)
{
	(void)state;
	for (uint64_t s = 0; s < 3; s++)
		events_add(&events, AT(s), "test", 0, "text");
	start_daemon();
	FILE *file = fopen(path, "r+e");

	assert_int_equal(fseek(file, 2 * 256 + 70, SEEK_SET), 0);
	fputc('!', file);
	fclose(file);
	start_daemon();
	assert_int_equal(events.count, 3);
	assert_int_equal(count_between(0, 9), 2);
	config.cluster_id++;
	start_daemon();
	assert_int_equal(events.count, 0);
}

static void the_file_of_the_first_format_opens(void **state)
{
	(void)state;
	assert_int_equal(symlink(SOURCE_ROOT "/tests/upgrade/fixtures/0.8.0.events", path), 0);
	start_daemon();
	assert_int_equal(events.count, 3);
	expect_event(3, 48, "outage on node0 ended after 38.0 s");
	assert_int_equal(events.ring[0].end_ns, AT(48));
	assert_int_equal(outage.service_ns, AT(58));
}

static void expect_period(const char *since, const char *until, int64_t since_s, int64_t until_s)
{
	struct period p;

	assert_int_equal(period_parse(since, until, AT(9 * 3600) / NSEC_PER_MSEC, &p), 0);
	assert_int_equal(p.since_ns, AT(since_s));
	assert_int_equal(p.until_ns / NSEC_PER_SEC, MIDNIGHT_S + until_s);
}

static void a_time_of_day_is_in_the_past(void **state)
{
	struct period p;

	(void)state;
	setenv("TZ", "UTC0", 1);
	tzset();
	expect_period("03:00", "03:10", 3 * 3600, 3 * 3600 + 600);
	expect_period("23:50", "00:10", -600, 600);
	expect_period("22:00", "23:00", -7200, -3600);
	expect_period("08:00", "10:00", 8 * 3600, 10 * 3600);
	expect_period("2h", "1000ms", 7 * 3600, 9 * 3600 - 1);
	expect_period("2027-01-01 03:00", "03:10", -7 * 86400 + 10800, -7 * 86400 + 11400);
	expect_period("yesterday 03:00", "now", -21 * 3600, 9 * 3600);
	assert_int_not_equal(period_parse("1h", "2h", AT(0) / NSEC_PER_MSEC, &p), 0);
	assert_int_not_equal(period_parse("soon", NULL, AT(0) / NSEC_PER_MSEC, &p), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(an_outage_has_one_start_and_one_end, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(a_power_failure_is_an_outage, set_up, tear_down),
		cmocka_unit_test_setup_teardown(damaged_and_foreign_events_are_skipped, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(the_file_of_the_first_format_opens, set_up,
						tear_down),
		cmocka_unit_test(a_time_of_day_is_in_the_past),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

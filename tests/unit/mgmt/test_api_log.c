/* SPDX-License-Identifier: Apache-2.0 */
/* test_api_log.c: what the daemon says of a log that what is stored outgrows. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "mgmt/cairnd/api/api.h"

static const char settings[] =
	"[node]\nid = 0\ndata = \"/d\"\n[cluster]\nid = \"1\"\n"
	"[memory]\nhugepages = \"never\"\n"
	"[net]\ndevice = \"memif:x:1\"\naddress = \"10.77.0.1/24\"\n";

static struct config config;
static struct supervisor supervisor;
static struct stats_region region;
static struct api_view view;

static void set_remaining(int worker, uint64_t bytes)
{
	struct quota_stats *quota = &region.extra[worker].stats.quota;

	region.worker[worker].wal_device_bytes = 8 << 20;
	region.worker[worker].wal_remaining_bytes = bytes;
	quota->limit.of[RESOURCE_LOG] = (8ull << 20) * 85 / 100;
	quota->used.of[RESOURCE_LOG] = (8 << 20) - bytes;
}

/* A node with two workers; there is no view service to ask. */
static int make_node(void **state)
{
	struct problem p;

	(void)state;
	assert_int_equal(config_parse_text(settings, strlen(settings), "f", &config, &p), 0);
	config_finish(&config);
	supervise_init(&supervisor, &config, "/bin/false");
	supervisor.state = SUPERVISOR_RUNNING;
	region = (struct stats_region) {
		.state = DATAPLANE_SERVING, .worker_count = 2, .disk_uring = 1, .disk_direct = 1
	};
	for (int i = 0; i < 2; i++)
		set_remaining(i, 8 << 20);
	view = (struct api_view) { .config = &config,
				   .supervisor = &supervisor,
				   .region = &region };
	return 0;
}

/* said: the text of the one warning of this id in a list; NULL: there is none. */
static const char *said(json_t *answer, const char *list, const char *id)
{
	json_t *one;
	size_t i;

	json_array_foreach(json_object_get(answer, list), i, one)
	{
		if (strcmp(json_string_value(json_object_get(one, "id")), id) == 0)
			return json_string_value(json_object_get(one, "text"));
	}
	return NULL;
}

static json_int_t log_number(json_t *answer, const char *name)
{
	return json_integer_value(json_object_get(json_object_get(answer, "log"), name));
}

/* Said from half on, a warning from 70 %, refused from 85 %. */
static void a_log_that_gets_too_small(void **state)
{
	static const struct {
		uint32_t left; /* in hundredths */
		const char *list, *says;
	} cases[] = {
		{ 51, NULL, NULL },
		{ 50, "notices", "uses 58% of the 13.6 MiB of log that [storage] wal_bytes" },
		{ 31, "notices", "uses 81% of" },
		{ 30, "warnings", "allows: writes will soon" },
		{ 15, "warnings", "need space are being rejected" },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		static const char *const lists[] = { "notices", "warnings" };

		set_remaining(1, (8u << 20) / 100 * cases[i].left + 999);
		region.worker[1].space = cases[i].left == 15 ? SPACE_LOW : SPACE_OK;
		json_t *s = api_status(&view);
		for (size_t l = 0; l < ARRAY_LEN(lists); l++) {
			const char *text = said(s, lists[l], "CAIRN-0104");
			bool wanted = cases[i].list && strcmp(cases[i].list, lists[l]) == 0;

			assert_int_equal(text != NULL, wanted);
			assert_true(!wanted || strstr(text, cases[i].says));
		}
		assert_int_equal(log_number(s, "percent"), 100 - cases[i].left);
		json_decref(s);
	}
}

/* How long the log will do is told by how long its last hundredth took. */
static void a_log_that_fills(void **state)
{
	const uint64_t hour = 3600000000000, start = 1000 * hour;
	struct growth all[RESOURCE_COUNT] = { 0 }, *g = &all[RESOURCE_LOG];

	(void)state;
	growth_sample(g, 690, start);
	growth_sample(g, 699, start + 9 * hour);
	assert_int_equal(growth_left_s(g, start + 9 * hour), 0);
	growth_sample(g, 700, start + 10 * hour);
	assert_int_equal(growth_left_s(g, start + 10 * hour), 30 * 10 * 3600);
	view.growth = all;
	view.now_ns = start + 10 * hour;
	set_remaining(0, (8 << 20) / 100 * 45);
	json_t *s = api_status(&view);
	assert_int_equal(log_number(s, "left_s"), 30 * 10 * 3600);
	assert_non_null(strstr(said(s, "notices", "CAIRN-0104"),
			       "at this growth rate, full within 13 days"));
	json_decref(s);
	growth_sample(g, 695, start + 20 * hour); /* it comes and goes; and takes longer now */
	assert_int_equal(growth_left_s(g, start + 30 * hour), 305 * 2 * 3600);
	growth_sample(g, 680, start + 31 * hour); /* much was deleted */
	assert_int_equal(growth_left_s(g, start + 31 * hour), 0);
}

/* Once a node was healthy whose log had stood still for minutes. */
static void a_log_that_waits(void **state)
{
	const char *text;
	json_t *s;

	(void)state;
	s = api_status(&view);
	assert_true(json_is_null(json_object_get(json_object_get(s, "log"), "waits_ms")));
	assert_null(said(s, "warnings", "CAIRN-0134"));
	json_decref(s);
	set_remaining(1, (8u << 20) / 100 * 60 + 999);
	region.worker[1].log_wait = STATS_WAIT_DISK;
	region.worker[1].log_wait_ds = 31;
	s = api_status(&view);
	assert_int_equal(log_number(s, "waits_ms"), 3100);
	text = said(s, "warnings", "CAIRN-0134");
	assert_non_null(text);
	assert_string_equal(text,
			    "the log of worker 1 has been stalled for 3.1 s: a disk write has not "
			    "completed; live data uses 40% of its usable capacity");
	json_decref(s);
	region.worker[1].log_wait = STATS_WAIT_ROOM;
	s = api_status(&view);
	assert_non_null(strstr(said(s, "warnings", "CAIRN-0134"), "compaction"));
	json_decref(s);
}

static void refused_watches_are_reported_while_recent(void **state)
{
	struct worker_extra *extra = &region.extra[1].stats;

	(void)state;
	for (uint64_t seconds = 1; seconds < 20; seconds += 10) {
		json_t *s;

		view.now_ns += 60000000000ull;
		extra->watch_refusals++;
		extra->watch_refused_ns = view.now_ns - seconds * 1000000000;
		s = api_status(&view);
		assert_int_equal(said(s, "warnings", "CAIRN-0152") != NULL, seconds == 1);
		json_decref(s);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(a_log_that_gets_too_small, make_node),
		cmocka_unit_test_setup(a_log_that_fills, make_node),
		cmocka_unit_test_setup(refused_watches_are_reported_while_recent, make_node),
		cmocka_unit_test_setup(a_log_that_waits, make_node),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* test_api_latency.c: what the daemon tells of where the time of writes goes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <cmocka.h>

#include "mgmt/cairnd/api/api.h"
#include "mgmt/cairnd/monitoring/region.h"
#include "mgmt/common/ctl_proto.h"

static struct config config = { .node_id = 4 };
static struct stats_region region = { .worker_count = 2 };
static struct latency_region written, latency;

/* of: how many writes took so long in that stage. */
static json_int_t of(const json_t *answer, const char *stage, const char *us)
{
	const json_t *stages = json_object_get(answer, "stages");

	return json_integer_value(json_object_get(json_object_get(stages, stage), us));
}

static json_int_t core(const json_t *answer, const char *name)
{
	return json_integer_value(json_object_get(json_object_get(answer, "core"), name));
}

static void stages_are_summed(void **state)
{
	const struct api_view view = { .config = &config, .region = &region };
	const struct core_wait wait = { .waited_us = 12, .times = 3 };
	json_t *answer;

	(void)state;
	latency = (struct latency_region) { .worker_count = 2 };
	latency_add(&latency.worker[0].stage[LATENCY_DURABLE], 14, 2);
	latency_add(&latency.worker[1].stage[LATENCY_DURABLE], 14, 5);
	latency_add(&latency.worker[1].stage[LATENCY_ACKED + 6], 1000, 1);
	region.worker[0].polls = 100;
	region.worker[1].polls = 50;
	region.worker[1].polls_idle = 30;
	answer = api_latency(&view, &latency, &wait);
	assert_string_equal(json_string_value(json_object_get(answer, "schema")),
			    "cairn.latency/1");
	assert_int_equal(json_integer_value(json_object_get(answer, "node")), 4);
	assert_int_equal(of(answer, "durable", "14"), 7);
	assert_int_equal(of(answer, "acked_6", "1023"), 1); /* the longest of its bucket */
	assert_int_equal(core(answer, "waited_us"), 12);
	assert_int_equal(core(answer, "times"), 3);
	assert_int_equal(core(answer, "rounds"), 120);
	json_decref(answer);
	answer = api_latency(&view, NULL, NULL);
	assert_true(json_is_null(json_object_get(answer, "stages")));
	assert_true(json_is_null(json_object_get(answer, "core")));
	json_decref(answer);
}

/* The file counts only when this process wrote it, whole; an older release has none. */
static void only_its_own_file_counts(void **state)
{
	char path[] = "/tmp/cairn-test-latency-XXXXXX", file[64];

	(void)state;
	assert_non_null(mkdtemp(path));
	snprintf(config.node_runtime, sizeof(config.node_runtime), "%s", path);
	snprintf(file, sizeof(file), "%s/" CTL_FILE_LATENCY, path);
	assert_false(region_read_latency(&config, 77, &latency));
	for (uint32_t i = 0; i < 4; i++) {
		FILE *f = fopen(file, "we");

		written.magic = LATENCY_MAGIC + (i == 1);
		written.pid = 77;
		written.worker_count = i == 2 ? WORKERS_MAX + 1 : 1;
		assert_non_null(f);
		assert_int_equal(fwrite(&written, sizeof(written) - (i == 3), 1, f), 1);
		fclose(f);
		assert_int_equal(region_read_latency(&config, 77, &latency), i == 0);
		assert_false(region_read_latency(&config, 78, &latency));
	}
	remove(file);
	remove(path);
}

/* Of threads that are named like workers, where the kernel counts. */
static void waits_of_workers_are_read(void **state)
{
	struct core_wait wait = { 0 };

	(void)state;
	assert_false(core_wait_read((int)getpid(), &wait));
	assert_int_equal(prctl(PR_SET_NAME, "cairn-w0"), 0);
	assert_int_equal(core_wait_read((int)getpid(), &wait),
			 access("/proc/self/schedstat", R_OK) == 0);
	assert_int_equal(wait.times != 0, access("/proc/self/schedstat", R_OK) == 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(stages_are_summed),
		cmocka_unit_test(only_its_own_file_counts),
		cmocka_unit_test(waits_of_workers_are_read),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

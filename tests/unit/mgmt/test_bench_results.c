/* SPDX-License-Identifier: Apache-2.0 */
/* The rates of a sweep, and the series, histograms and charts of cairn-bench. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "mgmt/cli/sweep_plan.h"
#include "perf/load/distribution.h"
#include "perf/load/series.h"
#include "perf/results/result_chart.h"

#define MS 1000000ull

/* Doubles from 100/s against a cluster that saturates above `capacity`, and also at `stall`. */
static void expect_rates(double rate_max, double capacity, double stall, const char *expected)
{
	struct sweep_plan plan = { .rate = 100, .rate_max = rate_max, .factor = 2 };
	char text[256];
	size_t used = 0;

	while (plan.rate > 0) {
		assert_true(used < 200);
		used += (size_t)snprintf(text + used, sizeof(text) - used, "%.0f ", plan.rate);
		sweep_plan_advance(&plan, plan.rate > capacity || plan.rate == stall);
	}
	snprintf(text + used, sizeof(text) - used, "-> %.0f", plan.sustained);
	assert_string_equal(text, expected);
}

static void a_sweep_brackets_the_capacity(void **state)
{
	(void)state;
	expect_rates(1e8, 600, 0, "100 200 400 800 1600 566 673 -> 566");
	expect_rates(1e8, 400, 0, "100 200 400 800 1600 566 476 -> 400");
	expect_rates(1e8, 799, 200, "100 200 400 800 1600 566 673 -> 673");
	expect_rates(1e8, 50, 0, "100 200 -> 0");
	expect_rates(300, 1000, 0, "100 200 300 -> 300");
	expect_rates(300, 250, 0, "100 200 300 245 271 -> 245");
	expect_rates(100, 1000, 0, "100 -> 100");
}

static void saturation_has_a_reason(void **state)
{
	struct sweep_step step = { .due = 1000, .failed = 10, .completed = 950, .p99_ms = 5 };

	(void)state;
	assert_null(sweep_plan_saturation(&step, 0));
	assert_null(sweep_plan_saturation(&step, 5));
	assert_string_equal(sweep_plan_saturation(&step, 4), "latency");
	step.completed--;
	assert_string_equal(sweep_plan_saturation(&step, 0), "backlog");
	step.failed++;
	assert_string_equal(sweep_plan_saturation(&step, 0), "errors");
}

static void expect_column(json_t *rows, const char *name, const char *expected)
{
	char text[256] = "";
	size_t used = 0;

	for (size_t i = 0; i < json_array_size(rows); i++)
		used += (size_t)snprintf(text + used, sizeof(text) - used, "%s%g", i ? " " : "",
					 result_number(json_array_get(rows, i), name));
	assert_string_equal(text, expected);
}

static void a_stall_is_visible_in_the_series(void **state)
{
	struct series *s = series_create(1000 * MS, 3500 * MS);

	(void)state;
	series_record(s, 0, 1 * MS, true);
	series_record(s, 999 * MS, 2 * MS, true);
	series_record(s, 2000 * MS, 5000 * MS, false);
	series_record(s, 2001 * MS, 900 * MS, true);
	series_record(s, 3400 * MS, 3 * MS, true);
	series_finish(s, 3500 * MS);
	json_t *rows = series_json(s);

	expect_column(rows, "end_s", "1 2 3 3.5");
	expect_column(rows, "ops_s", "2 0 1 2");
	expect_column(rows, "failed", "0 0 1 0");
	expect_column(rows, "max_us", "2000 nan 900000 3000");
	json_decref(rows);
	series_destroy(s);
}

static void the_histogram_keeps_every_operation(void **state)
{
	static struct histogram h;
	double total = 0;

	(void)state;
	histogram_init(&h);
	histogram_record(&h, 90000);
	histogram_record(&h, 95000);
	histogram_record(&h, 170000);
	json_t *rows = distribution_json(&h);

	expect_column(rows, "le_us", "100 125 160 200");
	expect_column(rows, "count", "2 0 0 1");
	json_decref(rows);
	histogram_record(&h, 0);
	histogram_record(&h, 3600000 * MS);
	rows = distribution_json(&h);
	for (size_t i = 0; i < json_array_size(rows); i++)
		total += result_number(json_array_get(rows, i), "count");
	assert_int_equal((int)total, 5);
	json_decref(rows);
}

static void expect_chart(const char *json, const char *expected, int markers)
{
	struct result result = { json_loads(json, 0, NULL), "a<b & \xff" };
	char *svg = NULL;
	size_t bytes;
	FILE *out = open_memstream(&svg, &bytes);

	assert_non_null(result.json);
	assert_true(result_chart_write(out, &result, 1));
	fclose(out);
	assert_non_null(strstr(svg, expected));
	assert_non_null(strstr(svg, ">a&#60;b &#38; ?<"));
	assert_null(strstr(svg, "nan"));
	assert_null(strstr(svg, "inf"));
	for (const char *at = strstr(svg, "<circle"); at; at = strstr(at + 1, "<circle"))
		markers--;
	assert_int_equal(markers, 0);
	free(svg);
	json_decref(result.json);
}

static void charts_place_points_and_skip_invalid_ones(void **state)
{
	(void)state;
	/* The largest rate is at the right edge, and the latencies span the height. */
	expect_chart(
		"{\"steps\": [{\"completed_s\": 500, \"all\": {\"p50_us\": 100}},"
		"{\"completed_s\": 1000, \"all\": {\"p50_us\": 1000}}]}",
		"d='M472.0 444.0L864.0 44.0'", 2);
	/* Only the first of the final saturated steps is drawn. */
	expect_chart(
		"{\"steps\": [{\"completed_s\": 1, \"all\": {\"p50_us\": 1}},"
		"{\"completed_s\": 2, \"saturation\": \"backlog\", \"all\": {\"p50_us\": 2}},"
		"{\"completed_s\": 1, \"saturation\": \"errors\", \"all\": {\"p50_us\": 3}}]}",
		"r='4'", 2);
	/* A run of release 0.2.0 has neither completed_s nor a series. */
	expect_chart("{\"all\": {\"ops_s\": 10, \"p50_us\": 5, \"p99_us\": 7}}", "against", 2);
	expect_chart(
		"{\"steps\": [7, {\"completed_s\": 1e300, \"all\": {\"p50_us\": 1}},"
		"{\"completed_s\": 0, \"linearizable\": false, \"all\": {\"p50_us\": 0}}]}",
		"CONSISTENCY VIOLATION", 0);
	expect_chart("{\"series\": [{\"end_s\": 1, \"ops_s\": 0, \"p50_us\": null}]}", "histogram",
		     1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_sweep_brackets_the_capacity),
		cmocka_unit_test(saturation_has_a_reason),
		cmocka_unit_test(a_stall_is_visible_in_the_series),
		cmocka_unit_test(the_histogram_keeps_every_operation),
		cmocka_unit_test(charts_place_points_and_skip_invalid_ones),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

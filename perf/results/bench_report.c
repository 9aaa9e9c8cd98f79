/* SPDX-License-Identifier: Apache-2.0 */
/* `cairn-bench report`: compares result files in a table and one chart. */

#include "perf/cli/bench_options.h"
#include "perf/cli/cairn_bench.h"
#include "perf/results/result_file.h"

static const char help[] =
	"usage: cairn-bench report [--chart FILE.svg] RESULT.json...\n\n"
	"Compare up to 8 results of 'cairn-bench run' and 'cairn-bench sweep' in one chart.\n"
	"Runs are plotted over time. If any result is a sweep, the chart shows latency\n"
	"against throughput instead. The table shows each sweep's highest sustained rate.\n\n"
	"  --chart FILE.svg     where to write the chart (default report.svg)\n";

/* Returns a run itself, or the highest sustained step of a sweep, or NULL if there is none. */
static const json_t *headline(const json_t *result)
{
	const json_t *steps = json_object_get(result, "steps");

	for (size_t i = json_array_size(steps); i > 0; i--)
		if (!json_is_string(json_object_get(json_array_get(steps, i - 1), "saturation")))
			return json_array_get(steps, i - 1);
	return steps ? NULL : result;
}

static void print_table(const struct result *results, size_t count)
{
	printf("%10s %10s %10s %10s  %s\n", "done/s", "p50 us", "p99 us", "p99.9 us", "result");
	for (size_t i = 0; i < count; i++) {
		const json_t *step = headline(results[i].json), *all = json_object_get(step, "all");
		char text[RESULT_TEXT_BYTES];

		if (step)
			printf("%10.0f %10.1f %10.1f %10.1f", result_throughput(step),
			       result_number(all, "p50_us"), result_number(all, "p99_us"),
			       result_number(all, "p99_9_us"));
		else
			printf("%10s %10s %10s %10s", "-", "-", "-", "-");
		result_describe(results[i].json, text);
		printf("  %s (%s)\n", results[i].label, text);
	}
}

static bool set_chart(int option, const char *text, void *chart)
{
	(void)option;
	*(const char **)chart = text;
	return true;
}

static int parse_options(int argc, char **argv, const char **chart, int *ret_files)
{
	static const struct ctl_option options[] = { { "chart", "V", NULL, 'c' },
						     { "help", NULL, NULL, 'h' },
						     { 0 } };
	const struct bench_options o = { help, options, set_chart };
	int files = bench_options_read(argc, argv, &o, chart);

	if (files < 0)
		return BENCH_EXIT_USAGE;
	const char *extension = strrchr(*chart, '.');

	/* This also protects a result file that was given in place of the chart's name. */
	if (!extension || strcmp(extension, ".svg") != 0)
		return bench_fail(BENCH_EXIT_USAGE, "--chart '%s': expected a name ending in .svg",
				  *chart);
	if (files == 0 || files > (int)RESULT_CHART_MAX)
		return bench_fail(BENCH_EXIT_USAGE, "expected 1 to %u result files, but got %d",
				  RESULT_CHART_MAX, files);
	*ret_files = files;
	return BENCH_EXIT_OK;
}

int bench_report(int argc, char **argv)
{
	struct result results[RESULT_CHART_MAX] = { 0 };
	const char *chart = "report.svg";
	int files = 0;
	size_t count = 0;
	int rc = parse_options(argc, argv, &chart, &files);

	for (int i = 1; rc == 0 && i <= files; i++)
		rc = result_file_load(argv[i], &results[count++]);
	if (rc == 0) {
		print_table(results, count);
		rc = result_file_save_chart(chart, results, count);
	}
	if (rc == 0)
		printf("wrote %s\n", chart);
	for (size_t i = 0; i < count; i++)
		json_decref(results[i].json);
	return rc;
}

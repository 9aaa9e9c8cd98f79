/* SPDX-License-Identifier: Apache-2.0 */
/* `cairn-bench run`: one measurement at a fixed rate or concurrency. */
#include <signal.h>
#include <stdio.h>

#include "mgmt/os/clock.h"
#include "perf/cli/cairn_bench.h"
#include "perf/load/run_context.h"
#include "perf/results/result_file.h"

static volatile sig_atomic_t stop;

static void on_stop(int number)
{
	stop = number;
}

static int write_result(const struct run *r, const struct report *report, double startup_s,
			double client_cpu)
{
	const struct run_settings *s = &r->settings;
	json_t *result = report_json(report);
	int rc = BENCH_EXIT_OK;

	json_object_set_new(result, "startup_s", json_real(startup_s));
	json_object_set_new(result, "client_cpu", json_real(client_cpu));
	run_context_add(r, result);
	if (s->save || (s->versions && s->json))
		run_context_add_members(r, result);
	if (s->save)
		rc = result_file_save(s->save, result);
	if (s->json)
		result_file_print(result);
	else
		report_table(report);
	json_decref(result);
	return rc;
}

static int measure(const struct run *r, uint64_t started_ms)
{
	const struct run_settings *s = &r->settings;
	static struct load_result result;
	double startup_s = (double)(clock_now_ms() - started_ms) / 1e3;
	struct report report;

	if (startup_s < s->start_after)
		clock_sleep_ms((uint64_t)((s->start_after - startup_s) * 1e3));
	uint64_t cpu_ns = clock_read_ns(CLOCK_THREAD_CPUTIME_ID), wall_ns = clock_now_ns();

	load_run(r->load, s->warmup, s->secs, &result);
	cpu_ns = clock_read_ns(CLOCK_THREAD_CPUTIME_ID) - cpu_ns;
	wall_ns = clock_now_ns() - wall_ns;
	if (s->halt)
		(void)raise(SIGSTOP);
	if (run_check(r, &result, &report) != 0)
		return BENCH_EXIT_FAILED;
	if (s->record && report_history(r->load, s->record) < 0)
		return BENCH_EXIT_FAILED;
	int rc = write_result(r, &report, startup_s, (double)cpu_ns / (double)wall_ns);

	if (s->result)
		printf("RESULT %.0f %.2f %.2f\n", (double)result.all.count / result.secs,
		       (double)histogram_percentile(&result.all, 50) / 1e3,
		       (double)histogram_percentile(&result.all, 99) / 1e3);
	if (run_verdict(&report) != 0)
		return BENCH_EXIT_FAILED;
	if (result.records_full && !s->closed && !s->inflight_given)
		return bench_fail(
			BENCH_EXIT_FAILED,
			"not enough memory to record the whole run; reduce --secs or --rate");
	if (result.all.count == 0)
		return bench_fail(BENCH_EXIT_FAILED, "no operation succeeded");
	return rc;
}

int bench_run(int argc, char **argv)
{
	static struct run r;
	struct run_settings *s = &r.settings;
	uint64_t started_ms = clock_now_ms();
	int rc = run_options_parse(argc, argv, s);

	if (rc == 0 && s->save)
		rc = result_file_check(s->save);
	if (rc != 0)
		return rc;
	s->load.stop = &stop;
	(void)signal(SIGUSR1, on_stop);
	s->load.series = series_create((uint64_t)(s->interval * 1e9), (uint64_t)(s->secs * 1e9));
	if (!s->load.series)
		return bench_fail(BENCH_EXIT_FAILED, "out of memory");
	rc = run_open(&r);
	if (rc == 0) {
		rc = load_prepare(r.load) < 0 ? BENCH_EXIT_FAILED : BENCH_EXIT_OK;
		if (rc == 0 && !s->preload_only)
			rc = measure(&r, started_ms);
		rc = run_close(&r, rc);
	}
	series_destroy(s->load.series);
	return rc;
}

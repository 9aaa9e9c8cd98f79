/* SPDX-License-Identifier: Apache-2.0 */
/* `cairn-bench sweep`: measurements at rising open-loop rates, until the cluster saturates. */
#include <inttypes.h>
#include <stdio.h>

#include "mgmt/cli/sweep_plan.h"
#include "mgmt/os/clock.h"
#include "perf/cli/cairn_bench.h"
#include "perf/load/run_context.h"
#include "perf/results/result_file.h"
#include "replication/core/time_units.h"

#define CLIENT_CPU_LIMIT 0.9 /* above this, the load generator may be the bottleneck */

struct sweep {
	struct run run;
	struct sweep_plan plan;
	json_t *result; /* NULL until the first preload has identified the cluster */
	bool client_limited;
};

static double clock_secs(clockid_t clock)
{
	return (double)clock_read_ns(clock) / NSEC_PER_SEC;
}

static void start_result(struct sweep *w)
{
	const struct run_settings *s = &w->run.settings;

	w->result = json_pack("{s:s, s:b}", "schema", RESULT_SCHEMA_SWEEP, "complete", false);
	run_context_add(&w->run, w->result);
	run_context_add_members(&w->run, w->result);
	json_object_update_new(
		json_object_get(w->result, "settings"),
		json_pack("{s:f, s:f, s:f, s:o}", "from", s->from, "to", s->to, "factor", s->factor,
			  "max_p99_ms",
			  s->max_p99_ms > 0 ? json_real(s->max_p99_ms) : json_null()));
	json_object_set_new(w->result, "steps", json_array());
	if (!s->json)
		printf("%10s %10s %10s %10s %10s %8s  %s\n", "offered/s", "done/s", "p50 us",
		       "p99 us", "p99.9 us", "failed", "saturation");
}

static void print_step(double rate, const struct load_result *r, const char *saturation)
{
	printf("%10.0f %10.0f %10.1f %10.1f %10.1f %8" PRIu64 "  %s\n", rate,
	       r->secs > 0 ? (double)r->completed / r->secs : 0,
	       (double)histogram_percentile(&r->all, 50) / NSEC_PER_USEC,
	       (double)histogram_percentile(&r->all, 99) / NSEC_PER_USEC,
	       (double)histogram_percentile(&r->all, 99.9) / NSEC_PER_USEC, report_failed(r),
	       saturation ? saturation : "-");
}

/* Keeps the steps ordered by rate, although bisection measures some of them late. */
static void insert_step(json_t *steps, json_t *step)
{
	size_t i = json_array_size(steps);

	while (i > 0 &&
	       result_number(json_array_get(steps, i - 1), "rate") > result_number(step, "rate"))
		i--;
	json_array_insert_new(steps, i, step);
}

static void record_step(struct sweep *w, const struct report *report, double client_cpu)
{
	const struct run_settings *s = &w->run.settings;
	const struct load_result *r = report->result;
	struct sweep_step counts = { .due = r->all.count + report_failed(r),
				     .failed = report_failed(r),
				     .completed = r->completed,
				     .p99_ms = (double)histogram_percentile(&r->all, 99) /
					       NSEC_PER_MSEC };
	const char *saturation = sweep_plan_saturation(&counts, s->max_p99_ms);
	json_t *step = report_json(report);

	json_object_del(step, "schema");
	json_object_update_new(
		step, json_pack("{s:s?, s:f}", "saturation", saturation, "client_cpu", client_cpu));
	insert_step(json_object_get(w->result, "steps"), step);
	if (!s->json)
		print_step(w->plan.rate, r, saturation);
	/* A polling client always uses a whole core, so its CPU time proves nothing. */
	if (saturation && s->load.idle == IDLE_WAIT && client_cpu > CLIENT_CPU_LIMIT)
		w->client_limited = true;
	sweep_plan_advance(&w->plan, saturation != NULL);
	json_object_update_new(
		w->result, json_pack("{s:b, s:f, s:b, s:b}", "complete", w->plan.rate == 0,
				     "sustained_rate", w->plan.sustained, "saturated",
				     w->plan.saturated > 0, "client_limited", w->client_limited));
}

static int measure_step(struct sweep *w)
{
	const struct run_settings *s = &w->run.settings;
	static struct load_result result;
	struct report report;

	if (run_set_rate(&w->run, w->plan.rate) != 0 || load_prepare(w->run.load) < 0)
		return BENCH_EXIT_FAILED;
	if (!w->result)
		start_result(w);
	double cpu = clock_secs(CLOCK_THREAD_CPUTIME_ID), wall = clock_secs(CLOCK_MONOTONIC);

	load_run(w->run.load, s->warmup, s->secs, &result);
	cpu = (clock_secs(CLOCK_THREAD_CPUTIME_ID) - cpu) / (clock_secs(CLOCK_MONOTONIC) - wall);
	if (run_check(&w->run, &result, &report) != 0)
		return BENCH_EXIT_FAILED;
	record_step(w, &report, cpu);

	/* Save after every step, so that an interrupted sweep leaves its measurements. */
	int rc = s->save ? result_file_save(s->save, w->result) : BENCH_EXIT_OK;

	return run_verdict(&report) != 0 ? BENCH_EXIT_FAILED : rc;
}

static int conclude(const struct sweep *w)
{
	const struct run_settings *s = &w->run.settings;

	if (!s->json && w->plan.sustained > 0)
		printf("highest sustained rate: %.0f/s%s; every history was linearizable\n",
		       w->plan.sustained, w->plan.saturated > 0 ? "" : " (the limit set by --to)");
	if (!s->json && s->save)
		printf("wrote %s.json and %s.svg\n", s->save, s->save);
	if (w->client_limited)
		bench_fail(
			0,
			"the load generator used over %.0f%% of a core, so the cluster may sustain "
			"more; raise --threads",
			100 * CLIENT_CPU_LIMIT);
	if (w->plan.sustained == 0)
		return bench_fail(
			BENCH_EXIT_FAILED,
			"no rate was sustained; lower --from %g%s, or see 'cairnctl health'",
			s->from, s->max_p99_ms > 0 ? ", raise --max-p99" : "");
	return BENCH_EXIT_OK;
}

int bench_sweep(int argc, char **argv)
{
	static struct sweep w;
	static char default_name[32];
	struct run_settings *s = &w.run.settings;
	int rc = run_options_parse_sweep(argc, argv, s);

	if (rc == 0 && !s->save && !s->no_save) {
		time_t now = time(NULL);
		struct tm local;

		strftime(default_name, sizeof(default_name), "sweep-%Y%m%d-%H%M%S",
			 localtime_r(&now, &local));
		s->save = default_name;
	}
	if (rc == 0 && s->save)
		rc = result_file_check(s->save);
	if (rc == 0)
		rc = run_open(&w.run);
	if (rc != 0)
		return rc;
	w.plan = (struct sweep_plan) { .rate = s->from, .rate_max = s->to, .factor = s->factor };
	while (rc == 0 && w.plan.rate > 0)
		rc = measure_step(&w);
	if (w.result && s->json)
		result_file_print(w.result);
	if (rc == 0)
		rc = conclude(&w);
	json_decref(w.result);
	return run_close(&w.run, rc);
}

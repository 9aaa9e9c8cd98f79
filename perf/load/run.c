/* SPDX-License-Identifier: Apache-2.0 */
#include "perf/load/run.h"

#include <inttypes.h>
#include <math.h>

#include "mgmt/common/machine.h"
#include "perf/cli/cairn_bench.h"
#include "replication/core/time_units.h"

#define SHED_RATE_MAX 2e5  /* operations per second that are sent when most are skipped */
#define RECORD_BYTES  256u /* bounds a record and the memory for checking it */

static int find_target(struct run_settings *s, struct target *t)
{
	int rc = s->endpoints ? target_endpoints(s->endpoints, t) : target_lab(s->lab_dir, t);

	if (rc < 0)
		return BENCH_EXIT_FAILED;
	if (s->memif && !t->memif)
		return bench_fail(BENCH_EXIT_USAGE,
				  "--transport memif requires a lab with memif links");
	s->memif = !s->udp && t->memif;
	if (s->memif && s->load.client >= t->memif_clients)
		return bench_fail(BENCH_EXIT_USAGE,
				  "--client %u: this lab has client ports 0 to %u", s->load.client,
				  t->memif_clients - 1);
	if (s->load.server >= (int32_t)t->node_count)
		return bench_fail(BENCH_EXIT_USAGE, "--servers %d: expected a node from 0 to %u",
				  s->load.server, t->node_count - 1);
	if (s->load.server >= 0 && (t->witnesses >> s->load.server & 1))
		return bench_fail(
			BENCH_EXIT_USAGE,
			"--servers %d: this node is a witness; choose one that stores data",
			s->load.server);
	if (!s->idle_given)
		s->load.idle = s->dpdk.device ? IDLE_SPIN : t->idle;
	return BENCH_EXIT_OK;
}

static int open_port(const struct run_settings *s, const struct target *t, struct port *port)
{
	struct cairn_dpdk_options options = s->dpdk;

	*port = (struct port) { .target = t };
	options.handles = s->load.threads;
	options.idle = (enum cairn_dpdk_idle)s->load.idle;
	if (options.device)
		return port_open_device(port, options);
	return s->memif ? port_open_lab(port, s->load.client, s->load.threads, s->load.idle) : 0;
}

/* A closed loop is assumed to stay below these rates. */
static double highest_rate(const struct run_settings *s)
{
	if (s->preload_only)
		return 0;
	if (s->closed)
		return s->load.weight[CHECK_PUT] || s->load.in_flight == 1 ? 1e6 : 3e6;
	return s->inflight_given ? fmin(s->load.rate, SHED_RATE_MAX) : s->load.rate;
}

/* The size of the history. A run ends early if it has more than `ops_max` operations. */
static uint64_t records_for(const struct run_settings *s, uint64_t ops_max)
{
	double rate = highest_rate(s) * (s->load.read_first ? 2.5 : 1);
	uint64_t ops = min_u64((uint64_t)((s->secs + s->warmup) * rate * 1.1), ops_max);
	uint64_t keys = s->load.keys * (s->load.weight[CHECK_INCR] ? 2 : 1);

	if (s->load.preloaded && !s->cleanup) /* the first read of a key records its value */
		keys = min_u64(keys, ops);
	else
		keys += min_u64(10 * keys, 1000000);
	return ops + keys + 100000ull * s->load.threads;
}

int run_open(struct run *r)
{
	struct run_settings *s = &r->settings;
	int rc = find_target(s, &r->target);

	if (rc != 0)
		return rc;
	if (open_port(s, &r->target, &r->port) < 0)
		return BENCH_EXIT_FAILED;
	s->load.target = &r->target;
	s->load.port = &r->port;
	s->load.records_max = records_for(s, machine_memory_available("") / RECORD_BYTES);
	r->started = time(NULL);
	return load_create(&s->load, &r->load) < 0 ? BENCH_EXIT_FAILED : BENCH_EXIT_OK;
}

int run_set_rate(struct run *r, double rate)
{
	r->settings.load.rate = rate;
	return load_restart(r->load, rate, records_for(&r->settings, UINT64_MAX)) < 0
		       ? BENCH_EXIT_FAILED
		       : BENCH_EXIT_OK;
}

int run_check(const struct run *r, const struct load_result *result, struct report *report)
{
	uint64_t count, start_ns = idle_clock_ns();
	const struct check_op *ops = load_history(r->load, &count);

	*report = (struct report) { .load = &r->settings.load,
				    .result = result,
				    .transport = run_options_transport(&r->settings),
				    .checked = count };
	if (result->missing > 0)
		return bench_fail(
			BENCH_EXIT_FAILED,
			"--preload no: %" PRIu64
			" reads found no key; first run with --preload only and the same --keys",
			result->missing);
	int rc = check_history_log(ops, count, &report->check);

	if (rc != 0)
		return bench_fail(BENCH_EXIT_FAILED,
				  "the history of %" PRIu64 " operations could not be checked: %s",
				  count, strerror(-rc));
	report->check_secs = (double)(idle_clock_ns() - start_ns) / NSEC_PER_SEC;
	return BENCH_EXIT_OK;
}

int run_verdict(const struct report *report)
{
	if (!report->check.ok)
		return bench_fail(BENCH_EXIT_FAILED, "CONSISTENCY VIOLATION: %s",
				  report->check.text);
	return BENCH_EXIT_OK;
}

int run_close(struct run *r, int exit_code)
{
	if (r->settings.cleanup && load_cleanup(r->load) < 0)
		exit_code = BENCH_EXIT_FAILED;
	load_destroy(r->load);
	port_close(&r->port);
	return exit_code;
}

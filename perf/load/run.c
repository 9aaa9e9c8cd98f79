/* SPDX-License-Identifier: Apache-2.0 */
#include "perf/load/run.h"

#include <errno.h>
#include <inttypes.h>

#include "perf/cli/cairn_bench.h"

#define SHED_RATE_MAX 2e5 /* operations per second that are sent when most are skipped */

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

/* The size of the history. A closed loop is assumed to stay below these rates. */
static uint64_t records_for(const struct run_settings *s)
{
	double rate = s->closed ? (s->load.weight[CHECK_PUT] ? 1e6 : 3e6) : s->load.rate;
	uint64_t keys = s->load.keys * (s->load.weight[CHECK_INCR] ? 2 : 1);

	if (!s->closed && s->inflight_given && rate > SHED_RATE_MAX)
		rate = SHED_RATE_MAX;

	if (s->preload_only)
		rate = 0;
	if (s->load.read_first || s->load.preloaded)
		rate *= 2.5;
	if (s->load.preloaded && !s->cleanup)
		keys = 0;
	return (uint64_t)((s->secs + s->warmup) * rate * 1.1) + keys + min_u64(10 * keys, 1000000) +
	       100000ull * s->load.threads;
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
	s->load.records_max = records_for(s);
	r->started = time(NULL);
	return load_create(&s->load, &r->load) < 0 ? BENCH_EXIT_FAILED : BENCH_EXIT_OK;
}

int run_set_rate(struct run *r, double rate)
{
	r->settings.load.rate = rate;
	return load_restart(r->load, rate, records_for(&r->settings)) < 0 ? BENCH_EXIT_FAILED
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
	report->check_secs = (double)(idle_clock_ns() - start_ns) / 1e9;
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

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cairn-workers get|put WORKERS [COUNT] measures contention between a node's workers. Each worker
 * has its own core and shard and generates its own load (load_port.h). The logs are in memory. Runs
 * alternate between loading each worker alone and all together. Rates are per CPU second, which
 * includes cache-line contention but not other processes.
 *
 * With COUNT, all workers concurrently execute exactly that many requests without CPU pinning. This
 * is for instruction counting: the difference between two counts is the cost of the additional
 * requests.
 */
#include <errno.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "dataplane/port/idle.h"
#include "dataplane/telemetry/stats.h"
#include "mgmt/dataplane/node_priv.h"
#include "perf/rigs/load_port.h"
#include "perf/rigs/one_node.h"

#define PARENT	    "/dev/shm"
#define LOG_BYTES   (16ull << 20)
#define VALUE_BYTES (8ull << 20) /* store memory per worker */
#define TURNS	    15u
#define TURN_NS	    200000000u
#define POLL_NS	    1000000u
#define TIMEOUT_NS  20000000000ull
#define COUNT_MAX   1000000000ull
#define COUNT_KEYS  500u /* fewer keys, because profilers are slow */

struct options {
	enum load_port_request request;
	uint16_t workers;
	uint64_t count; /* 0 selects a timed run */
};

struct done {
	uint64_t requests;
	double cpu_ns;
};

_Noreturn void must_failed(const char *expression, const char *file, int line)
{
	fprintf(stderr, "cairn-workers: %s:%d: must(%s) failed\n", file, line, expression);
	abort();
}

static void pause_ns(uint32_t ns)
{
	nanosleep(&(struct timespec) { .tv_nsec = ns }, NULL);
}

static bool never(void)
{
	return false;
}

/* ---- load ------------------------------------------------------------------------------------ */

/* Waits until all ports are idle. Returns false if any response was incorrect. */
static bool finish(const struct node *node)
{
	for (uint16_t i = 0; i < node->worker_count; i++) {
		const struct netdev *port = node->worker[i].net;

		while (!load_port_is_idle(port))
			pause_ns(POLL_NS);
		if (!load_port_fault(port))
			continue;
		fprintf(stderr, "cairn-workers: worker %u: %s\n", i, load_port_fault(port));
		return false;
	}
	return true;
}

static bool do_all(const struct node *node, enum load_port_request request, uint64_t count)
{
	for (uint16_t i = 0; i < node->worker_count; i++)
		load_port_begin(node->worker[i].net, request, count);
	return finish(node);
}

/* Returns a worker's completed requests and CPU time so far. */
static struct done read_usage(const struct node_worker *w)
{
	struct timespec time = { 0 };
	clockid_t clock;

	if (pthread_getcpuclockid(w->thread, &clock) == 0)
		clock_gettime(clock, &time);
	return (struct done) { load_port_ended(w->net),
			       (double)time.tv_sec * 1e9 + (double)time.tv_nsec };
}

/*
 * Returns the summed requests per CPU second of workers first..last-1, or -1 after an incorrect
 * response.
 */
static double measure_rate(const struct node *node, enum load_port_request request, uint16_t first,
			   uint16_t last)
{
	struct done before[WORKERS_MAX];
	double rate = 0;

	for (uint16_t i = first; i < last; i++)
		load_port_begin(node->worker[i].net, request, UINT64_MAX / 2);
	pause_ns(TURN_NS / 10); /* warm up caches and branch predictors */
	for (uint16_t i = first; i < last; i++)
		before[i] = read_usage(&node->worker[i]);
	pause_ns(TURN_NS);
	for (uint16_t i = first; i < last; i++) {
		struct done after = read_usage(&node->worker[i]);

		rate += (double)(after.requests - before[i].requests) * 1e9 /
			(after.cpu_ns - before[i].cpu_ns);
	}
	for (uint16_t i = first; i < last; i++)
		load_port_stop(node->worker[i].net);
	return finish(node) ? rate : -1;
}

static int compare_double(const void *a, const void *b)
{
	double x = *(const double *)a, y = *(const double *)b;

	return (x > y) - (x < y);
}

static double median(double *values)
{
	qsort(values, TURNS, sizeof(*values), compare_double);
	return values[TURNS / 2];
}

static bool measure(const struct node *node, const struct options *o)
{
	double alone[TURNS], all[TURNS], one, together;

	for (uint32_t turn = 0; turn < TURNS; turn++) {
		alone[turn] = 0;
		for (uint16_t i = 0; i < o->workers; i++) {
			double rate = measure_rate(node, o->request, i, i + 1);

			if (rate < 0)
				return false;
			alone[turn] += rate / o->workers;
		}
		all[turn] = measure_rate(node, o->request, 0, o->workers);
		if (all[turn] < 0)
			return false;
	}
	one = median(alone);
	together = median(all);
	printf("%s: requests per CPU second: one worker %.0f, %u workers %.0f, speedup %.2f "
	       "(medians of %u runs)\n",
	       o->request == LOAD_PORT_GET ? "get" : "put", one, o->workers, together,
	       together / one, TURNS);
	return true;
}

/* ---- the node -------------------------------------------------------------------------------- */

static bool await_service(struct node *node)
{
	uint64_t start_ns = idle_clock_ns();
	uint32_t state = DATAPLANE_STARTING;

	while (state != DATAPLANE_SERVING && idle_clock_ns() < start_ns + TIMEOUT_NS) {
		pause_ns(POLL_NS);
		node_watch(node, &state);
	}
	if (state != DATAPLANE_SERVING)
		fprintf(stderr, "cairn-workers: the node did not start serving\n");
	return state == DATAPLANE_SERVING;
}

/* Assigns one core to each worker. Returns false if there are too few. */
static bool take_cores(struct config *c, uint16_t workers)
{
	cpu_set_t cpus;

	if (sched_getaffinity(0, sizeof(cpus), &cpus) < 0)
		return false;
	for (uint16_t core = 0; core < CPU_SETSIZE && c->cpu_cores.count < workers; core++)
		if (CPU_ISSET(core, &cpus))
			c->cpu_cores.core[c->cpu_cores.count++] = core;
	if (c->cpu_cores.count < workers)
		fprintf(stderr,
			"cairn-workers: %u workers need a core each, but only %u are available: "
			"specify a COUNT or fewer workers\n",
			workers, c->cpu_cores.count);
	return c->cpu_cores.count == workers;
}

static bool run(struct one_node *one, const struct options *o)
{
	struct problem problem;
	struct node *node;
	bool ok;

	one->config.memory_keys_max = 2ull * LOAD_PORT_KEYS * o->workers;
	one->config.memory_value_bytes = VALUE_BYTES * o->workers;
	/* A briefly preempted worker must not cost the node its lease. */
	one->config.timers_lease_us = 2000000;
	one->config.timers_detect_us = 1000000;
	one->config.cpu_idle = CONFIG_IDLE_WAIT; /* idle workers must not use CPU */
	if (o->count == 0 && !take_cores(&one->config, o->workers))
		return false;
	if (node_start(&one->config, never, &node, &problem) < 0) {
		fprintf(stderr, "cairn-workers: %s\n  fix: %s\n", problem.text, problem.cure);
		return false;
	}
	one_node_remove(one); /* the files are open, so nothing is left even after a crash */
	ok = await_service(node) &&
	     do_all(node, LOAD_PORT_FILL, o->count ? COUNT_KEYS : LOAD_PORT_KEYS);
	if (ok)
		ok = o->count ? do_all(node, o->request, o->count) : measure(node, o);
	node_stop(node);
	return ok;
}

/* ---- arguments ------------------------------------------------------------------------------- */

static bool parse_number(const char *text, uint64_t max, uint64_t *ret_number)
{
	char *end;

	errno = 0;
	*ret_number = strtoull(text, &end, 10);
	return *end == '\0' && errno == 0 && *ret_number > 0 && *ret_number <= max;
}

static bool parse(int argc, char **argv, struct options *o)
{
	uint64_t workers;

	if (argc < 3 || argc > 4 || (strcmp(argv[1], "get") != 0 && strcmp(argv[1], "put") != 0) ||
	    !parse_number(argv[2], WORKERS_MAX, &workers))
		return false;
	o->request = strcmp(argv[1], "get") == 0 ? LOAD_PORT_GET : LOAD_PORT_PUT;
	o->workers = (uint16_t)workers;
	return argc == 3 || parse_number(argv[3], COUNT_MAX, &o->count);
}

int main(int argc, char **argv)
{
	static struct one_node one;
	struct options o = { .count = 0 };
	bool ok;
	int rc;

	if (!parse(argc, argv, &o)) {
		fprintf(stderr, "usage: cairn-workers get|put WORKERS [COUNT] (WORKERS: 1 to %u)\n",
			WORKERS_MAX);
		return 2;
	}
	rc = one_node_make(&one, PARENT, o.workers, o.workers, LOG_BYTES);
	if (rc < 0)
		fprintf(stderr, "cairn-workers: cannot create logs in %s: %s\n", one.dir,
			strerror(-rc));
	ok = rc == 0 && run(&one, &o);
	one_node_remove(&one);
	return ok ? 0 : 1;
}

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cairn-bench workers measures contention between a node's workers. Each worker's thread also runs
 * its clients, on a network of their own, so the threads share only the node. Rates are per CPU
 * second of a worker, which includes cache-line contention but not other processes.
 */
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdio.h>
#include <unistd.h>

#include "mgmt/os/clock.h"
#include "perf/cli/bench_options.h"
#include "perf/load/histogram.h"
#include "perf/rigs/core_clients.h"
#include "perf/rigs/core_nodes.h"
#include "replication/core/time_units.h"

#define TURNS	   15u
#define TURN_NS	   (200 * NSEC_PER_MSEC)
#define KEYS	   10000u /* per worker */
#define COUNT_KEYS 500u	  /* with --requests, because profilers are slow */

static const char help[] =
	"usage: cairn-bench workers [options]\n\n"
	"Load each worker of one in-memory node alone, then all together, and report the\n"
	"speedup per CPU second. Each worker needs a core.\n\n"
	"  --op get|put  operation (default get)\n"
	"  --workers N   number of workers (default 2)\n"
	"  --requests N  only run at least N requests per worker, on any cores, for profiling\n";

struct lane {
	_Alignas(THREAD_LINE_BYTES) struct core_clients *clients;
	uint16_t worker;
	cpu_set_t cpus;
	pthread_t thread;
	enum core_request request;
	uint64_t ended, cpu_ns; /* in this turn */
};

static struct {
	bool put;
	uint64_t workers, requests;
	struct core_nodes *node;
	atomic_uint busy; /* lanes that have not finished the turn */
	struct lane lane[WORKERS_MAX];
} rig = { .workers = 2 };

static void exchange(struct lane *l, enum core_request request)
{
	core_clients_send(l->clients, request);
	uint64_t start_ns = clock_read_ns(CLOCK_THREAD_CPUTIME_ID);

	if (core_nodes_drain(rig.node, l->worker))
		l->cpu_ns += clock_read_ns(CLOCK_THREAD_CPUTIME_ID) - start_ns;
	else
		sched_yield();
	l->ended += core_clients_receive(l->clients);
}

static void *run_lane(void *argument)
{
	uint64_t end_ns = clock_read_ns(CLOCK_MONOTONIC) + TURN_NS;
	struct lane *l = argument;

	must(sched_setaffinity(0, sizeof(l->cpus), &l->cpus) == 0);
	l->ended = l->cpu_ns = 0;
	while ((l->request == CORE_GET || l->request == CORE_PUT) &&
	       (rig.requests ? l->ended < rig.requests : clock_read_ns(CLOCK_MONOTONIC) < end_ns))
		exchange(l, l->request);
	while (core_clients_open(l->clients) > 0 && !core_clients_fault(l->clients))
		exchange(l, l->request == CORE_FILL ? CORE_FILL : CORE_REST);
	for (rig.busy--; rig.busy > 0; usleep(1000))
		core_nodes_drain(rig.node, l->worker); /* keep the node's lease renewed */
	return NULL;
}

/* Loads one worker, or all if `only` is negative. Adds their requests per CPU second to *rate. */
static bool take_turn(enum core_request request, int only, uint64_t *rate)
{
	struct lane *end = rig.lane + rig.workers;
	bool ok = true;

	rig.busy = (unsigned)rig.workers;
	for (struct lane *l = rig.lane; l < end; l++) {
		l->request = only < 0 || only == l->worker ? request : CORE_REST;
		must(pthread_create(&l->thread, NULL, run_lane, l) == 0);
	}
	for (struct lane *l = rig.lane; l < end; l++) {
		pthread_join(l->thread, NULL);
		*rate += l->ended * NSEC_PER_SEC / max_u64(l->cpu_ns, 1);
		if (core_clients_fault(l->clients))
			ok = bench_fail(0, "worker %u: %s", l->worker,
					core_clients_fault(l->clients));
	}
	return ok;
}

static bool measure(enum core_request request)
{
	static struct histogram alone, together;

	histogram_init(&alone);
	histogram_init(&together);
	for (uint32_t turn = 0; turn < TURNS; turn++) {
		uint64_t each = 0, all = 0;

		for (int i = -1; i < (int)rig.workers; i++)
			if (!take_turn(request, i, i < 0 ? &all : &each))
				return false;
		histogram_record(&alone, each / rig.workers);
		histogram_record(&together, all);
	}
	double one = (double)histogram_percentile(&alone, 50);
	double all = (double)histogram_percentile(&together, 50);

	printf("%s: requests per CPU second: one worker %.0f, %u workers %.0f, speedup %.2f "
	       "(medians of %u runs)\n",
	       rig.put ? "put" : "get", one, (unsigned)rig.workers, all, all / one, TURNS);
	return true;
}

static bool assign_cores(void)
{
	cpu_set_t allowed;

	must(sched_getaffinity(0, sizeof(allowed), &allowed) == 0);
	if (!rig.requests && CPU_COUNT(&allowed) < (int)rig.workers)
		return bench_fail(0, "--workers %u: only %d cores are available; use fewer workers",
				  (unsigned)rig.workers, CPU_COUNT(&allowed));
	for (uint32_t i = 0, core = 0; i < rig.workers; core++) {
		if (rig.requests)
			rig.lane[i++].cpus = allowed;
		else if (CPU_ISSET(core, &allowed))
			CPU_SET(core, &rig.lane[i++].cpus);
	}
	return true;
}

static bool run(void)
{
	struct core_clients_options clients = { .clients = 16,
						.in_flight = 32,
						.keys = rig.requests ? COUNT_KEYS : KEYS,
						.workers = (uint16_t)rig.workers };
	const struct core_nodes_options node = { .engine = ENGINE_HERMES,
						 .keys = 2 * rig.workers * KEYS,
						 .workers = clients.workers };
	enum core_request request = rig.put ? CORE_PUT : CORE_GET;
	struct problem p;
	uint64_t rate = 0;

	for (uint16_t i = 0; i < clients.workers; i++) {
		rig.lane[i].worker = clients.worker = i;
		rig.lane[i].clients = core_clients_create(&clients);
		if (!rig.lane[i].clients)
			return bench_fail(0, "no memory for the clients");
	}
	if (core_nodes_start(&node, &rig.node, &p) < 0)
		return bench_fail(0, "%s", p.text);
	return take_turn(CORE_FILL, -1, &rate) &&
	       (rig.requests ? take_turn(request, -1, &rate) : measure(request));
}

static bool parse_option(int option, const char *text, void *settings)
{
	(void)settings;
	if (option == 'p')
		return bench_word("op", text, "get", "put", &rig.put);
	if (option == 'w')
		return bench_size("workers", text, 1, WORKERS_MAX, &rig.workers);
	return bench_size("requests", text, 1, UINT32_MAX, &rig.requests);
}

int bench_workers(int argc, char **argv)
{
	static const struct ctl_option options[] = {
		{ "op", "V", NULL, 'p' },
		{ "workers", "V", NULL, 'w' },
		{ "requests", "V", NULL, 'r' },
		{ "help", NULL, NULL, 'h' },
		{ 0 },
	};
	const struct bench_options o = { help, options, parse_option };

	if (bench_options_parse(argc, argv, &o, NULL) != BENCH_EXIT_OK || !assign_cores())
		return BENCH_EXIT_USAGE;
	bool ok = run();

	for (uint32_t i = 0; i < rig.workers; i++)
		core_clients_destroy(rig.lane[i].clients);
	core_nodes_stop(rig.node);
	return ok ? BENCH_EXIT_OK : BENCH_EXIT_FAILED;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/gateway/run.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "tests/gateway/clients.h"
#include "tests/gateway/faults.h"
#include "tests/gateway/gateways.h"
#include "tests/gateway/network.h"
#include "tests/gateway/nodes.h"
#include "tests/gateway/system.h"

#define HISTORIES   8u
#define RECOVERY_NS (10000 * RUN_MS)

struct plan plan;
struct totals totals;
bool run_is_traced;

static struct history histories[HISTORIES];

void run_trace(const char *format, ...)
{
	va_list arguments;

	if (!run_is_traced)
		return;
	printf("%9.3f ", (double)nodes_now_ns() / RUN_MS);
	va_start(arguments, format);
	vprintf(format, arguments);
	va_end(arguments);
	putchar('\n');
}

void run_violation(const char *format, ...)
{
	va_list arguments;

	fflush(stdout);
	fprintf(stderr, "seed %llu: VIOLATION: ", (unsigned long long)plan.seed);
	va_start(arguments, format);
	vfprintf(stderr, format, arguments);
	va_end(arguments);
	fprintf(stderr, "\nrepeat with: cairn-gateway-sim --seed %llu --trace\n",
		(unsigned long long)plan.seed);
	_Exit(1);
}

void must_failed(const char *expression, const char *file, int line)
{
	run_violation("assertion failed: %s (%s:%d)", expression, file, line);
}

static void plan_faults(struct rng *rng)
{
	plan.delay_ns = RNG_PICK(rng, 10000, 50000, 200000);
	plan.timeout_ms = 900;
	plan.disconnects = rng_below(rng, 4) == 0;
	plan.is_calm = rng_below(rng, 3) == 0;
	if (plan.is_calm)
		return;
	plan.timeout_ms = (uint32_t)RNG_PICK(rng, 15, 40, 40, 100, 900);
	plan.loss_ppm = (uint32_t)RNG_PICK(rng, 0, 2000, 20000);
	plan.crashes = rng_below(rng, 3) != 0;
	plan.partitions = rng_below(rng, 3) != 0;
	plan.pauses = rng_below(rng, 2);
	plan.slow_scripts = rng_below(rng, 8) == 0;
}

static void make_plan(uint64_t seed)
{
	struct rng rng = rng_make(seed, RUN_PLAN);

	plan = (struct plan) { .seed = seed, .raft = seed % 2 == 0 };
	plan.workers = (uint8_t)rng_range(&rng, 1, 2);
	plan.gateways = (uint8_t)rng_range(&rng, 1, RUN_NODES);
	plan.clients = (uint8_t)rng_range(&rng, 2, RUN_CLIENTS_MAX);
	plan.direct_reads = rng_below(&rng, 4) != 0;
	plan.keys = (uint8_t)rng_range(&rng, 2, OP_KEYS_MAX);
	plan.key_bytes = (uint32_t)RNG_PICK(&rng, 0, 0, 0, 0, 0, 0, 490, 600);
	plan.depth = (uint32_t)RNG_PICK(&rng, 1, 3, 6);
	plan.think_ns = RNG_PICK(&rng, 0, 300000, 2000000);
	plan.large = rng_below(&rng, 4) == 0;
	plan.ttls = rng_below(&rng, 2);
	plan.hashes = rng_below(&rng, 2);
	plan.scripts = rng_below(&rng, 2);
	plan.watches = rng_below(&rng, 4) != 0;
	plan_faults(&rng);
	plan.is_virtual = rng_below(&rng, 3) != 0;
}

static void trace_plan(void)
{
	run_trace(
		"seed %llu: engine=%s workers=%u gateways=%u clients=%u timeout_ms=%u "
		"direct_reads=%d key_bytes=%u delay_ns=%llu loss_ppm=%u slow_scripts=%d calm=%d "
		"virtual=%d",
		(unsigned long long)plan.seed, plan.raft ? "raft" : "hermes", plan.workers,
		plan.gateways, plan.clients, plan.timeout_ms, plan.direct_reads, plan.key_bytes,
		(unsigned long long)plan.delay_ns, plan.loss_ppm, plan.slow_scripts, plan.is_calm,
		plan.is_virtual);
}

static void step(void)
{
	network_step();
	nodes_step();
	gateways_step();
	clients_step();
}

/* Run until `pending` returns NULL. Otherwise it describes what has yet to happen. */
static void await(const char *code, const char *(*pending)(void))
{
	uint64_t end_ns = nodes_now_ns() + RECOVERY_NS;

	for (const char *what; (what = pending()); step())
		if (nodes_now_ns() > end_ns)
			run_violation("%s: %s", code, what);
}

void run_seed(uint64_t seed)
{
	make_plan(seed);
	system_begin();
	network_begin();
	nodes_begin();
	trace_plan();
	await("G-PROGRESS", nodes_unready);
	gateways_begin();
	await("G-PROGRESS", gateways_unready);

	faults_begin();
	clients_begin();
	for (uint32_t i = 0; i < HISTORIES; i++) {
		histories[i] = (struct history) { .number = i };
		for (clients_fill(&histories[i]); !clients_have_filled(); step())
			faults_step();
	}
	faults_end();
	await("G-PROGRESS", nodes_unready);
	for (uint32_t i = 0; i < HISTORIES; i++) {
		clients_inspect(&histories[i]);
		await("G-PROGRESS", clients_pending);
		history_check(&histories[i]);
	}

	clients_end();
	await("G-LEAK", gateways_leftover);
	await("G-LEAK", nodes_leftover);
	await("G-LEAK", gateways_leftover);
	run_trace("the seed passes");
	gateways_end();
	nodes_end();
	network_end();
	for (uint32_t i = 0; i < HISTORIES; i++)
		history_free(&histories[i]);
}

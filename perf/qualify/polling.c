/* SPDX-License-Identifier: Apache-2.0 */
/* Whether a polling worker delays the disk's completions (dataplane/port/disk_yield.h). */
#include "perf/qualify/polling.h"

#include <inttypes.h>
#include <sched.h>

#define STARVED_US 500u /* half of the shortest scheduler tick */
#define CORES_MAX  16u
#define FIX                                                                                    \
	"keep the disk's interrupts off the workers' cores (kernel arguments irqaffinity and " \
	"isolcpus=managed_irq), or choose other [cpu] cores"

static bool is_starved(uint64_t polling_us, uint64_t sleeping_us)
{
	return polling_us > 2 * sleeping_us + STARVED_US;
}

void polling_report(struct qualify *q, unsigned core, const uint64_t p50_us[QUALIFY_WAITS])
{
	uint64_t floor_us = p50_us[QUALIFY_SLEEP];

	if (is_starved(p50_us[QUALIFY_POLL], floor_us))
		qualify_add(q, "polling",
			    "polling on core %u starves the disk: a write takes %" PRIu64
			    " us instead of %" PRIu64 " us, and %" PRIu64
			    " us when the worker yields, as Cairn's does",
			    core, p50_us[QUALIFY_POLL], floor_us, p50_us[QUALIFY_YIELD]);
	else
		qualify_add(q, "polling",
			    "a write takes %" PRIu64 " us while core %u polls, and %" PRIu64
			    " us while it sleeps",
			    p50_us[QUALIFY_YIELD], core, floor_us);
	qualify_figure(q, "core", core);
	qualify_figure(q, "p50_us", p50_us[QUALIFY_YIELD]);
	qualify_figure(q, "unyielding_us", p50_us[QUALIFY_POLL]);
	qualify_figure(q, "floor_us", floor_us);
	if (is_starved(p50_us[QUALIFY_YIELD], floor_us))
		qualify_flag(q, QUALIFY_WARNING, "stop other workloads on that core; " FIX);
}

static void measure_core(struct qualify *q, unsigned core, double secs)
{
	uint64_t p50_us[QUALIFY_WAITS];
	cpu_set_t only;

	CPU_ZERO(&only);
	CPU_SET(core, &only);
	bool ok = sched_setaffinity(0, sizeof(only), &only) == 0;

	for (enum qualify_wait wait = 0; ok && wait < QUALIFY_WAITS; wait++) {
		struct qualify_times t = { 0 };

		ok = qualify_time_writes(q, wait, secs / (double)QUALIFY_WAITS, &t) == 0;
		p50_us[wait] = t.p50_us;
	}
	if (ok) {
		polling_report(q, core, p50_us);
		return;
	}
	qualify_add(q, "polling", "cannot time writes on core %u", core);
	qualify_flag(q, QUALIFY_SKIPPED, "follow the advice of the isolation and flush checks");
}

/* Polling on a running worker's core would disturb the node, so use the node's own timings. */
static void check_running_node(struct qualify *q)
{
	struct qualify_times t = qualify_stage(q, "durable");

	if (t.count < QUALIFY_SAMPLES_MIN) {
		qualify_add(q, "polling", "the node has timed too few writes");
		qualify_flag(q, QUALIFY_SKIPPED,
			     "repeat after clients have written, or with the node stopped");
		return;
	}
	qualify_add(q, "polling",
		    "the polling workers' writes take %" PRIu64 " us, and others %" PRIu64 " us",
		    t.p50_us, q->flush_us);
	qualify_figure(q, "p50_us", t.p50_us);
	qualify_figure(q, "floor_us", q->flush_us);
	if (is_starved(t.p50_us, q->flush_us))
		qualify_flag(q, QUALIFY_WARNING, "unless the disk is overloaded, " FIX);
}

void qualify_polling(struct qualify *q)
{
	const struct config_cores *pinned = &q->config->cpu_cores;
	cpu_set_t before, cores;

	if (pinned->count == 0 && q->config->cpu_idle != CONFIG_IDLE_SPIN)
		return;
	if (q->flush_us == 0 || q->scratch_elsewhere ||
	    sched_getaffinity(0, sizeof(before), &before) < 0) {
		qualify_add(q, "polling", "cannot time writes to the log's disk");
		qualify_flag(q, QUALIFY_SKIPPED, "pass --dir with a writable directory on it");
		return;
	}
	if (q->status) {
		check_running_node(q);
		return;
	}
	cores = before;
	if (pinned->count > 0)
		CPU_ZERO(&cores);
	for (uint32_t i = 0; i < pinned->count; i++)
		CPU_SET(pinned->core[i], &cores);
	uint32_t count = min_u32((uint32_t)CPU_COUNT(&cores), CORES_MAX);

	for (unsigned core = 0, done = 0; done < count; core++) {
		if (!CPU_ISSET(core, &cores))
			continue;
		measure_core(q, core, q->secs / count);
		done++;
	}
	(void)sched_setaffinity(0, sizeof(before), &before);
}

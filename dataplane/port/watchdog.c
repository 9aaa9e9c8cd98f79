/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/port/watchdog.h"

#define STEP_MAX_NS 100000000u

static uint32_t probes_due(struct watchdog *w)
{
	uint32_t probes;

	if (w->rejecting_ns > 0)
		return 1; /* keeps the verdict current when the node has nothing to send */
	if (w->silent_ns >= WATCHDOG_SILENCE_NS + (uint64_t)w->tests * WATCHDOG_RETEST_NS) {
		w->tests++;
		w->probes_left = WATCHDOG_TEST_PROBES;
	}
	probes = min_u32(w->probes_left, WATCHDOG_BURST_PROBES);
	w->probes_left -= probes;
	return probes;
}

uint32_t watchdog_tick(struct watchdog *w, const struct watchdog_sample *sample, uint64_t now_ns)
{
	uint64_t step_ns = min_u64(now_ns - w->tick_ns, STEP_MAX_NS);

	w->silent_ns += step_ns;
	if (!sample->link_up || sample->received != w->last.received)
		w->silent_ns = w->tests = w->probes_left = 0;
	if (!sample->link_up || sample->accepted != w->last.accepted)
		w->rejecting_ns = 0;
	else if (sample->rejected != w->last.rejected)
		w->rejecting_ns += step_ns;
	w->last = *sample;
	w->tick_ns = now_ns;
	return probes_due(w);
}

bool watchdog_stalled(const struct watchdog *w)
{
	return w->rejecting_ns >=
	       (w->silent_ns >= WATCHDOG_STALL_NS ? WATCHDOG_STALL_NS : WATCHDOG_PAUSE_NS);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/telemetry/loop.h"

static uint32_t elapsed_ns(uint64_t from_ns, uint64_t to_ns)
{
	return (uint32_t)min_u64(to_ns - min_u64(to_ns, from_ns), UINT32_MAX);
}

void loop_lap(struct loop_timer *t, enum loop_step step, uint64_t clock_ns)
{
	uint32_t step_ns = elapsed_ns(t->lap_ns, clock_ns);
	uint32_t iteration_ns = elapsed_ns(t->start_ns, clock_ns);

	t->lap_ns = clock_ns;
	t->current.step_ns[step] = max_u32(t->current.step_ns[step], step_ns);
	if (step_ns >= t->cause_ns) {
		t->cause_ns = step_ns;
		t->cause = step;
	}
	if (iteration_ns > t->current.iteration_ns) {
		t->current.iteration_ns = iteration_ns;
		t->current.cause = t->cause;
	}
}

struct loop_maxima loop_recent(struct loop_timer *t, uint64_t now_ns)
{
	struct loop_maxima recent = t->current;

	if (now_ns >= t->window_end_ns) {
		t->previous = t->current;
		t->current = (struct loop_maxima) { 0 };
		t->window_end_ns = now_ns + LOOP_WINDOW_NS;
	}
	loop_merge(&recent, &t->previous);
	return recent;
}

void loop_merge(struct loop_maxima *into, const struct loop_maxima *from)
{
	if (from->iteration_ns > into->iteration_ns) {
		into->iteration_ns = from->iteration_ns;
		into->cause = from->cause;
	}
	for (uint32_t i = 0; i < LOOP_STEPS; i++)
		into->step_ns[i] = max_u32(into->step_ns[i], from->step_ns[i]);
}

const char *loop_step_name(uint32_t step)
{
	static const char *const names[LOOP_STEPS] = {
		[LOOP_REQUESTS] = "requests",
		[LOOP_TIMERS] = "timers",
		[LOOP_TRANSMIT] = "transmit",
		[LOOP_LOG] = "log",
		[LOOP_HOUSEKEEPING] = "housekeeping",
		[LOOP_VERIFICATION] = "verification",
		[LOOP_SWEEP] = "sweep",
		[LOOP_COMPACTION] = "compaction",
		[LOOP_SCAN] = "scan",
		[LOOP_CATCH_UP] = "catch_up",
	};

	return step < LOOP_STEPS ? names[step] : "unknown";
}

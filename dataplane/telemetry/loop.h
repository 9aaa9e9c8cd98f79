/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Times the steps of a worker's poll iterations, and keeps the recent maxima. The worker reads the
 * clock only after a step that had work, so an idle iteration costs nothing.
 */
#ifndef CAIRN_DATAPLANE_TELEMETRY_LOOP_H
#define CAIRN_DATAPLANE_TELEMETRY_LOOP_H

#include "replication/core/base.h"

#define LOOP_WINDOW_NS 15000000000ull /* a maximum is reported for one to two windows */

/* These values index the stats file, so they must not change. */
enum loop_step {
	LOOP_REQUESTS, /* disk completions and received frames */
	LOOP_TIMERS,
	LOOP_TRANSMIT,
	LOOP_LOG,
	LOOP_HOUSEKEEPING,
	LOOP_VERIFICATION,
	LOOP_SWEEP,
	LOOP_COMPACTION,
	LOOP_SCAN,
	LOOP_CATCH_UP,
	LOOP_STEPS,
};

/* Times saturate at 4.3 s. */
struct loop_maxima {
	uint32_t iteration_ns;
	uint32_t cause; /* enum loop_step: the longest step of that iteration */
	uint32_t step_ns[LOOP_STEPS];
};

/* The initial state is all zeros. */
struct loop_timer {
	uint64_t start_ns, lap_ns; /* the start of the iteration and of its current step */
	uint32_t cause_ns, cause;  /* its longest step so far */
	uint64_t window_end_ns;
	struct loop_maxima current, previous;
};

static inline void loop_start(struct loop_timer *t, uint64_t clock_ns)
{
	t->start_ns = t->lap_ns = clock_ns;
	t->cause_ns = 0;
}

/* Attributes the time since loop_start or the previous lap to `step`. */
void loop_lap(struct loop_timer *t, enum loop_step step, uint64_t clock_ns);

/* Returns the recent maxima. Call it regularly; now_ns need not come from the laps' clock. */
struct loop_maxima loop_recent(struct loop_timer *t, uint64_t now_ns);

void loop_merge(struct loop_maxima *into, const struct loop_maxima *from);

/* Accepts any value, because another release may have written the stats file. */
const char *loop_step_name(uint32_t step);

#endif

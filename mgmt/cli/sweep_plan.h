/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Chooses the rates of a sweep. The rate grows by a fixed factor until two successive rates
 * saturate the cluster, so that one brief stall does not end the sweep. Two more steps then bisect
 * the gap above the highest sustained rate.
 */
#ifndef CAIRN_MGMT_CLI_SWEEP_PLAN_H
#define CAIRN_MGMT_CLI_SWEEP_PLAN_H

#include "replication/core/base.h"

/* Set the first three fields, and zero the rest. */
struct sweep_plan {
	double rate; /* of the next step; 0 when the sweep is complete */
	double rate_max, factor;
	double sustained; /* the highest sustained rate, or 0 */
	double saturated; /* the lowest saturated rate above that, or 0 */
	uint32_t bisections;
};

/* Records the outcome at p->rate, and advances p->rate. */
void sweep_plan_advance(struct sweep_plan *p, bool saturated);

struct sweep_step {
	uint64_t due;	    /* operations scheduled during the measurement */
	uint64_t failed;    /* those of them that failed or were never sent */
	uint64_t completed; /* successful operations that ended during the measurement */
	double p99_ms;
};

/* Returns "errors", "backlog" or "latency", or NULL if the rate was sustained. 0 is no limit. */
const char *sweep_plan_saturation(const struct sweep_step *step, double max_p99_ms);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sim_coverage.h: which switches (plan_switches.h) occurred together. A switch has occurred in a
 * seed if it was on and its evidence counter shows that it had an effect.
 */
#ifndef CAIRN_TESTS_SIM_SIM_COVERAGE_H
#define CAIRN_TESTS_SIM_SIM_COVERAGE_H

#include "tests/sim/plan_switches.h"

struct sim_totals;

struct sim_coverage {
	uint64_t seeds[PLAN_SWITCHES_MAX][PLAN_SWITCHES_MAX]; /* [a][b] with a <= b */
};

/* Count one seed, given its switches and its own totals. */
void sim_coverage_count(struct sim_coverage *c, uint64_t switches, const struct sim_totals *totals);
void sim_coverage_add(struct sim_coverage *sum, const struct sim_coverage *more);

/* Print the seeds of each switch, the number of pairs that occurred and the rarest of them. */
void sim_coverage_print(const struct sim_coverage *c, FILE *out);

/* Test whether every pair occurred. Reports the gaps on stderr. */
bool sim_coverage_complete(const struct sim_coverage *c);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* report.h: the summary of a run of cairn-sim, and its verdict. */
#ifndef CAIRN_TESTS_SIM_REPORT_H
#define CAIRN_TESTS_SIM_REPORT_H

#include "tests/sim/options.h"
#include "tests/sim/sim.h"
#include "tests/sim/sim_coverage.h"

struct report {
	struct sim_totals totals;
	struct sim_coverage coverage;
};

/* Add the totals of one seed, or everything that another process has counted. */
void report_add_seed(struct report *r, uint64_t switches, const struct sim_totals *totals);
void report_add(struct report *sum, const struct report *more);

void report_print(const struct report *r, const struct options *o, uint64_t cpu_ms);

/* Test whether the run covered all that it had to. Reports the gaps on stderr. */
bool report_is_complete(const struct report *r, const struct options *o);

#endif

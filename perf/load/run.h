/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The steps that `cairn-bench run` and `cairn-bench sweep` share. Each function prints its errors
 * and returns an exit code.
 */
#ifndef CAIRN_PERF_RUN_H
#define CAIRN_PERF_RUN_H

#include <time.h>

#include "perf/load/report.h"
#include "perf/load/run_options.h"

struct run {
	struct run_settings settings;
	struct target target;
	struct port port;
	struct load *load;
	time_t started;
};

/* Creates the load that r->settings describes. After success, the caller must call run_close. */
int run_open(struct run *r);

/* Starts a new history at another open-loop rate. */
int run_set_rate(struct run *r, double rate);

/* Checks the history and fills the report. A violation is not an error until run_verdict. */
int run_check(const struct run *r, const struct load_result *result, struct report *report);
int run_verdict(const struct report *report);

/* Deletes the keys if requested, and frees the load. Returns exit_code unless the deletion fails.
 */
int run_close(struct run *r, int exit_code);

#endif

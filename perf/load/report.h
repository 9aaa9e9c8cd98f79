/* SPDX-License-Identifier: Apache-2.0 */
/*
 * report.h: what a load measured, for people and for programs.
 */
#ifndef CAIRN_PERF_REPORT_H
#define CAIRN_PERF_REPORT_H

#include <jansson.h>

#include "perf/load/load.h"

struct report {
	const struct load_config *load;
	const struct load_result *result;
	const char *transport;
	struct check_result check;
	uint64_t checked;  /* operations judged */
	double check_secs; /* how long judging took */
};

/* report_kind_name: "get", "put", "del", "cas", "incr". */
const char *report_kind_name(enum check_kind kind);

void report_table(const struct report *r);

/* Returns the measurements as a new object with the schema cairn.bench/1. */
json_t *report_json(const struct report *r);

/* Returns the number of operations that failed or could not be sent. */
uint64_t report_failed(const struct load_result *result);

/* report_history: every operation, one a line, to a file. 0 or a negative errno, printed. */
int report_history(const struct load *l, const char *path);

#endif

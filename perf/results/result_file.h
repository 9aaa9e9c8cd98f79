/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The JSON results of `cairn-bench run` and `cairn-bench sweep` as files. Functions that return an
 * int print their errors and return an exit code.
 */
#ifndef CAIRN_PERF_RESULT_FILE_H
#define CAIRN_PERF_RESULT_FILE_H

#include "perf/results/result_chart.h"

#define RESULT_SCHEMA_RUN   "cairn.bench/1"
#define RESULT_SCHEMA_SWEEP "cairn.bench-sweep/1"

/* Checks, before a measurement, that files can be created under this name. */
int result_file_check(const char *name);

/* Writes NAME.json and NAME.svg. Each replaces an existing file only once it is complete. */
int result_file_save(const char *name, const json_t *result);

/* Writes one chart of 1 to RESULT_CHART_MAX results, in the same way. */
int result_file_save_chart(const char *path, const struct result *results, size_t count);

/* Loads a file. After success, the caller owns a reference to ret_result->json. */
int result_file_load(const char *path, struct result *ret_result);

void result_file_print(const json_t *result);

#endif

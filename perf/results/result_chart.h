/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Charts of benchmark results. A result may come from a file or from an earlier release, so any
 * field may be missing or have the wrong type.
 */
#ifndef CAIRN_PERF_RESULT_CHART_H
#define CAIRN_PERF_RESULT_CHART_H

#include <jansson.h>

#include "mgmt/cli/chart.h"

#define RESULT_CHART_MAX  CHART_COLOURS
#define RESULT_TEXT_BYTES 320u

struct result {
	json_t *json;
	char label[128];
};

/*
 * Writes one SVG image for 1 to RESULT_CHART_MAX results. If all are runs with a time series, it
 * shows those series and the latency histograms. Otherwise it shows latency against throughput.
 * Returns false if memory runs out.
 */
bool result_chart_write(FILE *out, const struct result *results, size_t count);

/* Summarises the workload and the cluster in one line. */
void result_describe(const json_t *result, char out[RESULT_TEXT_BYTES]);

/* Returns a numeric field, or NAN if there is none. */
double result_number(const json_t *object, const char *name);

/* Returns the operations completed per second in a run or in a step of a sweep. */
double result_throughput(const json_t *step);

#endif

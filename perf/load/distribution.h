/* SPDX-License-Identifier: Apache-2.0 */
/* A latency histogram in buckets with round limits, from the first occupied bucket to the last. */
#ifndef CAIRN_PERF_DISTRIBUTION_H
#define CAIRN_PERF_DISTRIBUTION_H

#include <jansson.h>

#include "perf/load/histogram.h"

/* Returns a new array of { "le_us", "count" }, with ten buckets per decade. Not cumulative. */
json_t *distribution_json(const struct histogram *h);

/* Prints a bar chart with three buckets per decade, or nothing if the histogram is empty. */
void distribution_print(const struct histogram *h);

#endif

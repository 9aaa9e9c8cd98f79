/* SPDX-License-Identifier: Apache-2.0 */
/* Throughput and latency for each interval of a run. Times are relative to the start of the run. */
#ifndef CAIRN_PERF_SERIES_H
#define CAIRN_PERF_SERIES_H

#include <jansson.h>

#include "replication/core/base.h"

#define SERIES_POINTS_MAX 100000u

struct series;

/* Returns NULL if memory runs out. */
struct series *series_create(uint64_t interval_ns, uint64_t duration_ns);
void series_destroy(struct series *s);

/* Records an operation that ended at at_ns, within the duration. A late call counts in the current
 * interval. */
void series_record(struct series *s, uint64_t at_ns, uint64_t latency_ns, bool succeeded);

/* Ends the series, possibly before its planned duration. Call this before the functions below. */
void series_finish(struct series *s, uint64_t duration_ns);

/* Returns a new array. An interval without a successful operation has null latencies. */
json_t *series_json(const struct series *s);

/* Prints a table, unless there is only one interval. */
void series_print(const struct series *s);

#endif

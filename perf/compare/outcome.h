/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Helpers for the load generators of `./quickstart compare`. Each prints one JSON object with the
 * request count, the latencies, and the start and end of the measurement interval.
 */
#ifndef CAIRN_PERF_OUTCOME_H
#define CAIRN_PERF_OUTCOME_H

#include "perf/load/histogram.h"

/* Reads CLOCK_MONOTONIC_RAW, the clock that compare.py uses too. */
uint64_t outcome_clock_ns(void);

/* Prints the result for the requests completed between begin_ns and end_ns. */
void outcome_print(const struct histogram *latency, uint64_t begin_ns, uint64_t end_ns);

/* Likewise, with further numbers. `figures` holds the members of a JSON object. */
void outcome_print_figures(const struct histogram *latency, uint64_t begin_ns, uint64_t end_ns,
			   const char *figures);

/* Prints an error to stderr and exits with status 1. */
__attribute__((format(printf, 1, 2))) _Noreturn void outcome_fail(const char *format, ...);

/* Parses a number in min..max, or exits with an error. */
double outcome_number(const char *text, double min, double max);

#endif

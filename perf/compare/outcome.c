/* SPDX-License-Identifier: Apache-2.0 */
#include "perf/compare/outcome.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "mgmt/os/clock.h"
#include "replication/core/time_units.h"

uint64_t outcome_clock_ns(void)
{
	return clock_read_ns(CLOCK_MONOTONIC_RAW);
}

void outcome_print(const struct histogram *latency, uint64_t begin_ns, uint64_t end_ns)
{
	outcome_print_figures(latency, begin_ns, end_ns, "");
}

void outcome_print_figures(const struct histogram *latency, uint64_t begin_ns, uint64_t end_ns,
			   const char *figures)
{
	printf("{\"requests\": %" PRIu64
	       ", \"p50_us\": %.2f, \"p99_us\": %.2f, \"begin_ns\": %" PRIu64
	       ", \"end_ns\": %" PRIu64 ", \"figures\": {%s}}\n",
	       latency->count, (double)histogram_percentile(latency, 50) / NSEC_PER_USEC,
	       (double)histogram_percentile(latency, 99) / NSEC_PER_USEC, begin_ns, end_ns,
	       figures);
	fflush(stdout);
}

_Noreturn void outcome_fail(const char *format, ...)
{
	va_list args;

	va_start(args, format);
	vfprintf(stderr, format, args);
	va_end(args);
	fputc('\n', stderr);
	exit(1);
}

double outcome_number(const char *text, double min, double max)
{
	char *end;
	double value = strtod(text, &end);

	if (end == text || *end || !(value >= min && value <= max))
		outcome_fail("'%s': expected a number from %g to %g", text, min, max);
	return value;
}

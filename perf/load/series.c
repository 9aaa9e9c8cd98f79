/* SPDX-License-Identifier: Apache-2.0 */
#include "perf/load/series.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "perf/load/histogram.h"
#include "replication/core/time_units.h"

struct series_point {
	uint64_t count, failed;
	uint64_t p50_ns, p99_ns, max_ns;
};

struct series {
	uint64_t interval_ns, duration_ns;
	uint64_t current; /* the point whose latencies are in the histogram */
	struct histogram histogram;
	struct series_point point[];
};

struct series *series_create(uint64_t interval_ns, uint64_t duration_ns)
{
	struct series *s =
		calloc(1, sizeof(*s) + (duration_ns / interval_ns + 1) * sizeof(s->point[0]));

	if (!s)
		return NULL;
	s->interval_ns = interval_ns;
	s->duration_ns = duration_ns;
	histogram_init(&s->histogram);
	return s;
}

void series_destroy(struct series *s)
{
	free(s);
}

static void close_point(struct series *s)
{
	struct series_point *p = &s->point[s->current];

	p->count = s->histogram.count;
	p->p50_ns = histogram_percentile(&s->histogram, 50);
	p->p99_ns = histogram_percentile(&s->histogram, 99);
	p->max_ns = s->histogram.max_ns;
	histogram_init(&s->histogram);
}

void series_record(struct series *s, uint64_t at_ns, uint64_t latency_ns, bool succeeded)
{
	must(at_ns <= s->duration_ns);
	if (at_ns >= (s->current + 1) * s->interval_ns) {
		close_point(s);
		s->current = at_ns / s->interval_ns;
	}
	if (succeeded)
		histogram_record(&s->histogram, latency_ns);
	else
		s->point[s->current].failed++;
}

void series_finish(struct series *s, uint64_t duration_ns)
{
	close_point(s);
	s->duration_ns = min_u64(s->duration_ns, duration_ns);
}

/* A remainder below 1% of an interval, such as a rounding error, is too short to give a rate. */
static uint64_t point_count(const struct series *s)
{
	uint64_t count = (s->duration_ns + s->interval_ns / 100 * 99) / s->interval_ns;

	return count == 0 && s->duration_ns > 0 ? 1 : count;
}

static double end_secs(const struct series *s, uint64_t index)
{
	return (double)min_u64((index + 1) * s->interval_ns, s->duration_ns) / NSEC_PER_SEC;
}

static double rate(const struct series *s, uint64_t index)
{
	uint64_t length_ns = min_u64(s->interval_ns, s->duration_ns - index * s->interval_ns);

	return (double)s->point[index].count * NSEC_PER_SEC / (double)length_ns;
}

static json_t *latency_json(const struct series_point *p, uint64_t latency_ns)
{
	return p->count > 0 ? json_real((double)latency_ns / NSEC_PER_USEC) : json_null();
}

json_t *series_json(const struct series *s)
{
	json_t *points = json_array();

	for (uint64_t i = 0; i < point_count(s); i++) {
		const struct series_point *p = &s->point[i];

		json_array_append_new(points,
				      json_pack("{s:f, s:I, s:I, s:f, s:o, s:o, s:o}", "end_s",
						end_secs(s, i), "count", (json_int_t)p->count,
						"failed", (json_int_t)p->failed, "ops_s",
						rate(s, i), "p50_us", latency_json(p, p->p50_ns),
						"p99_us", latency_json(p, p->p99_ns), "max_us",
						latency_json(p, p->max_ns)));
	}
	return points;
}

void series_print(const struct series *s)
{
	if (point_count(s) < 2)
		return;
	printf("%8s %10s %10s %10s %10s %8s\n", "until s", "ops/s", "p50 us", "p99 us", "max us",
	       "failed");
	for (uint64_t i = 0; i < point_count(s); i++) {
		const struct series_point *p = &s->point[i];

		printf("%8.2f %10.0f", end_secs(s, i), rate(s, i));
		if (p->count > 0)
			printf(" %10.1f %10.1f %10.1f", (double)p->p50_ns / NSEC_PER_USEC,
			       (double)p->p99_ns / NSEC_PER_USEC,
			       (double)p->max_ns / NSEC_PER_USEC);
		else
			printf(" %10s %10s %10s", "-", "-", "-");
		printf(" %8" PRIu64 "\n", p->failed);
	}
	putchar('\n');
}

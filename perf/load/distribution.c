/* SPDX-License-Identifier: Apache-2.0 */
#include "perf/load/distribution.h"

#include <inttypes.h>
#include <stdio.h>

#include "dataplane/telemetry/buckets.h"
#include "replication/core/time_units.h"

#define BAR "########################################"

/* The limits within the first decade. */
static const uint64_t fine_ns[] = { 1000, 1250, 1600, 2000, 2500, 3200, 4000, 5000, 6300, 8000 };
static const uint64_t coarse_ns[] = { 1000, 2000, 5000 };

struct bucket {
	uint64_t limit_ns, count;
};

/* Ten decades reach beyond the range of a histogram. */
#define BUCKETS_MAX (10 * ARRAY_LEN(fine_ns))

static size_t regroup(const struct histogram *h, const uint64_t *limits_ns, size_t per_decade,
		      struct bucket out[BUCKETS_MAX])
{
	uint64_t scale = 1, seen = 0;
	uint32_t source = 0;
	size_t count = 0;

	for (size_t i = 0; seen < h->count && i < BUCKETS_MAX; i++) {
		struct bucket b = { limits_ns[i % per_decade] * scale, 0 };

		while (source < HISTOGRAM_BUCKETS &&
		       buckets_last(source, HISTOGRAM_SUB_BITS) <= b.limit_ns)
			b.count += h->bucket[source++];
		seen += b.count;
		if (seen > 0)
			out[count++] = b;
		if (i % per_decade == per_decade - 1)
			scale *= 10;
	}
	return count;
}

json_t *distribution_json(const struct histogram *h)
{
	struct bucket buckets[BUCKETS_MAX];
	size_t count = regroup(h, fine_ns, ARRAY_LEN(fine_ns), buckets);
	json_t *array = json_array();

	for (size_t i = 0; i < count; i++)
		json_array_append_new(array, json_pack("{s:f, s:I}", "le_us",
						       (double)buckets[i].limit_ns / NSEC_PER_USEC,
						       "count", (json_int_t)buckets[i].count));
	return array;
}

void distribution_print(const struct histogram *h)
{
	struct bucket buckets[BUCKETS_MAX];
	size_t count = regroup(h, coarse_ns, ARRAY_LEN(coarse_ns), buckets);
	uint64_t seen = 0, largest = 1;

	if (count == 0)
		return;
	for (size_t i = 0; i < count; i++)
		largest = max_u64(largest, buckets[i].count);
	printf("\n%10s %10s %11s\n", "up to us", "count", "cumulative");
	for (size_t i = 0; i < count; i++) {
		int width = (int)((buckets[i].count * strlen(BAR) + largest - 1) / largest);

		seen += buckets[i].count;
		printf("%10" PRIu64 " %10" PRIu64 " %10.3f%%%s%.*s\n",
		       buckets[i].limit_ns / NSEC_PER_USEC, buckets[i].count,
		       100 * (double)seen / (double)h->count, width ? "  " : "", width, BAR);
	}
	putchar('\n');
}

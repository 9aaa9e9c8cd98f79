/* SPDX-License-Identifier: Apache-2.0 */
#include "perf/load/zipf.h"

#include <math.h>

struct zipf zipf_make(uint64_t count, double skew)
{
	struct zipf z = { .count = count, .skew = skew, .first_two = 1 };
	double total = 0;

	if (skew <= 0)
		return z;
	for (uint64_t rank = count; rank > 0; rank--)
		total += pow((double)rank, -skew);
	z.first = 1 / total;
	if (count > 2) {
		z.first_two = (1 + pow(2, -skew)) / total;
		z.slope = (1 - pow(2 / (double)count, 1 - skew)) / (1 - z.first_two);
	}
	return z;
}

uint64_t zipf_rank(const struct zipf *z, uint64_t random)
{
	double fraction = (double)(random >> 11) * 0x1p-53;
	uint64_t rank;

	if (z->skew <= 0)
		return random % z->count;
	if (fraction < z->first_two)
		return fraction >= z->first;
	rank = (uint64_t)((double)z->count * pow(1 - z->slope * (1 - fraction), 1 / (1 - z->skew)));
	return rank < z->count ? rank : z->count - 1;
}

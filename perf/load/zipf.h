/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Draws ranks from a Zipf distribution, in which rank r has a probability proportional to
 * 1 / (r + 1)^skew. This is the approximation that YCSB uses, from Gray et al., "Quickly Generating
 * Billion-Record Synthetic Databases" (SIGMOD 1994). It is exact for the first two ranks.
 */
#ifndef CAIRN_PERF_ZIPF_H
#define CAIRN_PERF_ZIPF_H

#include <stdint.h>

#define ZIPF_YCSB 0.99
#define ZIPF_MAX  0.999

struct zipf {
	uint64_t count;
	double skew;
	double first, first_two; /* cumulative probabilities of ranks 0 and 1 */
	double slope;
};

/* Requires count >= 1 and skew in 0..ZIPF_MAX, where 0 is uniform. Takes time linear in count. */
struct zipf zipf_make(uint64_t count, double skew);

/* Maps 64 uniformly random bits to a rank below count. */
uint64_t zipf_rank(const struct zipf *z, uint64_t random);

#endif

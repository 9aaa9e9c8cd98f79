/* SPDX-License-Identifier: Apache-2.0 */
/*
 * buckets.h: the buckets of a histogram that is exact for small values and has the same relative
 * width for all others: below 2 << sub_bits each value has one of its own, and every further power
 * of two has 1 << sub_bits of them.
 */
#ifndef CAIRN_DATAPLANE_WATCH_BUCKETS_H
#define CAIRN_DATAPLANE_WATCH_BUCKETS_H

#include "replication/core/base.h"

/* buckets_of: the bucket of a value. */
static inline uint32_t buckets_of(uint64_t value, uint32_t sub_bits)
{
	uint32_t shift;

	if (value < 2ull << sub_bits)
		return (uint32_t)value;
	shift = 63 - (uint32_t)__builtin_clzll(value) - sub_bits;
	return (shift << sub_bits) + (uint32_t)(value >> shift);
}

/* buckets_last: the largest value of a bucket. */
static inline uint64_t buckets_last(uint32_t bucket, uint32_t sub_bits)
{
	uint32_t shift;

	if (bucket < 2u << sub_bits)
		return bucket;
	shift = (bucket >> sub_bits) - 1;
	return ((uint64_t)(bucket - (shift << sub_bits) + 1) << shift) - 1;
}

#endif

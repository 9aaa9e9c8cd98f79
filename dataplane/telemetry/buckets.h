/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Log-linear histogram buckets. Each value below 2 << sub_bits has its own bucket, and each further
 * power of two is divided into 1 << sub_bits buckets.
 */
#ifndef CAIRN_DATAPLANE_WATCH_BUCKETS_H
#define CAIRN_DATAPLANE_WATCH_BUCKETS_H

#include "replication/core/base.h"

/* Returns the bucket that contains the value. */
static inline uint32_t buckets_of(uint64_t value, uint32_t sub_bits)
{
	uint32_t shift;

	if (value < 2ull << sub_bits)
		return (uint32_t)value;
	shift = 63 - (uint32_t)__builtin_clzll(value) - sub_bits;
	return (shift << sub_bits) + (uint32_t)(value >> shift);
}

/* Returns the largest value in the bucket. */
static inline uint64_t buckets_last(uint32_t bucket, uint32_t sub_bits)
{
	uint32_t shift;

	if (bucket < 2u << sub_bits)
		return bucket;
	shift = (bucket >> sub_bits) - 1;
	return ((uint64_t)(bucket - (shift << sub_bits) + 1) << shift) - 1;
}

#endif

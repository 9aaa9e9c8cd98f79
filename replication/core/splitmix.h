/* SPDX-License-Identifier: Apache-2.0 */
/* splitmix64 (public domain, S. Vigna). It is predictable, so it must not produce secrets. */
#ifndef CAIRN_REPLICATION_CORE_SPLITMIX_H
#define CAIRN_REPLICATION_CORE_SPLITMIX_H

#include <stdint.h>

#define SPLITMIX_STEP 0x9e3779b97f4a7c15ull

/* A bijection in which every input bit affects every output bit. */
static inline uint64_t splitmix(uint64_t z)
{
	z = (z ^ z >> 30) * 0xbf58476d1ce4e5b9ull;
	z = (z ^ z >> 27) * 0x94d049bb133111ebull;
	return z ^ z >> 31;
}

/* Returns the next number of a sequence. Any value is a valid seed for *state. */
static inline uint64_t splitmix_next(uint64_t *state)
{
	return splitmix(*state += SPLITMIX_STEP);
}

#endif

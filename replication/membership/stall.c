/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/membership/stall.h"

#include "replication/core/time_units.h"

#define SHARE_UNIT   1024u
#define HALF_LIFE_NS (60 * NSEC_PER_SEC)
#define UNIT_NS	     NSEC_PER_MSEC /* the longest stall is encoded as a power of two of this unit */
#define NIBBLE_MAX   15u
#define LONGEST_NS   NSEC_PER_SEC /* longer stalls are outages and do not predict another */

void stall_sample(struct stall *s, uint64_t now_ns, uint64_t stalled_ns, uint64_t window_ns)
{
	uint64_t elapsed_ns = now_ns - min_u64(s->sampled_ns, now_ns);

	if (s->sampled_ns == 0)
		elapsed_ns = stalled_ns = 0;
	s->sampled_ns = now_ns;
	if (now_ns - s->halved_ns >= HALF_LIFE_NS) {
		s->longest_ns /= 2;
		s->halved_ns = now_ns;
	}
	s->longest_ns = max_u64(s->longest_ns, min_u64(stalled_ns, LONGEST_NS));
	/* An exponential moving average, which needs no history. */
	s->share =
		(uint32_t)((s->share * window_ns + SHARE_UNIT * min_u64(stalled_ns, elapsed_ns)) /
			   (window_ns + elapsed_ns));
}

static uint32_t log2_of(uint64_t ns)
{
	uint64_t units = ns / UNIT_NS;

	return units == 0 ? 0 : 64u - (uint32_t)__builtin_clzll(units);
}

uint8_t stall_encode(const struct stall *s)
{
	uint32_t share = min_u32(s->share * (NIBBLE_MAX + 1) / SHARE_UNIT, NIBBLE_MAX);

	return (uint8_t)(min_u32(log2_of(s->longest_ns), NIBBLE_MAX) << 4 | share);
}

uint32_t stall_share(uint8_t byte)
{
	return byte & NIBBLE_MAX;
}

uint8_t stall_worst(uint8_t a, uint8_t b)
{
	uint32_t longest = max_u32(a >> 4, b >> 4);

	return (uint8_t)(longest << 4 | max_u32(stall_share(a), stall_share(b)));
}

uint64_t stall_longest_ns(uint8_t byte)
{
	return byte >> 4 == 0 ? 0 : (uint64_t)UNIT_NS << (byte >> 4);
}

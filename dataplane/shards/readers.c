/* SPDX-License-Identifier: Apache-2.0 */
/* Publishes each shard's read lease to the processes that read the store (store_reader.h). */
#include "dataplane/shards/shards.h"
#include "replication/replica_inspect.h"

#define RESAMPLE_NS 10000000u

/*
 * Converts a time to the readers' clock, rounding down. That clock is read first, so a pause
 * between the readings only shortens the lease.
 */
static uint64_t reader_time_ns(struct shards *s, uint64_t end_ns)
{
	const struct base *b = s->base;
	uint64_t left_ns;

	if (s->reader_clock.reader_ns == 0 || b->now_ns > s->reader_clock.lease_ns + RESAMPLE_NS) {
		s->reader_clock.reader_ns = b->config.reader_ns(b->config.clock_context);
		s->reader_clock.lease_ns = base_clock_ns(b);
	}
	if (end_ns <= s->reader_clock.lease_ns)
		return 0;
	left_ns = min_u64(end_ns - s->reader_clock.lease_ns, UINT64_MAX / 2);
	return s->reader_clock.reader_ns + left_ns / 8 * 7;
}

void readers_update(struct shards *s, uint16_t shard)
{
	uint64_t end_ns;

	if (!s->base->config.reader_ns)
		return;
	end_ns = s->base->apart ? 0 : replica_local_reads_end_ns(s->base->replica[shard]);
	store_allow_readers(s->store, shard, reader_time_ns(s, end_ns));
}

void readers_update_all(struct shards *s)
{
	for (uint16_t i = 0; s->base->config.reader_ns && i < s->base->shard_count; i++)
		readers_update(s, s->base->shard[i]);
}

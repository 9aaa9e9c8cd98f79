/* SPDX-License-Identifier: Apache-2.0 */
/* Links new entries into the ordered index: when the worker is idle, or when a request needs it. */
#include "dataplane/log/integrity.h"
#include "dataplane/shards/shards.h"
#include "replication/replica_storage.h"

#define IDLE_LINKS 4u		/* about 4 us if every path misses the cache */
#define RETRY_NS   100000000ull /* longer than a client's pause after BUSY */

void scan_index_check(const struct shards *s)
{
	if (s->scans.order->damage)
		integrity_fail_at(s->log, s->scans.order->damage);
}

/* Returns how many entries have joined the backlog since the last linking. */
static uint32_t growth_of(const struct scans *scans)
{
	uint32_t backlog = scans->order->backlog;

	return backlog - min_u32(backlog, scans->backlog);
}

/* While a request waits, the backlog must shrink however fast clients create keys. */
static void link_entries(struct shards *s, uint32_t max)
{
	struct scans *scans = &s->scans;

	if (s->base->config.scan_keys != 0)
		max = min_u32(max, s->base->config.scan_keys);
	if (s->base->now_ns < scans->wanted_ns)
		max += growth_of(scans);
	key_order_link(scans->order, max);
	scan_index_check(s);
	scans->backlog = scans->order->backlog;
	if (scans->backlog == 0) {
		scans->drains++;
		scans->wanted_ns = scans->retry_ns;
	}
}

bool scan_index_await(struct shards *s, const struct scan_request *q)
{
	if (s->scans.drains < q->drains)
		link_entries(s, KEY_ORDER_BATCH);
	if (s->scans.drains >= q->drains)
		return true;
	s->scans.wanted_ns = max_u64(s->scans.wanted_ns, q->respond_ns);
	return false;
}

void scan_index_missed(struct shards *s)
{
	s->scans.wanted_ns = s->scans.retry_ns = s->base->now_ns + RETRY_NS;
}

/* Indexing waits until the node has joined, so that it does not prolong a restart. */
static bool has_joined(const struct shards *s)
{
	return !s->base->apart && s->base->shard_count != 0 &&
	       replica_serves_ranges(s->base->own[0]);
}

void scan_index_poll(struct shards *s, bool idle)
{
	if (s->base->now_ns < s->scans.wanted_ns || (idle && has_joined(s)))
		link_entries(s, IDLE_LINKS);
}

bool scan_index_is_due(const struct shards *s)
{
	return s->scans.order->backlog > SCAN_BACKLOG_ASLEEP && has_joined(s);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Links new entries into the ordered index: when the worker is idle, or when a request needs it. */
#include "dataplane/log/integrity.h"
#include "dataplane/shards/shards.h"
#include "replication/core/hidden.h"
#include "replication/core/time_units.h"
#include "replication/replica_storage.h"

#define IDLE_LINKS 4u			/* about 4 us if every path misses the cache */
#define RETRY_NS   100000000ull		/* longer than a client's pause after BUSY */
#define QUIET_NS   (10 * NSEC_PER_MSEC) /* without a new key, after which linking is urgent */
#define SHORT_MS   10000		/* a key with less time to live is deferred */
#define EAGER_NS   600000000000ull	/* unless a request has needed such keys this recently */
#define RECALL_NS  300000000000ull	/* limits the deferral of keys whose TTL was extended */

void scan_index_check(const struct shards *s)
{
	if (s->scans.order->damage)
		integrity_fail_at(s->log, s->scans.order->damage);
}

uint32_t scan_index_backlog(const struct shards *s)
{
	const struct key_order *o = s->scans.order;

	return o->backlog + (s->base->now_ns >= s->scans.recall_ns ? o->deferred : 0);
}

/* Nodes list hidden keys regularly, so those are never deferred. */
static bool is_short_lived(const void *context, uint16_t shard, const struct entry *e)
{
	const struct base *b = context;

	if (!(e->flags & (ENTRY_META | ENTRY_EXPIRED)) ||
	    hidden_prefix_bytes(e->blob, e->key_bytes) != 0)
		return false;
	return (e->flags & ENTRY_EXPIRED) ||
	       replica_left_ms(b->replica[shard], value_of_entry(e), b->now_ns) < SHORT_MS;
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
	if (growth_of(scans) != 0)
		scans->grown_ns = s->base->now_ns;
	if (s->base->now_ns < scans->wanted_ns)
		max += growth_of(scans);
	if (scans->order->deferred == 0)
		scans->recall_ns = s->base->now_ns + RECALL_NS;
	if (s->base->now_ns < scans->eager_ns || s->base->now_ns >= scans->recall_ns)
		key_order_link(scans->order, max);
	else
		key_order_sift(scans->order, max, is_short_lived, s->base);
	scan_index_check(s);
	scans->backlog = scans->order->backlog;
	scans->drains += scans->backlog == 0;
	if (scan_index_backlog(s) == 0)
		scans->wanted_ns = scans->retry_ns;
}

bool scan_index_await(struct shards *s, struct scan_request *q)
{
	const struct range_bound *bound = q->range.reverse ? &q->range.high : &q->range.low;

	if (q->drains == 0)
		return true;
	link_entries(s, KEY_ORDER_BATCH);
	if (key_order_may_defer(s->scans.order, bound->key, q->range.prefix_bytes)) {
		s->scans.eager_ns = s->base->now_ns + EAGER_NS;
		s->scans.recall_ns = 0;
	} else if (s->scans.drains >= q->drains) {
		q->drains = 0;
		return true;
	}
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

bool scan_index_poll(struct shards *s, bool idle)
{
	const bool is_wanted = s->base->now_ns < s->scans.wanted_ns;

	if (!is_wanted && !(idle && has_joined(s)))
		return false;
	link_entries(s, IDLE_LINKS);
	return is_wanted || s->base->now_ns >= s->scans.grown_ns + QUIET_NS;
}

bool scan_index_is_due(const struct shards *s)
{
	return scan_index_backlog(s) > SCAN_BACKLOG_ASLEEP && has_joined(s);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/space/quota.h"

#include "dataplane/shards/shards.h"
#include "replication/replica.h"
#include "replication/replica_inspect.h"

/* Tombstones and updates in flight can take the usage slightly above a node's capacity. */
#define EXCESS_SHARE 8u

/* ---- capacities ------------------------------------------------------------------------------ */

static uint32_t segment_bytes_of(const struct quota_worker *w)
{
	return w->segment_bytes != 0 ? w->segment_bytes : superblock_segment_bytes(w->device_bytes);
}

static struct space_amount size_of(const struct quota_worker *w)
{
	return (struct space_amount) { {
		[RESOURCE_KEYS] = w->store.keys_max,
		[RESOURCE_MEMORY] = w->store.blob_bytes,
		[RESOURCE_LOG] =
			log_nominal(w->device_bytes, segment_bytes_of(w), w->store.blob_bytes),
	} };
}

/* Rounds up, so that share_of gives a worker of an equal node at least its own size. */
struct capacity quota_capacity(const struct quota_worker *w)
{
	struct capacity c = { 0 };
	struct space_amount size;

	if (w->shards == 0)
		return c;
	size = size_of(w);
	for (enum resource r = 0; r < RESOURCE_COUNT; r++) {
		uint64_t unit = capacity_unit(r) * w->shards;

		c.of[r] = (uint32_t)min_u64((size.of[r] * w->shard_count + unit - 1) / unit,
					    UINT32_MAX);
	}
	c.workers = w->worker_count;
	c.value_log2 = log_value_log2(w->device_bytes, w->store.blob_bytes);
	return c;
}

struct capacity quota_capacity_min(struct capacity a, struct capacity b)
{
	if (a.workers == 0 || b.workers == 0)
		return a.workers != 0 ? a : b;
	for (enum resource r = 0; r < RESOURCE_COUNT; r++)
		a.of[r] = min_u32(a.of[r], b.of[r]);
	a.value_log2 = (uint16_t)min_u32(a.value_log2, b.value_log2);
	return a;
}

/* Returns the size of a worker with that many shards. */
static struct space_amount share_of(const struct capacity *c, uint64_t shards, uint64_t all)
{
	struct space_amount size;

	for (enum resource r = 0; r < RESOURCE_COUNT; r++)
		size.of[r] = (c->of[r] * capacity_unit(r) * shards + all - 1) / all;
	return size;
}

/* ---- the reserve ----------------------------------------------------------------------------- */

/* Leaves space for a maximum-size value that another node admits concurrently. */
static uint64_t reserved_memory(uint64_t bytes, uint64_t permille)
{
	return max_u64(max_u64(bytes / 1000 * permille, 1),
		       min_u64(BODY_BYTES_MAX, bytes / 16) * 5 / 4);
}

/* Each shard may always have one new key in flight. Half of the reserve is for those. */
static uint64_t reserved_keys(uint64_t keys, uint64_t permille, uint64_t shards)
{
	return max_u64(max_u64(keys * permille / 1000, 1), min_u64(2 * shards, keys / 4));
}

struct space_amount quota_limit_of(struct capacity c)
{
	uint64_t workers = max_u64(c.workers, 1);
	struct space_amount a = share_of(&c, 1, 1);
	uint64_t *keys = &a.of[RESOURCE_KEYS], *memory = &a.of[RESOURCE_MEMORY];

	*keys -= min_u64(*keys, reserved_keys(*keys, QUOTA_RESERVE_PERMILLE, 1));
	*memory -= min_u64(*memory,
			   workers * reserved_memory(*memory / workers, QUOTA_RESERVE_PERMILLE));
	a.of[RESOURCE_LOG] = log_refuses_above(a.of[RESOURCE_LOG]);
	return a;
}

/* ---- the smallest node ----------------------------------------------------------------------- */

static struct space_amount size_at(const struct shards *s, uint8_t node)
{
	const struct capacity *c = &s->quota.nodes[node];
	struct space_amount size = share_of(c, s->base->shard_count, s->base->sb.shard_count);
	uint64_t store_bytes = c->of[RESOURCE_MEMORY] * capacity_unit(RESOURCE_MEMORY) / c->workers;

	/* The same keys take up to a third more in a store with small pages. */
	if (store_bytes < BLOB_SMALL_POOL_BYTES &&
	    s->quota.nominal.of[RESOURCE_MEMORY] >= BLOB_SMALL_POOL_BYTES)
		size.of[RESOURCE_MEMORY] = size.of[RESOURCE_MEMORY] / 4 * 3;
	return size;
}

static void limit_to(struct shards *s, uint8_t nodes)
{
	struct quota *q = &s->quota;
	uint64_t permille = s->base->config.space_low_permille;
	uint32_t value_log2 = q->own.value_log2;

	q->limiting = nodes;
	q->size = q->nominal;
	memset(q->node, s->base->sb.node, sizeof(q->node));
	for (; nodes != 0; nodes &= nodes - 1) {
		uint8_t n = (uint8_t)__builtin_ctz(nodes);
		struct space_amount size = size_at(s, n);

		for (enum resource r = 0; r < RESOURCE_COUNT; r++) {
			if (size.of[r] >= q->size.of[r])
				continue;
			q->size.of[r] = max_u64(size.of[r], 1);
			q->node[r] = n;
		}
		value_log2 = min_u32(value_log2, q->nodes[n].value_log2);
	}
	s->low_keys = reserved_keys(q->size.of[RESOURCE_KEYS], permille, s->base->shard_count);
	s->low_blob = reserved_memory(q->size.of[RESOURCE_MEMORY], permille);
	s->log->quota.excess = q->nominal.of[RESOURCE_LOG] - q->size.of[RESOURCE_LOG];
	for (uint16_t i = 0; i < s->base->shard_count; i++)
		replica_limits(s->base->own[i])->values = (uint8_t)value_log2;
}

void quota_init(struct shards *s)
{
	const struct base *b = s->base;
	const struct quota_worker w = { .store = b->config.store,
					.device_bytes = b->sb.device_bytes,
					.segment_bytes = b->sb.segment_bytes,
					.shards = b->shard_count,
					.shard_count = b->sb.shard_count,
					.worker_count = b->config.worker_count };

	s->quota = (struct quota) { .own = quota_capacity(&w),
				    .nominal = size_of(&w),
				    .period = b->config.worker_count };
	s->log->quota = (struct log_quota) { .spread = 1 };
	limit_to(s, 0);
}

static bool is_smaller(const struct shards *s, uint8_t node)
{
	const struct quota *q = &s->quota;
	struct space_amount size = size_at(s, node);
	bool smaller = q->nodes[node].value_log2 < q->own.value_log2;

	for (enum resource r = 0; r < RESOURCE_COUNT; r++)
		if (size.of[r] < q->nominal.of[r])
			smaller = true;
	return smaller || q->period != q->own.workers;
}

/* Returns the least common multiple of the worker counts, or more than the number of shards. */
static uint16_t common_period(const struct shards *s)
{
	uint32_t period = s->quota.own.workers;

	for (uint8_t n = 0; n < NODES_MAX; n++) {
		uint32_t step = period, workers = max_u32(s->quota.nodes[n].workers, 1);

		while (period % workers != 0 && period < s->base->sb.shard_count)
			period += step;
	}
	return (uint16_t)period;
}

void quota_set_nodes(struct shards *s, const struct capacity nodes[NODES_MAX])
{
	struct quota *q = &s->quota;
	struct capacity others[NODES_MAX] = { 0 };

	/* Each worker of an equal node is as large as its counterpart, even with fewer shards. */
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (memcmp(&nodes[n], &nodes[s->base->sb.node], sizeof(nodes[n])) != 0)
			others[n] = nodes[n];
	if (s->base->shard_count == 0 || memcmp(others, q->nodes, sizeof(others)) == 0)
		return;
	memcpy(q->nodes, others, sizeof(others));
	q->period = common_period(s);
	q->smaller = 0;
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (q->nodes[n].workers != 0 && is_smaller(s, n))
			q->smaller |= (uint8_t)(1u << n);
	limit_to(s, q->smaller);
	quota_refresh(s);
}

/* ---- usage ----------------------------------------------------------------------------------- */

/* Returns how much more the worker would hold if all its groups were as full as the fullest. */
static struct space_amount measure_skew(const struct shards *s, uint16_t groups)
{
	struct space_amount most = { 0 }, total = { 0 };
	uint32_t own = s->base->shard_count;

	for (uint32_t group = 0; group < groups; group++) {
		struct space_amount sum = { 0 };
		uint32_t count = 0;

		for (uint32_t i = group; i < own; i += groups, count++) {
			struct space_amount charge = store_charge(s->store, s->base->shard[i]);

			for (enum resource r = 0; r < RESOURCE_COUNT; r++)
				sum.of[r] += charge.of[r];
		}
		for (enum resource r = 0; r < RESOURCE_COUNT; r++) {
			total.of[r] += sum.of[r];
			most.of[r] = max_u64(most.of[r], sum.of[r] * own / max_u32(count, 1));
		}
	}
	for (enum resource r = 0; r < RESOURCE_COUNT; r++)
		most.of[r] -= min_u64(most.of[r], total.of[r]);
	return most;
}

/* Unreferenced bodies can be evicted, so they do not count. */
static struct space_amount measure_usage(const struct shards *s, const struct space_amount *skew)
{
	struct store_usage u = store_usage(s->store);
	uint64_t memory =
		u.blob_used - min_u64(u.blob_used, bodies_reclaimable_bytes(s->log->bodies));

	return (struct space_amount) { {
		[RESOURCE_KEYS] = u.keys + skew->of[RESOURCE_KEYS],
		[RESOURCE_MEMORY] = memory + skew->of[RESOURCE_MEMORY],
		[RESOURCE_LOG] = log_live(s->log) + skew->of[RESOURCE_LOG],
	} };
}

/*
 * Admission never takes the data far beyond a node's capacity, so such a node was too small when it
 * was added, resized or upgraded. It cannot hold a replica, and refusing writes would not help it.
 * A shadow gets no tolerance, because its join fails only if the members report free space.
 */
static bool is_too_small(const struct shards *s, uint8_t node, const struct space_amount *used)
{
	struct space_amount size = size_at(s, node);
	const struct store_config *store = &s->base->config.store;
	const uint64_t overdraft[RESOURCE_COUNT] = {
		[RESOURCE_KEYS] = store->overdraft_keys, [RESOURCE_MEMORY] = store->overdraft_bytes
	};
	bool joins = (replica_view(s->base->own[0])->shadows >> node & 1) != 0;

	for (enum resource r = 0; r < RESOURCE_COUNT; r++) {
		uint64_t excess = size.of[r] / EXCESS_SHARE + min_u64(overdraft[r], 2 * size.of[r]);
		uint64_t held = joins && r == RESOURCE_MEMORY ? s->hosted.held.bytes : 0;

		if (used->of[r] + held > size.of[r] + (joins ? 0 : excess))
			return true;
	}
	return false;
}

/*
 * Returns what the Raft shards hold at their leaders, but not yet at this worker. A worker that
 * leads no shard admits nothing, and must not appear full because of other nodes' tombstones.
 */
static struct space_amount measure_missing(struct shards *s)
{
	struct space_amount sum = { 0 };
	bool leads = false;

	for (uint16_t i = 0; s->base->sb.engine == ENGINE_RAFT && i < s->base->shard_count; i++) {
		struct space_amount missing = replica_exchange_charge(
			s->base->own[i], store_charge(s->store, s->base->shard[i]));

		for (enum resource r = 0; r < RESOURCE_COUNT; r++)
			sum.of[r] += missing.of[r];
		if (raft_role(replica_raft(s->base->own[i])) == RAFT_LEADER)
			leads = true;
	}
	return leads ? sum : (struct space_amount) { 0 };
}

void quota_refresh(struct shards *s)
{
	struct quota *q = &s->quota;
	uint16_t groups = (uint16_t)min_u32(q->period / q->own.workers, s->base->shard_count);
	struct space_amount skew = { 0 };
	uint8_t limiting = q->smaller;

	if (limiting != 0) {
		struct space_amount used;

		if (groups > 1)
			skew = measure_skew(s, groups);
		used = measure_usage(s, &skew);
		for (uint8_t left = q->smaller; left != 0; left &= left - 1)
			if (is_too_small(s, (uint8_t)__builtin_ctz(left), &used))
				limiting &= (uint8_t) ~(left & -left);
	}
	if (limiting != q->limiting)
		limit_to(s, limiting);
	q->extra = measure_missing(s);
	q->is_active = q->smaller != 0;
	for (enum resource r = 0; r < RESOURCE_COUNT; r++) {
		if (q->extra.of[r] != 0)
			q->is_active = true;
		q->extra.of[r] += limiting != 0 ? skew.of[r] : 0;
	}
	s->log->quota.extra = q->extra.of[RESOURCE_LOG];
	s->log->quota.spread = limiting != 0 ? groups : 1;
}

static struct store_usage usage_within(const struct shards *s, const struct space_amount *size,
				       const struct space_amount *extra)
{
	struct store_usage u = store_usage(s->store);
	const struct store_config *store = &s->base->config.store;

	u.keys_max = (uint32_t)size->of[RESOURCE_KEYS];
	u.keys = (uint32_t)min_u64(u.keys + extra->of[RESOURCE_KEYS], u.keys_max);
	u.blob_bytes -= store->overdraft_bytes + store->blob_bytes - size->of[RESOURCE_MEMORY];
	u.blob_used = min_u64(u.blob_used + extra->of[RESOURCE_MEMORY], u.blob_bytes);
	return u;
}

struct store_usage quota_usage(const struct shards *s)
{
	return usage_within(s, &s->quota.size, &s->quota.extra);
}

struct store_usage quota_own_usage(const struct shards *s)
{
	return usage_within(s, &s->quota.nominal, &(struct space_amount) { 0 });
}

uint64_t quota_updates_left(const struct shards *s, const struct store_usage *u)
{
	return store_updates_within(s->store, u->blob_bytes - u->blob_used);
}

void quota_housekeep(struct shards *s)
{
	const struct quota *q = &s->quota;
	struct quota_stats *stats = &s->base->extra.quota;
	struct space_amount *limit = &stats->limit;
	uint64_t *keys = &stats->used.of[RESOURCE_KEYS];

	if (s->base->shard_count == 0)
		return;
	quota_refresh(s);
	stats->used = measure_usage(s, &q->extra);
	/* Raft keeps recent tombstones for returning nodes, but only while there is space. */
	if (s->base->sb.engine == ENGINE_RAFT && s->base->count.space == SPACE_OK)
		*keys -= min_u64(*keys, s->base->count.store_tombstones);
	*limit = q->size;
	limit->of[RESOURCE_KEYS] -= min_u64(limit->of[RESOURCE_KEYS], s->low_keys);
	limit->of[RESOURCE_MEMORY] -= min_u64(limit->of[RESOURCE_MEMORY], s->low_blob);
	limit->of[RESOURCE_LOG] = log_refuses_above(log_quota_size(s->log));
	memcpy(stats->node, q->node, sizeof(stats->node));
	for (uint16_t i = 0; i < s->base->shard_count; i++) {
		struct space_amount charge = store_charge(s->store, s->base->shard[i]);

		for (enum resource r = 0; r < RESOURCE_COUNT; r++)
			s->base->extra.shard_charge[s->base->shard[i]][r] =
				(uint32_t)min_u64(charge.of[r] / capacity_unit(r), UINT32_MAX);
	}
}

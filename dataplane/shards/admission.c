/* SPDX-License-Identifier: Apache-2.0 */
/* Admission control: limits new updates by the free space in the store and the log. */
#include "dataplane/shards/shards.h"

#include "replication/core/space/prune.h"
#include "replication/core/space/reserve.h"
#include "replication/replica.h"
#include "replication/replica_inspect.h"

#define SHADOW_CHECK_NS 4000000000ull /* one pass of the sweep through a large store */

static bool store_below(const struct store_usage *u, uint64_t keys, uint64_t blob)
{
	return u->keys_max - u->keys < keys || u->blob_bytes - u->blob_used < blob;
}

/* Unreferenced bodies can be evicted, so they count as free memory. */
static struct store_usage without_loose_bodies(const struct shards *s, struct store_usage u)
{
	u.blob_used -= min_u64(u.blob_used, bodies_reclaimable_bytes(s->log->bodies));
	return u;
}

/*
 * Updates in flight carry a store past the thresholds at which it refuses new ones, and its backup
 * must still fit a cluster with the same settings. A cluster that is waiting for its restore
 * therefore uses the reserve, as long as the one update that each shard or node may always start
 * still fits.
 */
static bool restore_fits(const struct shards *s, const struct store_usage *u)
{
	uint64_t in_flight = max_u64(s->base->shard_count, NODES_MAX);

	if (s->base->shard_count == 0 || !replica_view(s->base->own[0])->closed)
		return false;
	return log_admits_restore(s->log) &&
	       !store_below(u, max_u64(s->low_keys / 2, in_flight), 0) &&
	       quota_updates_left(s, u) >= in_flight;
}

enum status admission_of_edit(struct shards *s, uint16_t shard, const struct wire_message *m)
{
	struct edit edit = edit_of(m);
	struct replica_status status;

	if (edit.change == EDIT_RECORD && !(m->flags & WIRE_META))
		return commit_space_admit_record(s, m, m->value_bytes);
	if (edit_locks(&edit) && reserve_is_neutral(m)) {
		enum status space = commit_space_admit_lock(s, m);

		if (space != STATUS_OK)
			return m->prior != 0 ? STATUS_BUSY : space;
	}
	if (!edit_locks(&edit) || m->ts.version == 0 || m->prior != 0)
		return STATUS_OK;
	status = replica_status(s->base->replica[shard]);
	if (status.value_bytes == 0)
		return STATUS_OK;
	return m->ts.version > status.value_bytes ? STATUS_TOO_LARGE : STATUS_OK;
}

/* Deletes are always accepted, because they are the way to free space. */
static enum space space_of(const struct shards *s, const struct store_usage *u)
{
	bool low = s->log->fill != LOG_HAS_SPACE ||
		   store_below(u, s->low_keys + s->hosted.held.keys,
			       s->low_blob + s->promised + s->hosted.held.bytes);

	return low && !restore_fits(s, u) ? SPACE_LOW : SPACE_OK;
}

/* Replaced bodies linger for their readers, but must not be the reason to refuse a write. */
static struct store_usage usage_after_eviction(struct shards *s)
{
	struct store_usage u = quota_usage(s), kept = without_loose_bodies(s, u);

	if (kept.blob_used == u.blob_used || s->base->count.space != SPACE_OK || s->base->failed ||
	    s->base->apart || space_of(s, &u) == space_of(s, &kept))
		return u;
	log_body_collect(s->log, 0, INT64_MAX);
	return quota_usage(s);
}

/* Returns whether space is low only because some of it is held for hosted databases. */
static bool hosted_fits(const struct shards *s, const struct store_usage *u)
{
	return s->log->held_bytes != 0 && log_admits_hosted(s->log) &&
	       !store_below(u, s->low_keys, s->low_blob + s->promised);
}

/* Returns whether a shard can free space by discarding data from before its state transfer. */
static bool can_evict_stale(struct shards *s)
{
	bool some = false;

	for (uint16_t i = 0; i < s->base->shard_count; i++)
		some |= replica_makes_way(s->base->own[i]);
	return some;
}

/*
 * Returns whether the data being transferred fits on the members but not in this node's log or
 * store. While such a node is in the write set, it blocks all updates.
 */
static bool join_cannot_fit(const struct shards *s)
{
	uint8_t shadows = s->base->shard_count ? replica_view(s->base->own[0])->shadows : 0;

	if (!(shadows & 1u << s->base->sb.node) || shards_joined(s))
		return false;
	if (s->log->fill == LOG_OVERFULL)
		return true;
	for (uint16_t i = 0; i < s->base->shard_count; i++)
		if (replica_status(s->base->own[i]).others_have_room)
			return true;
	return false;
}

/* May read the whole store, so it is called only when a join has run out of space. */
static bool fits_without_tombstones(struct shards *s, struct store_usage u)
{
	if (s->log->fill == LOG_OVERFULL)
		return false;
	for (uint32_t i = 0; i < u.keys_end; i++) {
		const struct entry *e = store_entry(s->store, i);

		if (!e || entry_exists(e))
			continue;
		u.keys--;
		u.blob_used -= min_u64(u.blob_used, e->blob_capacity);
		if (!store_below(&u, s->low_keys * 3 / 4, s->low_blob * 3 / 4))
			return true;
	}
	return false;
}

/*
 * Returns whether a Raft shadow is catching up from the log and has space for another entry. Its
 * store reflects an earlier index than the members' free space does, and later entries may delete
 * keys.
 */
static bool is_replaying(const struct shards *s)
{
	struct store_usage u = store_usage(s->store); /* the entries may have used the overdraft */

	if (s->base->sb.engine != ENGINE_RAFT || s->log->fill == LOG_OVERFULL ||
	    u.keys == u.keys_max || store_updates_left(s->store) == 0)
		return false;
	for (uint16_t i = 0; i < s->base->shard_count; i++)
		if (replica_status(s->base->own[i]).copying)
			return false;
	return true;
}

static void fail_join(struct shards *s)
{
	s->shadow_check_ns = s->base->now_ns + s->base->config.membership.holddown_ns;
	shards_fail(s);
}

/*
 * A shadow may receive tombstones faster than it can collect them, which does not make it too
 * small. A Raft shadow waits for the sweep. A Hermes shadow blocks all updates, so it restarts and
 * joins again. That cannot help in a read-only view, whose members collect no tombstones.
 */
static void handle_full_shadow(struct shards *s, const struct store_usage *u)
{
	if (s->base->now_ns < s->shadow_check_ns || is_replaying(s))
		return;
	if (!fits_without_tombstones(s, *u)) {
		fail_join(s);
	} else if (s->base->sb.engine == ENGINE_RAFT) {
		s->shadow_check_ns = s->base->now_ns + SHADOW_CHECK_NS;
	} else if (replica_view(s->base->own[0])->read_only) {
		fail_join(s);
	} else {
		for (uint16_t i = 0; i < s->base->shard_count; i++)
			replica_retire(s->base->own[i]);
	}
}

/* Returns how many updates in flight, of any size, leave the promised space free at every node. */
static uint64_t unpromised_updates(const struct shards *s)
{
	/* Either the store or the log limits the headroom, so both must have this much reserve. */
	uint64_t reserve = min_u64(s->low_blob / 2, log_quota_size(s->log) / 32);
	uint64_t bytes = commit_space_headroom(s) + reserve;

	return (bytes - min_u64(bytes, s->promised)) / log_with_overhead(RECORD_BYTES_MAX);
}

/* Returns how many of these updates, of any size, leave `held_bytes` free. */
static uint64_t unheld_updates(uint64_t updates, uint64_t held_bytes)
{
	return updates - min_u64(updates, held_bytes / RECORD_BYTES_MAX);
}

/*
 * A Raft entry takes its memory only when it is applied. By then, large values may have taken their
 * share of the store. Returns how many entries, of any size, fit in what they leave.
 */
static uint64_t updates_beside_transfers(const struct shards *s, const struct store_usage *u)
{
	uint64_t bytes = u->blob_bytes - u->blob_used;

	bytes -= min_u64(bytes, u->blob_bytes / QUOTA_TRANSFER_SHARE);
	return store_updates_within(s->store, max_u64(bytes, s->low_blob / QUOTA_ENTRY_SHARE));
}

/*
 * Computes how many new keys to allow until the next refresh. Updates in flight may not have store
 * entries yet, either here (Raft) or on peers that admit updates concurrently (Hermes). One update
 * is always allowed, since the reserve covers it.
 */
static void compute_budgets(struct shards *s, const struct store_usage *u)
{
	uint64_t keys = u->keys_max - u->keys, open = 0, nodes, updates;

	if (s->base->shard_count == 0)
		return;
	keys -= min_u64(keys, s->low_keys / 2 + s->hosted.held.keys);
	/* A peer may still hold these tombstones. Only its reserve is sure to be free. */
	if (s->base->now_ns < s->collected_until_ns && s->base->sb.engine == ENGINE_HERMES)
		keys -= min_u64(keys - min_u64(keys, s->low_keys / 2),
				s->collected[0] + s->collected[1]);
	updates = log_updates_left(s->log);
	if (s->log->held_bytes != 0) {
		uint64_t bytes = u->blob_bytes - u->blob_used - s->hosted.held.bytes;

		updates = min_u64(unheld_updates(updates, s->log->held_bytes),
				  bytes / (RECORD_BYTES_MAX + RECORD_BYTES_MAX / 6));
		updates = max_u64(updates, 1);
	}
	if (s->promised != 0)
		updates = min_u64(updates, unpromised_updates(s));
	keys = min_u64(min_u64(keys, quota_updates_left(s, u)), updates);
	if (s->base->sb.engine == ENGINE_RAFT) {
		/* Some worker may have one shard, and so no overdraft. */
		if (2 * s->quota.period > s->base->sb.shard_count)
			keys = min_u64(keys, updates_beside_transfers(s, u));
		if (s->base->shard_count > 1) /* remote leaders' updates are seen late */
			keys /= 2;
		if (keys / s->base->shard_count >= s->base->config.raft.entries_max) {
			s->key_budget = UINT32_MAX; /* more than a Raft log can hold */
			return;
		}
		for (uint16_t i = 0; i < s->base->shard_count; i++)
			open += replica_status(s->base->own[i]).unapplied;
		s->key_budget = (uint32_t)(keys / s->base->shard_count);
		s->spare = (uint32_t)((keys - min_u64(keys, open)) / s->base->shard_count);
		return;
	}
	nodes = log_coordinators(s->log);
	s->in_flight_max = (uint32_t)min_u64(max_u64(updates / nodes, 1), UINT32_MAX);
	keys /= nodes;
	for (uint16_t i = 0; i < s->base->shard_count; i++)
		open += replica_ops(s->base->own[i]);
	s->key_budget = (uint32_t)(keys > open ? keys - open : open == 0);
}

/*
 * Returns how many unapplied updates a shard may have: at most its share, and only as far as the
 * budget is unused. Other shards keep what they were granted when more was free.
 */
static uint32_t shard_budget(const struct shards *s, const struct replica *r)
{
	if (s->base->count.space != SPACE_OK || s->key_budget == UINT32_MAX ||
	    s->base->sb.engine != ENGINE_RAFT)
		return s->key_budget;
	return (uint32_t)max_u64(min_u64(s->key_budget, replica_status(r).unapplied + s->spare), 1);
}

/*
 * Raft engine: stops snapshots from growing the data while space is short. Once no shard has
 * obsolete keys left, they may use the store's reserve and half of the log's spare segment.
 */
static void limit_snapshots(struct shards *s, bool full)
{
	struct log_pressure log = log_pressure(s->log);
	bool prunes = (full || log.excess != 0) && !s->base->failed && can_evict_stale(s);
	bool exhausted = !prunes && log.excess > s->base->sb.segment_bytes / 2;
	bool may_free_space = prunes;
	uint64_t disk_wait_ns = wal_pending_ns(s->wal, s->base->now_ns);

	for (uint16_t i = 0; full && i < s->base->shard_count; i++)
		may_free_space |= !replica_status(s->base->own[i]).linked;
	for (uint16_t i = 0; i < s->base->shard_count; i++) {
		struct replica_limits *limits = replica_limits(s->base->own[i]);

		limits->defer_growth = prunes || exhausted;
		limits->log_exhausted = exhausted;
		limits->may_free_space = may_free_space;
		limits->backlogged = log.backlogged;
		limits->backlog_log2 = log.backlog_log2;
		limits->disk_wait_ns = disk_wait_ns;
	}
	if (s->log->pruning_seq != 0)
		log_poll_pruning(s->log);
}

/* Hermes: stops joins from growing the data while space is short and obsolete keys may remain. */
static void limit_joins(struct shards *s, bool is_short)
{
	bool defer = is_short && can_evict_stale(s), stalled = false;

	for (uint16_t i = 0; i < s->base->shard_count; i++)
		stalled |= prune_is_stalled(s->base->own[i]);
	for (uint16_t i = 0; i < s->base->shard_count; i++) {
		struct replica *r = s->base->own[i];

		replica_limits(r)->defer_growth = defer;
		prune_request_wait(r, prune_is_running(r) && !stalled);
	}
}

/*
 * A committed write needs no new key, except for a moment when Raft applies a late duplicate. Its
 * space was promised within the quota, so only this worker's own store can refuse it.
 */
static bool fits_committed(const struct shards *s, uint64_t in_flight)
{
	struct store_usage u = without_loose_bodies(s, store_usage(s->store));

	if (s->log->fill == LOG_OVERFULL ||
	    (s->base->sb.engine == ENGINE_RAFT && u.keys == u.keys_max))
		return false;
	return store_updates_left(s->store) > in_flight || !store_below(&u, 0, s->low_blob / 4);
}

/* Decides what the reserve still allows while space is low (replication/core/space/reserve.h). */
static void limit_reserve(struct shards *s, const struct store_usage *u, uint64_t updates,
			  bool admits_hosted)
{
	uint64_t left = min_u64(u->keys_max - u->keys, updates);
	uint64_t sources = max_u64(s->base->shard_count, 1) * NODES_MAX;
	uint64_t share = min_u64(updates, log_updates_left(s->log)) / sources;
	uint64_t in_flight = max_u64(s->base->shard_count, NODES_MAX);
	enum reserve_level level = RESERVE_TTL;

	if (left <= in_flight || !log_admits_restore(s->log) ||
	    store_below(u, s->low_keys / 4, s->low_blob / 8) ||
	    (s->promised != 0 && store_below(u, 0, s->low_blob / 2 + s->promised)))
		level = fits_committed(s, in_flight) ? RESERVE_COMMITTED : RESERVE_NONE;
	else if (store_below(u, 0, s->low_blob / 3 + s->hosted.held.bytes) ||
		 updates <= 2 * in_flight || !log_admits_ttl(s->log))
		level = RESERVE_REPLACE;
	if (admits_hosted) /* unlike the other updates, theirs create keys */
		share = min_u64(share, (u->keys_max - u->keys - s->low_keys / 2) / sources);
	for (uint16_t i = 0; i < s->base->shard_count; i++) {
		struct replica_limits *limits = replica_limits(s->base->own[i]);

		limits->reserve = (uint8_t)level;
		reserve_admit_hosted(s->base->own[i], admits_hosted);
		limits->reserve_updates = (uint16_t)min_u64(max_u64(share, 1), UINT16_MAX);
	}
}

/* Neither shortage counts while the eviction of stale keys can still free space. */
static bool join_exceeds_own_space(struct shards *s)
{
	return !can_evict_stale(s) && join_cannot_fit(s);
}

static bool join_exceeds_hosted_space(struct shards *s)
{
	return hosted_space_fails_join(s) && !can_evict_stale(s) &&
	       s->base->now_ns >= s->shadow_check_ns;
}

void admission_refresh(struct shards *s)
{
	struct store_usage u, kept, own;
	enum space space;
	bool full, admits_hosted;

	if (s->quota.is_active)
		quota_refresh(s);
	if (s->hosted.reserved.bytes != 0)
		hosted_space_hold(s);
	commit_space_refresh(s);
	compaction_admit_transfers(s->log);
	s->log->fill = log_fill(s->log);
	u = usage_after_eviction(s);
	kept = without_loose_bodies(s, u);
	own = s->quota.is_active ? without_loose_bodies(s, quota_own_usage(s)) : kept;
	space = space_of(s, &u);
	full = s->log->fill == LOG_OVERFULL || store_below(&own, s->low_keys / 2, s->low_blob / 2);
	admits_hosted = space != SPACE_OK && hosted_fits(s, &kept);

	if (s->base->sb.engine == ENGINE_RAFT)
		limit_snapshots(s, full);
	else if (space != SPACE_OK || s->base->count.space != SPACE_OK)
		limit_joins(s, space != SPACE_OK && !admits_hosted);
	if (!s->base->failed && full && join_exceeds_own_space(s))
		handle_full_shadow(s, &own);
	if (!s->base->failed && join_exceeds_hosted_space(s))
		fail_join(s);
	s->base->count.space = space;
	s->key_budget = 0;
	s->in_flight_max = UINT32_MAX;
	if (space == SPACE_OK)
		compute_budgets(s, &u);
	else
		limit_reserve(s, &kept, quota_updates_left(s, &u), admits_hosted);
	for (uint16_t i = 0; i < s->base->shard_count; i++) {
		struct replica *r = s->base->own[i];

		replica_set_space(r, space, shard_budget(s, r));
	}
}

/* One frame produces at most the bytes of two maximum-size records. */
uint32_t admission_frames(const struct shards *s)
{
	uint32_t frames = NETDEV_BURST;

	if (s->base->failed)
		return frames;
	if (s->stalled != 0 || space_is_throttled(s->log))
		return 0;
	while (frames > 0 && !space_keeps_batch_reserve(s->log, 2 * frames))
		frames /= 2;
	return frames;
}

/*
 * Under overload, queues would grow without bound while clients retry. All shards together
 * therefore queue at most ops_max updates and reject the rest with BUSY, while that is still cheap.
 * Updates also get BUSY if the log has stalled for long, or if those in flight could fill it.
 */
void admission_count(struct shards *s)
{
	s->update_budget = min_u32(s->base->config.ops_max, s->in_flight_max);
	for (uint16_t i = 0; i < s->base->shard_count; i++)
		s->update_budget -= min_u32(s->update_budget, replica_ops(s->base->own[i]));
	if (s->waits_since_ns != 0 && s->base->now_ns >= s->waits_since_ns + STATS_MOMENT_NS)
		s->update_budget = 0;
}

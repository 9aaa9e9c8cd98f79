/* SPDX-License-Identifier: Apache-2.0 */
/* Admission control: limits new updates by the free space in the store and the log. */
#include "dataplane/shards/shards.h"

#include "dataplane/space/budget.h"
#include "dataplane/space/joining.h"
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

/* A retried update names its original coordinator in `prior`. */
static bool is_retry(const struct wire_message *m)
{
	return m->prior != 0;
}

/* A lock request declares the size of its transaction's record if that is large, or else 0. */
static uint64_t lock_record_bytes(const struct wire_message *m)
{
	return m->txn_step.record_bytes;
}

enum status admission_of_edit(struct shards *s, uint16_t shard, const struct wire_message *m)
{
	struct edit edit = edit_of(m);
	struct replica_status status;

	if (edit.change == EDIT_RECORD && !(m->flags & WIRE_META))
		return commit_space_admit_record(s, m, m->value_bytes);
	if (!edit_locks(&edit))
		return STATUS_OK;
	/* A retry may already have taken its lock, so it never gets a final refusal. */
	if (reserve_is_neutral(m)) {
		enum status space = commit_space_admit_lock(s, m);

		if (space != STATUS_OK)
			return is_retry(m) ? STATUS_BUSY : space;
	}
	if (lock_record_bytes(m) == 0 || is_retry(m))
		return STATUS_OK;
	/* The transaction fails before it takes a lock if the cluster could not store its record.
	 */
	status = replica_status(s->base->replica[shard]);
	if (status.value_bytes != 0 && lock_record_bytes(m) > status.value_bytes)
		return STATUS_TOO_LARGE;
	return STATUS_OK;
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
	bool has_loose_bodies = kept.blob_used != u.blob_used;

	if (!has_loose_bodies || s->base->count.space != SPACE_OK)
		return u;
	if (s->base->failed || s->base->apart) /* such a node must not write to its log */
		return u;
	if (space_of(s, &u) == space_of(s, &kept))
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
		if (replica_makes_way(s->base->own[i]))
			some = true;
	return some;
}

/*
 * Returns whether the data being transferred fits on the members but not in this node's log or
 * store. While such a node is in the write set, it blocks all updates.
 */
static bool join_cannot_fit(const struct shards *s)
{
	if (!joining_is_shadow(s) || shards_joined(s))
		return false;
	return s->log->fill == LOG_OVERFULL || joining_members_have_space(s);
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
	bool is_store_full = u.keys == u.keys_max || store_updates_left(s->store) == 0;

	if (s->base->sb.engine != ENGINE_RAFT || s->log->fill == LOG_OVERFULL || is_store_full)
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

static struct budget_space measure_space(const struct shards *s, const struct store_usage *u)
{
	return (struct budget_space) {
		.free_keys = u->keys_max - u->keys,
		.reserve_keys = s->low_keys,
		.store_updates = quota_updates_left(s, u),
		.log_updates = log_updates_left(s->log),
		.unpromised_updates = s->promised != 0 ? unpromised_updates(s) : UINT64_MAX,
		.held_keys = s->hosted.held.keys,
		.held_log_bytes = s->log->held_bytes,
		.unheld_store_bytes = u->blob_bytes - u->blob_used - s->hosted.held.bytes,
	};
}

static void set_raft_budget(struct shards *s, const struct budget_space *space,
			    const struct store_usage *u)
{
	const uint32_t shard_count = s->base->shard_count;
	/* Some worker may have one shard, and so no overdraft. */
	const bool may_lack_overdraft = 2 * s->quota.period > s->base->sb.shard_count;
	const uint64_t entries_fit =
		may_lack_overdraft ? updates_beside_transfers(s, u) : UINT64_MAX;
	const uint64_t entries = budget_raft_entries(space, shard_count, entries_fit);
	uint64_t unapplied = 0;

	s->key_budget = budget_raft_share(entries, shard_count, s->base->config.raft.entries_max);
	if (s->key_budget == BUDGET_UNLIMITED)
		return;
	for (uint16_t i = 0; i < shard_count; i++)
		unapplied += replica_status(s->base->own[i]).unapplied;
	s->spare = budget_raft_spare(entries, shard_count, unapplied);
}

static void set_hermes_budget(struct shards *s, const struct budget_space *space)
{
	const bool peers_may_lag = s->base->now_ns < s->collected_until_ns;
	const uint64_t tombstones = peers_may_lag ? s->collected[0] + s->collected[1] : 0;
	struct budget_hermes budget;
	uint64_t in_flight = 0;

	for (uint16_t i = 0; i < s->base->shard_count; i++)
		in_flight += replica_ops(s->base->own[i]);
	budget = budget_for_hermes(space, log_coordinators(s->log), in_flight, tombstones);
	s->key_budget = budget.new_keys;
	s->in_flight_max = budget.in_flight_max;
}

/* Computes how many updates to admit until the next refresh (budget.h). */
static void compute_budgets(struct shards *s, const struct store_usage *u)
{
	if (s->base->shard_count == 0)
		return;

	const struct budget_space space = measure_space(s, u);

	if (s->base->sb.engine == ENGINE_RAFT)
		set_raft_budget(s, &space, u);
	else
		set_hermes_budget(s, &space);
}

static uint32_t shard_budget(const struct shards *s, const struct replica *r)
{
	if (s->base->count.space != SPACE_OK || s->key_budget == BUDGET_UNLIMITED ||
	    s->base->sb.engine != ENGINE_RAFT)
		return s->key_budget;
	return budget_for_raft_shard(s->key_budget, s->spare, replica_status(r).unapplied);
}

/*
 * Raft engine: stops snapshots from growing the data while space is short. Once no shard has
 * obsolete keys left, they may use the store's reserve and half of the log's spare segment.
 */
static void limit_snapshots(struct shards *s, bool full)
{
	struct log_pressure log = log_pressure(s->log);
	bool is_short = full || log.excess != 0;
	bool prunes = is_short && !s->base->failed && can_evict_stale(s);
	bool exhausted = !prunes && log.excess > s->base->sb.segment_bytes / 2;
	bool may_free_space = prunes;
	uint64_t disk_wait_ns = wal_pending_ns(s->wal, s->base->now_ns);

	for (uint16_t i = 0; full && i < s->base->shard_count; i++)
		if (!replica_status(s->base->own[i]).linked)
			may_free_space = true;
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
		if (prune_is_stalled(s->base->own[i]))
			stalled = true;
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

/*
 * Returns what the reserve still allows while space is low (replication/core/space/reserve.h). Each
 * level ends while a part of the reserve is still free for the more important levels below it.
 */
static enum reserve_level choose_reserve_level(const struct shards *s, const struct store_usage *u,
					       uint64_t updates)
{
	/* Each shard or node may always start one update. */
	const uint64_t in_flight = max_u64(s->base->shard_count, NODES_MAX);
	const bool is_store_spent = min_u64(u->keys_max - u->keys, updates) <= in_flight ||
				    store_below(u, s->low_keys / 4, s->low_blob / 8);
	const bool is_rest_promised =
		s->promised != 0 && store_below(u, 0, s->low_blob / 2 + s->promised);

	if (is_store_spent || is_rest_promised || !log_admits_restore(s->log))
		return fits_committed(s, in_flight) ? RESERVE_COMMITTED : RESERVE_NONE;

	const bool can_store_grow = updates > 2 * in_flight &&
				    !store_below(u, 0, s->low_blob / 3 + s->hosted.held.bytes);

	return can_store_grow && log_admits_ttl(s->log) ? RESERVE_TTL : RESERVE_REPLACE;
}

/* Shares the updates that the reserve can take among all shards of all nodes. */
static void limit_reserve(struct shards *s, const struct store_usage *u, uint64_t updates,
			  bool admits_hosted)
{
	uint64_t sources = max_u64(s->base->shard_count, 1) * NODES_MAX;
	uint64_t share = min_u64(updates, log_updates_left(s->log)) / sources;
	enum reserve_level level = choose_reserve_level(s, u, updates);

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

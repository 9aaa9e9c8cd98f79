/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The background sweep collects tombstones, deletes expired keys (expiry.c), finds abandoned locks
 * and shrinks oversized blobs. Its cursor moves through the store at a steady rate, but stops only
 * at the entries in the store's schedule. Collecting a tombstone logs a record, so the sweep runs
 * when a batch is being written anyway, and otherwise only every IDLE_NS.
 */
#include "dataplane/shards/shards.h"
#include "replication/core/slot.h"
#include "replication/replica.h"
#include "replication/replica_storage.h"

#define PASS_NS	     4000000000ull /* one round through a large store */
#define PASS_LEAST   262144u	   /* entries; a smaller one is through sooner */
#define IDLE_NS	     20000000ull   /* at least so often, if nobody writes */
#define RECLAIM_MAX  4096u	   /* entries examined for an update that lacks space */
#define STRIDE_MAX   4096u	   /* entries that the cursor passes for one key of the budget */
#define FORKS_PER_KEY 16u	   /* of the ordered index; a removal passes about 20 */
#define ASSURE_MAX   32u
#define LAG_HELLOS   10u /* until the peers can collect the same tombstones */
#define MS	     1000000u
#define TICK_SHIFT   28u    /* the schedule's unit of time is 2^28 ns, or 0.27 s */
#define SLEEP_MS_MAX 600000 /* bounds the effect of clock drift on a wake-up time */

/* Returns how far the cursor has fallen behind since its last run began. */
static uint32_t distance(const struct shards *s, uint32_t end)
{
	uint64_t ns = min_u64(s->base->now_ns - s->sweep_ns, IDLE_NS);
	uint64_t pass_ns = s->base->config.sweep_ns != 0 ? s->base->config.sweep_ns : PASS_NS;

	return (uint32_t)min_u64(ns * (end + PASS_LEAST) / pass_ns, end);
}

static uint32_t tick_of(const struct shards *s, uint64_t ns)
{
	return (uint32_t)min_u64((ns - s->started_ns) >> TICK_SHIFT, SCHEDULE_TIME_MAX);
}

/* Whether pinned tombstones take a third of the space that is free or holds tombstones. */
static bool is_crowded(const struct shards *s)
{
	struct store_usage u = quota_usage(s);
	uint64_t free_keys = u.keys_max - u.keys - min_u64(u.keys_max - u.keys, s->low_keys);
	uint64_t free_bytes = min_u64(u.blob_bytes - u.blob_used, log_headroom(s->log));

	return 3ull * s->pinned.keys > free_keys + s->kept.keys ||
	       3 * s->pinned.bytes > free_bytes + s->kept.bytes;
}

static void count_tombstone(struct tombstone_usage *usage, const struct entry *e)
{
	usage->keys++;
	usage->bytes += log_with_overhead(RECORD_HEAD_BYTES + e->key_bytes);
}

static void start_pass(struct shards *s)
{
	bool crowded = is_crowded(s);

	for (uint16_t i = 0; i < s->base->shard_count; i++)
		replica_limits(s->base->own[i])->crowded = crowded;
	s->sweep = 0;
	s->base->count.store_tombstones = s->kept.keys;
	s->kept = s->pinned = (struct tombstone_usage) { 0 };
	s->timed = store_schedule(s->store)->sleeping != 0 ? 2 : s->timed / 2;
	s->recheck /= 2;
}

static void collect_tombstone(struct shards *s, uint16_t shard, struct entry *e)
{
	uint64_t now_ns = s->base->now_ns, period_ns = LAG_HELLOS * s->base->config.hello_ns;

	if (now_ns + period_ns >= s->collected_until_ns) {
		s->collected[1] = now_ns < s->collected_until_ns ? s->collected[0] : 0;
		s->collected[0] = 0;
		s->collected_until_ns = now_ns + 2 * period_ns;
	}
	s->collected[0]++;
	log_collect(s->log, shard, e);
}

/* sweep_tombstone: returns true when the replica has to make sure of it first. */
static bool sweep_tombstone(struct shards *s, struct entry *e, bool may_ask)
{
	uint16_t shard = slot_shard_of_key(e->blob, e->key_bytes, s->base->sb.shard_count);
	struct event assure = { .kind = EVENT_ASSURE, .entry = e };
	enum tombstone verdict;

	if (!s->base->replica[shard])
		return false;
	verdict = replica_tombstone(s->base->replica[shard], e);
	if (verdict == TOMBSTONE_GOES && fence_admits_collection(s, e)) {
		collect_tombstone(s, shard, e);
		return false;
	}
	count_tombstone(&s->kept, e);
	if (verdict == TOMBSTONE_PINNED)
		count_tombstone(&s->pinned, e);
	return may_ask && verdict == TOMBSTONE_UNSURE && shards_step(s, shard, &assure);
}

/* tell_tight: twice as early as clients notice. */
static void tell_tight(struct shards *s)
{
	struct store_usage u = quota_usage(s);
	bool tight = s->base->count.space != SPACE_OK || u.keys_max - u.keys < 2 * s->low_keys ||
		     u.blob_bytes - u.blob_used < 2 * s->low_blob;

	for (uint16_t i = 0; i < s->base->shard_count; i++)
		replica_limits(s->base->own[i])->tight = tight;
}

static bool reclaim_entry(struct shards *s, uint32_t index)
{
	struct entry *e = store_entry(s->store, index);
	uint16_t shard = slot_shard_of_key(e->blob, e->key_bytes, s->base->sb.shard_count);
	struct replica *r = s->base->replica[shard];

	schedule_add(store_schedule(s->store), index); /* the sweep must still visit it */
	if (!r || entry_exists(e))
		return false;
	replica_limits(r)->tight = true;
	if (replica_tombstone(r, e) != TOMBSTONE_GOES || !fence_admits_collection(s, e))
		return false;
	collect_tombstone(s, shard, e);
	return true;
}

bool shards_reclaim(struct shards *s)
{
	uint32_t keys_end = store_usage(s->store).keys_end, left = keys_end;
	uint64_t loose_bytes = s->log->bodies->loose_bytes;

	if (s->base->failed || s->base->apart)
		return false;
	for (uint32_t i = 0; left != 0 && i < RECLAIM_MAX; i++) {
		uint32_t from = s->reclaim < keys_end ? s->reclaim : 0;
		uint32_t end = min_u32(from + left, keys_end);
		uint32_t index = schedule_take(store_schedule(s->store), from, end, 0);

		s->reclaim = min_u32(index + 1, end);
		left -= s->reclaim - from;
		if (index != end && reclaim_entry(s, index))
			return true;
	}
	log_body_collect(s->log, 0, s->base->config.retransmit_ns);
	return s->log->bodies->loose_bytes < loose_bytes;
}

/* fits: all that a step may log; most often the last one has found that (step.c). */
static bool fits(struct shards *s)
{
	return wal_seq_next(s->wal) <= s->log->fits_seq ||
	       (space_keeps_batch_reserve(s->log, 0) &&
		space_fits(s->log, ACTIONS_MAX, APPEND_IN_FLIGHT));
}

/* Handles an entry taken from the schedule, and schedules its next visit if it needs one. */
static void visit(struct shards *s, uint32_t index, uint32_t *asked)
{
	struct schedule *schedule = store_schedule(s->store);
	struct entry *e = store_entry(s->store, index);
	int64_t wait_ms;

	must_dbg(e->version != 0); /* shards_drop_unused */
	s->sweep_visits++;
	if (entry_can_shrink(e))
		store_fit(s->store, e);
	else if (store_is_loose(e))
		schedule_add(schedule, index);
	if (!entry_exists(e)) {
		schedule_add(schedule, index); /* until it is collected */
		*asked += sweep_tombstone(s, e, *asked < ASSURE_MAX);
		return;
	}
	if (entry_is_locked(e)) {
		schedule_add(schedule, index); /* until it is unlocked */
		lock_monitor_visit(s, e);
	}
	wait_ms = e->flags & ENTRY_META ? expiry_check(s, e) : INT64_MAX;
	/* The check may have changed the entry, which schedules it, or removed it. */
	if (wait_ms == INT64_MAX || !e->blob || schedule_has(schedule, index))
		return;
	wait_ms = min_i64(max_i64(wait_ms, 0), SLEEP_MS_MAX);
	if (wait_ms * MS < 1 << TICK_SHIFT)
		schedule_add(schedule, index); /* avoids waking its whole group in every pass */
	else
		schedule_add_at(schedule, index,
				tick_of(s, s->base->now_ns + (uint64_t)wait_ms * MS));
}

bool shards_sweep(struct shards *s, uint32_t budget)
{
	uint32_t left = s->sweep_owed, keys_end;
	uint64_t forks_end;

	s->sweep_owed = 0;
	if (left == 0 && wal_seq_next(s->wal) == s->sweep_seq &&
	    s->base->now_ns - s->sweep_ns < IDLE_NS)
		return false;
	if (s->stalled != 0 || s->waits_since_ns != 0 || s->base->failed)
		return false;
	/* A record of this incarnation would hide from the peers that the disk is an older copy. */
	if (s->base->apart)
		return false;
	keys_end = store_usage(s->store).keys_end;
	if (left == 0) {
		left = distance(s, keys_end);
		if (left == 0)
			return false;
		s->sweep_ns = s->base->now_ns;
		s->sweep_asked = 0;
	}
	tell_tight(s);
	forks_end = s->scans.order->steps + (uint64_t)budget * FORKS_PER_KEY;
	for (uint32_t i = 0; left != 0 && fits(s); i++) {
		uint32_t end, index, next;

		if (i == budget || s->scans.order->steps >= forks_end) {
			s->sweep_owed = left;
			break;
		}
		if (s->sweep >= keys_end)
			start_pass(s);
		end = min_u32(s->sweep + min_u32(left, STRIDE_MAX), keys_end);
		index = schedule_take(store_schedule(s->store), s->sweep, end,
				      s->recheck != 0 ? SCHEDULE_TIME_MAX
						      : tick_of(s, s->base->now_ns));
		next = min_u32(index + 1, end);
		left -= next - s->sweep;
		s->sweep = next;
		if (index != end)
			visit(s, index, &s->sweep_asked);
	}
	s->sweep_seq = wal_seq_next(s->wal);
	return true;
}

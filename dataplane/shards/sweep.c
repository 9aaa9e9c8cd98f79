/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Tombstones that nothing older can meet any more are removed. Each that goes costs a record:
 * it joins a batch that is written anyway, and makes one of its own only when the log is idle.
 * Keys with deadlines are looked at on the way (expiry.c).
 */
#include "dataplane/shards/shards.h"
#include "replication/core/slot.h"

#define PASS_NS	   4000000000ull /* one round through a large store */
#define PASS_LEAST 262144u	 /* entries; a smaller one is through sooner */
#define IDLE_NS	   20000000ull	 /* at least so often, if nobody writes */
#define LOOKS_MAX  4096u	 /* at a time */
#define ASSURE_MAX 32u

/* looks: how many entries are due by now. */
static uint32_t looks(const struct shards *s, uint32_t end)
{
	uint64_t ns = min_u64(s->base->now_ns - s->sweep_ns, IDLE_NS);
	uint64_t pass_ns = s->base->config.sweep_ns != 0 ? s->base->config.sweep_ns : PASS_NS;

	if (wal_seq_next(s->wal) == s->sweep_seq && ns < IDLE_NS)
		return 0;
	return (uint32_t)min_u64(ns * (end + PASS_LEAST) / pass_ns, min_u64(end, LOOKS_MAX));
}

static struct entry *next_entry(struct shards *s, uint32_t end)
{
	if (s->sweep >= end) {
		s->sweep = 0;
		s->base->count.store_tombstones = s->tombstones;
		s->tombstones = 0;
		s->timed /= 2;
	}
	return store_entry(s->store, s->sweep++);
}

/* sweep_tombstone: returns true when the replica has to make sure of it first. */
static bool sweep_tombstone(struct shards *s, struct entry *e, bool may_ask)
{
	uint16_t shard = slot_shard_of_key(e->blob, e->key_bytes, s->base->sb.shard_count);
	struct event assure = { .kind = EVENT_ASSURE, .entry = e };

	if (!s->base->replica[shard])
		return false;
	if (replica_tombstone(s->base->replica[shard], e) == TOMBSTONE_GOES) {
		log_collect(s->log, shard, e);
		return false;
	}
	s->tombstones++;
	return may_ask && replica_tombstone(s->base->replica[shard], e) == TOMBSTONE_UNSURE &&
	       shards_step(s, shard, &assure);
}

/* tell_tight: twice as early as clients notice. */
static void tell_tight(struct shards *s, const struct store_usage *u)
{
	bool tight = s->base->count.space != SPACE_OK || u->keys_max - u->keys < 2 * s->low_keys ||
		     u->blob_bytes - u->blob_used < 2 * s->low_blob;

	for (uint16_t i = 0; i < s->base->shard_count; i++)
		replica_limits(s->base->own[i])->tight = tight;
}

/* fits: all that a step may log; most often the last one has found that (step.c). */
static bool fits(struct shards *s)
{
	return wal_seq_next(s->wal) <= s->log->fits_seq ||
	       (space_keeps_batch_reserve(s->log, 0) &&
		space_fits(s->log, ACTIONS_MAX, APPEND_IN_FLIGHT));
}

void shards_sweep(struct shards *s)
{
	const struct store_usage u = store_usage(s->store);
	uint32_t end = u.keys_end, count = looks(s, end), asked = 0;

	if (count == 0 || s->stalled != 0 || s->waits_since_ns != 0 || s->base->failed)
		return;
	tell_tight(s, &u);
	for (uint32_t i = 0; i < count && fits(s); i++) {
		struct entry *e = next_entry(s, end);

		if (e && store_is_loose(e) && entry_can_shrink(e))
			store_fit(s->store, e);	 /* its last update could not, if others waited */
		must_dbg(!e || e->version != 0); /* shards_drop_unused */
		if (e && !entry_exists(e))
			asked += sweep_tombstone(s, e, asked < ASSURE_MAX);
		else if (e && (e->flags & ENTRY_META))
			expiry_check(s, e);
	}
	s->sweep_ns = s->base->now_ns;
	s->sweep_seq = wal_seq_next(s->wal);
}

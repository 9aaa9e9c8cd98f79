/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Entries of the store that say nothing any more are removed. A tombstone that goes costs a record:
 * it joins a batch that is written anyway, and makes one of its own only when the log is idle.
 */
#include "dataplane/worker_priv.h"
#include "replication/core/slot.h"

#define PASS_NS	   4000000000ull /* one round through a large store */
#define PASS_LEAST 262144u	 /* entries; a smaller one is through sooner */
#define IDLE_NS	   20000000ull	 /* at least so often, if nobody writes */
#define LOOKS_MAX  4096u	 /* at a time */
#define ASSURE_MAX 32u

static bool never_written(const struct entry *e)
{
	return e->version == 0 && e->op == OP_NONE && e->wait == OP_NONE &&
	       e->state == HERMES_VALID;
}

/* looks: how many entries are due by now. */
static uint32_t looks(const struct worker *w, uint32_t end)
{
	uint64_t ns = min_u64(w->now_ns - w->sweep_ns, IDLE_NS);

	if (wal_seq_next(w->wal) == w->sweep_seq && ns < IDLE_NS)
		return 0;
	return (uint32_t)min_u64(ns * (end + PASS_LEAST) / PASS_NS, min_u64(end, LOOKS_MAX));
}

static struct entry *next_entry(struct worker *w, uint32_t end)
{
	if (w->sweep >= end) {
		w->sweep = 0;
		w->count.store_tombstones = w->tombstones;
		w->tombstones = 0;
	}
	return store_entry(w->store, w->sweep++);
}

/* sweep_tombstone: returns true when the replica has to make sure of it first. */
static bool sweep_tombstone(struct worker *w, struct entry *e, bool may_ask)
{
	uint16_t shard = slot_shard_of_key(e->blob, e->key_bytes, w->sb.shard_count);
	struct event assure = { .kind = EVENT_ASSURE, .entry = e };

	if (!w->replica[shard])
		return false;
	if (replica_can_collect(w->replica[shard], e)) {
		worker_log_forget(w, shard, e);
		return false;
	}
	w->tombstones++;
	return may_ask && replica_unsure(w->replica[shard], e) && worker_step(w, shard, &assure);
}

/* tell_tight: twice as early as clients notice. */
static void tell_tight(struct worker *w, const struct store_usage *u)
{
	bool tight = w->count.space != SPACE_OK || u->keys_max - u->keys < 2 * w->low_keys ||
		     u->blob_bytes - u->blob_used < 2 * w->low_blob;

	for (uint16_t i = 0; i < w->shard_count; i++)
		replica_set_tight(w->replica[w->shards[i]], tight);
}

/* fits: all that a step may log; most often the last one has found that (worker_step.c). */
static bool fits(struct worker *w)
{
	return wal_seq_next(w->wal) <= w->fits_seq ||
	       (worker_rx_spares(w, 0) && worker_room_fits(w, ACTIONS_MAX, ROOM_GOES_ON));
}

void worker_sweep(struct worker *w)
{
	const struct store_usage u = store_usage(w->store);
	uint32_t end = u.keys_end, count = looks(w, end), asked = 0;

	if (count == 0 || w->stalled != 0 || w->wait.since_ns != 0 || w->failed)
		return;
	tell_tight(w, &u);
	for (uint32_t i = 0; i < count && fits(w); i++) {
		struct entry *e = next_entry(w, end);

		if (e && store_is_loose(e) && replica_entry_can_shrink(e))
			store_fit(w->store, e); /* its last update could not, if others waited */
		if (!e || entry_exists(e))
			continue;
		if (never_written(e))
			store_remove(w->store, e);
		else
			asked += sweep_tombstone(w, e, asked < ASSURE_MAX);
	}
	w->sweep_ns = w->now_ns;
	w->sweep_seq = wal_seq_next(w->wal);
}

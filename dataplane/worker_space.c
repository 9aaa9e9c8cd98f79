/* SPDX-License-Identifier: Apache-2.0 */
/* worker_space.c: how much room store and log have left, and who may use it. */
#include "dataplane/worker_priv.h"

/* Percent of what the log can hold. */
#define LOG_LOW	  85u  /* more: clients are refused */
#define LOG_OPEN  92u  /* it may become so much by what is under way then */
#define LOG_LARGE 97u  /* likewise by large values */
#define LOG_FULL  100u /* more: a node that joins gives up */

static bool store_below(const struct store_usage *u, uint64_t keys, uint64_t blob)
{
	return u->keys_max - u->keys < keys || u->blob_bytes - u->blob_used < blob;
}

/*
 * log_space: what counts must fit the log, with room to turn round in. What it said before stays
 * until there is a little more room than it takes to say so.
 */
static enum space log_space(const struct worker *w)
{
	uint64_t live = (worker_ring_live(w) + w->ring.coming) * 100;
	uint64_t usable = worker_ring_usable(w);

	if (live > usable * (w->log_space == SPACE_FULL ? 97 : LOG_FULL))
		return SPACE_FULL;
	return live > usable * (w->log_space != SPACE_OK ? 82 : LOG_LOW) ? SPACE_LOW : SPACE_OK;
}

/*
 * log_updates_left: so many may be under way until the log is full, if each is one of the largest:
 * nobody is refused before they have ended. One may always be.
 */
static uint64_t log_updates_left(const struct worker *w)
{
	uint64_t most = worker_ring_usable(w) / 100 * LOG_OPEN;
	uint64_t live = worker_ring_live(w) + w->ring.open;

	return max_u64((most - min_u64(most, live)) / RECORD_BYTES_MAX, 1);
}

/* takers: nodes that take clients' updates at the same time, none knowing what the others take. */
static uint64_t takers(const struct worker *w)
{
	const struct view *view = replica_view(w->replica[w->shards[0]]);

	return max_u64((uint64_t)__builtin_popcount(view->members | view->shadows), 1);
}

bool worker_space_bears(const struct worker *w, uint32_t bytes, bool alone)
{
	uint64_t most = worker_ring_usable(w) / 100 * LOG_LARGE;
	uint64_t taken = worker_ring_live(w) + w->ring.open, begun = body_log_bytes(bytes);

	if (!alone) {
		begun += w->body.client_log_bytes;
		taken += store_bodies(w->store)->loose_log_bytes;
	}
	return taken + takers(w) * begun <= most;
}

/* space_of: deletes are always taken: they are the way out. */
static enum space space_of(const struct worker *w, const struct store_usage *u)
{
	return w->log_space != SPACE_OK || store_below(u, w->low_keys, w->low_blob) ? SPACE_LOW
										    : SPACE_OK;
}

/* makes_way: what there is from before a copy goes first. */
static bool makes_way(struct worker *w)
{
	bool some = false;

	for (uint16_t i = 0; i < w->shard_count; i++)
		some |= replica_makes_way(w->replica[w->shards[i]]);
	return some;
}

/*
 * joins_in_vain: what it has to copy does not fit its log, or its store, though it fits the
 * members'. As long as it is in the write set nobody's updates fit it either.
 */
static bool joins_in_vain(const struct worker *w)
{
	uint8_t shadows = w->shard_count ? replica_view(w->replica[w->shards[0]])->shadows : 0;

	if (!(shadows & 1u << w->sb.node) || worker_joined(w))
		return false;
	if (w->log_space == SPACE_FULL)
		return true;
	for (uint16_t i = 0; i < w->shard_count; i++)
		if (replica_alone_short(w->replica[w->shards[i]]))
			return true;
	return false;
}

/*
 * count_room: new keys that may come before the next look: what is under way here may not have its
 * entries yet (engine raft), or not at the others, who begin as much meanwhile (Hermes). One may
 * always be: the reserve has room for it.
 */
static void count_room(struct worker *w, const struct store_usage *u)
{
	uint64_t keys = u->keys_max - u->keys, open = 0, nodes;

	if (w->shard_count == 0)
		return;
	keys -= min_u64(keys, w->low_keys / 2);
	keys = min_u64(min_u64(keys, store_updates_left(w->store)), log_updates_left(w));
	if (w->sb.engine == ENGINE_RAFT) {
		if (w->shard_count > 1) /* others may lead some: seen late, so count twice */
			keys /= 2;
		if (keys / w->shard_count >= w->config.raft.entries_max) {
			w->makes = UINT32_MAX; /* no log holds so many */
			return;
		}
		for (uint16_t i = 0; i < w->shard_count; i++)
			open += replica_unapplied(w->replica[w->shards[i]]);
		w->makes = (uint32_t)(keys / w->shard_count);
		w->spare = (uint32_t)((keys - min_u64(keys, open)) / w->shard_count);
		return;
	}
	nodes = takers(w);
	w->begins = (uint32_t)min_u64(max_u64(log_updates_left(w) / nodes, 1), UINT32_MAX);
	keys /= nodes;
	for (uint16_t i = 0; i < w->shard_count; i++)
		open += replica_ops(w->replica[w->shards[i]]);
	w->makes = (uint32_t)(keys > open ? keys - open : open == 0);
}

/*
 * shard_room: updates of a shard that may be in its log and not applied: its share, and of what no
 * shard uses now. The others keep what they were given when there was more.
 */
static uint32_t shard_room(const struct worker *w, const struct replica *r)
{
	if (w->count.space != SPACE_OK || w->makes == UINT32_MAX || w->sb.engine != ENGINE_RAFT)
		return w->makes;
	return (uint32_t)max_u64(min_u64(w->makes, replica_unapplied(r) + w->spare), 1);
}

void worker_look_after_space(struct worker *w)
{
	struct store_usage u = store_usage(w->store), kept = u;
	enum space space;
	bool full;

	worker_ring_admit(w);
	w->log_space = log_space(w);
	space = space_of(w, &u);
	/* Bodies of large values that no key has make way for those that count. */
	kept.blob_used -= min_u64(kept.blob_used, store_bodies(w->store)->loose_bytes);
	full = w->log_space == SPACE_FULL || store_below(&kept, w->low_keys / 2, w->low_blob / 2);

	if (full && !w->failed && !makes_way(w) && joins_in_vain(w))
		worker_fail(w);
	w->count.space = space;
	w->makes = 0;
	w->begins = UINT32_MAX;
	if (space == SPACE_OK)
		count_room(w, &u);
	for (uint16_t i = 0; i < w->shard_count; i++) {
		struct replica *r = w->replica[w->shards[i]];

		replica_set_space(r, space, shard_room(w, r));
	}
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Admission: how much room store and log have left, and how many updates may begin. */
#include "dataplane/shards/shards.h"

static bool store_below(const struct store_usage *u, uint64_t keys, uint64_t blob)
{
	return u->keys_max - u->keys < keys || u->blob_bytes - u->blob_used < blob;
}

/* space_of: deletes are always taken: they are the way out. */
static enum space space_of(const struct shards *s, const struct store_usage *u)
{
	return s->log->fill != LOG_HAS_SPACE || store_below(u, s->low_keys, s->low_blob) ? SPACE_LOW
											 : SPACE_OK;
}

/* makes_way: what there is from before a copy goes first. */
static bool makes_way(struct shards *s)
{
	bool some = false;

	for (uint16_t i = 0; i < s->base->shard_count; i++)
		some |= replica_makes_way(s->base->own[i]);
	return some;
}

/*
 * joins_in_vain: what it has to copy does not fit its log, or its store, though it fits the
 * members'. As long as it is in the write set nobody's updates fit it either.
 */
static bool joins_in_vain(const struct shards *s)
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

/*
 * count_room: new keys that may come before the next look: what is under way here may not have its
 * entries yet (engine raft), or not at the others, who begin as much meanwhile (Hermes). One may
 * always be: the reserve has room for it.
 */
static void count_room(struct shards *s, const struct store_usage *u)
{
	uint64_t keys = u->keys_max - u->keys, open = 0, nodes;

	if (s->base->shard_count == 0)
		return;
	keys -= min_u64(keys, s->low_keys / 2);
	keys = min_u64(min_u64(keys, store_updates_left(s->store)), log_updates_left(s->log));
	if (s->base->sb.engine == ENGINE_RAFT) {
		if (s->base->shard_count > 1) /* others may lead some: seen late, so count twice */
			keys /= 2;
		if (keys / s->base->shard_count >= s->base->config.raft.entries_max) {
			s->makes = UINT32_MAX; /* no log holds so many */
			return;
		}
		for (uint16_t i = 0; i < s->base->shard_count; i++)
			open += replica_status(s->base->own[i]).unapplied;
		s->makes = (uint32_t)(keys / s->base->shard_count);
		s->spare = (uint32_t)((keys - min_u64(keys, open)) / s->base->shard_count);
		return;
	}
	nodes = log_coordinators(s->log);
	s->begins = (uint32_t)min_u64(max_u64(log_updates_left(s->log) / nodes, 1), UINT32_MAX);
	keys /= nodes;
	for (uint16_t i = 0; i < s->base->shard_count; i++)
		open += replica_ops(s->base->own[i]);
	s->makes = (uint32_t)(keys > open ? keys - open : open == 0);
}

/*
 * shard_room: updates of a shard that may be in its log and not applied: its share, and of what no
 * shard uses now. The others keep what they were given when there was more.
 */
static uint32_t shard_room(const struct shards *s, const struct replica *r)
{
	if (s->base->count.space != SPACE_OK || s->makes == UINT32_MAX ||
	    s->base->sb.engine != ENGINE_RAFT)
		return s->makes;
	return (uint32_t)max_u64(min_u64(s->makes, replica_status(r).unapplied + s->spare), 1);
}

void admission_look(struct shards *s)
{
	struct store_usage u = store_usage(s->store), kept = u;
	enum space space;
	bool full;

	compaction_admit_transfers(s->log);
	s->log->fill = log_fill(s->log);
	space = space_of(s, &u);
	/* Bodies of large values that no key has make way for those that count. */
	kept.blob_used -= min_u64(kept.blob_used, s->log->bodies->loose_bytes);
	full = s->log->fill == LOG_OVERFULL || store_below(&kept, s->low_keys / 2, s->low_blob / 2);

	if (full && !s->base->failed && !makes_way(s) && joins_in_vain(s))
		shards_fail(s);
	s->base->count.space = space;
	s->makes = 0;
	s->begins = UINT32_MAX;
	if (space == SPACE_OK)
		count_room(s, &u);
	for (uint16_t i = 0; i < s->base->shard_count; i++) {
		struct replica *r = s->base->own[i];

		replica_set_space(r, space, shard_room(s, r));
	}
}

/* Each frame makes at most as many bytes of records as two of the largest have. */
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
 * Updates that come faster than they are done would wait ever longer, while their
 * clients ask again. So all shards together let no more of them wait than one has places for; the
 * rest is told BUSY while that is still cheap. So are all when the log has stood still for long,
 * and who comes when what is under way may fill it.
 */
void admission_count(struct shards *s)
{
	s->takes = min_u32(s->base->config.ops_max, s->begins);
	for (uint16_t i = 0; i < s->base->shard_count; i++)
		s->takes -= min_u32(s->takes, replica_ops(s->base->own[i]));
	if (s->waits_since_ns != 0 && s->base->now_ns >= s->waits_since_ns + STATS_MOMENT_NS)
		s->takes = 0;
}

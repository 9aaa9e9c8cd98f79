/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/hermes/generation.h"

#include "replication/core/crc.h"
#include "replication/hermes/hermes_priv.h"

#define ROUND_GENERATIONS 3u
#define STALE_GENERATIONS 2u
#define TAG_COMPLETE	  1u

/*
 * An unfinished join is tagged with the cluster ID. Unsafe recovery changes that ID, and thereby
 * accepts the disk as it is.
 */
static uint64_t incomplete_tag(const struct replica *r)
{
	return 0x8000u | (crc32c_u64(~0u, r->config.cluster) & 0x7fffu);
}

uint64_t generation_pack(const struct replica *r)
{
	const struct generation *g = &hermes_of(r)->generation;

	if (!r->config.reconcile)
		return 0;
	return (g->incomplete ? incomplete_tag(r) : TAG_COMPLETE) << GENERATION_BITS | g->logged;
}

void generation_unpack(struct replica *r, uint64_t packed)
{
	struct generation *g = &hermes_of(r)->generation;

	g->logged = g->durable = packed & GENERATION_MAX;
	g->incomplete = packed >> GENERATION_BITS == incomplete_tag(r);
}

/* The record is a floor note. */
static void log_generation(struct replica *r, uint64_t generation, struct actions *a)
{
	struct generation *g = &hermes_of(r)->generation;
	struct action *note = replica_action(a, ACTION_NOTE);

	g->logged = min_u64(generation, GENERATION_MAX);
	note->message = (struct wire_message) { .ts = { r->floor, 0 } };
	note->request_id.request = generation_pack(r);
	note->persist_seq = g->persist_seq = r->persist_next++;
}

void generation_begin_join(struct replica *r, struct actions *a)
{
	struct generation *g = &hermes_of(r)->generation;

	if (!r->config.reconcile || r->failed)
		return;
	g->incomplete = true;
	g->durable = GENERATION_UNKNOWN;
	log_generation(r, GENERATION_UNKNOWN, a);
}

void generation_on_view(struct replica *r)
{
	struct generation *g = &hermes_of(r)->generation;

	memset(g->peer, 0, sizeof(g->peer));
	g->heard = 0;
	/* Leave excluded disks behind, in case one later loses the records of its rejoin. */
	if (r->view.homes & ~r->view.members)
		g->validated |= ENTRY_TOMBSTONE;
}

void generation_on_period(struct replica *r)
{
	struct hermes_shard *h = hermes_of(r);
	struct generation *g = &h->generation;

	if (!r->config.reconcile)
		return;
	if (g->validated & ENTRY_TOMBSTONE)
		g->wanted_period = h->periods.ended;
	g->validated = 0;
	g->due_ns = 0;
}

void generation_on_report(struct replica *r, uint8_t from, uint64_t generation)
{
	struct generation *g = &hermes_of(r)->generation;

	if (!(g->heard & replica_bit(from)) || generation > g->peer[from])
		g->due_ns = 0;
	g->heard |= replica_bit(from);
	g->peer[from] = max_u64(g->peer[from], generation);
	if (g->logged != GENERATION_UNKNOWN && generation >= g->logged + STALE_GENERATIONS)
		view_retire(r);
}

bool generation_is_checked(const struct replica *r)
{
	const struct hermes_shard *h = hermes_of(r);

	return h->write_set != 0 && !h->retired &&
	       (r->view.members & h->others & ~h->generation.heard) == 0;
}

bool generation_covers(const struct replica *r, const struct entry *e)
{
	const struct generation *g = &hermes_of(r)->generation;

	return !r->config.reconcile || (int32_t)(g->covered_period - e->period) > 0;
}

static uint64_t newest_generation(const struct generation *g)
{
	uint64_t newest = g->logged;

	for (uint8_t n = 0; n < NODES_MAX; n++)
		newest = max_u64(newest, g->peer[n]);
	return newest;
}

/* may_advance: rule 1. A read-only view never qualifies, because it includes PEER_NOBODY. */
static bool may_advance(const struct replica *r)
{
	const struct generation *g = &hermes_of(r)->generation;

	if (g->incomplete && g->logged == GENERATION_UNKNOWN)
		return false; /* only a member can start the first generation */
	if (g->heard != replica_others(r))
		return false;
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if ((g->heard & replica_bit(n)) && g->peer[n] < g->logged)
			return false;
	return true;
}

/* schedule_round: ends a finished round and starts the next, at most one per HELLO interval. */
static void schedule_round(struct replica *r)
{
	struct generation *g = &hermes_of(r)->generation;

	if (g->round_end != 0 && g->logged >= g->round_end) {
		g->covered_period = g->round_period;
		g->round_end = 0;
	}
	if (g->round_end != 0 || g->wanted_period == g->covered_period ||
	    g->logged == GENERATION_UNKNOWN)
		return;
	if (r->now_ns < g->next_round_ns) {
		g->due_ns = g->next_round_ns;
		return;
	}
	g->round_period = g->wanted_period;
	g->round_end = g->logged + ROUND_GENERATIONS;
	g->next_round_ns = r->now_ns + r->config.hello_ns;
}

void generation_tick(struct replica *r, struct actions *a)
{
	struct hermes_shard *h = hermes_of(r);
	struct generation *g = &h->generation;
	uint64_t newest = newest_generation(g);

	if (!r->config.reconcile || !actions_room(a))
		return;
	g->due_ns = UINT64_MAX;
	if (g->persist_seq > r->durable_seq)
		return;
	g->persist_seq = 0;
	if (g->durable != g->logged) {
		g->durable = g->logged;
		view_announce(r);
	}
	/* An unverified disk may still lack deletes, so it must not claim a later generation. */
	if (r->failed || h->reconcile.unverified || !generation_is_checked(r))
		return;
	schedule_round(r);
	if (g->incomplete && h->join.done) {
		g->incomplete = false;
		log_generation(r, newest, a);
		h->join.persist_seq = g->persist_seq;
	} else if (newest > g->logged) {
		log_generation(r, newest, a);
	} else if ((g->round_end != 0 || g->logged == GENERATION_UNKNOWN) && may_advance(r)) {
		log_generation(r, g->logged + 1, a);
	}
}

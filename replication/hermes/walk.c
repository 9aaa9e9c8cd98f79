/* SPDX-License-Identifier: Apache-2.0 */
/* Schedules a replica's background walks through its own entries, with a budget for each tick. */
#include "replication/hermes/hermes_priv.h"

#define STEPS_PER_TICK 32u

/* In order of priority. A donor validates before it hashes, because it skips only Valid keys. */
enum walker {
	WALKER_NONE,
	WALKER_RECONCILE,
	WALKER_VALIDATE,
	WALKER_DIGEST,
	WALKER_SWEEP,
};

static enum walker current_walker(const struct replica *r)
{
	const struct hermes_shard *h = hermes_of(r);

	if (r->failed)
		return WALKER_NONE;
	if (reconcile_is_running(&h->reconcile) && reconcile_wants_entries(r))
		return WALKER_RECONCILE;
	if (h->reconcile.validating && r->member)
		return WALKER_VALIDATE;
	if (h->digest.phase == DIGEST_HASHING)
		return WALKER_DIGEST;
	return join_walk_due(r) ? WALKER_SWEEP : WALKER_NONE;
}

bool walk_is_due(const struct replica *r)
{
	return current_walker(r) != WALKER_NONE;
}

enum step_next walk_begin_tick(struct replica *r, struct actions *a)
{
	/* A walk also passes the entries of the other shards, which walk at the same time. */
	hermes_of(r)->walk_steps = max_u32(STEPS_PER_TICK / r->config.shard_count, 1);
	return walk_next_step(r, a);
}

enum step_next walk_next_step(struct replica *r, struct actions *a)
{
	struct hermes_shard *h = hermes_of(r);
	enum walker walker = current_walker(r);

	if (walker == WALKER_NONE || h->walk_steps == 0)
		return STEP_DONE;
	h->walk_steps--;
	if (walker == WALKER_SWEEP)
		a->walk_from = h->join.sweep_at;
	else if (walker == WALKER_DIGEST)
		a->walk_from = h->digest.cursor;
	else
		a->walk_from = h->reconcile.pass->cursor;
	return STEP_WALK;
}

void walk_on_entries(struct replica *r, const struct event *ev, struct actions *a)
{
	struct hermes_shard *h = hermes_of(r);

	switch (current_walker(r)) {
	case WALKER_NONE:
		break;
	case WALKER_RECONCILE:
		reconcile_on_walk(r, ev, a);
		break;
	case WALKER_VALIDATE:
		reconcile_validate(r, ev);
		break;
	case WALKER_DIGEST:
		digest_on_walk(&h->digest, ev);
		if (h->digest.phase == DIGEST_READY)
			compare_on_hashed(r);
		break;
	case WALKER_SWEEP:
		join_on_walk(r, ev, a);
		if (a->count != 0)
			h->walk_steps = 0; /* leave log bandwidth for new updates */
		break;
	}
}

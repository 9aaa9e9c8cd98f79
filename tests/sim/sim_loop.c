/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_loop.h"

#include "dataplane/worker_priv.h"
#include "storage/pace.h"
#include "tests/sim/sim.h"

#define OWN_WALK_MAX (64 * WALK_MAX) /* entries that one shard's timer may walk */

/* A worker's totals. */
struct work {
	uint64_t messages, records;
	uint64_t relocated, swept, walked;
};

static struct work work_of(const struct worker *w)
{
	return (struct work) { .messages = w->base.count.rx_messages,
			       .records = wal_seq_next(w->log.wal) - w->log.ring.relocations,
			       .relocated = w->log.ring.relocations,
			       .swept = w->shards.sweep_visits,
			       .walked = w->shards.walk_visits };
}

static void check(struct sim *s, const struct worker *w, const char *job, uint64_t done,
		  uint64_t limit)
{
	if (done > limit)
		sim_fail(s, FAILURE_INTERNAL,
			 "LOOP: node %u %s %llu entries in one iteration; the limit is %llu",
			 w->base.sb.node, job, (unsigned long long)done, (unsigned long long)limit);
}

/* Simulated runs are too short for the stalls that start pacing in production. */
static void force_pacing(struct worker *w, uint64_t pause_ns)
{
	struct pace *pace = wal_pace(w->log.wal);

	pace->pause_ns = pause_ns;
	pace->is_light = false;
	pace->round = PACE_MANY;
	pace->exempt_ns = 0;
}

uint32_t sim_loop_poll(struct sim *s, struct worker *w, uint64_t now_ns)
{
	struct work before = work_of(w), after;
	uint64_t earlier = wal_seq_next(w->log.wal) - w->background.seq; /* by a scripted view */
	uint64_t limit = w->base.config.slice_keys;
	uint32_t did;

	if (s->plan.gather_ns != 0)
		force_pacing(w, s->plan.gather_ns);
	did = worker_poll(w, now_ns);
	after = work_of(w);
	if (limit == 0)
		limit = SLICE_KEYS_DEFAULT;
	limit += 2 * (after.records - before.records + earlier) +
		 (after.messages - before.messages) / 8;
	check(s, w, "swept", after.swept - before.swept, min_u64(limit, BUDGET_KEYS_MAX));
	check(s, w, "relocated", after.relocated - before.relocated,
	      min_u64(limit * COMPACTION_TIGHT_TIMES, COMPACTION_STEPS_MAX));
	/* A shard's walk can resume after a stall and then start again. */
	check(s, w, "walked", after.walked - before.walked,
	      4 * limit + 2ull * FETCH_VISITS_MAX + 2ull * OWN_WALK_MAX * w->base.shard_count);
	return did;
}

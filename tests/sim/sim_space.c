/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_space.h"

#include "dataplane/worker_priv.h"
#include "replication/core/space/prune.h"
#include "replication/hermes/hermes_priv.h"
#include "replication/raft_shard/raft_shard_priv.h"
#include "replication/replica_inspect.h"
#include "storage/body.h"
#include "tests/sim/sim.h"

/* From dataplane/shards/sweep.c. */
#define SWEEP_IDLE_NS	 20000000ull
#define SWEEP_PASS_NS	 4000000000ull
#define SWEEP_PASS_LEAST 262144u

#define PASSES	   3u
#define QUEUE_KEYS 300u

struct census {
	uint32_t live, tombstones;
	bool half_used; /* the key table, the value memory or the log */
};

static struct census take_census(const struct sim *s, struct worker *w)
{
	struct store *store = worker_store(w);
	struct store_usage u = store_usage(store), limit = quota_usage(&w->shards);
	const uint64_t *extra = w->shards.quota.extra.of;
	uint64_t blob = u.blob_used + extra[RESOURCE_MEMORY] + w->shards.hosted.held.bytes;
	uint64_t logged = log_live(&w->log) + extra[RESOURCE_LOG] + w->log.held_bytes;
	struct census c = { 0 };

	for (uint32_t index = 0; index < u.keys_end; index++) {
		const struct entry *e = store_entry(store, index);

		if (!e || e->version == 0 || entry_exists(e))
			continue;
		c.tombstones++;
		blob -= min_u64(blob, e->blob_capacity);
		logged -= min_u64(logged, RECORD_HEAD_BYTES + e->key_bytes);
	}
	c.live = u.keys - c.tombstones;
	c.half_used =
		2 * (c.live + extra[RESOURCE_KEYS] + w->shards.hosted.held.keys) > limit.keys_max ||
		2 * (blob + w->shards.promised) > limit.blob_bytes ||
		2 * logged > min_u64(plan_log_holds(&s->plan), log_quota_size(&w->log)) * 85 / 100;
	return c;
}

bool sim_space_is_used(struct sim *s)
{
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		for (uint16_t i = 0; sim_node_holds(s, n) && i < sim_workers(s, n); i++)
			if (take_census(s, s->node[n].worker[i].worker).half_used)
				return true;
	return false;
}

static uint64_t nominal_pass_ns(const struct sim *s, uint64_t keys)
{
	uint64_t ns = s->plan.worker.sweep_ns;

	return (ns != 0 ? ns : SWEEP_PASS_NS) / (keys + SWEEP_PASS_LEAST) * keys;
}

uint64_t sim_space_slow_pass_ns(struct sim *s)
{
	uint32_t keys = 0;

	if (s->plan.worker.sweep_ns == 0 || (sim_edits_gone(s) && !sim_txn_has_lock(s)))
		return 0;
	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		for (uint16_t i = 0; sim_node_holds(s, n) && i < sim_workers(s, n); i++) {
			struct store *store = worker_store(s->node[n].worker[i].worker);

			keys = max_u32(keys, store_usage(store).keys_end);
		}
	}
	/* Each step of the sweep is rounded down to whole entries, which can halve its rate. */
	return 2 * nominal_pass_ns(s, keys);
}

/* An idle worker sweeps in steps of SWEEP_IDLE_NS. Hermes also waits for rounds of HELLOs. */
static uint64_t bound_ns(const struct sim *s)
{
	const struct worker_config *c = &s->plan.worker;
	uint64_t pass_ns = nominal_pass_ns(s, c->store.keys_max);

	return PASSES * (max_u64(pass_ns, SWEEP_IDLE_NS) + c->housekeeping_ns) + 10 * c->hello_ns;
}

/* A node can collect tombstones while it is in a view that accepts writes, and nothing fails. */
static bool can_collect(const struct sim *s, uint8_t node)
{
	const struct view *v = sim_view_latest(s);
	uint8_t up = 0;

	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if (s->node[n].up && !s->node[n].lost_state)
			up |= sim_bit(n);
	if (!v || !(view_write_set(v) & sim_bit(node)) ||
	    v->incarnation[node] != s->node[node].incarnation)
		return false;
	return !v->read_only && s->disturbed_ns < s->now_ns &&
	       (sim_is_raft(s) || (view_write_set(v) & ~up) == 0) &&
	       2 * raft_bits(up) > s->plan.nodes;
}

/* A Raft donor pins tombstones for a receiver that has crashed, until the transfer times out. */
static bool awaits_crashed_receiver(const struct sim *s, const struct worker *w)
{
	for (uint16_t i = 0; sim_is_raft(s) && i < w->base.shard_count; i++) {
		const struct replica *r = w->base.own[i];
		const struct snapshot_send *send = &raft_shard_of(r)->send;

		if (send->active && r->now_ns < send->until_ns &&
		    (!s->node[send->to].up ||
		     s->node[send->to].incarnation != send->to_incarnation))
			return true;
	}
	return false;
}

static void on_deleted(struct sim *s, const struct client_completion *done)
{
	if (sim_probe_succeeded(done))
		s->probe.queued++;
	else if (s->phase <= PHASE_DRAIN)
		sim_probe_delete(s, 0, s->probe.queued, on_deleted);
}

static void on_created(struct sim *s, const struct client_completion *done)
{
	if (done->status != STATUS_NO_SPACE)
		sim_probe_delete(s, 0, s->probe.queued, on_deleted);
}

static bool is_queue_due(const struct sim *s, uint8_t node)
{
	const struct sim_durability *d = &s->node[node].durability;

	return d->rejoining && s->now_ns - d->rejoin_ns > SWEEP_IDLE_NS && !s->probe.callback &&
	       s->phase <= PHASE_DRAIN && s->probe.queued < QUEUE_KEYS &&
	       s->plan.worker.store.keys_max < QUEUE_KEYS;
}

/* An update of a writable view is overdue at a shadow that has asked the members to wait. */
static bool awaits_shadow(const struct sim *s, const struct worker *w)
{
	for (uint16_t i = 0; !sim_is_raft(s) && i < w->base.shard_count; i++) {
		const struct replica *r = w->base.own[i];

		if (!r->view.read_only && (hermes_of(r)->stuck & prune_awaited_shadows(r)))
			return true;
	}
	return false;
}

void sim_space_poll(struct sim *s, uint8_t node, uint16_t worker)
{
	struct sim_worker *w = &s->node[node].worker[worker];
	struct census c;

	s->overlaps.polls_awaiting_shadow += awaits_shadow(s, w->worker);
	sim_quota_poll(s, node, worker);
	sim_flood_note_reserve(s, w->worker);
	sim_ballast_note_shortage(s, node, worker);
	if (is_queue_due(s, node))
		sim_probe_create(s, 0, s->probe.queued, on_created);
	if (w->worker->base.count.space == SPACE_OK || !can_collect(s, node) || w->short_ns == 0) {
		w->short_ns = w->census_ns = s->now_ns;
		return;
	}
	if (s->now_ns - w->census_ns < SWEEP_IDLE_NS / 4)
		return;
	w->census_ns = s->now_ns;
	c = take_census(s, w->worker);
	if (c.half_used || awaits_crashed_receiver(s, w->worker))
		w->short_ns = s->now_ns;
	else if (s->now_ns - w->short_ns > bound_ns(s))
		sim_fail(s, FAILURE_STALL,
			 "X-SPACE: worker %u of node %u has been short of space since %llu ns, "
			 "with %u live keys and %u tombstones in a table of %u",
			 worker, node, (unsigned long long)w->short_ns, c.live, c.tombstones,
			 s->plan.worker.store.keys_max);
}

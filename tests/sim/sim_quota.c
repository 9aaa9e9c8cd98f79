/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_quota.h"

#include "dataplane/worker_priv.h"
#include "replication/raft_shard/raft_shard_priv.h"
#include "replication/replica_inspect.h"
#include "storage/body.h"
#include "tests/sim/sim.h"

#define LOG_RESUME 82u /* percent; from dataplane/log/capacity.c */

static bool has_quota(const struct worker *w)
{
	return release_supports(replica_view(w->base.own[0])->version, FEATURE_QUOTA);
}

bool sim_quota_applies(const struct sim *s, uint64_t since_ns)
{
	return s->plan.service.on && s->quota.absent_ns < since_ns;
}

/* Returns the worker's part of an amount that the plan gives to its busiest worker. */
static uint64_t share(const struct sim *s, const struct worker *w, uint64_t amount)
{
	uint64_t most = (s->plan.shards + s->plan.workers - 1u) / s->plan.workers;

	return amount * w->base.shard_count / most;
}

/* A change of the worker count enlarges the nodes, but a node counts as before until it reports. */
static bool has_outdated_capacity(const struct sim *s, const struct worker *w)
{
	for (uint8_t n = 0; s->overlaps.worker_changes != 0 && n < NODES_MAX; n++) {
		const struct capacity *c = &w->shards.quota.nodes[n];

		if (c->workers != 0 &&
		    (c->workers != s->plan.workers ||
		     c->of[RESOURCE_KEYS] * w->base.shard_count <
			     share(s, w, s->plan.worker.store.keys_max) * s->plan.shards))
			return true;
	}
	return false;
}

/*
 * Returns whether a Raft worker's store mixes states of different ages: a shard is merging a
 * snapshot, or is behind while it shares the store with others. Each state may fill the quota, and
 * no replica may be discarded, so the node can only postpone an entry until the old keys are gone.
 */
static bool lags(const struct sim *s, const struct worker *w)
{
	for (uint16_t i = 0; sim_is_raft(s) && i < w->base.shard_count; i++) {
		const struct replica *r = w->base.own[i];

		if (raft_shard_of(r)->receive.active || raft_shard_of(r)->is_void)
			return true;
		if (w->base.shard_count > 1 &&
		    raft_shard_applied(r) + 1 < sim_raft_committed(s->rafts, w->base.shard[i] + 1u))
			return true;
	}
	return false;
}

/* A Hermes node must first show that the cluster survives its failed join, and that it retries. */
static bool needs_operator(const struct sim *s, uint8_t node)
{
	return s->quota.failures[node] >= (sim_is_raft(s) ? 1 : 2);
}

/*
 * Without a quota, the data can outgrow a node. No protocol can then restore that replica, so the
 * operator follows the advice of CAIRN-0205. A node that does not report the problem stays stuck.
 */
static void see_failure(struct sim *s, uint8_t node, struct worker *w)
{
	struct sim_node *n = &s->node[node];
	bool failed = false;

	for (uint16_t i = 0; i < w->base.shard_count; i++)
		failed |= w->base.own[i]->failed;
	if (!failed || wal_failed(w->log.wal) != 0 || s->quota.failed_life[node] == n->lives)
		return;
	s->quota.failed_life[node] = n->lives;
	sim_trace(s, "node %u reports that it is too small", node);
	if (!s->quota.was_exceeded)
		return;
	if (!needs_operator(s, node))
		s->quota.failures[node]++;
	if (sim_is_raft(s) && !(s->quota.enlarged & sim_bit(node))) {
		n->disk_error_ns =
			min_u64(n->disk_error_ns, s->now_ns + s->plan.service.recover_ns);
		s->fault_due_ns = min_u64(s->fault_due_ns, n->disk_error_ns);
	}
}

void sim_quota_on_start(struct sim *s, uint8_t node)
{
	if (!needs_operator(s, node) || (s->quota.enlarged & sim_bit(node)))
		return;
	s->quota.enlarged |= sim_bit(node);
	sim_trace(s, "the operator enlarges node %u", node);
}

bool sim_quota_has_space(const struct sim *s, struct worker *w, uint32_t bytes)
{
	const struct worker_config *c = &s->plan.worker;
	const uint64_t *extra = w->shards.quota.extra.of;
	struct store_usage u = store_usage(worker_store(w));
	uint64_t keys = share(s, w, c->store.keys_max), memory = share(s, w, c->store.blob_bytes);
	uint64_t log = share(s, w,
			     log_nominal(LOG_OFFSET + s->plan.log_bytes, s->plan.segment_bytes,
					 c->store.blob_bytes));
	uint64_t added = w->shards.promised + body_log_bytes(bytes) + bytes / 16;

	if (has_outdated_capacity(s, w))
		return false;
	if (c->store.blob_bytes < BLOB_SMALL_POOL_BYTES &&
	    w->base.config.store.blob_bytes >= BLOB_SMALL_POOL_BYTES)
		memory = memory / 4 * 3;
	keys -= min_u64(keys, max_u64(keys * c->space_low_permille / 1000, 2u * s->plan.shards));
	memory -= max_u64(memory * c->space_low_permille / 1000, memory / 16 * 5 / 4);
	log -= min_u64(log, w->log.ring.crash_reserve);
	return u.keys + extra[RESOURCE_KEYS] < keys &&
	       u.blob_used + extra[RESOURCE_MEMORY] + added < memory &&
	       log_live(&w->log) + w->log.ring.deferred_bytes + extra[RESOURCE_LOG] + added <
		       log * LOG_RESUME / 100;
}

void sim_quota_before_poll(struct sim *s, uint8_t node, uint16_t worker)
{
	s->quota.lagged = s->plan.service.on && lags(s, s->node[node].worker[worker].worker);
}

void sim_quota_poll(struct sim *s, uint8_t node, uint16_t worker)
{
	struct sim_worker *sw = &s->node[node].worker[worker];
	struct worker *w = sw->worker;
	bool has_space;

	if (w->base.shard_count == 0 || !s->plan.service.on)
		return;
	has_space = s->plan.ballast != 0 && sim_quota_has_space(s, w, 0);
	if (!has_quota(w) && replica_view(w->base.own[0])->epoch != 0) {
		s->quota.absent_ns = s->now_ns;
		s->quota.was_exceeded |= s->plan.sizes.doubled != 0 && !has_space;
	}
	see_failure(s, node, w);
	if (w->shards.failed_allocations != 0 && (s->quota.lagged || lags(s, w)))
		w->shards.failed_allocations = 0;
	if (w->shards.failed_allocations != 0 && !s->quota.was_exceeded)
		sim_violation(s, "X-QUOTA: worker %u of node %u cannot store an update", worker,
			      node);
	/* The worker judges its state before a poll, and updates quota.extra only then. */
	sw->polls_with_space = has_space && w->base.count.polls > 1 ? sw->polls_with_space + 1 : 0;
	if (sw->polls_with_space > 2 && w->base.count.space != SPACE_OK)
		sim_violation(s,
			      "X-QUOTA: worker %u of node %u is full below the quota, with %llu of "
			      "%llu log bytes and %llu promised",
			      worker, node, (unsigned long long)log_live(&w->log),
			      (unsigned long long)log_quota_size(&w->log),
			      (unsigned long long)w->shards.promised);
}

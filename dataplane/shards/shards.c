/* SPDX-License-Identifier: Apache-2.0 */
/* Delivers disk progress, timers, views and leases to all shards of a worker. */
#include "dataplane/shards/shards.h"

#include "replication/replica.h"
#include "replication/replica_inspect.h"

void shards_init(struct shards *s, struct tx *tx, struct log *log)
{
	s->base = log->base;
	s->tx = tx;
	s->log = log;
	s->store = log->store;
	s->wal = log->wal;
	fence_activate(&s->fence, false);
	s->nodes = (uint8_t)((1u << s->base->sb.node_count) - 1);
	quota_init(s);
	s->scans.order = store_order(s->store);
}

void shards_fail(struct shards *s)
{
	s->base->failed = true;
	s->log->fits_seq = 0;
	for (uint16_t i = 0; i < s->base->shard_count; i++)
		replica_fail(s->base->own[i]);
	readers_update_all(s);
}

uint32_t shards_durable(struct shards *s)
{
	uint32_t did = 0;

	for (uint16_t i = 0; i < s->base->shard_count && s->stalled != 0; i++) {
		struct event ev = { .kind = EVENT_TICK };

		if (s->stalled & 1ull << s->base->shard[i])
			shards_step(s, s->base->shard[i], &ev);
	}
	if (s->new_clock_seq == NEW_CLOCK_UNLOGGED)
		expiry_log_new_clocks(s);
	/* A new clock's record can be in a later batch than its first TTL (D-LOGGED). */
	if (s->log->durable < s->new_clock_seq)
		return did;
	for (uint16_t i = 0; i < s->base->shard_count && !s->base->apart; i++) {
		struct event ev = { .kind = EVENT_DURABLE, .durable_seq = s->log->durable };

		if (s->durable_delivered[i] == s->log->durable ||
		    !shards_step(s, s->base->shard[i], &ev))
			continue;
		s->durable_delivered[i] = s->log->durable;
		did++;
	}
	return did;
}

bool shards_is_durable(const struct shards *s, uint64_t seq)
{
	for (uint16_t i = 0; i < s->base->shard_count; i++)
		if (s->durable_delivered[i] < seq)
			return false;
	return true;
}

uint32_t shards_tick(struct shards *s)
{
	uint32_t did = 0;

	for (uint16_t i = 0; i < s->base->shard_count && !s->base->apart; i++) {
		struct event ev = { .kind = EVENT_TICK };

		if (replica_deadline_ns(s->base->own[i]) > s->base->now_ns)
			continue;
		shards_step(s, s->base->shard[i], &ev);
		/* A shard that waits for the log counts as idle. */
		did += !(s->stalled & 1ull << s->base->shard[i]);
	}
	if (s->locks.passed)
		lock_monitor_check_passing(s);
	if (!TAILQ_EMPTY(&s->watchers.held))
		did += watchers_poll(s);
	if (!lock_queue_is_empty(&s->lock_queue))
		did += lock_queue_poll(s);
	readers_update_all(s);
	return did;
}

uint64_t shards_deadline_ns(const struct shards *s)
{
	uint64_t deadline = watchers_deadline_ns(&s->watchers);

	if (!lock_queue_is_empty(&s->lock_queue))
		deadline = min_u64(deadline, lock_queue_deadline_ns(&s->lock_queue));
	for (uint16_t i = 0; i < s->base->shard_count && !s->base->apart; i++)
		deadline = min_u64(deadline, replica_deadline_ns(s->base->own[i]));
	return deadline;
}

bool shards_take_view(struct shards *s, const struct view *view)
{
	bool done = true;

	must(view->epoch > 0);
	for (uint16_t i = 0; i < s->base->shard_count; i++) {
		struct event ev = { .kind = EVENT_VIEW, .view = view };

		if (s->view_delivered[i] >= view->epoch)
			continue;
		if (!fence_admits_view(s, view))
			return false;
		store_allow_readers(s->store, s->base->shard[i], 0,
				    false); /* a view ends the lease */
		if (!shards_step(s, s->base->shard[i], &ev)) {
			done = false;
			continue;
		}
		s->view_delivered[i] = view->epoch;
		if (s->base->shard[i] == 0)
			fence_on_view(s, view);
	}
	return done;
}

bool shards_take_lease(struct shards *s, uint32_t epoch, uint64_t lease_end_ns,
		       bool is_indispensable)
{
	bool done = true;

	for (uint16_t i = 0; i < s->base->shard_count; i++) {
		struct event ev = { .kind = EVENT_LEASE,
				    .lease_epoch = epoch,
				    .lease_end_ns = lease_end_ns,
				    .is_indispensable = is_indispensable };

		if (shards_step(s, s->base->shard[i], &ev))
			continue;
		/* A step needs log space, but the other nodes must not wait for this node's disk.
		 */
		if (lease_end_ns == 0)
			replica_end_lease(s->base->own[i]);
		else
			done = false;
	}
	readers_update_all(s);
	return done;
}

uint32_t shards_epoch(const struct shards *s)
{
	uint32_t epoch = UINT32_MAX;

	for (uint16_t i = 0; i < s->base->shard_count; i++)
		epoch = (uint32_t)min_u64(epoch, replica_view(s->base->own[i])->epoch);
	return epoch;
}

bool shards_joined(const struct shards *s)
{
	for (uint16_t i = 0; i < s->base->shard_count; i++) {
		if (!replica_status(s->base->own[i]).joined)
			return false;
	}
	return true;
}

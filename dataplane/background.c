/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/log/spilling.h"
#include "dataplane/shards/flush_guard.h"
#include "dataplane/tx/seal.h"
#include "dataplane/worker_priv.h"

#define KEYS_PER_RECORD	 2u /* each write may later need a relocation, or visits by the sweep */
#define MESSAGES_PER_KEY 8u
#define HELD_BYTES_MAX	 (32u << 10) /* a client's write may have to queue behind the batch */

static void housekeep(struct worker *w)
{
	w->housekeeping_ns = w->base.now_ns + w->base.config.housekeeping_ns;
	w->link_up = netdev_maintain(w->base.net, w->base.now_ns);
	links_housekeep(&w->links);
	bundler_housekeep(&w->tx);
	if (w->base.guard)
		seal_housekeep(&w->tx);
	expiry_housekeep(&w->shards);
	lock_monitor_housekeep(&w->shards);
	scan_index_check(&w->shards);
	quota_housekeep(&w->shards);
	hosted_space_housekeep(&w->shards);
	flush_guard_housekeep(&w->shards);
	commit_space_publish(&w->shards, false);
	feed_expire(&w->shards.watchers.feed, w->base.now_ns);
	verify_housekeep(&w->verify);
	w->shards.observed = w->shards.watchers.feed.topic_count != 0 ||
			     w->shards.follows.count != 0 || flush_guard_is_active(&w->shards);
	spilling_housekeep(&w->log);
	wal_scrub(w->log.wal, w->base.now_ns, w->base.config.scrub_ns);
	w->log.fits_seq = 0; /* it may have found that the disk fails */
	worker_publish(w);
	if (w->base.config.on_growth)
		w->base.config.on_growth(w->base.config.growth_context, w->log.store);
	if (w->base.config.service)
		view_service_housekeep(&w->service);
}

static uint32_t budget_of(const struct worker *w)
{
	uint32_t slice = w->base.config.slice_keys;
	uint64_t records = wal_seq_next(w->log.wal) - w->background.seq;
	uint64_t messages = w->base.count.rx_messages - w->background.messages;
	uint64_t share = records * KEYS_PER_RECORD + messages / MESSAGES_PER_KEY;

	return (uint32_t)min_u64((slice != 0 ? slice : SLICE_KEYS_DEFAULT) + share,
				 BUDGET_KEYS_MAX);
}

static uint32_t serve_walks(struct worker *w, uint32_t budget, bool is_idle)
{
	struct shards *s = &w->shards;
	uint32_t did = 0;

	if (s->scans.parked != 0) {
		shards_resume_scan(s);
		worker_lap(w, LOOP_SCAN);
		did++;
	}
	if (!fetch_queue_is_empty(&s->fetches) && fetch_queue_is_due(s)) {
		fetch_queue_serve(s, budget);
		worker_lap(w, LOOP_CATCH_UP);
		did++;
	}
	if (scan_index_backlog(s) != 0) {
		did += scan_index_poll(s, is_idle && did == 0 && !w->log.ring.active);
		worker_lap(w, LOOP_SCAN);
	}
	return did;
}

/* Readers may wait for a key that is expiring, so its record is held only while the sweep runs. */
static bool sweep(struct worker *w, uint32_t budget)
{
	struct background *b = &w->background;
	uint64_t seq = wal_seq_next(w->log.wal);

	if (shards_sweep(&w->shards, budget))
		worker_lap(w, LOOP_SWEEP);
	if (wal_seq_next(w->log.wal) != seq) {
		if (b->swept_seq == 0)
			b->sweep_end_ns = w->base.now_ns + w->base.config.retransmit_ns / 8;
		b->swept_seq = wal_seq_next(w->log.wal) - 1;
	}
	if (b->swept_seq != 0 && (w->shards.sweep_owed == 0 || w->base.now_ns >= b->sweep_end_ns)) {
		b->awaited_seq = max_u64(b->awaited_seq, b->swept_seq);
		b->swept_seq = 0;
	}
	return w->shards.sweep_owed != 0;
}

static bool compact(struct worker *w, uint32_t budget)
{
	uint32_t turn = w->log.ring.turn;
	enum compaction_state state = compaction_poll(&w->log, budget);

	if (state == COMPACTION_ACTIVE || state == COMPACTION_READING)
		w->background.relocation_ns = w->base.now_ns + w->base.config.housekeeping_ns;
	else if (state == COMPACTION_BLOCKED)
		w->background.relocation_ns = 0;
	if (state != COMPACTION_IDLE || turn != w->log.ring.turn)
		worker_lap(w, LOOP_COMPACTION);
	return state == COMPACTION_ACTIVE;
}

uint32_t background_poll(struct worker *w, bool is_idle)
{
	struct background *b = &w->background;
	uint32_t budget = budget_of(w), did;

	if (w->base.now_ns >= w->housekeeping_ns) {
		housekeep(w);
		worker_lap(w, LOOP_HOUSEKEEPING);
	}
	if (w->base.now_ns >= w->verify.due_ns) {
		verify_step(&w->verify);
		worker_lap(w, LOOP_VERIFICATION);
	}
	did = serve_walks(w, budget, is_idle);
	if (wal_seq_next(w->log.wal) != b->seq)
		b->awaited_seq = wal_seq_next(w->log.wal) - 1;
	census_poll(&w->shards);
	did += sweep(w, budget);
	did += compact(w, budget);
	if (spilling_poll(&w->log)) {
		worker_lap(w, LOOP_LOG);
		did++;
	}
	b->seq = wal_seq_next(w->log.wal);
	b->messages = w->base.count.rx_messages;
	return did;
}

uint64_t background_deadline_ns(const struct worker *w)
{
	const struct shards *s = &w->shards;
	/* No frame can wake a worker whose link is down, so it must check the link on time. */
	uint64_t delay_ns = w->link_up ? w->base.config.lazy_ns : 0;

	if ((w->log.ring.active && !w->log.ring.is_reading) || s->sweep_owed != 0 ||
	    s->scans.parked != 0 || fetch_queue_is_due(s) || scan_index_is_due(s))
		return w->base.now_ns;
	return min_u64(min_u64(w->housekeeping_ns + delay_ns, w->verify.due_ns),
		       spilling_deadline_ns(&w->log));
}

uint64_t background_hold_ns(const struct worker *w)
{
	const struct background *b = &w->background;
	uint64_t hold_ns = b->swept_seq != 0 ? b->sweep_end_ns : b->relocation_ns;

	if (hold_ns <= w->base.now_ns || wal_seq_next(w->log.wal) != b->seq ||
	    b->awaited_seq > wal_submitted(w->log.wal))
		return 0;
	/* When space is short, its accounting relies on batches with little padding. */
	if (wal_open_bytes(w->log.wal) >= HELD_BYTES_MAX && !space_is_throttled(&w->log))
		return 0;
	return hold_ns;
}

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The polling loop: frames in, protocol steps, log and frames out. The loop itself is worker_poll;
 * everything above it is one of its calls.
 */
#include "dataplane/tx/seal.h"
#include "dataplane/worker_priv.h"

/* ---- disk, timers, housekeeping -------------------------------------------------------------- */

static uint32_t complete(struct worker *w)
{
	uint64_t durable = wal_poll(w->log.wal);

	if (wal_failed(w->log.wal) != 0 && !w->base.failed)
		shards_fail(&w->shards);
	if (durable != w->log.durable && w->base.config.extent)
		atomic_store_explicit(w->base.config.extent, wal_extent(w->log.wal),
				      memory_order_relaxed);
	w->log.durable = durable;
	sampler_durable(&w->base.sampler, w->base.now_ns, durable);
	if (w->base.tap.want == TAP_ALL)
		tapping_log(&w->base, wal_submitted(w->log.wal), w->log.durable);
	return shards_durable(&w->shards);
}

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
	commit_space_publish(&w->shards, false);
	feed_expire(&w->shards.watchers.feed, w->base.now_ns);
	verify_housekeep(&w->verify);
	w->shards.observed =
		w->shards.watchers.feed.topic_count != 0 || w->shards.follows.count != 0;
	wal_scrub(w->log.wal, w->base.now_ns, w->base.config.scrub_ns);
	w->log.fits_seq = 0; /* it may have found that the disk fails */
	worker_publish(w);
	if (w->base.config.service)
		view_service_housekeep(&w->service);
}

/* ---- the loop -------------------------------------------------------------------------------- */

/* send: pieces of large values leave behind all else. */
static void send(struct worker *w)
{
	tx_flush(&w->tx);
	if (large_serve(&w->large) != 0)
		tx_flush(&w->tx);
}

/* send_and_write: frames first: peers write their logs while we write ours. */
static void send_and_write(struct worker *w)
{
	send(w);
	if (sampler_poll(&w->base.sampler, w->base.now_ns, wal_seq_next(w->log.wal) - 1))
		sampler_sent(&w->base.sampler, w->base.now_ns, base_clock_ns(&w->base));
	w->log.fits_seq = 0; /* batches are closed */
	if (wal_submit(w->log.wal, w->base.now_ns) != 0 && !w->base.failed)
		shards_fail(&w->shards);
	if (sampler_waits(&w->base.sampler))
		sampler_submitted(&w->base.sampler, w->base.now_ns, wal_submitted(w->log.wal));
	if (w->base.tap.want == TAP_ALL)
		tapping_log(&w->base, wal_submitted(w->log.wal), w->log.durable);
}

uint32_t worker_poll(struct worker *w, uint64_t now_ns)
{
	uint32_t did;

	w->base.now_ns = max_u64(w->base.now_ns, now_ns);
	w->service.round_ns = w->base.now_ns;
	if (w->base.config.tap)
		w->base.tap.want =
			atomic_load_explicit(&w->base.config.tap->want, memory_order_acquire);
	links_refresh(&w->links);
	admission_refresh(&w->shards);
	did = complete(w);
	did += rx_poll(&w->rx);
	large_poll(&w->large);
	did += shards_tick(&w->shards);
	did += sequencer_poll(w->sequencer);
	did += confirm_poll(&w->tx);
	if (w->base.config.service)
		did += view_service_poll(&w->service);
	if (now_ns >= w->housekeeping_ns)
		housekeep(w);
	if (w->base.now_ns >= w->verify.due_ns)
		verify_step(&w->verify);
	shards_sweep(&w->shards);
	did += compaction_poll(&w->log);
	send_and_write(w);
	if (w->shards.scans.order->backlog != 0)
		scan_index_poll(&w->shards, did == 0);
	w->base.count.polls++;
	w->base.count.polls_idle += did == 0;
	return did;
}

void worker_save_clocks(struct worker *w, uint64_t now_ns)
{
	for (uint16_t i = 0; i < w->base.shard_count && !w->base.apart; i++)
		(void)expiry_save(&w->shards, i, now_ns);
}

bool worker_flush(struct worker *w, uint64_t now_ns)
{
	(void)wal_poll(w->log.wal);
	return !wal_busy(w->log.wal) || wal_flush(w->log.wal, now_ns) != 0;
}

void worker_end(struct worker *w, uint64_t now_ns)
{
	w->base.now_ns = max_u64(w->base.now_ns, now_ns);
	if (w->base.config.service)
		view_service_end(&w->service);
	send(w);
}

/* housekeeping_due: a link that is down has nobody who would wake us. */
static uint64_t housekeeping_due(const struct worker *w)
{
	return w->housekeeping_ns + (w->link_up ? w->base.config.lazy_ns : 0);
}

uint64_t worker_deadline_ns(const struct worker *w)
{
	uint64_t deadline = min_u64(housekeeping_due(w), wal_deadline_ns(w->log.wal));

	if (rx_due(&w->rx))
		return w->base.now_ns;
	deadline = min_u64(deadline, confirm_deadline_ns(&w->tx));
	deadline = min_u64(deadline, large_deadline_ns(&w->large));
	deadline = min_u64(deadline, shards_deadline_ns(&w->shards));
	deadline = min_u64(deadline, sequencer_deadline_ns(w->sequencer));
	deadline = min_u64(deadline, w->verify.due_ns);
	if (w->base.config.service)
		deadline = min_u64(deadline, view_service_deadline_ns(&w->service));
	return deadline;
}

bool worker_is_writing(const struct worker *w)
{
	return wal_submitted(w->log.wal) > w->log.durable;
}

bool worker_has_news(struct worker *w)
{
	bool news = w->base.news;

	w->base.news = false;
	return news;
}

void worker_count_ends(struct worker *w, const struct worker_ends *ends)
{
	w->base.count.woken_port = ends->port;
	w->base.count.woken_disk = ends->disk;
	w->base.count.woken_bell = ends->bell;
	w->base.count.woken_deadline = ends->deadline;
	w->base.count.woken_vain = ends->vain;
}

/* ---- views and leases ------------------------------------------------------------------------ */

bool worker_install_view(struct worker *w, const struct view *view, uint64_t now_ns)
{
	bool done;

	w->base.now_ns = max_u64(w->base.now_ns, now_ns);
	(void)sequencer_poll(w->sequencer);
	done = shards_take_view(&w->shards, view);
	send_and_write(w);
	return done;
}

bool worker_set_lease(struct worker *w, uint32_t epoch, uint64_t lease_end_ns, uint64_t now_ns)
{
	bool done;

	w->base.now_ns = max_u64(w->base.now_ns, now_ns);
	done = shards_take_lease(&w->shards, epoch, lease_end_ns);
	send_and_write(w);
	return done;
}

uint32_t worker_epoch(const struct worker *w)
{
	return shards_epoch(&w->shards);
}

bool worker_joined(const struct worker *w)
{
	return shards_joined(&w->shards);
}

uint32_t worker_disk_id(const struct superblock *sb)
{
	return superblock_disk(sb->disk_id);
}

bool worker_has_forgotten(const struct worker *w)
{
	return w->service.forgot;
}

const struct membership *worker_membership(const struct worker *w)
{
	return w->service.membership;
}

bool worker_wants_restart(const struct worker *w, uint32_t *ret_above)
{
	uint64_t restart = atomic_load_explicit(&w->service.restart, memory_order_acquire);

	if (restart != 0)
		*ret_above = (uint32_t)restart;
	return restart != 0;
}

uint64_t worker_log_lacks(const struct worker *w)
{
	return log_shortfall(&w->log);
}

/* ---- for tests ------------------------------------------------------------------------------- */

int64_t worker_log_slack(const struct worker *w)
{
	return space_slack(&w->log);
}

const struct wal *worker_wal(const struct worker *w)
{
	return w->log.wal;
}

struct store *worker_store(struct worker *w)
{
	return w->log.store;
}

struct replica *worker_replica(struct worker *w, uint16_t shard)
{
	return shard < SHARDS_MAX ? w->base.replica[shard] : NULL;
}

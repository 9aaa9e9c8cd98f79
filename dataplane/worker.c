/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The polling loop: frames in, protocol steps, log and frames out. The loop itself is worker_poll;
 * everything above it is one of its calls.
 */
#include "dataplane/worker_priv.h"

/* ---- disk, timers, housekeeping -------------------------------------------------------------- */

static uint32_t complete(struct worker *w)
{
	uint64_t durable = wal_poll(w->wal);
	uint32_t did = 0;

	if (wal_failed(w->wal) != 0 && !w->failed)
		worker_fail(w);
	w->durable = durable;
	follow_durable(&w->follow, w->now_ns, durable);
	if (w->tap.want == TAP_ALL)
		worker_tap_log(w);
	worker_step_stalled(w);
	for (uint16_t i = 0; i < w->shard_count && !w->apart; i++) {
		struct event ev = { .kind = EVENT_DURABLE, .durable_seq = durable };

		if (w->durable_told[i] == durable || !worker_step(w, w->shards[i], &ev))
			continue;
		w->durable_told[i] = durable;
		did++;
	}
	return did;
}

static uint32_t turn_timers(struct worker *w)
{
	uint32_t did = 0;

	for (uint16_t i = 0; i < w->shard_count && !w->apart; i++) {
		struct event ev = { .kind = EVENT_TICK };

		if (replica_deadline_ns(w->replica[w->shards[i]]) > w->now_ns)
			continue;
		worker_step(w, w->shards[i], &ev);
		did += !(w->stalled & 1ull << w->shards[i]); /* waiting for the log is idling */
	}
	return did;
}

static void housekeep(struct worker *w)
{
	w->housekeeping_ns = w->now_ns + w->config.housekeeping_ns;
	w->link_up = netdev_maintain(w->net, w->now_ns);
	worker_links_keep(w);
	wal_scrub(w->wal, w->now_ns, w->config.scrub_ns);
	w->fits_seq = 0; /* it may have found that the disk fails */
	worker_publish(w);
	if (w->config.service)
		worker_service_housekeep(w);
}

/* ---- the loop -------------------------------------------------------------------------------- */

/* send_and_write: frames first: peers write their logs while we write ours. */
static void send_and_write(struct worker *w)
{
	worker_tx_end(w);
	if (follow_round(&w->follow, w->now_ns, wal_seq_next(w->wal) - 1))
		follow_sent(&w->follow, w->now_ns, worker_clock_ns(w));
	w->fits_seq = 0; /* batches are closed */
	if (wal_submit(w->wal, w->now_ns) != 0 && !w->failed)
		worker_fail(w);
	if (follow_waits(&w->follow))
		follow_submitted(&w->follow, w->now_ns, wal_submitted(w->wal));
	if (w->tap.want == TAP_ALL)
		worker_tap_log(w);
}

uint32_t worker_poll(struct worker *w, uint64_t now_ns)
{
	uint32_t did;

	w->now_ns = max_u64(w->now_ns, now_ns);
	w->service.round_ns = w->now_ns;
	if (w->config.tap)
		w->tap.want = atomic_load_explicit(&w->config.tap->want, memory_order_acquire);
	worker_links_look(w);
	worker_look_after_space(w);
	did = complete(w);
	did += worker_rx(w);
	worker_body_turn(w);
	did += turn_timers(w);
	did += worker_confirm_turn(w);
	if (w->config.service)
		did += worker_service_turn(w);
	if (now_ns >= w->housekeeping_ns)
		housekeep(w);
	worker_sweep(w);
	did += worker_ring_turn(w);
	send_and_write(w);
	if (w->config.disk_blocks)
		w->service.busy_ns += worker_clock_ns(w) - min_u64(now_ns, worker_clock_ns(w));
	w->count.polls++;
	w->count.polls_idle += did == 0;
	return did;
}

void worker_end(struct worker *w, uint64_t now_ns)
{
	w->now_ns = max_u64(w->now_ns, now_ns);
	if (w->config.service)
		worker_service_end(w);
	worker_tx_end(w);
}

/* housekeeping_due: a link that is down has nobody who would wake us. */
static uint64_t housekeeping_due(const struct worker *w)
{
	return w->housekeeping_ns + (w->link_up ? w->config.lazy_ns : 0);
}

uint64_t worker_deadline_ns(const struct worker *w)
{
	uint64_t deadline = min_u64(housekeeping_due(w), wal_deadline_ns(w->wal));

	if (worker_rx_due(w))
		return w->now_ns;
	deadline = min_u64(deadline, worker_confirm_deadline_ns(w));
	deadline = min_u64(deadline, worker_body_deadline_ns(w));
	for (uint16_t i = 0; i < w->shard_count && !w->apart; i++)
		deadline = min_u64(deadline, replica_deadline_ns(w->replica[w->shards[i]]));
	if (w->config.service)
		deadline = min_u64(deadline, worker_service_deadline_ns(w));
	return deadline;
}

bool worker_has_news(struct worker *w)
{
	bool news = w->news;

	w->news = false;
	return news;
}

void worker_count_ends(struct worker *w, const struct worker_ends *ends)
{
	w->count.woken_port = ends->port;
	w->count.woken_disk = ends->disk;
	w->count.woken_bell = ends->bell;
	w->count.woken_deadline = ends->deadline;
	w->count.woken_vain = ends->vain;
}

/* ---- views and leases ------------------------------------------------------------------------ */

bool worker_take_view(struct worker *w, const struct view *view)
{
	bool done = true;

	must(view->epoch > 0);
	for (uint16_t i = 0; i < w->shard_count; i++) {
		struct event ev = { .kind = EVENT_VIEW, .view = view };

		if (w->view_told[i] >= view->epoch)
			continue;
		if (worker_step(w, w->shards[i], &ev))
			w->view_told[i] = view->epoch;
		else
			done = false;
	}
	return done;
}

bool worker_install_view(struct worker *w, const struct view *view, uint64_t now_ns)
{
	bool done;

	w->now_ns = max_u64(w->now_ns, now_ns);
	done = worker_take_view(w, view);
	send_and_write(w);
	return done;
}

bool worker_take_lease(struct worker *w, uint32_t epoch, uint64_t lease_ns)
{
	bool done = true;

	for (uint16_t i = 0; i < w->shard_count; i++) {
		struct event ev = { .kind = EVENT_LEASE,
				    .lease_epoch = epoch,
				    .lease_ns = lease_ns };

		done &= worker_step(w, w->shards[i], &ev);
	}
	return done;
}

bool worker_set_lease(struct worker *w, uint32_t epoch, uint64_t lease_ns, uint64_t now_ns)
{
	bool done;

	w->now_ns = max_u64(w->now_ns, now_ns);
	done = worker_take_lease(w, epoch, lease_ns);
	send_and_write(w);
	return done;
}

uint32_t worker_epoch(const struct worker *w)
{
	uint32_t epoch = UINT32_MAX;

	for (uint16_t i = 0; i < w->shard_count; i++)
		epoch = (uint32_t)min_u64(epoch, replica_view(w->replica[w->shards[i]])->epoch);
	return epoch;
}

bool worker_joined(const struct worker *w)
{
	for (uint16_t i = 0; i < w->shard_count; i++) {
		if (!replica_joined(w->replica[w->shards[i]]))
			return false;
	}
	return true;
}

/* ---- for tests ------------------------------------------------------------------------------- */

const struct wal *worker_wal(const struct worker *w)
{
	return w->wal;
}

struct store *worker_store(struct worker *w)
{
	return w->store;
}

struct replica *worker_replica(struct worker *w, uint16_t shard)
{
	return shard < SHARDS_MAX ? w->replica[shard] : NULL;
}

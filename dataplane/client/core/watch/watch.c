/* SPDX-License-Identifier: Apache-2.0 */
/* Schedules the requests of all watches on the operations reserved for them. */
#include <stdlib.h>

#include "dataplane/client/core/watch/watch_priv.h"
#include "replication/core/time_units.h"

#define TIMEOUT_RETRANSMITS 25u

struct watch_client *watch_client_create(struct client_core *core, uint32_t slots)
{
	struct watch_client *c = calloc(1, sizeof(*c) + sizeof(c->requests[0]) * 2 * slots);

	if (!c)
		return NULL;
	c->served_ns = calloc(core->session_count, sizeof(*c->served_ns));
	if (!c->served_ns) {
		free(c);
		return NULL;
	}
	c->core = core;
	c->seed = core_random(core);
	c->slots = slots;
	TAILQ_INIT(&c->runnable);
	for (uint32_t i = 0; i < 2 * slots; i++)
		c->requests[i].next_free = i + 1;
	return c;
}

static void destroy(struct watch *w)
{
	LIST_REMOVE(w, all);
	watch_keys_free(w);
	free(w->timers);
	for (uint32_t i = 0; w->lanes && i < w->lane_count; i++)
		free(w->lanes[i].resume);
	free(w->lanes);
	free(w);
}

void watch_client_destroy(struct watch_client *c)
{
	struct watch *next;

	if (!c)
		return;
	for (struct watch *w = LIST_FIRST(&c->all); w; w = next) {
		next = LIST_NEXT(w, all);
		destroy(w);
	}
	for (uint32_t i = 0; i < 2 * c->slots; i++)
		free(c->requests[i].event);
	free(c->served_ns);
	free(c);
}

static void wake(struct watch *w)
{
	if (!w->is_runnable)
		TAILQ_INSERT_TAIL(&w->client->runnable, w, runnable);
	w->is_runnable = true;
}

/* ---- the caller's side ----------------------------------------------------------------------- */

struct watch *watch_open(struct watch_client *c, const struct watch_config *config)
{
	struct watch *w = c->open_count < CAIRN_WATCHES_MAX
				  ? calloc(1, sizeof(*w) + config->key_bytes)
				  : NULL;

	if (!w)
		return NULL;
	w->client = c;
	w->config = *config;
	if (config->key_bytes != 0)
		memcpy(w->key, config->key, config->key_bytes);
	w->config.key = w->key;
	w->node = CLIENT_NODE_UNKNOWN;
	w->cluster = c->core->clusters;
	w->probe = (struct lane) { .first = config->server, .operation = NONE };
	STAILQ_INIT(&w->stale);
	STAILQ_INIT(&w->events);
	LIST_INSERT_HEAD(&c->all, w, all);
	c->open_count++;
	watch_sync(w);
	return w;
}

static void end_polls(struct watch *w)
{
	for (uint32_t i = 0; i < w->lane_count; i++)
		if (w->lanes[i].operation != NONE)
			core_hurry(w->client->core, w->lanes[i].operation);
}

void watch_close(struct watch *w)
{
	w->closed = true;
	w->client->open_count--;
	w->client->closing++;
	end_polls(w);
	wake(w);
}

void watch_sync(struct watch *w)
{
	w->sync_number++;
	w->syncing = true;
	w->counted = w->synced = false;
	w->quiet = w->stale_count == 0 && w->reads == 0;
	for (uint32_t i = 0; i < w->lane_count; i++)
		w->lanes[i].sync = SYNC_BARRIER;
	end_polls(w);
	wake(w);
}

void watch_drain(struct watch *w, bool pause)
{
	w->draining = true;
	w->pausing = pause;
	watch_sync(w);
}

void watch_pause(struct watch *w, bool pause)
{
	w->pausing = pause && w->draining;
}

uint32_t watch_gaps(const struct watch *w)
{
	return w->gaps;
}

bool watch_is_ready(const struct watch *w)
{
	return w->event_count != 0 || w->synced || w->stalled || w->error != STATUS_OK;
}

enum status watch_next(struct watch *w, const struct watch_event **ret_event)
{
	bool stalled = w->stalled;

	free(w->taken);
	w->taken = NULL;
	if (w->synced && w->synced_after == 0) {
		w->synced = false;
		*ret_event = &w->synced_event;
		return STATUS_OK;
	}
	if (w->event_count == 0) {
		w->stalled = false;
		return w->error != STATUS_OK ? w->error
		       : stalled	     ? STATUS_NOT_SERVING
					     : STATUS_NOT_FOUND;
	}
	w->taken = STAILQ_FIRST(&w->events);
	STAILQ_REMOVE_HEAD(&w->events, queue);
	w->event_count--;
	w->synced_after -= w->synced;
	wake(w);
	*ret_event = &w->taken->event;
	return STATUS_OK;
}

uint8_t watch_node(const struct watch *w)
{
	return w->node;
}

/* ---- requests -------------------------------------------------------------------------------- */

uint64_t watch_timeout_ns(const struct watch *w)
{
	return TIMEOUT_RETRANSMITS * w->client->core->config.retransmit_ns;
}

uint8_t watch_hold_ms(const struct watch *w)
{
	uint64_t hold_ns =
		(w->pausing ? 1 : WATCH_HOLD_RETRANSMITS) * w->client->core->config.retransmit_ns;

	return (uint8_t)min_u64(hold_ns / NSEC_PER_MSEC + 1, CHANGES_HOLD_MS_MAX);
}

void watch_call_at(const struct watch_client *c, uint64_t at_ns)
{
	if (c->core->watch_due_ns == 0 || at_ns < c->core->watch_due_ns)
		c->core->watch_due_ns = at_ns;
}

uint32_t watch_submit(const struct watch_request *q, struct client_op *op)
{
	struct watch_client *c = q->watch->client;
	uint32_t slot = c->first_free, operation = c->core->free.head;

	must(slot < 2 * c->slots);
	c->first_free = c->requests[slot].next_free;
	c->requests[slot] = *q;
	c->requests[slot].sent_ns = c->now_ns;
	c->reads += !q->is_poll;
	q->watch->requests++;
	if (!op->any)
		op->server = q->lane->server;
	op->shard = q->lane->shard;
	op->watch = true;
	op->tag = slot;
	must(client_core_submit(c->core, op, c->now_ns) == STATUS_OK);
	return operation;
}

bool watch_check_fatal(struct watch *w, const struct client_completion *done)
{
	if (done->status == STATUS_NOT_SERVING || done->status == STATUS_BUSY)
		return false;
	w->error = done->status == STATUS_NOT_FOUND ? STATUS_BAD_REQUEST : done->status;
	w->node = done->node;
	return true;
}

bool watch_is_failing(const struct watch *w, uint64_t ns)
{
	for (uint32_t i = 0; w->lanes && i < w->lane_count; i++)
		if (w->lanes[i].failing && w->client->now_ns - w->lanes[i].failed_ns >= ns)
			return true;
	return false;
}

void watch_check_stall(struct watch *w, uint64_t *since_ns)
{
	if (w->client->now_ns - *since_ns < w->client->core->config.timeout_ns)
		return;
	*since_ns = w->client->now_ns;
	w->stalled = true;
}

static bool is_active(struct watch *w)
{
	if (w->error == STATUS_OK && w->cluster != w->client->core->clusters)
		w->error = STATUS_CONFLICT;
	return !w->closed && w->error == STATUS_OK;
}

void watch_add(struct watch *w, struct cairn_bytes key)
{
	if (is_active(w))
		watch_keys_note(
			w, &w->lanes[op_shard_of(w->client->core, key.data, (uint32_t)key.bytes)],
			key, NULL);
}

static void on_completion(struct watch_client *c, const struct client_completion *done)
{
	struct watch_request *q = &c->requests[done->tag];

	q->watch->requests--;
	c->reads -= !q->is_poll;
	if (q->is_poll)
		q->lane->operation = NONE;
	if (is_active(q->watch))
		q->done(q, done);
	wake(q->watch);
	free(q->event);
	*q = (struct watch_request) { .next_free = c->first_free };
	c->first_free = (uint32_t)done->tag;
}

/* ---- scheduling ------------------------------------------------------------------------------ */

/* Closed watches keep their poll slots until their requests end. A new watch waits for that. */
static void create_lanes(struct watch *w)
{
	struct watch_client *c = w->client;
	bool single = w->config.kind == CHANGES_KEY;
	uint32_t count = single ? 1 : c->core->shard_count;

	if (c->lanes + count <= c->slots && c->lane_owners < CAIRN_WATCHES_MAX)
		w->lanes = calloc(count, sizeof(*w->lanes));
	else if (c->closing != 0)
		return;
	if (!w->lanes) {
		w->error = STATUS_BUSY;
		return;
	}
	c->lanes += count;
	c->lane_owners++;
	w->lane_count = count;
	for (uint32_t i = 0; i < count; i++)
		w->lanes[i] = (struct lane) {
			.shard = (uint16_t)(single ? op_shard_of(c->core, w->key,
								 w->config.key_bytes)
						   : i),
			.first = w->probe.first,
			.operation = NONE,
		};
}

static bool lanes_are_synced(const struct watch *w)
{
	for (const struct lane *l = w->lanes; l < w->lanes + w->lane_count; l++)
		if (l->sync != SYNC_DONE || l->scanning || l->scan_due)
			return false;
	return true;
}

static bool reads_keys(const struct watch *w)
{
	return w->config.kind != CHANGES_LOCKS || w->draining;
}

void watch_report_synced(struct watch *w, bool quiet, uint32_t gaps)
{
	w->draining = w->pausing = false;
	w->synced = true;
	w->synced_after = w->event_count;
	w->synced_event = (struct watch_event) { { .kind = CAIRN_EVENT_SYNCED }, quiet, gaps };
}

static void check_synced(struct watch *w)
{
	if (!w->counted && lanes_are_synced(w)) {
		watch_keys_count_owed(w);
		w->counted = true;
	}
	if (!w->counted || (w->owed != 0 && reads_keys(w)))
		return;
	w->syncing = w->counted = false;
	if (w->cut.step != CUT_IDLE)
		watch_cut_on_round(w);
	else
		watch_report_synced(w, w->quiet, w->gaps);
}

static void advance(struct watch *w)
{
	if (w->client->core->shard_count == 0)
		lane_run(w, &w->probe);
	else if (!w->lanes)
		create_lanes(w);
	if (!w->lanes)
		return;
	if (w->syncing)
		check_synced(w);
	if (watch_is_cut(w))
		watch_cut_run(w);
	for (uint32_t i = 0, first = w->scan_turn; i < w->lane_count; i++)
		lane_run(w, &w->lanes[(first + i) % w->lane_count]);
	if (reads_keys(w))
		watch_keys_read(w);
}

static void finish_closing(struct watch *w)
{
	struct watch_client *c = w->client;

	c->closing--;
	c->lanes -= w->lane_count;
	c->lane_owners -= w->lanes != NULL;
	destroy(w);
	for (w = LIST_FIRST(&c->all); w; w = LIST_NEXT(w, all))
		if (!w->lanes)
			wake(w);
}

static void run_timers(struct watch_client *c)
{
	c->core->watch_due_ns = 0;
	for (struct watch *w = LIST_FIRST(&c->all); w; w = LIST_NEXT(w, all)) {
		uint32_t timers = w->timer_count;

		if (is_active(w))
			watch_expiry_run(w);
		if (w->timer_count != timers)
			wake(w);
	}
	watch_renewal_run(c);
}

/* A watch that finds no free read slot stays runnable, ahead of those that have used some. */
void watch_client_poll(struct watch_client *c, uint64_t now_ns)
{
	struct watch *w, *next, *greedy = NULL;
	struct client_completion done;

	c->now_ns = now_ns;
	while (core_complete(c->core, &c->core->watch_done, &done))
		on_completion(c, &done);
	if (c->core->watch_due_ns != 0 && now_ns >= c->core->watch_due_ns)
		run_timers(c);
	for (w = TAILQ_FIRST(&c->runnable); w; w = next) {
		bool starved = c->reads == c->slots;

		if (is_active(w))
			advance(w);
		if (!w->closed && w->config.ready && watch_is_ready(w))
			w->config.ready(w->config.context);
		next = TAILQ_NEXT(w, runnable);
		if (starved)
			continue;
		TAILQ_REMOVE(&c->runnable, w, runnable);
		w->is_runnable = false;
		if (c->reads == c->slots) {
			greedy = w;
		} else if (w->closed && w->requests == 0) {
			finish_closing(w);
			next = TAILQ_FIRST(&c->runnable);
		}
	}
	if (greedy)
		wake(greedy);
}

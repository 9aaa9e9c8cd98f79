/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/connection/drain.h"

#include "mgmt/redis/gateway/gateway.h"
#include "replication/core/time_units.h"

#define CHECK_NS (20 * NSEC_PER_MSEC)

/* Limits on the time for which output makes no progress. */
#define STALLED_NS (100 * NSEC_PER_MSEC) /* start reading ahead */
/* While draining, run the remaining commands without replies. */
#define DISCARD_NS (5000 * NSEC_PER_MSEC)

/* Kill the connection if its input buffer is full too. */
#define DEADLOCK_NS (10000 * NSEC_PER_MSEC)

/* How long a draining connection reads. The short period applies while the listeners are closed. */
#define GRACE_NS       (2 * NSEC_PER_SEC)
#define GRACE_SHORT_NS (250 * NSEC_PER_MSEC)

/*
 * A connection's time limits start at most this long after the gateway began to stop. Both stages
 * then end within the minute after which cairnd kills the process, possibly during an EXEC.
 */
#define LATEST_START_NS (15 * NSEC_PER_SEC)

/* After a read of this size, more of a pipeline may be in transit for up to PAUSE_NS. */
#define PIPELINE_BYTES 512u
#define PAUSE_NS       (50 * NSEC_PER_MSEC)

static uint64_t stalled_ns(const struct connection *c)
{
	return c->out.bytes > 0 ? c->gateway->alarms.now_ns - c->sent_ns : 0;
}

bool drain_is_stalled(const struct connection *c)
{
	return stalled_ns(c) > STALLED_NS;
}

/* Return true if the client is partway through a pipeline or a transaction. */
static bool is_busy(const struct connection *c)
{
	return c->next || c->in.bytes > 0 || c->in_flight > 1 || c->transaction.is_open ||
	       (c->first && c->first->command && (c->first->command->flags & COMMAND_ALL_KEYS));
}

static bool has_paused(const struct connection *c)
{
	bool expects_more = c->last_input_bytes == 0 || c->last_input_bytes >= PIPELINE_BYTES;

	return c->in_flight == 0 && !is_busy(c) &&
	       (!expects_more || c->gateway->alarms.now_ns - c->received_ns >= PAUSE_NS);
}

static void schedule(struct gateway *g)
{
	if (list_is_empty(&g->drain.alarm.link))
		alarm_set(&g->alarms, &g->drain.alarm, CHECK_NS);
}

void drain_monitor(struct connection *c)
{
	struct gateway *g = c->gateway;

	list_add(&g->drain.monitored, &c->monitored);
	schedule(g);
	if (c->drain_ns != 0 && (has_paused(c) || g->alarms.now_ns >= c->input_end_ns))
		c->input_ended = true;
}

void drain_connection(struct connection *c)
{
	struct gateway *g = c->gateway;

	if (c->drain_ns != 0)
		return;
	c->drain_ns = g->alarms.now_ns;
	c->input_end_ns = c->drain_ns + (gateway_is_listening(g) ? GRACE_NS : GRACE_SHORT_NS);
	if (g->drain.stage != DRAIN_NONE)
		c->drain_ns = min_u64(c->drain_ns, g->drain.began_ns + LATEST_START_NS);
	c->reads_ahead = true;
	list_add(&g->drain.monitored, &c->monitored);
	schedule(g);
	connection_wake(c);
}

/*
 * Enter the last stage once the connections that were busy at the start have closed, on all
 * threads. The caller holds the group's lock.
 */
static void advance_stage(struct gateway *g)
{
	GROUP_FOREACH (m, g)
		LIST_FOREACH (link, &m->drain.monitored)
			if (CONTAINER(link, struct connection, monitored)->drain_ns ==
			    m->drain.began_ns)
				return;
	GROUP_FOREACH (m, g) {
		m->drain.stage = DRAIN_ALL;
		LIST_FOREACH (link, &m->connections)
			drain_connection(CONTAINER(link, struct connection, link));
	}
}

void drain_gateway(struct gateway *g)
{
	if (g->drain.stage != DRAIN_NONE)
		return;
	group_lock(g);
	GROUP_FOREACH (m, g) {
		m->drain.stage = DRAIN_BUSY;
		m->drain.began_ns = m->alarms.now_ns;
		LIST_FOREACH (link, &m->connections)
			if (is_busy(CONTAINER(link, struct connection, link)))
				drain_connection(CONTAINER(link, struct connection, link));
	}
	advance_stage(g);
	group_unlock(g);
}

bool drain_is_complete(const struct gateway *g)
{
	return g->drain.stage == DRAIN_ALL && list_is_empty(&g->connections);
}

static void check_draining(struct connection *c)
{
	/* A client that reads very slowly must not delay a restart indefinitely either. */
	bool is_overdue = c->gateway->alarms.now_ns - c->drain_ns > DRAIN_LIMIT_NS + DISCARD_NS;

	if (stalled_ns(c) > DISCARD_NS || (is_overdue && c->out.bytes > 0))
		connection_discard_output(c);
	else if (!c->input_ended && !c->is_ending)
		connection_wake(c);
}

static void check_blocked(struct connection *c)
{
	bool is_blocked = c->next && connection_is_behind(c);

	if (c->reads_ahead != (is_blocked && drain_is_stalled(c))) {
		c->reads_ahead = !c->reads_ahead;
		connection_wake(c);
	}
	if (!is_blocked) {
		list_remove(&c->monitored);
	} else if (stalled_ns(c) > DEADLOCK_NS && !c->input_ended && !connection_wants_input(c)) {
		c->gateway->count.evicted++;
		connection_kill(c);
	}
}

static void check(struct alarm *t)
{
	struct gateway *g = CONTAINER(t, struct gateway, drain.alarm);
	struct list *all = &g->drain.monitored;

	for (struct list *link = all->next, *next; link != all; link = next) {
		struct connection *c = CONTAINER(link, struct connection, monitored);

		next = link->next;
		(c->drain_ns != 0 ? check_draining : check_blocked)(c);
	}
	if (g->drain.stage == DRAIN_BUSY) {
		group_lock(g);
		advance_stage(g);
		group_unlock(g);
	}
	if (!list_is_empty(all))
		schedule(g);
}

void drain_init(struct drain *d)
{
	list_init(&d->monitored);
	alarm_init(&d->alarm, check);
}

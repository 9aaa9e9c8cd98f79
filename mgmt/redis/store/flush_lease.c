/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/store/flush_lease.h"

#define TTL_MS	  5000 /* outlasts a failover */
#define RENEW_NS  (500 * ALARM_MS)
#define SETTLE_NS (100 * ALARM_MS) /* for edits in flight, and for workers to notice the marker */

static void start_update(struct alarm *t);

struct flush_marker flush_lease_read(struct item *item)
{
	struct text value = item_value(item);

	return flush_marker_decode(value.data, item_left_ms(item, 0) != 0 ? value.bytes : 0);
}

static size_t update_run(struct job *j, struct item *item)
{
	struct flush_lease *l = CONTAINER(j, struct flush_lease, job);
	struct flush_marker stored = flush_lease_read(item);
	struct text value = { l->value, flush_marker_encode(&l->marker, l->value) };

	l->is_own = stored.owner == l->marker.owner ||
		    (stored.rule_count == 0 && l->marker.stage == FLUSH_ANNOUNCED);
	if (l->is_own)
		item_set(item, ITEM_STRING, value, item_in(TTL_MS));
	l->has_rival = !l->is_own && stored.rule_count != 0;
	return 0;
}

static size_t release_run(struct job *j, struct item *item)
{
	struct flush_lease *l = CONTAINER(j, struct flush_lease, job);

	l->is_own = flush_lease_read(item).owner == l->marker.owner;
	if (l->is_own)
		item_delete(item);
	return 0;
}

/* A lost marker is never created again, so one that is still there has had no gap. */
static void release_done(struct job *j, enum outcome outcome)
{
	struct flush_lease *l = CONTAINER(j, struct flush_lease, job);

	l->is_intact &= l->is_own;
	l->done(l, outcome);
}

static void wait_for(struct flush_lease *l, uint64_t ns, void (*then)(struct alarm *t))
{
	l->alarm.run = then;
	alarm_set(l->queues->alarms, &l->alarm, ns);
}

static void settled(struct alarm *t)
{
	struct flush_lease *l = CONTAINER(t, struct flush_lease, alarm);

	l->is_intact = true;
	wait_for(l, RENEW_NS, start_update);
	l->done(l, OUTCOME_OK);
}

static void update_done(struct job *j, enum outcome outcome)
{
	struct flush_lease *l = CONTAINER(j, struct flush_lease, job);

	l->is_busy = false;
	if (l->is_ending) {
		flush_lease_release(l, l->done);
	} else if (l->is_intact) {
		wait_for(l, RENEW_NS, start_update);
	} else if (outcome != OUTCOME_OK || !l->is_own) {
		l->done(l, outcome == OUTCOME_OK || outcome == OUTCOME_UNKNOWN ? OUTCOME_BUSY
									       : outcome);
	} else if (l->marker.stage == FLUSH_ANNOUNCED) {
		l->marker.stage = FLUSH_ENFORCED;
		wait_for(l, FLUSH_CACHE_NS + SETTLE_NS, start_update);
	} else {
		wait_for(l, SETTLE_NS, settled);
	}
}

static void start_update(struct alarm *t)
{
	struct flush_lease *l = CONTAINER(t, struct flush_lease, alarm);

	l->is_busy = true;
	l->job = (struct job) { .run = update_run, .done = update_done };
	queue_add_urgent(l->queues, text_of(FLUSH_MARKER_KEY), &l->job);
}

void flush_lease_acquire(struct flush_lease *l, void (*done)(struct flush_lease *, enum outcome))
{
	l->done = done;
	l->marker.stage = FLUSH_ANNOUNCED;
	l->has_rival = false;
	alarm_init(&l->alarm, NULL);
	start_update(&l->alarm);
}

void flush_lease_release(struct flush_lease *l, void (*done)(struct flush_lease *, enum outcome))
{
	l->done = done;
	l->is_ending = true;
	alarm_stop(&l->alarm);
	if (l->is_busy)
		return;
	l->is_own = false;
	l->job = (struct job) { .run = release_run, .done = release_done };
	queue_add_urgent(l->queues, text_of(FLUSH_MARKER_KEY), &l->job);
}

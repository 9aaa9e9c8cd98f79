/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/store/flush_lease.h"

#include "replication/core/time_units.h"

#define TTL_MS	 5000 /* outlasts a failover */
#define RENEW_NS (500 * NSEC_PER_MSEC)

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

	l->has_rival = stored.rule_count != 0 && stored.owner != l->marker.owner;
	if (!l->has_rival && !l->is_ending)
		item_set(item, ITEM_STRING, value, item_in(TTL_MS));
	else if (stored.owner == l->marker.owner)
		item_delete(item);
	return 0;
}

static void update_done(struct job *j, enum outcome outcome)
{
	struct flush_lease *l = CONTAINER(j, struct flush_lease, job);
	void (*done)(struct flush_lease *, enum outcome) = l->done;

	l->is_busy = false;
	if (l->is_outdated) {
		start_update(&l->alarm);
		return;
	}
	if (!l->is_ending && !l->has_rival)
		alarm_set(l->queues->alarms, &l->alarm, RENEW_NS);
	l->done = NULL;
	if (done)
		done(l, l->has_rival || outcome == OUTCOME_UNKNOWN ? OUTCOME_BUSY : outcome);
}

/* If a renewal is in flight, the update follows it. */
static void start_update(struct alarm *t)
{
	struct flush_lease *l = CONTAINER(t, struct flush_lease, alarm);

	l->is_outdated = l->is_busy;
	if (l->is_busy)
		return;
	alarm_stop(&l->alarm);
	l->is_busy = true;
	l->has_rival = false;
	l->job = (struct job) { .run = update_run, .done = update_done };
	queue_add_urgent(l->queues, text_of(FLUSH_MARKER_KEY), &l->job);
}

void flush_lease_hold(struct flush_lease *l, enum flush_stage stage,
		      void (*done)(struct flush_lease *, enum outcome))
{
	if (!l->alarm.run)
		alarm_init(&l->alarm, start_update);
	l->done = done;
	l->marker.stage = (uint8_t)stage;
	start_update(&l->alarm);
}

void flush_lease_release(struct flush_lease *l, void (*done)(struct flush_lease *, enum outcome))
{
	l->done = done;
	l->is_ending = true;
	start_update(&l->alarm);
}

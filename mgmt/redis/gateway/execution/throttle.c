/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/execution/throttle.h"

#include "replication/core/time_units.h"

#define SHARE_NS (50 * NSEC_PER_MSEC)
#define PAUSE_NS (10 * NSEC_PER_MSEC)

static void pause_over(struct alarm *pause)
{
	struct throttle *t = CONTAINER(pause, struct throttle, pause);
	struct throttle_waiter *oldest = NULL;
	struct list resumed, *link;

	t->spent_ns = 0;
	list_init(&resumed);
	while ((link = list_take(&t->waiting))) {
		struct throttle_waiter *w = CONTAINER(link, struct throttle_waiter, link);

		oldest = oldest && oldest->ticket < w->ticket ? oldest : w;
		list_add(&resumed, link);
	}
	if (oldest)
		oldest->is_favored = true;
	while ((link = list_take(&resumed))) {
		struct throttle_waiter *w = CONTAINER(link, struct throttle_waiter, link);

		w->resume(w);
	}
}

void throttle_init(struct throttle *t)
{
	*t = (struct throttle) { 0 };
	list_init(&t->waiting);
	alarm_init(&t->pause, pause_over);
}

enum throttle_verdict throttle_check(const struct throttle *t, const struct throttle_waiter *w)
{
	if (t->spent_ns < SHARE_NS || w->is_favored)
		return THROTTLE_RUN;
	return t->trials_ns < SHARE_NS && !w->is_slow ? THROTTLE_TRIAL : THROTTLE_WAIT;
}

void throttle_charge(struct throttle *t, struct throttle_waiter *w, uint64_t ns)
{
	if (throttle_check(t, w) == THROTTLE_RUN)
		t->spent_ns += ns;
	else
		t->trials_ns += ns;
	w->is_slow = ns >= THROTTLE_TRIAL_NS;
}

static void start_pause(struct throttle *t, struct alarms *alarms)
{
	/* The clock was read before the scripts ran. */
	if (list_is_empty(&t->pause.link))
		alarm_set(alarms, &t->pause, t->spent_ns + t->trials_ns + PAUSE_NS);
}

void throttle_wait(struct throttle *t, struct alarms *alarms, struct throttle_waiter *w)
{
	if (w->ticket == 0)
		w->ticket = ++t->last_ticket;
	list_init(&w->link);
	list_add(&t->waiting, &w->link);
	start_pause(t, alarms);
}

void throttle_run(struct throttle *t, struct alarms *alarms)
{
	if (t->spent_ns < SHARE_NS)
		t->spent_ns = 0;
	else
		start_pause(t, alarms);
	t->trials_ns = 0;
}

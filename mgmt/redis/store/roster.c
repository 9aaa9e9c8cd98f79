/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/store/roster.h"

#include "replication/core/time_units.h"

#define ROSTER_KEY   LAYOUT_OWN "sentinels"
#define ROSTER_BYTES (CENSUS_GATEWAYS * sizeof(uint32_t))
#define BEAT_NS	     (500 * NSEC_PER_MSEC)
#define MISSES_MAX   3u
#define LINGER_NS    (30 * NSEC_PER_SEC)

static size_t beat_run(struct job *j, struct item *item)
{
	struct roster *r = CONTAINER(j, struct roster, job);
	struct text old = item_value(item);
	uint8_t value[ROSTER_BYTES] = { 0 };

	if (old.bytes != sizeof(value) && !r->may_create && !r->is_member)
		return 0;
	if (old.bytes == sizeof(value))
		memcpy(value, old.data, sizeof(value));
	for (uint32_t g = 0; g < CENSUS_GATEWAYS; g++)
		r->read[g] = load_u32(value + g * sizeof(uint32_t));
	uint32_t count = r->read[r->own] / 2 % (UINT32_MAX / 2) + 1;

	store_u32(value + r->own * sizeof(uint32_t), 2 * count + r->has_listener);
	item_copy(item, ITEM_STRING, (struct text) { value, sizeof(value) }, ITEM_CLEAR);
	return 0;
}

/* Return true if a gateway has just missed its last chance. */
static bool count_misses(struct roster *r)
{
	bool is_lost = false;

	for (uint32_t g = 0; g < CENSUS_GATEWAYS; g++) {
		/* A number goes back to 0 if the key is deleted or restored from a backup. */
		if (r->read[g] != 0 && r->read[g] != r->seen[g]) {
			r->seen[g] = r->read[g];
			r->misses[g] = 0;
			if (r->read[g] % 2 != 0)
				r->needed_ns = r->began_ns;
		} else if (g != r->own && r->seen[g] != 0 && r->misses[g] < MISSES_MAX) {
			is_lost |= ++r->misses[g] == MISSES_MAX;
		}
	}
	return is_lost;
}

/*
 * The cluster is read-only if heartbeats keep failing while it serves other operations. The roster
 * itself may be unreadable, because the heartbeat that met the failure cannot commit.
 */
static void check_read_only(struct roster *r, enum outcome outcome)
{
	bool timed_out = outcome_is_timeout(outcome) && (r->is_member || r->may_create);
	bool is_served = r->failed_ns != 0 && r->queues->served_ns > r->failed_ns;

	r->failed_ns = timed_out ? r->queues->alarms->now_ns : 0;
	if (!timed_out) {
		r->is_read_only = false;
	} else if (is_served && !r->is_read_only) {
		r->is_read_only = true;
		r->lost(r);
	}
}

static void beat(struct alarm *t);

static void beat_done(struct job *j, enum outcome outcome)
{
	struct roster *r = CONTAINER(j, struct roster, job);

	r->is_busy = false;
	check_read_only(r, outcome);
	r->has_failed = outcome != OUTCOME_OK;
	if (outcome == OUTCOME_OK && !j->wrote && r->may_create) { /* it joined meanwhile */
		beat(&r->alarm);
		return;
	}
	alarm_set(r->queues->alarms, &r->alarm, BEAT_NS);
	if (outcome == OUTCOME_OK && j->wrote) {
		r->is_member = true;
		r->stored_ns = r->began_ns;
		if (count_misses(r))
			r->lost(r);
	}
	bus_complete(&r->waiting, outcome);
}

static void beat(struct alarm *t)
{
	struct roster *r = CONTAINER(t, struct roster, alarm);

	alarm_stop(t);
	r->began_ns = r->queues->alarms->now_ns;
	r->has_listener = r->is_wanted(r);
	if (r->has_listener) {
		r->needed_ns = r->began_ns;
	} else if ((!r->may_create && !r->is_member) || r->began_ns - r->needed_ns >= LINGER_NS) {
		r->may_create = r->is_member = r->has_failed = r->is_read_only = false;
		r->failed_ns = 0;
		return;
	}
	r->is_busy = true;
	r->job = (struct job) { .run = beat_run, .done = beat_done };
	queue_add_urgent(r->queues, text_of(ROSTER_KEY), &r->job);
}

void roster_start(struct roster *r)
{
	if (!r->is_busy && list_is_empty(&r->alarm.link))
		beat(&r->alarm);
}

void roster_join(struct roster *r, struct bus_waiter *w)
{
	bool is_current = r->is_member &&
			  r->queues->alarms->now_ns - r->stored_ns < (MISSES_MAX - 1) * BEAT_NS;

	r->may_create = true;
	r->needed_ns = r->queues->alarms->now_ns;
	/* After a failed attempt, as in a full store, only the alarm repeats it. */
	if (is_current || r->has_failed) {
		w->done(w, is_current ? OUTCOME_OK : OUTCOME_BUSY);
		return;
	}
	list_init(&w->link);
	list_add(&r->waiting, &w->link);
	if (!r->is_busy)
		beat(&r->alarm);
}

void roster_init(struct roster *r)
{
	r->own = backend_facts(r->queues->backend, 0).gateway;
	list_init(&r->waiting);
	alarm_init(&r->alarm, beat);
}

void roster_free(struct roster *r)
{
	alarm_stop(&r->alarm);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/admin/owners.h"

#include <stdio.h>

#include "replication/core/time_units.h"

#define FOLLOW_NS (100 * NSEC_PER_MSEC)
#define IDLE_NS	  (2 * NSEC_PER_SEC) /* while there is no database */

static void start_round(struct owners *o);

static void end_job(struct owners *o, enum outcome outcome)
{
	if (outcome != OUTCOME_OK)
		o->outcome = outcome;
	if (o->pending > 1) {
		o->pending--;
		return;
	}
	o->has_failed = o->outcome != OUTCOME_OK;
	/* A waiter may request another round, which must not start inside this one. */
	bus_complete(&o->taken, o->outcome);
	o->pending = 0;
	if (!list_is_empty(&o->waiting))
		start_round(o);
	else if (o->is_wanted(o))
		alarm_set(o->queues->alarms, &o->alarm,
			  o->catalog.count != 0 ? FOLLOW_NS : IDLE_NS);
}

static size_t read_owner(struct job *j, struct item *item)
{
	struct owner_entry *e = CONTAINER(j, struct owner_entry, job);
	struct text value = item_value(item);

	e->was_read = hosted_owner_decode(value.data, value.bytes, &e->read);
	return 0;
}

/* Clients stay with a former owner until its successor listens. */
static void owner_done(struct job *j, enum outcome outcome)
{
	struct owner_entry *e = CONTAINER(j, struct owner_entry, job);
	struct hosted_owner old = e->owner;
	bool was_known = e->is_known;

	if (outcome == OUTCOME_OK && e->was_read &&
	    (e->read.role == HOSTED_ROLE_OWNER || !was_known)) {
		e->owner = e->read;
		e->is_known = true;
		if (was_known && (old.instance != e->owner.instance || old.role != e->owner.role))
			e->all->moved(e->all, e, &old);
	}
	end_job(e->all, outcome);
}

static struct owner_entry *entry_named(struct owners *o, const char *name)
{
	for (struct owner_entry *e = o->entry; e < o->entry + HOSTED_MAX; e++)
		if (strcmp(e->name, name) == 0)
			return e;
	return NULL;
}

static void match_catalog(struct owners *o)
{
	for (struct owner_entry *e = o->entry; e < o->entry + HOSTED_MAX; e++) {
		const struct hosted_definition *d = hosted_catalog_find(&o->catalog, e->name);

		if (!d || d->phase != HOSTED_READY)
			*e = (struct owner_entry) { .all = o };
	}
	for (uint32_t i = 0; i < o->catalog.count; i++) {
		const struct hosted_definition *d = &o->catalog.database[i];

		if (d->phase == HOSTED_READY && !entry_named(o, d->name))
			memcpy(entry_named(o, "")->name, d->name, sizeof(d->name));
	}
}

static size_t read_catalog(struct job *j, struct item *item)
{
	struct owners *o = CONTAINER(j, struct owners, job);
	struct text value = item_value(item);

	if (!hosted_catalog_decode(value.data, value.bytes, &o->catalog))
		o->catalog.count = 0;
	return 0;
}

static void catalog_done(struct job *j, enum outcome outcome)
{
	struct owners *o = CONTAINER(j, struct owners, job);

	if (outcome == OUTCOME_OK)
		match_catalog(o);
	o->has_catalog |= outcome == OUTCOME_OK;
	for (uint32_t i = 0; outcome == OUTCOME_OK && i < HOSTED_MAX; i++) {
		struct owner_entry *e = &o->entry[i];
		char name[HOSTED_NAME_BYTES]; /* GCC cannot bound the length of e->name */

		if (!e->name[0])
			continue;
		memcpy(name, e->name, sizeof(name));
		snprintf(e->key, sizeof(e->key), HOSTED_OWNER_KEY, name);
		e->job = (struct job) { .run = read_owner, .done = owner_done };
		o->pending++;
		queue_add_named(o->queues, text_of(e->key), &e->job);
	}
	end_job(o, outcome);
}

static void start_round(struct owners *o)
{
	if (o->pending != 0)
		return;
	alarm_stop(&o->alarm);
	while (!list_is_empty(&o->waiting)) {
		struct list *first = o->waiting.next;

		list_remove(first);
		list_add(&o->taken, first);
	}
	o->pending = 1;
	o->outcome = OUTCOME_OK;
	o->job = (struct job) { .run = read_catalog, .done = catalog_done };
	queue_add_named(o->queues, text_of(HOSTED_CATALOG_KEY), &o->job);
}

static void repeat(struct alarm *t)
{
	struct owners *o = CONTAINER(t, struct owners, alarm);

	alarm_stop(t);
	if (o->is_wanted(o))
		start_round(o);
}

void owners_refresh(struct owners *o, struct bus_waiter *w)
{
	list_init(&w->link);
	list_add(&o->waiting, &w->link);
	start_round(o);
}

void owners_follow(struct owners *o)
{
	if (list_is_empty(&o->alarm.link))
		start_round(o);
}

bool owners_has(const struct owners *o, struct text name)
{
	for (uint32_t i = 0; i < o->catalog.count; i++)
		if (text_equal(name, text_of(o->catalog.database[i].name)))
			return true;
	return false;
}

const struct owner_entry *owners_find(const struct owners *o, struct text name)
{
	for (const struct owner_entry *e = o->entry; e < o->entry + HOSTED_MAX; e++)
		if (e->is_known && text_equal(name, text_of(e->name)))
			return e;
	return NULL;
}

void owners_init(struct owners *o)
{
	list_init(&o->waiting);
	list_init(&o->taken);
	alarm_init(&o->alarm, repeat);
}

void owners_free(struct owners *o)
{
	alarm_stop(&o->alarm);
}

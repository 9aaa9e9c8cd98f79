/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/admin/claims.h"

#include "replication/core/time_units.h"

#define RETRY_NS NSEC_PER_SEC

static bool is_database_name(struct text name, char out[HOSTED_NAME_BYTES])
{
	if (name.bytes >= HOSTED_NAME_BYTES || memchr(name.data, '\0', name.bytes))
		return false;
	memcpy(out, name.data, name.bytes);
	out[name.bytes] = '\0';
	return hosted_name_is_valid(out);
}

static size_t claim_wanted(struct job *j, struct item *item)
{
	struct claims *c = CONTAINER(j, struct claims, job);
	struct text value = item_value(item);
	char text[SERVICE_NAMES_BYTES + 1];

	if (item->known != ITEM_VALUE)
		return 0;
	service_names_decode(value.data, value.bytes, &c->stored);
	struct service_names next = c->stored;

	for (uint32_t i = 0; i < c->wanted.count; i++)
		if (service_names_find(&next, c->wanted.entry[i].name) == SERVICE_NONE)
			service_names_set(&next, c->wanted.entry[i].name, SERVICE_GATEWAY);
	if (next.count != c->stored.count)
		item_copy(item, ITEM_STRING,
			  (struct text) { (uint8_t *)text, service_names_encode(&next, text) },
			  ITEM_CLEAR);
	return 0;
}

static void start(struct alarm *retry);

static void claimed(struct job *j, enum outcome outcome)
{
	struct claims *c = CONTAINER(j, struct claims, job);

	c->has_failed = outcome != OUTCOME_OK;
	if (c->has_failed)
		list_join(&c->taken, &c->waiting);
	bus_complete(&c->taken, outcome);
	c->is_busy = false;
	if (c->has_failed)
		alarm_set(c->queues->alarms, &c->retry, RETRY_NS);
	else if (c->has_new)
		start(&c->retry);
	else
		c->wanted.count = 0;
}

static void start(struct alarm *retry)
{
	struct claims *c = CONTAINER(retry, struct claims, retry);

	alarm_stop(retry);
	list_join(&c->taken, &c->waiting);
	c->is_busy = true;
	c->has_new = false;
	c->job = (struct job) { .run = claim_wanted, .done = claimed };
	queue_add_urgent(c->queues, text_of(SERVICE_NAMES_KEY), &c->job);
}

void claims_request(struct claims *c, struct text name, struct bus_waiter *w)
{
	char text[HOSTED_NAME_BYTES];
	bool can_conflict = is_database_name(name, text);

	if (can_conflict && service_names_find(&c->wanted, text) == SERVICE_NONE)
		service_names_set(&c->wanted, text, SERVICE_GATEWAY);
	c->has_new |= can_conflict;
	if (!can_conflict || c->has_failed) {
		w->done(w, OUTCOME_OK);
		return;
	}
	list_init(&w->link);
	list_add(&c->waiting, &w->link);
	if (!c->is_busy)
		start(&c->retry);
}

bool claims_is_hosted(const struct claims *c, struct text name)
{
	char text[HOSTED_NAME_BYTES];

	return is_database_name(name, text) &&
	       service_names_find(&c->stored, text) == SERVICE_HOSTED;
}

void claims_init(struct claims *c, struct queues *queues)
{
	*c = (struct claims) { .queues = queues };
	list_init(&c->waiting);
	list_init(&c->taken);
	alarm_init(&c->retry, start);
}

void claims_free(struct claims *c)
{
	alarm_stop(&c->retry);
}

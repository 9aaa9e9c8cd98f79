/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/multi_key.h"

#include <stdlib.h>

#include "mgmt/redis/gateway/gateway.h"

#define PAUSE_NS (4 * ALARM_MS) /* maximum random backoff after a conflict */

struct slot {
	struct job job;
	struct multi_key *parent;
	struct key key;
	struct item before, after;
	struct cairn_version version; /* the version read, and later the version written */
	bool was_same;
};

struct multi_key {
	struct request *request;
	size_t bytes;
	uint32_t count;	  /* number of distinct keys */
	uint32_t pending; /* reads in flight */
	uint32_t written, to_write;
	enum outcome outcome;
	uint64_t began_ns;
	struct alarm pause;
	struct item **item;  /* one per key argument */
	struct slot **order; /* the modified keys, in write order */
	struct slot slot[];
};

static int64_t now_ms(const struct multi_key *s)
{
	return s->request->gateway->alarms.unix_us / 1000;
}

static void add(struct slot *slot, size_t (*run)(struct job *, struct item *),
		void (*done)(struct job *, enum outcome))
{
	slot->job = (struct job) { .run = run, .done = done, .needs_version = true };
	queue_add(&slot->parent->request->gateway->queues, slot->key, &slot->job);
}

static void finish(struct multi_key *s, enum outcome outcome)
{
	struct request *r = s->request;

	for (uint32_t i = 0; i < s->count; i++) {
		item_free(&s->slot[i].before);
		item_free(&s->slot[i].after);
	}
	buffer_release(&r->connection->account, s, s->bytes);
	request_finish(r, outcome_after(outcome, r->changed));
}

/* ---- rollback ---- */

static size_t undo_run(struct job *j, struct item *item)
{
	struct slot *slot = CONTAINER(j, struct slot, job);

	/*
	 * The version is zero after a deletion, and after a write that was superseded in its batch.
	 */
	slot->was_same = item_has_version(item, slot->version) &&
			 item_exists(item, true) == slot->after.exists;
	if (slot->was_same)
		item_assign(item, &slot->before, now_ms(slot->parent));
	return 0;
}

static void undo(struct multi_key *s);

static void undo_done(struct job *j, enum outcome outcome)
{
	struct slot *slot = CONTAINER(j, struct slot, job);

	/* Another client has changed the key since, so the partial effect cannot be undone. */
	if (!slot->was_same)
		slot->parent->outcome = OUTCOME_PARTLY;
	if (outcome == OUTCOME_OK)
		undo(slot->parent);
	else
		finish(slot->parent, outcome);
}

static void undo(struct multi_key *s)
{
	struct gateway *g = s->request->gateway;

	if (s->written > 0)
		add(s->order[--s->written], undo_run, undo_done);
	else if (s->outcome != OUTCOME_OK)
		finish(s, s->outcome);
	else if (g->alarms.now_ns - s->began_ns < g->queues.timeout_ns / 2)
		alarm_set(&g->alarms, &s->pause, gateway_random(g) % PAUSE_NS);
	else
		finish(s, OUTCOME_BUSY);
}

/* ---- writing ---- */

static size_t write_run(struct job *j, struct item *item)
{
	struct slot *slot = CONTAINER(j, struct slot, job);
	const struct item *after = &slot->after;

	slot->was_same = item_has_version(item, slot->version);
	if (!slot->was_same)
		return 0;
	if (!after->exists)
		item_delete(item);
	else if (after->new_value)
		item_set(item, after->type, after->value, after->deadline);
	else
		item_expire(item, after->deadline);
	return 0;
}

static void write_next(struct multi_key *s);

static void write_done(struct job *j, enum outcome outcome)
{
	struct slot *slot = CONTAINER(j, struct slot, job);
	struct multi_key *s = slot->parent;

	if (outcome != OUTCOME_OK) {
		finish(s, outcome);
	} else if (!slot->was_same) {
		undo(s);
	} else {
		slot->version = slot->after.exists ? j->version : (struct cairn_version) { 0 };
		s->request->changed = true;
		s->written++;
		write_next(s);
	}
}

static void write_next(struct multi_key *s)
{
	if (s->written == s->to_write)
		finish(s, OUTCOME_OK);
	else
		add(s->order[s->written], write_run, write_done);
}

/* All gateways write keys in the same order, so that one of two competing commands succeeds. */
static int compare(const void *first, const void *second)
{
	const struct slot *a = *(struct slot *const *)first, *b = *(struct slot *const *)second;

	if (a->after.exists != b->after.exists)
		return a->after.exists ? -1 : 1;
	if (a->key.text.bytes != b->key.text.bytes)
		return a->key.text.bytes < b->key.text.bytes ? -1 : 1;
	return memcmp(a->key.text.data, b->key.text.data, a->key.text.bytes);
}

static void run(struct multi_key *s)
{
	for (struct slot *slot = s->slot; slot < s->slot + s->count; slot++) {
		struct item *after = &slot->after;

		item_free(after);
		item_init(after);
		after->known = ITEM_VALUE;
		after->exists = after->existed = slot->before.exists;
		after->type = slot->before.type;
		after->value = slot->before.value;
		after->left_ms = item_left_ms(&slot->before, now_ms(s));
	}
	request_run(s->request, NULL, s->item);
	s->to_write = s->written = 0;
	for (uint32_t i = 0; i < s->count; i++)
		if (item_differs(&s->slot[i].after))
			s->order[s->to_write++] = &s->slot[i];
	qsort(s->order, s->to_write, sizeof(struct slot *), compare);
	write_next(s);
}

/* ---- reading ---- */

static size_t read_run(struct job *j, struct item *item)
{
	struct slot *slot = CONTAINER(j, struct slot, job);
	struct multi_key *s = slot->parent;

	slot->version = item_version(item);
	if (buffer_may_grow(&s->request->connection->account, item_value(item).bytes))
		item_assign(&slot->before, item, now_ms(s));
	else
		s->outcome = OUTCOME_TOO_LARGE;
	return item->value.bytes;
}

static void read_done(struct job *j, enum outcome outcome)
{
	struct multi_key *s = CONTAINER(j, struct slot, job)->parent;

	if (outcome != OUTCOME_OK)
		s->outcome = outcome;
	if (--s->pending > 0)
		return;
	if (s->outcome == OUTCOME_OK)
		run(s);
	else
		finish(s, s->outcome);
}

static void read_all(struct alarm *t)
{
	struct multi_key *s = CONTAINER(t, struct multi_key, pause);

	s->pending = s->count;
	for (uint32_t i = 0; i < s->count; i++)
		add(&s->slot[i], read_run, read_done);
}

static struct slot *slot_of(struct multi_key *s, struct key key)
{
	struct slot *slot = s->slot;

	while (slot < s->slot + s->count && !layout_same_key(slot->key, key))
		slot++;
	if (slot < s->slot + s->count)
		return slot;
	*slot = (struct slot) { .parent = s, .key = key };
	item_init(&slot->before);
	slot->before.own.account = &s->request->connection->account;
	s->count++;
	return slot;
}

void multi_key_begin(struct request *r)
{
	size_t each = sizeof(struct slot) + sizeof(struct item *) + sizeof(struct slot *);
	size_t bytes = sizeof(struct multi_key) + r->key_count * each;

	if (r->key_count > MULTI_KEY_MAX) {
		reply_error(&r->reply, "ERR '%s' has %u keys; the maximum is %u", r->command->name,
			    r->key_count, MULTI_KEY_MAX);
		request_finish(r, OUTCOME_OK);
		return;
	}
	struct multi_key *s = buffer_alloc(&r->connection->account, bytes);

	*s = (struct multi_key) { .request = r,
				  .bytes = bytes,
				  .began_ns = r->gateway->alarms.now_ns };
	s->item = (struct item **)(s->slot + r->key_count);
	s->order = (struct slot **)(s->item + r->key_count);
	for (uint32_t i = 0; i < r->key_count; i++)
		s->item[i] = &slot_of(s, request_key(r, i))->after;
	alarm_init(&s->pause, read_all);
	read_all(&s->pause);
}

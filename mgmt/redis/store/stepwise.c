/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/store/stepwise.h"

#include <stdlib.h>

#include "mgmt/redis/store/executor.h"
#include "replication/core/expiry/lease_record.h"
#include "replication/core/time_units.h"

#define PAUSE_NS (4 * NSEC_PER_MSEC) /* maximum random backoff after a conflict */

struct slot {
	struct job job;
	struct stepwise *parent;
	struct task_key *key;
	struct item before, after;
	struct cairn_version version; /* the version read, and later the version written */
	int64_t mark;		      /* of the lease to which the key was attached, or 0 */
	bool was_same;
};

struct stepwise {
	struct task *task;
	struct queues *queues;
	struct account memory; /* the new values */
	bool is_full, changed;
	size_t bytes;
	uint32_t count;	  /* number of distinct keys */
	uint32_t pending; /* reads in flight */
	uint32_t written, to_write;
	enum outcome outcome;
	uint64_t began_ns;
	struct alarm pause;
	struct slot **order; /* the modified keys, in write order */
	struct slot slot[];
};

static int64_t now_ms(const struct stepwise *s)
{
	return s->queues->alarms->unix_us / USEC_PER_MSEC;
}

static void add(struct slot *slot, size_t (*run)(struct job *, struct item *),
		void (*done)(struct job *, enum outcome))
{
	slot->job = (struct job) { .run = run, .done = done, .needs_version = true };
	queue_add(slot->parent->queues, slot->key->key, &slot->job);
}

static void finish(struct stepwise *s, enum outcome outcome)
{
	struct task *t = s->task;

	outcome = outcome_after(outcome, s->changed);
	for (uint32_t i = 0; i < s->count; i++) {
		item_free(&s->slot[i].before);
		item_free(&s->slot[i].after);
	}
	buffer_release(t->account, s, s->bytes);
	t->done(t, outcome);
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
	if (slot->mark != 0 && slot->after.deadline.expiry != CAIRN_EXPIRY_KEEP)
		slot->was_same = false; /* the gateway cannot attach the key again */
	if (slot->was_same && slot->mark != 0)
		item_copy(item, slot->before.type, slot->before.value, ITEM_KEEP);
	else if (slot->was_same)
		item_assign(item, &slot->before, now_ms(slot->parent));
	return 0;
}

static void undo(struct stepwise *s);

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

static void undo(struct stepwise *s)
{
	struct queues *all = s->queues;
	uint64_t now_ns = all->alarms->now_ns;

	if (s->written > 0)
		add(s->order[--s->written], undo_run, undo_done);
	else if (s->outcome != OUTCOME_OK)
		finish(s, s->outcome);
	else if (now_ns - s->began_ns < all->timeout_ns / 2)
		alarm_set(all->alarms, &s->pause,
			  text_hash(text_of("pause"), all->by_name.seed + now_ns + s->began_ns) %
				  PAUSE_NS);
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

static void write_next(struct stepwise *s);

static void write_done(struct job *j, enum outcome outcome)
{
	struct slot *slot = CONTAINER(j, struct slot, job);
	struct stepwise *s = slot->parent;

	if (outcome == OUTCOME_UNKNOWN) {
		finish(s, outcome);
	} else if (outcome != OUTCOME_OK || !slot->was_same) {
		s->outcome = outcome;
		undo(s);
	} else {
		slot->version = slot->after.exists ? j->version : (struct cairn_version) { 0 };
		s->changed = true;
		s->written++;
		write_next(s);
	}
}

static void write_next(struct stepwise *s)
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
	if (a->key->key.text.bytes != b->key->key.text.bytes)
		return a->key->key.text.bytes < b->key->key.text.bytes ? -1 : 1;
	return memcmp(a->key->key.text.data, b->key->key.text.data, a->key->key.text.bytes);
}

/*
 * Return true if no value grows and at most one changes. A full store may refuse any new value,
 * which would leave half of a transfer.
 */
static bool suits_full_store(const struct stepwise *s)
{
	uint32_t changed = 0;

	for (const struct slot *slot = s->slot; slot < s->slot + s->count; slot++) {
		if (!slot->after.exists)
			continue;
		if (!slot->before.exists || slot->after.value.bytes > slot->before.value.bytes)
			return false;
		changed += !text_equal(slot->after.value, slot->before.value);
	}
	return changed <= 1;
}

static void run(struct stepwise *s)
{
	for (struct slot *slot = s->slot; slot < s->slot + s->count; slot++) {
		struct item *after = &slot->after;

		item_free(after);
		task_init_item(s->task->executor, after);
		slot->key->item = after;
		after->known = ITEM_VALUE;
		after->exists = after->existed = slot->before.exists;
		after->type = slot->before.type;
		after->value = slot->before.value;
		after->left_ms = slot->mark ? slot->mark : item_left_ms(&slot->before, now_ms(s));
	}
	task_run(s->task);
	enum outcome outcome = task_has_memory(s->task) ? OUTCOME_OK : OUTCOME_OVER_LIMIT;

	s->to_write = s->written = 0;
	for (struct slot *slot = s->slot; slot < s->slot + s->count; slot++) {
		buffer_transfer(&slot->after.own, &s->memory);
		if (item_differs(&slot->after))
			s->order[s->to_write++] = slot;
	}
	if (s->is_full && !suits_full_store(s))
		outcome = OUTCOME_FULL;
	qsort(s->order, s->to_write, sizeof(struct slot *), compare);
	if (outcome == OUTCOME_OK)
		write_next(s);
	else
		finish(s, outcome);
}

/* ---- reading ---- */

static size_t read_run(struct job *j, struct item *item)
{
	struct slot *slot = CONTAINER(j, struct slot, job);
	struct stepwise *s = slot->parent;

	slot->version = item_version(item);
	slot->mark = lease_is_mark((uint64_t)item->left_ms) ? item->left_ms : 0;
	if (buffer_may_grow(s->task->account, item_value(item).bytes))
		item_assign(&slot->before, item, now_ms(s));
	else
		s->outcome = OUTCOME_TOO_LARGE;
	return item->value.bytes;
}

static void read_done(struct job *j, enum outcome outcome)
{
	struct stepwise *s = CONTAINER(j, struct slot, job)->parent;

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
	struct stepwise *s = CONTAINER(t, struct stepwise, pause);

	s->pending = s->count;
	for (uint32_t i = 0; i < s->count; i++)
		add(&s->slot[i], read_run, read_done);
}

void stepwise_start(struct task *t, bool is_full)
{
	uint32_t count = task_key_count(t);
	size_t bytes =
		sizeof(struct stepwise) + count * (sizeof(struct slot) + sizeof(struct slot *));
	struct stepwise *s = buffer_alloc(t->account, bytes);
	struct slot *slot = s->slot;

	*s = (struct stepwise) { .task = t,
				 .queues = t->executor->queues,
				 .memory.parent = t->account,
				 .is_full = is_full,
				 .bytes = bytes,
				 .count = count,
				 .began_ns = t->executor->queues->alarms->now_ns,
				 .order = (struct slot **)(s->slot + count) };
	for (struct task_key *k = t->keys; k; k = k->next, slot++) {
		*slot = (struct slot) { .parent = s, .key = k };
		item_init(&slot->before);
		slot->before.own.account = t->account;
	}
	alarm_init(&s->pause, read_all);
	read_all(&s->pause);
}

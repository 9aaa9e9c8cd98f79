/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/store/task.h"

#include "mgmt/redis/store/executor.h"

#define SLACK_FACTOR 2u /* for spare capacity, and for the savepoints of scripts */

void task_init(struct task *t, struct executor *e, struct account *account)
{
	*t = (struct task) {
		.executor = e, .account = account, .by_name.seed = e->gates.seed, .end = &t->keys
	};
	list_init(&t->link);
}

struct task_key *task_find(const struct task *t, struct key key)
{
	uint8_t buf[LAYOUT_NAME_BYTES];
	uint64_t hash;
	struct table_entry *e = table_find(&t->by_name, layout_name(key, buf), &hash);

	return e ? CONTAINER(e, struct task_key, entry) : NULL;
}

static struct task_key *key_of(struct task *t, struct key key)
{
	uint8_t buf[LAYOUT_NAME_BYTES];
	struct text name = layout_name(key, buf);
	uint64_t hash;
	struct table_entry *e = table_find(&t->by_name, name, &hash);

	if (e)
		return CONTAINER(e, struct task_key, entry);
	struct task_key *k = buffer_alloc(t->account, sizeof(*k) + name.bytes + key.text.bytes);

	*k = (struct task_key) { .entry = { NULL, { k->text, name.bytes }, hash },
				 .task = t,
				 .key = { { k->text + name.bytes, key.text.bytes }, key.db } };
	memcpy(k->text, name.data, name.bytes);
	memcpy(k->text + name.bytes, key.text.data, key.text.bytes);
	list_init(&k->waiting);
	table_add(&t->by_name, &k->entry);
	*t->end = k;
	t->end = &k->next;
	return k;
}

struct task_key *task_add(struct task *t, struct key key, struct task_use use)
{
	struct task_key *k = key_of(t, key);

	t->value_bytes -= k->use.value_bytes;
	task_extend_use(&k->use, use);
	t->value_bytes += k->use.value_bytes;
	return k;
}

void task_remove(struct task *t, struct task_key **link)
{
	struct task_key *k = *link;

	*link = k->next;
	if (!k->next)
		t->end = link;
	t->value_bytes -= k->use.value_bytes;
	table_remove(&t->by_name, &k->entry);
	buffer_release(t->account, k, sizeof(*k) + k->entry.name.bytes + k->key.text.bytes);
}

void task_clear(struct task *t)
{
	while (t->keys)
		task_remove(t, &t->keys);
	table_free(&t->by_name);
}

void task_init_item(struct executor *e, struct item *item)
{
	item_init(item);
	item->own.account = &e->items;
}

bool task_fits(const struct task *t)
{
	return task_key_count(t) <= TASK_KEYS_MAX && t->value_bytes <= t->executor->write_bytes_max;
}

bool task_has_memory(struct task *t)
{
	t->is_oversized |= t->executor->items.bytes > SLACK_FACTOR * t->executor->write_bytes_max;
	return !t->is_oversized;
}

size_t task_run(struct task *t)
{
	size_t changes = 0, work = 0;

	for (struct task_key *k = t->keys; k && k->item; k = k->next) {
		k->item->key = k->key.text;
		changes -= k->item->changes;
		work -= k->item->work;
	}
	t->is_oversized = false;
	size_t bytes = t->run(t);

	for (struct task_key *k = t->keys; k && k->item; k = k->next) {
		changes += k->item->changes;
		work += k->item->work;
		k->item = NULL;
	}
	t->wrote = changes != 0;
	t->work = work;
	return bytes;
}

static size_t job_run(struct job *j, struct item *item)
{
	struct task *t = CONTAINER(j, struct task, job);

	t->keys->item = item;
	return task_run(t);
}

static void job_done(struct job *j, enum outcome outcome)
{
	struct task *t = CONTAINER(j, struct task, job);

	t->done(t, outcome);
}

void task_start(struct task *t)
{
	t->wrote = false;
	if (!t->keys) {
		task_run(t);
		t->done(t, OUTCOME_OK);
	} else if (!t->keys->next && !t->proves_absence) {
		t->job = (struct job) { .run = job_run,
					.done = job_done,
					.needs_version = t->needs_version,
					.barrier = t->barrier };
		queue_add(t->executor->queues, t->keys->key, &t->job);
	} else {
		executor_add(t->executor, t);
	}
}

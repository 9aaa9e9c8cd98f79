/* SPDX-License-Identifier: Apache-2.0 */
/* Creates and frees the queues, and decides when each may start its next batch. */
#include "mgmt/redis/store/queue_priv.h"
#include "replication/core/time_units.h"

#define LARGE_BYTES_MAX (8u << 20) /* large values in flight; more would only time out */
#define PAUSE_NS	(20 * NSEC_PER_MSEC)

void queue_init_all(struct queues *all)
{
	list_init(&all->ready);
	list_init(&all->urgent);
	list_init(&all->large);
	all->edited.table.seed = all->by_name.seed;
	edited_init(&all->edited, all->backend, all->alarms);
}

void queue_free_all(struct queues *all)
{
	while (all->spare_buffers)
		buffer_release(NULL, queue_take_buffer(all, BACKEND_SHORT_BYTES), 0);
	edited_free_all(&all->edited);
	pool_clear(&all->pool);
	table_free(&all->by_name);
	buffer_free(&all->values);
}

static void release_large(struct queue *q)
{
	must_dbg(q->all->large_bytes >= q->large_bytes);
	q->all->large_bytes -= q->large_bytes;
	q->large_bytes = 0;
}

static void wait_in(struct queue *q, struct list *list)
{
	release_large(q);
	q->since_ns = q->all->alarms->now_ns;
	list_add(q->waiter.is_urgent ? &q->all->urgent : list, &q->link);
}

static void pause_over(struct alarm *t)
{
	struct queue *q = CONTAINER(t, struct queue, pause);

	wait_in(q, &q->all->ready);
}

void queue_pause(struct queue *q)
{
	release_large(q);
	alarm_set(q->all->alarms, &q->pause, PAUSE_NS);
}

bool queue_reserve_large(struct queue *q, size_t bytes)
{
	struct queues *all = q->all;

	if (all->large_bytes >= LARGE_BYTES_MAX ||
	    (q->large_bytes == 0 && !list_is_empty(&all->large))) {
		q->large_wanted = bytes;
		wait_in(q, &all->large);
		return false;
	}
	all->large_bytes += bytes - q->large_bytes;
	q->large_bytes = bytes;
	return true;
}

static struct queue *create(struct queues *all, struct text name, uint64_t hash)
{
	struct queue *q = pool_take(&all->pool, sizeof(*q) + name.bytes);

	*q = (struct queue) { .entry = { NULL, { q->name, name.bytes }, hash }, .all = all };
	memcpy(q->name, name.data, name.bytes);
	q->end = &q->first;
	list_init(&q->link);
	alarm_init(&q->pause, pause_over);
	table_add(&all->by_name, &q->entry);
	wait_in(q, &all->ready);
	return q;
}

static struct queue *queue_of(struct queues *all, struct text name)
{
	uint64_t hash;
	struct table_entry *e = table_find(&all->by_name, name, &hash);

	return e ? CONTAINER(e, struct queue, entry) : create(all, name, hash);
}

/* Returns a queue for one job. The inverted hash keeps other jobs from finding it. */
static struct queue *create_private(struct queues *all, struct text name)
{
	return create(all, name, ~text_hash(name, all->by_name.seed));
}

static void add(struct queue *q, struct job *j)
{
	j->wrote = false;
	j->version = (struct cairn_version) { 0 };
	j->next = NULL;
	q->barrier = max_u64(q->barrier,
			     j->barrier ? j->barrier : backend_next_barrier(q->all->backend));
	*q->end = j;
	q->end = &j->next;
	q->count++;
}

void queue_add(struct queues *all, struct key key, struct job *j)
{
	uint8_t buf[LAYOUT_NAME_BYTES];

	j->key = key.text;
	add(queue_of(all, layout_name(key, buf)), j);
}

void queue_add_named(struct queues *all, struct text name, struct job *j)
{
	j->key = (struct text) { NULL, 0 };
	add(j->is_listing ? create_private(all, name) : queue_of(all, name), j);
}

static void add_urgent(struct queue *q, struct job *j)
{
	q->waiter.is_urgent = true;
	if (!list_is_empty(&q->link))
		list_add(&q->all->urgent, &q->link);
	j->key = (struct text) { NULL, 0 };
	add(q, j);
}

void queue_add_urgent(struct queues *all, struct text name, struct job *j)
{
	add_urgent(queue_of(all, name), j);
}

void queue_add_overtaking(struct queues *all, struct text name, struct job *j)
{
	add_urgent(create_private(all, name), j);
}

static void destroy(struct queue *q)
{
	must_dbg(!q->first);
	must_dbg(!q->hold);
	table_remove(&q->all->by_name, &q->entry);
	pool_give(&q->all->pool, q, sizeof(*q) + q->entry.name.bytes);
}

static void grant_hold(struct queue *q)
{
	list_remove(&q->link);
	q->hold->is_granted = true;
	q->hold->held(q->hold);
}

void queue_hold(struct queues *all, struct text name, struct queue_hold *hold)
{
	struct queue *q = queue_of(all, name);

	must(!q->hold);
	q->hold = hold;
	hold->queue = q;
	hold->is_granted = false;
	if (!q->first)
		grant_hold(q);
}

void queue_release(struct queue_hold *hold)
{
	struct queue *q = hold->queue;

	if (!q)
		return;
	q->hold = NULL;
	hold->queue = NULL;
	if (!hold->is_granted)
		return;
	if (q->first)
		wait_in(q, &q->all->ready);
	else
		destroy(q);
}

void queue_finish(struct queue *q, enum outcome outcome)
{
	must_dbg(q->taken <= q->count);
	/* A job that wrote nothing has certainly had no effect, so its client may retry. */
	while (q->taken > 0)
		queue_finish_first(q, outcome == OUTCOME_UNKNOWN && !q->first->wrote ? OUTCOME_BUSY
										     : outcome);
	if (!q->first && !q->hold) {
		release_large(q);
		destroy(q);
		return;
	}
	q->conflicts = q->limit = 0;
	q->no_adding = q->no_txns = false;
	wait_in(q, &q->all->ready);
	if (q->hold)
		grant_hold(q);
}

void queue_give_up(struct queue *q, enum outcome outcome)
{
	struct job *j = q->first;

	/* Such a read runs throughout an outage, so the other jobs may have just arrived. */
	if (j->is_periodic && outcome_is_retryable(outcome)) {
		q->taken = 1;
		queue_finish(q, outcome);
		return;
	}
	/* Only the batch in flight can still take effect, and only if its outcome is unknown. */
	for (uint32_t i = 0; j; i++, j = j->next)
		if (i >= q->taken || outcome != OUTCOME_UNKNOWN)
			j->wrote = false;
	q->taken = q->count;
	queue_finish(q, outcome);
}

void queue_run(struct queues *all)
{
	while (!list_is_empty(&all->urgent))
		queue_begin_batch(CONTAINER(list_take(&all->urgent), struct queue, link));
	while (all->active < BACKEND_OPERATIONS_MAX && !budget_is_spent(all->budget)) {
		bool large = all->large_bytes < LARGE_BYTES_MAX && !list_is_empty(&all->large);
		struct list *link = list_take(large ? &all->large : &all->ready);

		if (!link)
			return;
		struct queue *q = CONTAINER(link, struct queue, link);

		if (large) {
			q->large_bytes = q->large_wanted;
			all->large_bytes += q->large_bytes;
		}
		/*
		 * Time in a wait list does not count towards the timeout, unless other queues have
		 * timed out meanwhile.
		 */
		if (q->began_ns != 0)
			q->began_ns += all->alarms->now_ns - q->since_ns;
		if (all->failed_ns > q->since_ns + all->timeout_ns / 2)
			queue_give_up(q, OUTCOME_BUSY);
		else
			queue_begin_batch(q);
	}
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the holder of a lock, and watches its waiter record, or the queue if there is none. */
#include "dataplane/client/core/lease/lease_queue.h"

struct lease_observer {
	struct lease_queue queue;
	struct lease_observer_report report;
	const struct lease_entry *holder; /* in the queue's entries, or NULL */
	bool is_confirmed;		  /* the watch has found what the survey did */
	bool is_closed;
};

static void find_holder(struct lease_task *t);

static struct lease_observer *observer_of(struct lease_task *t)
{
	return (struct lease_observer *)t;
}

static bool ends(struct lease_task *t)
{
	if (!observer_of(t)->is_closed)
		return false;
	lease_task_end(t);
	return true;
}

static void await_close(struct lease_task *t)
{
	if (!ends(t))
		lease_sleep(t, LEASE_NEVER, await_close);
}

static bool confirms(const struct lease_observer *o, const struct cairn_event *e)
{
	struct op_ts version = { e->version.number,
				 writer_make((uint8_t)e->version.node, e->version.incarnation) };

	if (e->kind == CAIRN_EVENT_SYNCED && o->is_confirmed)
		return true;
	if (o->holder)
		return lease_entry_is_live(o->holder, e->value.data, e->value.bytes);
	return op_ts_same(version, o->queue.version);
}

static void on_event(struct lease_task *t)
{
	struct lease_observer *o = observer_of(t);
	const struct watch_event *e;
	enum status status;

	if (ends(t))
		return;
	while ((status = watch_next(t->watch, &e)) == STATUS_OK) {
		o->is_confirmed = confirms(o, &e->event);
		if (!o->is_confirmed) {
			find_holder(t);
			return;
		}
	}
	if (status == STATUS_NOT_FOUND || status == STATUS_NOT_SERVING) {
		lease_sleep(t, LEASE_NEVER, on_event);
		return;
	}
	lease_unwatch(t);
	lease_retry(t, find_holder);
}

static void follow(struct lease_task *t)
{
	struct lease_observer *o = observer_of(t);
	const struct lease_queue *q = &o->queue;
	uint8_t key[KEY_BYTES_MAX];

	o->holder = NULL;
	o->is_confirmed = false;
	for (uint32_t i = q->count; i-- > 0;)
		if (!q->entries[i].is_dead)
			o->holder = &q->entries[i];
	if (o->holder)
		lease_watch(t, key, lease_queue_waiter(q, o->holder, key), CHANGES_KEY);
	else
		lease_watch(t, q->key, q->key_bytes, CHANGES_KEY);
	if (t->watch)
		lease_sleep(t, LEASE_NEVER, on_event);
	else
		lease_retry(t, find_holder);
}

static void on_surveyed(struct lease_task *t)
{
	struct lease_observer *o = observer_of(t);
	const struct lease_queue *q = &o->queue;

	if (ends(t))
		return;
	if (lease_may_retry(t->status)) {
		lease_retry(t, find_holder);
	} else if (t->status != STATUS_OK) {
		o->report.status = t->status;
		await_close(t);
	} else if (q->first.lease == 0 && q->has_changed) { /* a later entry may be live */
		find_holder(t);
	} else {
		o->report.changes +=
			o->report.changes == 0 || o->report.leader.token != q->first.token;
		o->report.status = STATUS_OK;
		o->report.leader = q->first;
		follow(t);
	}
}

static void find_holder(struct lease_task *t)
{
	if (ends(t))
		return;
	lease_unwatch(t);
	lease_queue_read(&observer_of(t)->queue, on_surveyed);
}

struct lease_observer *lease_observer_start(struct lease_client *c, struct cairn_bytes name)
{
	struct lease_observer *o = lease_queue_create(c, sizeof(*o), name, find_holder);

	if (o)
		o->report.status = STATUS_NOT_SERVING;
	return o;
}

const struct lease_observer_report *lease_observer_report(const struct lease_observer *o)
{
	return &o->report;
}

void lease_observer_close(struct lease_observer *o)
{
	o->is_closed = true;
	lease_wake(&o->queue.task);
}

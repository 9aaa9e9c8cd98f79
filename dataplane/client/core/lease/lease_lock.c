/* SPDX-License-Identifier: Apache-2.0 */
/*
 * One request for a lock. Its steps are:
 *
 *   await the turn -> enqueue -> follow -> hold -> hand over -> linger -> remove -> tidy
 *
 * A request that ends before it holds the lock goes straight to `remove`. While a request lingers,
 * the session's next one for the same name takes over its waiter record, and the rest is skipped.
 */
#include "dataplane/client/core/lease/lease_lock.h"

#include "replication/core/time_units.h"

#define OUTAGE_NS	   NSEC_PER_SEC /* longer than a failover */
#define LINGER_RETRANSMITS 5u
#define LINGER_RECORDS	   128u /* of the session add that time once more */
#define FULL_RETRANSMITS   50u	/* between attempts to enter a full queue */
#define FRESH_SHARE	   3u	/* a new holder has at least this share of the TTL left */
#define SPACE_SHARE	   8u	/* of retransmit_ns, between attempts to get a record */
#define SAMPLE_SHARE	   8u	/* of the requests that find a large queue try to shorten it */

static void enqueue(struct lease_task *t);
static void declare_enqueue(struct lease_task *t);
static void follow(struct lease_task *t);
static void survey(struct lease_task *t);
static void hold(struct lease_task *t);
static void leave(struct lease_task *t);
static void remove_record(struct lease_task *t);

static struct lease_lock *lock_of(struct lease_task *t)
{
	return (struct lease_lock *)t;
}

static void announce(const struct lease_lock *l)
{
	if (l->changed && !l->is_closed)
		l->changed(l->context);
}

static void set_ended(struct lease_lock *l, enum status reason)
{
	if (l->report.stage == CAIRN_LOCK_ENDED)
		return;
	l->report.status = reason;
	l->report.stage = CAIRN_LOCK_ENDED;
	announce(l);
}

static void fail(struct lease_task *t, enum status reason)
{
	set_ended(lock_of(t), reason);
	leave(t);
}

/* Returns true, having started to leave, if a request that waits must end. */
static bool gives_up(struct lease_task *t)
{
	const struct lease_lock *l = lock_of(t);
	enum status session = l->session->status;

	if (!l->is_cancelled && (session == STATUS_OK || session == STATUS_NOT_SERVING))
		return false;
	fail(t, session);
	return true;
}

/* ---- enqueuing ------------------------------------------------------------------------------- */

enum { KEY_WAITER, KEY_QUEUE, KEY_TIMER, KEY_LIST, KEY_COUNT };

/* Returns whether the name is that of a waiter record that the session has removed. */
static bool is_removed(struct lease_task *t, struct cairn_bytes name)
{
	struct lease_lock *l = lock_of(t);

	if (lease_record_of(name.data, (uint32_t)name.bytes) != LEASE_RECORD_WAITER ||
	    lease_group_has_record(l->session, name))
		return false;
	l->awaits_audit = !lease_audit_ensure(l->session); /* K-AUDIT */
	return !l->awaits_audit;
}

/* Returns the number of entries up to and including this one, or 0 if it is not in the queue. */
static uint32_t count_up_to(const struct lease_queue *q, uint64_t lease, uint32_t serial)
{
	for (uint32_t i = 0; i < q->count; i++)
		if (q->entries[i].lease == lease && q->entries[i].serial == serial)
			return i + 1;
	return 0;
}

/* Returns the number of entries that remain. */
static uint32_t drop_known_dead(struct lease_lock *l)
{
	struct lease_queue *q = &l->queue;
	uint32_t dead = max_u32(count_up_to(q, l->self.lease, l->earlier_serial),
				count_up_to(q, q->passed.lease, q->passed.serial));
	uint32_t kept = 0;

	for (uint32_t i = dead; i < q->count; i++)
		if (q->entries[i].lease != l->self.lease || q->entries[i].index != l->self.index)
			q->entries[kept++] = q->entries[i];
	q->count = kept;
	return kept;
}

/* With many contenders, most entries are dead, and a large value would slow all of them down. */
static bool should_sample(const struct lease_lock *l)
{
	uint32_t count = l->queue.count;

	return !l->has_sampled && count >= LEASE_SMALL_ENTRIES &&
	       (count == LEASE_SMALL_ENTRIES ||
		core_random(l->queue.task.client->config.core) % SAMPLE_SHARE == 0);
}

/* L-LISTED: the list names a record that is still attached, so it need not be read. */
static enum status keep_attached(struct lease_lock *l, struct txn_key *keys)
{
	if (!keys[KEY_TIMER].exists) /* L-ALIVE */
		return STATUS_NOT_FOUND;
	l->is_listed = lease_is_attached(&keys[KEY_WAITER], l->self.lease);
	keys[KEY_WAITER].write.ms = lease_mark(l->self.lease);
	return l->is_listed ? STATUS_OK : STATUS_BUSY;
}

/* Returns WAIT to sample the queue first. */
static enum status decide_enqueue(struct lease_task *t)
{
	struct lease_lock *l = lock_of(t);
	struct lease_queue *q = &l->queue;
	struct txn_key *keys = t->txn.keys;
	enum status status = lease_queue_load(q, &keys[KEY_QUEUE]);
	uint32_t count = count_up_to(q, l->self.lease, l->self.serial);

	t->txn.keeps_hold = false;
	if (status != STATUS_OK)
		return status;
	if (count != 0) { /* an earlier attempt has succeeded */
		q->count = count;
		return keys[KEY_TIMER].exists ? STATUS_OK : STATUS_NOT_FOUND;
	}
	if (drop_known_dead(l) == CAIRN_LOCK_WAITERS_MAX)
		return l->only_try && l->has_tidied ? STATUS_CONFLICT : STATUS_OVERFLOW;
	t->txn.keeps_hold = should_sample(l);
	if (t->txn.keeps_hold)
		return STATUS_WAIT;
	q->entries[q->count++] = l->self;
	keys[KEY_WAITER].write =
		(struct txn_write) { TXN_PUT, EDIT_AT, l->value_bytes, .value = l->value };
	status = lease_queue_store(q, &keys[KEY_QUEUE]);
	if (status != STATUS_OK)
		return status;
	return t->txn.key_count == KEY_COUNT ? lease_attach(t, l->self.lease, is_removed)
					     : keep_attached(l, keys);
}

static void await_place(struct lease_task *t)
{
	lock_of(t)->has_tidied = true;
	for (struct lease_lock *l = lock_of(t); (l = TAILQ_NEXT(l, arriving)) != NULL;)
		if (l->only_try)
			lease_wake(&l->queue.task);
	lease_sleep(t, lease_now(t) + FULL_RETRANSMITS * lease_timers(t)->retransmit_ns, enqueue);
}

/* Returns whether an enqueue was refused for its size, and the list is about to lose names. */
static bool list_may_shrink(const struct lease_lock *l, enum status status)
{
	if (status == STATUS_TOO_LARGE)
		return l->awaits_audit || l->session->leaving != 0;
	return status == STATUS_NO_SPACE && l->awaits_audit;
}

static void on_enqueued(struct lease_task *t)
{
	struct lease_lock *l = lock_of(t);
	struct lease_queue *q = &l->queue;

	l->is_unsure |= lease_is_unknown(t->status);
	l->has_record |= l->is_unsure || t->status == STATUS_OK;
	if (t->status == STATUS_OK && q->entries[q->count - 1].token == 0) /* K-TOKEN */
		q->entries[q->count - 1].token = t->txn.keys[KEY_QUEUE].written.version;
	if (t->status == STATUS_OK && q->entries[q->count - 1].token != 0)
		lease_group_pass_turn(l);
	l->has_sampled |= t->status == STATUS_WAIT;
	l->hold = t->txn.hold;
	if (t->status == STATUS_WAIT)
		lease_queue_sample(q, declare_enqueue);
	else if (t->status == STATUS_OVERFLOW)
		lease_queue_tidy(q, await_place);
	else if (list_may_shrink(l, t->status) && !l->is_cancelled)
		lease_retry(t, enqueue);
	else if (t->status != STATUS_OK && !lease_may_retry(t->status))
		fail(t, t->status);
	else if (t->status != STATUS_OK || q->entries[q->count - 1].token == 0)
		lease_retry(t, enqueue);
	else if (l->only_try && q->count > 1)
		survey(t);
	else
		follow(t);
}

static void declare_enqueue(struct lease_task *t)
{
	struct lease_lock *l = lock_of(t);

	lease_keys_begin(t, KEY_COUNT, l->key_bytes + l->queue.key_bytes + 2 * LEASE_KEY_BYTES);
	lease_keys_add(t, l->key, l->key_bytes, l->is_listed ? TXN_STAT | TXN_WRITE : TXN_WRITE);
	lease_keys_add(t, l->queue.key, l->queue.key_bytes, TXN_READ | TXN_WRITE);
	if (l->is_listed)
		lease_keys_add_record(t, LEASE_RECORD_TIMER, l->self.lease, TXN_STAT | TXN_COMMON);
	else
		lease_keys_add_lease(t, l->self.lease);
	t->txn.wants_hold = true; /* a conflict on the queue would waste a durable round */
	t->txn.hold = l->hold;
	l->hold = 0;
	l->awaits_audit = false;
	lease_transact_listed(t, declare_enqueue, decide_enqueue, on_enqueued);
}

/* Returns whether an earlier request of the session is known to hold the lock or to wait for it. */
static bool is_taken_locally(const struct lease_lock *l)
{
	const struct lease_lock *other;

	LIST_FOREACH (other, &l->group->assigned, assigned)
		if (other != l && !other->only_try && other->report.stage == CAIRN_LOCK_WAITING
			    ? !other->is_arriving || other->has_tidied
			    : other->report.stage == CAIRN_LOCK_HELD)
			return true;
	return false;
}

static void enqueue(struct lease_task *t)
{
	struct lease_lock *l = lock_of(t);
	enum status status = STATUS_OK;

	if (gives_up(t))
		return;
	if (l->only_try && is_taken_locally(l)) {
		fail(t, STATUS_CONFLICT);
		return;
	}
	if (l->session->status != STATUS_OK || TAILQ_FIRST(&l->group->arriving) != l) {
		lease_sleep(t, LEASE_NEVER, enqueue);
		return;
	}
	if (!l->is_assigned)
		status = lease_group_assign(l);
	if (status == STATUS_OK)
		declare_enqueue(t);
	else if (status == STATUS_BUSY)
		lease_sleep(t, lease_now(t) + lease_timers(t)->retransmit_ns / SPACE_SHARE + 1,
			    enqueue);
	else
		fail(t, status);
}

/* ---- waiting --------------------------------------------------------------------------------- */

/* Returns the nearest earlier entry that is not known to be dead, or NULL. */
static struct lease_entry *predecessor(const struct lease_lock *l)
{
	for (uint32_t i = l->queue.count - 1; i-- > 0;)
		if (!l->queue.entries[i].is_dead)
			return &l->queue.entries[i];
	return NULL;
}

static void on_surveyed(struct lease_task *t)
{
	struct lease_lock *l = lock_of(t);

	if (lease_may_retry(t->status))
		lease_retry(t, survey);
	else if (t->status != STATUS_OK)
		fail(t, t->status);
	else if (l->queue.entries[l->queue.count - 1].is_dead)
		fail(t, STATUS_NOT_FOUND);
	else if (l->only_try && predecessor(l))
		fail(t, STATUS_CONFLICT);
	else
		follow(t);
}

static void survey(struct lease_task *t)
{
	lease_unwatch(t);
	if (!gives_up(t))
		lease_queue_survey(&lock_of(t)->queue, on_surveyed);
}

static void become_first(struct lease_task *t)
{
	struct lease_lock *l = lock_of(t);
	const struct lease_session *s = l->session;

	lease_unwatch(t);
	l->is_first = true;
	if (gives_up(t))
		return;
	if (lease_now(t) + s->ttl_ns / FRESH_SHARE > s->until_ns) { /* K-VALID */
		lease_sleep(t, LEASE_NEVER, survey);
		return;
	}
	l->report.stage = CAIRN_LOCK_HELD;
	l->report.status = STATUS_OK;
	l->report.token = l->queue.entries[l->queue.count - 1].token;
	l->report.until_ns = s->until_ns;
	announce(l);
	hold(t);
}

static void on_predecessor(struct lease_task *t)
{
	struct lease_lock *l = lock_of(t);
	struct lease_entry *ahead = predecessor(l);
	const struct watch_event *e;
	enum status status;

	if (gives_up(t))
		return;
	while ((status = watch_next(t->watch, &e)) == STATUS_OK) {
		struct cairn_bytes value = e->event.value;

		if (e->event.kind == CAIRN_EVENT_SYNCED && l->saw_predecessor)
			continue;
		l->saw_predecessor = lease_entry_is_live(ahead, value.data, value.bytes);
		if (l->saw_predecessor)
			continue;
		if (lease_entry_has_held(ahead, value.data, value.bytes)) /* K-FIRST */
			become_first(t);
		else
			survey(t);
		return;
	}
	if (status == STATUS_NOT_FOUND || status == STATUS_NOT_SERVING) {
		lease_sleep(t, LEASE_NEVER, on_predecessor);
		return;
	}
	lease_unwatch(t);
	lease_retry(t, survey);
}

/* set_released ends the wait for a request of the same group, so it needs no watch. */
static void await_neighbour(struct lease_task *t)
{
	struct lease_lock *l = lock_of(t);

	if (gives_up(t))
		return;
	if (l->awaited_serial != 0)
		lease_sleep(t, LEASE_NEVER, await_neighbour);
	else if (l->is_first)
		become_first(t);
	else
		survey(t);
}

static void follow(struct lease_task *t)
{
	struct lease_lock *l = lock_of(t);
	const struct lease_entry *ahead = predecessor(l);
	const struct lease_lock *neighbour = ahead ? lease_group_find(l->group, ahead) : NULL;
	uint8_t key[KEY_BYTES_MAX];

	if (gives_up(t))
		return;
	if (!ahead || (neighbour && neighbour->report.is_released)) { /* K-FIRST */
		become_first(t);
		return;
	}
	l->report.status = STATUS_BUSY;
	if (neighbour) {
		l->awaited_serial = ahead->serial;
		await_neighbour(t);
		return;
	}
	l->saw_predecessor = false;
	lease_watch(t, key, lease_queue_waiter(&l->queue, ahead, key), CHANGES_KEY);
	if (t->watch)
		lease_sleep(t, LEASE_NEVER, on_predecessor);
	else
		lease_sleep(t, lease_now(t) + LINGER_RETRANSMITS * lease_timers(t)->retransmit_ns,
			    survey);
}

/* ---- holding --------------------------------------------------------------------------------- */

static void on_verified(struct lease_task *t)
{
	struct lease_lock *l = lock_of(t);

	t->deadline_ns = 0;
	(void)lease_lock_report(l, lease_now(t));
	if (t->status == STATUS_OK && (uint32_t)t->head == l->self.serial) {
		l->report.until_ns = l->verified_until_ns;
		hold(t);
		return;
	}
	if (t->status == STATUS_OK || t->status == STATUS_NOT_FOUND)
		set_ended(l, STATUS_NOT_FOUND);
	lease_retry(t, hold);
}

/*
 * K-RECORD: a restore or an unsafe recovery can keep a lease but lose its locks. A renewal
 * therefore counts only when the waiter record has been read. A lock that is lost keeps its record
 * until the application has stopped using it.
 */
static void hold(struct lease_task *t)
{
	struct lease_lock *l = lock_of(t);
	const struct lease_session *s = l->session;

	if (s->status != STATUS_OK)
		set_ended(l, STATUS_NOT_FOUND);
	if (l->is_cancelled) {
		leave(t);
	} else if (lease_lock_report(l, lease_now(t)).stage == CAIRN_LOCK_ENDED) {
		lease_sleep(t, LEASE_NEVER, hold);
	} else if (s->until_ns <= l->report.until_ns) {
		lease_sleep(t, l->report.until_ns, hold);
	} else {
		l->verified_until_ns = s->until_ns;
		t->deadline_ns =
			lease_now(t) + min_u64(lease_timers(t)->timeout_ns,
					       (l->report.until_ns - lease_now(t)) / 2 + 1);
		lease_op_key(t, l->key, l->key_bytes);
		lease_request(t, on_verified);
	}
}

/* ---- leaving --------------------------------------------------------------------------------- */

static void set_released(struct lease_lock *l)
{
	struct lease_lock *other;

	if (l->report.is_released)
		return;
	l->report.is_released = true;
	announce(l);
	LIST_FOREACH (other, &l->group->assigned, assigned) {
		if (other->awaited_serial != l->self.serial)
			continue;
		other->awaited_serial = 0;
		other->is_first = l->is_lingering; /* K-FIRST */
		lease_wake(&other->queue.task);
	}
}

static void await_close(struct lease_task *t)
{
	struct lease_lock *l = lock_of(t);

	if (!l->is_closed) {
		lease_sleep(t, LEASE_NEVER, await_close);
		return;
	}
	LIST_REMOVE(l, link);
	if (l->session->is_closing)
		lease_wake(&l->session->task);
	lease_task_end(t);
}

static void tidy(struct lease_task *t);

static void on_tidied(struct lease_task *t)
{
	if (lease_may_retry(t->status) && lock_of(t)->session->status == STATUS_OK)
		lease_retry(t, tidy);
	else
		await_close(t);
}

static void tidy(struct lease_task *t)
{
	lease_queue_tidy(&lock_of(t)->queue, on_tidied);
}

/* The last request of the group to give up its record tidies the queue for all of them. */
static void depart(struct lease_task *t)
{
	struct lease_lock *l = lock_of(t);

	set_released(l);
	lease_group_unassign(l);
	if (!l->group->needs_tidy || !LIST_EMPTY(&l->group->assigned)) {
		await_close(t);
		return;
	}
	l->group->needs_tidy = false;
	tidy(t);
}

/* If the credential itself has been revoked, the removal is left to the end of the lease. */
static void retry_leaving(struct lease_task *t, lease_step *step)
{
	if (t->status == STATUS_DENIED && lock_of(t)->session->status != STATUS_OK)
		depart(t);
	else
		lease_retry(t, step);
}

static void delete_record(struct lease_task *t);

/* A guarded delete reports an absent record as a conflict without a version. */
static void on_removed(struct lease_task *t)
{
	bool is_gone = t->status == STATUS_OK || t->status == STATUS_NOT_FOUND ||
		       (t->status == STATUS_CONFLICT && t->version.version == 0);

	lock_of(t)->group->needs_tidy |= is_gone;
	if (is_gone)
		depart(t);
	else if (t->status == STATUS_CONFLICT)
		delete_record(t);
	else
		retry_leaving(t, remove_record);
}

/* The guard keeps a late delete away from the next request that uses this record. */
static void delete_record(struct lease_task *t)
{
	lease_op_edit(t, EDIT_IF_VERSION, EDIT_DELETE);
	t->op.expected = t->version;
	lease_request(t, on_removed);
}

/* An owner that may no longer read its record learns the version from the failed delete. */
static void on_record(struct lease_task *t)
{
	if (t->status == STATUS_OK || t->status == STATUS_DENIED)
		delete_record(t);
	else
		on_removed(t);
}

static void remove_record(struct lease_task *t)
{
	lease_op_key(t, lock_of(t)->key, lock_of(t)->key_bytes);
	lease_request(t, on_record);
}

/* A new record rewrites the lease's list, whose size grows with the number of records. */
static uint64_t linger_ns(const struct lease_lock *l)
{
	return lease_timers(&l->queue.task)->retransmit_ns * LINGER_RETRANSMITS *
	       (1 + l->session->records / LINGER_RECORDS);
}

static void linger(struct lease_task *t)
{
	struct lease_lock *l = lock_of(t);

	if (!l->has_record) {
		await_close(t);
	} else if (lease_now(t) < t->due_ns && !l->session->is_closing && !l->session->is_crowded) {
		lease_sleep(t, t->due_ns, linger);
	} else {
		l->is_lingering = false;
		remove_record(t);
	}
}

static void on_handed_over(struct lease_task *t)
{
	struct lease_lock *l = lock_of(t);

	if (t->status != STATUS_OK) {
		remove_record(t);
		return;
	}
	l->is_lingering = true;
	set_released(l);
	t->due_ns = lease_now(t) + linger_ns(l);
	linger(t);
}

static void hand_over(struct lease_task *t)
{
	struct lease_lock *l = lock_of(t);

	store_u32(l->handed_over + 4, l->self.serial);
	lease_op_key(t, l->key, l->key_bytes);
	lease_op_edit(t, EDIT_IF_VALUE, EDIT_PUT);
	t->op.compare = l->value;
	t->op.compare_bytes = l->value_bytes;
	t->op.value = l->handed_over;
	t->op.value_bytes = sizeof(l->handed_over);
	lease_request(t, on_handed_over);
}

static void on_fenced(struct lease_task *t)
{
	lock_of(t)->is_unsure = t->status != STATUS_OK && t->status != STATUS_NOT_FOUND;
	if (lock_of(t)->is_unsure)
		retry_leaving(t, leave);
	else
		leave(t);
}

/* K-FENCE: an attempt to enqueue depends on the timer's version, which a renewal changes. */
static void leave(struct lease_task *t)
{
	struct lease_lock *l = lock_of(t);

	lease_unwatch(t);
	lease_group_pass_turn(l);
	l->awaited_serial = 0;
	if (l->is_unsure)
		lease_renew(t, l->self.lease, on_fenced);
	else if (l->is_first)
		hand_over(t);
	else if (l->has_record)
		remove_record(t);
	else
		depart(t);
}

/* ---- the caller's side ----------------------------------------------------------------------- */

static void clean_up(struct lease_task *t)
{
	lease_group_leave(lock_of(t));
	lease_queue_cleanup(t);
}

struct lease_lock *lease_lock_start(struct lease_session *s, struct cairn_bytes name,
				    struct cairn_bytes value, bool only_try)
{
	struct lease_lock *l = lease_queue_create(s->task.client, sizeof(*l), name, enqueue);

	if (!l)
		return NULL;
	must(value.bytes <= CAIRN_LOCK_VALUE_BYTES_MAX);
	l->session = s;
	if (!lease_group_join(l, name)) {
		lease_task_end(&l->queue.task);
		return NULL;
	}
	l->queue.task.cleanup = clean_up;
	s->serial = s->serial % UINT32_MAX + 1;
	l->self.serial = s->serial;
	l->only_try = only_try;
	l->report.status = STATUS_NOT_SERVING;
	l->value_bytes = LEASE_WAITER_HEAD_BYTES + (uint32_t)value.bytes;
	store_u32(l->value, l->self.serial);
	if (value.bytes != 0)
		memcpy(l->value + LEASE_WAITER_HEAD_BYTES, value.data, value.bytes);
	LIST_INSERT_HEAD(&s->locks, l, link);
	lease_session_start(s);
	return l;
}

struct lease_lock_report lease_lock_report(struct lease_lock *l, uint64_t now_ns)
{
	if (l->report.stage == CAIRN_LOCK_HELD && now_ns >= l->report.until_ns) /* K-LAPSE */
		set_ended(l, STATUS_NOT_FOUND);
	return l->report;
}

static bool is_cut_off(const struct lease_lock *l, uint64_t now_ns)
{
	const struct lease_task *t = &l->queue.task;
	const struct lease_session *s = l->session;

	return now_ns >= min_u64(s->until_ns, s->renew_ns + OUTAGE_NS) ||
	       client_core_silence_ns(t->client->config.core) >= OUTAGE_NS ||
	       (t->watch && watch_is_failing(t->watch, OUTAGE_NS));
}

enum status lease_lock_status(struct lease_lock *l, uint64_t now_ns)
{
	struct lease_lock_report r = lease_lock_report(l, now_ns);

	if (r.stage != CAIRN_LOCK_WAITING)
		return r.status;
	if (l->is_first || is_cut_off(l, now_ns))
		return STATUS_NOT_SERVING;
	return r.status == STATUS_BUSY || l->has_tidied || is_taken_locally(l) ? STATUS_BUSY
									       : STATUS_NOT_SERVING;
}

void lease_lock_listen(struct lease_lock *l, void (*changed)(void *context), void *context)
{
	l->changed = changed;
	l->context = context;
}

void lease_lock_cancel(struct lease_lock *l)
{
	set_ended(l, STATUS_NOT_FOUND);
	l->session->leaving += l->is_assigned && !l->is_cancelled;
	l->is_cancelled = true;
	lease_wake(&l->queue.task);
}

void lease_lock_close(struct lease_lock *l)
{
	l->is_closed = true;
	lease_lock_cancel(l);
}

void lease_lock_wake_all(struct lease_session *s)
{
	struct lease_lock *l;

	LIST_FOREACH (l, &s->locks, link)
		lease_wake(&l->queue.task);
}

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * One expirer is active: the one whose ID the expirer record has. It rewrites that record in every
 * tick. These probes show the others that it is alive, and show it that renewals are possible.
 * Safety does not depend on there being only one. The record is:
 *
 *   0  u32 ID   4  u32 time since the last long outage, in CALM_TICKS
 *
 * The active expirer learns the leases from a watch on their lists. It reads a lease's timer twice
 * per TTL and when the lease could be due, so renewals cost it nothing.
 */
#include "dataplane/client/core/lease/lease_expirer_priv.h"

#include <stdlib.h>

#include "dataplane/client/core/lease/lease_queue.h"
#include "replication/core/time_units.h"

/* In ticks. */
#define STANDBY_TICKS	3u  /* between a standby's reads */
#define TAKEOVER_TICKS	15u /* without a probe */
#define STALL_TICKS	3u  /* between probes; restarts the TTLs below SHORT_TTL_TICKS */
#define OUTAGE_TICKS	10u /* likewise, for all TTLs */
#define SHORT_TTL_TICKS 30u
#define RECHECK_TICKS	100u /* finds a revocation whose client has died halfway */

#define LONG_OUTAGE_TICKS 100u	 /* between probes, also those of different expirers */
#define GRACE_MAX_TICKS	  36000u /* after a shorter outage or a takeover */
#define CALM_TICKS	  600u

#define SILENT_TTLS 3u /* of successful probes without a renewal; outages then extend no lease */

#define DRIFT_SHARE 500u
#define ROUNDING_NS (2 * NSEC_PER_MSEC)

/* The watcher, or the check of one lease. The table may drop that lease at any time. */
struct helper {
	struct lease_task task;
	struct lease_expirer *expirer;
	uint64_t id;
	bool is_overdue, has_expired;
	struct op_ts list_version;
	uint64_t server_changes; /* the client's count when the check began */
};

static void stand_by(struct lease_task *t);
static void probe(struct lease_task *t);
static void check_timer(struct lease_task *t);

static struct lease_expirer *expirer_of(struct lease_task *t)
{
	return (struct lease_expirer *)t;
}

static struct helper *helper_of(struct lease_task *t)
{
	return (struct helper *)t;
}

/* ---- the table ------------------------------------------------------------------------------- */

static struct tracked **bucket_of(const struct lease_table *table, uint64_t id)
{
	return &table->buckets[(id >> LEASE_SLOT_SHIFT) * 0x9e3779b97f4a7c15ull >> 32 &
			       (table->bucket_count - 1)];
}

/* Returns the link to the lease with this slot, or the empty link at the end of its bucket. */
static struct tracked **link_of(const struct lease_table *table, uint64_t id)
{
	struct tracked **at = bucket_of(table, id);

	while (*at && lease_slot((*at)->id) != lease_slot(id))
		at = &(*at)->next;
	return at;
}

static struct tracked *find_in(const struct lease_table *table, uint64_t id)
{
	struct tracked *l = table->buckets ? *link_of(table, id) : NULL;

	return l && l->id == id ? l : NULL;
}

static struct tracked *find(const struct lease_expirer *x, uint64_t id)
{
	return find_in(&x->table, id);
}

static bool grow(struct lease_table *table)
{
	struct tracked **old = table->buckets, *l;
	uint32_t old_count = table->bucket_count, count = max_u32(2 * old_count, 16);
	struct tracked **buckets = calloc(count, sizeof(struct tracked *));

	if (!buckets)
		return false;
	*table = (struct lease_table) { buckets, count };
	for (uint32_t i = 0; i < old_count; i++) {
		while ((l = old[i]) != NULL) {
			old[i] = l->next;
			l->next = *bucket_of(table, l->id);
			*bucket_of(table, l->id) = l;
		}
	}
	free(old);
	return true;
}

static void drop(struct lease_expirer *x, struct tracked **at)
{
	struct tracked *l = *at;

	if (l->is_queued)
		TAILQ_REMOVE(&x->due, l, link);
	*at = l->next;
	free(l);
	x->counts.leases--;
}

static void clear(struct lease_table *table)
{
	struct tracked *l;

	for (uint32_t i = 0; i < table->bucket_count; i++) {
		while ((l = table->buckets[i]) != NULL) {
			table->buckets[i] = l->next;
			free(l);
		}
	}
	free(table->buckets);
	*table = (struct lease_table) { 0 };
}

/* Keeps a complete table as `former`, because the outages of L-SILENT also cause takeovers. */
static void drop_all(struct lease_expirer *x)
{
	if (x->is_synced && x->counts.leases != 0) {
		must(!x->former.buckets);
		x->former = x->table;
		x->table = (struct lease_table) { 0 };
	}
	clear(&x->table);
	TAILQ_INIT(&x->due);
	x->counts.leases = 0;
	x->is_synced = false;
}

static void clean_up(struct lease_task *t)
{
	clear(&expirer_of(t)->table);
	clear(&expirer_of(t)->former);
}

static void queue_if_due(struct lease_expirer *x, struct tracked *l)
{
	if (l->is_queued || l->is_checked || l->due_ns > lease_now(&x->task))
		return;
	l->is_queued = true;
	TAILQ_INSERT_TAIL(&x->due, l, link);
}

static void start_checks(struct lease_expirer *x)
{
	struct tracked *l;

	while (x->checks < LEASE_CHECKS_MAX && (l = TAILQ_FIRST(&x->due)) != NULL) {
		struct helper *h = lease_task_create(x->task.client, sizeof(*h), check_timer);

		if (!h)
			return;
		h->task.kind = LEASE_TASK_CHECK;
		h->expirer = x;
		h->id = l->id;
		h->task.uses_reserve = true;
		h->task.doublings = LEASE_DOUBLINGS_MAX;
		h->task.aborts = l->aborts;
		TAILQ_REMOVE(&x->due, l, link);
		l->is_queued = false;
		l->is_checked = true;
		l->due_ns = LEASE_NEVER;
		x->checks++;
	}
}

/* ---- ending a lease -------------------------------------------------------------------------- */

static void end_check(struct lease_task *t, uint64_t wait_ns)
{
	struct lease_expirer *x = helper_of(t)->expirer;
	struct tracked *l = find(x, helper_of(t)->id);

	if (l) {
		l->is_checked = false;
		l->aborts = t->aborts;
		l->due_ns = min_u64(l->due_ns,
				    lease_now(t) + min_u64(wait_ns, RECHECK_TICKS * x->tick_ns));
		queue_if_due(x, l);
	}
	x->checks--;
	lease_task_end(t);
	start_checks(x);
}

static void check_again(struct lease_task *t)
{
	end_check(t, helper_of(t)->expirer->tick_ns);
}

static void on_timer_deleted_again(struct lease_task *t);

/* A server that has lost writes may have the timer again, and no list would lead to it. */
static void delete_timer_again(struct lease_task *t)
{
	lease_op_record(t, LEASE_RECORD_TIMER, helper_of(t)->id);
	lease_op_edit(t, EDIT_IF_ANY, EDIT_DELETE);
	lease_request(t, on_timer_deleted_again);
}

static void on_timer_deleted_again(struct lease_task *t)
{
	if (lease_may_retry(t->status))
		lease_retry(t, delete_timer_again);
	else
		check_again(t);
}

static void on_list_deleted(struct lease_task *t)
{
	struct helper *h = helper_of(t);

	if (t->status == STATUS_OK && h->has_expired)
		h->expirer->counts.expired++;
	else if (t->status == STATUS_OK)
		h->expirer->counts.revoked++;
	if (h->server_changes != t->client->config.core->server_changes &&
	    t->status != STATUS_CONFLICT)
		delete_timer_again(t);
	else
		check_again(t);
}

static bool is_waiter(const struct txn_key *k)
{
	return lease_record_of(k->key, k->key_bytes) == LEASE_RECORD_WAITER;
}

/* Only a client that has written its own list can have made its keys invalid. */
static void on_keys_deleted(struct lease_task *t)
{
	if (t->status != STATUS_OK && t->status != STATUS_BAD_REQUEST) {
		check_again(t);
		return;
	}
	for (uint32_t i = 0; i < t->txn.key_count; i++)
		if (t->txn.keys[i].write.change == TXN_DELETE && is_waiter(&t->txn.keys[i]))
			lease_queue_tidy_after(t->client, t->txn.keys[i].key,
					       t->txn.keys[i].key_bytes, true);
	lease_op_record(t, LEASE_RECORD_LIST, helper_of(t)->id);
	lease_op_edit(t, EDIT_IF_VERSION, EDIT_DELETE);
	t->op.expected = helper_of(t)->list_version;
	lease_request(t, on_list_deleted);
}

static enum status decide_end(struct lease_task *t)
{
	const struct helper *h = helper_of(t);

	for (struct txn_key *k = t->txn.keys; k < t->txn.keys + t->txn.key_count; k++) {
		if (!lease_is_attached(k, h->id)) /* L-MARK */
			continue;
		if (is_waiter(k) && !h->is_overdue) /* K-REVOKE */
			return STATUS_CONFLICT;
		if (k->access & TXN_WRITE)
			k->write.change = TXN_DELETE;
	}
	return STATUS_OK;
}

static enum status save_list(struct lease_task *t)
{
	const struct txn_key *k = &t->txn.keys[0];
	struct lease_list l;

	helper_of(t)->list_version = k->version;
	if (lease_list_decode(k->value, k->value_bytes, &l) && l.id != helper_of(t)->id &&
	    lease_slot(l.id) == lease_slot(helper_of(t)->id))
		return STATUS_CONFLICT; /* another lease has the slot by now */
	return lease_list_save(t, k);
}

static void delete_keys(struct lease_task *t)
{
	if (t->status != STATUS_OK) {
		check_again(t);
		return;
	}
	lease_list_keys(t, TXN_STAT | TXN_WRITE);
	if (t->txn.key_count == 0 && t->keys.data)
		on_keys_deleted(t);
	else
		lease_transact(t, decide_end, on_keys_deleted);
}

/* K-REVOKE may delay the end for a whole TTL. Waiting for that must not lock the lease's keys. */
static void check_waiters(struct lease_task *t)
{
	struct cairn_bytes name;
	struct lease_list l;

	if (t->status != STATUS_OK || helper_of(t)->is_overdue) {
		delete_keys(t);
		return;
	}
	(void)lease_list_decode(t->list.data, t->list.bytes, &l);
	lease_keys_begin(t, l.count, l.name_bytes);
	while (lease_list_next(&l, &name))
		if (lease_record_of(name.data, (uint32_t)name.bytes) == LEASE_RECORD_WAITER)
			lease_keys_add(t, name.data, (uint32_t)name.bytes, TXN_STAT);
	if (t->txn.key_count == 0)
		delete_keys(t);
	else
		lease_transact(t, decide_end, delete_keys);
}

static uint64_t with_margin(uint64_t ttl_ns)
{
	return ttl_ns + ttl_ns / DRIFT_SHARE + ROUNDING_NS;
}

/* L-FINAL: the list can grow until the timer is gone, so it is read only now. */
static void on_timer_gone(struct lease_task *t, struct tracked *l)
{
	if (l->gone_ns == 0)
		l->gone_ns = lease_now(t);
	l->is_overdue |= lease_now(t) - l->gone_ns >= with_margin(l->ttl_ns);
	helper_of(t)->is_overdue = l->is_overdue;
	helper_of(t)->has_expired = l->has_expired;
	lease_keys_begin(t, 1, LEASE_KEY_BYTES);
	lease_keys_add_record(t, LEASE_RECORD_LIST, l->id, TXN_READ);
	lease_transact(t, save_list, check_waiters);
}

static void on_timer_deleted(struct lease_task *t)
{
	struct tracked *l = find(helper_of(t)->expirer, helper_of(t)->id);

	if (l)
		l->has_expired |= t->status == STATUS_OK || lease_is_unknown(t->status);
	if (!l || t->status != STATUS_OK) {
		check_again(t);
		return;
	}
	l->is_overdue = true;
	on_timer_gone(t, l);
}

static uint64_t age_of(uint64_t meter_ms)
{
	return (LEASE_METER_MS - min_u64(meter_ms, LEASE_METER_MS)) * NSEC_PER_MSEC;
}

static bool is_short(const struct lease_expirer *x, const struct tracked *l)
{
	return l->ttl_ns < SHORT_TTL_TICKS * x->tick_ns;
}

/*
 * Returns how much of its TTL a lease still had when the last successful probe was sent. Later time
 * does not count, because an outage may have begun (L-PROBED).
 */
static uint64_t remaining_ns(const struct lease_expirer *x, const struct tracked *l,
			     uint64_t meter_ms)
{
	uint64_t age_ns = age_of(meter_ms);
	uint64_t resumed_ns = max_u64(is_short(x, l) ? x->stall_ns : x->outage_ns, l->resumed_ns);
	uint64_t ttl_ns = with_margin(l->ttl_ns);

	if (x->probes - l->renewed_probe > SILENT_TTLS * (ttl_ns / x->tick_ns + 1)) /* L-SILENT */
		resumed_ns = 0;
	/* Otherwise, regular restarts of nodes would keep a long lease alive forever. */
	if (x->probed_ns >= resumed_ns + GRACE_MAX_TICKS * x->tick_ns && /* L-BRIEF */
	    min_u64(age_ns, x->calm_ns) >= ttl_ns + (lease_now(&x->task) - x->probed_ns))
		return 0;
	age_ns -= min_u64(age_ns, lease_now(&x->task) - x->probed_ns);
	age_ns = min_u64(age_ns, x->probed_ns - min_u64(x->probed_ns, resumed_ns)); /* L-GRACE */
	return ttl_ns - min_u64(age_ns, ttl_ns);				    /* L-AGE */
}

/*
 * The probes miss an outage during which this machine's clock has stopped. A timer on another
 * node's clock then ages faster than local time passes (L-PAUSE). Call this before note_timer.
 */
static void note_age(struct lease_expirer *x, struct tracked *l, struct op_ts version,
		     uint64_t age_ns)
{
	uint64_t now_ns = lease_now(&x->task);
	uint64_t explained_ns =
		(op_ts_same(version, l->timer) ? l->age_ns : 0) + now_ns - l->read_ns;
	uint64_t missed_ns = age_ns - min_u64(age_ns, explained_ns);
	bool is_first_read = l->timer.version == 0;

	if (missed_ns > (is_short(x, l) ? STALL_TICKS : OUTAGE_TICKS) * x->tick_ns)
		l->resumed_ns = now_ns;
	if (missed_ns > LONG_OUTAGE_TICKS * x->tick_ns && !is_first_read)
		x->calm_ns = 0;
	l->read_ns = now_ns;
	l->age_ns = age_ns;
}

static void note_timer(const struct lease_expirer *x, struct tracked *l, struct op_ts version)
{
	if (op_ts_same(version, l->timer))
		return;
	l->timer = version;
	l->renewed_probe = x->probes;
}

static void on_timer(struct lease_task *t)
{
	struct lease_expirer *x = helper_of(t)->expirer;
	struct tracked *l = find(x, helper_of(t)->id);

	if (l && t->status == STATUS_OK) {
		note_age(x, l, t->version, age_of(t->number));
		note_timer(x, l, t->version);
	}
	if (l && t->status == STATUS_NOT_FOUND) {
		on_timer_gone(t, l);
	} else if (!l || t->status != STATUS_OK) {
		check_again(t);
	} else if (remaining_ns(x, l, t->number) != 0) {
		l->has_expired = l->is_overdue = false;
		l->gone_ns = 0;
		/* After a renewal, note_age can miss a pause that is shorter than this wait. */
		end_check(t, min_u64(remaining_ns(x, l, t->number), l->ttl_ns / 2));
	} else {
		lease_op_record(t, LEASE_RECORD_TIMER, l->id);
		lease_op_edit(t, EDIT_IF_VERSION, EDIT_DELETE); /* L-RENEWAL-WINS */
		t->op.expected = t->version;
		lease_request(t, on_timer_deleted);
	}
}

static void check_timer(struct lease_task *t)
{
	helper_of(t)->server_changes = t->client->config.core->server_changes;
	lease_op_record(t, LEASE_RECORD_TIMER, helper_of(t)->id);
	t->op.only_left = true;
	lease_request(t, on_timer);
}

/* ---- the watch ------------------------------------------------------------------------------- */

/* Returns false without memory. A list that is invalid stands for a lease that has ended. */
static bool track(struct lease_expirer *x, const struct cairn_event *e)
{
	struct lease_list list;
	struct tracked **at;
	uint64_t slot;

	if (e->kind == CAIRN_EVENT_SYNCED) {
		x->is_synced = true;
		clear(&x->former);
		return true;
	}
	if (e->key.bytes != LEASE_KEY_BYTES ||
	    !lease_get_digits(e->key.data, LEASE_KEY_BYTES, LEASE_ID_DIGITS, &slot) ||
	    slot != lease_slot(slot))
		return true;
	if (x->counts.leases == x->table.bucket_count && !grow(&x->table))
		return false;
	if (!lease_list_decode(e->value.data, (uint32_t)e->value.bytes, &list) ||
	    lease_slot(list.id) != slot) /* L-OWNER */
		list = (struct lease_list) { .id = slot };
	at = link_of(&x->table, slot);
	if (*at && (e->kind == CAIRN_EVENT_DELETE || (*at)->id != list.id))
		drop(x, at);
	if (e->kind == CAIRN_EVENT_DELETE)
		return true;
	at = link_of(&x->table, slot);
	if (!*at) {
		const struct tracked *former = find_in(&x->former, list.id);

		*at = calloc(1, sizeof(**at));
		if (!*at)
			return false;
		(*at)->id = list.id;
		(*at)->read_ns = lease_now(&x->task);
		if (former) {
			(*at)->timer = former->timer;
			(*at)->renewed_probe = former->renewed_probe;
			(*at)->read_ns = former->read_ns;
			(*at)->age_ns = former->age_ns;
			(*at)->resumed_ns = former->resumed_ns;
		}
		x->counts.leases++;
	}
	(*at)->ttl_ns = list.ttl_ms * NSEC_PER_MSEC;
	(*at)->due_ns = 0;
	queue_if_due(x, *at);
	return true;
}

static void on_lists(struct lease_task *t)
{
	struct lease_expirer *x = helper_of(t)->expirer;
	enum status status = STATUS_NOT_FOUND;
	const struct watch_event *e;

	while (t->watch && (status = watch_next(t->watch, &e)) == STATUS_OK)
		if (!track(x, &e->event))
			break;
	if (status != STATUS_NOT_FOUND && status != STATUS_NOT_SERVING)
		lease_unwatch(t); /* the next probe starts again */
	start_checks(x);
	lease_sleep(t, LEASE_NEVER, on_lists);
}

static void watch_lists(struct lease_expirer *x)
{
	uint8_t prefix[LEASE_KEY_BYTES];

	drop_all(x);
	lease_record_key(prefix, LEASE_RECORD_LIST, 0);
	lease_watch(x->watcher, prefix, LEASE_HEAD_BYTES, 0);
}

/* ---- the active expirer ---------------------------------------------------------------------- */

static void resign(struct lease_expirer *x)
{
	x->is_active = false;
	x->seen = (struct op_ts) { 0, 0 };
	lease_unwatch(x->watcher);
	drop_all(x);
}

static void on_retired(struct lease_task *t)
{
	expirer_of(t)->is_dormant = true;
	stand_by(t);
}

/* Returns the time since the last long outage, for a probe that succeeds now. */
static uint64_t calm_now_ns(const struct lease_expirer *x)
{
	uint64_t gap_ns = lease_now(&x->task) - x->answered_ns;

	if (gap_ns > LONG_OUTAGE_TICKS * x->tick_ns) /* L-CALM */
		return 0;
	return x->calm_ns + (x->is_active ? gap_ns : 0);
}

static void note_probe(struct lease_expirer *x)
{
	uint64_t now_ns = lease_now(&x->task);

	x->calm_ns = calm_now_ns(x);
	memcpy(x->record, x->next_record, sizeof(x->record));
	if (!x->is_active || now_ns - x->answered_ns > STALL_TICKS * x->tick_ns)
		x->stall_ns = now_ns;
	if (!x->is_active || now_ns - x->answered_ns > OUTAGE_TICKS * x->tick_ns)
		x->outage_ns = now_ns;
	if (!x->is_active || x->counts.leases != 0 || !x->is_synced)
		x->busy_ns = now_ns;
	x->is_active = true;
	x->probes++;
	x->probed_ns = x->sent_ns;
	x->answered_ns = now_ns;
}

/* With a fixed timeout, no lease would end while every write takes longer than that. */
static void adapt_timeout(struct lease_expirer *x)
{
	struct lease_task *t = &x->task;

	if (lease_now(t) >= t->deadline_ns)
		t->doublings += t->doublings < LEASE_DOUBLINGS_MAX;
	else if (t->status == STATUS_OK && lease_now(t) - x->sent_ns < STALL_TICKS * x->tick_ns)
		t->doublings = 0;
}

static void edit_record(struct lease_expirer *x, enum edit_guard guard, enum edit_change change)
{
	struct lease_task *t = &x->task;

	store_u32(x->next_record, x->id);
	store_u32(x->next_record + 4, (uint32_t)(calm_now_ns(x) / (CALM_TICKS * x->tick_ns)));
	if (change == EDIT_NONE && memcmp(x->record, x->next_record, sizeof(x->record)) != 0)
		change = EDIT_PUT;
	lease_op_record(t, LEASE_RECORD_EXPIRER, 0);
	lease_op_edit(t, guard, change);
	t->op.compare = x->record;
	t->op.value = x->next_record;
	t->op.compare_bytes = guard == EDIT_IF_VALUE ? sizeof(x->record) : 0;
	t->op.value_bytes = change == EDIT_PUT ? sizeof(x->record) : 0;
	x->sent_ns = lease_now(t);
	t->deadline_ns = x->sent_ns + (OUTAGE_TICKS * x->tick_ns << t->doublings);
}

static void on_probed(struct lease_task *t)
{
	struct lease_expirer *x = expirer_of(t);

	adapt_timeout(x);
	if (t->status == STATUS_CONFLICT || t->status == STATUS_NOT_FOUND)
		resign(x);
	if (t->status != STATUS_OK) {
		lease_sleep(t, lease_now(t) + x->tick_ns, x->is_active ? probe : stand_by);
		return;
	}
	note_probe(x);
	if (!x->watcher->watch)
		watch_lists(x);
	for (uint32_t i = 0; i < x->table.bucket_count; i++)
		for (struct tracked *l = x->table.buckets[i]; l; l = l->next)
			queue_if_due(x, l);
	start_checks(x);
	if (lease_now(t) - x->busy_ns < x->idle_ns) {
		lease_sleep(t, x->sent_ns + x->tick_ns, probe);
		return;
	}
	resign(x);
	edit_record(x, EDIT_IF_VALUE, EDIT_DELETE);
	lease_request(t, on_retired);
}

static void probe(struct lease_task *t)
{
	edit_record(expirer_of(t), EDIT_IF_VALUE, EDIT_NONE);
	lease_request(t, on_probed);
}

/* ---- a standby ------------------------------------------------------------------------------- */

static void on_record(struct lease_task *t)
{
	struct lease_expirer *x = expirer_of(t);
	bool exists = t->status == STATUS_OK;

	if (t->status == STATUS_NOT_FOUND)
		x->calm_ns = 0;
	if (exists && !op_ts_same(t->version, x->seen)) {
		x->calm_ns = x->seen.version != 0 ? (t->head >> 32) * CALM_TICKS * x->tick_ns : 0;
		x->answered_ns = x->seen_ns;
		x->seen = t->version;
		x->seen_ns = lease_now(t);
	}
	if (exists ? (uint32_t)t->head != x->id &&
			     lease_now(t) - x->seen_ns < TAKEOVER_TICKS * x->tick_ns
		   : t->status != STATUS_NOT_FOUND) {
		lease_sleep(t, lease_now(t) + STANDBY_TICKS * x->tick_ns, stand_by);
		return;
	}
	edit_record(x, exists ? EDIT_IF_VERSION : EDIT_IF_ABSENT, EDIT_PUT);
	t->op.expected = exists ? x->seen : (struct op_ts) { 0, 0 };
	lease_request(t, on_probed);
}

static void stand_by(struct lease_task *t)
{
	const struct lease_expirer *x = expirer_of(t);

	if (x->is_dormant) {
		lease_sleep(t, LEASE_NEVER, stand_by);
		return;
	}
	t->deadline_ns = lease_now(t) + OUTAGE_TICKS * x->tick_ns;
	lease_op_record(t, LEASE_RECORD_EXPIRER, 0);
	lease_request(t, on_record);
}

/* ---- the node's side ------------------------------------------------------------------------- */

struct lease_expirer *lease_expirer_create(struct lease_client *c, uint64_t tick_ns,
					   uint64_t idle_ns)
{
	struct lease_expirer *x = lease_task_create(c, sizeof(*x), stand_by);
	struct helper *watcher = x ? lease_task_create(c, sizeof(*watcher), on_lists) : NULL;

	if (!watcher) {
		if (x)
			lease_task_end(&x->task);
		return NULL;
	}
	watcher->expirer = x;
	x->watcher = &watcher->task;
	x->task.kind = LEASE_TASK_EXPIRER;
	x->task.cleanup = clean_up;
	x->tick_ns = tick_ns;
	x->idle_ns = idle_ns;
	x->is_dormant = true;
	x->id = (uint32_t)core_random(c->config.core);
	TAILQ_INIT(&x->due);
	return x;
}

void lease_expirer_wake(struct lease_expirer *x)
{
	x->is_dormant = false;
	lease_wake(&x->task);
}

bool lease_expirer_is_dormant(const struct lease_expirer *x)
{
	return x->is_dormant;
}

struct lease_expirer_counts lease_expirer_counts(const struct lease_expirer *x)
{
	return x->counts;
}

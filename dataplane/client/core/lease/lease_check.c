/* SPDX-License-Identifier: Apache-2.0 */
/* The invariants of the lease client's tasks, sessions, locks and expirer. */
#include "dataplane/client/core/lease/lease_expirer_priv.h"
#include "dataplane/client/core/lease/lease_lock.h"
#include "dataplane/client/core/txn/txn_priv.h"

/* Returns whether only lease_wake or a watch event can make the task continue. */
static bool has_no_timer(const struct lease_task *t)
{
	return t->on == &t->client->sleeping && t->due_ns == LEASE_NEVER;
}

/* ---- sessions and locks ---------------------------------------------------------------------- */

static void check_holder(const struct lease_lock *l)
{
	const struct lease_entry *self = &l->queue.entries[l->queue.count - 1];
	const struct lease_session *s = l->session;

	/* A holder is certainly enqueued, and all earlier entries are dead (K-FIRST). */
	must(l->has_record);
	must(l->is_first);
	must(lease_entry_same(self, &l->self));
	/* Its token is that of its entry, and exceeds those of the earlier entries (K-TOKEN). */
	must(l->report.token != 0);
	must(l->report.token == self->token);
	for (const struct lease_entry *e = l->queue.entries; e < self; e++)
		must(e->token < self->token);
	/* The lock is never valid for longer than its session (K-VALID). */
	must(s->status != STATUS_OK || l->report.until_ns <= s->until_ns);
	/* A holder notices the end of its validity without any event (K-LAPSE). */
	must(!has_no_timer(&l->queue.task));
}

static bool awaits_group(const struct lease_lock *l)
{
	const struct lease_entry ahead = { .lease = l->self.lease, .serial = l->awaited_serial };
	const struct lease_lock *neighbour = lease_group_find(l->group, &ahead);

	return l->is_arriving ? TAILQ_FIRST(&l->group->arriving) != l
			      : neighbour && !neighbour->report.is_released;
}

static void check_lock(const struct lease_lock *l)
{
	const struct lease_task *t = &l->queue.task;
	bool has_ended = l->report.stage == CAIRN_LOCK_ENDED;
	enum status session = l->session->status;

	/* Closing a request cancels it. Cancelling and releasing it both end it. */
	must(!l->is_closed || l->is_cancelled);
	must(has_ended || (!l->is_cancelled && !l->report.is_released));
	/* Another request may take over a record only after its release. */
	must(!l->is_lingering || (l->has_record && l->report.is_released));
	/* An enqueue in doubt may have written the record, which must be removed (K-FENCE). */
	must(!l->is_unsure || l->has_record);
	/* No other request may use the name of a record that may exist. */
	must(!l->has_record || l->is_assigned);
	if (l->report.stage == CAIRN_LOCK_HELD)
		check_holder(l);
	if (!has_no_timer(t))
		return;
	/* A cancelled request rests only when it is released, and only until it is closed. */
	must(!l->is_cancelled || (l->report.is_released && !l->is_closed));
	/* A waiting request awaits the grant, or else its turn, its predecessor or a renewal. */
	must(has_ended || session == STATUS_NOT_SERVING ||
	     (session == STATUS_OK && (awaits_group(l) || t->watch || l->is_first)));
}

static void check_session(const struct lease_session *s)
{
	bool is_alive = s->status == STATUS_OK;
	uint32_t serial = s->serial + 1, records = 0, leaving = 0;
	const struct lease_lock *l;

	/* A live session has a lease, and it is valid for less than the TTL (K-SENT). */
	must(!is_alive || (s->id != 0 && s->until_ns < s->sent_ns + s->ttl_ns));
	/* A session that needs a grant has a timer or a request. */
	must(!has_no_timer(&s->task) || s->status != STATUS_NOT_SERVING || !s->is_wanted);
	/* So has a live one, unless the simulator has stopped its renewals. */
	must(!has_no_timer(&s->task) || !is_alive || s->renew_ns == LEASE_NEVER);
	/* A closing session waits only for its locks, and is closed only after them. */
	must(!has_no_timer(&s->task) || !s->is_closing || !LIST_EMPTY(&s->locks));
	must(!s->is_closed || (s->is_closing && LIST_EMPTY(&s->locks)));
	LIST_FOREACH (l, &s->locks, link) {
		/* The requests have distinct serial numbers, and the newest is first. */
		must(l->session == s);
		must(l->self.serial != 0);
		must((int32_t)(serial - l->self.serial) > 0);
		serial = l->self.serial;
		check_lock(l);
		records += l->is_assigned;
		leaving += l->is_assigned && l->is_cancelled;
	}
	/* The counts that make a request wait for a record are exact. */
	must(records == s->records && leaving == s->leaving);
}

/* ---- the expirer ----------------------------------------------------------------------------- */

static void check_table(const struct lease_expirer *x)
{
	uint32_t count = 0, queued = 0, checked = 0;
	const struct tracked *l;

	for (uint32_t i = 0; i < x->table.bucket_count; i++) {
		for (l = x->table.buckets[i]; l; l = l->next) {
			/* A lease is queued, is being checked, or has a time for its next check. */
			must(!l->is_queued || !l->is_checked);
			must(l->is_checked || l->due_ns != LEASE_NEVER);
			count++;
			queued += l->is_queued;
			checked += l->is_checked;
		}
	}
	/* The count of leases is exact, and each lease that is being checked has a task. */
	must(count == x->counts.leases);
	must(checked <= x->checks);
	/* The queue has exactly the queued leases, and they wait only for a free task. */
	for (l = TAILQ_FIRST(&x->due); l; l = TAILQ_NEXT(l, link)) {
		must(l->is_queued);
		must(queued-- != 0);
		must(x->checks == LEASE_CHECKS_MAX);
	}
	must(queued == 0);
}

static void check_expirer(const struct lease_expirer *x)
{
	/* Only the active expirer follows leases, and it is not dormant. */
	must(x->is_active ? !x->is_dormant : x->counts.leases == 0 && !x->watcher->watch);
	/* Unless it is dormant, it has a timer or a request. */
	must(x->is_dormant || !has_no_timer(&x->task));
	/* Ages count up to the sending of a probe, which precedes its response (L-PROBED). */
	must(!x->is_active || x->probed_ns <= x->answered_ns);
	/* Every outage also restarts the short TTLs (L-GRACE). */
	must(x->outage_ns <= x->stall_ns);
	check_table(x);
}

/* ---- tasks ----------------------------------------------------------------------------------- */

/* Returns whether the task is that of a session that has started to revoke its lease. */
static bool is_retired(const struct lease_task *t)
{
	const struct lease_session *s = (const struct lease_session *)t;

	return t->kind == LEASE_TASK_SESSION && s->is_closing && s->status == STATUS_NOT_FOUND;
}

static uint32_t count_transactions(const struct lease_client *c)
{
	const struct txn_job *j;
	uint32_t count = 0;

	LIST_FOREACH (j, &c->config.txns->jobs, all) {
		const struct lease_task *t = (const struct lease_task *)j->txn;

		if (!j->txn || !j->txn->has_lease || t->client != c)
			continue;
		/* A task does not run while the coordinator has its transaction. */
		must(!t->on);
		count++;
	}
	return count;
}

static void check_lists(const struct lease_client *c, uint32_t listed)
{
	uint64_t poll_ns = c->config.core->owner_due_ns[CLIENT_OWNER_LEASE];
	const struct lease_task *t;

	/* A poll runs all tasks that are ready. */
	must(TAILQ_EMPTY(&c->ready));
	for (t = TAILQ_FIRST(&c->sleeping); t; t = TAILQ_NEXT(t, link)) {
		must(t->on == &c->sleeping);
		must(listed-- != 0);
		/* The core's deadline includes every timer. */
		must(t->due_ns == LEASE_NEVER || (poll_ns != 0 && poll_ns <= t->due_ns));
	}
	/* Only the limit on requests in flight leaves a request unsent. */
	for (t = TAILQ_FIRST(&c->unsent); t; t = TAILQ_NEXT(t, link)) {
		must(t->on == &c->unsent);
		must(listed-- != 0);
		must(c->requests == c->config.ops_max);
	}
	/* Each task is on the list that it names. */
	must(listed == 0);
}

void lease_check(const struct lease_client *c)
{
	uint32_t listed = 0, unlisted = 0, operations = 0, checks = 0;
	uint32_t in_flight = c->requests + count_transactions(c);
	const struct lease_task *t;

	LIST_FOREACH (t, &c->all, all) {
		listed += t->on != NULL;
		unlisted += !t->on && !is_retired(t);
		operations += t->kind == LEASE_TASK_OPERATION;
		checks -= t->kind == LEASE_TASK_CHECK;
		if (t->kind == LEASE_TASK_SESSION)
			check_session((const struct lease_session *)t);
		if (t->kind == LEASE_TASK_EXPIRER) {
			check_expirer((const struct lease_expirer *)t);
			checks += ((const struct lease_expirer *)t)->checks;
		}
	}
	check_lists(c, listed);
	/* A task is on no list only while it awaits a request, a transaction or lease_submit. */
	must(unlisted >= in_flight);
	must(unlisted <= in_flight + operations);
	/* The expirer counts exactly the tasks that check a lease. */
	must(checks == 0);
	txn_client_check(c->config.txns);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the client side of leases and locks on a minimal store, and their permissions. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdlib.h>

#include "dataplane/auth/access.h"
#include "dataplane/client/core/lease/lease_expirer.c" /* NOLINT(bugprone-suspicious-include) */
#include "dataplane/client/core/lease/lease_queue.h"
#include "dataplane/client/core/txn/txn_priv.h"
#include "replication/core/time_units.h"
#include "tests/unit/txn/txn_rig.h"

#define TTL_NS	  (300 * NSEC_PER_MSEC)
#define STEPS_MAX 100000u

#define RUN_UNTIL(condition)                            \
	for (uint32_t steps_ = 0; !(condition); step()) \
	assert_true(steps_++ < STEPS_MAX)

static struct txn_rig *rig;
static struct watch_client *watches;
static struct lease_client *client;
static struct lease_outcome outcome;
static bool is_done;

static void on_txn_done(void *context, struct txn *t, uint64_t tag)
{
	(void)context;
	(void)tag;
	assert_true(lease_client_takes(t));
}

/* The store has no watches, so waiters poll. */
static void step(void)
{
	lease_client_poll(client, rig->now_ns);
	lease_check(client);
	txn_rig_step(rig);
}

static int set_up(void **state)
{
	(void)state;
	rig = txn_rig_create(1, on_txn_done);
	rig->resolve_ppm = 2000;
	watches = watch_client_create(rig->core[0], 2);
	client = lease_client_create(&(struct lease_client_config) { rig->core[0], rig->txns[0],
								     watches, .ops_max = 2 });
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	txn_client_destroy(rig->txns[0]);
	rig->txns[0] = NULL;
	lease_client_destroy(client);
	watch_client_destroy(watches);
	txn_rig_destroy(rig);
	return 0;
}

static void on_done(void *context, const struct lease_outcome *o)
{
	(void)context;
	outcome = *o;
	is_done = true;
}

static void submit(struct cairn_lease_op op)
{
	is_done = false;
	assert_int_equal(lease_submit(client, &op, on_done, NULL, rig->now_ns), STATUS_OK);
}

static enum status call(struct cairn_lease_op op)
{
	submit(op);
	RUN_UNTIL(is_done);
	return outcome.status;
}

static struct entry *find_record(enum lease_record kind)
{
	for (struct entry *e = rig->entry; e < rig->entry + rig->key_count; e++)
		if (lease_record_of(e->blob, e->key_bytes) == kind)
			return e;
	return NULL;
}

static void delete_record(enum lease_record kind)
{
	const struct entry *e = find_record(kind);
	const struct edit edit = { .change = EDIT_DELETE };

	assert_int_equal(txn_rig_edit(rig, e->blob, e->key_bytes, &edit), STATUS_OK);
}

/* ---- leases ---------------------------------------------------------------------------------- */

static enum status attach(uint64_t id, const char *key)
{
	const struct cairn_txn_op put = { CAIRN_TXN_PUT, cairn_text(key), .ttl_ns = CAIRN_ATTACH };
	const struct cairn_txn_request request = { .then_ops = &put, .then_count = 1 };
	struct cairn_txn_result result;

	(void)call((struct cairn_lease_op) { CAIRN_LEASE_TXN, id, .request = &request,
					     .result = &result });
	cairn_txn_result_free(&result);
	return outcome.status;
}

static void attached_keys_are_listed_once_and_need_a_timer(void **state)
{
	struct cairn_lease_info info;
	uint64_t id;

	(void)state;
	assert_int_equal(call((struct cairn_lease_op) { CAIRN_LEASE_GRANT, .ttl_ns = TTL_NS }),
			 STATUS_OK);
	id = outcome.id;
	assert_int_equal(attach(id, "a"), STATUS_OK);
	assert_int_equal(attach(id, "b"), STATUS_OK);
	assert_int_equal(attach(id, "a"), STATUS_OK);
	assert_int_equal(call((struct cairn_lease_op) { CAIRN_LEASE_INSPECT, id, .info = &info }),
			 STATUS_OK);
	assert_int_equal(info.key_count, 2);
	assert_string_equal(info.keys[1].data, "b");
	cairn_lease_info_free(&info);
	RUN_UNTIL(txn_rig_is_settled(rig));
	delete_record(LEASE_RECORD_TIMER);
	assert_int_equal(attach(id, "c"), STATUS_NOT_FOUND);
	RUN_UNTIL(txn_rig_is_settled(rig));
	assert_null(txn_rig_find(rig, "c", 1));
}

static void a_grant_with_an_unknown_outcome_changes_its_id(void **state)
{
	const struct entry *timer;
	uint64_t first = 0;

	(void)state;
	submit((struct cairn_lease_op) { CAIRN_LEASE_GRANT, .ttl_ns = TTL_NS,
					 .timeout_ns = 30 * TTL_NS });
	RUN_UNTIL((timer = find_record(LEASE_RECORD_TIMER)) != NULL);
	assert_true(lease_get_digits(timer->blob, timer->key_bytes, LEASE_ID_DIGITS, &first));
	rig->core[0]->identity++; /* ends the transaction with UNKNOWN */
	RUN_UNTIL(is_done);
	assert_int_equal(outcome.status, STATUS_OK);
	assert_int_not_equal(outcome.id, first);
}

static void a_repeated_revocation_waits_for_the_keys(void **state)
{
	uint64_t id;

	(void)state;
	assert_int_equal(call((struct cairn_lease_op) { CAIRN_LEASE_GRANT, .ttl_ns = TTL_NS }),
			 STATUS_OK);
	id = outcome.id;
	for (uint32_t i = 0; i < 2; i++) /* no expirer runs */
		assert_int_equal(call((struct cairn_lease_op) { CAIRN_LEASE_REVOKE, id,
								.timeout_ns = TTL_NS }),
				 STATUS_UNKNOWN);
	assert_int_equal(call((struct cairn_lease_op) { CAIRN_LEASE_REVOKE, .id = id ^ 2 }),
			 STATUS_NOT_FOUND);
	delete_record(LEASE_RECORD_LIST);
	assert_int_equal(call((struct cairn_lease_op) { CAIRN_LEASE_REVOKE, .id = id }),
			 STATUS_NOT_FOUND);
}

static void a_list_must_hold_all_its_names(void **state)
{
	const uint8_t value[] = "id......\1\0\0\0\0\0\0\0\2\0\1\0a\2\0bc";
	struct lease_list l;

	(void)state;
	for (uint32_t bytes = 0; bytes < sizeof(value) - 1; bytes++)
		assert_false(lease_list_decode(value, bytes, &l) || l.count != 0);
	assert_true(lease_list_decode(value, sizeof(value) - 1, &l));
	assert_int_equal(l.name_bytes, 3);
}

/* ---- locks ----------------------------------------------------------------------------------- */

static struct lease_lock *request(struct lease_session *s)
{
	return lease_lock_start(s, cairn_text("name"), cairn_text("value"), false);
}

static struct lease_lock_report report(struct lease_lock *l)
{
	return lease_lock_report(l, rig->now_ns);
}

static struct lease_lock *acquire(struct lease_session *s)
{
	struct lease_lock *l = request(s);

	RUN_UNTIL(report(l).stage == CAIRN_LOCK_HELD);
	return l;
}

static void requests_are_served_in_order_and_leave_nothing(void **state)
{
	struct lease_session *s = lease_session_create(client, TTL_NS);
	struct lease_lock *locks[4];
	uint64_t token = 0;

	(void)state;
	rig->unknown_ppm = 20000;
	for (uint32_t i = 0; i < ARRAY_LEN(locks); i++) {
		locks[i] = request(s);
		RUN_UNTIL(report(locks[i]).status != STATUS_NOT_SERVING);
	}
	for (uint32_t i = 0; i < ARRAY_LEN(locks); i++) {
		RUN_UNTIL(report(locks[i]).stage == CAIRN_LOCK_HELD);
		for (uint32_t later = i + 1; later < ARRAY_LEN(locks); later++)
			assert_int_equal(report(locks[later]).status, STATUS_BUSY);
		assert_true(report(locks[i]).token > token);
		token = report(locks[i]).token;
		lease_lock_close(locks[i]);
	}
	RUN_UNTIL(!find_record(LEASE_RECORD_QUEUE) && !find_record(LEASE_RECORD_WAITER));
	assert_true(report(acquire(s)).token > token);
}

static void validity_counts_from_before_the_renewal(void **state)
{
	struct lease_session *s = lease_session_create(client, TTL_NS);
	struct lease_lock *l = acquire(s);
	uint64_t until_ns = report(l).until_ns, sent_ns;

	(void)state;
	RUN_UNTIL(lease_client_has_requests(client));
	sent_ns = rig->now_ns;
	rig->now_ns += TTL_NS / 8;
	RUN_UNTIL(report(l).until_ns > until_ns);
	until_ns = report(l).until_ns;
	assert_true(until_ns <= sent_ns + TTL_NS - TTL_NS / 10);
	assert_int_equal(lease_lock_report(l, until_ns - 1).stage, CAIRN_LOCK_HELD);
	assert_int_equal(lease_lock_report(l, until_ns).stage, CAIRN_LOCK_ENDED);
	RUN_UNTIL(rig->now_ns > until_ns);
	assert_int_equal(report(l).stage, CAIRN_LOCK_ENDED);
}

/* It would lose the lock immediately, although its lease may well be renewed. */
static void a_waiter_needs_a_valid_session(void **state)
{
	struct lease_session *s = lease_session_create(client, TTL_NS);
	struct lease_lock *holder = acquire(lease_session_create(client, 100 * TTL_NS));
	struct lease_lock *waiter = request(s);

	(void)state;
	RUN_UNTIL(report(waiter).status == STATUS_BUSY);
	s->renew_ns = rig->now_ns + 2 * TTL_NS;
	RUN_UNTIL(rig->now_ns > s->until_ns);
	lease_lock_close(holder);
	RUN_UNTIL(report(waiter).stage != CAIRN_LOCK_WAITING);
	assert_int_equal(report(waiter).stage, CAIRN_LOCK_HELD);
}

static void a_holder_notices_that_its_record_is_gone(void **state)
{
	struct lease_lock *l = acquire(lease_session_create(client, TTL_NS));
	uint64_t until_ns = report(l).until_ns;

	(void)state;
	delete_record(LEASE_RECORD_WAITER);
	RUN_UNTIL(report(l).stage == CAIRN_LOCK_ENDED);
	assert_true(rig->now_ns < until_ns);
}

static struct txn_rig saved;

/* The session acquires and releases the lock. roll_back returns to the state before the release. */
static void hold_and_release(struct lease_session *s)
{
	struct lease_lock *l = acquire(s);

	RUN_UNTIL(txn_rig_is_settled(rig));
	saved = *rig;
	lease_lock_close(l);
	RUN_UNTIL(LIST_EMPTY(&s->locks) && txn_rig_is_settled(rig));
}

static void restore_store(void)
{
	rig->key_count = saved.key_count;
	memcpy(rig->entry, saved.entry, sizeof(saved.entry));
	memcpy(rig->blob, saved.blob, sizeof(saved.blob));
}

static void roll_back(void)
{
	restore_store();
	assert_non_null(find_record(LEASE_RECORD_WAITER));
}

static void lose_release(struct lease_session *s)
{
	hold_and_release(s);
	roll_back();
	rig->core[0]->server_changes++;
}

static void an_election_starts_an_audit(void **state)
{
	struct lease_session *s = lease_session_create(client, TTL_NS);

	(void)state;
	rig->term = 1;
	hold_and_release(s);
	RUN_UNTIL(s->audited == rig->core[0]->server_changes && txn_rig_is_settled(rig));
	roll_back();
	rig->term = 2;
	(void)acquire(lease_session_create(client, TTL_NS));
	assert_int_equal(s->status, STATUS_OK);
}

static bool reads_waiter(const struct wire_message *m)
{
	return lease_record_of(m->key, m->key_bytes) == LEASE_RECORD_WAITER;
}

static enum status deny_lock(const struct wire_message *m, enum status status)
{
	bool reads_queue = lease_record_of(m->key, m->key_bytes) == LEASE_RECORD_QUEUE;

	return reads_queue || reads_waiter(m) ? STATUS_DENIED : status;
}

static void an_audit_deletes_a_record_that_it_may_not_read(void **state)
{
	(void)state;
	lose_release(lease_session_create(client, TTL_NS));
	rig->after_read = deny_lock;
	RUN_UNTIL(!find_record(LEASE_RECORD_WAITER));
}

static void a_denied_request_removes_the_record_that_an_audit_left_to_it(void **state)
{
	struct lease_session *s = lease_session_create(client, TTL_NS);

	(void)state;
	for (uint32_t delay = 0; delay < 8; delay++) {
		struct lease_lock *l;

		rig->after_read = NULL;
		lose_release(s);
		rig->after_read = deny_lock;
		RUN_UNTIL(s->audit);
		for (uint32_t i = 0; i < delay; i++)
			step();
		l = request(s);
		RUN_UNTIL(report(l).is_released);
		lease_lock_close(l);
		RUN_UNTIL(!find_record(LEASE_RECORD_WAITER) && txn_rig_is_settled(rig));
	}
}

static enum status change_waiter_once(const struct wire_message *m, enum status status)
{
	if (reads_waiter(m)) {
		find_record(LEASE_RECORD_WAITER)->version = ++rig->version;
		rig->after_read = NULL;
	}
	return status;
}

static void an_audit_retries_after_a_conflict(void **state)
{
	(void)state;
	lose_release(lease_session_create(client, TTL_NS));
	rig->after_read = change_waiter_once;
	RUN_UNTIL(!find_record(LEASE_RECORD_WAITER));
	assert_true(rig->after_read == NULL);
}

static void an_audit_keeps_the_rolled_back_record_of_a_holder(void **state)
{
	struct lease_session *s = lease_session_create(client, TTL_NS);
	struct lease_lock *l;

	(void)state;
	hold_and_release(s);
	l = acquire(s);
	RUN_UNTIL(txn_rig_is_settled(rig));
	roll_back();
	rig->core[0]->server_changes++;
	RUN_UNTIL(s->audited == rig->core[0]->server_changes);
	assert_non_null(find_record(LEASE_RECORD_WAITER));
	lease_lock_close(l);
	(void)acquire(lease_session_create(client, TTL_NS));
}

static void an_idle_session_repeats_a_lost_release(void **state)
{
	(void)state;
	lose_release(lease_session_create(client, TTL_NS));
	RUN_UNTIL(!find_record(LEASE_RECORD_QUEUE) && !find_record(LEASE_RECORD_WAITER));
}

static void a_busy_session_repeats_a_lost_release(void **state)
{
	struct lease_session *s = lease_session_create(client, TTL_NS);
	struct lease_lock *other;
	uint64_t end_ns;

	(void)state;
	lose_release(s);
	other = lease_lock_start(s, cairn_text("other"), cairn_text("value"), false);
	(void)acquire(lease_session_create(client, TTL_NS));
	RUN_UNTIL(report(other).stage == CAIRN_LOCK_HELD);
	rig->core[0]->server_changes++;
	end_ns = rig->now_ns + TTL_NS;
	RUN_UNTIL(rig->now_ns > end_ns);
	assert_int_equal(s->audited, rig->core[0]->server_changes);
	assert_int_equal(report(other).stage, CAIRN_LOCK_HELD);
}

static void an_unknown_enqueue_is_fenced(void **state)
{
	struct lease_session *s = lease_session_create(client, 100 * TTL_NS);
	struct lease_lock *l = request(s);
	struct op_ts version;

	(void)state;
	RUN_UNTIL(find_record(LEASE_RECORD_WAITER));
	version = entry_visible_ts(find_record(LEASE_RECORD_TIMER));
	rig->core[0]->identity++;
	lease_lock_cancel(l);
	RUN_UNTIL(report(l).is_released);
	assert_false(op_ts_same(entry_visible_ts(find_record(LEASE_RECORD_TIMER)), version));
}

/* ---- the expirer ----------------------------------------------------------------------------- */

#define TICK_NS (10 * NSEC_PER_MSEC)
#define DAY_NS	(864000 * TICK_NS)

/* Makes the expirer active, but postpones its next probe indefinitely. */
static void stop_probes(struct lease_expirer *x)
{
	x->is_active = true;
	x->is_dormant = false;
	lease_sleep(&x->task, LEASE_NEVER - 1, probe);
}

static void check_once(struct lease_expirer *x, struct tracked *l)
{
	l->due_ns = 0;
	queue_if_due(x, l);
	start_checks(x);
	RUN_UNTIL(x->checks == 0 && txn_rig_is_settled(rig));
}

/* Delivers the watch event that lists the lease. */
static struct tracked *announce(struct lease_expirer *x, uint64_t id, uint64_t ttl_ns)
{
	uint8_t key[LEASE_KEY_BYTES], list[18] = { 0 };

	lease_record_key(key, LEASE_RECORD_LIST, id);
	store_u64(list, id);
	store_u64(list + 8, ttl_ns / NSEC_PER_MSEC);
	assert_true(track(x, &(struct cairn_event) { .kind = CAIRN_EVENT_PUT,
						     .key = { key, sizeof(key) },
						     .value = { list, sizeof(list) } }));
	return find(x, id);
}

static void a_revoked_lease_waits_for_its_holder_without_writing(void **state)
{
	struct lease_session *s = lease_session_create(client, 1000 * TTL_NS);
	struct lease_expirer *x = lease_expirer_create(client, TICK_NS, LEASE_NEVER);
	struct lease_lock *l = acquire(s);
	uint64_t version;

	(void)state;
	assert_int_equal(attach(s->id, "a"), STATUS_OK);
	RUN_UNTIL(txn_rig_is_settled(rig));
	delete_record(LEASE_RECORD_TIMER);
	stop_probes(x);
	(void)announce(x, s->id, s->ttl_ns);
	version = rig->version;
	check_once(x, find(x, s->id));
	assert_int_equal(rig->version, version);
	lease_lock_close(l);
	RUN_UNTIL(!find_record(LEASE_RECORD_WAITER) && txn_rig_is_settled(rig));
	check_once(x, find(x, s->id));
	assert_null(txn_rig_find(rig, "a", 1));
}

static void a_rolled_back_timer_ends_with_its_list(void **state)
{
	struct lease_expirer *x = lease_expirer_create(client, TICK_NS, LEASE_NEVER);
	struct tracked *l;

	(void)state;
	assert_int_equal(call((struct cairn_lease_op) { CAIRN_LEASE_GRANT, .ttl_ns = TTL_NS }),
			 STATUS_OK);
	RUN_UNTIL(txn_rig_is_settled(rig));
	saved = *rig;
	delete_record(LEASE_RECORD_TIMER);
	stop_probes(x);
	l = announce(x, outcome.id, TTL_NS);
	start_checks(x);
	RUN_UNTIL(l->gone_ns != 0);
	restore_store();
	rig->core[0]->server_changes++;
	RUN_UNTIL(x->checks == 0);
	assert_null(find_record(LEASE_RECORD_LIST));
	assert_null(find_record(LEASE_RECORD_TIMER));
}

/* Replaces an expirer that has seen no outage for 40 days, and returns its successor. */
static struct lease_expirer *take_over_after(uint64_t outage_ns)
{
	struct lease_expirer *old = lease_expirer_create(client, TICK_NS, LEASE_NEVER);
	struct lease_expirer *x = lease_expirer_create(client, TICK_NS, LEASE_NEVER);

	lease_expirer_wake(old);
	RUN_UNTIL(old->is_active);
	old->calm_ns = 40 * DAY_NS;
	lease_expirer_wake(x);
	RUN_UNTIL(x->calm_ns != 0 && old->task.on == &client->sleeping &&
		  x->task.on == &client->sleeping && txn_rig_is_settled(rig));
	stop_probes(old);
	rig->now_ns += outage_ns;
	RUN_UNTIL(x->is_active);
	return x;
}

/* Checks a 30-day lease that was last renewed 31 days ago. */
static bool is_due_after(struct lease_expirer *x, uint64_t ticks)
{
	const struct tracked l = { .ttl_ns = 30 * DAY_NS };

	x->probed_ns = client->now_ns = x->outage_ns + ticks * TICK_NS;
	return remaining_ns(x, &l, LEASE_METER_MS - 31 * DAY_NS / NSEC_PER_MSEC) == 0;
}

static void a_takeover_extends_a_long_lease_only_briefly(void **state)
{
	struct lease_expirer *x = take_over_after(0);

	(void)state;
	assert_false(is_due_after(x, GRACE_MAX_TICKS - 1));
	assert_true(is_due_after(x, GRACE_MAX_TICKS));
}

static void a_long_outage_restarts_a_long_lease(void **state)
{
	(void)state;
	assert_false(is_due_after(take_over_after(LONG_OUTAGE_TICKS * TICK_NS), GRACE_MAX_TICKS));
}

/* Lets every probe end an outage. Returns how many it takes for the lease to be due, or `limit`. */
static uint64_t probes_until_due(struct lease_expirer *x, struct tracked *l, uint64_t version,
				 uint64_t limit)
{
	uint64_t renewed_ns = client->now_ns, count = 0;

	for (; count < limit; count++) {
		uint64_t age_ms = (client->now_ns - renewed_ns) / NSEC_PER_MSEC;

		note_timer(x, l, (struct op_ts) { .version = version });
		if (remaining_ns(x, l, LEASE_METER_MS - age_ms) == 0)
			break;
		client->now_ns += 2 * OUTAGE_TICKS * TICK_NS;
		x->sent_ns = client->now_ns;
		note_probe(x);
	}
	return count;
}

static void recurring_outages_extend_only_a_renewed_lease(void **state)
{
	struct lease_expirer *x = take_over_after(0);
	struct tracked l = { .ttl_ns = 100 * TICK_NS };

	(void)state;
	for (uint64_t version = 1; version <= 3; version++)
		assert_int_equal(probes_until_due(x, &l, version, 250), 250);
	assert_in_range(probes_until_due(x, &l, 4, 1000), 300, 310);
}

static void a_returning_expirer_continues_its_count(void **state)
{
	struct lease_expirer *x = take_over_after(0);
	const uint64_t id = 1ull << LEASE_SLOT_SHIFT, ttl_ns = 100 * TICK_NS;

	(void)state;
	for (uint32_t i = 0; i < 2; i++) {
		assert_int_equal(probes_until_due(x, announce(x, id, ttl_ns), 1, 100), 100);
		assert_true(track(x, &(struct cairn_event) { .kind = CAIRN_EVENT_SYNCED }));
		resign(x);
		(void)announce(x, 2 * id, ttl_ns);
		resign(x); /* before its table is complete */
	}
	assert_in_range(probes_until_due(x, announce(x, id, ttl_ns), 1, 1000), 100, 110);
}

/* ---- a paused expirer ------------------------------------------------------------------------ */

#define PAUSED_TTL_NS (RECHECK_TICKS * TICK_NS)

/* The timer is on a clock that keeps running while the expirer's stops. */
static uint64_t lease_id, renewed_ns, paused_ns;
static struct lease_expirer *expirer;

/* A real probe would also restart the watch, which this store refuses, and so clear the table. */
static void complete_probe(void)
{
	struct tracked *l = find(expirer, lease_id);

	expirer->sent_ns = client->now_ns;
	note_probe(expirer);
	if (l)
		queue_if_due(expirer, l);
	start_checks(expirer);
}

static bool is_alive_after(uint64_t ns)
{
	for (uint64_t end_ns = rig->now_ns + ns; rig->now_ns < end_ns; step()) {
		rig->left_ms =
			LEASE_METER_MS - (rig->now_ns + paused_ns - renewed_ns) / NSEC_PER_MSEC;
		if (client->now_ns >= expirer->sent_ns + TICK_NS)
			complete_probe();
	}
	return find_record(LEASE_RECORD_TIMER) != NULL;
}

static void renew_lease(void)
{
	assert_int_equal(call((struct cairn_lease_op) { CAIRN_LEASE_RENEW, .id = lease_id }),
			 STATUS_OK);
	renewed_ns = rig->now_ns + paused_ns;
}

/* The expirer has been active for more than a TTL when it learns of the lease. */
static void grant_under_expirer(void)
{
	expirer = lease_expirer_create(client, TICK_NS, LEASE_NEVER);
	renewed_ns = paused_ns = 0;
	stop_probes(expirer);
	(void)is_alive_after(2 * PAUSED_TTL_NS);
	assert_int_equal(
		call((struct cairn_lease_op) { CAIRN_LEASE_GRANT, .ttl_ns = PAUSED_TTL_NS }),
		STATUS_OK);
	lease_id = outcome.id;
	renewed_ns = rig->now_ns;
	(void)announce(expirer, lease_id, PAUSED_TTL_NS);
	start_checks(expirer);
}

static void a_pause_of_the_expirer_restarts_a_lease(void **state)
{
	(void)state;
	grant_under_expirer();
	assert_true(is_alive_after(PAUSED_TTL_NS * 3 / 4));
	paused_ns += 2 * PAUSED_TTL_NS;
	assert_true(is_alive_after(PAUSED_TTL_NS));
	assert_in_range(expirer->calm_ns, 0, PAUSED_TTL_NS);
	assert_false(is_alive_after(PAUSED_TTL_NS / 2));
}

static void a_pause_before_the_first_check_restarts_a_lease(void **state)
{
	(void)state;
	grant_under_expirer();
	paused_ns += 2 * PAUSED_TTL_NS;
	assert_true(is_alive_after(PAUSED_TTL_NS));
}

static void a_pause_after_a_renewal_leaves_half_a_ttl(void **state)
{
	(void)state;
	grant_under_expirer();
	assert_true(is_alive_after(PAUSED_TTL_NS * 9 / 10));
	renew_lease();
	paused_ns += PAUSED_TTL_NS * 4 / 5;
	assert_true(is_alive_after(PAUSED_TTL_NS / 2));
}

static void without_a_pause_a_lease_ends_on_time(void **state)
{
	(void)state;
	grant_under_expirer();
	assert_true(is_alive_after(PAUSED_TTL_NS * 3 / 5));
	renew_lease();
	assert_true(is_alive_after(PAUSED_TTL_NS - TICK_NS));
	assert_false(is_alive_after(5 * TICK_NS));
}

/* ---- a slow cluster -------------------------------------------------------------------------- */

static void probes_succeed_although_every_write_is_slow(void **state)
{
	struct lease_expirer *x = lease_expirer_create(client, TICK_NS, LEASE_NEVER);

	(void)state;
	rig->update_ns = (OUTAGE_TICKS + 2) * TICK_NS;
	lease_expirer_wake(x);
	RUN_UNTIL(x->probes == 3);
	rig->update_ns = 0;
	RUN_UNTIL(x->task.doublings == 0);
}

/* Aborts the transaction that has locked a waiter record, unless it has the longest lock timeout.
 */
static void abort_short_attempt(void)
{
	const struct entry *e = find_record(LEASE_RECORD_WAITER);
	uint64_t id = e && entry_is_locked(e) ? value_lock(value_of_entry(e)).holder : 0;
	const struct edit edit = { .guard = EDIT_IF_PENDING,
				   .change = EDIT_RELEASE,
				   .number = (int64_t)id };
	uint8_t key[LOCK_RECORD_KEY_BYTES];

	if (id == 0 || (id & LOCK_LEVEL_MAX) == LOCK_LEVEL_MAX)
		return;
	lock_record_key(key, id, LOCK_RECORD_MAIN);
	(void)txn_rig_edit(rig, key, sizeof(key), &edit);
}

/* Afterwards, a transaction has time for only a few attempts. */
static void shorten_timeout(void)
{
	rig->core[0]->config.timeout_ns = NSEC_PER_MSEC / 2;
}

static void a_repeated_enqueue_keeps_its_lock_timeout(void **state)
{
	struct lease_lock *l = request(lease_session_create(client, 1000 * TTL_NS));

	(void)state;
	shorten_timeout();
	RUN_UNTIL((abort_short_attempt(), report(l).stage == CAIRN_LOCK_HELD));
}

static void a_repeated_check_keeps_its_lock_timeout(void **state)
{
	struct lease_session *s = lease_session_create(client, 1000 * TTL_NS);
	struct lease_expirer *x = lease_expirer_create(client, TICK_NS, LEASE_NEVER);
	uint8_t key[LEASE_KEY_BYTES], list[18] = { 0 };
	struct tracked *l;

	(void)state;
	(void)acquire(s);
	RUN_UNTIL(txn_rig_is_settled(rig));
	delete_record(LEASE_RECORD_TIMER);
	lease_record_key(key, LEASE_RECORD_LIST, s->id);
	store_u64(list, s->id);
	store_u64(list + 8, s->ttl_ns / NSEC_PER_MSEC);
	stop_probes(x);
	assert_true(track(x, &(struct cairn_event) { .kind = CAIRN_EVENT_PUT,
						     .key = { key, sizeof(key) },
						     .value = { list, sizeof(list) } }));
	l = find(x, s->id);
	l->is_overdue = true;
	shorten_timeout();
	for (uint32_t checks = 0; find_record(LEASE_RECORD_WAITER); checks++) {
		assert_true(checks < 100);
		l->due_ns = 0;
		queue_if_due(x, l);
		start_checks(x);
		RUN_UNTIL((abort_short_attempt(), x->checks == 0 && txn_rig_is_settled(rig)));
	}
}

/* ---- permissions ----------------------------------------------------------------------------- */

static void a_client_reaches_only_its_own_records(void **state)
{
	static const struct {
		const char *key;
		bool reads, writes;
	} cases[] = {
		{ "t0007000000000001", true, true },
		{ "t0008000000000001", false, false },
		{ "l0007000000000000", true, true },
		{ "l0000000000000000", false, false },
		{ "l000", false, false },
		{ "qshop/lock", true, true },
		{ "qseen/lock", true, false },
		{ "qother", false, false },
		{ "w00070000000000010000shop/lock", true, true },
		{ "w00080000000000010000shop/lock", true, false },
		{ "w00070000000000010000other", false, false },
		{ "w0007", false, false },
		{ "x", false, false },
	};
	struct keyring *k = calloc(1, sizeof(*k));

	(void)state;
	assert_null(keyring_add_client(k, "shop", 7));
	assert_null(
		keyring_add_rule(k, (struct keyring_rule) { KEYRING_READ, 1, (const void *)"s" }));
	assert_null(keyring_add_rule(
		k, (struct keyring_rule) { KEYRING_WRITE, 5, (const void *)"shop/" }));
	for (uint32_t i = 0; i < ARRAY_LEN(cases); i++) {
		uint8_t key[KEY_BYTES_MAX] = HIDDEN_LEASES;
		struct wire_message m = { .type = WIRE_GET, .key = key };

		memcpy(key + strlen(HIDDEN_LEASES), cases[i].key, strlen(cases[i].key) + 1);
		m.key_bytes = (uint16_t)strlen((const char *)key);
		assert_int_equal(access_allows(k, &k->client[0], &m), cases[i].reads);
		m.type = WIRE_DEL;
		assert_int_equal(access_allows(k, &k->client[0], &m), cases[i].writes);
	}
	free(k);
}

/* ---- servers --------------------------------------------------------------------------------- */

static void grant_once(struct lease_task *t)
{
	lease_grant(t, TTL_NS / NSEC_PER_MSEC, lease_task_end);
}

static void renew_once(struct lease_task *t)
{
	t->deadline_ns = lease_now(t) + NSEC_PER_MSEC;
	lease_renew(t, 1, lease_task_end);
}

/* Lets a transaction and another task time out at server 0 of 2. Returns the next server. */
static uint8_t server_after_timeouts(lease_step *other)
{
	const struct client_core_config config = { .seed = 1,
						   .cluster = 1,
						   .retransmit_ns = NSEC_PER_MSEC,
						   .timeout_ns = 20 * NSEC_PER_MSEC,
						   .ops_max = 16,
						   .shard_count = 1,
						   .server_count = 2 };
	struct client_core *core = client_core_init(
		aligned_alloc(64, round_up(client_core_size(&config), 64)), &config);
	struct txn_client *txns = txn_client_create(
		&(struct txn_client_config) { .core = core, .ops_max = 8, .done = on_txn_done });
	struct lease_client *c =
		lease_client_create(&(struct lease_client_config) { core, txns, .ops_max = 2 });
	uint8_t server;

	assert_non_null(lease_task_create(c, sizeof(struct lease_task), grant_once));
	assert_non_null(lease_task_create(c, sizeof(struct lease_task), other));
	for (uint64_t now_ns = NSEC_PER_MSEC; !LIST_EMPTY(&c->all); now_ns += NSEC_PER_MSEC) {
		assert_true(now_ns < TTL_NS);
		client_core_tick(core, now_ns);
		lease_client_poll(c, now_ns);
		lease_check(c);
	}
	server = c->config.server;
	txn_client_destroy(txns);
	lease_client_destroy(c);
	free(core);
	return server;
}

static void a_late_failure_does_not_return_to_a_silent_server(void **state)
{
	(void)state;
	assert_int_equal(server_after_timeouts(lease_task_end), 1);
	assert_int_equal(server_after_timeouts(renew_once), 1);
	assert_int_equal(server_after_timeouts(grant_once), 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(attached_keys_are_listed_once_and_need_a_timer),
		TEST(a_grant_with_an_unknown_outcome_changes_its_id),
		TEST(a_repeated_revocation_waits_for_the_keys),
		cmocka_unit_test(a_list_must_hold_all_its_names),
		TEST(requests_are_served_in_order_and_leave_nothing),
		TEST(validity_counts_from_before_the_renewal),
		TEST(a_waiter_needs_a_valid_session),
		TEST(a_holder_notices_that_its_record_is_gone),
		TEST(an_idle_session_repeats_a_lost_release),
		TEST(a_busy_session_repeats_a_lost_release),
		TEST(an_election_starts_an_audit),
		TEST(an_audit_deletes_a_record_that_it_may_not_read),
		TEST(a_denied_request_removes_the_record_that_an_audit_left_to_it),
		TEST(an_audit_retries_after_a_conflict),
		TEST(an_audit_keeps_the_rolled_back_record_of_a_holder),
		TEST(an_unknown_enqueue_is_fenced),
		TEST(a_revoked_lease_waits_for_its_holder_without_writing),
		TEST(a_takeover_extends_a_long_lease_only_briefly),
		TEST(a_long_outage_restarts_a_long_lease),
		TEST(recurring_outages_extend_only_a_renewed_lease),
		TEST(a_rolled_back_timer_ends_with_its_list),
		TEST(a_returning_expirer_continues_its_count),
		TEST(a_pause_of_the_expirer_restarts_a_lease),
		TEST(a_pause_before_the_first_check_restarts_a_lease),
		TEST(a_pause_after_a_renewal_leaves_half_a_ttl),
		TEST(without_a_pause_a_lease_ends_on_time),
		TEST(probes_succeed_although_every_write_is_slow),
		TEST(a_repeated_enqueue_keeps_its_lock_timeout),
		TEST(a_repeated_check_keeps_its_lock_timeout),
		cmocka_unit_test(a_client_reaches_only_its_own_records),
		cmocka_unit_test(a_late_failure_does_not_return_to_a_silent_server),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Leases and locks with many open requests, on whole nodes. */
#include "dataplane/client/core/lease/lease_lock.h"
#include "tests/unit/txn/flood_rig.h"

#define OPS	  256u
#define NAMES_MAX CAIRN_LEASE_KEYS_MAX

#define RUN_UNTIL(c, condition)                                                        \
	for (uint64_t end_ns_ = rig.now_ns + 20000 * MS; !(condition); flood_turn()) { \
		assert_true(rig.now_ns < end_ns_);                                     \
		(c)->has_input = true;                                                 \
	}

static struct lease_lock *request(struct flood_client *c, const char *name, bool only_try)
{
	return lease_lock_start(c->session, cairn_text(name), cairn_text(""), only_try);
}

static struct lease_lock_report report(struct lease_lock *l)
{
	return lease_lock_report(l, rig.now_ns);
}

static struct lease_lock *acquire(struct flood_client *c, const char *name)
{
	struct lease_lock *l = request(c, name, false);

	RUN_UNTIL(c, report(l).stage != CAIRN_LOCK_WAITING);
	assert_int_equal(report(l).stage, CAIRN_LOCK_HELD);
	return l;
}

static void run_for(struct flood_client *c, uint64_t ns)
{
	uint64_t end_ns = rig.now_ns + ns;

	RUN_UNTIL(c, rig.now_ns >= end_ns);
}

/* ---- attaching ------------------------------------------------------------------------------- */

static struct {
	uint32_t open, failed;
	struct cairn_txn_result results[NAMES_MAX];
} calls;

static void on_done(void *context, const struct lease_outcome *outcome)
{
	(void)context;
	calls.open--;
	calls.failed += outcome->status != STATUS_OK;
}

static void submit(struct flood_client *c, struct cairn_lease_op op)
{
	assert_int_equal(lease_session_status(c->session, &op.id), STATUS_OK);
	assert_int_equal(lease_submit(c->leases, &op, on_done, NULL, rig.now_ns), STATUS_OK);
	calls.open++;
}

/* Concurrently writes the keys PREFIX0 and so on. With a step of 0, they are all the same. */
static void put_all(struct flood_client *c, const char *prefix, uint32_t count, uint32_t step,
		    uint64_t ttl_ns, uint64_t timeout_ns)
{
	calls.failed = 0;
	for (uint32_t i = 0; i < count; i++) {
		char key[16];

		snprintf(key, sizeof(key), "%s%u", prefix, i * step);
		const struct cairn_txn_op put = { CAIRN_TXN_PUT, cairn_text(key),
						  .ttl_ns = ttl_ns };
		const struct cairn_txn_request request = { .then_ops = &put, .then_count = 1 };

		cairn_txn_result_free(&calls.results[i]);
		submit(c, (struct cairn_lease_op) { CAIRN_LEASE_TXN, .timeout_ns = timeout_ns,
						    .request = &request,
						    .result = &calls.results[i] });
	}
	RUN_UNTIL(c, calls.open == 0);
}

static void assert_attached(struct flood_client *c, size_t keys, size_t locks)
{
	struct cairn_lease_info info;

	submit(c, (struct cairn_lease_op) { CAIRN_LEASE_INSPECT, .info = &info });
	RUN_UNTIL(c, calls.open == 0);
	assert_int_equal(info.key_count, keys);
	assert_int_equal(info.lock_count, locks);
	cairn_lease_info_free(&info);
}

static void end(void)
{
	for (uint32_t i = 0; i < NAMES_MAX; i++)
		cairn_txn_result_free(&calls.results[i]);
	flood_end();
}

/* L-LISTED. The second flood finds the list full of detached keys, and prunes it once. */
static void concurrent_attachments_are_all_listed(void **state)
{
	struct flood_client *c;
	uint64_t began_ns;

	flood_begin(flood_engine(state), FLOOD_FLUSH_NS);
	c = flood_add_client(OPS);
	put_all(c, "a", NAMES_MAX, 1, CAIRN_ATTACH, 0);
	assert_int_equal(calls.failed, 0);
	assert_attached(c, NAMES_MAX, 0);
	put_all(c, "b", 100, 1, CAIRN_ATTACH, 0);
	assert_int_equal(calls.failed, 100);
	put_all(c, "a", 200, 1, 0, 0);
	began_ns = rig.now_ns;
	put_all(c, "b", 200, 1, CAIRN_ATTACH, 0);
	assert_int_equal(calls.failed, 0);
	assert_in_range(rig.now_ns - began_ns, 0, 200 * FLOOD_FLUSH_NS);
	assert_attached(c, NAMES_MAX, 0);
	end();
}

/* G-VERSIONS */
static void attachments_of_one_key_have_their_own_versions(void **state)
{
	struct flood_client *c;
	uint64_t version = 0;

	flood_begin(ENGINE_HERMES, FLOOD_FLUSH_NS);
	(void)state;
	c = flood_add_client(OPS);
	put_all(c, "a", 20, 0, CAIRN_ATTACH, 0);
	for (uint32_t i = 0; i < 20; i++) {
		assert_true(calls.results[i].items[0].version.number > version);
		version = calls.results[i].items[0].version.number;
	}
	end();
}

/* The calls need about twice their timeout. Those that have to wait do not start to compete. */
static void overload_changes_no_route(void **state)
{
	struct flood_client *c;

	(void)state;
	flood_begin(ENGINE_HERMES, FLOOD_FLUSH_NS);
	c = flood_add_client(OPS);
	put_all(c, "a", 200, 0, CAIRN_ATTACH, 80 * MS);
	assert_in_range(calls.failed, 1, 130);
	for (enum txn_reason reason = 0; reason < TXN_NO_CODE; reason++)
		assert_int_equal(txn_client_routed(c->txns, reason), 0);
	end();
}

/* ---- locks ----------------------------------------------------------------------------------- */

/* K-FIRST */
static void a_neighbour_that_gives_up_hands_nothing_over(void **state)
{
	struct lease_lock *holder, *first, *second, *attempt;
	struct flood_client *c, *other;

	flood_begin(flood_engine(state), FLOOD_FLUSH_NS);
	c = flood_add_client(OPS);
	other = flood_add_client(OPS);
	holder = acquire(other, "lock");
	first = request(c, "lock", false);
	second = request(c, "lock", false);
	attempt = request(c, "lock", true);
	RUN_UNTIL(c, report(second).status == STATUS_BUSY);
	lease_lock_close(first);
	run_for(c, 20 * MS);
	assert_int_equal(report(attempt).status, STATUS_CONFLICT);
	assert_int_equal(report(second).stage, CAIRN_LOCK_WAITING);
	lease_lock_close(holder);
	RUN_UNTIL(other, report(second).stage == CAIRN_LOCK_HELD);
	end();
}

/* K-FIRST: the requests that find a long queue sample it, and drop no live entry. */
static void a_long_queue_keeps_its_order(void **state)
{
	struct lease_lock *locks[LEASE_SMALL_ENTRIES + 4];
	struct flood_client *c;

	flood_begin(flood_engine(state), FLOOD_FLUSH_NS);
	c = flood_add_client(OPS);
	for (uint32_t i = 0; i < ARRAY_LEN(locks); i++)
		locks[i] = request(c, "lock", false);
	RUN_UNTIL(c, report(locks[ARRAY_LEN(locks) - 1]).status == STATUS_BUSY);
	assert_true(locks[LEASE_SMALL_ENTRIES]->has_sampled);
	for (uint32_t i = 1; i < ARRAY_LEN(locks) - 1; i++)
		lease_lock_close(locks[i]);
	run_for(c, 50 * MS);
	assert_int_equal(report(locks[ARRAY_LEN(locks) - 1]).stage, CAIRN_LOCK_WAITING);
	lease_lock_close(locks[0]);
	RUN_UNTIL(c, report(locks[ARRAY_LEN(locks) - 1]).stage == CAIRN_LOCK_HELD);
	end();
}

/* L-LISTED: a record that is taken over has been deleted, and its name dropped from the list. */
static void a_lost_record_is_listed_again(void **state)
{
	struct lease_lock *l;
	struct flood_client *c;
	struct client_op delete = { .type = WIRE_DEL, .any = true };

	flood_begin(flood_engine(state), FLOOD_FLUSH_NS);
	c = flood_add_client(OPS);
	l = acquire(c, "lock");
	lease_lock_cancel(l);
	RUN_UNTIL(c, report(l).is_released);
	delete.key = l->key;
	delete.key_bytes = l->key_bytes;
	flood_call(c, &delete);
	l->group->indexes[0] = 0;
	(void)acquire(c, "another");
	l->group->indexes[0] = 1;
	assert_int_not_equal(acquire(c, "lock")->earlier_serial, 0);
	assert_attached(c, 0, 2);
	end();
}

/* The second run needs the records that still linger after the first. */
static void released_locks_make_space_for_new_ones(void **state)
{
	struct flood_client *c;
	uint64_t first_ns;

	flood_begin(flood_engine(state), FLOOD_FLUSH_NS);
	c = flood_add_client(OPS);
	flood_start(c, FLOOD_MANY_LOCKS, FLOOD_CALLS_MAX, FLOOD_CALLS_MAX);
	first_ns = flood_finish(c);
	flood_start(c, FLOOD_MANY_LOCKS, FLOOD_CALLS_MAX, FLOOD_CALLS_MAX);
	assert_in_range(flood_finish(c), 0, 4 * first_ns);
	flood_settle();
	assert_attached(c, 0, 0);
	end();
}

/* A session with few records removes one after five retransmission intervals. */
static void many_records_linger_for_longer(void **state)
{
	struct lease_lock *locks[256];
	struct flood_client *c;

	flood_begin(flood_engine(state), FLOOD_FLUSH_NS);
	c = flood_add_client(OPS);
	for (uint32_t i = 0; i < ARRAY_LEN(locks); i++) {
		char name[16];

		snprintf(name, sizeof(name), "lock%u", i);
		locks[i] = request(c, name, false);
	}
	for (uint32_t i = 0; i < ARRAY_LEN(locks); i++)
		RUN_UNTIL(c, report(locks[i]).stage == CAIRN_LOCK_HELD);
	lease_lock_close(locks[0]);
	run_for(c, 10 * lease_timers(&c->session->task)->retransmit_ns);
	assert_attached(c, 0, ARRAY_LEN(locks));
	run_for(c, 10 * lease_timers(&c->session->task)->retransmit_ns);
	assert_attached(c, 0, ARRAY_LEN(locks) - 1);
	end();
}

/* One request waits for a hold behind those of many other clients. */
static void a_busy_lock_does_not_block_the_session(void **state)
{
	struct flood_client *c, *others[60];
	struct lease_lock *busy;

	(void)state;
	flood_begin(ENGINE_HERMES, FLOOD_FLUSH_NS);
	c = flood_add_client(OPS);
	for (uint32_t i = 0; i < ARRAY_LEN(others); i++)
		others[i] = flood_add_client(16);
	flood_set_flush(2 * MS);
	for (uint32_t i = 0; i < ARRAY_LEN(others); i++)
		flood_start(others[i], FLOOD_ONE_LOCK, 1, 1);
	run_for(c, MS);
	busy = request(c, "lock", false);
	run_for(c, MS);
	(void)acquire(c, "free");
	assert_int_equal(report(busy).status, STATUS_NOT_SERVING);
	end();
}

/* A transaction keeps the lock's queue locked for longer than the sequencer waits. */
static void a_slow_transaction_does_not_spread_its_locks(void **state)
{
	static const char queue[] = HIDDEN_LEASES "qlock";
	struct client_op op = {
		.type = WIRE_EDIT,
		.any = true,
		.key = (const uint8_t *)queue,
		.key_bytes = sizeof(queue) - 1,
		.edit = { .change = EDIT_LOCK_WRITE, .timing = EDIT_CLEAR, .number = 0x1207 }
	};
	struct flood_client *slow, *c;
	struct lease_lock *l;

	flood_begin(flood_engine(state), FLOOD_FLUSH_NS);
	slow = flood_add_client(OPS);
	c = flood_add_client(OPS);
	flood_call(slow, &op);
	l = request(c, "lock", false);
	run_for(c, 350 * MS);
	op.edit.guard = EDIT_IF_HOLDER;
	op.edit.change = EDIT_RELEASE;
	flood_call(slow, &op);
	RUN_UNTIL(c, report(l).stage == CAIRN_LOCK_HELD);
	assert_int_equal(txn_client_routed(c->txns, TXN_DECLINED), 0);
	end();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		FLOOD_TESTS(concurrent_attachments_are_all_listed),
		cmocka_unit_test(attachments_of_one_key_have_their_own_versions),
		cmocka_unit_test(overload_changes_no_route),
		FLOOD_TESTS(a_neighbour_that_gives_up_hands_nothing_over),
		FLOOD_TESTS(a_long_queue_keeps_its_order),
		FLOOD_TESTS(a_lost_record_is_listed_again),
		FLOOD_TESTS(released_locks_make_space_for_new_ones),
		FLOOD_TESTS(many_records_linger_for_longer),
		FLOOD_TESTS(a_slow_transaction_does_not_spread_its_locks),
		cmocka_unit_test(a_busy_lock_does_not_block_the_session),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

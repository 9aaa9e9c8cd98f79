/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the transaction API, the coordinator, the resolver and the history checker. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "dataplane/client/core/core_priv.h"
#include "dataplane/client/core/txn/txn_program.h"
#include "tests/sim/txn_load.h"
#include "tests/unit/txn/txn_rig.h"

/* clang-format off */
#define OP(...)			 OP_WITH(__VA_ARGS__, )
#define OP_WITH(what, name, ...) { .kind = CAIRN_TXN_##what, .key = cairn_text(name), __VA_ARGS__ }
/* clang-format on */

#define SECOND_NS 1000000000ull

static struct txn_rig *rig;
static struct cairn_txn_result result;
static struct txn_load load;
static bool busy[TXN_LOAD_SLOTS];

static void on_done(void *context, struct txn *t, uint64_t slot)
{
	(void)context;
	busy[slot] = false;
	if (txn_is_program(t))
		txn_program_finish(t);
	else
		txn_load_end_txn(&load, (uint32_t)slot);
}

static void step(void)
{
	struct client_completion done;

	txn_rig_step(rig);
	for (uint32_t i = 0; i < TXN_RIG_CLIENTS; i++) {
		while (client_core_complete(rig->core[i], &done)) {
			txn_load_end_single(&load, &done);
			busy[done.tag - TXN_LOAD_TAG] = false;
		}
	}
}

/* Ends the faults, and waits until the resolvers have removed every lock. */
static void settle(void)
{
	rig->unknown_ppm = rig->refuse_ppm = rig->slow_ppm = 0;
	rig->resolve_ppm = 100000;
	for (uint32_t i = 0; !txn_rig_is_settled(rig); i++) {
		assert_true(i < 20000);
		step();
	}
	rig->resolve_ppm = 0;
	rig->now_ns += SECOND_NS; /* the records that were opened in advance are gone too */
}

static int set_up(void **state)
{
	(void)state;
	rig = txn_rig_create(1, on_done);
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	txn_rig_destroy(rig);
	cairn_txn_result_free(&result);
	return 0;
}

static void start(const struct cairn_txn_request *request)
{
	cairn_txn_result_free(&result);
	struct txn *t = txn_program_create(request, &result);

	if (!t)
		return;
	t->status = txn_start(rig->txns[0], t, 0, 0, rig->now_ns);
	busy[0] = t->status == STATUS_OK;
	if (!busy[0])
		txn_program_finish(t);
}

static enum cairn_status run(const struct cairn_txn_request *request)
{
	for (start(request); busy[0];)
		step();
	return result.status;
}

static enum cairn_status run_ops(const struct cairn_txn_op *ops, size_t count)
{
	return run(&(struct cairn_txn_request) { .then_ops = ops, .then_count = count });
}

#define RUN(...)                                         \
	run_ops((struct cairn_txn_op[]) { __VA_ARGS__ }, \
		sizeof((struct cairn_txn_op[]) { __VA_ARGS__ }) / sizeof(struct cairn_txn_op))

static void test_operations_see_earlier_ones(void **state)
{
	(void)state;
	assert_int_equal(RUN(OP(PUT, "a", .value = cairn_text("5"), .ttl_ns = SECOND_NS),
			     OP(INCR, "a", .delta = 2), OP(GET, "a"), OP(DEL, "b"),
			     OP(INCR, "b", .delta = -1), OP(EXPIRE, "c", .ttl_ns = 1)),
			 CAIRN_OK);
	assert_int_equal(result.items[1].number, 7);
	assert_string_equal(result.items[2].value.data, "7");
	assert_int_equal(result.items[2].version.number, txn_rig_find(rig, "a", 1)->version);
	assert_int_equal(result.items[3].status, CAIRN_NOT_FOUND);
	assert_int_equal(result.items[5].status, CAIRN_NOT_FOUND);
	assert_int_equal(RUN(OP(INCR, "a", .delta = 1), OP(EXPIRE, "b", .ttl_ns = 2 * SECOND_NS)),
			 CAIRN_OK);
	assert_int_equal(RUN(OP(GET, "a"), OP(GET, "b"), OP(DEL, "a"), OP(INCR, "a", .delta = 3),
			     OP(EXPIRE, "b")),
			 CAIRN_OK);
	assert_int_equal(result.items[0].number, SECOND_NS);
	assert_int_equal(result.items[1].number, 2 * SECOND_NS);
	settle();

	uint64_t updates = rig->version;

	assert_int_equal(RUN(OP(GET, "a"), OP(GET, "b"), OP(GET, "c"), OP(GET, "d")), CAIRN_OK);
	assert_string_equal(result.items[0].value.data, "3");
	assert_string_equal(result.items[1].value.data, "-1");
	assert_int_equal(result.items[0].number | result.items[1].number, 0);
	assert_int_equal(result.items[2].status, CAIRN_NOT_FOUND);
	assert_int_equal(rig->version, updates); /* a snapshot takes no locks */
}

/* Returns the bitmap of the relations that hold. */
static unsigned relations(struct cairn_compare compare)
{
	const struct cairn_txn_op op = OP(INCR, "failures", .delta = 1);
	unsigned holds = 0;

	for (compare.relation = CAIRN_EQUAL; compare.relation <= CAIRN_GREATER_EQUAL;
	     compare.relation++) {
		assert_int_equal(run(&(struct cairn_txn_request) { .compares = &compare,
								   .compare_count = 1,
								   .else_ops = &op,
								   .else_count = 1 }),
				 CAIRN_OK);
		assert_int_equal(result.item_count, !result.succeeded);
		holds |= (unsigned)result.succeeded << compare.relation;
	}
	return holds;
}

#define RELATIONS(...) RELATIONS_WITH(__VA_ARGS__, )
#define RELATIONS_WITH(name, what, ...)    \
	relations((struct cairn_compare) { \
		.key = cairn_text(name), .target = CAIRN_TARGET_##what, __VA_ARGS__ })

static void test_comparisons(void **state)
{
	const unsigned equal =
		1u << CAIRN_EQUAL | 1u << CAIRN_LESS_EQUAL | 1u << CAIRN_GREATER_EQUAL;
	const unsigned less = 1u << CAIRN_NOT_EQUAL | 1u << CAIRN_LESS | 1u << CAIRN_LESS_EQUAL;
	const unsigned greater =
		1u << CAIRN_NOT_EQUAL | 1u << CAIRN_GREATER | 1u << CAIRN_GREATER_EQUAL;

	(void)state;
	assert_int_equal(RUN(OP(PUT, "n", .value = cairn_text("10")), OP(PUT, "empty")), CAIRN_OK);
	assert_int_equal(RELATIONS("n", VERSION, .version = result.items[0].version), equal);
	assert_int_equal(RELATIONS("n", VERSION), greater);
	assert_int_equal(RELATIONS("n", VALUE, .value = cairn_text("9")), less);
	assert_int_equal(RELATIONS("n", VALUE, .value = cairn_text("1")), greater);
	assert_int_equal(RELATIONS("n", NUMBER, .number = 9), greater);
	assert_int_equal(RELATIONS("empty", VALUE), equal);
	assert_int_equal(RELATIONS("empty", NUMBER), 0);
	assert_int_equal(RELATIONS("absent", VERSION), equal);
	assert_int_equal(RELATIONS("absent", VALUE), 0);
	assert_int_equal(RELATIONS("absent", NUMBER, .number = 1), less);
}

static void test_failure_changes_nothing(void **state)
{
	(void)state;
	assert_int_equal(RUN(OP(PUT, "a", .value = cairn_text("x"))), CAIRN_OK);
	struct cairn_version version = result.items[0].version;

	assert_int_equal(RUN(OP(PUT, "b"), OP(INCR, "a")), CAIRN_NOT_A_NUMBER);
	assert_int_equal(result.failed_op, 1);
	assert_int_equal(
		RUN(OP(DEL, "a"), OP(INCR, "b", .delta = INT64_MAX), OP(INCR, "b", .delta = 1)),
		CAIRN_OVERFLOW);
	assert_int_equal(RUN(OP(GET, "a"), OP(GET, "b")), CAIRN_OK);
	assert_int_equal(result.items[0].version.number, version.number);
	assert_int_equal(result.items[1].status, CAIRN_NOT_FOUND);
}

/* A full cluster refuses the first attempt. The timeout may end before the neutral one starts. */
static void test_overwrite_never_lacks_space(void **state)
{
	const struct cairn_txn_op ops[] = { OP(PUT, "a", .value = cairn_text("1")),
					    OP(PUT, "b", .value = cairn_text("2")) };
	struct cairn_txn_request request = { .then_ops = ops, .then_count = ARRAY_LEN(ops) };
	enum cairn_status status;

	(void)state;
	assert_int_equal(run(&request), CAIRN_OK);
	settle();
	rig->is_full = true;
	do {
		request.timeout_ns += SECOND_NS / 10000;
		assert_true(request.timeout_ns < SECOND_NS / 10);
		status = run(&request);
		assert_int_not_equal(status, CAIRN_NO_SPACE);
		settle();
	} while (status != CAIRN_OK);
}

static void test_limits_are_checked_before_locking(void **state)
{
	static struct cairn_txn_op ops[CAIRN_TXN_KEYS_MAX + 1];
	static uint16_t names[ARRAY_LEN(ops)];
	static char bytes[CAIRN_TXN_BYTES_MAX];

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(ops); i++) {
		names[i] = (uint16_t)i;
		ops[i] = (struct cairn_txn_op) { .kind = CAIRN_TXN_DEL, .key = { &names[i], 2 } };
	}
	assert_int_equal(run_ops(ops, ARRAY_LEN(ops)), CAIRN_TOO_LARGE);
	assert_int_equal(run(&(struct cairn_txn_request) { .then_ops = ops,
							   .then_count = 1,
							   .else_ops = ops + 1,
							   .else_count = CAIRN_TXN_KEYS_MAX }),
			 CAIRN_TOO_LARGE);
	assert_int_equal(RUN(OP(PUT, "a", .value = { bytes, sizeof(bytes) }),
			     OP(PUT, "b", .value = { bytes, 1 })),
			 CAIRN_TOO_LARGE);
	assert_int_equal(RUN({ .kind = CAIRN_TXN_PUT,
			       .key = { bytes, KEY_BYTES_MAX },
			       .value = { bytes, VALUE_BYTES_MAX },
			       .ttl_ns = 1 }),
			 CAIRN_TOO_LARGE);
	assert_int_equal(RUN({ .kind = CAIRN_TXN_GET, .key = { bytes, KEY_BYTES_MAX + 1 } }),
			 CAIRN_TOO_LARGE);
	assert_int_equal(RUN(OP(GET, "")), CAIRN_BAD_REQUEST);
	assert_int_equal(RUN({ .key = cairn_text("a") }), CAIRN_BAD_REQUEST);
	assert_int_equal(run_ops(NULL, 0), CAIRN_BAD_REQUEST);
	assert_int_equal(rig->now_ns, 0);
}

/* A forked child abandons the transaction, just as a coordinator that dies. */
static void test_abandoned_at_every_step(void **state)
{
	const struct cairn_txn_op ops[] = { OP(INCR, "a", .delta = 1), OP(INCR, "b", .delta = 1) };
	uint32_t unknown = 0;

	(void)state;
	for (uint32_t steps = 0; steps < 16; steps++) {
		start(&(struct cairn_txn_request) { .then_ops = ops, .then_count = 2 });
		for (uint32_t i = 0; i < steps; i++)
			step();
		rig->core[0]->identity++;
		settle();
		unknown += result.status == CAIRN_UNKNOWN;
		assert_int_equal(run_ops(ops, 2), CAIRN_OK);
		assert_int_equal(result.items[0].number, result.items[1].number);
	}
	assert_in_range(unknown, 6, 15);
	assert_in_range(result.items[0].number, 32 - unknown + 1, 31);
}

/* Commits the first `bytes` of a record that puts "v" in key "k", and lets the resolvers finish. */
static bool is_applied(enum edit_change lock, uint16_t bytes)
{
	static const uint8_t record[] = {
		1, 0, 1, 0, TXN_PUT, EDIT_CLEAR, 1, 0, 1, [20] = 'k', 'v'
	};
	const struct edit commit = { .guard = EDIT_IF_ABSENT,
				     .change = EDIT_RECORD,
				     .number = 8,
				     .value = { record, bytes, 0 } };
	uint8_t key[LOCK_RECORD_KEY_BYTES];

	lock_record_key(key, 8, LOCK_RECORD_MAIN);
	assert_int_equal(
		txn_rig_edit(rig, "k", 1, &(struct edit) { .change = (uint8_t)lock, .number = 8 }),
		STATUS_OK);
	assert_int_equal(txn_rig_edit(rig, key, sizeof(key), &commit), STATUS_OK);
	settle();
	return rig->key_count != 0;
}

static void test_resolver_needs_write_lock_and_valid_record(void **state)
{
	(void)state;
	for (uint16_t bytes = 0; bytes < 22; bytes++)
		assert_false(is_applied(EDIT_LOCK_WRITE, bytes));
	assert_false(is_applied(EDIT_LOCK_READ, 22));
	assert_true(is_applied(EDIT_LOCK_WRITE, 22));
}

static void test_unused_records_do_not_accumulate(void **state)
{
	(void)state;
	for (uint32_t n = 0; n < 40; n++) {
		assert_int_equal(RUN(OP(PUT, "a")), CAIRN_OK);
		while (!txn_client_is_idle(rig->txns[0]))
			step();
		rig->now_ns += n % 2 * SECOND_NS;
	}
	assert_int_equal(rig->key_count, 2); /* the key, and one record opened in advance */
}

static bool change(const char *key, enum edit_change what)
{
	const struct edit edit = { .change = (uint8_t)what,
				   .value = { (const uint8_t *)"new", 3, 0 } };

	return txn_rig_edit(rig, key, 1, &edit) == STATUS_OK;
}

static bool has_committed(void)
{
	const struct entry *written = txn_rig_find(rig, "b", 1);
	bool committed = written && !entry_is_locked(written);

	for (const struct entry *e = rig->entry; e < rig->entry + rig->key_count; e++)
		committed |= value_is_record(e->flags, entry_value(e));
	return committed;
}

/* The compared key is absent in every other run. */
static void test_comparison_holds_until_commit(void **state)
{
	const struct cairn_compare zero = { .key = cairn_text("a"), .target = CAIRN_TARGET_NUMBER };
	const struct cairn_txn_op put = OP(PUT, "b");

	(void)state;
	for (uint32_t n = 0; n < 24; n++) {
		assert_int_equal(RUN(OP(PUT, "a", .value = cairn_text("0")),
				     OP(DEL, n % 2 ? "a" : "b"), OP(DEL, "b")),
				 CAIRN_OK);
		settle();
		start(&(struct cairn_txn_request) {
			.compares = &zero, .compare_count = 1, .then_ops = &put, .then_count = 1 });
		for (uint32_t i = 0; i < n / 2; i++)
			step();
		bool changed = !has_committed() && change("a", EDIT_PUT);

		while (busy[0])
			step();
		assert_int_equal(result.succeeded, !changed);
	}
}

/* At every instant, at least one of the two keys exists. */
static void test_snapshot_of_alternating_keys(void **state)
{
	const struct cairn_txn_op ops[] = { OP(GET, "a"), OP(GET, "b") };

	(void)state;
	for (uint32_t n = 0; n < 200; n++) {
		rig->slow_ppm = 700000;
		for (start(&(struct cairn_txn_request) { .then_ops = ops, .then_count = 2 });
		     busy[0]; step()) {
			bool first = rng_chance(&rig->rng, 500000);

			if (change(first ? "a" : "b", EDIT_PUT))
				(void)change(first ? "b" : "a", EDIT_DELETE);
		}
		assert_int_equal(result.status, CAIRN_OK);
		assert_true(result.items[0].status == CAIRN_OK ||
			    result.items[1].status == CAIRN_OK);
		settle();
	}
}

static void test_unknown_is_all_or_nothing(void **state)
{
	const struct cairn_txn_op ops[] = { OP(INCR, "a", .delta = 1), OP(INCR, "b", .delta = 1) };
	uint32_t unknown = 0;

	(void)state;
	for (uint32_t n = 0; n < 200; n++) {
		start(&(struct cairn_txn_request) { .then_ops = ops, .then_count = 2 });
		while (busy[0]) {
			const struct entry *a = txn_rig_find(rig, "a", 1);

			if (a && entry_is_locked(a))
				rig->unknown_ppm = rig->slow_ppm = 500000;
			for (const struct entry *e = rig->entry; e < rig->entry + rig->key_count;
			     e++)
				if (value_is_record(e->flags, entry_value(e)))
					rig->resolve_ppm = 1000000;
			step();
		}
		unknown += result.status == CAIRN_UNKNOWN;
		settle();
		assert_int_equal(run_ops(ops, 2), CAIRN_OK);
		assert_int_equal(result.items[0].number, result.items[1].number);
		settle();
	}
	assert_true(unknown > 0);
}

/* Returns the update in flight for which the client receives UNKNOWN, or NULL. */
static struct txn_rig_message *unknown_update(void)
{
	for (uint32_t i = 0; i < rig->message_count; i++)
		if (rig->message[i].silent)
			return &rig->message[i];
	return NULL;
}

/* Reports UNKNOWN for the next update, and keeps that update in flight. */
static void delay_next_update(void)
{
	rig->unknown_ppm = 1000000;
	for (; !unknown_update(); step())
		assert_true(busy[0]);
	rig->unknown_ppm = 0;
	unknown_update()->due_ns = UINT64_MAX;
}

/* A resolver releases a lock that has no record, although the record may still be created. */
static void test_record_exists_before_first_lock(void **state)
{
	const struct cairn_txn_op put = OP(PUT, "a");
	uint8_t record[LOCK_RECORD_KEY_BYTES];
	const struct entry *a;

	(void)state;
	start(&(struct cairn_txn_request) { .then_ops = &put, .then_count = 1 });
	delay_next_update(); /* the record's creation */
	for (; !(a = txn_rig_find(rig, "a", 1)); step())
		assert_true(busy[0]);
	assert_true(entry_is_locked(a));
	lock_record_key(record, value_lock(value_of_entry(a)).holder, LOCK_RECORD_MAIN);
	assert_non_null(txn_rig_find(rig, record, sizeof(record)));
	unknown_update()->due_ns = 0;
	settle();
	assert_int_equal(result.status, CAIRN_OK);
}

/* A lock request that arrives after the commit must not make a resolver repeat the write. */
static void test_late_lock_does_not_repeat_write(void **state)
{
	const struct cairn_txn_op put = OP(PUT, "a", .value = cairn_text("old"));
	const struct entry *a;

	(void)state;
	start(&(struct cairn_txn_request) { .then_ops = &put, .then_count = 1 });
	for (; rig->key_count == 0; step()) /* until the record exists */
		assert_true(busy[0]);
	delay_next_update(); /* the lock request */
	for (; !(a = txn_rig_find(rig, "a", 1)) || entry_is_locked(a); step())
		assert_true(rig->now_ns < SECOND_NS);
	rig->core[0]->identity++; /* the coordinator dies before it deletes the record */
	assert_true(change("a", EDIT_PUT));
	unknown_update()->due_ns = 0;
	step();
	assert_true(entry_is_locked(txn_rig_find(rig, "a", 1)));
	settle();
	assert_int_equal(RUN(OP(GET, "a")), CAIRN_OK);
	assert_string_equal(result.items[0].value.data, "new");
}

static void run_history(uint64_t seed)
{
	bool more = true;

	rig->unknown_ppm = (uint32_t)RNG_PICK(&rig->rng, 0, 30000, 150000);
	rig->refuse_ppm = (uint32_t)RNG_PICK(&rig->rng, 0, 0, 50000);
	rig->slow_ppm = (uint32_t)RNG_PICK(&rig->rng, 30000, 200000);
	rig->resolve_ppm = (uint32_t)RNG_PICK(&rig->rng, 20000, 100000, 300000);
	txn_load_init(&load, &(struct txn_load_options) { 0 }, seed, &rig->now_ns);
	while (more) {
		for (uint32_t i = 0; i < TXN_LOAD_SLOTS && more; i++) {
			struct txn_load_route route = { .core = rig->core[i % TXN_RIG_CLIENTS],
							.txns = rig->txns[i % TXN_RIG_CLIENTS] };

			if (busy[i] || !rng_chance(&rig->rng, 100000))
				continue;
			route.timeout_ns = RNG_PICK(&rig->rng, 0, 0, 1000000, 3000000);
			more = busy[i] = txn_load_start(&load, i, &route);
		}
		step();
	}
	settle();
	for (uint32_t i = 0; i < TXN_LOAD_GROUPS * CHECK_TXN_KEYS; i++) {
		uint8_t name[KEY_BYTES_MAX];

		txn_load_final(&load, i, txn_rig_find(rig, name, txn_load_name(&load, i, name)));
	}
	if (!txn_load_check(&load))
		fail_msg("seed %u: %s", (unsigned)seed, load.violation);
}

static void test_random_histories(void **state)
{
	uint32_t commits = 0;

	(void)state;
	for (uint64_t seed = 1; seed <= 40; seed++) {
		txn_rig_destroy(rig);
		rig = txn_rig_create(seed, on_done);
		run_history(seed);
		commits += load.commits;
	}
	assert_true(commits > 1000);
}

/* Each request takes half of the client's timeout, and the backlog takes twenty timeouts. */
static void test_resolver_clears_a_long_backlog(void **state)
{
	struct abandoned_lock locks[200];

	(void)state;
	rig->update_ns = 50000000;
	for (uint32_t i = 0; i < ARRAY_LEN(locks); i++) {
		const struct edit edit = { .change = EDIT_LOCK_WRITE,
					   .timing = EDIT_CLEAR,
					   .number = 8 * (i + 1) };

		locks[i] = (struct abandoned_lock) { 8 * (i + 1), 1, { (uint8_t)i } };
		assert_int_equal(txn_rig_edit(rig, locks[i].key, 1, &edit), STATUS_OK);
	}
	for (uint32_t step = 0; !txn_rig_is_settled(rig); step++) {
		assert_true(step < 50000);
		for (uint32_t i = 0; step % 10 == 0 && i < ARRAY_LEN(locks); i++)
			if (txn_rig_find(rig, locks[i].key, 1))
				txn_resolve(rig->txns[0], &locks[i], 0, rig->now_ns);
		txn_rig_step(rig);
	}
}

static void test_checker(void **state)
{
	const struct check_txn skew[] = { { 0, 9, .equal = 1, .writes = 2, .written = { 0, 1 } },
					  { 0, 9, .equal = 2, .writes = 1, .written = { 2 } } };
	struct check_txn pair[] = { { 0, 5, .writes = 3, .written = { 1, 1 } },
				    { 5, 9, .equal = 3 } };

	(void)state;
	assert_non_null(check_txns(skew, 2));
	assert_null(check_txns(pair, 2));
	pair[1].start_ns = 6; /* a stale read */
	assert_ptr_equal(check_txns(pair, 2), &pair[1]);
	pair[0].unknown = true;
	assert_null(check_txns(pair, 2));
	pair[1].seen[0] = 1; /* half a transaction */
	assert_non_null(check_txns(pair, 2));
	pair[0].written[1] |= CHECK_TXN_EXPIRES;
	assert_null(check_txns(pair, 2));
}

#define RIG_TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		RIG_TEST(test_operations_see_earlier_ones),
		RIG_TEST(test_comparisons),
		RIG_TEST(test_failure_changes_nothing),
		RIG_TEST(test_overwrite_never_lacks_space),
		RIG_TEST(test_limits_are_checked_before_locking),
		RIG_TEST(test_abandoned_at_every_step),
		RIG_TEST(test_resolver_needs_write_lock_and_valid_record),
		RIG_TEST(test_comparison_holds_until_commit),
		RIG_TEST(test_snapshot_of_alternating_keys),
		RIG_TEST(test_unknown_is_all_or_nothing),
		RIG_TEST(test_record_exists_before_first_lock),
		RIG_TEST(test_late_lock_does_not_repeat_write),
		RIG_TEST(test_unused_records_do_not_accumulate),
		RIG_TEST(test_resolver_clears_a_long_backlog),
		RIG_TEST(test_random_histories),
		cmocka_unit_test(test_checker),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

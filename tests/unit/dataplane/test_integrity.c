/* SPDX-License-Identifier: Apache-2.0 */
/* A worker stops before it spreads data that is damaged in its memory, and a restart repairs it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "replication/core/edit.h"
#include "replication/replica_inspect.h"
#include "tests/unit/dataplane/worker_client.h"

#define KEY   "account"
#define VALUE "1000"
#define MS    1000000ull

enum damage { IN_VALUE, IN_KEY, IN_VERSION, IN_WRITER, IN_FLAGS, IN_LENGTH, DAMAGE_COUNT };

static uint64_t session, request;
static struct view view;

#define assert_stops(statement)                                                     \
	do {                                                                        \
		rig_expect_stop();                                                  \
		expect_assert_failure(statement);                                   \
		assert_string_equal(global_last_failed_assert, "memory_is_intact"); \
	} while (0)

static void put(const char *key, const char *value)
{
	struct wire_message m = message(WIRE_PUT, ++request, key, value);

	expect_status(0, session, &m, STATUS_OK);
}

static uint64_t wall_ms(void *now_ns)
{
	return 1800000000000 + *(uint64_t *)now_ns / MS;
}

static void start(uint8_t n)
{
	rig.node[n].config.wall_ms = wall_ms;
	rig_start(n);
	view.incarnation[n] = rig.node[n].sb.incarnation;
	view.since[n] = view.epoch + 1;
}

static void install(uint8_t members, uint8_t shadows, uint8_t recovered)
{
	view.epoch++;
	view.members = members;
	view.shadows = shadows;
	view.recovered = recovered;
	rig_install(&view);
	rig_turn(100 * MS);
}

/* The first `members` nodes start and store KEY. */
static void begin(uint8_t nodes, uint8_t members, uint8_t engine)
{
	rig_engine = engine;
	rig_make(nodes, 1);
	view = (struct view) { .first_disk = true };
	for (uint8_t n = 0; n < members; n++) {
		rig_format(n, 1, 4 << 20);
		start(n);
	}
	install((uint8_t)((1u << members) - 1), 0, (uint8_t)((1u << members) - 1));
	request = 0;
	session = open_session(0, 1, 1);
	put(KEY, VALUE);
}

static void damage(uint8_t n, enum damage where)
{
	struct entry *e = find(n, KEY);

	e->blob[e->key_bytes] ^= where == IN_VALUE ? 8 : 0;
	e->blob[0] ^= where == IN_KEY;
	e->version ^= where == IN_VERSION ? 16 : 0;
	e->writer ^= where == IN_WRITER ? 16 : 0;
	e->flags ^= where == IN_FLAGS ? ENTRY_RMW : 0;
	e->value_bytes ^= where == IN_LENGTH;
}

static void assert_holds_value(uint8_t n)
{
	const struct entry *e = find(n, KEY);

	assert_non_null(e);
	assert_int_equal(e->value_bytes, strlen(VALUE));
	assert_memory_equal(entry_value(e), VALUE, strlen(VALUE));
}

static void assert_restart_repairs_single_node(void)
{
	rig_stop(0);
	start(0);
	install(1, 0, 1);
	expect_get(0, open_session(0, 2, 1), KEY, VALUE);
	rig_end();
}

/* Writes until the log has released its first segments. */
static void cycle_log(void)
{
	char value[800] = { 0 };

	memset(value, 'v', sizeof(value) - 1);
	while (wal_first(worker_wal(rig.node[0].worker)) < 3) {
		struct wire_message m = message(WIRE_PUT, ++request, "filler", value);

		rig.replies = 0;
		ask(0, session, &m, 1);
		while (rig.replies == 0)
			rig_turn(RIG_TURN_NS);
	}
}

static void checksum_covers_every_field(void **state)
{
	struct store *store;

	begin(1, 1, *(uint8_t *)*state);
	store = worker_store(rig.node[0].worker);
	for (enum damage where = 0; where < DAMAGE_COUNT; where++) {
		struct entry *e = find(0, KEY), intact = *e;
		char blob[sizeof(KEY VALUE) - 1];

		assert_true(store_is_intact(store, e));
		memcpy(blob, e->blob, sizeof(blob));
		damage(0, where);
		assert_false(store_is_intact(store, e));
		*e = intact;
		memcpy(e->blob, blob, sizeof(blob));
	}
	rig_end();
}

static void compaction_stops(void **state)
{
	begin(1, 1, *(uint8_t *)*state);
	damage(0, IN_VALUE);
	assert_stops(cycle_log());
	assert_restart_repairs_single_node();
}

static void increment_stops(void **state)
{
	const int64_t one = 1;
	struct wire_message m = message(WIRE_INCR, 100, KEY, "");

	m.value = (const uint8_t *)&one;
	m.value_bytes = sizeof(one);
	begin(2, 2, *(uint8_t *)*state);
	/* With the Raft engine, every replica computes the result from its own copy. */
	damage(rig_engine == ENGINE_RAFT, IN_VALUE);
	assert_stops((call(0, session, &m), rig_turn(100 * MS)));
	rig_end();
}

static void assert_damage_stops(uint8_t engine, enum damage where, struct wire_message *m)
{
	begin(1, 1, engine);
	if (m->type == WIRE_SCAN) { /* the first response only issues a cursor */
		m->id = ++request;
		m->ts = (struct op_ts) { 0, 0 };
		m->ts = call(0, session, m)->ts;
	}
	damage(0, where);
	m->id = ++request;
	rig.replies = 0;
	assert_stops(call(0, session, m));
	assert_int_equal(rig.replies, 0);
	assert_restart_repairs_single_node();
}

/* The request stops the node for each kind of damage, including a key that no lookup finds. */
static void assert_request_stops(uint8_t engine, struct wire_message m)
{
	for (enum damage where = 0; where < DAMAGE_COUNT; where++)
		assert_damage_stops(engine, where, &m);
}

static void read_stops(void **state)
{
	assert_request_stops(*(uint8_t *)*state, message(WIRE_GET, 0, KEY, ""));
}

static void multi_get_stops(void **state)
{
	static const char list[] = "\7\0" KEY;
	struct wire_message m = message(WIRE_GET_MANY, 0, "route", "");

	m.value = (const uint8_t *)list;
	m.value_bytes = sizeof(list) - 1;
	assert_request_stops(*(uint8_t *)*state, m);
}

/* The damaged key no longer matches the prefix. */
static void scan_stops(void **state)
{
	assert_request_stops(*(uint8_t *)*state, message(WIRE_SCAN, 0, "acc", ""));
}

static void count_checks_only_the_key(void **state)
{
	struct wire_message m = message(WIRE_SCAN, ++request, "", "");

	m.flags = WIRE_COUNT;
	assert_damage_stops(*(uint8_t *)*state, IN_KEY, &m);
	begin(1, 1, *(uint8_t *)*state);
	m.id = ++request;
	m.ts = (struct op_ts) { 0, 0 };
	m.ts = call(0, session, &m)->ts;
	damage(0, IN_VALUE);
	m.id = ++request;
	assert_int_equal(load_u32(call(0, session, &m)->value), 1);
	rig_end();
}

/* A damaged version or key would give the write a timestamp that the peers ignore. */
static void overwrite_stops(void **state)
{
	(void)state;
	assert_request_stops(ENGINE_HERMES, message(WIRE_PUT, 0, KEY, "new"));
}

/* The value is damaged only after the read has arrived and begun to wait. */
static void waiting_read_stops(void **state)
{
	struct wire_message update = message(WIRE_PUT, 100, KEY, "2000");
	struct wire_message get = message(WIRE_GET, 1, KEY, "");
	uint64_t reader;

	(void)state;
	begin(2, 2, ENGINE_HERMES);
	reader = open_session(1, 2, 1);
	ask(0, session, &update, 1);
	while (find(1, KEY)->state == HERMES_VALID)
		rig_turn(RIG_TURN_NS);
	ask(1, reader, &get, 1);
	rig_turn(RIG_TURN_NS);
	assert_int_not_equal(find(1, KEY)->op, OP_NONE);
	damage(1, IN_VALUE);
	assert_stops(rig_turn(10 * MS));
	rig_end();
}

/* Flips a bit in the newest entry of the node's Raft log. */
static void damage_raft_log(uint8_t n)
{
	const struct raft *raft = replica_raft(worker_replica(rig.node[n].worker, 0));
	struct raft_entry e;

	raft_entry(raft, raft_last(raft), &e);
	((uint8_t *)(uintptr_t)e.data)[e.bytes - 1] ^= 8;
}

static void catch_up_from_the_raft_log_stops(void **state)
{
	(void)state;
	begin(3, 3, ENGINE_RAFT);
	rig_stop(2);
	put("missed", VALUE);
	rig_turn(10 * MS);
	damage_raft_log(0);
	damage_raft_log(1);
	start(2);
	assert_stops((install(7, 0, 0), rig_turn(1000 * MS)));
	assert_null(find(2, "missed"));
	rig_end();
}

static void donor_stops(void **state)
{
	begin(3, 2, *(uint8_t *)*state);
	cycle_log(); /* so that the Raft engine needs a snapshot */
	damage(0, IN_VALUE);
	damage(1, IN_VALUE);
	start(2);
	assert_stops(install(3, 4, 0));
	assert_null(find(2, KEY));
	rig_stop(0);
	start(0);
	assert_holds_value(0);
	rig_end();
}

/* Otherwise the joiner would report a conflict that a restart resolves. */
static void joiner_stops(void **state)
{
	(void)state;
	begin(2, 2, ENGINE_HERMES);
	rig_stop(1);
	install(1, 0, 0);
	rig.node[1].config.join_delta = true;
	start(1);
	damage(1, IN_VALUE);
	assert_stops(install(1, 2, 0));
	rig_end();
}

/* The donor's other value has a valid checksum. The joiner's sweep once removed the key. */
static void joiner_keeps_a_conflicting_copy(void **state)
{
	struct replica_status status;

	(void)state;
	begin(2, 2, ENGINE_HERMES);
	rig_stop(1);
	install(1, 0, 0);
	damage(0, IN_VALUE);
	store_seal(worker_store(rig.node[0].worker), find(0, KEY));
	rig.node[1].config.join_delta = true;
	start(1);
	install(1, 2, 0);
	status = replica_status(worker_replica(rig.node[1].worker, 0));
	assert_true(status.joined);
	assert_int_equal(status.suspects, 0x3);
	assert_holds_value(1);
	install(3, 0, 0);
	put(KEY, "repaired");
	expect_get(1, open_session(1, 2, 1), KEY, "repaired");
	rig_end();
}

/* After a restart every key is Invalid, so the first read replays it. */
static void replay_stops(void **state)
{
	(void)state;
	begin(2, 2, ENGINE_HERMES);
	for (uint8_t n = 0; n < 2; n++) {
		rig_stop(n);
		start(n);
	}
	install(3, 0, 3);
	damage(0, IN_VERSION);
	session = open_session(0, 2, 1);
	assert_stops(expect_get(0, session, KEY, VALUE));
	assert_int_equal(find(1, KEY)->version, STEP_BLIND);
	rig_end();
}

/* A timer resends the write, so no request checks the entry first. */
static void retransmission_stops(void **state)
{
	struct wire_message update = message(WIRE_PUT, 100, KEY, "2000");

	(void)state;
	begin(2, 2, ENGINE_HERMES);
	rig_stop(1);
	ask(0, session, &update, 1);
	rig_turn(MS);
	assert_int_not_equal(find(0, KEY)->state, HERMES_VALID);
	damage(0, IN_VALUE);
	assert_stops(rig_turn(100 * MS));
	rig_end();
}

static void tombstone_collection_stops(void **state)
{
	struct wire_message m = message(WIRE_DEL, 100, "other", "");

	(void)state;
	begin(1, 1, ENGINE_HERMES);
	put("other", VALUE);
	rig.replies = 0;
	ask(0, session, &m, 1);
	while (rig.replies == 0)
		rig_turn(RIG_TURN_NS);
	find(0, "other")->blob[0] ^= 1;
	assert_stops(rig_turn(10000 * MS));
	assert_restart_repairs_single_node();
}

/* A damaged expiry time must not delete the key on every node. Returns once the TTL has passed. */
static void expire_damaged_key(bool is_read)
{
	uint8_t edit[EDIT_HEAD_BYTES];
	struct wire_message m = message(WIRE_EDIT, 100, KEY, "");

	begin(1, 1, ENGINE_HERMES);
	edit_encode(edit, &(struct edit) { .guard = EDIT_IF_ANY,
					   .change = EDIT_NONE,
					   .timing = EDIT_IN,
					   .deadline.due_ms = 500 });
	m.value = edit;
	m.value_bytes = sizeof(edit);
	expect_status(0, session, &m, STATUS_OK);
	damage(0, IN_WRITER);
	if (is_read) /* hide the key from the sweep */
		schedule_remove(store_schedule(worker_store(rig.node[0].worker)), 0);
	rig_turn(1000 * MS);
}

static void expiry_by_the_sweep_stops(void **state)
{
	(void)state;
	assert_stops(expire_damaged_key(false));
	rig_end();
}

static void expiry_by_a_read_stops(void **state)
{
	(void)state;
	expire_damaged_key(true);
	assert_stops(expect_get(0, session, KEY, NULL));
	rig_end();
}

int main(void)
{
	static uint8_t hermes = ENGINE_HERMES, raft = ENGINE_RAFT;
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_prestate(checksum_covers_every_field, &hermes),
		cmocka_unit_test_prestate(checksum_covers_every_field, &raft),
		cmocka_unit_test_prestate(compaction_stops, &hermes),
		cmocka_unit_test_prestate(compaction_stops, &raft),
		cmocka_unit_test_prestate(increment_stops, &hermes),
		cmocka_unit_test_prestate(increment_stops, &raft),
		cmocka_unit_test_prestate(read_stops, &hermes),
		cmocka_unit_test_prestate(read_stops, &raft),
		cmocka_unit_test_prestate(multi_get_stops, &hermes),
		cmocka_unit_test_prestate(multi_get_stops, &raft),
		cmocka_unit_test_prestate(scan_stops, &hermes),
		cmocka_unit_test_prestate(scan_stops, &raft),
		cmocka_unit_test_prestate(count_checks_only_the_key, &hermes),
		cmocka_unit_test_prestate(count_checks_only_the_key, &raft),
		cmocka_unit_test(overwrite_stops),
		cmocka_unit_test(waiting_read_stops),
		cmocka_unit_test(catch_up_from_the_raft_log_stops),
		cmocka_unit_test_prestate(donor_stops, &hermes),
		cmocka_unit_test_prestate(donor_stops, &raft),
		cmocka_unit_test(joiner_stops),
		cmocka_unit_test(joiner_keeps_a_conflicting_copy),
		cmocka_unit_test(replay_stops),
		cmocka_unit_test(retransmission_stops),
		cmocka_unit_test(tombstone_collection_stops),
		cmocka_unit_test(expiry_by_the_sweep_stops),
		cmocka_unit_test(expiry_by_a_read_stops),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

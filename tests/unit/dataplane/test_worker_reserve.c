/* SPDX-License-Identifier: Apache-2.0 */
/* The updates that a full cluster accepts, with both engines and at every node. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "dataplane/worker_priv.h"
#include "replication/core/space/hosted_space.h"
#include "replication/core/txn/lock.h"
#include "tests/unit/dataplane/worker_client.h"

#define VALUE "a value of 24 characters"

static uint64_t session[RIG_NODES], last_id;
static struct space_share shared[RIG_NODES];

static uint64_t wall_ms(void *now_ns)
{
	return 1800000000000 + *(uint64_t *)now_ns / 1000000;
}

/* With a value, replace it and keep the TTL. Without one, set a TTL. */
static struct wire_message edit(uint8_t *buf, const char *key, uint8_t guard, const char *value)
{
	struct wire_message m = message(WIRE_EDIT, ++last_id, key, value ? value : "");

	edit_encode(buf, &(struct edit) { .guard = guard,
					  .change = value ? EDIT_PUT : EDIT_NONE,
					  .timing = value ? EDIT_KEEP : EDIT_IN,
					  .deadline.due_ms = value ? 0 : 3600000 });
	memcpy(buf + EDIT_HEAD_BYTES, m.value, m.value_bytes);
	m.value = buf;
	m.value_bytes += EDIT_HEAD_BYTES;
	return m;
}

static enum status update(uint8_t n, const char *key, uint8_t guard, const char *value)
{
	uint8_t buf[128];
	struct wire_message m = edit(buf, key, guard, value);

	rig.replies = 0;
	ask(n, session[n], &m, 1);
	for (uint32_t i = 0; rig.replies == 0; i++) {
		assert_true(i < 10000);
		rig_turn(100000);
	}
	return rig.reply[0].status;
}

/* Only node 2 runs out of memory, so the other nodes depend on what it announces. */
static void fill(uint8_t engine)
{
	rig_engine = engine;
	rig_make(RIG_NODES, 1);
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		rig.node[n].config.store.keys_max = 8192;
		rig.node[n].config.store.blob_bytes = n == 2 ? 256 << 10 : 1 << 20;
		rig.node[n].config.space = &shared[n];
		rig.node[n].config.space_low_permille = 400;
		rig.node[n].config.wall_ms = wall_ms;
		rig_start(n);
	}
	rig_serve();
	rig_turn(100000000);
	last_id = 0;
	for (uint8_t n = 0; n < RIG_NODES; n++)
		session[n] = open_session(n, 1u + n, 1);
	for (uint32_t i = 0; rig.node[2].stats.space == SPACE_OK; i++) {
		char key[16];

		assert_true(i < 8192);
		snprintf(key, sizeof(key), "key%u", i);
		update(2, key, EDIT_IF_ANY, VALUE);
	}
	rig_turn(100000000);
}

static void full_store_stays_manageable(uint8_t engine)
{
	char key[16];
	uint32_t i = 0;

	fill(engine);
	assert_int_equal(shared[0].headroom, 0);
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		snprintf(key, sizeof(key), "key%u", n);
		assert_int_equal(update(n, "new", EDIT_IF_ABSENT, "x"), STATUS_NO_SPACE);
		assert_int_equal(update(n, key, EDIT_IF_PRESENT, VALUE "+"), STATUS_NO_SPACE);
		assert_int_equal(update(n, key, EDIT_IF_ANY, NULL), STATUS_OK);
		assert_int_equal(update(n, key, EDIT_IF_PRESENT, "shorter"), STATUS_OK);
		assert_int_equal(update(n, "absent", EDIT_IF_ANY, NULL), STATUS_NOT_FOUND);
		assert_int_equal(update(n, "absent", EDIT_IF_PRESENT, "x"), STATUS_CONFLICT);
	}
	/* New TTLs may use only a part of the reserve. */
	do
		snprintf(key, sizeof(key), "key%u", i++);
	while (update(0, key, EDIT_IF_PRESENT, NULL) == STATUS_OK);
	assert_true(i > 100);
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		assert_int_equal(update(n, key, EDIT_IF_PRESENT, NULL), STATUS_NO_SPACE);
		assert_int_equal(update(n, "key0", EDIT_IF_PRESENT, NULL), STATUS_OK);
		assert_int_equal(update(n, ".redis/users", n ? EDIT_IF_PRESENT : EDIT_IF_ABSENT,
					n ? VALUE : "x"),
				 STATUS_OK);
		assert_int_equal(rig.node[n].stats.state, DATAPLANE_SERVING);
	}
	rig_end();
}

/* Sends a step of transaction 8 for the key, or for its record if `key` is NULL. */
static enum status step(const char *key, struct edit edit, uint16_t value_bytes)
{
	uint8_t record[LOCK_RECORD_KEY_BYTES], buf[EDIT_VALUE_BYTES_MAX] = { 0 };
	struct wire_message m = message(edit_shrinks(&edit) ? WIRE_EDIT_DEL : WIRE_EDIT, ++last_id,
					key ? key : "", "");

	if (!key) {
		lock_record_key(record, 8, LOCK_RECORD_MAIN);
		m.key = record;
		m.key_bytes = sizeof(record);
	}
	edit.number = 8;
	edit_encode(buf, &edit);
	m.value = buf;
	m.value_bytes = (uint16_t)(EDIT_HEAD_BYTES + value_bytes);
	return call(0, session[0], &m)->status;
}

static const struct edit lock = { .change = EDIT_LOCK_WRITE, .timing = EDIT_CLEAR };

/* With `space`, each node is the first of two workers. */
static void start(uint8_t engine, struct space_share (*space)[2], uint16_t mtu)
{
	static struct view_board board[RIG_NODES];

	rig_engine = engine;
	rig_make(RIG_NODES, 1);
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		rig.node[n].config.wall_ms = wall_ms;
		rig.node[n].config.space = space ? space[n] : NULL;
		rig.node[n].config.worker_count = space ? 2 : 1;
		view_board_init(&board[n]);
		rig.node[n].config.board = space ? &board[n] : NULL;
		rig.node[n].net.link.mtu = mtu;
		rig_start(n);
	}
	rig_serve();
	rig_turn(100000000);
	last_id = 0;
	session[0] = open_session(0, 1, 1);
}

static void small_commit_needs_space_at_every_worker(void **state)
{
	const struct edit commit = { .guard = EDIT_IF_PENDING, .change = EDIT_RECORD };
	const struct edit release = { .guard = EDIT_IF_HOLDER, .change = EDIT_RELEASE };

	(void)state;
	for (uint8_t engine = ENGINE_HERMES; engine <= ENGINE_RAFT; engine++) {
		struct space_share space[RIG_NODES][2] = { 0 };

		start(engine, space, 1500);
		assert_int_equal(step(NULL, lock, 0), STATUS_OK);
		assert_int_equal(step(NULL, commit, 800), STATUS_NO_SPACE);
		space[0][1].headroom = 1 << 20;
		assert_int_equal(step(NULL, commit, 800), STATUS_OK);
		rig_turn(20000000);
		assert_in_range(space[2][0].record_bytes, 780, 820);
		assert_int_equal(step(NULL, release, 0), STATUS_OK);
		rig_turn(20000000);
		assert_int_equal(space[2][0].record_bytes, 0);
		rig_end();
	}
}

static void promises_limit_other_updates(void **state)
{
	struct space_share space[RIG_NODES][2] = { 0 };
	struct shards *s;

	(void)state;
	start(ENGINE_HERMES, space, 1500);
	s = &rig.node[0].worker->shards;
	space[0][1].record_bytes = 1000;
	admission_refresh(s);
	/* The other worker is full, but a plain value does not go there. */
	assert_int_equal(commit_space_admit_value(s, 10000), STATUS_OK);
	s->upload_bytes = 10000;
	assert_false(commit_space_defers_upload(s, 10000));
	space[0][1].yield_end_ns = UINT64_MAX;
	assert_true(commit_space_defers_upload(s, 10000));
	s->upload_bytes = 0;
	assert_false(commit_space_defers_upload(s, 10000));
	rig_end();
}

static void long_key_is_unlocked_with_ttl_at_small_mtu(void **state)
{
	const struct edit touch = { .guard = EDIT_IF_HOLDER,
				    .change = EDIT_NONE,
				    .timing = EDIT_IN,
				    .deadline.due_ms = 3600000 };
	char key[KEY_BYTES_MAX + 1] = "";

	(void)state;
	memset(key, 'k', KEY_BYTES_MAX);
	for (uint8_t engine = ENGINE_HERMES; engine <= ENGINE_RAFT; engine++) {
		start(engine, NULL, 1400);
		assert_int_equal(step(key, (struct edit) { .change = EDIT_PUT }, 810),
				 STATUS_TOO_LARGE);
		assert_int_equal(update(0, key, EDIT_IF_ANY, VALUE), STATUS_OK);
		assert_int_equal(step(key, lock, 0), STATUS_OK);
		assert_int_equal(step(key, touch, 0), STATUS_OK);
		assert_false(entry_is_locked(find(0, key)));
		rig_end();
	}
}

/* ---- hosted databases ------------------------------------------------------------------------ */

#define HOSTED_KEY ".redis/log/hosted.jobs/"

/* The limits of node 2, which is the smallest, and a reservation that holds `writes` values. */
struct hosted_case {
	uint32_t keys_max, blob_bytes;
	uint16_t value_bytes;
	uint32_t reserved_keys, reserved_bytes, writes;
};

static enum status request(uint8_t n, enum wire_type type, const char *key, const uint8_t *value,
			   uint16_t value_bytes)
{
	struct wire_message m = message(type, ++last_id, key, "");

	m.value = value;
	m.value_bytes = value_bytes;
	rig.replies = 0;
	ask(n, session[n], &m, 1);
	for (uint32_t i = 0; rig.replies == 0; i++) {
		assert_true(i < 10000);
		rig_turn(100000);
	}
	return rig.reply[0].status;
}

/* Writes or deletes the keys from `first` on until one is refused, and returns their number. */
static uint32_t write_keys(const char *prefix, uint32_t first, uint32_t max, uint16_t value_bytes)
{
	static const uint8_t value[VALUE_BYTES_MAX];
	enum status status = STATUS_OK;
	uint32_t count = 0;

	for (; count < max && status == STATUS_OK; count += status == STATUS_OK) {
		char key[64];

		snprintf(key, sizeof(key), "%s%u", prefix, first + count);
		status = request((uint8_t)(count % RIG_NODES), value_bytes ? WIRE_PUT : WIRE_DEL,
				 key, value, value_bytes);
	}
	assert_true(status == STATUS_OK || status == STATUS_NO_SPACE);
	rig_turn(10000000);
	return count;
}

static void start_hosted(uint8_t engine, const struct hosted_case *c)
{
	uint8_t catalog[HOSTED_RECORD_BYTES] = { 0 };

	rig_engine = engine;
	rig_make(RIG_NODES, 1);
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		rig.node[n].config.store.keys_max = n == 2 ? c->keys_max : 2 * c->keys_max;
		rig.node[n].config.store.blob_bytes = n == 2 ? c->blob_bytes : 2 * c->blob_bytes;
		rig_start(n);
	}
	rig_serve();
	rig_turn(20000000);
	last_id = 0;
	for (uint8_t n = 0; n < RIG_NODES; n++)
		session[n] = open_session(n, 1u + n, 1);
	store_u64(catalog, c->reserved_bytes);
	store_u64(catalog + 8, c->reserved_keys);
	assert_int_equal(request(0, WIRE_PUT, HOSTED_CATALOG_KEY, catalog, sizeof(catalog)),
			 STATUS_OK);
	rig_turn(10000000);
}

static void hosted_space_is_kept(uint8_t engine, const struct hosted_case *c)
{
	uint32_t half = c->writes / 2, others, beyond;

	start_hosted(engine, c);
	assert_int_equal(write_keys(HOSTED_KEY, 0, half, c->value_bytes), half);
	others = write_keys("key", 0, 100000, c->value_bytes);
	assert_in_range(others, 1, 99999);
	assert_int_equal(write_keys(".redis/log/other/", 0, 1, c->value_bytes), 0);

	/* What the database frees stays its own, and what it uses is not held a second time. */
	assert_int_equal(write_keys(HOSTED_KEY, 0, half, 0), half);
	assert_in_range(write_keys("key", others, 100000, c->value_bytes), 0, half / 3);
	assert_int_equal(write_keys(HOSTED_KEY, 0, c->writes, c->value_bytes), c->writes);

	/* A database that exceeds its budget is refused before any node runs out of space. */
	beyond = write_keys(HOSTED_KEY, c->writes, 100000, c->value_bytes);
	assert_in_range(beyond, 0, 99999);
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		/* Nodes 0 and 1 have space, so they refuse on behalf of node 2. */
		assert_int_equal(request(n, WIRE_PUT, HOSTED_KEY "last", (const uint8_t *)"x", 1),
				 STATUS_NO_SPACE);
		assert_int_equal(rig.node[n].stats.state, DATAPLANE_SERVING);
	}

	assert_int_equal(write_keys(HOSTED_KEY, 0, c->writes + beyond, 0), c->writes + beyond);
	assert_int_equal(request(1, WIRE_DEL, HOSTED_CATALOG_KEY, (const uint8_t *)"", 0),
			 STATUS_OK);
	rig_turn(10000000);
	assert_int_equal(write_keys("more", 0, half / 2, c->value_bytes), half / 2);
	rig_end();
}

static void hosted_databases_keep_their_space(void **state)
{
	static const struct hosted_case cases[] = {
		{ 400, 1 << 20, 10, 150, 20000, 140 },	       /* keys run out */
		{ 8192, 512 << 10, 800, 400, 250000, 200 },    /* memory runs out */
		{ 16384, 16 << 20, 800, 2000, 1200000, 1200 }, /* the log runs out */
	};

	(void)state;
	for (uint8_t engine = ENGINE_HERMES; engine <= ENGINE_RAFT; engine++)
		for (size_t i = 0; i < ARRAY_LEN(cases); i++)
			hosted_space_is_kept(engine, &cases[i]);
}

static void with_hermes(void **state)
{
	(void)state;
	full_store_stays_manageable(ENGINE_HERMES);
}

static void with_raft(void **state)
{
	(void)state;
	full_store_stays_manageable(ENGINE_RAFT);
}

static enum status put_large(uint32_t number)
{
	char key[16], value[801] = "";
	struct wire_message m;

	snprintf(key, sizeof(key), "key%u", number);
	memset(value, 'v', sizeof(value) - 1);
	m = message(WIRE_PUT, ++last_id, key, value);
	return call(0, session[0], &m)->status;
}

/*
 * No effects record covers these entries, so they are applied after the start. The store is then
 * smaller and normally holds 40 of the values, so the others fit only under the rules of recovery.
 */
static void raft_log_tail_is_applied_as_in_recovery(void **state)
{
	const uint32_t keys = 43;

	(void)state;
	rig_engine = ENGINE_RAFT;
	rig_make(1, 1);
	rig.node[0].config.store.blob_bytes = 1 << 20;
	rig_start(0);
	rig_serve();
	rig_turn(100000000);
	last_id = 0;
	session[0] = open_session(0, 1, 1);
	for (uint32_t i = 0; i < keys; i++)
		assert_int_equal(put_large(i), STATUS_OK);
	rig_stop(0);
	rig.node[0].config.store.blob_bytes = 32 << 10;
	rig_start(0);
	assert_true(store_usage(rig.node[0].worker->log.store).keys < keys);
	rig_serve();
	rig_turn(500000000);
	assert_int_equal(store_usage(rig.node[0].worker->log.store).keys, keys);
	session[0] = open_session(0, 2, last_id + 1);
	assert_int_equal(put_large(keys), STATUS_NO_SPACE);
	rig_end();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(raft_log_tail_is_applied_as_in_recovery),
		cmocka_unit_test(with_hermes),
		cmocka_unit_test(with_raft),
		cmocka_unit_test(hosted_databases_keep_their_space),
		cmocka_unit_test(small_commit_needs_space_at_every_worker),
		cmocka_unit_test(promises_limit_other_updates),
		cmocka_unit_test(long_key_is_unlocked_with_ttl_at_small_mtu),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

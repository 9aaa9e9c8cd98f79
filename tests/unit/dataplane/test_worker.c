/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_worker.c: workers on simulated disks, their netdevs joined by memory, under one virtual
 * clock: what a log brings back, a shadow that begins anew, deletes that are forgotten, and answers
 * to reads that outlived their lease.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "replication/core/slot.h"
#include "tests/unit/dataplane/worker_client.h"

/* ---- views ----------------------------------------------------------------------------------- */

static struct view view_of(uint32_t epoch, uint8_t members, uint8_t shadows, uint8_t recovered)
{
	struct view v = {
		.epoch = epoch, .members = members, .shadows = shadows, .recovered = recovered
	};

	for (uint8_t n = 0; n < rig.count; n++) {
		v.incarnation[n] = rig.node[n].sb.incarnation;
		v.since[n] = 1;
	}
	return v;
}

/* ---- recovery -------------------------------------------------------------------------------- */

/* write_log: a first life of node 0 that wrote exactly these records. */
static void write_log(const struct record *records, uint32_t count)
{
	struct node *node = &rig.node[0];
	struct wal_config config = node->config.wal;
	void *mem = aligned_alloc(BLOCK_BYTES, round_up(wal_size(&config), BLOCK_BYTES));
	struct record r;
	uint64_t offset;
	struct wal *w;

	assert_int_equal(superblock_read(node->disk, rig_scratch, &node->sb), 0);
	assert_int_equal(superblock_advance(node->disk, rig_scratch, &node->sb, 0), 0);
	w = wal_init(mem, &config, node->disk, &node->sb);
	assert_int_equal(wal_recover_next(w, &r, &offset), 0);
	wal_begin(w, 1);
	for (uint32_t i = 0; i < count; i++)
		wal_append(w, &records[i]);
	while (wal_poll(w) < count) {
		assert_int_equal(wal_submit(w, rig.now_ns), 0);
		rig.now_ns += 1000000;
		sim_disk_advance(node->disk, rig.now_ns);
	}
	free(mem);
}

static struct record update(uint16_t shard, const char *key, const char *value, uint64_t version)
{
	return (struct record) { .key = (const uint8_t *)key,
				 .value = (const uint8_t *)value,
				 .ts = { version, writer_make(0, 1) },
				 .base = version > 2 ? writer_make(0, 1) : 0,
				 .epoch = 1,
				 .key_bytes = (uint16_t)strlen(key),
				 .value_bytes = (uint16_t)strlen(value),
				 .shard = shard };
}

static struct record other(enum record_kind kind, uint16_t shard, const char *key, uint64_t version)
{
	struct record r = update(shard, key, "", version);

	r.kind = (uint8_t)kind;
	r.base = 0;
	r.flags = kind == RECORD_FORGET ? ENTRY_TOMBSTONE : 0;
	if (version == 0)
		r.ts.writer = 0;
	return r;
}

/* Of 4 shards, "a" and "e" are in one, "b" in another (docs: CRC16 of the key). */
static void reset_voids_what_came_before(void **state)
{
	const uint16_t one = slot_shard_of_key((const uint8_t *)"a", 1, 4);
	const uint16_t two = slot_shard_of_key((const uint8_t *)"b", 1, 4);
	struct record log[] = {
		update(one, "a", "old", 2),
		update(two, "b", "kept", 2),
		other(RECORD_RESET, one, "", 0),
		update(one, "e{a}", "new", 4),
	};

	(void)state;
	assert_int_not_equal(one, two);
	rig_make(1, 4);
	write_log(log, ARRAY_LEN(log));
	rig_start(0);
	assert_null(find(0, "a"));
	assert_non_null(find(0, "b"));
	assert_memory_equal(entry_value(find(0, "e{a}")), "new", 3);
	assert_int_equal(find(0, "e{a}")->base, writer_make(0, 1));
	assert_int_equal(store_usage(worker_store(rig.node[0].worker)).keys, 2);
	assert_int_equal(rig.node[0].stats.recovered_records, 4);
	rig_end();
}

/* H21: the log does not say whether all others had an update, so it is not read before they do. */
static void what_a_start_finds_is_not_valid(void **state)
{
	struct record record = update(0, "k", "perhaps", 2);

	(void)state;
	rig_make(1, 1);
	write_log(&record, 1);
	rig_start(0);
	assert_int_equal(find(0, "k")->state, HERMES_INVALID);
	rig_end();
}

/* What a join has found to be void stays so, and nothing is known of clients before it. */
static void what_was_void_stays_so(void **state)
{
	struct record before = update(0, "k", "void", 10), after = update(0, "k", "true", 8);
	struct record log[] = {
		before,
		update(0, "j", "kept", 4),
		update(0, "l", "void", 6),
		other(RECORD_RESET, 0, "", RECORD_RESET_CLIENTS),
		other(RECORD_FORGET, 0, "k", 10),
		after,
		other(RECORD_FORGET, 0, "l", 6),
	};
	struct wire_message put = message(WIRE_PUT, 9, "k", "again");
	uint64_t session;

	(void)state;
	rig_make(1, 1);
	log[0].request_id = (struct request_id) { 700, 9 };
	log[3].ts.writer = 0;
	log[4].flags = log[6].flags = 0;
	write_log(log, ARRAY_LEN(log));
	rig_start(0);
	rig_serve();
	session = open_session(0, 700, 10);
	assert_int_equal(call(0, session, &put)->status, STATUS_EVICTED);
	expect_get(0, session, "k", "true");
	assert_true(rig.reply[0].ts.version == 8);
	expect_get(0, session, "j", "kept");
	expect_get(0, session, "l", NULL);
	put = message(WIRE_PUT, 11, "l", "now");
	expect_status(0, session, &put, STATUS_OK);
	assert_true(rig.reply[0].ts.version == 2); /* what never was leaves no floor */
	rig_end();
}

/*
 * S-ONCE over a restart: what took effect is answered, what was acknowledged as stale is UNKNOWN;
 * neither is done again.
 */
static void requests_are_remembered(void **state)
{
	struct record seen = update(0, "k", "second", 6);
	struct record note = other(RECORD_NOTE, 0, "k", 4);
	struct record floor_note = other(RECORD_NOTE, 0, "", 40);
	struct record log[3];
	struct wire_message put = message(WIRE_PUT, 5, "k", "again");
	uint64_t session;

	(void)state;
	rig_make(1, 1);
	seen.request_id = (struct request_id) { 700, 9 };
	note.request_id = (struct request_id) { 800, 5 };
	floor_note.ts.writer = 0;
	log[0] = seen;
	log[1] = note;
	log[2] = floor_note;
	write_log(log, 3);
	rig_start(0);
	rig_serve();
	session = open_session(0, 800, 1);
	assert_int_equal(call(0, session, &put)->status, STATUS_UNKNOWN);
	expect_get(0, session, "k", "second");
	session = open_session(0, 700, 1);
	put.id = 9;
	assert_int_equal(call(0, session, &put)->status, STATUS_OK);
	assert_true(rig.reply[0].ts.version == 6);
	expect_get(0, session, "k", "second");
	put.id = 10;
	expect_status(0, session, &put, STATUS_OK);
	expect_get(0, session, "k", "again");
	expect_get(0, session, "never", NULL);
	assert_true(rig.reply[0].ts.version == 0); /* absent; the floor may be another key's */
	put = message(WIRE_PUT, 11, "never", "now");
	expect_status(0, session, &put, STATUS_OK);
	assert_true(rig.reply[0].ts.version == 42);
	rig_end();
}

static void deletes_stay_forgotten(void **state)
{
	struct record gone = update(0, "gone", "", 8), back = update(0, "back", "", 6);
	struct record log[6];
	struct wire_message put = message(WIRE_PUT, 1, "gone", "new");
	uint64_t session;

	(void)state;
	gone.flags = back.flags = ENTRY_TOMBSTONE;
	rig_make(1, 1);
	log[0] = update(0, "gone", "x", 6);
	log[1] = gone;
	log[2] = other(RECORD_FORGET, 0, "gone", 8);
	log[3] = back;
	log[4] = update(0, "back", "y", 10);
	log[5] = other(RECORD_FORGET, 0, "back", 6); /* not its newest: nothing is forgotten */
	write_log(log, 6);
	rig_start(0);
	assert_null(find(0, "gone"));
	assert_non_null(find(0, "back"));
	rig_serve();
	session = open_session(0, 1, 1);
	expect_get(0, session, "back", "y");
	expect_get(0, session, "gone", NULL);
	assert_true(rig.reply[0].ts.version == 0);
	expect_status(0, session, &put, STATUS_OK);
	assert_true(rig.reply[0].ts.version > 8);
	rig_end();
}

/* Compare on value: the room a key gets is that of the larger value, not that of both. */
static void compare_on_value_has_room(void **state)
{
	char both[801], half[401];
	struct wire_message m = message(WIRE_PUT, 1, "k", "1");
	uint64_t session;

	(void)state;
	rig_make(1, 1);
	rig_start(0);
	rig_serve();
	session = open_session(0, 1, 1);
	expect_status(0, session, &m, STATUS_OK);
	memset(half, 'x', sizeof(half));
	half[400] = 0;
	snprintf(both, sizeof(both), "1%s", half);
	m = message(WIRE_CASV, 2, "k", both);
	m.ts.version = 1;
	expect_status(0, session, &m, STATUS_OK);
	expect_get(0, session, "k", half);
	memset(both, 'y', 800);
	memcpy(both, half, 400);
	both[800] = 0;
	m = message(WIRE_CASV, 3, "k", both);
	m.ts.version = 400;
	expect_status(0, session, &m, STATUS_OK);
	expect_get(0, session, "k", both + 400);
	assert_in_range(find(0, "k")->blob_capacity, 401, 500);
	rig_end();
}

/* ---- leases ---------------------------------------------------------------------------------- */

static uint64_t one_member_with_keys(void)
{
	struct wire_message put;
	uint64_t session;
	char value[VALUE_BYTES_MAX + 1];

	rig_make(1, 1);
	rig_start(0);
	rig_serve();
	session = open_session(0, 1, 1);
	memset(value, 'v', sizeof(value));
	value[VALUE_BYTES_MAX] = 0;
	put = message(WIRE_PUT, 1, "large", value);
	expect_status(0, session, &put, STATUS_OK);
	put = message(WIRE_PUT, 2, "small", "s");
	expect_status(0, session, &put, STATUS_OK);
	return session;
}

/* H-READ-VALID: the clock of after the burst decides, and only about reads. */
static void reads_need_the_lease_at_the_end(void **state)
{
	uint64_t session = one_member_with_keys();
	struct worker *w = rig.node[0].worker;
	struct wire_message put = message(WIRE_PUT, 3, "small", "t");
	struct wire_message get[2] = { message(WIRE_GET, 50, "small", ""),
				       message(WIRE_GET, 51, "large", "") };

	(void)state;
	for (uint32_t stopped = 0; stopped < 2; stopped++) {
		uint64_t lease_ns = rig.now_ns + 50000000;

		assert_true(worker_set_lease(w, 1, lease_ns, rig.now_ns));
		/* The put is on its way to the disk; its answer and the reads' share a frame. */
		put.id = 3u + stopped;
		put.value = (const uint8_t *)(stopped ? "u" : "t");
		ask(0, session, &put, 1);
		rig_turn(RIG_TURN_NS);
		sim_disk_advance(rig.node[0].disk, rig.now_ns + 10000000);
		rig.now_ns += 10000000;
		rig.replies = rig.reply_frames = 0;
		ask(0, session, get, 2);
		rig.ahead_ns = stopped ? lease_ns - rig.now_ns : lease_ns - rig.now_ns - 1;
		worker_poll(w, rig.now_ns);
		rig.ahead_ns = 0;
		assert_int_equal(rig.replies, 3);
		assert_true(rig.reply[0].id == put.id && rig.reply[0].status == STATUS_OK);
		assert_true(rig.reply[0].ts.version != 0);
		for (uint32_t i = 1; i < 3; i++) {
			assert_true(rig.reply[i].id == 49 + i);
			assert_int_equal(rig.reply[i].status,
					 stopped ? STATUS_NOT_SERVING : STATUS_OK);
			assert_true((rig.reply[i].ts.version == 0) == (stopped == 1));
		}
		assert_int_equal(rig.reply[1].value_bytes, stopped ? 0 : 1);
		assert_int_equal(rig.reply[2].value_bytes, stopped ? 0 : VALUE_BYTES_MAX);
	}
	rig_end();
}

/* Frames that are full, and bursts that are, leave early: they are checked, too. */
static void early_frames_need_the_lease_too(void **state)
{
	uint64_t session = one_member_with_keys();
	struct worker *w = rig.node[0].worker;
	struct wire_message get[30];
	uint64_t lease_ns = rig.now_ns + 1000000;

	(void)state;
	assert_true(worker_set_lease(w, 1, lease_ns, rig.now_ns));
	for (uint32_t i = 0; i < ARRAY_LEN(get); i++)
		get[i] = message(WIRE_GET, 100 + i, "large", "");
	rig.replies = rig.reply_frames = 0;
	for (uint32_t i = 0; i < 4; i++)
		ask(0, session, get, ARRAY_LEN(get));
	rig.ahead_ns = lease_ns - rig.now_ns;
	worker_poll(w, rig.now_ns);
	rig.ahead_ns = 0;
	assert_int_equal(rig.replies, 4 * ARRAY_LEN(get));
	assert_true(rig.reply_frames > NETDEV_BURST);
	for (uint32_t i = 0; i < rig.replies; i++) {
		assert_int_equal(rig.reply[i].status, STATUS_NOT_SERVING);
		assert_int_equal(rig.reply[i].value_bytes, 0);
	}
	rig_turn(1000000);
	assert_int_equal(rig.node[0].stats.reads_voided, 4 * ARRAY_LEN(get));
	rig_end();
}

/* Sends a frame for another node ID to node 0. */
static void ask_as_if_node_1(uint64_t session, const struct wire_message *m)
{
	struct netdev *net = &rig.node[0].net;

	ask(0, session, m, 1);
	struct netdev_buf *buf = &net->queue[(net->tail - 1) % RIG_FRAMES_MAX];
	uint8_t *payload = buf->data + FRAME_HEADERS_BYTES;

	payload[29] = 1;
	wire_seal(payload, buf->bytes - FRAME_HEADERS_BYTES);
	rig.replies = 0;
	rig_turn(5000000);
	assert_int_equal(rig.replies, 0);
}

/* A client whose OPEN is answered late repeats it for every node ID. That is no routing error. */
static void node_discovery_counts_as_no_drop(void **state)
{
	uint64_t session = one_member_with_keys();
	const uint8_t value[WIRE_OPEN_BYTES] = { 1, [WIRE_OPEN_RELEASE] = RELEASE_FLOOR };
	const struct wire_message open = {
		.type = WIRE_OPEN, .id = 2, .value = value, .value_bytes = sizeof(value)
	};
	const struct wire_message get = message(WIRE_GET, 100, "large", "");

	(void)state;
	ask_as_if_node_1(0, &open);
	assert_int_equal(rig.node[0].stats.drop_shard, 0);
	ask_as_if_node_1(session, &get);
	assert_int_equal(rig.node[0].stats.drop_shard, 1);
	rig_end();
}

/* Switches, and routers, learn a port's place from that: at the start, and when it returns. */
static void a_port_says_where_it_is(void **state)
{
	struct netdev *net = &rig.node[0].net;
	uint32_t before;

	(void)state;
	rig_make(3, 1);
	rig_start(0);
	rig_turn(500000000u);
	before = net->announced;
	assert_true(before > 0);
	net->link.up = false;
	rig_turn(10000000u);
	net->link.up = true;
	rig_turn(500000000u);
	assert_true(net->announced > before);
	rig_end();
}

/* ---- joining --------------------------------------------------------------------------------- */

/*
 * Node 2 is away while a key is deleted and the delete forgotten. Its disk still has the key. It
 * comes back as a shadow: what it had is void, now and after one more restart.
 */
static void a_shadow_begins_anew(void **state)
{
	struct wire_message m;
	uint64_t session;
	struct view v;
	char key[16];

	(void)state;
	rig_make(3, 1);
	for (uint8_t n = 0; n < 3; n++)
		rig_start(n);
	rig_serve();
	session = open_session(0, 1, 1);
	for (uint32_t i = 0; i < 40; i++) {
		snprintf(key, sizeof(key), "key%u", i);
		m = message(WIRE_PUT, 1 + i, key, "first");
		expect_status(0, session, &m, STATUS_OK);
	}
	assert_non_null(find(2, "key7"));
	rig_stop(2);
	v = view_of(2, 3, 0, 0);
	rig_install(&v);
	m = message(WIRE_DEL, 50, "key7", "");
	expect_status(0, session, &m, STATUS_OK);
	m = message(WIRE_PUT, 51, "key8", "second");
	expect_status(0, session, &m, STATUS_OK);
	v = view_of(3, 3, 0, 0);
	rig_install(&v);
	assert_null(find(0, "key7")); /* collected: it was Valid in an earlier view */
	assert_null(find(1, "key7"));
	rig_start(2);
	assert_non_null(find(2, "key7"));
	assert_false(worker_joined(rig.node[2].worker));
	v = view_of(4, 3, 4, 0);
	v.since[2] = 4;
	rig_install(&v);
	rig_turn(50000000);
	assert_true(worker_joined(rig.node[2].worker));
	v = view_of(5, 7, 0, 0);
	v.since[2] = 4;
	rig_install(&v);
	session = open_session(2, 2, 1);
	expect_get(2, session, "key7", NULL);
	expect_get(2, session, "key8", "second");
	expect_get(2, session, "key9", "first");
	assert_int_equal(store_usage(worker_store(rig.node[2].worker)).keys, 39);
	rig_stop(2);
	rig_start(2);
	assert_null(find(2, "key7"));
	assert_memory_equal(entry_value(find(2, "key8")), "second", 6);
	assert_int_equal(store_usage(worker_store(rig.node[2].worker)).keys, 39);
	rig_end();
}

/* A view for a node whose disk failed: it promises nothing, and nothing breaks. */
static void a_failed_disk_takes_views(void **state)
{
	struct wire_message m = message(WIRE_PUT, 1, "k", "v");
	uint64_t session;
	struct view v;

	(void)state;
	rig_make(3, 1);
	for (uint8_t n = 0; n < 3; n++)
		rig_start(n);
	rig_serve();
	session = open_session(0, 1, 1);
	expect_status(0, session, &m, STATUS_OK);
	sim_disk_fail_write(rig.node[2].disk, 1, -5);
	m.id = 2;
	rig.replies = 0;
	ask(0, session, &m, 1);
	rig_turn(20000000);
	assert_int_equal(rig.node[2].stats.state, DATAPLANE_DISK_FAILED);
	assert_int_equal(rig.replies, 0);
	v = view_of(2, 3, 4, 0);
	v.since[2] = 2;
	rig_install(&v);
	rig_turn(20000000);
	assert_false(worker_joined(rig.node[2].worker));
	v = view_of(3, 3, 0, 0);
	rig_install(&v);
	rig_turn(20000000);
	assert_int_equal(rig.replies, 1);
	assert_int_equal(rig.reply[0].status, STATUS_OK);
	rig_end();
}

/* fill: so many keys, at node 0. */
static uint64_t fill(uint32_t keys)
{
	uint64_t session = open_session(0, 1, 1);
	char value[VALUE_BYTES_MAX], key[16];
	struct wire_message m;

	memset(value, 'v', sizeof(value));
	value[sizeof(value) - 1] = 0;
	for (uint32_t i = 0; i < keys; i++) {
		snprintf(key, sizeof(key), "key%u", i);
		m = message(WIRE_PUT, 1 + i, key, value);
		expect_status(0, session, &m, STATUS_OK);
	}
	return session;
}

/* join: nodes 0 and 1 hold so many keys; node 2 begins to copy them. Returns a session. */
static uint64_t join(uint32_t keys)
{
	uint64_t session;
	struct view v;

	for (uint8_t n = 0; n < 2; n++)
		rig_start(n);
	v = view_of(1, 3, 0, 3);
	rig_install(&v);
	session = fill(keys);
	rig_start(2);
	v = view_of(2, 3, 4, 0);
	v.since[2] = 2;
	rig_install(&v);
	rig_turn(200000000);
	return session;
}

/* gives_up: it says so, and is left out: updates of the others go on. */
static void gives_up(uint64_t session)
{
	struct wire_message m = message(WIRE_PUT, 1000, "key1", "goes on");
	struct view v = view_of(3, 3, 0, 0);

	assert_false(worker_joined(rig.node[2].worker));
	assert_int_equal(rig.node[2].stats.state, DATAPLANE_DISK_FAILED);
	rig_install(&v);
	rig_turn(20000000);
	expect_status(0, session, &m, STATUS_OK);
	rig_end();
}

static void a_joiner_without_room_gives_up(void **state)
{
	(void)state;
	rig_make(3, 1);
	for (uint8_t n = 0; n < 3; n++)
		rig.node[n].config.store.keys_max = 640;
	rig_format(2, 1, LOG_OFFSET + 6 * (256 << 10));
	gives_up(join(500));
}

static void a_joiner_with_a_small_store_gives_up(void **state)
{
	(void)state;
	rig_make(3, 1);
	rig.node[2].config.store.keys_max = 128;
	gives_up(join(180));
}

/* Where the members are short of room as well, it is no fault of the joiner's. */
static void a_full_cluster_is_joined(void **state)
{
	struct wire_message del = message(WIRE_DEL, 400, "key1", "");
	uint64_t session;

	(void)state;
	rig_make(3, 1);
	rig.node[2].config.store.keys_max = 236;
	session = join(232);
	assert_true(worker_joined(rig.node[2].worker));
	assert_int_equal(rig.node[2].stats.space, SPACE_LOW);
	expect_status(0, session, &del, STATUS_OK); /* the way out, for all of them */
	rig_end();
}

/*
 * A log takes many times its size, as long as what counts fits it: with updates of few keys, with
 * counting, which rests on what was there before, and with keys that come and go. After a restart
 * of all nodes everything is there.
 */
static void small_log(uint8_t engine)
{
	char key[16], value[VALUE_BYTES_MAX];
	uint64_t session, id = 1, counted = 0;
	struct wire_message m;

	rig_engine = engine;
	rig_make(3, 1);
	for (uint8_t n = 0; n < 3; n++)
		rig_format(n, 1, 4 << 20);
	rig_engine = ENGINE_HERMES;
	for (uint8_t n = 0; n < 3; n++)
		rig_start(n);
	rig_serve();
	rig_turn(200000000);
	session = open_session(1, 1, 1);
	memset(value, 'v', sizeof(value));
	value[sizeof(value) - 1] = 0;
	m = message(WIRE_PUT, id++, "stays", "for good");
	expect_status(1, session, &m, STATUS_OK);
	for (uint32_t i = 0; wal_segment(worker_wal(rig.node[0].worker)) < 40; i++) {
		int64_t one = 1;

		assert_true(i < 20000);
		snprintf(key, sizeof(key), "key%u", i % 30);
		m = message(i % 7 == 6 ? WIRE_DEL : WIRE_PUT, id++, key, i % 7 == 6 ? "" : value);
		(void)call(1, session, &m);
		m = message(WIRE_INCR, id++, "count", "");
		m.value = (const uint8_t *)&one;
		m.value_bytes = 8;
		expect_status(1, session, &m, STATUS_OK);
		counted++;
	}
	for (uint8_t n = 0; n < 3; n++)
		rig_stop(n);
	for (uint8_t n = 0; n < 3; n++)
		rig_start(n);
	rig_serve();
	rig_turn(400000000);
	snprintf(value, sizeof(value), "%llu", (unsigned long long)counted);
	session = open_session(1, 2, 1);
	expect_get(1, session, "count", value);
	expect_get(1, session, "stays", "for good");
	rig_end();
}

static void a_small_log_never_fills(void **state)
{
	(void)state;
	small_log(ENGINE_HERMES);
	small_log(ENGINE_RAFT);
}

/* More new keys at once, at all nodes, than there is room for; with a state: engine raft. */
static void a_store_is_not_overrun(void **state)
{
	struct wire_message put, del = message(WIRE_DEL, 500, "", "");
	uint64_t session[RIG_NODES];
	struct entry *e;
	char key[16];

	rig_engine = *state ? ENGINE_RAFT : ENGINE_HERMES;
	rig_make(RIG_NODES, 1);
	rig_engine = ENGINE_HERMES;
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		rig.node[n].config.store.keys_max = 64;
		rig.node[n].config.session_window = 256;
		rig_start(n);
	}
	rig_serve();
	rig_turn(100000000); /* elections */
	for (uint8_t n = 0; n < RIG_NODES; n++)
		session[n] = open_session(n, 1u + n, 1);
	for (uint32_t i = 0; i < 100 * RIG_NODES; i++) {
		snprintf(key, sizeof(key), "key%u", i);
		put = message(WIRE_PUT, 1 + i / RIG_NODES, key, "v");
		ask((uint8_t)(i % RIG_NODES), session[i % RIG_NODES], &put, 1);
	}
	rig_turn(200000000);
	for (uint8_t n = 0; n < RIG_NODES; n++)
		assert_in_range(rig.node[n].stats.store_keys, 64 - 6, 64 - 3);
	e = store_entry(worker_store(rig.node[1].worker), 0);
	del.key = e->blob;
	del.key_bytes = e->key_bytes;
	rig.replies = 0;
	ask(1, session[1], &del, 1);
	rig_turn(20000000);
	assert_true(rig.reply[0].id == 500 && rig.reply[0].status == STATUS_OK);
	rig_end();
}

/* Writes the keys from..to at all nodes, with values of `least` bytes up to the maximum. */
static void put_sizes(const uint64_t *session, uint32_t from, uint32_t to, uint16_t least)
{
	static const uint8_t value[VALUE_BYTES_MAX];
	char key[16];

	for (uint32_t i = from; i < to; i++) {
		struct wire_message put;

		snprintf(key, sizeof(key), "key%u", i);
		put = message(WIRE_PUT, 1 + i / RIG_NODES, key, "");
		put.value = value;
		put.value_bytes = (uint16_t)(least + i * 389 % (VALUE_BYTES_MAX + 1 - least));
		ask((uint8_t)(i % RIG_NODES), session[i % RIG_NODES], &put, 1);
	}
	rig.replies = 0;
	rig_turn(5000000);
}

/*
 * Likewise when it is memory that runs out. Nobody has begun what another one has no room for: all
 * go on, and hold the same.
 */
static void fill_memory(void **state, uint16_t least_bytes)
{
	uint64_t session[RIG_NODES];
	char key[16];

	rig_engine = *state ? ENGINE_RAFT : ENGINE_HERMES;
	rig_make(RIG_NODES, 1);
	rig_engine = ENGINE_HERMES;
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		rig.node[n].config.store.keys_max = 4096;
		rig.node[n].config.store.blob_bytes = 200 << 10;
		rig.node[n].config.session_window = 256;
		rig_start(n);
	}
	rig_serve();
	rig_turn(100000000); /* elections */
	for (uint8_t n = 0; n < RIG_NODES; n++)
		session[n] = open_session(n, 1u + n, 1);
	for (uint32_t i = 0; i < 100; i++)
		put_sizes(session, i % 10 * 60, i % 10 * 60 + 60, least_bytes);
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		const struct worker_stats *s = &rig.node[n].stats;

		assert_int_equal(s->state, DATAPLANE_SERVING);
		assert_int_equal(s->space, SPACE_LOW);
		for (uint32_t i = 0; i < 600; i++) {
			snprintf(key, sizeof(key), "key%u", i);
			assert_int_equal(find(n, key) != NULL, find(0, key) != NULL);
		}
	}
	rig_end();
}

/* Mixed sizes leave partly filled pages, which absorb an overrun. Values of one size do not. */
static void memory_is_not_overrun(void **state)
{
	fill_memory(state, 0);
	fill_memory(state, VALUE_BYTES_MAX);
}

/* puts: of `count` keys that belong to ask_shard. */
static void puts_of_shard(struct wire_message *put, char key[][16], uint32_t count)
{
	for (uint32_t i = 0, done = 0; done < count; i++) {
		int bytes = snprintf(key[done], sizeof(key[done]), "key%u", i);

		if (slot_shard_of_key((const uint8_t *)key[done], (uint32_t)bytes, 2) != ask_shard)
			continue;
		put[done] = message(WIRE_PUT, 1 + done, key[done], "v");
		done++;
	}
}

/* All shards of a worker let no more updates wait than one has places for; the rest is BUSY. */
static void waiting_has_a_bound(void **state)
{
	struct wire_message put[4];
	uint64_t session[2];
	char key[4][16];

	rig_engine = *state ? ENGINE_RAFT : ENGINE_HERMES;
	rig_make(RIG_NODES, 2);
	rig_engine = ENGINE_HERMES;
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		rig.node[n].config.ops_max = 4;
		rig_start(n);
	}
	rig_serve();
	rig_turn(100000000); /* elections */
	for (ask_shard = 0; ask_shard < 2; ask_shard++)
		session[ask_shard] = open_session(0, 1, 1);
	rig.replies = 0;
	for (ask_shard = 0; ask_shard < 2; ask_shard++) {
		puts_of_shard(put, key, 4);
		ask(0, session[ask_shard], put, 3);
		rig_turn(RIG_TURN_NS); /* a burst of its own */
	}
	ask_shard = 0;
	assert_int_equal(rig.replies, 2);
	for (uint32_t i = 0; i < 2; i++) {
		assert_int_equal(rig.reply[i].status, STATUS_BUSY);
		assert_true(rig.reply[i].session == session[1] && rig.reply[i].id == 2 + i);
	}
	rig_turn(50000000);
	assert_int_equal(rig.replies, 6);
	for (uint32_t i = 2; i < 6; i++)
		assert_int_equal(rig.reply[i].status, STATUS_OK);
	rig_end();
}

#define CHURN 8u /* keys at a time */

/* ask_all: one frame; every request in it must succeed. */
static void ask_all(uint8_t n, uint64_t session, const struct wire_message *m)
{
	rig.replies = 0;
	ask(n, session, m, CHURN);
	for (uint32_t i = 0; i < 100 && rig.replies < CHURN; i++)
		rig_turn(RIG_TURN_NS * 5);
	assert_int_equal(rig.replies, CHURN);
	for (uint32_t i = 0; i < CHURN; i++)
		assert_string_equal(status_name((enum status)rig.reply[i].status), "OK");
}

/* churn: writes ever new keys at node 0, and deletes them at one of the others. */
static void churn(uint32_t keys, uint8_t nodes)
{
	struct wire_message put[CHURN], del[CHURN];
	uint64_t session[RIG_NODES];
	char key[CHURN][16];

	for (uint8_t n = 0; n < nodes; n++)
		session[n] = open_session(n, 1u + n, 1);
	for (uint32_t i = 0; i < keys; i += CHURN) {
		uint8_t other = (uint8_t)(1 + i / CHURN % (nodes - 1u));

		for (uint32_t k = 0; k < CHURN; k++) {
			snprintf(key[k], sizeof(key[k]), "key%u", i + k);
			put[k] = message(WIRE_PUT, 1 + i + k, key[k], "value");
			del[k] = message(WIRE_DEL, 1 + i + k, key[k], "");
		}
		ask_all(0, session[0], put);
		ask_all(other, session[other], del);
	}
}

/*
 * 20 times as many keys come and go as the store holds, and the view stays. With a state: engine
 * raft, and a node is away: what could help it to come back goes only when room gets short.
 */
static void deleted_keys_give_their_room_back(void **state)
{
	uint8_t nodes = *state ? RIG_NODES - 1 : RIG_NODES;

	rig_engine = *state ? ENGINE_RAFT : ENGINE_HERMES;
	rig_make(RIG_NODES, 1);
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		rig_format(n, 1, 64 << 20);
		rig.node[n].config.store.keys_max = 1024;
		rig.node[n].config.session_window = 256;
		rig_start(n);
	}
	rig_engine = ENGINE_HERMES;
	rig_serve();
	rig_turn(100000000); /* elections */
	if (nodes < RIG_NODES)
		rig_stop(RIG_NODES - 1);
	rig_turn(100000000);
	churn(20 * 1024, nodes);
	rig_turn(100000000);
	for (uint8_t n = 0; n < nodes; n++) {
		const struct worker_stats *stats = &rig.node[n].stats;

		assert_int_equal(stats->store_tombstones, stats->store_keys);
		assert_in_range(stats->store_keys, 0, *state ? 1024 * 9 / 10 : 0);
		/* What was forgotten was written along with the rest. */
		assert_in_range(stats->wal.batches, 0, 20 * 1024 / CHURN * 2 * 12 / 10);
	}
	rig_end();
}

/* It once stayed until the next sweep, and took the room of a key meanwhile. */
static void a_refused_update_leaves_no_entry(void **state)
{
	struct wire_message cas = message(WIRE_CAS, 1, "absent", "value");

	rig_engine = *state ? ENGINE_RAFT : ENGINE_HERMES;
	rig_make(1, 1);
	rig_engine = ENGINE_HERMES;
	rig_start(0);
	rig_serve();
	rig_turn(100000000); /* elections */
	cas.ts = (struct op_ts) { 8, writer_make(0, 1) };
	expect_status(0, open_session(0, 700, 1), &cas, STATUS_CONFLICT);
	assert_null(find(0, "absent"));
	rig_end();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(reset_voids_what_came_before),
		cmocka_unit_test(what_a_start_finds_is_not_valid),
		cmocka_unit_test(what_was_void_stays_so),
		cmocka_unit_test(requests_are_remembered),
		cmocka_unit_test(deletes_stay_forgotten),
		cmocka_unit_test(compare_on_value_has_room),
		cmocka_unit_test(reads_need_the_lease_at_the_end),
		cmocka_unit_test(early_frames_need_the_lease_too),
		cmocka_unit_test(node_discovery_counts_as_no_drop),
		cmocka_unit_test(a_port_says_where_it_is),
		cmocka_unit_test(a_shadow_begins_anew),
		cmocka_unit_test(a_failed_disk_takes_views),
		cmocka_unit_test(a_joiner_without_room_gives_up),
		cmocka_unit_test(a_joiner_with_a_small_store_gives_up),
		cmocka_unit_test(a_full_cluster_is_joined),
		cmocka_unit_test(a_small_log_never_fills),
		cmocka_unit_test(a_store_is_not_overrun),
		cmocka_unit_test_prestate(a_store_is_not_overrun, &rig), /* engine raft */
		cmocka_unit_test(a_refused_update_leaves_no_entry),
		cmocka_unit_test_prestate(a_refused_update_leaves_no_entry, &rig),
		cmocka_unit_test(memory_is_not_overrun),
		cmocka_unit_test_prestate(memory_is_not_overrun, &rig),
		cmocka_unit_test(waiting_has_a_bound),
		cmocka_unit_test_prestate(waiting_has_a_bound, &rig),
		cmocka_unit_test(deleted_keys_give_their_room_back),
		cmocka_unit_test_prestate(deleted_keys_give_their_room_back, &rig),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

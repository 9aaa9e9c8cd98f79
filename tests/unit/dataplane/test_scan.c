/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_scan.c: whole workers are asked which keys there are, while keys come, go and change: what
 * is there all the time is never missed. Each test runs with both engines.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "dataplane/client/core/client_scan.h"
#include "dataplane/worker_priv.h"
#include "replication/core/crc.h"
#include "replication/core/replica_common.h"
#include "replication/replica_inspect.h"
#include "tests/unit/dataplane/worker_rig.h"

#define STAY 90u /* keys "s0".. that stay; as many "t0".. come and go */

static uint64_t session[RIG_NODES], request;
static uint32_t sums; /* checksums in answers */

/* ---- a client -------------------------------------------------------------------------------- */

static void ask(uint8_t n, const struct wire_message *m)
{
	const struct frame_addr target = rig_addr(n, 0);
	uint8_t data[NETDEV_FRAME_MAX], *payload = data + FRAME_HEADERS_BYTES;
	uint32_t bytes = WIRE_HEADER_BYTES + wire_message_bytes(m);
	struct wire_header h = { .kind = WIRE_REQUEST,
				 .cluster = RIG_CLUSTER,
				 .session = session[n],
				 .to_incarnation = session[n] ? rig.node[n].sb.incarnation : 0,
				 .from = WIRE_NODE_CLIENT,
				 .to = n };
	struct netdev_buf buf = { .data = data };

	wire_header_encode(payload, &h);
	wire_message_encode(payload + WIRE_HEADER_BYTES, m);
	wire_seal(payload, bytes);
	buf.bytes = frame_udp_finish(data, bytes, &rig_client, &target);
	rig_deliver(&rig.node[n].net, &buf);
}

/* call: one request, until it is answered. */
static const struct reply *call(uint8_t n, struct wire_message m)
{
	rig.replies = 0;
	m.id = ++request;
	for (uint32_t i = 0; i < 200 && rig.replies == 0; i++) {
		if (i % 20 == 0)
			ask(n, &m);
		rig_turn(1000000);
	}
	assert_true(rig.replies > 0);
	assert_true(rig.reply[0].id == m.id);
	return &rig.reply[0];
}

static void open_session(uint8_t n)
{
	uint8_t value[WIRE_OPEN_BYTES] = { [WIRE_OPEN_RELEASE] = RELEASE_FLOOR };
	struct wire_message m = { .type = WIRE_OPEN, .value = value, .value_bytes = sizeof(value) };

	store_u64(value, 1);
	session[n] = 0;
	assert_int_equal(call(n, m)->status, STATUS_OK);
	session[n] = rig.reply[0].session;
}

static enum status update(uint8_t n, enum wire_type type, char first, uint32_t number)
{
	char key[16];
	struct wire_message m = { .type = type, .key = (const uint8_t *)key };

	m.key_bytes = (uint16_t)snprintf(key, sizeof(key), "%c%u", first, number);
	if (type == WIRE_PUT) {
		m.value = (const uint8_t *)"four";
		m.value_bytes = 4;
	}
	return (enum status)call(n, m)->status;
}

/* question: the next one of this scan, to node n. */
static const struct reply *question(uint8_t n, struct client_scan *s)
{
	struct client_op op = { 0 };
	struct wire_message m = { .type = WIRE_SCAN };
	const struct reply *r;

	client_scan_ask(s, &op);
	m.key = op.key;
	m.key_bytes = (uint16_t)op.key_bytes;
	m.ts = op.expected;
	m.flags = op.flags;
	r = call(n, m);
	if (r->status == STATUS_OK)
		client_scan_answer(s, r->ts, r->value, r->value_bytes, 1);
	return r;
}

/* note: counts the keys of an answer by their numbers; true: one of them is unsure. */
static bool note(const struct reply *r, uint32_t stay[STAY], uint32_t *others)
{
	uint32_t offset = SCAN_HEAD_BYTES;
	struct scan_item item;
	bool unsure = false;

	if (r->value_bytes < SCAN_HEAD_BYTES)
		return false;
	while (scan_item_read(r->value, r->value_bytes, &offset, &item)) {
		char text[16] = "";

		assert_true(item.key_bytes < sizeof(text));
		memcpy(text, item.key, item.key_bytes);
		if (text[0] == 's')
			stay[strtoul(text + 1, NULL, 10)]++;
		else
			++*others;
		unsure |= item.unsure;
		assert_int_equal(item.value_bytes, item.unsure ? 0 : 4);
		if (item.crc)
			assert_int_equal(item.crc, crc32c((const uint8_t *)"four", 4));
		sums += item.crc != 0;
	}
	assert_int_equal(offset, r->value_bytes);
	return unsure;
}

static void start(void *const *state)
{
	rig_engine = *state ? ENGINE_RAFT : ENGINE_HERMES;
	rig_make(RIG_NODES, 1);
	rig_engine = ENGINE_HERMES;
	for (uint8_t n = 0; n < RIG_NODES; n++)
		rig_start(n);
	rig_serve();
	rig_turn(100000000); /* elections */
	for (uint8_t n = 0; n < RIG_NODES; n++)
		open_session(n);
}

static void fill(void)
{
	for (uint32_t i = 0; i < STAY; i++) {
		assert_int_equal(update((uint8_t)(i % RIG_NODES), WIRE_PUT, 's', i), STATUS_OK);
		assert_int_equal(update(0, WIRE_PUT, 't', i), STATUS_OK);
	}
}

/* ---- tests ----------------------------------------------------------------------------------- */

/* Between two questions keys in front of and behind the cursor go, come again, and change. */
static void what_stays_is_met(void **state)
{
	start(state);
	fill();
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		struct client_scan s = { .prefix = "s", .prefix_bytes = n == 0 };
		uint32_t stay[STAY] = { 0 }, others = 0, round = 0;

		s.flags = n == 1 ? WIRE_SUMS : 0;
		sums = 0;

		for (; !s.ended && round < 100; round++) {
			note(question(n, &s), stay, &others);
			update(0, WIRE_DEL, 't', (round * 7 + n) % STAY);
			update(1, WIRE_PUT, 't', (round * 11 + n) % STAY);
			update(2, WIRE_PUT, 's', (round * 13 + n) % STAY);
		}
		assert_in_range(round, 4, 20);
		for (uint32_t i = 0; i < STAY; i++)
			assert_int_equal(stay[i], 1);
		assert_true((others == 0) == (s.prefix_bytes == 1));
		assert_int_equal(sums, n == 1 ? STAY + others : 0);
	}
	rig_end();
}

static void numbers_add_up(void **state)
{
	struct client_scan s = { .flags = WIRE_COUNT }, one = { .prefix = "t1", .prefix_bytes = 2 };

	start(state);
	fill();
	one.flags = WIRE_COUNT;
	while (!s.ended)
		question(1, &s);
	assert_int_equal(s.sum.keys, 2 * STAY);
	assert_int_equal(s.sum.key_bytes, 2 * (10 * 2 + (STAY - 10) * 3));
	assert_int_equal(s.sum.value_bytes, 2 * STAY * 4);
	while (!one.ended)
		question(2, &one);
	assert_int_equal(one.sum.keys, 11);
	one = (struct client_scan) { .prefix = "t1",
				     .prefix_bytes = 2,
				     .flags = WIRE_COUNT | WIRE_EXCEPT };
	while (!one.ended)
		question(2, &one);
	assert_int_equal(one.sum.keys, 2 * STAY - 11);
	rig_end();
}

/* Sends `count` new requests to node 0 and lets it poll a few times. */
static void park(struct wire_message *m, uint32_t count)
{
	rig.replies = 0;
	for (uint32_t i = 0; i < count; i++) {
		m->id = ++request;
		ask(0, m);
	}
	rig_turn(5ull * RIG_TURN_NS);
}

static void a_request_spans_poll_iterations(void **state)
{
	struct wire_message m = { .type = WIRE_SCAN, .flags = WIRE_COUNT };

	start(state);
	fill();
	rig.node[0].worker->base.config.scan_keys = 1;
	m.ts = call(0, m)->ts;
	park(&m, 1);
	assert_int_equal(rig.replies, 0);
	assert_true(worker_deadline_ns(rig.node[0].worker) <= rig.now_ns);
	rig_turn(2ull * STAY * RIG_TURN_NS);
	assert_int_equal(rig.replies, 1);
	assert_int_equal(scan_place(rig.reply[0].ts), SCAN_END);
	assert_int_equal(load_u32(rig.reply[0].value), 2 * STAY);

	/* A retransmission gets the partial result. */
	park(&m, 1);
	ask(0, &m);
	rig_turn(RIG_TURN_NS);
	assert_int_equal(rig.replies, 1);
	assert_in_range(scan_place(rig.reply[0].ts), 5, 7);

	/* Excess requests get one slice. The others share the worker until their time limit. */
	park(&m, SCANS_PARKED_MAX + 2);
	assert_int_equal(rig.replies, 2);
	rig_turn(6000000);
	assert_int_equal(rig.replies, SCANS_PARKED_MAX + 2);
	for (uint32_t i = 2; i < rig.replies; i++)
		assert_in_range(scan_place(rig.reply[i].ts), 25, 40);

	/* A reset of the shard discards the partial result. */
	park(&m, 1);
	worker_replica(rig.node[0].worker, 0)->emptied++;
	rig_turn(10000000);
	assert_int_equal(rig.replies, 1);
	assert_int_equal(rig.reply[0].value_bytes, 0);
	assert_int_equal(scan_place(rig.reply[0].ts), 0);
	rig_end();
}

/* A cursor is good for one life of one node; whoever gets another one gives one of its own. */
static void others_begin_anew(void **state)
{
	struct client_scan s = { 0 };
	uint32_t stay[STAY] = { 0 }, others = 0;
	struct op_ts cursor;

	start(state);
	fill();
	assert_int_equal(question(0, &s)->value_bytes, 0);
	note(question(0, &s), stay, &others);
	cursor = s.cursor;
	assert_true(scan_place(cursor) > 0);
	assert_int_equal(question(1, &s)->value_bytes, 0);
	assert_int_equal(s.cursor.writer, writer_make(1, rig.node[1].sb.incarnation));
	assert_int_equal(scan_place(s.cursor), 0);
	s.cursor = cursor;
	s.cursor.version += 1ull << 32; /* emptied since */
	assert_int_equal(question(0, &s)->value_bytes, 0);
	s.cursor = cursor;
	s.cursor.version |= 0x7fffffff; /* any place will do */
	assert_int_equal(question(0, &s)->value_bytes, SCAN_HEAD_BYTES);
	assert_true(s.ended);
	rig_end();
}

/* The beginning rests on a lease, what follows does not. A delete under way is not over. */
static void hermes_waits_for_what_is_under_way(void **state)
{
	struct client_scan s = { 0 }, late = { 0 };
	uint32_t stay[STAY] = { 0 }, others = 0;
	struct wire_message m = {
		.type = WIRE_DEL, .key = (const uint8_t *)"s0", .key_bytes = 2, .id = 1000000
	};

	start(state);
	for (uint32_t i = 0; i < 5; i++)
		assert_int_equal(update(0, WIRE_PUT, 's', i), STATUS_OK);
	question(1, &s);
	rig.node[2].net.down = true;
	ask(0, &m);
	rig_turn(3000000);
	assert_true(note(question(1, &s), stay, &others));
	assert_int_equal(stay[0], 1);
	assert_int_equal(s.sum.keys, 4);
	rig.node[2].net.down = false;
	rig_turn(30000000);
	s = (struct client_scan) { 0 };
	question(1, &s);
	assert_true(worker_set_lease(rig.node[1].worker, 1, 0, rig.now_ns));
	assert_int_equal(question(1, &late)->status, STATUS_NOT_SERVING);
	assert_false(note(question(1, &s), stay, &others));
	assert_int_equal(stay[0], 1);
	assert_int_equal(stay[1], 2);
	rig_end();
}

/* A follower that has missed an update gives no cursor before it has that. */
static void raft_followers_catch_up_first(void **state)
{
	struct wire_message m = { .type = WIRE_SCAN, .id = 1000000 };
	struct store *store;
	uint64_t hash;
	uint8_t leader, follower;

	start(state);
	leader = rig.node[0].stats.leader[0];
	follower = (uint8_t)((leader + 1) % RIG_NODES);
	assert_int_equal(update(leader, WIRE_PUT, 's', 0), STATUS_OK);
	rig.node[follower].net.down = true;
	assert_int_equal(update(leader, WIRE_PUT, 's', 1), STATUS_OK);
	rig.node[follower].net.down = false;
	store = worker_store(rig.node[follower].worker);
	hash = store_hash(store, (const uint8_t *)"s1", 2);
	assert_null(store_find(store, hash, (const uint8_t *)"s1", 2));
	rig.replies = 0;
	ask(follower, &m);
	for (uint32_t i = 0; i < 1000 && rig.replies == 0; i++)
		rig_turn(RIG_TURN_NS);
	assert_int_equal(rig.reply[0].status, STATUS_OK);
	assert_non_null(store_find(store, hash, (const uint8_t *)"s1", 2));
	rig_end();
}

/* Who wants to know how far a cluster's versions are from a backup's asks no more than a scan. */
static void a_cursor_says_where_versions_begin(void **state)
{
	struct client_scan s = { 0 };
	struct view v;

	start(state);
	assert_int_equal(question(0, &s)->value_bytes, 0);
	assert_int_equal(s.versions_above, 0);
	v = *replica_view(worker_replica(rig.node[0].worker, 0));
	v.epoch++;
	v.recovered = 0;
	v.versions_above = 1ull << 41;
	rig_install(&v);
	s = (struct client_scan) { 0 };
	assert_int_equal(question(1, &s)->value_bytes, 8);
	assert_true(s.versions_above == 1ull << 41);
	assert_int_equal(question(1, &s)->value_bytes, SCAN_HEAD_BYTES);
	assert_true(s.ended && s.versions_above == 1ull << 41);
	rig_end();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(what_stays_is_met),
		cmocka_unit_test_prestate(what_stays_is_met, &rig), /* engine raft */
		cmocka_unit_test(numbers_add_up),
		cmocka_unit_test_prestate(numbers_add_up, &rig),
		cmocka_unit_test(a_request_spans_poll_iterations),
		cmocka_unit_test_prestate(a_request_spans_poll_iterations, &rig),
		cmocka_unit_test(others_begin_anew),
		cmocka_unit_test_prestate(others_begin_anew, &rig),
		cmocka_unit_test(hermes_waits_for_what_is_under_way),
		cmocka_unit_test_prestate(raft_followers_catch_up_first, &rig),
		cmocka_unit_test(a_cursor_says_where_versions_begin),
		cmocka_unit_test_prestate(a_cursor_says_where_versions_begin, &rig),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_burst.c: frames that come together are read ahead of their turn (worker_burst.h). Nobody may
 * notice: they are handled in the order in which they came, and each finds what those before it
 * have changed.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/unit/dataplane/worker_client.h"

static void begin(void)
{
	rig_make(1, 1);
	rig_start(0);
	rig_serve();
}

/* one_burst: all that was sent is taken in one round, and then answered. */
static void one_burst(void)
{
	rig_turn(RIG_TURN_NS);
	assert_int_equal(rig.node[0].net.head, rig.node[0].net.tail);
	rig_turn(20000000);
}

static const struct reply *reply_to(uint64_t session, uint64_t id)
{
	for (uint32_t i = 0; i < rig.replies; i++)
		if (rig.reply[i].session == session && rig.reply[i].id == id)
			return &rig.reply[i];
	fail_msg("no answer to %u", (unsigned)id);
	return NULL;
}

static void expect(uint64_t session, uint64_t id, enum status status, const char *value)
{
	const struct reply *r = reply_to(session, id);

	assert_int_equal(r->status, status);
	assert_int_equal(r->value_bytes, strlen(value));
	assert_memory_equal(r->value, value, strlen(value));
}

/* deliver_other: a frame without messages, or one with a wrong checksum. */
static void deliver_other(bool damaged)
{
	const struct frame_addr target = rig_addr(0, 0);
	uint8_t data[NETDEV_FRAME_MAX] = { 0 };
	struct netdev_buf buf = { .data = data };

	if (damaged)
		buf.bytes = frame_udp_finish(data, 100, &rig_client, &target);
	else
		buf.bytes = frame_arp_request(data, &rig_client, rig_client.ip);
	rig_deliver(&rig.node[0].net, &buf);
}

/* ask_elsewhere: a frame that this node refuses: it is for a shard of another cluster. */
static void ask_elsewhere(uint64_t session, const struct wire_message *m, uint32_t count)
{
	ask_shard = 7;
	ask(0, session, m, count);
	ask_shard = 0;
}

/* Frames of one to five messages, from several clients, with others in between. */
static void messages_keep_their_order(void **state)
{
	enum { CLIENTS = 5, FRAMES = 25 };
	uint8_t one[8] = { 1 };
	uint64_t session[CLIENTS], id[CLIENTS] = { 0 };
	uint32_t sent = 0;
	struct {
		uint64_t session, id;
	} order[FRAMES * 5];

	(void)state;
	begin();
	for (uint32_t c = 0; c < CLIENTS; c++)
		session[c] = open_session(0, 700 + c, 1);
	rig.replies = 0;
	for (uint32_t f = 0; f < FRAMES; f++) {
		uint32_t c = f % CLIENTS, count = 1 + f / CLIENTS % 5;
		struct wire_message m[5];

		for (uint32_t i = 0; i < count; i++) {
			m[i] = message(WIRE_INCR, ++id[c], "n", "");
			m[i].value = one;
			m[i].value_bytes = sizeof(one);
			order[sent].session = session[c];
			order[sent++].id = id[c];
		}
		ask(0, session[c], m, count);
		if (f % 4 == 0)
			deliver_other(f % 8 == 0);
		if (f % 4 == 2)
			ask_elsewhere(session[c], m, count);
	}
	one_burst();
	assert_int_equal(rig.replies, sent);
	for (uint32_t i = 0; i < sent; i++) {
		const struct reply *r = reply_to(order[i].session, order[i].id);

		assert_int_equal(r->status, STATUS_OK);
		assert_int_equal(load_u64(r->value), i + 1);
	}
	assert_int_equal(rig.node[0].stats.drop_no_room, 0);
	rig_end();
}

/* A new key, one whose value moves since it grows, and one that is deleted. */
static void each_finds_what_was_changed(void **state)
{
	static const char large[] =
		"a value that needs several times the room of the one before it, "
		"and so finds another place in memory, where it is read from";
	struct wire_message before[] = {
		message(WIRE_PUT, 1, "grows", "small"),
		message(WIRE_PUT, 2, "goes", "there"),
	};
	struct wire_message m[] = {
		message(WIRE_GET, 3, "comes", ""),    message(WIRE_PUT, 4, "comes", "new"),
		message(WIRE_GET, 5, "comes", ""),    message(WIRE_GET, 6, "grows", ""),
		message(WIRE_PUT, 7, "grows", large), message(WIRE_GET, 8, "grows", ""),
		message(WIRE_GET, 9, "goes", ""),     message(WIRE_DEL, 10, "goes", ""),
		message(WIRE_GET, 11, "goes", ""),
	};
	const uint8_t *blob;
	uint64_t session;

	(void)state;
	begin();
	session = open_session(0, 700, 1);
	for (uint32_t i = 0; i < ARRAY_LEN(before); i++)
		expect_status(0, session, &before[i], STATUS_OK);
	blob = find(0, "grows")->blob;
	rig.replies = 0;
	for (uint32_t i = 0; i < ARRAY_LEN(m); i++)
		ask(0, session, &m[i], 1);
	one_burst();
	expect(session, 3, STATUS_NOT_FOUND, "");
	expect(session, 5, STATUS_OK, "new");
	expect(session, 6, STATUS_OK, "small");
	expect(session, 8, STATUS_OK, large);
	assert_ptr_not_equal(find(0, "grows")->blob, blob);
	expect(session, 9, STATUS_OK, "there");
	expect(session, 11, STATUS_NOT_FOUND, "");
	rig_end();
}

/* The same node once more gives the same session: so it can be used before it is known. */
static void a_new_session_counts_at_once(void **state)
{
	uint8_t value[WIRE_OPEN_BYTES] = { 1, [WIRE_OPEN_RELEASE] = RELEASE_FLOOR };
	struct wire_message open = {
		.type = WIRE_OPEN, .id = 700, .value = value, .value_bytes = sizeof(value)
	};
	struct wire_message put = message(WIRE_PUT, 1, "k", "v");
	struct wire_message get = message(WIRE_GET, 2, "k", "");
	uint64_t session;

	(void)state;
	begin();
	session = open_session(0, 700, 1);
	rig_end();
	begin();
	rig.replies = 0;
	ask(0, session, &get, 1);
	ask(0, 0, &open, 1);
	ask(0, session, &put, 1);
	ask(0, session, &get, 1);
	one_burst();
	assert_int_equal(rig.replies, 4);
	assert_int_equal(rig.reply[0].status, STATUS_NO_SESSION);
	assert_true(rig.reply[1].session == session);
	expect(session, 1, STATUS_OK, "");
	assert_int_equal(rig.reply[3].status, STATUS_OK);
	assert_memory_equal(rig.reply[3].value, "v", 1);
	rig_end();
}

/* Where a key seemed to be is a hint: it may have gone since, and somebody else have its place. */
static void old_hints_do_no_harm(void **state)
{
	const uint8_t *key = (const uint8_t *)"one", *other = (const uint8_t *)"two";
	struct entry *e, *likely;
	struct store *s;
	uint64_t one, two;

	(void)state;
	begin();
	s = worker_store(rig.node[0].worker);
	one = store_hash(s, key, 3);
	two = store_hash(s, other, 3);
	e = store_insert(s, one, key, 3, 10);
	likely = store_prefetch_entry(s, one);
	assert_ptr_equal(likely, e);
	assert_ptr_equal(store_find_likely(s, likely, one, key, 3), e);
	store_remove(s, e);
	store_prefetch_value(likely);
	assert_null(store_find_likely(s, likely, one, key, 3));
	assert_ptr_equal(store_insert(s, two, other, 3, 10), likely);
	assert_null(store_find_likely(s, likely, one, key, 3));
	e = store_insert(s, one, key, 3, 10);
	assert_ptr_equal(store_find_likely(s, likely, one, key, 3), e);
	assert_ptr_equal(store_find_likely(s, NULL, two, other, 3), likely);
	rig_end();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(messages_keep_their_order),
		cmocka_unit_test(each_finds_what_was_changed),
		cmocka_unit_test(a_new_session_counts_at_once),
		cmocka_unit_test(old_hints_do_no_harm),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Clients' large values that wait for their turn: who comes next, copies, and clients that go. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "dataplane/large/transfer_queue.h"

#define NS_PER_MS 1000000ull
#define ALL	  (~0ull)

static struct transfer_queue queue;
static struct queue_message messages[QUEUE_MAX];

static void begin(void)
{
	memset(&queue, 0, sizeof(queue));
	memset(messages, 0xff, sizeof(messages));
	transfer_queue_init(&queue, messages);
}

static bool add(uint64_t session, uint64_t request, uint16_t patience_ms, uint64_t now_ns)
{
	struct frame_info info = { .source.port = (uint16_t)session };
	struct wire_header h = { .kind = WIRE_REQUEST, .session = session };
	struct wire_message m = { .type = WIRE_PUT,
				  .id = request,
				  .patience_ms = patience_ms,
				  .key = (const uint8_t *)"key",
				  .key_bytes = 3,
				  .value = (const uint8_t *)"value",
				  .value_bytes = 5 };

	return transfer_queue_add(&queue, &info, &h, &m, now_ns);
}

/* take: the request whose turn it is; 0: nobody waits. */
static uint64_t take(uint64_t now_ns, uint64_t *ret_session)
{
	struct wire_message m;
	uint32_t line, offset = 0;
	const struct queue_message *q = transfer_queue_next(&queue, ALL, now_ns, &line);

	if (!q)
		return 0;
	assert_int_equal(wire_message_decode(q->message, q->bytes, WIRE_REQUEST, &offset, &m),
			 WIRE_OK);
	assert_memory_equal(m.key, "key", 3);
	assert_memory_equal(m.value, "value", 5);
	assert_int_equal(q->source.port, (uint16_t)q->header.session);
	*ret_session = q->header.session;
	transfer_queue_take(&queue, line);
	return m.id;
}

/* One client has much to write: the other one has every second turn. Each is served in order. */
static void clients_take_turns(void **state)
{
	uint64_t next[3] = { 0, 1, 1 }, session;

	(void)state;
	begin();
	for (uint64_t i = 1; i <= 100; i++)
		assert_true(add(1, i, 0, 0));
	for (uint64_t i = 1; i <= 10; i++)
		assert_true(add(2, i, 0, 0));
	for (uint32_t i = 0; i < 110; i++) {
		uint64_t request = take(0, &session);

		assert_int_equal(request, next[session]++);
		assert_true(i < 20 || next[2] == 11);
	}
	assert_int_equal(take(0, &session), 0);
	assert_int_equal(queue.count, 0);
}

static void a_copy_only_says_that_it_waits(void **state)
{
	uint64_t session;

	(void)state;
	begin();
	assert_true(add(1, 1, 10, 0));
	assert_true(add(1, 2, 10, 0));
	assert_true(add(1, 2, 10, 5 * NS_PER_MS));
	assert_int_equal(queue.count, 2);
	assert_int_equal(take(12 * NS_PER_MS, &session), 2); /* nobody waits for the first one */
	assert_int_equal(take(12 * NS_PER_MS, &session), 0);
}

static void lines_left_out(void **state)
{
	uint32_t line, other;

	(void)state;
	begin();
	assert_true(add(1, 1, 0, 0));
	assert_true(add(2, 1, 0, 0));
	assert_non_null(transfer_queue_next(&queue, ALL, 0, &line));
	assert_non_null(transfer_queue_next(&queue, ~(1ull << line), 0, &other));
	assert_int_not_equal(line, other);
	assert_null(transfer_queue_next(&queue, ~(1ull << line | 1ull << other), 0, &line));
}

/* Sessions may share a line: only those of the silent client leave, from wherever they stand. */
static void a_client_goes(void **state)
{
	uint64_t session, left = 0;

	(void)state;
	begin();
	for (uint64_t i = 0; i < 1000; i++)
		assert_true(add(1 + i % 200, 1 + i / 200, 0, 0));
	for (uint64_t s = 1; s <= 200; s += 2)
		transfer_queue_drop(&queue, s);
	assert_int_equal(queue.count, 500);
	assert_true(add(2, 6, 0, 0));
	while (take(0, &session) != 0) {
		assert_int_equal(session % 2, 0);
		left++;
	}
	assert_int_equal(left, 501);
}

static void no_place(void **state)
{
	uint64_t session;

	(void)state;
	begin();
	for (uint64_t round = 0; round < 3; round++) {
		for (uint64_t i = 0; i < QUEUE_MAX; i++)
			assert_true(add(i, 1, 0, 0));
		assert_false(add(1, 2, 0, 0));
		for (uint64_t i = 0; i < QUEUE_MAX; i++)
			assert_int_equal(take(0, &session), 1);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(clients_take_turns),
		cmocka_unit_test(a_copy_only_says_that_it_waits),
		cmocka_unit_test(lines_left_out),
		cmocka_unit_test(a_client_goes),
		cmocka_unit_test(no_place),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

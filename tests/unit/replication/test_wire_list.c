/* SPDX-License-Identifier: Apache-2.0 */
/* Lists of ACKs and VALs decode to the messages that were appended. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "replication/core/wire/list.h"

static uint8_t frame[FRAME_PAYLOAD_MAX], keys[2 * KEY_BYTES_MAX];

static struct wire_message message(enum wire_type type, uint32_t n, uint16_t key_bytes)
{
	return (struct wire_message) { .type = type,
				       .key_bytes = key_bytes,
				       .ts = { ~0ull / (n + 2), ~n },
				       .id = type == WIRE_ACK ? ~0ull - n : 0,
				       .key = keys + n };
}

/* Returns the number of messages that fit. */
static uint32_t encode(enum wire_type type, uint16_t key_bytes, uint32_t space, uint32_t *ret_bytes)
{
	struct wire_message m = message(type, 0, key_bytes);
	uint32_t count = 0, added = wire_message_bytes(&m);

	wire_message_encode(frame, &m);
	for (*ret_bytes = 0; added != 0;
	     added = list_append(frame, frame + *ret_bytes, space - *ret_bytes, &m)) {
		*ret_bytes += added;
		m = message(type, ++count, key_bytes);
	}
	return count;
}

static enum wire_verdict decode(uint32_t bytes, struct wire_message *ret)
{
	return wire_message_decode(frame, bytes, WIRE_PEER, &(uint32_t) { 0 }, ret);
}

static void full_lists_decode(void **state)
{
	(void)state;
	for (size_t i = 0; i < sizeof(keys); i++)
		keys[i] = (uint8_t)i;
	for (uint16_t key_bytes = 0; key_bytes <= KEY_BYTES_MAX; key_bytes++) {
		enum wire_type type = key_bytes == 0 ? WIRE_ACK : WIRE_VAL;
		uint32_t bytes, count = encode(type, key_bytes, sizeof(frame), &bytes);
		struct wire_message m;

		assert_true(count > 1);
		assert_int_equal(decode(bytes, &m), WIRE_OK);
		for (uint32_t n = 0; n < count; n++) {
			struct wire_message sent = message(type, n, key_bytes);

			assert_true(op_ts_same(m.ts, sent.ts) && m.id == sent.id);
			assert_int_equal(m.key_bytes, key_bytes);
			assert_memory_equal(m.key, sent.key, key_bytes);
			assert_int_equal(list_next(&m), n + 1 < count);
		}
	}
}

static void a_list_keeps_to_its_type_and_space(void **state)
{
	const struct wire_message val = message(WIRE_VAL, 0, 1);
	uint32_t bytes;

	(void)state;
	assert_int_equal(encode(WIRE_ACK, 0, WIRE_MESSAGE_BYTES + 2 * LIST_ACK_BYTES - 1, &bytes),
			 2);
	assert_int_equal(list_append(frame, frame + bytes, 100, &val), 0);
}

static void malformed_lists_are_rejected(void **state)
{
	struct wire_message m;
	uint32_t bytes;

	(void)state;
	for (uint16_t key_bytes = 0; key_bytes <= 6; key_bytes += 6) { /* items of 20 bytes */
		(void)encode(key_bytes == 0 ? WIRE_ACK : WIRE_VAL, key_bytes, 200, &bytes);
		for (uint16_t length = 1; length < 100; length++) {
			store_u16(frame + 4, length);
			assert_int_equal(decode(bytes, &m),
					 length % 20 ? WIRE_BAD_LENGTH : WIRE_OK);
		}
	}
	for (uint16_t key_bytes = 0; key_bytes <= KEY_BYTES_MAX + 1;
	     key_bytes += KEY_BYTES_MAX + 1) {
		store_u16(frame + 4, LIST_VAL_BYTES + key_bytes);
		store_u16(frame + WIRE_MESSAGE_BYTES + 6 + 12, key_bytes);
		assert_int_equal(decode(sizeof(frame), &m), WIRE_BAD_LENGTH);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(full_lists_decode),
		cmocka_unit_test(a_list_keeps_to_its_type_and_space),
		cmocka_unit_test(malformed_lists_are_rejected),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Values that nodes store inline although clients transfer them like large ones. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "dataplane/worker_priv.h"
#include "tests/unit/dataplane/large_rig.h"

#define LONG_BYTES_MAX (EDIT_BYTES_MAX - 1) /* with a key of one byte */

/* Checks the form in which every node stores the key. */
static void expect_inline(const char *name, bool is_inline)
{
	const uint8_t *key = (const uint8_t *)name;
	uint32_t bytes = (uint32_t)strlen(name);

	rig_turn(10000000);
	for (uint8_t n = 0; n < rig.count; n++) {
		struct store *s = worker_store(rig.node[n].worker);
		const struct entry *e = store_find(s, store_hash(s, key, bytes), key, bytes);

		assert_int_equal(value_is_long(value_of_entry(e)), is_inline);
	}
}

/* Returns whether the node's log has FEATURE_LONG. */
static bool restart_has_feature(uint8_t n)
{
	rig_stop(n);
	rig_start(n);
	return rig.node[n].sb.features & FEATURE_LONG;
}

static void long_values_mark_the_log(void **state)
{
	begin(3, *state ? ENGINE_RAFT : ENGINE_HERMES);
	assert_false(restart_has_feature(0));
	end();
	begin(3, *state ? ENGINE_RAFT : ENGINE_HERMES);
	assert_int_equal(put("k", 1, VALUE_BYTES_MAX + 1), STATUS_OK);
	expect_inline("k", true);
	for (uint8_t n = 0; n < 3; n++)
		assert_true(restart_has_feature(n));
	end();
}

/* The client cannot tell which form the nodes have chosen. */
static void long_values_act_like_large_ones(void **state)
{
	for (uint32_t bytes = LONG_BYTES_MAX; bytes <= LONG_BYTES_MAX + 1; bytes++) {
		struct client_op op = op_of(WIRE_GET, "k");

		begin(3, *state ? ENGINE_RAFT : ENGINE_HERMES);
		assert_int_equal(put("k", 1, bytes), STATUS_OK);
		assert_int_equal(run(&op)->status, STATUS_TOO_LARGE);
		assert_int_equal(done.number, bytes);
		op = op_of(WIRE_EDIT, "k");
		op.edit = (struct edit) { .timing = EDIT_AT, .deadline.due_ms = 60000 };
		assert_int_equal(run(&op)->status, STATUS_OK);
		expect_inline("k", bytes == LONG_BYTES_MAX);
		expect(1, "k", 1, bytes);
		assert_in_range(done.number, 59000, 60000);
		op.edit.change = EDIT_SPLICE;
		assert_int_equal(run(&op)->status, STATUS_TOO_LARGE);
		op = op_of(WIRE_PUT, "k");
		op.body = memset(value, '0', bytes);
		op.body_bytes = bytes;
		assert_int_equal(run(&op)->status, STATUS_OK);
		op = op_of(WIRE_INCR, "k");
		assert_int_equal(run(&op)->status, STATUS_NOT_A_NUMBER);
		end();
	}
}

static uint32_t pieces_to_drop;

/* Checks what a client of release 0.3.0 would reject. */
static void take_narrowly(uint8_t from, const uint8_t *payload, uint32_t bytes)
{
	uint8_t kept[FRAME_PAYLOAD_MAX];
	uint32_t used = WIRE_HEADER_BYTES;
	struct wire_message m;

	memcpy(kept, payload, used);
	for (uint32_t at = used; at < bytes;) {
		assert_int_equal(wire_message_decode(payload, bytes, WIRE_REPLY, &at, &m), WIRE_OK);
		assert_true(m.type != WIRE_RESULT || m.value_bytes <= VALUE_BYTES_MAX);
		if (m.type == WIRE_PIECE && pieces_to_drop != 0) {
			pieces_to_drop--;
			continue;
		}
		wire_message_encode(kept + used, &m);
		used += wire_message_bytes(&m);
	}
	wire_seal(kept, used);
	take(from, kept, used);
}

/* The pushed fragment is lost, and then the value disappears from the cache or from the store. */
static void narrow_paths_fetch_long_values(void **state)
{
	(void)state;
	for (uint32_t overwritten = 0; overwritten < 2; overwritten++) {
		struct client_op op = op_of(WIRE_GET, "k");

		begin(1, ENGINE_HERMES);
		assert_int_equal(put("k", 1, 1024), STATUS_OK);
		struct tx *tx = &rig.node[0].worker->tx;

		routes_set_client(tx, rig_client.ip, 1024);
		rig.to_client = take_narrowly;
		op.body = read_buffer;
		op.body_bytes = sizeof(read_buffer);
		assert_int_equal(client_core_submit(core, &op, rig.now_ns), STATUS_OK);
		for (pieces_to_drop = 1; pieces_to_drop != 0;)
			assert_false(turn());
		if (overwritten)
			entry_set_value(store_entry(tx->store, 0), NULL, 0, 0);
		else
			memset(tx->long_values, 0, sizeof(tx->long_values));
		rig.reply_frames = 0;
		assert_true(turn());
		assert_int_equal(rig.reply_frames, 2); /* only the fragments */
		assert_int_equal(done.value_bytes, 1024);
		assert_memory_equal(read_buffer, value, 1024);
		end();
	}
}

int main(void)
{
	static int raft = 1;
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(long_values_mark_the_log),
		cmocka_unit_test_prestate(long_values_mark_the_log, &raft),
		cmocka_unit_test(long_values_act_like_large_ones),
		cmocka_unit_test_prestate(long_values_act_like_large_ones, &raft),
		cmocka_unit_test(narrow_paths_fetch_long_values),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

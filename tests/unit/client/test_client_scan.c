/* SPDX-License-Identifier: Apache-2.0 */
/* test_client_scan.c: scans in the client core: which shard and node is asked, and how it goes on.
 */
#include "dataplane/client/core/client_scan.h"
#include "tests/unit/client/client_rig.h"

#include <stdlib.h>

#define FAILOVER 7000u

static int setup(void **state)
{
	struct rig *r = malloc(sizeof(*r));

	assert_non_null(r);
	rig_make(r, 8, 0, FAILOVER);
	r->shards = 3;
	*state = r;
	return 0;
}

static enum status scan_submit(struct rig *r, const struct client_scan *s, bool any, uint64_t tag)
{
	struct client_op op = { .any = any, .tag = tag };

	client_scan_ask(s, &op);
	return client_core_submit(r->core, &op, r->now_ns);
}

/* scan_answer: to the question at hand, with one key or none; place: where it goes on. */
static struct client_completion scan_answer(struct rig *r, struct client_scan *s, uint32_t place,
					    uint32_t value_bytes)
{
	static const uint8_t value[SCAN_HEAD_BYTES] = { [0] = 2, [4] = 7, [8] = 100 };
	struct wire_header h = reply_header(r, r->header.session);
	struct wire_message m = { .type = WIRE_RESULT,
				  .id = r->seen[0].id,
				  .ts = { 1ull << 32 | place, writer_make(r->server, 3) },
				  .value = value,
				  .value_bytes = (uint16_t)value_bytes };
	struct client_completion done;

	push(r, &h, &m);
	done = expect(r, 5, STATUS_OK);
	client_scan_answer(s, done.ts, done.value, done.value_bytes,
			   client_core_shard_count(r->core));
	return done;
}

/* All shards in turn; an answer without a value says that its shard begins anew. */
static void shard_after_shard(void **state)
{
	struct rig *r = *state;
	struct client_scan s = { .prefix = "ab", .prefix_bytes = 2, .flags = WIRE_COUNT };

	assert_int_equal(scan_submit(r, &s, true, 5), STATUS_OK);
	for (uint16_t shard = 0; shard < 3; shard++) {
		if (shard > 0)
			assert_int_equal(scan_submit(r, &s, true, 5), STATUS_OK);
		answer_open(r);
		assert_true(pull(r));
		assert_int_equal(r->seen[0].type, WIRE_SCAN);
		assert_int_equal(r->seen[0].flags, WIRE_COUNT);
		assert_memory_equal(r->seen[0].key, "ab", 2);
		assert_int_equal(r->shard, shard);
		assert_int_equal(r->seen[0].ts.version, 0);
		scan_answer(r, &s, 0, 0);
		for (uint32_t place = 1; place < 4; place++) {
			scan_submit(r, &s, true, 5);
			assert_true(pull(r));
			assert_true(r->seen[0].ts.version == (1ull << 32 | (place - 1)));
			/* The second time in the midst of the shard. */
			scan_answer(r, &s, place, place == 2 ? 0 : SCAN_HEAD_BYTES);
		}
		assert_false(s.ended);
		scan_submit(r, &s, true, 5);
		assert_true(pull(r));
		scan_answer(r, &s, SCAN_END, SCAN_HEAD_BYTES);
	}
	assert_true(s.ended);
	assert_int_equal(s.sum.keys, 3 * 2 * 2);
	assert_int_equal(s.sum.key_bytes, 3 * 2 * 7);
	assert_int_equal(s.sum.value_bytes, 3 * 2 * 100);
}

static void bad_shards(void **state)
{
	struct rig *r = *state;
	struct client_scan s = { .shard = 1 };

	assert_int_equal(scan_submit(r, &s, true, 1), STATUS_BAD_REQUEST); /* not known yet */
	submit(r, WIRE_GET, "k", 2);
	answer_open(r);
	assert_int_equal(scan_submit(r, &s, true, 1), STATUS_OK);
	s.shard = 3;
	assert_int_equal(scan_submit(r, &s, true, 1), STATUS_BAD_REQUEST);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(shard_after_shard, setup, rig_teardown),
		cmocka_unit_test_setup_teardown(bad_shards, setup, rig_teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Batches of more than 32 transactions, whose manifests take several messages and packed notes. */
#include "tests/unit/txn/flood_rig.h"

#define CALLS 200u

static uint32_t fragments;

/* Counts the frames with the second fragment of a manifest, and loses the first two of them. */
static bool drops_fragment(uint8_t to, const struct netdev_buf *buf)
{
	const uint8_t *payload = buf->data + FRAME_HEADERS_BYTES;
	uint32_t bytes = buf->bytes - FRAME_HEADERS_BYTES, offset = WIRE_HEADER_BYTES;
	struct wire_header h;
	struct wire_message m;

	(void)to;
	if (wire_header_decode(payload, bytes, &h) != WIRE_OK || h.kind != WIRE_PEER)
		return false;
	while (offset < bytes &&
	       wire_message_decode(payload, bytes, h.kind, &offset, &m) == WIRE_OK)
		if (m.type == WIRE_MANIFEST && (uint32_t)m.id == COMBINE_MAX)
			return ++fragments <= 2;
	return false;
}

static uint64_t time_calls(struct flood_client *c, uint32_t window)
{
	flood_start(c, FLOOD_TXN, FLOOD_CALLS_MAX, window);
	return flood_finish(c);
}

static void the_rate_grows_with_concurrency(void **state)
{
	struct flood_client *c;
	uint64_t few_ns;

	(void)state;
	flood_begin(ENGINE_HERMES, FLOOD_FLUSH_NS);
	c = flood_add_client(256);
	few_ns = time_calls(c, 32);
	assert_in_range(time_calls(c, 256), 0, few_ns / 3);
	flood_end();
}

/* Leaves a wide batch durable on all nodes, but unacknowledged. */
static struct flood_client *leave_batch_open(void)
{
	struct flood_client *c;

	flood_begin(ENGINE_HERMES, FLOOD_FLUSH_NS);
	c = flood_add_client(256);
	fragments = 0;
	rig.drops = drops_fragment;
	rig.loses = WIRE_ACK;
	flood_start(c, FLOOD_TXN, CALLS, CALLS);
	while (rig.now_ns < c->began_ns + 18 * MS)
		flood_turn();
	assert_in_range(fragments, 4, UINT32_MAX);
	assert_int_equal(c->ended, 0);
	rig.loses = 0;
	return c;
}

static void expect_each_once(struct flood_client *c)
{
	(void)flood_finish(c);
	turn(50 * MS);
	rig.to_client = NULL;
	assert_int_equal(call(1, WIRE_GET, "common/0/1", ""), STATUS_OK);
	assert_int_equal(strtol(rig.value, NULL, 10), CALLS);
	flood_end();
}

static void the_next_sequencer_resolves_the_retries(void **state)
{
	struct flood_client *c = leave_batch_open();

	(void)state;
	stop(0);
	expect_each_once(c);
}

static void the_log_resolves_the_retries(void **state)
{
	struct flood_client *c = leave_batch_open();

	(void)state;
	for (uint8_t n = 0; n < rig.count; n++) {
		stop(n);
		start(n, 0);
	}
	expect_each_once(c);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_rate_grows_with_concurrency),
		cmocka_unit_test(the_next_sequencer_resolves_the_retries),
		cmocka_unit_test(the_log_resolves_the_retries),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

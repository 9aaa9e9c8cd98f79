/* SPDX-License-Identifier: Apache-2.0 */
/* A node reports that a flush has stopped its edits only when none can commit any more. */
#include "dataplane/client/core/client_scan.h"
#include "dataplane/client/core/txn/txn_program.h"
#include "dataplane/worker_priv.h"
#include "tests/unit/txn/sequencer_rig.h"

#define OWNER 7u

static uint8_t key; /* of the shard that lacks the marker */
static uint16_t key_shard, marker_shard, lost_shard;
static uint8_t deaf_nodes;
static struct client_completion done;
static struct space_share shares[NODES][WORKERS];
static bool has_txn;

static void on_done(void *context, struct txn *t, uint64_t tag)
{
	(void)context;
	(void)tag;
	has_txn = false;
	txn_program_finish(t);
}

static void run_for(uint64_t ns)
{
	for (uint64_t end_ns = rig.now_ns + ns; rig.now_ns < end_ns;)
		sequencer_rig_turn();
}

static enum status run(struct client_op op)
{
	op.tag = 1;
	assert_int_equal(client_core_submit(client.core, &op, rig.now_ns), STATUS_OK);
	while (!client_core_complete(client.core, &done) || done.tag != 1)
		sequencer_rig_turn();
	return done.status;
}

static struct client_op increment(uint8_t node)
{
	return (struct client_op) { WIRE_INCR, node, .key = &key, .key_bytes = 1, .delta = 1 };
}

static void begin_increment(uint8_t node)
{
	const struct client_op op = increment(node);

	assert_int_equal(client_core_submit(client.core, &op, rig.now_ns), STATUS_OK);
	run_for(4ull * TURN_NS);
}

static void set_marker(uint8_t node, enum flush_stage stage)
{
	const struct flush_marker marker = { OWNER, (uint8_t)stage, 1, { flush_rule(1, &key, 0) } };
	uint8_t value[FLUSH_BYTES_MAX];
	const struct client_op op = {
		WIRE_EDIT,
		node,
		.key = (const uint8_t *)FLUSH_MARKER_KEY,
		.key_bytes = sizeof(FLUSH_MARKER_KEY) - 1,
		.value = value,
		.value_bytes = flush_marker_encode(&marker, value),
		.edit = { .change = EDIT_PUT, .timing = EDIT_IN, .deadline.due_ms = 5000 }
	};

	assert_int_equal(run(op), STATUS_OK);
}

static struct scan_item first_item(uint8_t node, struct client_scan scan)
{
	uint32_t offset = SCAN_HEAD_BYTES;
	struct scan_item item;

	do {
		struct client_op op = { .server = node };

		client_scan_ask(&scan, &op);
		assert_int_equal(run(op), STATUS_OK);
		scan.cursor = done.ts;
	} while (!scan_item_read(done.value, done.value_bytes, &offset, &item));
	return item;
}

/* The first request makes the node notice the marker. */
static struct flush_report report(uint8_t node, uint16_t shard)
{
	struct client_scan scan = { FLUSH_MARKER_KEY, sizeof(FLUSH_MARKER_KEY) - 1,
				    WIRE_COUNT | WIRE_TALLY, .shard = marker_shard };

	(void)first_item(node, scan);
	scan.shard = shard;
	return flush_report_decode(first_item(node, scan).key);
}

static void await_quiet(uint8_t node, uint16_t shard)
{
	for (uint32_t i = 0; report(node, shard).owner != OWNER; i++)
		assert_true(i < 1000);
}

static uint8_t value_at(uint8_t node)
{
	assert_int_equal(run((struct client_op) { WIRE_GET, node, .key = &key, .key_bytes = 1 }),
			 STATUS_OK);
	return done.value[0];
}

static bool drops(uint8_t to, const struct netdev_buf *buf)
{
	struct wire_header h;

	return (deaf_nodes >> to & 1) && buf->bytes > FRAME_HEADERS_BYTES &&
	       wire_header_decode(buf->data + FRAME_HEADERS_BYTES, buf->bytes - FRAME_HEADERS_BYTES,
				  &h) == WIRE_OK &&
	       h.shard == lost_shard &&
	       (rig.engine == ENGINE_RAFT || sequencer_rig_has_message(buf, lost_shard, WIRE_INV));
}

static uint64_t wall_ms(void *context)
{
	(void)context;
	return 1700000000000ull + rig.now_ns / MS;
}

/* The key starts as 3. */
static int set_up(void **state)
{
	marker_shard = slot_shard_of_key((const uint8_t *)FLUSH_MARKER_KEY,
					 sizeof(FLUSH_MARKER_KEY) - 1, SHARDS);
	lost_shard = key_shard = !marker_shard;
	for (key = 'a'; slot_shard_of_key(&key, 1, SHARDS) != key_shard;)
		key++;
	deaf_nodes = 0;
	sequencer_rig_begin_with(*state ? ENGINE_RAFT : ENGINE_HERMES, on_done);
	memset(shares, 0, sizeof(shares));
	for (uint32_t i = 0; i < rig.count * WORKERS; i++) {
		struct worker_config *config =
			&rig.node[i / WORKERS].worker[i % WORKERS]->base.config;

		config->space = shares[i / WORKERS];
		config->wall_ms = wall_ms;
	}
	rig.drops = drops;
	run_for(200 * MS);
	for (uint8_t n = 0; n < rig.count; n++) {
		assert_int_equal(run(increment(n)), STATUS_OK);
		assert_int_equal(report(n, key_shard).owner, 0);
	}
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	sequencer_rig_end();
	return 0;
}

static uint8_t orderer_of(uint16_t shard)
{
	return (uint8_t)__builtin_ctz(report(0, shard).nodes);
}

static void edits_wait_and_a_gap_changes_the_period(void **state)
{
	uint8_t node = orderer_of(key_shard);
	struct client_op escaped = { WIRE_INCR, node, .key = (const uint8_t *)".redis/0/",
				     .key_bytes = 9, .timeout_ns = 20 * MS };

	set_marker(node, FLUSH_ENFORCED);
	await_quiet(node, key_shard);
	struct flush_report first = report(node, key_shard);

	assert_int_equal(__builtin_popcount(first.nodes), *state ? 1 : 3);
	assert_int_equal(run(escaped), STATUS_BUSY);
	begin_increment(node);
	run_for(100 * MS);
	assert_int_equal(value_at(node), '3');
	assert_int_equal(report(node, key_shard).period, first.period);
	set_marker(node, FLUSH_ANNOUNCED);
	run_for(50 * MS);
	assert_int_equal(value_at(node), '4');
	assert_int_equal(done.ts.writer, first.writer);
	set_marker(node, FLUSH_ENFORCED);
	assert_int_not_equal(report(node, key_shard).period, first.period);
}

static void a_report_waits_for_an_edit_in_flight(void **state)
{
	uint8_t node = orderer_of(key_shard);

	(void)state;
	deaf_nodes = ALL_NODES & ~(1u << node);
	begin_increment(node);
	set_marker(node, FLUSH_ENFORCED);
	assert_int_equal(report(node, marker_shard).period, 1);
	assert_int_equal(report(node, key_shard).owner, 0);
	deaf_nodes = 0;
	await_quiet(node, key_shard);
	assert_int_equal(value_at(node), '4');
	assert_int_equal(report(node, key_shard).period, *state ? 2 : 1);
}

static bool drops_record(uint8_t to, const struct netdev_buf *buf)
{
	(void)to;
	return memmem(buf->data, buf->bytes, SEQUENCE_KEY, SEQUENCE_KEY_BYTES) != NULL;
}

static void a_report_waits_for_a_batch(void **state)
{
	const struct cairn_txn_op op = { .kind = CAIRN_TXN_INCR, .key = { &key, 1 }, .delta = 1 };
	const struct cairn_txn_request request = { .then_ops = &op, .then_count = 1 };

	(void)state;
	for (uint32_t is_delayed = 0; is_delayed < 2; is_delayed++) {
		struct cairn_txn_result result = { 0 };

		has_txn = true;
		assert_int_equal(txn_start(client.txns, txn_program_create(&request, &result), 0, 0,
					   rig.now_ns),
				 STATUS_OK);
		if (is_delayed) {
			rig.drops = drops_record;
			run_for(MS / 2);
			set_marker(0, FLUSH_ENFORCED);
			assert_int_equal(report(0, 0).owner, 0);
			rig.drops = NULL;
		}
		while (has_txn)
			sequencer_rig_turn();
		cairn_txn_result_free(&result);
	}
	await_quiet(0, 0);
	assert_int_equal(value_at(1), '5');
}

static void a_move_to_another_database_waits(void **state)
{
	const struct cairn_txn_op ops[] = {
		{ .kind = CAIRN_TXN_DEL, .key = { &key, 1 } },
		{ .kind = CAIRN_TXN_PUT, .key = { ".redis/1/k", 10 }, .value = { "3", 1 } }
	};
	const struct cairn_txn_request request = { .then_ops = ops, .then_count = 2 };
	struct cairn_txn_result result = { 0 };

	(void)state;
	set_marker(0, FLUSH_ENFORCED);
	await_quiet(0, 0);
	has_txn = true;
	assert_int_equal(
		txn_start(client.txns, txn_program_create(&request, &result), 0, 0, rig.now_ns),
		STATUS_OK);
	run_for(100 * MS);
	assert_int_equal(value_at(0), '3');
	set_marker(0, FLUSH_ANNOUNCED);
	while (has_txn)
		sequencer_rig_turn();
	assert_int_equal(result.status, CAIRN_OK);
	cairn_txn_result_free(&result);
}

static void a_leader_drops_the_edit_of_a_lagging_follower(void **state)
{
	uint8_t node = orderer_of(key_shard);
	uint8_t follower = (uint8_t)__builtin_ctz(~(1u << node | 1u << orderer_of(marker_shard)));

	(void)state;
	lost_shard = marker_shard;
	deaf_nodes = (uint8_t)(1u << follower);
	set_marker(node, FLUSH_ENFORCED);
	await_quiet(node, key_shard);
	begin_increment(follower);
	run_for(10 * MS);
	assert_int_equal(value_at(node), '3');
	deaf_nodes = 0;
	set_marker(node, FLUSH_ANNOUNCED);
	run_for(200 * MS);
	assert_int_equal(value_at(node), '4');
}

static void a_listing_marks_locks_and_updates_in_flight(void **state)
{
	const struct client_scan scan = { { key }, 1, WIRE_SETTLED, .shard = key_shard };
	const struct client_op lock = { WIRE_EDIT, .key = &key, .key_bytes = 1,
					.edit = { .change = EDIT_LOCK_READ, .number = 0x1234567 } };

	(void)state;
	assert_false(first_item(0, scan).unsure);
	deaf_nodes = 1u << 2;
	begin_increment(0);
	assert_true(first_item(1, scan).unsure);
	assert_int_equal(first_item(1, scan).crc, 0);
	deaf_nodes = 0;
	assert_int_equal(run(lock), STATUS_OK);
	assert_int_equal(first_item(1, scan).crc, SCAN_LOCKED);
}

#define HERMES(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)
#define RAFT(test)   cmocka_unit_test_prestate_setup_teardown(test, set_up, tear_down, &rig)

int main(void)
{
	const struct CMUnitTest tests[] = {
		HERMES(edits_wait_and_a_gap_changes_the_period),
		RAFT(edits_wait_and_a_gap_changes_the_period),
		HERMES(a_report_waits_for_an_edit_in_flight),
		RAFT(a_report_waits_for_an_edit_in_flight),
		HERMES(a_report_waits_for_a_batch),
		HERMES(a_move_to_another_database_waits),
		RAFT(a_leader_drops_the_edit_of_a_lagging_follower),
		HERMES(a_listing_marks_locks_and_updates_in_flight),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

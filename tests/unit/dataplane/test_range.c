/* SPDX-License-Identifier: Apache-2.0 */
/* Ranges and indexed scans between a client core and whole workers, with both engines. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "dataplane/client/core/client_range.h"
#include "dataplane/client/core/client_scan.h"
#include "dataplane/worker_priv.h"
#include "replication/core/hidden.h"
#include "tests/unit/dataplane/worker_rig.h"

#define SHARDS 2u

static struct client_core *core;
static struct client_completion done;
static struct client_range merge;
static struct range_lane lanes[SHARDS];
static uint32_t turns;
static void (*between_turns)(void);

static void to_client(uint8_t from, const uint8_t *payload, uint32_t bytes)
{
	assert_null(memmem(payload, bytes, "secret", 6));
	client_core_input(core, from, payload, bytes, rig.now_ns);
}

static enum status run(const struct client_op *op)
{
	uint8_t data[NETDEV_FRAME_MAX], server;
	uint16_t shard;
	uint32_t bytes;

	assert_int_equal(client_core_submit(core, op, rig.now_ns), STATUS_OK);
	for (; !client_core_complete(core, &done); turns++) {
		client_core_tick(core, rig.now_ns);
		while ((bytes = client_core_output(core, data + FRAME_HEADERS_BYTES, &server,
						   &shard, rig.now_ns)) != 0) {
			struct frame_addr to = rig_addr(server, shard);
			struct netdev_buf buf = { .data = data };

			buf.bytes = frame_udp_finish(data, bytes, &rig_client, &to);
			rig_deliver(&rig.node[server].net, &buf);
		}
		rig_turn(RIG_TURN_NS);
		if (between_turns)
			between_turns();
	}
	return done.status;
}

/* Writes or deletes the keys PREFIX0000 and so on. Each value equals its key. */
static void update(enum wire_type type, const char *prefix, uint32_t first, uint32_t end)
{
	for (uint32_t i = first; i < end; i++) {
		uint8_t key[64];
		struct client_op op = { .type = type, .key = key, .value = key };

		op.key_bytes = (uint32_t)snprintf((char *)key, sizeof(key), "%s%04u", prefix, i);
		op.value_bytes = op.key_bytes;
		assert_int_equal(run(&op), STATUS_OK);
	}
}

static uint64_t wall_ms(void *context)
{
	(void)context;
	return 1800000000000ull + rig.now_ns / 1000000;
}

static int set_up(void **state)
{
	const struct client_core_config config = { .seed = 1,
						   .retransmit_ns = 20000000,
						   .timeout_ns = 1000000000,
						   .ops_max = 1,
						   .server_count = RIG_NODES,
						   .shard_count = SHARDS };

	rig_engine = *state ? ENGINE_RAFT : ENGINE_HERMES;
	rig_make(RIG_NODES, SHARDS);
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		rig.node[n].config.store.keys_max = 8192;
		rig.node[n].config.wall_ms = wall_ms;
		rig_start(n);
	}
	rig_serve();
	rig_turn(100000000);
	rig.to_client = to_client;
	between_turns = NULL;
	core = client_core_init(malloc(client_core_size(&config)), &config);
	update(WIRE_PUT, "k", 0, 100);
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	free(core);
	rig_end();
	return 0;
}

static void open_range(const char *prefix, bool reverse)
{
	struct range range;

	range_init(&range, (const uint8_t *)prefix, (uint32_t)strlen(prefix));
	range.reverse = reverse;
	range.values = true;
	client_range_init(&merge, &range, lanes, SHARDS);
}

static enum status request_page(uint8_t node)
{
	struct range_lane *l = &lanes[!client_range_needs_page(&lanes[0])];
	struct client_op op = { .server = node };

	client_range_ask(&merge, l, core, UINT64_MAX, &op);
	if (run(&op) == STATUS_OK)
		assert_true(client_range_answer(l, done.ts) || done.ts.writer != 0);
	return done.status;
}

/* Expects exactly the keys from k`first` to k`last`. The first `nodes` take turns. */
static void expect_keys(int first, int last, uint8_t nodes)
{
	int step = first < last ? 1 : -1;
	struct scan_item item;
	char key[16];

	for (uint32_t page = 0; !client_range_has_ended(&merge); page++) {
		assert_int_equal(request_page((uint8_t)(page % nodes)), STATUS_OK);
		for (; client_range_take(&merge, &item); first += step) {
			assert_int_equal(item.key_bytes,
					 snprintf(key, sizeof(key), "k%04d", first));
			assert_memory_equal(item.key, key, item.key_bytes);
			assert_non_null(item.value);
			assert_memory_equal(item.value, key, item.key_bytes);
		}
	}
	assert_int_equal(first, last + step);
}

static void any_node_continues_a_range(void **state)
{
	(void)state;
	update(WIRE_PUT, "j", 0, 10);
	update(WIRE_PUT, "l", 0, 10);
	open_range("k", false);
	merge.page_bytes = 200;
	expect_keys(0, 99, RIG_NODES);
	rig.loss_percent = 10;
	for (uint32_t i = 0; i < 5; i++) {
		open_range("k", true);
		expect_keys(99, 0, RIG_NODES);
	}
}

/* Delivers the second datagram twice, and then the first. */
static void swap_datagrams(uint8_t from, const uint8_t *payload, uint32_t bytes)
{
	static uint8_t first[FRAME_PAYLOAD_MAX];
	static uint32_t first_bytes;

	if (first_bytes == 0) {
		first_bytes = bytes;
		memcpy(first, payload, bytes);
		return;
	}
	to_client(from, payload, bytes);
	to_client(from, payload, bytes);
	to_client(from, first, first_bytes);
	first_bytes = 0;
}

static void reordered_parts_need_no_retransmission(void **state)
{
	uint64_t retransmits = client_core_counters(core)->retransmits;

	(void)state;
	rig.to_client = swap_datagrams;
	open_range("k", false);
	expect_keys(0, 99, 1);
	assert_int_equal(client_core_counters(core)->retransmits, retransmits);
}

/* On a path that loses parts, a client that failed over after each page never completed one. */
static void repeated_failures_shorten_the_page(void **state)
{
	(void)state;
	open_range("k", false);
	assert_true(worker_set_lease(rig.node[1].worker, 1, 0, rig.now_ns));
	assert_int_equal(request_page(1), STATUS_NOT_SERVING);
	assert_int_equal(request_page(1), STATUS_NOT_SERVING);
	assert_int_equal(request_page(0), STATUS_OK);
	assert_true(lanes[0].has_head && !lanes[0].ended && lanes[0].response.bytes <= PIECE_BYTES);
}

static void every_page_needs_a_lease(void **state)
{
	(void)state;
	open_range("k", false);
	merge.page_bytes = 200;
	assert_int_equal(request_page(1), STATUS_OK);
	assert_true(lanes[0].has_head); /* after one round trip */
	assert_true(worker_set_lease(rig.node[1].worker, 1, 0, rig.now_ns));
	assert_int_equal(request_page(1), STATUS_NOT_SERVING);
}

static void a_write_in_flight_is_unsure(void **state)
{
	const struct client_op put = { WIRE_PUT, .key = (const uint8_t *)"{n}", .key_bytes = 3,
				       .timeout_ns = 1000000 };
	struct scan_item item;

	(void)state;
	rig.node[2].net.down = true;
	assert_int_equal(run(&put), STATUS_UNKNOWN);
	open_range("{n}", false);
	assert_int_equal(request_page(1), STATUS_OK);
	assert_true(client_range_take(&merge, &item) && item.unsure);
	assert_true(client_range_has_ended(&merge)); /* a hash tag needs one shard */
}

static struct key_order *index_of_node_0(void)
{
	return store_order(worker_store(rig.node[0].worker));
}

static void unlink_all(void)
{
	for (uint16_t shard = 0; shard < SHARDS; shard++)
		key_order_unlink_shard(index_of_node_0(), shard);
}

/* Returns the number of keys that a scan at node 0 finds. */
static uint64_t scan(const char *prefix, uint8_t flags)
{
	struct client_scan s = { .prefix_bytes = (uint16_t)strlen(prefix), .flags = flags };

	memcpy(s.prefix, prefix, s.prefix_bytes);
	for (turns = 0; !s.ended;) {
		struct client_op op = { 0 };

		client_scan_ask(&s, &op);
		assert_int_equal(run(&op), STATUS_OK);
		client_scan_answer(&s, done.ts, done.value, done.value_bytes, SHARDS);
		assert_true(turns < 10000);
	}
	return s.sum.keys;
}

static void requests_wait_for_the_index(void **state)
{
	(void)state;
	update(WIRE_PUT, "l", 0, 900);
	unlink_all();
	rig_turn(RIG_TURN_NS);
	assert_in_range(index_of_node_0()->backlog, 990, 1010);
	assert_true(worker_deadline_ns(rig.node[0].worker) <= rig.now_ns);
	/* This makes the wait too long for one request. */
	rig.node[0].worker->base.config.scan_keys = 1;
	open_range("k", false);
	expect_keys(0, 99, 1);
	unlink_all();
	assert_int_equal(scan("k", 0), 100);
	unlink_all();
	assert_int_equal(scan("k", WIRE_BY_KEY), 100);
}

/* A worker that reported no work slept after every few keys, so a listing waited for seconds. */
static void linking_counts_as_work_once_writes_end(void **state)
{
	struct worker *w = rig.node[0].worker;

	(void)state;
	update(WIRE_PUT, "l", 0, 900);
	unlink_all();
	assert_false(scan_index_poll(&w->shards, true));
	rig.now_ns += 20000000;
	while (index_of_node_0()->backlog != 0)
		assert_int_not_equal(worker_poll(w, rig.now_ns), 0);
}

static void put_expiring(const char *key, uint64_t ttl_ms)
{
	const struct edit edit = { .change = EDIT_PUT,
				   .timing = EDIT_IN,
				   .deadline.due_ms = ttl_ms };
	struct client_op op = { .type = WIRE_EDIT, .edit = edit };

	op.key = op.value = (const uint8_t *)key;
	op.key_bytes = op.value_bytes = (uint32_t)strlen(key);
	assert_int_equal(run(&op), STATUS_OK);
	rig_turn(5000000);
}

static void short_lived_keys_are_linked_only_on_demand(void **state)
{
	(void)state;
	put_expiring("session", 5000);
	put_expiring("k0101", 5000);
	put_expiring("k0100", 5000);
	put_expiring("k0102", 60000);
	assert_int_equal(index_of_node_0()->deferred, 3);
	open_range("k00", false);
	expect_keys(0, 99, 1);
	assert_int_equal(index_of_node_0()->deferred, 3);
	assert_int_equal(scan("k0100", 0), 1);
	put_expiring("k0103", 5000);
	assert_int_equal(index_of_node_0()->deferred, 0);
	open_range("k", true);
	expect_keys(103, 0, RIG_NODES);
}

static void pages_have_the_ttls_of_their_values(void **state)
{
	struct scan_item item[3];

	(void)state;
	put_expiring("{t}0", 60000);
	put_expiring("{t}1", 1ull << 33);
	update(WIRE_PUT, "{t}2", 0, 1);
	open_range("{t}", false);
	while (!lanes[0].has_head)
		assert_int_equal(request_page(0), STATUS_OK);
	for (size_t i = 0; i < ARRAY_LEN(item); i++)
		assert_true(client_range_take(&merge, &item[i]) && item[i].value);
	assert_in_range(item[0].place, 59000, 60000);
	assert_int_equal(item[1].place, SCAN_TTL_UNKNOWN);
	assert_int_equal(item[2].place, SCAN_PERMANENT);
}

static void deferral_ends_without_a_request(void **state)
{
	(void)state;
	put_expiring("session", 5000);
	assert_int_equal(index_of_node_0()->deferred, 1);
	rig.node[0].worker->shards.scans.recall_ns = rig.now_ns;
	rig_turn(5000000);
	assert_int_equal(index_of_node_0()->deferred, 0);
	put_expiring("another", 5000);
	assert_int_equal(index_of_node_0()->deferred, 1);
}

/* Replaces every fork while a request is parked. */
static void rebuild_index(void)
{
	unlink_all();
	while (index_of_node_0()->backlog != 0)
		key_order_link(index_of_node_0(), 100);
}

static void a_parked_request_keeps_a_key(void **state)
{
	(void)state;
	rig_turn(5000000);
	rig.node[0].worker->base.config.scan_keys = 3;
	between_turns = rebuild_index;
	open_range("k", false);
	expect_keys(0, 99, 1);
}

static void empty_pages_make_progress(void **state)
{
	(void)state;
	rig.node[0].worker->base.config.sweep_ns = UINT64_MAX; /* keeps the tombstones */
	update(WIRE_PUT, HIDDEN_LOGS "secret", 0, 600);
	update(WIRE_PUT, "j", 0, 600);
	update(WIRE_DEL, "j", 0, 600);
	rig_turn(5000000);
	rig.node[0].worker->base.config.scan_keys = 1;
	open_range("", false);
	expect_keys(0, 99, 1);
	open_range("", true);
	expect_keys(99, 0, 1);
	assert_int_equal(scan(".", WIRE_BY_KEY), 0);
	assert_true(turns < 50);
}

/* With one key per slice, the number of turns shows how many keys a request has visited. */
static void a_prefix_costs_what_it_holds(void **state)
{
	const uint8_t size = WIRE_COUNT | WIRE_BY_KEY | WIRE_TALLY;

	(void)state;
	update(WIRE_PUT, ".redis/7/", 0, 1200);
	update(WIRE_DEL, ".redis/7/", 0, 10);
	rig_turn(5000000);
	assert_int_equal(scan(".redis/7/", 0), 1190);
	assert_int_equal(scan(".redis/7/", WIRE_BY_KEY | WIRE_SUMS), 1190);
	rig.node[0].worker->base.config.scan_keys = 1;
	assert_int_equal(scan(".redis/7/", WIRE_BY_KEY | WIRE_COUNT), 1190);
	assert_int_equal(scan("k001", 0), 10);
	assert_true(turns < 50);
	assert_int_equal(scan(".redis/7/", size), 1190);
	assert_true(turns < 50);
	assert_int_equal(scan(".redis/", size | WIRE_EXCEPT), 100);
	assert_true(turns < 150);
}

static void malformed_requests_are_rejected(void **state)
{
	uint8_t value[RANGE_REQUEST_BYTES_MAX] = { [2] = 1 };
	struct wire_message m = { WIRE_SCAN, WIRE_RANGE, .value = value };

	(void)state;
	assert_false(range_request_ok(&m));
	m.value_bytes = RANGE_HEAD_BYTES + RANGE_BOUND_BYTES_MAX;
	assert_true(range_request_ok(&m));
	m.key_bytes = 1;
	assert_false(range_request_ok(&m));
	value[5] = 1;
	assert_true(range_request_ok(&m));
	m.flags |= WIRE_EXCEPT;
	assert_false(range_request_ok(&m));
	m.flags = WIRE_BY_KEY;
	assert_false(range_request_ok(&m));
	m.flags = WIRE_RANGE;
	m.value_bytes = RANGE_HEAD_BYTES;
	assert_false(range_request_ok(&m));
}

#define HERMES(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)
#define BOTH(test) \
	HERMES(test), cmocka_unit_test_prestate_setup_teardown(test, set_up, tear_down, &rig)

int main(void)
{
	const struct CMUnitTest tests[] = {
		BOTH(any_node_continues_a_range),
		HERMES(repeated_failures_shorten_the_page),
		HERMES(reordered_parts_need_no_retransmission),
		HERMES(every_page_needs_a_lease),
		HERMES(a_write_in_flight_is_unsure),
		BOTH(requests_wait_for_the_index),
		BOTH(linking_counts_as_work_once_writes_end),
		BOTH(short_lived_keys_are_linked_only_on_demand),
		BOTH(pages_have_the_ttls_of_their_values),
		HERMES(deferral_ends_without_a_request),
		BOTH(a_parked_request_keeps_a_key),
		HERMES(empty_pages_make_progress),
		BOTH(a_prefix_costs_what_it_holds),
		cmocka_unit_test(malformed_requests_are_rejected),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* The polling loop's background budget and timing, and the batching of updates at their source. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "dataplane/client/core/core.h"
#include "dataplane/client/core/pacing.h"
#include "dataplane/log/log_priv.h"
#include "dataplane/worker_priv.h"
#include "storage/pace.h"
#include "tests/unit/dataplane/worker_rig.h"

#define MS	 1000000ull
#define KEYS	 2000u
#define ROUND_NS (25ull * RIG_TURN_NS)

static struct client_core *core;
static uint32_t completed;
static uint64_t longest_ns; /* of the completed operations */

static void receive(uint8_t from, const uint8_t *payload, uint32_t bytes)
{
	client_core_input(core, from, payload, bytes, rig.now_ns);
}

/* Runs one iteration of the client and of each worker. */
static void turn(void)
{
	uint8_t data[NETDEV_FRAME_MAX], *payload = data + FRAME_HEADERS_BYTES, server;
	struct client_completion done;
	uint16_t shard;
	uint32_t bytes;

	if (rig.now_ns >= client_core_deadline_ns(core))
		client_core_tick(core, rig.now_ns);
	while ((bytes = client_core_output(core, payload, &server, &shard, rig.now_ns)) != 0) {
		struct frame_addr to = rig_addr(server, shard);
		struct netdev_buf buf = { data, frame_udp_finish(data, bytes, &rig_client, &to),
					  0 };

		rig_deliver(&rig.node[server].net, &buf);
	}
	rig_turn(RIG_TURN_NS);
	for (; client_core_complete(core, &done); completed++) {
		assert_int_equal(done.status, STATUS_OK);
		longest_ns = max_u64(longest_ns, rig.now_ns - done.tag);
	}
}

static void submit(enum wire_type type, uint32_t key)
{
	static const uint8_t value[400];
	struct client_op op = { .type = type,
				.tag = rig.now_ns,
				.key = (const uint8_t *)&key,
				.key_bytes = sizeof(key),
				.value = value,
				.value_bytes = sizeof(value) };

	while (client_core_submit(core, &op, rig.now_ns) != STATUS_OK)
		turn();
}

/* Completes all operations, and returns the longest latency since the previous call. */
static uint64_t drain(void)
{
	uint64_t ns;

	while (client_core_open(core) != 0)
		turn();
	ns = longest_ns;
	longest_ns = 0;
	return ns;
}

static int start(void **state)
{
	const struct client_core_config config = { .seed = 5,
						   .cluster = RIG_CLUSTER,
						   .retransmit_ns = 20 * MS,
						   .timeout_ns = 2000 * MS,
						   .ops_max = 64,
						   .server_count = RIG_NODES,
						   .shard_count = 1 };

	(void)state;
	rig_make(RIG_NODES, 1);
	rig.to_client = receive;
	core = client_core_init(aligned_alloc(64, round_up(client_core_size(&config), 64)),
				&config);
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		struct worker_config *c = &rig.node[n].config;

		c->slice_keys = SLICE_KEYS_SPIN;
		c->session_window = 64;
		c->store.keys_max = 4 * KEYS;
		c->store.blob_bytes = 8 << 20;
		rig_start(n);
	}
	rig_serve();
	rig_turn(50 * MS);
	submit(WIRE_PUT, 0);
	(void)drain();
	return 0;
}

static int stop(void **state)
{
	(void)state;
	free(core);
	rig_end();
	return 0;
}

static void update_all(enum wire_type type)
{
	for (uint32_t key = 0; key < KEYS; key++)
		submit(type, key);
	(void)drain();
}

static uint64_t batches(uint8_t node)
{
	return wal_counters(rig.node[node].worker->log.wal)->batches;
}

static void compaction_takes_small_steps_but_writes_large_batches(void **state)
{
	struct worker *w = rig.node[0].worker;
	struct ring *ring = &w->log.ring;
	uint64_t first_batch;

	(void)state;
	update_all(WIRE_PUT);
	assert_true(space_begin_segment(&w->log));
	rig_turn(5 * MS);
	first_batch = batches(0);
	ring->urgent = wal_segment(w->log.wal) - 1;
	for (uint32_t i = 0; ring->below <= ring->urgent; i++) {
		uint64_t before = ring->relocations;

		turn();
		assert_in_range(ring->relocations - before, 0, 2 * SLICE_KEYS_SPIN);
		assert_true(i < KEYS && (!ring->active || worker_deadline_ns(w) <= rig.now_ns));
	}
	assert_true(ring->relocations >= KEYS);
	assert_in_range(batches(0) - first_batch, 1, KEYS / 40);
	rig_turn(5 * MS);
	assert_false(wal_busy(w->log.wal));
}

static void a_write_does_not_wait_for_held_relocations(void **state)
{
	uint64_t alone_ns;

	(void)state;
	submit(WIRE_PUT, 1);
	alone_ns = drain();
	rig.node[1].worker->background.relocation_ns = rig.now_ns + 10 * MS;
	submit(WIRE_PUT, 1);
	assert_in_range(drain(), 0, 2 * alone_ns);
}

static void the_sweep_continues_in_the_next_iteration(void **state)
{
	struct worker *w = rig.node[0].worker;

	(void)state;
	w->base.config.sweep_ns = UINT64_MAX;
	update_all(WIRE_PUT);
	update_all(WIRE_DEL);
	rig_turn(50 * MS);
	assert_int_equal(store_usage(w->log.store).keys, KEYS);
	w->base.config.sweep_ns = MS;
	for (uint32_t i = 0; store_usage(w->log.store).keys != 0; i++) {
		uint64_t before = w->shards.sweep_visits;

		turn();
		assert_in_range(w->shards.sweep_visits - before, 0, SLICE_KEYS_SPIN);
		assert_true(i < 4 * KEYS);
	}
}

/* Writes one key per iteration for ten rounds, on disks that have stalled. */
static void write_in_rounds(uint64_t datagrams_min, uint64_t datagrams_max)
{
	uint64_t alone_ns, first_batch, sent;

	submit(WIRE_PUT, 1);
	alone_ns = drain();
	first_batch = batches(1);
	sent = client_core_counters(core)->datagrams_sent;
	for (uint32_t key = 0; key < 10 * ROUND_NS / RIG_TURN_NS; key++) {
		for (uint8_t n = 0; n < RIG_NODES; n++) {
			struct pace *pace = wal_pace(rig.node[n].worker->log.wal);

			pace->pause_ns = n == 0 ? ROUND_NS : 10 * ROUND_NS;
			pace->is_light = false;
		}
		submit(WIRE_PUT, key);
		turn();
	}
	assert_in_range(drain(), ROUND_NS / 2, 2 * ROUND_NS + 2 * alone_ns);
	assert_in_range(batches(1) - first_batch, 8, 30);
	assert_in_range(client_core_counters(core)->datagrams_sent - sent, datagrams_min,
			datagrams_max);
	for (uint32_t i = 0; i < 3; i++) { /* only the first lone write follows a large batch */
		submit(WIRE_PUT, 1);
		assert_true(drain() <= 2 * alone_ns || i == 0);
	}
}

static void only_the_coordinator_delays_a_round(void **state)
{
	(void)state;
	write_in_rounds(250, 250);
}

static void a_busy_client_fills_its_datagrams(void **state)
{
	(void)state;
	assert_false(pacing_allow(core, true));
	write_in_rounds(250 / 3, 160); /* a datagram holds three of these updates */
}

static void a_waiting_update_blocks_no_read(void **state)
{
	struct worker *w = rig.node[0].worker;

	(void)state;
	*wal_pace(w->log.wal) = (struct pace) { .pause_ns = ROUND_NS,
						.began_ns = rig.now_ns,
						.sample_ns = rig.now_ns };
	turn();
	completed = 0;
	submit(WIRE_PUT, 0);
	submit(WIRE_GET, 0);
	turn();
	assert_int_equal(completed, 1);
	assert_int_equal(w->rx.gather.count, 1);
	assert_true(gather_deadline_ns(&w->rx.gather) <= rig.now_ns + ROUND_NS);
	assert_in_range(drain(), ROUND_NS / 2, 2 * ROUND_NS);
}

static void a_round_waits_for_log_space(void **state)
{
	struct worker *w = rig.node[0].worker;
	int64_t owed = w->log.ring.owed;

	(void)state;
	rig_turn(5 * MS); /* any further log write could refresh the accounting */
	*wal_pace(w->log.wal) = (struct pace) { .pause_ns = ROUND_NS,
						.began_ns = rig.now_ns,
						.sample_ns = rig.now_ns };
	turn();
	submit(WIRE_PUT, 0);
	turn();
	assert_int_equal(w->rx.gather.count, 1);
	w->log.ring.owed = space_free(&w->log); /* no update fits */
	rig_turn(2 * ROUND_NS);
	assert_int_equal(w->rx.gather.count, 1);
	assert_true(gather_deadline_ns(&w->rx.gather) > rig.now_ns);
	w->log.ring.owed = owed;
	(void)drain();
	assert_int_equal(client_core_counters(core)->retransmits, 0);
}

static void the_longest_iteration_is_reported_for_a_window(void **state)
{
	struct loop_timer t = { 0 };
	struct loop_maxima recent;

	(void)state;
	(void)loop_recent(&t, 0);
	loop_start(&t, 100);
	loop_lap(&t, LOOP_REQUESTS, 130);
	loop_lap(&t, LOOP_COMPACTION, 180);
	loop_lap(&t, LOOP_LOG, 190);
	loop_start(&t, 1000);
	loop_lap(&t, LOOP_REQUESTS, 1070);
	(void)loop_recent(&t, LOOP_WINDOW_NS);
	recent = loop_recent(&t, 2 * LOOP_WINDOW_NS - 1);
	assert_int_equal(recent.iteration_ns, 90);
	assert_string_equal(loop_step_name(recent.cause), "compaction");
	assert_int_equal(recent.step_ns[LOOP_REQUESTS], 70);
	assert_int_equal(loop_recent(&t, 2 * LOOP_WINDOW_NS).iteration_ns, 0);
}

#define CLUSTER_TEST(name) cmocka_unit_test_setup_teardown(name, start, stop)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CLUSTER_TEST(compaction_takes_small_steps_but_writes_large_batches),
		CLUSTER_TEST(a_write_does_not_wait_for_held_relocations),
		CLUSTER_TEST(the_sweep_continues_in_the_next_iteration),
		CLUSTER_TEST(only_the_coordinator_delays_a_round),
		CLUSTER_TEST(a_busy_client_fills_its_datagrams),
		CLUSTER_TEST(a_waiting_update_blocks_no_read),
		CLUSTER_TEST(a_round_waits_for_log_space),
		cmocka_unit_test(the_longest_iteration_is_reported_for_a_window),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

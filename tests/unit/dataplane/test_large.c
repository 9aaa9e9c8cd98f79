/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Large values between the client core and complete workers, with packet loss, restarts and state
 * transfers.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "dataplane/worker_priv.h"
#include "replication/core/slot.h"
#include "replication/core/transfer/pieces.h"
#include "replication/raft_shard/raft_shard.h"
#include "replication/replica.h"
#include "replication/replica_inspect.h"
#include "storage/body.h"
#include "tests/unit/dataplane/large_rig.h"

#define SMALL_RIG    (64u << 10) /* the largest value that the rig's stores take as they are */
#define CROWD	     200u	 /* operations, fewer than a session's window */
#define CROWD_BYTES  5000u
#define LAG	     100u     /* entries that a node lacks */
#define HEARTBEAT_NS 1000000u /* of the rig */

static void all_sizes_with_packet_loss(void **state)
{
	static const uint32_t sizes[] = { 849, 1300, 1361, 20000, SMALL_RIG };

	for (uint32_t percent = 0; percent <= 10; percent += 5) {
		begin(3, *state ? ENGINE_RAFT : ENGINE_HERMES);
		rig.loss_percent = percent;
		for (uint32_t i = 0; i < ARRAY_LEN(sizes); i++) {
			assert_int_equal(put("k", i, sizes[i]), STATUS_OK);
			expect((uint8_t)(i % 3), "k", i, sizes[i]);
		}
		end();
	}
}

/* The node takes 60 ms for each poll, which is twelve times the first timeout for fragments. */
static void slow_node_is_not_flooded(void **state)
{
	struct client_op op = op_of(WIRE_GET, "k");

	(void)state;
	begin_at(1, ENGINE_HERMES, 8);
	assert_int_equal(put("k", 1, LARGEST / 2), STATUS_OK);
	op.body = read_buffer;
	op.body_bytes = sizeof(read_buffer);
	rig.reply_frames = 0;
	assert_int_equal(client_core_submit(core, &op, rig.now_ns), STATUS_OK);
	for (uint32_t ms = 1; !client_core_complete(core, &done); ms++) {
		rig.now_ns += 1000000;
		client_core_tick(core, rig.now_ns);
		send_all();
		if (ms % 60 == 0)
			rig_turn(100000);
	}
	assert_int_equal(done.status, STATUS_OK);
	assert_memory_equal(read_buffer, value, LARGEST / 2);
	assert_in_range(rig.reply_frames, 1, 2 * (LARGEST / 2 / PIECE_BYTES));
	end();
}

/* Duplicates every response, and has an outage of 2 ms after each 32. */
static void take_unreliably(uint8_t from, const uint8_t *payload, uint32_t bytes)
{
	static uint64_t count, outage_end_ns;

	if (rig.now_ns < outage_end_ns)
		return;
	take(from, payload, bytes);
	take(from, payload, bytes);
	if (++count % 32 == 0)
		outage_end_ns = rig.now_ns + 2000000;
}

static void read_survives_loss_with_duplicates(void **state)
{
	struct client_op op = op_of(WIRE_GET, "k");

	(void)state;
	begin_at(3, ENGINE_HERMES, 8);
	assert_int_equal(put("k", 1, LARGEST / 3), STATUS_OK);
	rig.to_client = take_unreliably;
	op.body = read_buffer;
	op.body_bytes = sizeof(read_buffer);
	assert_int_equal(run(&op)->status, STATUS_OK);
	assert_memory_equal(read_buffer, value, LARGEST / 3);
	end();
}

static void updates_of_all_kinds(void **state)
{
	struct client_op op;
	struct op_ts ts;

	begin(3, *state ? ENGINE_RAFT : ENGINE_HERMES);
	assert_int_equal(put("k", 1, 30000), STATUS_OK);
	ts = done.ts;
	op = op_of(WIRE_GET, "k"); /* a client without large values */
	assert_int_equal(run(&op)->status, STATUS_TOO_LARGE);
	assert_int_equal(done.number, 30000);
	assert_int_equal(done.value_bytes, 0);
	op = op_of(WIRE_INCR, "k");
	op.delta = 1;
	assert_int_equal(run(&op)->status, STATUS_NOT_A_NUMBER);
	fill(2, 40000);
	op = op_of(WIRE_CAS, "k");
	op.expected = ts;
	op.body = value;
	op.body_bytes = 40000;
	assert_int_equal(run(&op)->status, STATUS_OK);
	assert_int_equal(run(&op)->status, STATUS_CONFLICT);
	expect(1, "k", 2, 40000);
	op = op_of(WIRE_PUT, "k");
	op.value = (const uint8_t *)"small";
	op.value_bytes = 5;
	assert_int_equal(run(&op)->status, STATUS_OK);
	fill(3, 50000);
	op = op_of(WIRE_CASV, "k");
	op.compare = (const uint8_t *)"smalL";
	op.compare_bytes = 5;
	op.body = value;
	op.body_bytes = 50000;
	assert_int_equal(run(&op)->status, STATUS_CONFLICT);
	op.compare = (const uint8_t *)"small";
	assert_int_equal(run(&op)->status, STATUS_OK);
	expect(2, "k", 3, 50000);
	op = op_of(WIRE_DEL, "k");
	assert_int_equal(run(&op)->status, STATUS_OK);
	rig_turn(4000000000);
	for (uint8_t n = 0; n < 3; n++)
		assert_int_equal(store_bodies(worker_store(rig.node[n].worker))->count, 0);
	end();
}

/* Concurrent values exceed the memory. Some wait, and all succeed. */
static void concurrent_values_exceed_memory(void **state)
{
	struct client_op op;
	char key[OPS][8];
	uint32_t ended = 0;

	begin_at(3, *state ? ENGINE_RAFT : ENGINE_HERMES, 16);
	fill(5, 500000);
	for (uint32_t i = 0; i < OPS; i++) {
		snprintf(key[i], sizeof(key[i]), "k%u", i);
		op = op_of(WIRE_PUT, key[i]);
		op.server = (uint8_t)(i % 3);
		op.body = value;
		op.body_bytes = 500000;
		assert_int_equal(client_core_submit(core, &op, rig.now_ns), STATUS_OK);
	}
	for (uint32_t i = 0; i < 100000 && ended < OPS; i++) {
		if (!turn())
			continue;
		assert_int_equal(done.status, STATUS_OK);
		ended++;
	}
	assert_int_equal(ended, OPS);
	for (uint32_t i = 0; i < OPS; i++)
		expect((uint8_t)(i % 3), key[i], 5, 500000);
	end();
}

/*
 * Far more operations start than may be in flight. Each gets its turn without a retransmission,
 * which would take at least 20 ms.
 */
static void queued_operations_need_no_retransmission(void **state)
{
	static char key[CROWD][8];

	begin_ops(3, *state ? ENGINE_RAFT : ENGINE_HERMES, 16, 16, CROWD);
	fill(5, CROWD_BYTES);
	for (uint32_t round = 0; round < 2; round++) {
		uint32_t ended = 0;

		for (uint32_t i = 0; i < CROWD; i++) {
			struct client_op op;

			snprintf(key[i], sizeof(key[i]), "k%u", i);
			op = op_of(round == 0 ? WIRE_PUT : WIRE_GET, key[i]);
			op.body = round == 0 ? value : read_buffer + i * CROWD_BYTES;
			op.body_bytes = CROWD_BYTES;
			assert_int_equal(client_core_submit(core, &op, rig.now_ns), STATUS_OK);
		}
		while (ended < CROWD)
			for (bool more = turn(); more; more = client_core_complete(core, &done)) {
				assert_int_equal(done.status, STATUS_OK);
				ended++;
			}
		assert_int_equal(client_core_counters(core)->retransmits, 0);
		for (uint32_t i = 0; round == 1 && i < CROWD; i++)
			assert_memory_equal(read_buffer + i * CROWD_BYTES, value, CROWD_BYTES);
	}
	end();
}

/* Two concurrent reads from one node never mix their fragments, despite packet loss. */
static void two_concurrent_reads(void **state)
{
	struct client_op op;
	uint32_t ended = 0;

	(void)state;
	begin(1, ENGINE_HERMES);
	assert_int_equal(put("a", 1, 50000), STATUS_OK);
	assert_int_equal(put("b", 2, 50000), STATUS_OK);
	rig.loss_percent = 10;
	for (uint32_t i = 0; i < 2; i++) {
		op = op_of(WIRE_GET, i == 0 ? "a" : "b");
		op.body = read_buffer + i * 50000;
		op.body_bytes = 50000;
		assert_int_equal(client_core_submit(core, &op, rig.now_ns), STATUS_OK);
	}
	for (uint32_t i = 0; i < 100000 && ended < 2; i++) {
		if (!turn())
			continue;
		assert_int_equal(done.status, STATUS_OK);
		ended++;
	}
	assert_int_equal(ended, 2);
	for (uint32_t i = 0; i < 2; i++) {
		fill(1 + i, 50000);
		assert_memory_equal(read_buffer + i * 50000, value, 50000);
	}
	assert_int_equal(client_core_counters(core)->drop_wire[WIRE_BAD_CHECKSUM], 0);
	end();
}

/* Starts a read of each letter in `keys`, one per step. Returns the steps until all have ended. */
static uint32_t steps_to_read(const char *keys)
{
	const uint32_t count = (uint32_t)strlen(keys);
	uint32_t steps = 0;

	for (uint32_t ended = 0; ended < count; steps++) {
		if (steps < count) {
			const char key[] = { keys[steps], '\0' };
			struct client_op op = op_of(WIRE_GET, key);

			op.body = read_buffer + (size_t)steps * SMALL_RIG;
			op.body_bytes = SMALL_RIG;
			assert_int_equal(client_core_submit(core, &op, rig.now_ns), STATUS_OK);
		}
		if (turn()) {
			assert_int_equal(done.status, STATUS_OK);
			ended++;
		}
	}
	return steps;
}

static void reads_of_one_value_do_not_stall(void **state)
{
	(void)state;
	begin(1, ENGINE_HERMES);
	for (char key[] = "a"; key[0] <= 'd'; key[0]++)
		assert_int_equal(put(key, 1, SMALL_RIG), STATUS_OK);
	uint32_t separate = steps_to_read("abcd");

	assert_in_range(steps_to_read("aaaa"), 1, separate);
	end();
}

/* A node crashes halfway through an upload. The client fails over, and the update runs once. */
static void failover_during_upload(void **state)
{
	struct view v = { .epoch = 2, .members = 6 };
	struct client_op op;

	begin_at(3, *state ? ENGINE_RAFT : ENGINE_HERMES, 16);
	assert_int_equal(put("k", 1, 1000), STATUS_OK);
	fill(7, LARGEST);
	op = op_of(WIRE_PUT, "k");
	op.body = value;
	op.body_bytes = LARGEST;
	assert_int_equal(client_core_submit(core, &op, rig.now_ns), STATUS_OK);
	for (uint32_t i = 0; i < 8; i++)
		assert_false(turn());
	rig_stop(0);
	for (uint8_t n = 0; n < 3; n++) {
		v.incarnation[n] = rig.node[n].sb.incarnation;
		v.since[n] = 1;
	}
	rig_install(&v);
	for (uint32_t i = 0; i < 100000 && !turn(); i++)
		;
	assert_int_equal(done.status, STATUS_OK);
	expect(1, "k", 7, LARGEST);
	expect(2, "k", 7, LARGEST);
	end();
}

/* Every node returns several values of the maximum size, also after a full restart. */
static void maximum_size(void **state)
{
	char key[8];

	begin_at(3, *state ? ENGINE_RAFT : ENGINE_HERMES, 16);
	rig.loss_percent = 5;
	for (uint32_t i = 0; i < 4; i++) {
		snprintf(key, sizeof(key), "k%u", i);
		assert_int_equal(put(key, i, LARGEST), STATUS_OK);
		for (uint8_t n = 0; n < 3; n++)
			expect(n, key, i, LARGEST);
	}
	end();
}

/*
 * A lagging Raft node receives entries whose bodies no node has any more. It accepts them without
 * the bodies, and converges.
 */
static void lagging_node_skips_freed_bodies(void **state)
{
	(void)state;
	begin_at(3, ENGINE_RAFT, 4);
	rig.node[2].net.down = true;
	for (uint32_t i = 0; i < 20; i++)
		assert_int_equal(put("k", i, 50000), STATUS_OK);
	rig_turn(3000000000);
	assert_int_equal(store_bodies(worker_store(rig.node[0].worker))->count, 1);
	rig.node[2].net.down = false;
	rig_turn(1000000000);
	expect(2, "k", 19, 50000);
	end();
}

/*
 * A Raft node that lacks many bodies fetches them concurrently. It accepts the entries in order as
 * soon as it can, instead of one per heartbeat.
 */
static void catch_up(uint32_t bytes)
{
	uint64_t since_ns;
	char key[8];

	begin_at(3, ENGINE_RAFT, 16);
	rig.node[2].net.down = true;
	for (uint32_t i = 0; i < LAG; i++) {
		snprintf(key, sizeof(key), "k%u", i);
		assert_int_equal(put(key, i, bytes), STATUS_OK);
	}
	rig.node[2].net.down = false;
	since_ns = rig.now_ns;
	while (raft_shard_applied(worker_replica(rig.node[2].worker, 0)) <
	       raft_shard_applied(worker_replica(rig.node[0].worker, 0)))
		rig_turn(100000);
	assert_in_range(rig.now_ns - since_ns, 0, LAG * HEARTBEAT_NS / 4);
	for (uint32_t i = 0; i < LAG; i++) {
		snprintf(key, sizeof(key), "k%u", i);
		expect(2, key, i, bytes);
	}
	end();
}

static void lagging_node_catches_up(void **state)
{
	(void)state;
	catch_up(5000);
	catch_up(PUSH_BYTES_MAX + 1); /* too large to be sent with its entry */
}

/*
 * A Raft node that starts while a peer is down never learns that peer's capabilities. It must not
 * assume an older release.
 */
static void restart_while_a_peer_is_down(void **state)
{
	struct view v = { .epoch = 2, .members = 7 };
	struct client_op op = op_of(WIRE_PUT, "k");

	(void)state;
	begin_at(3, ENGINE_RAFT, 4);
	rig_stop(2);
	rig_stop(1);
	rig_start(1);
	for (uint8_t n = 0; n < 3; n++) {
		v.incarnation[n] = rig.node[n].sb.incarnation;
		v.since[n] = n == 1 ? 2 : 1;
	}
	rig_install(&v);
	rig_turn(1000000000);
	fill(5, 20000);
	op.server = 1;
	op.any = false;
	op.body = value;
	op.body_bytes = 20000;
	assert_int_equal(run(&op)->status, STATUS_OK);
	expect(1, "k", 5, 20000);
	end();
}

/*
 * Overwrites of a few keys total far more than the memory, and then all nodes restart. Recovery
 * needs no additional memory, and each node recovers its values locally.
 */
static void all_nodes_restart(void **state)
{
	struct view v = { .epoch = 2, .members = 7, .recovered = 7 };
	char key[8];

	begin(3, *state ? ENGINE_RAFT : ENGINE_HERMES);
	for (uint32_t i = 0; i < 8; i++) {
		snprintf(key, sizeof(key), "k%u", i);
		assert_int_equal(put(key, i, SMALL_RIG), STATUS_OK);
	}
	for (uint32_t i = 0; i < 60; i++) {
		assert_int_equal(put(i % 3 == 0 ? "a" : "b", i, SMALL_RIG - i), STATUS_OK);
		rig_turn(100000000);
	}
	rig_turn(100000000);
	for (uint8_t n = 0; n < 3; n++)
		rig_stop(n);
	for (uint8_t n = 0; n < 3; n++) {
		rig_start(n);
		assert_int_equal(store_bodies(worker_store(rig.node[n].worker))->unfinished, 0);
		v.incarnation[n] = rig.node[n].sb.incarnation;
		v.since[n] = 2;
	}
	rig_install(&v);
	rig_turn(1000000000);
	for (uint8_t n = 0; n < 3; n++) {
		expect(n, "a", 57, SMALL_RIG - 57);
		expect(n, "b", 59, SMALL_RIG - 59);
		for (uint32_t i = 0; i < 8; i++) {
			snprintf(key, sizeof(key), "k%u", i);
			expect(n, key, i, SMALL_RIG);
		}
	}
	end();
}

/* Installs a view without node 2. rejoin_node_2() starts that node and lets it catch up. */
static void exclude_node_2(struct view *v)
{
	for (uint8_t n = 0; n < 3; n++) {
		v->incarnation[n] = rig.node[n].sb.incarnation;
		v->since[n] = 1;
	}
	rig_install(v);
}

static void rejoin_node_2(struct view *v)
{
	rig_start(2);
	v->epoch = 3;
	v->shadows = 4;
	v->incarnation[2] = rig.node[2].sb.incarnation;
	v->since[2] = 3;
	rig_install(v);
	for (uint32_t i = 0; i < 500 && !worker_joined(rig.node[2].worker); i++)
		rig_turn(10000000);
	assert_true(worker_joined(rig.node[2].worker));
}

/* A returning node catches up on large values too. */
static void joiner_receives_large_values(void **state)
{
	struct view v = { .epoch = 2, .members = 3 };
	char key[8];

	begin_at(3, *state ? ENGINE_RAFT : ENGINE_HERMES, 16);
	assert_int_equal(put("old", 77, LARGEST), STATUS_OK);
	rig_stop(2);
	exclude_node_2(&v);
	for (uint32_t i = 0; i < 40; i++) {
		snprintf(key, sizeof(key), "k%u", i);
		assert_int_equal(put(key, i, 10000 + 9000 * i), STATUS_OK);
	}
	rejoin_node_2(&v);
	v.epoch = 4;
	v.members = 7;
	v.shadows = 0;
	rig_install(&v);
	expect(2, "old", 77, LARGEST);
	for (uint32_t i = 0; i < 40; i++) {
		snprintf(key, sizeof(key), "k%u", i);
		expect(2, key, i, 10000 + 9000 * i);
	}
	end();
}

/*
 * The restarted leader has freed a key's body, but no longer knows that the entry which overwrites
 * the key is committed. It can commit that entry only with a node that first needs a snapshot.
 */
static void snapshot_refers_to_freed_body(void **state)
{
	struct view v = { .epoch = 2, .members = 7 };
	struct client_op small = op_of(WIRE_PUT, "other");
	uint64_t written, overwritten;

	(void)state;
	begin_at(3, ENGINE_RAFT, 4);
	rig_stop(2);
	for (uint32_t i = 0; i < 2 * rig.node[0].config.raft.entries_max; i++)
		assert_int_equal(run(&small)->status, STATUS_OK);
	assert_int_equal(put("k", 1, 20000), STATUS_OK);
	written = done.ts.version;
	assert_int_equal(put("pad", 0, SMALL_RIG), STATUS_OK); /* the node logs its effects */
	assert_int_equal(put("k", 2, 2000), STATUS_OK);
	overwritten = done.ts.version;
	rig_turn(1100000000);
	assert_int_equal(run(&small)->status, STATUS_OK); /* flushes the record of the drop */
	rig_stop(0);
	rig_stop(1);
	rig_start(0);
	rig_start(2);
	for (uint8_t n = 0; n < 3; n++) {
		v.incarnation[n] = rig.node[n].sb.incarnation;
		v.since[n] = n == 1 ? 1 : 2;
	}
	assert_int_equal(store_bodies(worker_store(rig.node[0].worker))->count, 2);
	assert_in_range(raft_shard_applied(worker_replica(rig.node[0].worker, 0)), written,
			overwritten - 1);
	rig_install(&v);
	rig_turn(200000000);
	assert_true(raft_shard_applied(worker_replica(rig.node[2].worker, 0)) >= overwritten);
	expect(0, "k", 2, 2000);
	expect(2, "k", 2, 2000);
	end();
}

/* Sends values of the maximum size to all nodes concurrently, until all refuse them. */
static void fill_logs(uint32_t bytes)
{
	static char key[1000][12];
	uint32_t keys = 0, refused = 0;

	fill(5, bytes);
	for (; refused < OPS; keys += OPS) {
		refused = 0;
		for (uint32_t i = keys; i < keys + OPS; i++) {
			struct client_op op;

			snprintf(key[i], sizeof(key[i]), "k%u", i);
			op = op_of(WIRE_PUT, key[i]);
			op.server = (uint8_t)(i % 3);
			op.body = value;
			op.body_bytes = bytes;
			assert_int_equal(client_core_submit(core, &op, rig.now_ns), STATUS_OK);
		}
		for (uint32_t ended = 0; ended < OPS;) {
			if (!turn())
				continue;
			ended++;
			refused += done.status == STATUS_NO_SPACE;
			assert_true(done.status == STATUS_OK || done.status == STATUS_NO_SPACE);
		}
	}
}

static struct client_op large_put_at(uint8_t server, const char *key)
{
	struct client_op op = op_of(WIRE_PUT, key);

	op.server = server;
	op.any = false;
	op.body = value;
	op.body_bytes = LARGEST / 2;
	return op;
}

/* Writes values one after another through node 0, until it has accepted `count` or refuses one. */
static void put_in_sequence(char first_key, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		const char key[] = { (char)(first_key + i), '\0' };
		const struct client_op op = large_put_at(0, key);

		if (run(&op)->status == STATUS_NO_SPACE)
			return;
		assert_int_equal(done.status, STATUS_OK);
		rig_turn(10000000);
	}
}

static void expect_to_fit_a_new_disk(void)
{
	const struct log *log = &rig.node[0].worker->log;
	struct view v = { .epoch = 2, .members = 3 };

	rig_turn(10000000);
	assert_in_range(log_live(log), log_usable(log) * 3 / 4, log_usable(log));
	rig_stop(2);
	rig_format(2, 1, RIG_DISK_BYTES);
	exclude_node_2(&v);
	rejoin_node_2(&v);
}

/*
 * However large the values are, the members' data always fits a new disk. The logs hold seven
 * values, and the number that is stored beforehand decides which uploads compete for the last one.
 */
static void full_logs_fit_a_new_disk(void **state)
{
	for (uint32_t stored = 0; stored < 7; stored++) {
		begin_ops(3, *state ? ENGINE_RAFT : ENGINE_HERMES, 32, 1, OPS);
		put_in_sequence('A', stored);
		fill_logs(LARGEST / 2);
		expect_to_fit_a_new_disk();
		end();
	}
}

/* Without space for a value from every node, a value must fit below the level of refusal. */
static void last_value_fits_the_quota(void **state)
{
	const struct log *log;

	begin_ops(3, *state ? ENGINE_RAFT : ENGINE_HERMES, 32, 1, OPS);
	put_in_sequence('A', 8);
	assert_int_equal(done.status, STATUS_NO_SPACE);
	log = &rig.node[0].worker->log;
	assert_in_range(log_refuses_above(log_usable(log)), log_live(log),
			log_live(log) + body_log_bytes(LARGEST / 2));
	end();
}

/* Two nodes have admitted an upload each, and the third fills the logs before those complete. */
static void slow_uploads_do_not_overfill_the_logs(void **state)
{
	const struct client_op slow[] = { large_put_at(1, "one"), large_put_at(2, "two") };

	begin_ops(3, *state ? ENGINE_RAFT : ENGINE_HERMES, 32, 1, OPS);
	put_in_sequence('A', 4);
	for (uint8_t n = 1; n < 3; n++) {
		assert_int_equal(client_core_submit(core, &slow[n - 1], rig.now_ns), STATUS_OK);
		while (rig.node[n].worker->shards.upload_bytes == 0)
			assert_false(turn());
		stalled |= (uint8_t)(1u << n);
	}
	put_in_sequence('a', 7);
	stalled = 0;
	/* One upload yields, so neither waits for its offer to time out. */
	for (uint32_t ended = 0, turns = 0; ended < ARRAY_LEN(slow); turns++) {
		assert_in_range(turns, 0, 5000);
		if (!turn())
			continue;
		ended++;
		assert_true(done.status == STATUS_OK || done.status == STATUS_NO_SPACE);
	}
	expect_to_fit_a_new_disk();
	end();
}

/* ---- recovery of a full Raft store ----------------------------------------------------------- */

#define LARGE_SEGMENT (4u << 20) /* effects are logged four times in each */
#define SMALL_STORE   (256u << 10)
#define FREE_BYTES    (24u << 10) /* just above the reserve of that store */
#define SHRUNK	      75u	  /* values */

static const char *key_in(uint16_t shard, uint32_t number)
{
	static char key[16];
	char letter = 'a';

	do
		snprintf(key, sizeof(key), "%c%u", letter++, number);
	while (slot_shard_of_key((const uint8_t *)key, (uint32_t)strlen(key), 2) != shard);
	return key;
}

static struct client_op small_put(const char *key, uint32_t bytes)
{
	struct client_op op = op_of(WIRE_PUT, key);

	op.value = value;
	op.value_bytes = bytes;
	return op;
}

static enum status put_small(uint16_t shard, uint32_t number, uint32_t bytes)
{
	struct client_op op = small_put(key_in(shard, number), bytes);

	return run(&op)->status;
}

/*
 * Fills the store of a single node through shard 1, and then shrinks some of those values.
 * No record forces the node to log the effects of the shrinking.
 */
static void fill_and_shrink(void)
{
	struct client_core_config config = { .seed = 5,
					     .cluster = RIG_CLUSTER,
					     .retransmit_ns = 20000000,
					     .timeout_ns = 5000000000,
					     .ops_max = OPS,
					     .server_count = 1,
					     .shard_count = 2 };
	struct worker_config *c = &rig.node[0].config;
	struct superblock sb;

	rig_engine = ENGINE_RAFT;
	rig_make(1, 2);
	rig.to_client = take;
	core = client_core_init(aligned_alloc(64, round_up(client_core_size(&config), 64)),
				&config);
	c->store.keys_max = 4096;
	c->store.blob_bytes = SMALL_STORE;
	c->space_low_permille = 50;
	c->raft.entries_max = 4096;
	c->raft.bytes_max = 2048 * RAFT_ENTRY_BYTES_MAX;
	rig_format(0, 2, 8ull * LARGE_SEGMENT);
	assert_int_equal(superblock_read(rig.node[0].disk, rig_scratch, &sb), 0);
	sb.segment_bytes = LARGE_SEGMENT;
	assert_int_equal(superblock_format(rig.node[0].disk, rig_scratch, &sb), 0);
	rig_start(0);
	rig_serve();
	rig_turn(100000000);
	for (uint32_t i = 0;; i++) {
		struct store_usage u = store_usage(worker_store(rig.node[0].worker));

		if (u.blob_bytes - u.blob_used <= FREE_BYTES)
			break;
		assert_int_equal(put_small(1, i, VALUE_BYTES_MAX), STATUS_OK);
	}
	for (uint32_t i = 0; i < SHRUNK; i++)
		assert_int_equal(put_small(1, i, 1), STATUS_OK);
}

static void restart_alone(void)
{
	struct view v = { .epoch = 2, .members = 1, .recovered = 1, .since = { 2 } };

	rig_turn(10000000);
	rig_stop(0);
	rig_start(0);
	v.incarnation[0] = rig.node[0].sb.incarnation;
	rig_install(&v);
	rig_turn(100000000);
}

/* Recovery failed with ENOSPC because it allocated a body before it freed the memory for it. */
static void body_reuses_memory_of_raft_entries(void **state)
{
	(void)state;
	fill_and_shrink();
	for (uint32_t i = 0; i < 4; i++)
		assert_int_equal(put(key_in(0, i), i, SMALL_STORE / 16), STATUS_OK);
	restart_alone();
	for (uint32_t i = 0; i < 4; i++)
		expect(0, key_in(0, i), i, SMALL_STORE / 16);
	end();
}

/* A shard failed in recovery because another shard's entries had yet to free the memory. */
static void shard_reuses_memory_of_another(void **state)
{
	struct client_op op;

	(void)state;
	fill_and_shrink();
	for (uint32_t i = 0; i < 50; i++)
		assert_int_equal(put_small(0, i, VALUE_BYTES_MAX), STATUS_OK);
	for (uint32_t i = 0; i < 300; i++) /* until the effects are due */
		assert_int_equal(put_small(0, 0, VALUE_BYTES_MAX), STATUS_OK);
	restart_alone();
	op = op_of(WIRE_GET, key_in(0, 49));
	assert_int_equal(run(&op)->status, STATUS_OK);
	assert_int_equal(done.value_bytes, VALUE_BYTES_MAX);
	end();
}

int main(void)
{
	static int raft = 1;
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(slow_node_is_not_flooded),
		cmocka_unit_test(read_survives_loss_with_duplicates),
		cmocka_unit_test(all_sizes_with_packet_loss),
		cmocka_unit_test_prestate(all_sizes_with_packet_loss, &raft),
		cmocka_unit_test(updates_of_all_kinds),
		cmocka_unit_test_prestate(updates_of_all_kinds, &raft),
		cmocka_unit_test(maximum_size),
		cmocka_unit_test_prestate(maximum_size, &raft),
		cmocka_unit_test(concurrent_values_exceed_memory),
		cmocka_unit_test_prestate(concurrent_values_exceed_memory, &raft),
		cmocka_unit_test(queued_operations_need_no_retransmission),
		cmocka_unit_test_prestate(queued_operations_need_no_retransmission, &raft),
		cmocka_unit_test(two_concurrent_reads),
		cmocka_unit_test(reads_of_one_value_do_not_stall),
		cmocka_unit_test(failover_during_upload),
		cmocka_unit_test_prestate(failover_during_upload, &raft),
		cmocka_unit_test(lagging_node_skips_freed_bodies),
		cmocka_unit_test(lagging_node_catches_up),
		cmocka_unit_test(all_nodes_restart),
		cmocka_unit_test_prestate(all_nodes_restart, &raft),
		cmocka_unit_test(body_reuses_memory_of_raft_entries),
		cmocka_unit_test(shard_reuses_memory_of_another),
		cmocka_unit_test(restart_while_a_peer_is_down),
		cmocka_unit_test(joiner_receives_large_values),
		cmocka_unit_test_prestate(joiner_receives_large_values, &raft),
		cmocka_unit_test(snapshot_refers_to_freed_body),
		cmocka_unit_test(full_logs_fit_a_new_disk),
		cmocka_unit_test_prestate(full_logs_fit_a_new_disk, &raft),
		cmocka_unit_test(last_value_fits_the_quota),
		cmocka_unit_test_prestate(last_value_fits_the_quota, &raft),
		cmocka_unit_test(slow_uploads_do_not_overfill_the_logs),
		cmocka_unit_test_prestate(slow_uploads_do_not_overfill_the_logs, &raft),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

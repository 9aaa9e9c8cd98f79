/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A worker whose disk has stalled, so that its log accepts no records. It must still process reads,
 * acknowledgements and heartbeats, which need no log space.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "dataplane/rx/rx.h"
#include "replication/replica.h"
#include "replication/replica_inspect.h"
#include "replication/replica_storage.h"
#include "tests/unit/dataplane/worker_client.h"

#define MS    1000000ull
#define PUTS  80u /* more than the log's batches hold while one of them is being written */
#define KEYS  20u
#define FIRST 100u /* request */
#define SENT  150u

static char large[VALUE_BYTES_MAX + 1];

/* Creates a cluster whose logs have one batch in addition to the one being written. */
static uint64_t make_with_batch(uint8_t engine, uint8_t nodes, uint32_t batch_bytes)
{
	uint64_t session;

	rig_engine = engine;
	rig_make(nodes, 1);
	rig_engine = ENGINE_HERMES;
	rig.node[0].config.wal.batches_in_flight_max = 1;
	if (batch_bytes != 0)
		rig.node[0].config.wal.batch_bytes_max = batch_bytes;
	rig.node[0].config.session_window = 256;
	for (uint8_t n = 0; n < nodes; n++)
		rig.node[n].config.store.keys_max = 2048;
	rig.node[0].config.raft.disk_ns = 100000 * MS;
	for (uint8_t n = 0; n < nodes; n++)
		rig_start(n);
	rig_serve();
	rig_turn(100 * MS); /* elections */
	session = open_session(0, 1, 1);
	memset(large, 'x', VALUE_BYTES_MAX);
	return session;
}

static uint64_t make(uint8_t engine, uint8_t nodes)
{
	return make_with_batch(engine, nodes, 0);
}

/* Stalls one write of node 0 for this duration, or a small multiple of it. */
static void stall_disk(uint64_t session, uint64_t ns)
{
	struct wire_message put = message(WIRE_PUT, 2, "in flight", "v");

	uint64_t writes = sim_disk_writes(rig.node[0].disk);

	sim_disk_slow(rig.node[0].disk, (uint32_t)(ns / 20000u), rig.now_ns + 10 * MS);
	ask(0, session, &put, 1);
	while (sim_disk_writes(rig.node[0].disk) == writes)
		rig_turn(RIG_TURN_NS);
}

/* Writes the keys in turn. Requests after the first SENT are duplicates. */
static void put_many(uint64_t session, uint32_t keys, uint32_t count)
{
	char key[16];

	for (uint32_t sent = 0; sent < count; sent++) {
		uint32_t i = sent % SENT;
		struct wire_message put;

		snprintf(key, sizeof(key), "key%u", i % keys);
		snprintf(large, 8, "%07u", i);
		large[7] = 'x';
		put = message(WIRE_PUT, FIRST + i, key, large);
		ask(0, session, &put, 1);
		if (sent % 100 == 99)
			rig_turn(5 * RIG_TURN_NS);
	}
	rig_turn(10 * RIG_TURN_NS);
}

/* Returns the response if it arrives within a few polls, and otherwise NULL. */
static const struct reply *soon(uint64_t session, enum wire_type type, uint64_t id, const char *key)
{
	struct wire_message m = message(type, id, key, type == WIRE_PUT ? "late" : "");

	rig.replies = 0;
	ask(0, session, &m, 1);
	rig_turn(5 * RIG_TURN_NS);
	return rig.replies == 1 ? &rig.reply[0] : NULL;
}

static void expect_soon(uint64_t session, enum wire_type type, uint64_t id, const char *key,
			enum status status)
{
	const struct reply *r = soon(session, type, id, key);

	assert_non_null(r);
	assert_true(r->id == id);
	assert_int_equal(r->status, status);
}

/* Reads are served immediately. Updates wait in order, and need no retransmission. */
static void reads_need_no_log_space(void **state)
{
	uint64_t session = make(*state ? ENGINE_RAFT : ENGINE_HERMES, 1);
	struct wire_message put = message(WIRE_PUT, 1, "k", "v");
	char key[16], value[8];

	expect_status(0, session, &put, STATUS_OK);
	stall_disk(session, 40 * MS);
	put_many(session, KEYS, PUTS);
	assert_int_equal(rig.node[0].net.head, rig.node[0].net.tail);
	expect_soon(session, WIRE_GET, 50, "k", STATUS_OK);
	assert_memory_equal(rig.reply[0].value, "v", 1);
	expect_soon(session, WIRE_GET, 51, "nothing", STATUS_NOT_FOUND);
	rig.replies = 0;
	rig_turn(400 * MS);
	assert_int_equal(rig.replies, PUTS + 1);
	for (uint32_t i = 0; i < rig.replies; i++)
		assert_int_equal(rig.reply[i].status, STATUS_OK);
	assert_int_equal(rig.node[0].stats.drop_no_room, 0);
	for (uint32_t i = PUTS - KEYS; i < PUTS; i++) {
		snprintf(key, sizeof(key), "key%u", i % KEYS);
		snprintf(value, sizeof(value), "%07u", i);
		assert_memory_equal(entry_value(find(0, key)), value, 7);
	}
	rig_end();
}

/* Updates that the peers have acknowledged are not retransmitted. */
static void acknowledgements_are_processed(void **state)
{
	uint64_t session = make(ENGINE_HERMES, RIG_NODES);
	const struct replica *r = worker_replica(rig.node[0].worker, 0);

	(void)state;
	stall_disk(session, 40 * MS);
	put_many(session, PUTS, PUTS);
	rig_turn(400 * MS);
	assert_int_equal(replica_counters(r)->commits, PUTS + 1);
	assert_int_equal(replica_counters(r)->retransmits, 0);
	rig_end();
}

static bool has_reply(uint64_t id)
{
	for (uint32_t i = 0; i < rig.replies; i++)
		if (rig.reply[i].id == id)
			return true;
	return false;
}

/* At the end of a segment, the log stops accepting records in the middle of a burst. */
static void a_full_log_loses_no_read(void **state)
{
	enum { FRAMES = 8, ROUNDS = 200 };
	uint64_t session =
		make_with_batch(*state ? ENGINE_RAFT : ENGINE_HERMES, 1, BLOCKDEV_TRANSFER_MAX);
	uint64_t id = FIRST;
	char key[16];

	for (uint32_t round = 0; round < ROUNDS; round++) {
		const struct wire_message busy = message(WIRE_PUT, id++, "in flight", "v");
		const uint64_t first = id;

		rig.replies = 0;
		sim_disk_slow(rig.node[0].disk, 50, rig.now_ns + MS);
		ask(0, session, &busy, 1);
		rig_turn(10 * RIG_TURN_NS);
		for (uint32_t i = 0; i < FRAMES; i++, id += 2) {
			snprintf(key, sizeof(key), "key%u", i);
			const struct wire_message pair[] = { message(WIRE_PUT, id, key, large),
							     message(WIRE_GET, id + 1, "k", "") };

			ask(0, session, pair, 2);
		}
		rig_turn(10 * MS);
		for (uint64_t expected = first; expected < id; expected++)
			assert_true(has_reply(expected));
	}
	rig_end();
}

/* Clients get an error while the disk hangs. Earlier updates complete when it recovers. */
static void hung_disk_returns_busy(void **state)
{
	uint64_t session = make(*state ? ENGINE_RAFT : ENGINE_HERMES, 1);
	const struct worker_stats *stats = &rig.node[0].stats;
	struct wire_message again = message(WIRE_PUT, 301, "refused", "now");

	stall_disk(session, 5000 * MS);
	put_many(session, KEYS, WAIT_FRAMES + 300);
	assert_int_equal(stats->log_wait, STATS_WAIT_NONE);
	rig_turn(1100 * MS);
	assert_in_range(stats->drop_no_room, 1, 300);
	assert_int_equal(stats->log_wait, STATS_WAIT_DISK);
	assert_in_range(stats->log_wait_ds, 10, 12);
	expect_soon(session, WIRE_PUT, 300, "refused", STATUS_BUSY);
	expect_soon(session, WIRE_GET, 51, "refused", STATUS_NOT_FOUND);
	rig_turn(30000 * MS);
	assert_int_equal(stats->log_wait, STATS_WAIT_NONE);
	assert_null(find(0, "refused"));
	assert_non_null(find(0, "key0"));
	expect_status(0, session, &again, STATUS_OK);
	rig_end();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(reads_need_no_log_space),
		cmocka_unit_test_prestate(reads_need_no_log_space, &rig), /* with Raft */
		cmocka_unit_test(acknowledgements_are_processed),
		cmocka_unit_test(a_full_log_loses_no_read),
		cmocka_unit_test_prestate(a_full_log_loses_no_read, &rig),
		cmocka_unit_test(hung_disk_returns_busy),
		cmocka_unit_test_prestate(hung_disk_returns_busy, &rig),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Large values in complete workers: writes, reads, logging and state transfer, with packet loss,
 * restarts and many laps of the log.
 */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "dataplane/large/large_priv.h"
#include "dataplane/log/log_priv.h"
#include "dataplane/worker_priv.h"
#include "replication/core/crc.h"
#include "replication/core/transfer/pieces.h"
#include "storage/body.h"
#include "tests/unit/dataplane/body_client.h"

static void begin(uint8_t nodes, uint8_t engine)
{
	rig_engine = engine;
	rig_make(nodes, 1);
	for (uint8_t n = 0; n < nodes; n++)
		rig_start(n);
	rig_serve();
	if (engine == ENGINE_RAFT)
		rig_turn(100000000);
}

/* ---- tests ----------------------------------------------------------------------------------- */

static const uint32_t sizes[] = { 849, 1296, 1297, 1360, 1361, 5000, 40000, LARGEST };

static void write_read_and_restart(uint8_t nodes, uint8_t engine)
{
	uint64_t session;
	char key[8];

	begin(nodes, engine);
	session = open_session(0);
	for (uint32_t i = 0; i < ARRAY_LEN(sizes); i++) {
		snprintf(key, sizeof(key), "k%u", i);
		assert_int_equal(put(0, session, key, i, sizes[i]), STATUS_OK);
	}
	for (uint8_t n = 0; n < nodes; n++) {
		session = open_session(n);
		for (uint32_t i = 0; i < ARRAY_LEN(sizes); i++) {
			snprintf(key, sizeof(key), "k%u", i);
			expect(n, session, key, i, sizes[i]);
		}
	}
	for (uint8_t n = 0; n < nodes; n++)
		rig_stop(n);
	for (uint8_t n = 0; n < nodes; n++)
		rig_start(n);
	rig_serve();
	rig_turn(100000000);
	session = open_session(nodes - 1);
	for (uint32_t i = 0; i < ARRAY_LEN(sizes); i++) {
		snprintf(key, sizeof(key), "k%u", i);
		expect(nodes - 1, session, key, i, sizes[i]);
	}
	rig_end();
}

static void at_one_node(void **state)
{
	(void)state;
	write_read_and_restart(1, ENGINE_HERMES);
}

static void at_three_nodes(void **state)
{
	(void)state;
	write_read_and_restart(3, ENGINE_HERMES);
}

static void with_the_raft_engine(void **state)
{
	(void)state;
	write_read_and_restart(3, ENGINE_RAFT);
}

static void with_packet_loss(void **state)
{
	uint64_t session;

	(void)state;
	begin(3, ENGINE_HERMES);
	session = open_session(0);
	rig.loss_percent = 5;
	for (uint32_t i = 0; i < 10; i++) {
		assert_int_equal(put(0, session, "k", i, 50000), STATUS_OK);
		expect(0, session, "k", i, 50000);
	}
	rig_end();
}

/* New values keep reusing the space of old ones, in memory and in the log. */
static void over_many_laps(void **state)
{
	uint64_t session;
	char key[8];

	begin(2, *state ? ENGINE_RAFT : ENGINE_HERMES);
	session = open_session(0);
	assert_int_equal(put(0, session, "cold", 9999, 30000), STATUS_OK);
	for (uint32_t i = 0; i < 400; i++) {
		snprintf(key, sizeof(key), "k%u", i % 5);
		assert_int_equal(put(0, session, key, i, 20000 + 97 * i), STATUS_OK);
	}
	assert_true(wal_first(worker_wal(rig.node[1].worker)) > 32);
	rig_turn(3000000000);
	assert_int_equal(bodies(1)->count, 6);
	assert_int_equal(bodies(1)->loose_bytes, 0);
	for (uint8_t n = 0; n < 2; n++)
		rig_stop(n);
	for (uint8_t n = 0; n < 2; n++)
		rig_start(n);
	rig_serve();
	rig_turn(100000000);
	session = open_session(1);
	expect(1, session, "cold", 9999, 30000);
	for (uint32_t i = 395; i < 400; i++) {
		snprintf(key, sizeof(key), "k%u", i % 5);
		expect(1, session, key, i, 20000 + 97 * i);
	}
	rig_end();
}

/*
 * The store can retain more replaced values for readers than the log can. They must be evicted for
 * new values, so that no writer waits for them to expire.
 */
static void small_log_with_a_large_store(void **state)
{
	uint64_t session, began_ns;

	(void)state;
	rig_engine = ENGINE_HERMES;
	rig_make(1, 1);
	rig.node[0].config.store.blob_bytes = 64 << 20;
	rig_start(0);
	rig_serve();
	session = open_session(0);
	began_ns = rig.now_ns;
	for (uint32_t i = 0; i < 100; i++)
		assert_int_equal(put(0, session, "k", i, LATE_BYTES), STATUS_OK);
	assert_true(rig.now_ns - began_ns < 900000000);
	rig_end();
}

/*
 * Many uploads start before any has logged a fragment. The node admits only as many as fit the log
 * in addition to its live data, and queues the rest.
 */
static void concurrent_uploads_fit_the_log(void **state)
{
	struct reference r = { .bytes = 400u << 10, .crc = 1 };
	uint8_t meta[META_REFERENCE_BYTES];
	struct wire_message m = { .type = WIRE_PUT,
				  .flags = WIRE_META,
				  .key_bytes = 1,
				  .value = meta,
				  .value_bytes = sizeof(meta) };
	uint64_t session;

	(void)state;
	rig_engine = ENGINE_HERMES;
	rig_make(1, 1);
	rig.node[0].config.store.blob_bytes = 64 << 20;
	rig_start(0);
	rig_serve();
	session = open_session(0);
	reference_encode(meta, &r);
	for (uint32_t i = 0; i < 8; i++) {
		m.id = ++request_id;
		m.key = (const uint8_t *)&"abcdefgh"[i];
		send(0, session, &m);
	}
	rig_turn(100000);
	assert_in_range(bodies(0)->loose_bytes, r.bytes, RIG_DISK_BYTES / 4);
	rig_end();
}

/*
 * A lost fragment arrives after a new segment has started. After a restart, the earlier segment
 * must be retained until the value is relocated.
 */
static void late_fragment(void **state)
{
	uint64_t session, request;
	char key[8];

	(void)state;
	begin(1, ENGINE_HERMES);
	session = open_session(0);
	for (uint32_t i = 0; i < 6; i++) {
		snprintf(key, sizeof(key), "k%u", i);
		request = put_most(session, key, i);
		assert_int_equal(put(0, session, "hot", i, LATE_BYTES), STATUS_OK);
		assert_int_equal(put(0, session, "hot", i, LATE_BYTES), STATUS_OK);
		put_rest(session, key, i, request);
	}
	for (uint32_t i = 0; i < 100; i++) {
		assert_int_equal(put(0, session, "hot", i, LATE_BYTES), STATUS_OK);
		if (i % 2 == 0)
			continue;
		rig_stop(0);
		rig_start(0);
		rig_serve();
		session = open_session(0);
	}
	assert_true(wal_first(worker_wal(rig.node[0].worker)) > 4);
	for (uint32_t i = 0; i < 6; i++) {
		snprintf(key, sizeof(key), "k%u", i);
		expect(0, session, key, i, LATE_BYTES);
	}
	rig_end();
}

/*
 * The fragments of two updates are interleaved in the log, and one replaces a large value. Recovery
 * with too little memory for all three frees a body that the log still refers to. It must report a
 * lack of memory, because a damaged log would be replaced. With enough memory, it recovers
 * everything.
 */
static void a_start_with_less_memory(void **state)
{
	uint64_t session, request, enough;

	begin(1, *state ? ENGINE_RAFT : ENGINE_HERMES);
	session = open_session(0);
	assert_int_equal(put(0, session, "b", 1, LATE_BYTES), STATUS_OK);
	request = put_most(session, "a", 2);
	assert_int_equal(put(0, session, "b", 3, LATE_BYTES), STATUS_OK);
	/* This value reuses the old value's memory, whose release is logged. */
	assert_int_equal(put(0, session, "c", 4, 12000), STATUS_OK);
	put_rest(session, "a", 2, request);
	rig_stop(0);
	enough = rig.node[0].config.store.blob_bytes;
	rig.node[0].config.store.blob_bytes = 132u << 10; /* the spare pages add a quarter */
	assert_int_equal(rig_read(0), -ENOSPC);
	rig_stop(0);
	rig.node[0].config.store.blob_bytes = enough;
	rig_start(0);
	rig_serve();
	rig_turn(100000000);
	session = open_session(0);
	expect(0, session, "a", 2, LATE_BYTES);
	expect(0, session, "b", 3, LATE_BYTES);
	expect(0, session, "c", 4, 12000);
	rig_end();
}

/* Bytes that do not match the update's checksum are requested again, and never stored. */
static void a_wrong_byte(void **state)
{
	uint64_t session;

	(void)state;
	begin(2, ENGINE_HERMES);
	session = open_session(0);
	garbled = true;
	assert_int_equal(put(0, session, "k", 1, 5000), STATUS_OK);
	assert_false(garbled);
	expect(1, open_session(1), "k", 1, 5000);
	rig_end();
}

/* Counts the frames at node 1 that start with a request for fragments. */
static uint32_t fragment_requests(void)
{
	struct netdev *net = &rig.node[1].net;
	struct netdev_buf buf;
	uint32_t count = 0;

	while (netdev_receive(net, &buf, 1) == 1) {
		count += buf.bytes > FRAME_HEADERS_BYTES + WIRE_HEADER_BYTES &&
			 buf.data[FRAME_HEADERS_BYTES + WIRE_HEADER_BYTES] == WIRE_WANT;
		netdev_free(net, &buf, 1);
	}
	return count;
}

/*
 * Retransmissions from a sender that waits for a node to have a value must not postpone the
 * fragment timeout, or lost fragments would never be requested again.
 */
static void repeated_offers_keep_the_timeout(void **state)
{
	struct frame_addr from = rig_addr(1, 0);
	struct wire_header h = { .kind = WIRE_PEER, .cluster = RIG_CLUSTER, .epoch = 1, .from = 1 };
	uint8_t offer[WIRE_OFFER_BYTES];
	struct wire_message m = { .type = WIRE_OFFER,
				  .ts = { 16, writer_make(1, 1) },
				  .value = offer,
				  .value_bytes = sizeof(offer) };
	uint32_t times = 0;

	(void)state;
	begin(2, ENGINE_HERMES);
	h.from_incarnation = rig.node[1].sb.incarnation;
	h.to_incarnation = rig.node[0].sb.incarnation;
	rig_stop(1);
	rig.node[1].net.down = false; /* requests arrive, but no fragment returns */
	store_u32(offer, 5000);
	store_u32(offer + 4, 1);
	for (uint32_t i = 0; i < 500; i++) {
		post(&h, &from, &m);
		rig_turn(100000);
		times += fragment_requests() != 0;
	}
	assert_in_range(times, 2, 100);
	rig_end();
}

/*
 * The uploads of departed clients must release their slots, even if there are so many that they
 * take turns. Queued uploads expire with them.
 */
static void abandoned_uploads_expire(void **state)
{
	struct reference r = { .bytes = 32 * PIECE_BYTES, .crc = 1 };
	uint8_t meta[META_REFERENCE_BYTES];
	struct wire_message m = { .type = WIRE_PUT,
				  .flags = WIRE_META,
				  .key = (const uint8_t *)"k",
				  .key_bytes = 1,
				  .value = meta,
				  .value_bytes = sizeof(meta) };
	uint64_t session;

	(void)state;
	begin(1, ENGINE_HERMES);
	session = open_session(0);
	reference_encode(meta, &r);
	for (uint32_t i = 0; i < 30; i++) { /* 3 of them fit */
		m.id = ++request_id;
		send(0, session, &m);
		rig_turn(100000);
	}
	assert_int_equal(put(0, session, "k", 1, 5000), STATUS_UNKNOWN);
	rig_turn(3000000000);
	assert_int_equal(put(0, session, "k", 1, 5000), STATUS_OK);
	rig_end();
}

static void an_upload_ends_with_its_session(void **state)
{
	(void)state;
	begin(1, ENGINE_HERMES);
	(void)put_most(open_session(0), "k", 1);
	assert_int_equal(rig.node[0].worker->large.clients, 1);
	for (uint64_t client = 1; client <= 8; client++) /* as many as the table holds */
		(void)open_session_of(0, client);
	rig_turn(200000000); /* well below the idle timeout */
	assert_int_equal(rig.node[0].worker->large.clients, 0);
	rig_end();
}

static void size_limit_is_reported(void **state)
{
	uint64_t session;

	(void)state;
	begin(2, ENGINE_HERMES);
	session = open_session(0);
	assert_int_equal(put(0, session, "k", 1, LARGEST + 1), STATUS_TOO_LARGE);
	assert_int_equal(put(0, session, "k", 1, LARGEST), STATUS_OK);
	rig_end();
}

/* Sends a small update to advance the log, without waiting for the response. */
static void small(uint64_t session)
{
	struct wire_message m = { .type = WIRE_PUT,
				  .id = ++request_id,
				  .key = (const uint8_t *)"small",
				  .key_bytes = 5,
				  .value = value,
				  .value_bytes = 800 };

	send(0, session, &m);
	rig_turn(RIG_TURN_NS);
	rig.replies = 0;
}

/* Whether compaction has relocated this many fragments of a value in its current pass. */
static bool half_moved(const struct worker *w, uint32_t pieces)
{
	uint32_t from = log_body_progress(&w->log).from;

	return from != 0 && from <= w->log.ring.upto && w->log.move.piece >= pieces;
}

/*
 * One fragment arrives a segment earlier than those that precede it, so recovery counts those as
 * relocated. Repeated restarts must still keep the progress on earlier values, or partial
 * relocations would fill the log.
 */
static void relocation_survives_frequent_restarts(void **state)
{
	uint64_t session, request;
	char key[8];

	(void)state;
	begin(1, ENGINE_HERMES);
	session = open_session(0);
	for (uint32_t i = 0; i < 4; i++) {
		snprintf(key, sizeof(key), "k%u", i);
		assert_int_equal(put(0, session, key, i, LATE_BYTES), STATUS_OK);
	}
	for (uint32_t i = 0; i < 16; i++)
		assert_int_equal(put(0, session, "hot", i, LATE_BYTES), STATUS_OK);
	only_last = true;
	assert_int_equal(put(0, session, "late", 9, LATE_BYTES), STATUS_UNKNOWN);
	only_last = false;
	request = request_id;
	for (uint32_t i = 0; i < 5; i++)
		assert_int_equal(put(0, session, "hot", i, LATE_BYTES), STATUS_OK);
	put_rest(session, "late", 9, request);
	for (uint32_t restarts = 0; restarts < 60; restarts++) {
		for (uint32_t i = 0; i < 20000 && !half_moved(rig.node[0].worker, 20); i++)
			small(session);
		rig_stop(0);
		rig_start(0);
		rig_serve();
		session = open_session(0);
	}
	assert_true(worker_log_slack(rig.node[0].worker) > RIG_DISK_BYTES / 3);
	expect(0, session, "late", 9, LATE_BYTES);
	for (uint32_t i = 0; i < 4; i++) {
		snprintf(key, sizeof(key), "k%u", i);
		expect(0, session, key, i, LATE_BYTES);
	}
	rig_end();
}

/* Starts a small body. Returns false if the node admits no more for this reason. */
static bool begin_one(struct worker *w, enum need need)
{
	struct wire_header h = { .kind = need == NEED_CLIENT ? WIRE_REQUEST : WIRE_PEER,
				 .from = 1 };
	struct frame_info info = { .source = rig_addr(1, 0) };
	struct reference r = { .bytes = 900, .name.writer = writer_make(1, 1) };

	r.name.version = 1000 + ++request_id;
	return transfer_has_slot(&w->large, need) && transfer_begin(&w->large, &info, &h, &r, need);
}

static void begin_all(struct worker *w, enum need need)
{
	while (begin_one(w, need))
		;
}

static void transfers_back_off_together(void **state)
{
	struct large *l;
	uint64_t silence_ns;

	(void)state;
	begin(2, ENGINE_HERMES);
	rig_stop(1);
	l = &rig.node[0].worker->large;
	silence_ns = 4 * l->wait_ns;
	begin_all(rig.node[0].worker, NEED_OFFERED);
	assert_true(l->open >= 16);
	rig_turn(silence_ns);
	assert_in_range(l->wait_ns, silence_ns / 2, 2 * silence_ns);
	rig_end();
}

static void a_stalled_transfer_does_not_restore_a_long_timeout(void **state)
{
	struct large *l;
	uint64_t short_ns, long_ns;

	(void)state;
	begin(2, ENGINE_HERMES);
	rig_stop(1);
	l = &rig.node[0].worker->large;
	short_ns = l->wait_ns;
	long_ns = l->wait_ns = 64 * short_ns;
	assert_true(begin_one(rig.node[0].worker, NEED_OFFERED));
	rig_turn(long_ns / 2);
	l->wait_ns = short_ns; /* as after many fragments from other senders */
	rig_turn(long_ns / 2 + short_ns);
	assert_in_range(l->wait_ns, 2 * short_ns, 8 * short_ns);
	rig_end();
}

/*
 * A lagging follower needs more bodies than there are slots. Clients and offers have their own
 * shares, but get slots only later, in whatever order they arrive.
 */
static void all_transfer_slots_are_in_use(void **state)
{
	static const enum need needs[] = { NEED_CLIENT, NEED_OFFERED, NEED_NOW };

	(void)state;
	for (uint32_t first = 0; first < ARRAY_LEN(needs); first++) {
		struct worker *w;

		begin(3, ENGINE_HERMES);
		w = rig.node[0].worker;
		for (uint32_t i = 0; i < ARRAY_LEN(needs); i++)
			begin_all(w, needs[(first + i) % ARRAY_LEN(needs)]);
		assert_int_equal(w->large.open, TRANSFERS_MAX);
		for (uint32_t i = 0; i < 10000 && w->large.open != 0; i++)
			rig_turn(1000000);
		assert_int_equal(put(0, open_session(0), "key", 1, 5000), STATUS_OK);
		rig_end();
	}
}

/* Uploads time out while the write buffers are full. Other values then take their memory. */
static void dropped_while_the_disk_stalls(void **state)
{
	struct superblock sb;
	struct record filler;
	uint64_t session;
	struct log *log;
	uint32_t keys = 0;
	char key[16];

	(void)state;
	rig_engine = ENGINE_RAFT;
	rig_make(1, 1);
	rig_format(0, 1, 8 * RIG_DISK_BYTES);
	assert_int_equal(superblock_read(rig.node[0].disk, rig_scratch, &sb), 0);
	sb.segment_bytes = 4u << 20; /* compaction must not remove the fragments */
	assert_int_equal(superblock_format(rig.node[0].disk, rig_scratch, &sb), 0);
	rig_start(0);
	rig_serve();
	rig_turn(100000000);
	log = &rig.node[0].worker->log;
	session = open_session(0);
	for (uint32_t stalls = 0; stalls < 3; stalls++) {
		put_most(session, "a", 1);
		put_most(session, "b", 2);
		record_of_piece(&filler, 0, &(struct reference) { .name = { 1, 1 }, .bytes = 2000 },
				0, NULL);
		while (space_fits(log, 1, APPEND_IN_FLIGHT))
			wal_append(log->wal, &filler);
		rig.now_ns += 1100000000;
		rig_turn(RIG_TURN_NS);
		assert_int_equal(rig.node[0].worker->large.open, 0);
		rig_turn(100000000);
	}
	do
		snprintf(key, sizeof(key), "k%u", keys++);
	while (put(0, session, key, 3, 10000) == STATUS_OK);
	assert_true(keys > 80);
	rig_stop(0);
	assert_int_equal(rig_read(0), 0);
	rig_end();
}

/* Logs the last fragment of a body of each size, all under one name, and recovers the log. */
static struct log *recover_fragments(uint32_t first_bytes, uint32_t second_bytes)
{
	static const uint8_t data[PIECE_BYTES];
	const uint32_t lengths[] = { first_bytes, second_bytes };
	struct record record;

	rig_engine = ENGINE_HERMES;
	rig_make(1, 1);
	rig_format(0, 1, 8 * RIG_DISK_BYTES);
	rig_start(0);
	rig_serve();
	for (uint32_t i = 0; i < ARRAY_LEN(lengths); i++) {
		const struct reference r = { .name = { 1, 1 }, .bytes = lengths[i] };

		record_of_piece(&record, 0, &r, pieces_of(r.bytes) - 1, data);
		wal_append(rig.node[0].worker->log.wal, &record);
	}
	rig_turn(100000000);
	rig_stop(0);
	rig_start(0);
	return &rig.node[0].worker->log;
}

static void recovery_separates_bodies_of_one_name(void **state)
{
	const struct log *log = recover_fragments(2000, 60000);

	(void)state;
	assert_int_equal(log->bodies->count, 1);
	assert_int_equal(log->bodies->bytes, 60000);
	rig_end();
}

static void a_body_in_a_skipped_segment_has_its_drop_logged(void **state)
{
	struct log *log = recover_fragments(2000, 2000);

	(void)state;
	log_body_hide_idle(log, UINT32_MAX);
	assert_int_equal(log->bodies->count, 1);
	rig_serve();
	rig.now_ns += 60000000000;
	rig_turn(100000000);
	rig_stop(0);
	rig_start(0);
	assert_int_equal(rig.node[0].worker->log.bodies->count, 0);
	rig_end();
}

/* Flips a bit in the last fragment of node 0's only large value. */
static uint32_t damage_body(uint32_t bytes)
{
	struct store *store = worker_store(rig.node[0].worker);
	uint32_t body = store_settle(store, store_entry(store, 0));

	body_piece(bodies(0), body, pieces_of(bytes) - 1)[0] ^= 1;
	return body;
}

static void write_until(uint64_t session, uint32_t pieces_moved)
{
	for (uint32_t i = 0; i < 100000 && !half_moved(rig.node[0].worker, pieces_moved); i++)
		small(session);
}

/* The damage happens before the body's relocation, or in the middle of it. */
static void compaction_stops_at_a_damaged_body(void **state)
{
	uint64_t session;

	begin(1, ENGINE_HERMES);
	session = open_session(0);
	assert_int_equal(put(0, session, "cold", 1, LARGEST), STATUS_OK);
	if (*state)
		write_until(session, 1);
	damage_body(LARGEST);
	rig_expect_stop();
	expect_assert_failure(write_until(session, PIECES_MAX));
	assert_string_equal(global_last_failed_assert, "memory_is_intact");
	rig_stop(0);
	rig_start(0);
	rig_serve();
	expect(0, open_session(0), "cold", 1, LARGEST);
	rig_end();
}

/* The client rejects the payload, and would repeat its read until its timeout. */
static void read_stops_at_a_damaged_body(void **state)
{
	uint64_t session;

	begin(1, *state ? ENGINE_RAFT : ENGINE_HERMES);
	session = open_session(0);
	assert_int_equal(put(0, session, "cold", 1, 5000), STATUS_OK);
	expect(0, session, "cold", 1, 5000);
	damage_body(5000);
	rig_expect_stop();
	expect_assert_failure(expect(0, session, "cold", 1, 5000));
	assert_string_equal(global_last_failed_assert, "memory_is_intact");
	rig_stop(0);
	rig_start(0);
	rig_serve();
	rig_turn(100000000);
	expect(0, open_session(0), "cold", 1, 5000);
	rig_end();
}

static void donor_stops_at_a_damaged_body(void **state)
{
	struct view v = { .epoch = 1, .first_disk = true, .members = 1, .recovered = 1 };

	(void)state;
	rig_engine = ENGINE_HERMES;
	rig_make(2, 1);
	for (uint8_t n = 0; n < 2; n++) {
		rig_start(n);
		v.incarnation[n] = rig.node[n].sb.incarnation;
		v.since[n] = n + 1;
	}
	rig_install(&v);
	assert_int_equal(put(0, open_session(0), "cold", 1, 5000), STATUS_OK);
	damage_body(5000);
	v.epoch++;
	v.shadows = 2;
	v.recovered = 0;
	rig_expect_stop();
	expect_assert_failure((rig_install(&v), rig_turn(1000000000)));
	assert_string_equal(global_last_failed_assert, "memory_is_intact");
	rig_end();
}

/* Release 0.2.0 relocated damaged bodies. A restart cannot repair one, so the node keeps running.
 */
static void corrupt_body_in_the_log_stops_no_node(void **state)
{
	uint64_t session;
	struct body *body;
	struct op_ts name;

	(void)state;
	begin(1, ENGINE_HERMES);
	session = open_session(0);
	assert_int_equal(put(0, session, "cold", 1, 5000), STATUS_OK);
	body = body_at(bodies(0), damage_body(5000));
	body->is_corrupt = true;
	name = body->reference.name;
	for (uint32_t restarts = 0; restarts < 2; restarts++) {
		uint32_t segment = wal_segment(worker_wal(rig.node[0].worker));

		while (wal_first(worker_wal(rig.node[0].worker)) <= segment)
			small(session);
		rig_stop(0);
		rig_start(0);
		rig_serve();
		session = open_session(0);
	}
	assert_true(body_at(bodies(0), body_find(bodies(0), name))->is_corrupt);
	rig_end();
}

/* Flips a bit in the node's oldest unreferenced body, if that is complete. */
static struct body *damage_loose_body(uint8_t n)
{
	uint32_t body = bodies(n)->oldest;

	if (body == BODY_NONE || !body_is_whole(bodies(n), body))
		return NULL;
	body_piece(bodies(n), body, 0)[0] ^= 1;
	rig.drops = NULL;
	return body_at(bodies(n), body);
}

/* Also drops the frame, in case it holds a fragment that was read before the damage. */
static bool damage_received_body(const struct netdev_buf *buf)
{
	(void)buf;
	return damage_loose_body(0) != NULL;
}

/* No key refers to the body until its entry commits, and that entry blocks all later ones. */
static void raft_stops_at_a_damaged_uncommitted_body(void **state)
{
	uint64_t session;

	(void)state;
	begin(2, ENGINE_RAFT);
	session = open_session(0);
	rig.drops = damage_received_body;
	rig_expect_stop();
	expect_assert_failure(put(0, session, "key", 1, 40000));
	assert_string_equal(global_last_failed_assert, "memory_is_intact");
	rig_end();
}

/* Leaves node 1's copy as recovery finds a rejected body whose removal was not logged. */
static bool corrupt_offered_body(const struct netdev_buf *buf)
{
	struct body *body = damage_loose_body(1);

	(void)buf;
	if (body)
		body->is_corrupt = true;
	return false;
}

static void unused_corrupt_body_is_fetched_again(void **state)
{
	uint64_t session;

	(void)state;
	begin(2, ENGINE_HERMES);
	session = open_session(0);
	rig.drops = corrupt_offered_body;
	assert_int_equal(put(0, session, "key", 1, 40000), STATUS_OK);
	assert_null(rig.drops);
	expect(1, open_session(1), "key", 1, 40000);
	rig_end();
}

/* Entries that take node 1's memory, and that nothing can reclaim. */
static struct {
	struct entry *entry[4096];
	uint32_t count;
	enum { ABSENT, FILLS_KEYS, FILLS_BYTES, REMOVED } phase;
} filler;

static void add_fillers(uint32_t value_bytes)
{
	struct store *store = worker_store(rig.node[1].worker);

	while (filler.count < ARRAY_LEN(filler.entry)) {
		const uint8_t key[] = { 'f', (uint8_t)(filler.count >> 8), (uint8_t)filler.count };
		struct entry *e = store_insert(store, store_hash(store, key, sizeof(key)), key,
					       sizeof(key), value_bytes);

		if (!e)
			return;
		filler.entry[filler.count++] = e;
	}
}

static void remove_fillers(void)
{
	while (filler.count != 0)
		store_remove(worker_store(rig.node[1].worker), filler.entry[--filler.count]);
}

static bool has_key(uint8_t node)
{
	struct store *store = worker_store(rig.node[node].worker);
	const uint8_t *key = (const uint8_t *)"key";
	const struct entry *e = store_find(store, store_hash(store, key, 3), key, 3);

	return e && e->version != 0;
}

/* Runs when node 0 sends, so that node 1 is not in the middle of a step. */
static bool move_fillers(const struct netdev_buf *buf)
{
	const struct bodies *all = bodies(1);
	const bool has_body = all->oldest != BODY_NONE && body_is_whole(all, all->oldest);

	(void)buf;
	if (rig.node[0].worker->base.now_ns == rig.node[1].worker->base.now_ns)
		return false;
	if (filler.phase == ABSENT && has_key(0) && all->count != 0) {
		add_fillers(0); /* the body can arrive, but its INV gets no entry */
		filler.phase = FILLS_KEYS;
	} else if (filler.phase == FILLS_KEYS && has_body) {
		remove_fillers();
		for (uint32_t bytes = VALUE_BYTES_MAX; bytes != 0; bytes /= 2)
			add_fillers(bytes);
		filler.phase = FILLS_BYTES;
	} else if (filler.phase == FILLS_BYTES && !has_body) {
		assert_false(has_key(1));
		remove_fillers();
		filler.phase = REMOVED;
	}
	return false;
}

/*
 * An INV whose body has arrived finds no memory for its key, and the node reclaims that very body.
 * It must drop the INV, and fetch the body again after the retransmission.
 */
static void inv_loses_its_body_to_reclamation(void **state)
{
	uint64_t session;

	(void)state;
	rig_engine = ENGINE_HERMES;
	rig_make(2, 1);
	for (uint8_t n = 0; n < 2; n++) {
		rig.node[n].config.store.keys_max = ARRAY_LEN(filler.entry);
		rig_start(n);
	}
	rig_serve();
	session = open_session(0);
	rig.drops = move_fillers;
	assert_int_equal(put(0, session, "key", 1, 40000), STATUS_OK);
	assert_int_equal(filler.phase, REMOVED);
	expect(1, open_session(1), "key", 1, 40000);
	rig_end();
}

int main(void)
{
	static int raft = 1, midway = 1;
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(at_one_node),
		cmocka_unit_test(at_three_nodes),
		cmocka_unit_test(with_the_raft_engine),
		cmocka_unit_test(with_packet_loss),
		cmocka_unit_test(over_many_laps),
		cmocka_unit_test(size_limit_is_reported),
		cmocka_unit_test(small_log_with_a_large_store),
		cmocka_unit_test(concurrent_uploads_fit_the_log),
		cmocka_unit_test(late_fragment),
		cmocka_unit_test(relocation_survives_frequent_restarts),
		cmocka_unit_test(a_wrong_byte),
		cmocka_unit_test(a_start_with_less_memory),
		cmocka_unit_test_prestate(a_start_with_less_memory, &raft),
		cmocka_unit_test_prestate(over_many_laps, &raft),
		cmocka_unit_test(repeated_offers_keep_the_timeout),
		cmocka_unit_test(transfers_back_off_together),
		cmocka_unit_test(a_stalled_transfer_does_not_restore_a_long_timeout),
		cmocka_unit_test(abandoned_uploads_expire),
		cmocka_unit_test(an_upload_ends_with_its_session),
		cmocka_unit_test(all_transfer_slots_are_in_use),
		cmocka_unit_test(dropped_while_the_disk_stalls),
		cmocka_unit_test(recovery_separates_bodies_of_one_name),
		cmocka_unit_test(a_body_in_a_skipped_segment_has_its_drop_logged),
		cmocka_unit_test(compaction_stops_at_a_damaged_body),
		cmocka_unit_test_prestate(compaction_stops_at_a_damaged_body, &midway),
		cmocka_unit_test(read_stops_at_a_damaged_body),
		cmocka_unit_test_prestate(read_stops_at_a_damaged_body, &rig),
		cmocka_unit_test(donor_stops_at_a_damaged_body),
		cmocka_unit_test(corrupt_body_in_the_log_stops_no_node),
		cmocka_unit_test(raft_stops_at_a_damaged_uncommitted_body),
		cmocka_unit_test(unused_corrupt_body_is_fetched_again),
		cmocka_unit_test(inv_loses_its_body_to_reclamation),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Workers whose logs wrap many times. Whenever a node crashes, recovery must restore its state. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "dataplane/log/log_priv.h"
#include "dataplane/worker_priv.h"
#include "replication/replica_storage.h"
#include "storage/wal_priv.h"
#include "tests/unit/dataplane/worker_client.h"

#define COUNTERS  1000u
#define COLD_KEYS 64000u /* keys that are never updated */
#define FULL_KEYS 24000u /* about as many 200-byte values as a 16 MiB log holds */
#define IN_FLIGHT 64u
#define PER_FRAME 4u
#define CLIENTS	  120u
#define KEYS_EACH (2 * IN_FLIGHT)
#define RESTARTS  40u

static const char long_value[] =
	"200 bytes: "
	"..............................................................."
	"..............................................................."
	"...............................................................";

static uint64_t session, request, random_state;
static uint64_t saved_request[CLIENTS]; /* one request of each */

static uint64_t rnd(uint64_t below)
{
	random_state = random_state * 6364136223846793005ull + 1442695040888963407ull;
	return (random_state >> 33) % below;
}

/* Runs until node 0 serves, and opens a client session. */
static void serve(void)
{
	rig_serve();
	rig_turn(100000000);
	session = open_session(0, 1, request + 1);
}

/* Creates one Raft node with a log of 15 segments. */
static void make_single_node(void)
{
	request = 0;
	random_state = 7;
	rig_engine = ENGINE_RAFT;
	rig_make(1, 1);
	rig_format(0, 1, 4 << 20);
	rig_engine = ENGINE_HERMES;
	rig.node[0].config.store.keys_max = 4096;
}

/* Like call(), but advances time only until the response arrives. */
static const struct reply *done(struct wire_message m)
{
	m.id = ++request;
	rig.replies = 0;
	for (uint32_t i = 0; i < 10000 && rig.replies == 0; i++) {
		if (i % 1000 == 0)
			ask(0, session, &m, 1);
		rig_turn(RIG_TURN_NS);
	}
	assert_int_equal(rig.replies, 1);
	assert_int_equal(rig.reply[0].status, STATUS_OK);
	return &rig.reply[0];
}

static int64_t count_up(const char *key)
{
	const int64_t one = 1;
	struct wire_message m = message(WIRE_INCR, 0, key, "");

	m.value = (const uint8_t *)&one;
	m.value_bytes = sizeof(one);
	return (int64_t)load_u64(done(m)->value);
}

/* number_at: what node 0 holds. */
static int64_t number_at(const char *key)
{
	const struct entry *e = find(0, key);
	int64_t number = 0;

	if (e && entry_exists(e))
		assert_true(number_parse(entry_value(e), e->value_bytes, &number));
	return number;
}

/*
 * Each counter is incremented about once in 20 segments, so compaction relocates its base value in
 * between. After a crash at any time, all counters have their acknowledged sums.
 */
static void counters_survive_relocation(void **state)
{
	int64_t count[COUNTERS] = { 0 };
	char key[16];

	(void)state;
	make_single_node();
	rig_start(0);
	serve();
	for (uint32_t i = 0; i < 12 * COUNTERS; i++) {
		snprintf(key, sizeof(key), "c%u", i % COUNTERS);
		assert_int_equal(count_up(key), ++count[i % COUNTERS]);
		if (rnd(100) != 0)
			continue;
		rig_stop(0);
		rig_start(0);
		serve();
		for (uint32_t k = 0; k < COUNTERS; k++) {
			snprintf(key, sizeof(key), "c%u", k);
			assert_int_equal(number_at(key), count[k]);
		}
	}
	assert_true(wal_first(worker_wal(rig.node[0].worker)) > 45);
	rig_end();
}

/*
 * One counter is incremented about once per lap of the log, among hot keys. The segment with its
 * base value is freed without any relocation. The last entry's result must be logged by then,
 * because replaying the entry alone would start from 0.
 */
static void counter_survives_a_freed_base_value(void **state)
{
	int64_t count = 0;
	uint32_t next = 0;
	char key[16];

	(void)state;
	make_single_node();
	rig.node[0].config.raft.entries_max = 4096;
	rig.node[0].config.raft.bytes_max = 4 << 20;
	rig_start(0);
	serve();
	for (uint32_t i = 0; i < 10000; i++) {
		if (i == next) {
			assert_int_equal(count_up("slow"), ++count);
			next += 200 + (uint32_t)rnd(300);
		} else {
			snprintf(key, sizeof(key), "hot%u", i % 20);
			done(message(WIRE_PUT, 0, key, "v"));
		}
		if (rnd(150) != 0)
			continue;
		rig_stop(0);
		rig_start(0);
		serve();
		assert_int_equal(number_at("slow"), count);
	}
	rig_end();
}

/*
 * A shard's checkpoint is valid only with the log from a certain segment on. Here, every segment
 * starts with a state that depends on the first segment, and is wrong without it.
 */
static void checkpoint_requires_its_segments(void **state)
{
	struct checkpoint_part piece = { 0 };
	struct record early = { .kind = RECORD_STATE, .ts = { 1, 0 } };
	uint64_t cursor = 0;
	uint32_t segment = 0;
	int64_t count = 0;
	char key[16];

	(void)state;
	make_single_node();
	rig_start(0);
	serve();
	assert_true(replica_restate(worker_replica(rig.node[0].worker, 0), &cursor, &piece));
	store_u64(piece.data, 1ull << 40); /* applied up to here */
	early.value = piece.data;
	early.value_bytes = (uint16_t)piece.bytes;
	for (uint32_t i = 0; i < 12000; i++) {
		struct wal *wal = rig.node[0].worker->log.wal;

		if (wal_segment(wal) != segment) {
			segment = wal_segment(wal);
			wal_append(wal, &early);
		}
		snprintf(key, sizeof(key), "hot%u", i % 20);
		done(message(WIRE_PUT, 0, key, "v"));
		if (i % 1000 != 999)
			continue;
		assert_int_equal(count_up("slow"), ++count);
		rig_stop(0);
		rig_start(0);
		serve();
		assert_int_equal(number_at("slow"), count);
	}
	assert_true(wal_first(worker_wal(rig.node[0].worker)) > 3);
	rig_end();
}

/*
 * A client increments once, and is idle while the log wraps. Its retry after a restart must not
 * execute again.
 */
static void sessions_survive_log_wraps(void **state)
{
	const int64_t one = 1;
	struct wire_message m = message(WIRE_INCR, 1, "once", "");
	uint64_t other;
	char key[16];

	m.value = (const uint8_t *)&one;
	m.value_bytes = sizeof(one);
	make_single_node();
	if (!*state)
		rig_format(0, 1, 4 << 20); /* with Hermes */
	rig_start(0);
	serve();
	other = open_session(0, 2, 1);
	assert_int_equal(call(0, other, &m)->status, STATUS_OK);
	for (uint32_t i = 0; i < 8000; i++) {
		snprintf(key, sizeof(key), "hot%u", i % 20);
		done(message(WIRE_PUT, 0, key, "v"));
	}
	assert_true(wal_first(worker_wal(rig.node[0].worker)) > 5);
	rig_stop(0);
	rig_start(0);
	serve();
	other = open_session(0, 2, 2);
	m.flags = WIRE_OLD;
	assert_int_equal(call(0, other, &m)->status, STATUS_OK);
	assert_int_equal(number_at("once"), 1);
	rig_end();
}

static const char *cold_key(uint32_t i)
{
	static char key[IN_FLIGHT][16];

	snprintf(key[i % IN_FLIGHT], sizeof(key[0]), "r%u", i);
	return key[i % IN_FLIGHT];
}

/* Counts the successes among the last IN_FLIGHT requests. Responses may be duplicated. */
static uint32_t stored(void)
{
	uint64_t done = 0;

	for (uint32_t k = 0; k < rig.replies; k++) {
		uint64_t offset = rig.reply[k].id - (request + 1 - IN_FLIGHT);

		if (offset >= IN_FLIGHT) /* a duplicate of an earlier response */
			continue;
		assert_int_equal(rig.reply[k].status, STATUS_OK);
		done |= 1ull << offset;
	}
	return (uint32_t)__builtin_popcountll(done);
}

/* Stores IN_FLIGHT cold keys, starting at the first and wrapping at `end`. */
static void put_many(uint32_t first, uint32_t end, const char *value)
{
	struct wire_message m[IN_FLIGHT];

	for (uint32_t k = 0; k < IN_FLIGHT; k++)
		m[k] = message(WIRE_PUT, ++request, cold_key((first + k) % end), value);
	rig.replies = 0;
	for (uint32_t k = 0; k < IN_FLIGHT; k += PER_FRAME)
		ask(0, session, m + k, PER_FRAME);
	for (uint32_t turn = 0; turn < 10000 && stored() < IN_FLIGHT; turn++)
		rig_turn(RIG_TURN_NS);
	assert_int_equal(stored(), IN_FLIGHT);
}

/* A pass frees nothing until it ends, so a new one leaves half of the free space to others. */
static void check_new_pass(uint32_t *last_upto)
{
	const struct log *l = &rig.node[0].worker->log;
	int64_t live = 0;

	if (l->ring.upto <= *last_upto)
		return;
	*last_upto = l->ring.upto;
	for (uint32_t segment = l->ring.below; segment <= l->ring.upto; segment++)
		live += space_retained_in(l, segment);
	if (l->ring.upto > l->ring.below) /* one update has been written since the pass began */
		assert_in_range(live, 0, space_free(l) / 2 + 2 * BLOCK_BYTES);
}

/*
 * Cold keys fill half of a log with many segments, and hot keys follow. Many consecutive segments
 * then need relocation, with free space for only a few.
 */
static void full_segments_are_compacted_gradually(void **state)
{
	const char *value =
		"a value that is long enough for sixteen records to fill a block of the"
		" log, or nearly so: 110 bytes";

	(void)state;
	make_single_node();
	rig_format(0, 1, 40 << 20);
	rig.node[0].config.session_window = IN_FLIGHT;
	rig.node[0].config.store.keys_max = 2 * COLD_KEYS;
	rig.node[0].config.store.blob_bytes = 32 << 20;
	rig_start(0);
	serve();
	for (uint32_t i = 0; i < COLD_KEYS; i += IN_FLIGHT)
		put_many(i, COLD_KEYS, value);
	for (uint32_t i = 0, upto = 0; i < 16000; i++) {
		done(message(WIRE_PUT, 0, cold_key(COLD_KEYS + i % 50), "v"));
		check_new_pass(&upto);
	}
	assert_true(wal_first(worker_wal(rig.node[0].worker)) > 160);
	rig_stop(0);
	rig_start(0);
	serve();
	for (uint32_t i = 0; i < COLD_KEYS; i++)
		assert_non_null(find(0, cold_key(i)));
	rig_end();
}

/*
 * The log is nearly full of cold keys, and a few keys are overwritten concurrently. After each
 * crash, the node must serve again and have free space.
 */
static void full_log_serves_after_crashes(void **state)
{
	const char *value =
		"200 bytes: "
		"..............................................................."
		"..............................................................."
		"...............................................................";

	request = 0;
	rig_engine = *state ? ENGINE_RAFT : ENGINE_HERMES;
	rig_make(1, 1);
	rig_format(0, 1, 16 << 20);
	rig_engine = ENGINE_HERMES;
	rig.node[0].config.session_window = IN_FLIGHT;
	rig.node[0].config.store.keys_max = 2 * COLD_KEYS;
	rig.node[0].config.store.blob_bytes = 32 << 20;
	rig.node[0].config.raft.entries_max = 4096;
	rig.node[0].config.raft.bytes_max = 4 << 20;
	rig_start(0);
	serve();
	for (uint32_t i = 0; i < FULL_KEYS; i += IN_FLIGHT)
		put_many(i, FULL_KEYS, value);
	for (uint32_t restarts = 0; restarts < 8; restarts++) {
		for (uint32_t i = 0; i < 1000; i++) {
			put_many(i * IN_FLIGHT, FULL_KEYS / 100, value);
			assert_true(worker_log_slack(rig.node[0].worker) >= 0);
		}
		rig_stop(0);
		rig_start(0);
		assert_int_equal(worker_log_lacks(rig.node[0].worker), 0);
		serve();
	}
	for (uint32_t i = 0; i < FULL_KEYS; i++)
		assert_non_null(find(0, cold_key(i)));
	rig_end();
}

/* put_one: the status of a PUT, whatever it is. */
static enum status put_one(uint32_t key, const char *value)
{
	struct wire_message m = message(WIRE_PUT, ++request, cold_key(key), value);

	return call(0, session, &m)->status;
}

/*
 * Writes beyond the log's capacity are refused, at the same limit before and after a restart.
 * Deletes free space again.
 */
static void space_limit_survives_a_restart(void **state)
{
	char value[VALUE_BYTES_MAX];
	uint32_t keys = 0;

	memset(value, 'v', sizeof(value));
	value[sizeof(value) - 1] = 0;
	request = 0;
	rig_engine = *state ? ENGINE_RAFT : ENGINE_HERMES;
	rig_make(1, 1);
	rig_format(0, 1, 8 << 20);
	rig_engine = ENGINE_HERMES;
	rig.node[0].config.store.keys_max = 2 * COLD_KEYS;
	rig.node[0].config.store.blob_bytes = 32 << 20;
	rig_start(0);
	serve();
	while (put_one(keys, value) == STATUS_OK)
		keys++;
	assert_in_range(keys, 1000, 8000);
	assert_int_equal(put_one(keys, value), STATUS_NO_SPACE);
	rig_stop(0);
	rig_start(0);
	serve();
	assert_int_equal(put_one(keys, value), STATUS_NO_SPACE);
	for (uint32_t i = 0; i < keys / 10; i++)
		done(message(WIRE_DEL, 0, cold_key(i), ""));
	rig_turn(RIG_TURN_NS);
	assert_int_equal(put_one(keys, value), STATUS_OK);
	rig_end();
}

/* Nearly fills the log, partly with the sessions of many clients. */
static void fill_with_clients(uint8_t engine)
{
	uint32_t keys = 0;

	request = 0;
	rig_engine = engine;
	rig_make(1, 1);
	rig_format(0, 1, 16 << 20);
	rig_engine = ENGINE_HERMES;
	rig.node[0].config.sessions_max = CLIENTS + 8;
	rig.node[0].config.session_window = KEYS_EACH;
	rig.node[0].config.store.keys_max = 2 * COLD_KEYS;
	rig.node[0].config.store.blob_bytes = 32 << 20;
	rig.node[0].config.raft.entries_max = 4096;
	rig.node[0].config.raft.bytes_max = 4 << 20;
	rig_start(0);
	serve();
	for (uint32_t c = 0; c < CLIENTS; c++) {
		session = open_session(0, 100 + c, request + 1);
		for (uint32_t i = 0; i < KEYS_EACH; i += IN_FLIGHT, keys += IN_FLIGHT)
			put_many(keys, FULL_KEYS, long_value);
		saved_request[c] = request - 1; /* the last request in the client's checkpoint */
	}
	session = open_session(0, 1, request + 1);
	for (; keys < FULL_KEYS; keys += IN_FLIGHT)
		put_many(keys, FULL_KEYS, long_value);
}

/* Writes until the session checkpoint is nearly complete. */
static void checkpoint_sessions(void)
{
	const struct worker *w = rig.node[0].worker;

	for (uint32_t i = 0; w->log.ring.checkpoint_left < w->log.ring.state_bytes[0] / 2; i++)
		put_many(i * IN_FLIGHT, FULL_KEYS / 100, long_value);
	for (uint32_t turns = 0; w->log.ring.checkpoint_left != 0; turns++) {
		assert_true(turns < 50000);
		rig_turn(RIG_TURN_NS);
	}
}

/*
 * A node with many clients crashes just before it completes a session checkpoint. The incomplete
 * checkpoint must not take the space that the next incarnation needs for its own.
 */
static void crash_during_session_checkpoint(void **state)
{
	fill_with_clients(*state ? ENGINE_RAFT : ENGINE_HERMES);
	for (uint32_t restarts = 0; restarts < 10; restarts++) {
		checkpoint_sessions();
		rig_stop(0);
		rig_start(0);
		assert_int_equal(worker_log_lacks(rig.node[0].worker), 0);
		rig_turn(2000000); /* to free space */
		serve();
	}
	rig_end();
}

/* Crashes and restarts node 0. Reading the log takes time. */
static void restart(void)
{
	rig_stop(0);
	rig.now_ns += 20000000;
	rig_start(0);
}

/* Crashes node 0 while its first compaction write is in flight. */
static void crash_during_compaction(void)
{
	struct worker *w = rig.node[0].worker;
	const struct view v = { .epoch = 1,
				.first_disk = true,
				.members = 1,
				.recovered = 1,
				.since = { 1 },
				.incarnation = { rig.node[0].sb.incarnation } };

	while (!worker_install_view(w, &v, rig.now_ns))
		rig_turn(RIG_TURN_NS);
	assert_true(worker_set_lease(w, v.epoch, UINT64_MAX, rig.now_ns));
	for (uint32_t i = 0; i < 50 && w->log.ring.moved == 0; i++)
		rig_turn(RIG_TURN_NS);
	/* Compaction fills its batches over several iterations. */
	for (uint32_t i = 0; i < 50 && w->log.ring.active && !worker_is_writing(w); i++)
		rig_turn(RIG_TURN_NS);
	rig_turn(RIG_TURN_NS);
	restart();
}

/* Checks that no client's request executes again. */
static void check_sessions(void)
{
	for (uint32_t c = 4; c < CLIENTS; c++) { /* keys of the first ones have changed */
		const char *key = cold_key((c + 1) * KEYS_EACH - 2);
		struct wire_message m = message(WIRE_PUT, saved_request[c], key, "once more");

		session = open_session(0, 100 + c, request + 1);
		assert_int_equal(call(0, session, &m)->status, STATUS_OK);
		assert_int_equal(find(0, key)->value_bytes, strlen(long_value));
	}
}

/*
 * The same nearly full node crashes repeatedly, just after starting its session checkpoint. Each
 * incarnation resumes the checkpoint, and all sessions survive a lap of the log.
 */
static void session_checkpoint_spans_restarts(void **state)
{
	uint32_t segment;

	fill_with_clients(*state ? ENGINE_RAFT : ENGINE_HERMES);
	for (uint32_t i = 0;; i++) {
		assert_true(i < 100);
		checkpoint_sessions();
		restart();
		if (space_is_tight(&rig.node[0].worker->log))
			break;
		serve();
	}
	for (uint32_t restarts = 0; restarts < RESTARTS; restarts++) {
		crash_during_compaction();
		assert_int_equal(worker_log_lacks(rig.node[0].worker), 0);
	}
	assert_false(space_is_tight(&rig.node[0].worker->log));
	segment = wal_segment(rig.node[0].worker->log.wal);
	serve();
	for (uint32_t i = 0; wal_first(rig.node[0].worker->log.wal) <= segment; i++)
		put_many(i * IN_FLIGHT, FULL_KEYS / 100, long_value);
	restart();
	serve();
	check_sessions();
	rig_end();
}

/* Writes wait if they would take compaction's reserve. Compaction proceeds and frees space. */
static void writes_wait_for_compaction(void **state)
{
	struct wire_message m = message(WIRE_PUT, 1, "key", "v");
	struct worker *w;

	(void)state;
	make_single_node();
	rig_start(0);
	serve();
	w = rig.node[0].worker;
	w->log.ring.owed = space_free(&w->log); /* as if all that is free were needed */
	assert_true(space_fits(&w->log, 1, APPEND_COMPACTION));
	assert_false(space_fits(&w->log, 1, APPEND_IN_FLIGHT));
	assert_false(space_fits(&w->log, 1, APPEND_NEW));
	rig.replies = 0;
	ask(0, session, &m, 1);
	rig_turn(1000000);
	assert_int_equal(rig.replies, 0);
	space_refresh(&w->log);
	rig_turn(10000000);
	assert_int_equal(rig.replies, 1);
	assert_int_equal(rig.reply[0].status, STATUS_OK);
	rig_end();
}

/*
 * Recovery treats all entries since the last state record as uncommitted. They must not precede
 * that record, or recovery would need more space than the node had reserved.
 */
static void uncommitted_entries_follow_the_checkpoint(void **state)
{
	char value[400] = { 0 };
	uint32_t seen = 0;

	(void)state;
	make_single_node();
	rig_start(0);
	serve();
	memset(value, 'v', sizeof(value) - 1);
	for (uint32_t i = 0; i < 2000; i++)
		done(message(WIRE_PUT, 0, cold_key(100 + i), value));
	for (uint32_t restarts = 0; restarts < 40; restarts++) {
		const struct ring *ring;

		for (uint32_t i = 0; i < 500 + rnd(500); i++)
			done(message(WIRE_PUT, 0, cold_key(i % 20), "v"));
		rig_stop(0);
		rig_start(0);
		ring = &rig.node[0].worker->log.ring;
		if (ring->open_bytes[0] != 0 && ring->checkpoint_segment[0] > ring->below) {
			assert_int_equal(ring->open_in[ring->below % SEGMENTS_MAX], 0);
			seen++;
		}
		serve();
	}
	assert_true(seen > 0);
	rig_end();
}

/*
 * Recovery skips an empty segment, so compaction can see the log advance by two segments. If it
 * then underestimated the index at which either one starts, it would free live keys.
 */
static void skipped_segment_is_tracked(void **state)
{
	uint64_t *last_at, actual[2];
	struct log *l;

	(void)state;
	make_single_node();
	rig_start(0);
	serve();
	l = &rig.node[0].worker->log;
	while (l->ring.segment < 4)
		count_up("counter");
	last_at = &l->ring.last_at[0][3];
	memcpy(actual, last_at, sizeof(actual));
	memset(last_at, 0, sizeof(actual));
	l->ring.segment = 2;
	compaction_track_segment(l);
	for (uint32_t i = 0; i < 2; i++)
		assert_in_range(actual[i], 1, last_at[i]);
	rig_end();
}

/* A node restarts with a log whose only segment is empty. Keys written to it must be relocated. */
static void empty_first_segment_is_tracked(void **state)
{
	struct node *node = &rig.node[0];

	(void)state;
	make_single_node();
	rig_start(0);
	assert_true(space_begin_segment(&node->worker->log));
	while (!worker_flush(node->worker, rig.now_ns))
		blockdev_wait(node->disk);
	rig_stop(0);
	rig_start(0);
	assert_int_equal(wal_segment(worker_wal(node->worker)), 1);
	assert_int_equal(node->worker->base.count.recovered_records, 0);
	serve();
	count_up("early");
	while (wal_first(worker_wal(node->worker)) < 3)
		count_up("counter");
	rig_stop(0);
	rig_start(0);
	serve();
	assert_int_equal(number_at("early"), 1);
	rig_end();
}

/* A pass can reach the open segment. A checkpoint written there would be released with it. */
static void checkpoint_waits_for_a_newer_segment(void **state)
{
	struct log *log;
	int64_t count = 0;

	(void)state;
	make_single_node();
	rig_start(0);
	serve();
	log = &rig.node[0].worker->log;
	count_up("early");
	while (wal_segment(log->wal) < 2)
		count = count_up("counter");
	log->ring.deferred_bytes = 1; /* as when a state transfer waits for space */
	assert_int_equal(compaction_poll(log, COMPACTION_STEPS_MAX), COMPACTION_ACTIVE);
	log->ring.deferred_bytes = 0;
	while (log->ring.below < 3)
		count = count_up("counter");
	assert_true(space_begin_segment(log));
	while (!worker_flush(rig.node[0].worker, rig.now_ns))
		blockdev_wait(rig.node[0].disk);
	rig_stop(0);
	rig_start(0);
	serve();
	assert_int_equal(number_at("early"), 1);
	assert_int_equal(count_up("counter"), count + 1);
	rig_end();
}

static void open_segment(struct node *node)
{
	assert_true(space_begin_segment(&node->worker->log));
	while (!worker_flush(node->worker, rig.now_ns))
		blockdev_wait(node->disk);
}

/* With a partial state transfer, recovery releases no segment. The log must then be extended. */
static void expect_growth_without_release(struct worker *w)
{
	const uint32_t below = w->log.ring.below;

	w->log.ring.below = wal_first(w->log.wal);
	space_refresh(&w->log);
	assert_true(worker_log_required_bytes(w) > w->base.sb.device_bytes);
	w->log.ring.below = below;
	space_refresh(&w->log);
}

/*
 * A log without a spare segment opens one by releasing the oldest, and that first batch is torn.
 * Recovery closes the previous segment, so the node must repeat the release without writing.
 */
static void torn_release_does_not_stall_a_full_log(void **state)
{
	struct node *node = &rig.node[0];
	const struct wal *wal;
	uint64_t offset;

	request = 0;
	rig_engine = *state ? ENGINE_RAFT : ENGINE_HERMES;
	rig_make(1, 1);
	rig_format(0, 1, 4 << 20);
	rig_engine = ENGINE_HERMES;
	rig_start(0);
	serve();
	count_up("early");
	wal = worker_wal(node->worker);
	while (wal_spare_segments(wal) != 0)
		open_segment(node);
	for (uint32_t i = 0; node->worker->log.ring.below == wal_first(wal); i++) {
		assert_true(i < 10000);
		rig_turn(RIG_TURN_NS);
	}
	offset = wal_priv_offset(wal, wal->ring.next_place);
	open_segment(node);
	rig_stop(0);
	memset(sim_disk_image(node->disk) + offset + BATCH_HEAD_BYTES, 0,
	       BLOCK_BYTES - BATCH_HEAD_BYTES);

	rig_start(0);
	wal = worker_wal(node->worker);
	assert_int_equal(wal_room(wal), 0);
	assert_int_equal(wal_spare_segments(wal), 0);
	assert_int_equal(worker_log_lacks(node->worker), 0);
	expect_growth_without_release(node->worker);
	serve();
	assert_int_equal(count_up("early"), 2);
	rig_end();
}

int main(void)
{
	static char raft[] = "raft";
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(checkpoint_waits_for_a_newer_segment),
		cmocka_unit_test_prestate(torn_release_does_not_stall_a_full_log, NULL),
		cmocka_unit_test_prestate(torn_release_does_not_stall_a_full_log, raft),
		cmocka_unit_test(skipped_segment_is_tracked),
		cmocka_unit_test(empty_first_segment_is_tracked),
		cmocka_unit_test(counters_survive_relocation),
		cmocka_unit_test(counter_survives_a_freed_base_value),
		cmocka_unit_test(checkpoint_requires_its_segments),
		cmocka_unit_test_prestate(sessions_survive_log_wraps, NULL),
		cmocka_unit_test_prestate(sessions_survive_log_wraps, raft),
		cmocka_unit_test(full_segments_are_compacted_gradually),
		cmocka_unit_test(writes_wait_for_compaction),
		cmocka_unit_test(uncommitted_entries_follow_the_checkpoint),
		cmocka_unit_test_prestate(full_log_serves_after_crashes, NULL),
		cmocka_unit_test_prestate(full_log_serves_after_crashes, raft),
		cmocka_unit_test_prestate(space_limit_survives_a_restart, NULL),
		cmocka_unit_test_prestate(space_limit_survives_a_restart, raft),
		cmocka_unit_test_prestate(crash_during_session_checkpoint, NULL),
		cmocka_unit_test_prestate(crash_during_session_checkpoint, raft),
		cmocka_unit_test_prestate(session_checkpoint_spans_restarts, NULL),
		cmocka_unit_test_prestate(session_checkpoint_spans_restarts, raft),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

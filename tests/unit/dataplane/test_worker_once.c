/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Requests execute at most once, even if a node crashes repeatedly while it checkpoints its
 * sessions to a small log.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "dataplane/worker_priv.h"
#include "replication/core/number.h"
#include "tests/unit/dataplane/worker_client.h"

#define CLIENTS	    120u
#define COUNTERS    8u /* requests in flight per client */
#define IN_FLIGHT   64u
#define FEW	    40u
#define SOME	    50u
#define PER_FRAME   16u
#define WRITER	    1u		/* a client whose writes wrap the log */
#define IDLE_CLIENT 2u		/* a client with few requests */
#define LOG_BYTES   (16u << 20) /* sessions may take 1/32 of it */

static uint64_t completed[CLIENTS]; /* completed requests per client */
static uint64_t session[CLIENTS];
static uint64_t writer, written, random_state;

static uint64_t rnd(uint64_t below)
{
	random_state = random_state * 6364136223846793005ull + 1442695040888963407ull;
	return (random_state >> 33) % below;
}

static void make(uint8_t engine)
{
	memset(completed, 0, sizeof(completed));
	memset(session, 0, sizeof(session));
	writer = written = 0;
	rig_engine = engine;
	rig_make(1, 1);
	rig_format(0, 1, engine == ENGINE_RAFT ? LOG_BYTES / 2 : LOG_BYTES);
	rig_engine = ENGINE_HERMES;
	rig.node[0].config.sessions_max = CLIENTS + 8;
	rig.node[0].config.clients_max = 16384;
	rig.node[0].config.session_window = SESSION_WINDOW;
	rig.node[0].config.store.keys_max = 4096;
	rig.node[0].config.raft.entries_max = 4096;
	rig.node[0].config.raft.bytes_max = 4 << 20;
}

static void start_node(void)
{
	rig_start(0);
	/* A complete checkpoint is retained until the next one is complete. */
	if (wal_segment(rig.node[0].worker->log.wal) != 0)
		assert_true(rig.node[0].worker->log.ring.below <=
			    rig.node[0].worker->log.ring.checkpoint_segment[0]);
	rig_serve();
	rig_turn(20000000);
	memset(session, 0, sizeof(session));
	writer = open_at_once(0, WRITER, written + 1);
}

static void crash_node(void)
{
	rig_stop(0);
	rig.now_ns += 20000000;
}

static const char *counter(uint32_t client, uint64_t request)
{
	static char key[IN_FLIGHT][16];
	char *name = key[request % IN_FLIGHT];

	snprintf(name, sizeof(key[0]), "c%u.%u", client, (uint32_t)(request % COUNTERS));
	return name;
}

/* Sends the client's increments from this request on, and waits the given number of turns. */
static void count(uint32_t client, uint64_t first, uint32_t requests, uint8_t flags, uint32_t turns)
{
	static const uint64_t one = 1;
	struct wire_message m[IN_FLIGHT];

	assert_true(requests <= IN_FLIGHT);
	if (session[client] == 0)
		session[client] = open_at_once(0, 100 + client, completed[client] + 1);
	for (uint32_t i = 0; i < requests; i++) {
		m[i] = message(WIRE_INCR, first + i, counter(client, first + i), "");
		m[i].flags = flags;
		m[i].prior = flags ? writer_make(0, rig.node[0].sb.incarnation - 1) : 0;
		m[i].value = (const uint8_t *)&one;
		m[i].value_bytes = sizeof(one);
	}
	rig.replies = 0;
	for (uint32_t i = 0; i < requests; i += PER_FRAME)
		ask(0, session[client], m + i, min_u32(PER_FRAME, requests - i));
	for (uint32_t turn = 0; turn < turns && rig.replies < requests; turn++)
		rig_turn(RIG_TURN_NS);
}

static void count_up(uint32_t client, uint32_t requests)
{
	for (uint32_t n; requests != 0; requests -= n) {
		n = min_u32(requests, IN_FLIGHT);
		count(client, completed[client] + 1, n, 0, 20000);
		assert_int_equal(rig.replies, n);
		for (uint32_t i = 0; i < n; i++)
			assert_int_equal(rig.reply[i].status, STATUS_OK);
		completed[client] += n;
	}
}

/*
 * Repeats completed requests, none of which may execute again. Returns how many were reported as
 * successful.
 */
static uint32_t repeat(uint32_t client)
{
	uint32_t known = 0;
	uint64_t sum = 0,
		 first = completed[client] - min_u64(completed[client], SESSION_WINDOW) + 1;

	for (uint64_t i = first; i <= completed[client]; i += IN_FLIGHT) {
		count(client, i, min_u32((uint32_t)(completed[client] + 1 - i), IN_FLIGHT),
		      WIRE_OLD, 200);
		for (uint32_t k = 0; k < rig.replies; k++)
			known += rig.reply[k].status == STATUS_OK;
	}
	for (uint32_t k = 0; k < COUNTERS; k++) {
		const struct entry *e = find(0, counter(client, k));
		int64_t number = 0;

		if (e && entry_exists(e))
			assert_true(number_parse(entry_value(e), e->value_bytes, &number));
		sum += (uint64_t)number;
	}
	if (sum != completed[client])
		print_error("client %u: %lu requests, %lu executions\n", client, completed[client],
			    sum);
	assert_int_equal(sum, completed[client]);
	return known;
}

static void repeat_all(void)
{
	for (uint32_t c = 0; c < CLIENTS; c++)
		if (completed[c] != 0)
			repeat(c);
}

/* Appends some records to the log. */
static void write_some(void)
{
	static char value[201];
	struct wire_message m[PER_FRAME / 4];
	char key[ARRAY_LEN(m)][8];

	memset(value, 'v', sizeof(value) - 1);
	for (uint32_t i = 0; i < ARRAY_LEN(m); i++) {
		snprintf(key[i], sizeof(key[i]), "w%u", i);
		m[i] = message(WIRE_PUT, ++written, key[i], value);
	}
	rig.replies = 0;
	ask(0, writer, m, ARRAY_LEN(m));
	for (uint32_t turn = 0; turn < 10000 && rig.replies < ARRAY_LEN(m); turn++)
		rig_turn(RIG_TURN_NS);
	assert_int_equal(rig.replies, ARRAY_LEN(m));
}

/* `old` marks a request that was first sent to an earlier incarnation of the node. */
static void put(uint64_t to, uint64_t request, const char *key, const char *value, uint8_t old)
{
	struct wire_message m = message(WIRE_PUT, request, key, value);

	m.flags = old;
	m.prior = old ? writer_make(0, rig.node[0].sb.incarnation - 1) : 0;
	rig.replies = 0;
	ask(0, to, &m, 1);
	for (uint32_t turn = 0; turn < 10000 && rig.replies == 0; turn++)
		rig_turn(RIG_TURN_NS);
	assert_int_equal(rig.replies, 1);
}

static const struct ring *ring(void)
{
	return &rig.node[0].worker->log.ring;
}

/* Writes until all current records of the log are obsolete. */
static void wrap_log(void)
{
	uint32_t segment = wal_segment(rig.node[0].worker->log.wal);

	while (wal_first(rig.node[0].worker->log.wal) <= segment)
		write_some();
}

/*
 * Runs until the session checkpoint has this size or is complete. Also stops when the log wraps,
 * because a small checkpoint is written in one step.
 */
static void run_checkpoint(uint64_t bytes)
{
	const struct wal *wal = rig.node[0].worker->log.wal;
	uint32_t segment = wal_segment(wal);
	uint64_t all = 0;

	while (ring()->piece != 0)
		write_some();
	for (uint32_t i = 0; wal_first(wal) <= segment; i++) {
		if (i % 16 == 0) {
			struct wire_message m = message(WIRE_PUT, ++written, "w", "some more");

			rig.replies = 0;
			ask(0, writer, &m, 1);
		}
		rig_turn(RIG_TURN_NS);
		all = max_u64(all, ring()->checkpoint_left);
		if (all != 0 && all - ring()->checkpoint_left >= bytes)
			break;
	}
}

/* The sessions exceed what a small log checkpoints. No session may be logged in part. */
static void small_log_checkpoints_complete_sessions(void **state)
{
	make(*state ? ENGINE_RAFT : ENGINE_HERMES);
	start_node();
	for (uint32_t c = 0; c < CLIENTS; c++)
		count_up(c, SESSION_WINDOW);
	wrap_log();
	crash_node();
	start_node();
	repeat_all();
	rig_end();
}

/*
 * A node crashes during a session checkpoint. Before the next one, the sessions outgrow what a
 * small log checkpoints. An omitted client must not be mistaken for a new one.
 */
static void omitted_client_is_not_new(void **state)
{
	uint32_t checkpointed, some = CLIENTS / 4;

	make(*state ? ENGINE_RAFT : ENGINE_HERMES);
	start_node();
	for (uint32_t c = 0; c < some; c++)
		count_up(c, SESSION_WINDOW);
	wrap_log();
	run_checkpoint(80 << 10);
	checkpointed = ring()->checkpoint_segment[0];
	crash_node();
	start_node();
	assert_in_range(ring()->below, 1, checkpointed);
	for (uint32_t c = 0; c < some; c++)
		count_up(c, 1);
	for (uint32_t c = some; c < CLIENTS; c++)
		count_up(c, SESSION_WINDOW);
	while (ring()->partial_segment[0] != 0 || ring()->piece != 0)
		write_some();
	while (wal_first(rig.node[0].worker->log.wal) <= checkpointed)
		write_some();
	crash_node();
	start_node();
	repeat_all();
	rig_end();
}

/*
 * A node crashes during a checkpoint that claims to include all sessions. Before it resumes, so
 * many clients arrive that it logs only the recently active ones. Idle clients must not be mistaken
 * for new ones, at whichever segment the log starts.
 */
static void idle_client_is_not_new(void **state)
{
	const uint32_t *before = *state;
	uint32_t since;
	uint64_t idle_session;

	make(ENGINE_HERMES);
	start_node();
	for (uint32_t c = 0; c < SOME / 4; c++)
		count_up(c, SESSION_WINDOW - 1);
	idle_session = open_at_once(0, IDLE_CLIENT, 1);
	put(idle_session, 1, "once", "first", 0);
	for (uint32_t c = SOME / 4; c < SOME; c++)
		count_up(c, SESSION_WINDOW - 1);
	put(writer, ++written, "once", "last", 0);
	wrap_log();
	run_checkpoint(16 << 10);
	put(idle_session, 2, "other", "v", 0);
	assert_int_not_equal(ring()->piece, 0);
	crash_node();
	start_node();
	since = ring()->partial_segment[0];
	assert_int_not_equal(since, 0);
	rig.now_ns += 61000000000;
	for (uint32_t i = 0; i < SESSIONS_MAX; i++)
		open_at_once(0, 10000 + i, 1);
	assert_int_equal(ring()->partial_segment[0], since);
	while (wal_first(rig.node[0].worker->log.wal) < since - *before)
		write_some();
	crash_node();
	start_node();
	repeat_all();
	put(open_at_once(0, IDLE_CLIENT, 3), 1, "once", "first", WIRE_OLD);
	assert_int_equal(find(0, "once")->value_bytes, strlen("last"));
	rig_end();
}

/*
 * Many sessions with few requests each fit the checkpoint, although full sessions would not. A node
 * that crashes late in the checkpoint resumes it and loses no session.
 */
static void resumed_checkpoint_keeps_all_sessions(void **state)
{
	(void)state;
	make(ENGINE_HERMES);
	start_node();
	for (uint32_t c = 0; c < CLIENTS; c++)
		count_up(c, FEW);
	wrap_log();
	run_checkpoint(120 << 10);
	assert_int_not_equal(ring()->piece, 0);
	crash_node();
	start_node();
	wrap_log();
	crash_node();
	start_node();
	for (uint32_t c = 0; c < CLIENTS; c++)
		assert_int_equal(repeat(c), FEW);
	rig_end();
}

/* Clients come and go while the node restarts repeatedly. */
static void random_restarts(void **state)
{
	for (uint32_t seed = 1; seed <= 3; seed++) {
		random_state = seed;
		make(*state ? ENGINE_RAFT : ENGINE_HERMES);
		start_node();
		for (uint32_t restarts = 0; restarts < 6; restarts++) {
			uint32_t clients = 1 + (uint32_t)rnd(CLIENTS);

			for (uint32_t i = (uint32_t)rnd(40); i != 0; i--)
				count_up((uint32_t)rnd(clients), 1 + (uint32_t)rnd(SESSION_WINDOW));
			if (rnd(3) == 0)
				wrap_log();
			if (rnd(4) != 0)
				run_checkpoint(rnd(500) << 10);
			crash_node();
			start_node();
			for (uint32_t i = 0; i < 4; i++)
				repeat((uint32_t)rnd(CLIENTS));
		}
		repeat_all();
		rig_end();
	}
}

int main(void)
{
	static char raft[] = "raft";
	static uint32_t none = 0, some = 5;
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_prestate(small_log_checkpoints_complete_sessions, NULL),
		cmocka_unit_test_prestate(small_log_checkpoints_complete_sessions, raft),
		cmocka_unit_test_prestate(omitted_client_is_not_new, NULL),
		cmocka_unit_test_prestate(omitted_client_is_not_new, raft),
		cmocka_unit_test_prestate(idle_client_is_not_new, &none),
		cmocka_unit_test_prestate(idle_client_is_not_new, &some),
		cmocka_unit_test(resumed_checkpoint_keeps_all_sessions),
		cmocka_unit_test_prestate(random_restarts, NULL),
		cmocka_unit_test_prestate(random_restarts, raft),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Retries of the client core (dataplane/client/core/retry.c), against servers driven by hand. */
#include "tests/unit/client/client_rig.h"

#include "replication/core/txn/program.h"

#include <stdio.h>
#include <stdlib.h>

#define FAILOVER 4000u

static int setup(void **state)
{
	struct rig *r = malloc(sizeof(*r));

	rig_make(r, 1024, 1, FAILOVER);
	r->any = true;
	*state = r;
	return 0;
}

/* restart: NO_SESSION for what was sent in the session before. */
static void restart(struct rig *r, uint8_t server, uint64_t id)
{
	uint64_t old = r->sessions[server]++;
	struct wire_header h = { .kind = WIRE_REPLY,
				 .cluster = CLUSTER,
				 .session = old,
				 .to_incarnation = ++r->lives[server],
				 .from = r->node[server],
				 .to = WIRE_NODE_CLIENT };
	struct wire_message m = { .type = WIRE_RESULT, .id = id, .status = STATUS_NO_SESSION };

	push(r, &h, &m);
}

static void expect_request(struct rig *r, uint8_t server, uint64_t id, uint32_t prior)
{
	assert_true(next_request(r, 40 * RETRANSMIT));
	assert_int_equal(r->server, server);
	assert_int_equal(r->count, 1);
	assert_int_equal(r->seen[0].id, id);
	assert_int_equal(r->seen[0].prior, prior);
	assert_int_equal(r->header.session, r->sessions[server]);
}

/* until_retry: an update at server 0 that is silent; returns when it is asked for elsewhere. */
static void until_retry(struct rig *r, enum wire_type type)
{
	uint64_t start_ns;

	submit(r, type, "k", 1);
	expect_request(r, 0, 1, 0);
	assert_int_equal(r->first, 1);
	start_ns = r->now_ns;
	r->dead = 1;
	do {
		assert_true(next_request(r, 40 * RETRANSMIT));
		assert_int_equal(r->seen[0].id, 1);
	} while (r->server == 0);
	assert_true(r->now_ns - start_ns >= FAILOVER);
	assert_true(r->now_ns - start_ns <= FAILOVER + RETRANSMIT / 2);
	assert_int_equal(r->server, 1);
	assert_int_equal(r->seen[0].prior, writer_make(0, 3));
	assert_int_equal(r->first, 2);
	assert_int_equal(counters(r)->retries, 1);
}

/* Mutants 52 (no prior) and 55 (a new request id). */
static void test_retry_elsewhere(void **state)
{
	struct rig *r = *state;
	struct client_completion done;

	until_retry(r, WIRE_INCR);
	assert_int_equal(r->seen[0].value_bytes, 8);
	for (uint32_t i = 0; i < 5; i++) { /* home and retrier in turn */
		say(r, 1, 1, STATUS_WAIT);
		expect_none(r);
		expect_request(r, 0, 1, writer_make(0, 3));
		expect_request(r, 1, 1, writer_make(0, 3));
	}
	from_server(r, 1,
		    (struct wire_message) { .type = WIRE_RESULT,
					    .id = 1,
					    .value_bytes = 8,
					    .value = (const uint8_t *)"\5\0\0\0\0\0\0\0",
					    .ts = { 4, 1 } });
	done = expect(r, 1, STATUS_OK);
	assert_int_equal(done.server, 1);
	assert_int_equal(done.number, 5);
	say(r, 0, 1, STATUS_OK); /* too late */
	expect_none(r);
	assert_false(next_request(r, TIMEOUT));
}

/* An OK of the home counts; that nothing happened is for the retrier to say, and the other way. */
static void test_retry_answer_of_home(void **state)
{
	struct rig *r = *state;

	until_retry(r, WIRE_CAS);
	say(r, 0, 1, STATUS_CONFLICT);
	expect_none(r);
	say(r, 1, 1, STATUS_CONFLICT);
	expect(r, 1, STATUS_CONFLICT);
	submit(r, WIRE_PUT, "k", 2); /* the home was heard: it is not avoided */
	expect_request(r, 0, 2, 0);
	r->dead = 1;
	while (r->server == 0)
		assert_true(next_request(r, 40 * RETRANSMIT));
	assert_int_equal(r->seen[0].prior, writer_make(0, 3));
	say(r, 0, 2, STATUS_OK);
	assert_int_equal(expect(r, 2, STATUS_OK).server, 0);
}

/* A home that answers pings keeps the update for half of its time; then what it says is not all. */
static void test_retry_home_lives(void **state)
{
	struct rig *r = *state;
	uint64_t start_ns = r->now_ns;

	submit(r, WIRE_CAS, "k", 1);
	expect_request(r, 0, 1, 0);
	while (r->server == 0)
		assert_true(next_request(r, 40 * RETRANSMIT));
	assert_true(r->now_ns - start_ns >= TIMEOUT / 2);
	assert_int_equal(counters(r)->sessions_lost, 0);
	say(r, 0, 1, STATUS_CONFLICT);
	expect_none(r);
	say(r, 1, 1, STATUS_WAIT); /* while the home lives nothing more can be found out */
	expect(r, 1, STATUS_UNKNOWN);
	assert_true(r->now_ns - start_ns < TIMEOUT);
}

/* The answer to a ping tells that the node has restarted. */
static void test_retry_ping_finds_restart(void **state)
{
	struct rig *r = *state;

	submit(r, WIRE_PUT, "k", 1);
	expect_request(r, 0, 1, 0);
	r->lives[0]++;
	r->sessions[0]++;
	expect_request(r, 0, 1, writer_make(0, 3));
	assert_int_equal(r->header.to_incarnation, 4);
	assert_int_equal(counters(r)->sessions_lost, 1);
	say(r, 0, 1, STATUS_OK);
	expect(r, 1, STATUS_OK);
}

/* Nobody was asked yet when the home's answer came: it is the only one that can have done it. */
static void test_retry_not_sent_yet(void **state)
{
	struct rig *r = *state;
	uint32_t opens = 0;

	submit(r, WIRE_CAS, "k", 1);
	expect_request(r, 0, 1, 0);
	while (opens == 0) {
		tick(r, RETRANSMIT);
		while (pull(r))
			opens += r->server == 1;
	}
	say(r, 0, 1, STATUS_CONFLICT);
	expect(r, 1, STATUS_CONFLICT);
}

static void test_retry_after_restart(void **state)
{
	struct rig *r = *state;

	r->any = false; /* that node and no other */
	submit(r, WIRE_INCR, "k", 1);
	submit(r, WIRE_GET, "k", 2);
	assert_true(next_request(r, 0));
	assert_int_equal(r->count, 2);
	restart(r, 0, 1);
	assert_true(next_request(r, 0));
	assert_int_equal(r->first, 3);
	assert_int_equal(r->server, 0);
	assert_int_equal(r->header.to_incarnation, 4);
	assert_int_equal(r->count, 2);
	for (uint32_t i = 0; i < 2; i++) {
		bool incr = r->seen[i].type == WIRE_INCR;

		assert_int_equal(r->seen[i].id, incr ? 1 : 2);
		assert_int_equal(r->seen[i].prior, incr ? writer_make(0, 3) : 0);
		assert_int_equal(r->seen[i].flags, incr ? WIRE_OLD : WIRE_PREVIOUS);
	}
	say(r, 0, 2, STATUS_NOT_FOUND);
	expect(r, 2, STATUS_NOT_FOUND);
	restart(r, 0, 1); /* once more: prior stays that of the first attempt */
	expect_request(r, 0, 1, writer_make(0, 3));
	assert_int_equal(r->header.to_incarnation, 5);
	say(r, 0, 1, STATUS_NOT_A_NUMBER);
	expect(r, 1, STATUS_NOT_A_NUMBER);
	assert_int_equal(counters(r)->outcomes_unknown, 0);
}

/* A retrier that was asked and is silent may have done it: nobody else is asked. */
static void test_retry_silent_retrier(void **state)
{
	struct rig *r = *state;

	until_retry(r, WIRE_PUT);
	while (next_request(r, 40 * RETRANSMIT))
		assert_int_not_equal(r->server, 2);
	expect(r, 1, STATUS_UNKNOWN);
	assert_int_equal(counters(r)->outcomes_unknown, 1);
	assert_int_equal(counters(r)->retries, 1);
}

/* Its restart does not change that. */
static void test_retry_restarted_retrier(void **state)
{
	struct rig *r = *state;

	until_retry(r, WIRE_PUT);
	restart(r, 1, 1);
	assert_true(next_request(r, 40 * RETRANSMIT));
	for (uint32_t i = 0; i < 8; i++) {
		assert_int_not_equal(r->server, 2);
		assert_int_equal(r->seen[0].prior, writer_make(0, 3));
		if (r->server == 1)
			break;
		assert_true(next_request(r, 40 * RETRANSMIT));
	}
	assert_int_equal(r->server, 1);
	assert_int_equal(r->header.to_incarnation, 4);
	say(r, 1, 1, STATUS_OK);
	expect(r, 1, STATUS_OK);
}

/* The home loses the first attempt, and no other node can be reached. */
static void test_retry_returns_to_home(void **state)
{
	struct rig *r = *state;

	r->dead = 6;
	submit(r, WIRE_PUT, "k", 1);
	do
		assert_true(next_request(r, 40 * RETRANSMIT));
	while (r->seen[0].prior == 0);
	say(r, 0, 1, STATUS_OK);
	expect(r, 1, STATUS_OK);
}

/* scatter: the retrier says WAIT so often that another one is asked. */
static void scatter(struct rig *r, enum wire_type type)
{
	r->timeout_ns = 4 * TIMEOUT;
	until_retry(r, type);
	while (r->server != 2) {
		if (r->server == 1)
			say(r, 1, 1, STATUS_WAIT);
		expect_none(r);
		assert_true(next_request(r, 40 * RETRANSMIT));
		assert_int_equal(r->seen[0].prior, writer_make(0, 3));
	}
}

static void test_retry_third_server(void **state)
{
	struct rig *r = *state;

	scatter(r, WIRE_CAS);
	say(r, 1, 1, STATUS_CONFLICT); /* a copy may still be on its way to node 2 */
	expect_none(r);
	say(r, 2, 1, STATUS_CONFLICT); /* or to node 1 */
	expect(r, 1, STATUS_UNKNOWN);
}

static void test_retry_third_server_did_it(void **state)
{
	struct rig *r = *state;

	scatter(r, WIRE_PUT);
	say(r, 2, 1, STATUS_WAIT);
	say(r, 1, 1, STATUS_OK); /* the one asked before: OK is OK */
	expect(r, 1, STATUS_OK);
}

/* S-EVICT. Mutant 54 takes it for "not applied" and sends it as a new one. */
static void test_evicted(void **state)
{
	struct rig *r = *state;

	until_retry(r, WIRE_PUT);
	say(r, 1, 1, STATUS_EVICTED); /* the third one may know more */
	while (r->server != 2)
		assert_true(next_request(r, 40 * RETRANSMIT));
	say(r, 2, 1, STATUS_EVICTED);
	expect(r, 1, STATUS_EVICTED);
	assert_int_equal(counters(r)->outcomes_evicted, 1);
	assert_false(next_request(r, TIMEOUT));
	r->any = false;
	r->dead = 0;
	submit(r, WIRE_PUT, "k", 2); /* node 0 makes room for others, and forgets the session */
	submit(r, WIRE_GET, "k", 3);
	assert_true(next_request(r, 0));
	assert_int_equal(r->count, 2);
	r->lives[0]--;
	restart(r, 0, 2);
	expect_request(r, 0, 3, 0);
	expect(r, 2, STATUS_EVICTED);
	assert_int_equal(counters(r)->outcomes_evicted, 2);
}

/* A node that left the view drops what it has begun; another one knows what became of it. */
static void test_unknown_of_a_node(void **state)
{
	struct rig *r = *state;

	submit(r, WIRE_PUT, "k", 1);
	expect_request(r, 0, 1, 0);
	say(r, 0, 1, STATUS_UNKNOWN);
	expect_none(r);
	expect_request(r, 1, 1, writer_make(0, 3));
	expect_request(r, 1, 1, writer_make(0, 3)); /* the home has told all it knows */
	say(r, 1, 1, STATUS_UNKNOWN);
	expect_none(r);
	expect_request(r, 2, 1, writer_make(0, 3));
	say(r, 2, 1, STATUS_UNKNOWN);
	expect_request(r, 0, 1, writer_make(0, 3)); /* it may be back in another view */
	tick(r, TIMEOUT);
	expect(r, 1, STATUS_UNKNOWN);
	r->any = false;
	submit(r, WIRE_PUT, "k", 2);
	expect_request(r, 0, 2, 0);
	say(r, 0, 2, STATUS_UNKNOWN);
	expect(r, 2, STATUS_UNKNOWN);
}

static void a_raft_update_leaves_only_a_dead_retrier(void **state)
{
	struct rig *r = *state;

	memset(r->knows, WIRE_KNOWS_SHARD_TXN, sizeof(r->knows));
	submit(r, WIRE_PUT, "k", 1);
	expect_request(r, 0, 1, 0);
	say(r, 0, 1, STATUS_UNKNOWN);
	for (uint64_t end_ns = r->now_ns + 2 * FAILOVER; r->now_ns < end_ns;)
		expect_request(r, 1, 1, writer_make(0, 3));
	r->dead = 1 << 1;
	while (r->server == 1)
		assert_true(next_request(r, 40 * RETRANSMIT));
	assert_int_equal(r->server, 2);
	assert_int_equal(r->seen[0].prior, writer_make(0, 3));
	say(r, 2, 1, STATUS_OK);
	expect(r, 1, STATUS_OK);
}

/* The retrier says WAIT to this many copies of request 1. Server 0 executes all other requests. */
static void keep_waiting(struct rig *r, uint32_t copies)
{
	while (copies > 0 && next_request(r, 40 * RETRANSMIT)) {
		for (uint32_t i = 0; i < r->count; i++) {
			bool is_retry = r->seen[i].id == 1;

			assert_int_equal(r->server, is_retry ? 1 : 0);
			say(r, r->server, r->seen[i].id, is_retry ? STATUS_WAIT : STATUS_OK);
			copies -= is_retry;
		}
	}
}

static void a_stranded_update_waits_until_it_blocks_the_window(void **state)
{
	struct rig *r = *state;
	uint64_t end_ns;

	r->window = 8;
	r->timeout_ns = 100 * TIMEOUT;
	submit(r, WIRE_PUT, "k", 1);
	expect_request(r, 0, 1, 0);
	say(r, 0, 1, STATUS_UNKNOWN);
	expect_request(r, 1, 1, writer_make(0, 3)); /* this copy is lost */
	keep_waiting(r, 64);
	expect_none(r);

	end_ns = r->now_ns + TIMEOUT;
	r->any = false;
	for (uint64_t tag = 2; tag <= r->window; tag++)
		submit(r, WIRE_PUT, "k", tag);
	keep_waiting(r, 2);
	for (uint64_t tag = 2; tag <= r->window; tag++)
		expect(r, tag, STATUS_OK);
	expect(r, 1, STATUS_UNKNOWN);
	assert_true(r->now_ns < end_ns);
}

/* Nobody who is left can tell: that is the answer, and now, not when the time is over. */
static void test_nobody_knows(void **state)
{
	struct rig *r = *state;

	until_retry(r, WIRE_PUT);
	say(r, 1, 1, STATUS_UNKNOWN);
	expect_none(r);
	do
		assert_true(next_request(r, 40 * RETRANSMIT));
	while (r->server == 0);
	assert_int_equal(r->server, 2);
	say(r, 2, 1, STATUS_UNKNOWN);
	expect_none(r);
	for (uint64_t t = 0; t < 3 * FAILOVER; t += RETRANSMIT)
		(void)next_request(r, RETRANSMIT);
	expect(r, 1, STATUS_UNKNOWN);
}

/* What was refused was not executed: it is asked elsewhere as something new. */
static void test_not_serving_moves_on(void **state)
{
	struct rig *r = *state;

	submit(r, WIRE_PUT, "k", 1);
	expect_request(r, 0, 1, 0);
	say(r, 0, 1, STATUS_NOT_SERVING);
	expect_request(r, 1, 2, 0);
	assert_int_equal(r->first, 2);
	say(r, 0, 1, STATUS_OK); /* nobody has that id any more */
	expect_none(r);
	say(r, 1, 2, STATUS_NOT_SERVING);
	expect_request(r, 2, 3, 0);
	say(r, 2, 3, STATUS_NOT_SERVING);
	expect(r, 1, STATUS_NOT_SERVING);
	submit(r, WIRE_GET, "k", 2);
	expect_request(r, 0, 4, 0);
	say(r, 0, 4, STATUS_NOT_SERVING);
	expect_request(r, 1, 4, 0);	  /* a read keeps its id */
	say(r, 0, 4, STATUS_NOT_SERVING); /* doubled */
	expect_none(r);
	say(r, 1, 4, STATUS_NOT_FOUND);
	expect(r, 2, STATUS_NOT_FOUND);
	submit(r, WIRE_PUT, "k", 3);
	expect_request(r, 0, 5, 0);
	say(r, 0, 5, STATUS_BUSY);
	expect_request(r, 0, 6, 0); /* the others have as much to do */
	say(r, 0, 6, STATUS_OK);
	expect(r, 3, STATUS_OK);
	submit(r, WIRE_PUT, "k", 4);
	expect_request(r, 0, 7, 0);
	expect_request(r, 0, 7, 0);
	say(r, 0, 7, STATUS_NOT_SERVING); /* this copy; the one before may be under way */
	expect_request(r, 1, 7, writer_make(0, 3));
	say(r, 1, 7, STATUS_OK);
	expect(r, 4, STATUS_OK);
}

/* An update that is too large for the way to one server, while the others do not serve. */
static void test_too_large_for_one(void **state)
{
	struct rig *r = *state;
	char key[KEY_BYTES_MAX + 1] = "";

	memset(key, 'k', KEY_BYTES_MAX);
	r->carries[0] = KEY_BYTES_MAX;
	submit(r, WIRE_PUT, key, 7);
	for (uint8_t server = 1; server < SERVERS; server++) {
		assert_true(next_request(r, 2 * RETRANSMIT));
		assert_int_equal(r->server, server);
		say(r, server, r->seen[0].id, STATUS_NOT_SERVING);
	}
	assert_false(next_request(r, 2 * RETRANSMIT));
	expect(r, 7, STATUS_NOT_SERVING);
}

static void say_version(struct rig *r, uint8_t server, uint64_t id, enum status status,
			uint64_t version)
{
	from_server(r, server,
		    (struct wire_message) { .type = WIRE_RESULT,
					    .id = id,
					    .status = (uint8_t)status,
					    .ts = { version, version ? 1 : 0 } });
}

static void test_delv_conflicts(void **state)
{
	struct rig *r = *state;

	submit(r, WIRE_DELV, "k", 4);
	expect_request(r, 0, 1, 0);
	say_version(r, 0, 1, STATUS_CONFLICT, 11);
	assert_int_equal(expect(r, 4, STATUS_CONFLICT).ts.version, 11);
	submit(r, WIRE_DELV, "k", 5);
	expect_request(r, 0, 2, 0);
	say_version(r, 0, 2, STATUS_NOT_FOUND, 12);
	assert_int_equal(expect(r, 5, STATUS_CONFLICT).ts.version, 0);
}

static void test_reads_move_on(void **state)
{
	struct rig *r = *state;
	uint64_t start_ns;

	submit(r, WIRE_GET, "k", 1);
	expect_request(r, 0, 1, 0);
	start_ns = r->now_ns;
	while (r->server == 0)
		assert_true(next_request(r, 40 * RETRANSMIT));
	assert_int_equal(r->server, 1);
	assert_true(r->now_ns - start_ns >= FAILOVER);
	assert_true(r->now_ns - start_ns <= 2 * FAILOVER);
	assert_int_equal(r->seen[0].id, 1);
	say(r, 0, 1, STATUS_NOT_FOUND); /* late, and as good as any */
	assert_int_equal(expect(r, 1, STATUS_NOT_FOUND).server, 0);
	r->any = false;
	submit(r, WIRE_GET, "k", 2);
	while (next_request(r, 40 * RETRANSMIT))
		assert_int_equal(r->server, 0);
	expect(r, 2, STATUS_NOT_SERVING);
}

/* Nobody answers at all: every server is tried, nothing is claimed. */
static void test_nobody_there(void **state)
{
	struct rig *r = *state;
	uint8_t tried = 0;

	submit(r, WIRE_PUT, "k", 1);
	for (uint32_t i = 0; i <= TIMEOUT / RETRANSMIT; i++) {
		while (pull(r)) {
			assert_int_equal(r->seen[0].type, WIRE_OPEN);
			tried |= (uint8_t)(1u << r->server);
		}
		tick(r, RETRANSMIT);
	}
	assert_int_equal(tried, 7);
	expect(r, 1, STATUS_NOT_SERVING);
}

/* one_read: a read that begins at server 0; returns where it went. */
static uint8_t one_read(struct rig *r, uint64_t tag)
{
	uint8_t server;

	submit(r, WIRE_GET, "k", tag);
	assert_true(next_request(r, 0));
	assert_int_equal(r->seen[0].id, tag);
	server = r->server;
	say(r, server, tag, STATUS_NOT_FOUND);
	expect(r, tag, STATUS_NOT_FOUND);
	while (next_request(r, 0)) /* what an OPEN has found out */
		;
	return server;
}

/* While a server is silent operations go elsewhere: that it is back is found out without them. */
static void test_silent_server_is_avoided(void **state)
{
	struct rig *r = *state;
	uint64_t opens, tag = 2;

	until_retry(r, WIRE_PUT);
	say(r, 1, 1, STATUS_OK);
	expect(r, 1, STATUS_OK);
	opens = counters(r)->opens_sent;
	for (; tag < 40; tag++) {
		assert_int_equal(one_read(r, tag), 1);
		tick(r, FAILOVER);
	}
	assert_in_range(counters(r)->opens_sent - opens, 3, 6 * NODES_MAX);
	r->dead = 0;
	r->lives[0]++; /* it was restarted */
	r->sessions[0]++;
	for (uint32_t i = 0; i < 9 && one_read(r, tag++) != 0; i++)
		tick(r, FAILOVER);
	assert_int_equal(one_read(r, tag), 0);
}

/* An update that waits for the window leaves a silent server without being sent to it. */
static void test_queue_leaves_silent_server(void **state)
{
	struct rig *r = *state;
	uint64_t end_ns = r->now_ns + 4 * (uint64_t)FAILOVER;

	r->window = 1;
	submit(r, WIRE_PUT, "k", 1);
	submit(r, WIRE_PUT, "k", 2);
	expect_request(r, 0, 1, 0);
	r->dead = 1;
	while (r->server == 0 || r->now_ns < end_ns)
		assert_true(next_request(r, 40 * RETRANSMIT));
	say(r, 1, 1, STATUS_OK);
	expect(r, 1, STATUS_OK);
	expect_request(r, 1, 2, 0);
}

/* One sequence of ids, one window, one number for all servers. Mutant 53 starts again. */
static void test_ids_are_the_clients(void **state)
{
	struct rig *r = *state;
	uint64_t id = 0;

	r->any = false;
	for (uint64_t tag = 1; tag <= 9; tag++) {
		r->begin = (uint8_t)(tag % SERVERS);
		submit(r, WIRE_PUT, "k", tag);
		expect_request(r, r->begin, ++id, 0);
		if (tag <= SERVERS)
			assert_int_equal(r->first, id);
		say(r, r->begin, id, STATUS_OK);
		expect(r, tag, STATUS_OK);
	}
}

static void test_window_is_shared(void **state)
{
	struct rig *r = *state;
	uint32_t count = 0;

	r->any = false;
	r->window = 8;
	for (uint64_t tag = 1; tag <= 24; tag++) {
		r->begin = (uint8_t)(tag % 2);
		submit(r, WIRE_PUT, "k", tag);
	}
	while (count < 8) {
		assert_true(next_request(r, 0));
		count += r->count;
		for (uint32_t i = 0; i < r->count; i++)
			assert_true(r->seen[i].id <= 8);
	}
	assert_false(pull(r));
	for (uint8_t server = 0; server < 2; server++)
		for (uint64_t id = 1; id <= 8; id++)
			say(r, server, id, STATUS_OK);
	for (count = 0; pull(r); count += r->count)
		;
	assert_int_equal(count, 8); /* of both servers, whichever closed the old ones */
}

/*
 * Rule 5. Node 1 took an OPEN from before request 1, whose session may have been made after it was
 * forgotten there: node 1 cannot vouch for it, node 2 can.
 */
static void test_hole_in_memory(void **state)
{
	struct rig *r = *state;

	r->begin = 1;
	submit(r, WIRE_GET, "k", 1);
	assert_true(pull(r)); /* OPEN to node 1: its answer takes a while */
	assert_int_equal(r->server, 1);
	r->begin = 0;
	submit(r, WIRE_PUT, "k", 2);
	expect_request(r, 0, 1, 0);
	r->seen[0].id = r->client;
	say_opened(r, 1);
	assert_true(next_request(r, 0));
	assert_int_equal(r->server, 1);
	say(r, 1, 2, STATUS_NOT_FOUND);
	expect(r, 1, STATUS_NOT_FOUND);
	r->server = 0;
	while (r->server == 0)
		assert_true(next_request(r, 40 * RETRANSMIT));
	assert_int_equal(r->server, 2);
	assert_int_equal(r->seen[0].prior, writer_make(0, 3));
	say(r, 2, 1, STATUS_OK);
	expect(r, 2, STATUS_OK);
}

static void test_patience(void **state)
{
	static const struct {
		uint64_t timeout_ns;
		uint16_t patience_ms;
	} list[] = { { 1, 1 },
		     { 999999, 1 },
		     { 1000000, 1 },
		     { 1000001, 2 },
		     { 5000000000, 5000 },
		     { 65535000000, 65535 },
		     { 65536000000, 65535 },
		     { UINT64_MAX, 0 } };
	struct rig *r = *state;
	struct client_op op = { .type = WIRE_GET, .key = (const uint8_t *)"k", .key_bytes = 1 };

	submit(r, WIRE_GET, "k", 0);
	expect_request(r, 0, 1, 0);
	for (uint32_t i = 0; i < ARRAY_LEN(list); i++) {
		op.timeout_ns = list[i].timeout_ns;
		assert_int_equal(client_core_submit(r->core, &op, r->now_ns), STATUS_OK);
		assert_true(pull(r));
		assert_int_equal(r->seen[r->count - 1].patience_ms, list[i].patience_ms);
	}
}

/* An OPENED from before a restart comes again. */
static void test_old_opened(void **state)
{
	struct rig *r = *state;

	r->any = false;
	submit(r, WIRE_PUT, "k", 1);
	expect_request(r, 0, 1, 0);
	restart(r, 0, 1);
	assert_true(pull(r));
	r->lives[0] = 3;
	say_opened(r, 0); /* the reopening itself does not know better yet: it has only heard */
	r->lives[0] = 4;
	assert_true(counters(r)->sessions_opened + counters(r)->drop_open >= 2);
	tick(r, RETRANSMIT);
	for (uint32_t i = 0; i < 3; i++) {
		if (!next_request(r, 40 * RETRANSMIT))
			break;
		if (r->header.to_incarnation == 4)
			break;
		restart(r, 0, 1);
		r->lives[0] = 4;
	}
	assert_int_equal(r->seen[0].prior, writer_make(0, 3));
	assert_int_equal(r->seen[0].id, 1);
}

/* Another node has taken over the address, as after a replacement. */
static void test_other_node(void **state)
{
	struct rig *r = *state;

	r->any = false;
	submit(r, WIRE_PUT, "k", 1);
	expect_request(r, 0, 1, 0);
	say(r, 0, 1, STATUS_OK);
	expect(r, 1, STATUS_OK);
	r->node[0] = 4;
	r->lives[0] = 1; /* younger than the one before */
	r->sessions[0]++;
	submit(r, WIRE_PUT, "k", 2);
	while (pull(r))
		;
	from_server(r, 0, (struct wire_message) { .type = WIRE_RESULT, .id = 2 });
	expect_none(r); /* in a session with the old one nobody else answers */
	expect_request(r, 0, 2, writer_make(0, 3));
	say(r, 0, 2, STATUS_OK);
	expect(r, 2, STATUS_OK);
}

/* One node under two addresses is one server: the other one stays silent. */
static void test_given_twice(void **state)
{
	struct rig *r = *state;
	uint8_t value[WIRE_OPEN_BYTES];
	struct wire_header h;
	struct wire_message m;

	r->any = false;
	submit(r, WIRE_GET, "k", 1);
	expect_request(r, 0, 1, 0);
	r->begin = 1;
	submit(r, WIRE_GET, "k", 2);
	assert_true(pull(r));
	h = reply_header(r, 900);
	h.from = 0;
	m = opened(r, value, r->seen[0].id);
	client_core_input(r->core, 1, r->payload, frame_make(r->payload, &h, &m), r->now_ns);
	assert_false(next_request(r, 0) && r->server == 1);
	assert_int_equal(counters(r)->drop_server, 1);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, rig_teardown)
	const struct CMUnitTest tests[] = {
		TEST(test_retry_elsewhere),
		TEST(test_retry_answer_of_home),
		TEST(test_retry_home_lives),
		TEST(test_retry_ping_finds_restart),
		TEST(test_retry_not_sent_yet),
		TEST(test_retry_after_restart),
		TEST(test_retry_silent_retrier),
		TEST(test_retry_restarted_retrier),
		TEST(test_retry_returns_to_home),
		TEST(test_retry_third_server),
		TEST(test_retry_third_server_did_it),
		TEST(test_evicted),
		TEST(test_unknown_of_a_node),
		TEST(a_raft_update_leaves_only_a_dead_retrier),
		TEST(a_stranded_update_waits_until_it_blocks_the_window),
		TEST(test_nobody_knows),
		TEST(test_not_serving_moves_on),
		TEST(test_too_large_for_one),
		TEST(test_delv_conflicts),
		TEST(test_reads_move_on),
		TEST(test_nobody_there),
		TEST(test_silent_server_is_avoided),
		TEST(test_ids_are_the_clients),
		TEST(test_window_is_shared),
		TEST(test_queue_leaves_silent_server),
		TEST(test_hole_in_memory),
		TEST(test_patience),
		TEST(test_old_opened),
		TEST(test_other_node),
		TEST(test_given_twice),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Clients whose address changes: the client core on one side, whole workers on the other. Answers
 * go only to where a session was opened; who has moved opens it again, and nothing is done twice.
 * Each test runs with both engines.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "dataplane/client/core/core.h"
#include "tests/unit/dataplane/worker_rig.h"

#define MS    1000000ull
#define VALUE 800u

static struct client_core *core;
static struct frame_addr here; /* the client's address now */
static struct client_completion done;
static uint64_t secret[2]; /* of the workers that begin() starts */

/* Datagrams that the client sent to node 0 last: requests, and the one that opened its session. */
static struct datagram {
	uint8_t payload[FRAME_PAYLOAD_MAX];
	uint32_t bytes;
} asked, opened;

/* A client hears nothing at the address that it had. */
static void take(uint8_t from, const uint8_t *payload, uint32_t bytes)
{
	if (rig.reply_ip == here.ip)
		client_core_input(core, from, payload, bytes, rig.now_ns);
}

static void deliver(uint8_t server, uint16_t shard, const struct frame_addr *from,
		    const uint8_t *payload, uint32_t bytes)
{
	struct frame_addr to = rig_addr(server, shard);
	uint8_t data[NETDEV_FRAME_MAX];
	struct netdev_buf buf = { .data = data };

	memcpy(data + FRAME_HEADERS_BYTES, payload, bytes);
	buf.bytes = frame_udp_finish(data, bytes, from, &to);
	rig_deliver(&rig.node[server].net, &buf);
}

static void send_all(void)
{
	uint8_t payload[FRAME_PAYLOAD_MAX], server;
	uint16_t shard;
	uint32_t bytes;

	while ((bytes = client_core_output(core, payload, &server, &shard, rig.now_ns)) != 0) {
		deliver(server, shard, &here, payload, bytes);
		if (server == 0) {
			bool opens = payload[WIRE_HEADER_BYTES] == WIRE_OPEN;
			struct datagram *d = opens ? &opened : &asked;

			memcpy(d->payload, payload, bytes);
			d->bytes = bytes;
		}
	}
}

static void go_on(uint64_t ns)
{
	for (uint64_t end = rig.now_ns + ns; rig.now_ns < end;) {
		client_core_tick(core, rig.now_ns);
		send_all();
		rig_turn(MS / 10);
	}
}

static void submit(enum wire_type type, const char *key)
{
	static uint8_t value[VALUE];
	struct client_op op = { .type = type,
				.any = true,
				.key = (const uint8_t *)key,
				.key_bytes = (uint32_t)strlen(key),
				.value = value,
				.value_bytes = type == WIRE_PUT ? VALUE : 0,
				.delta = 1 };

	assert_int_equal(client_core_submit(core, &op, rig.now_ns), STATUS_OK);
}

/* finish: the operation ends within so long. */
static enum status finish(uint64_t ns)
{
	for (uint64_t end = rig.now_ns + ns; !client_core_complete(core, &done); go_on(MS / 10))
		assert_true(rig.now_ns < end);
	return done.status;
}

static enum status run(enum wire_type type, const char *key)
{
	submit(type, key);
	return finish(100 * MS);
}

static void begin(void *const *state, uint64_t failover_ns)
{
	struct client_core_config config = { .seed = 5,
					     .cluster = RIG_CLUSTER,
					     .retransmit_ns = 20 * MS,
					     .timeout_ns = 5000 * MS,
					     .failover_ns = failover_ns,
					     .ops_max = 16,
					     .server_count = RIG_NODES,
					     .shard_count = 1 };

	rig_engine = *state ? ENGINE_RAFT : ENGINE_HERMES;
	rig_make(RIG_NODES, 1);
	here = rig_client;
	rig.to_client = take;
	core = client_core_init(aligned_alloc(64, round_up(client_core_size(&config), 64)),
				&config);
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		memcpy(rig.node[n].config.secret, secret, sizeof(secret));
		rig_start(n);
	}
	rig_serve();
	rig_turn(100 * MS);
}

static void end(void)
{
	free(core);
	rig_end();
}

/* ---- tests ----------------------------------------------------------------------------------- */

/* Updates are under way at every moment of a move: each is done once, and answered. */
static void who_moves_goes_on(void **state)
{
	begin(state, 140 * MS);
	assert_int_equal(run(WIRE_PUT, "k"), STATUS_OK);
	for (int64_t i = 1; i <= 40; i++) {
		submit(WIRE_INCR, "n");
		go_on((uint64_t)(i % 8) * MS / 4);
		if (i % 2 == 0)
			here.ip++;
		else
			here.port++;
		assert_int_equal(finish(100 * MS), STATUS_OK);
		assert_int_equal(done.number, i);
	}
	end();
}

/* Reads alone open the session again, too, and whoever has no other server. */
static void who_only_reads_goes_on(void **state)
{
	for (uint32_t i = 0; i < 2; i++) {
		begin(state, i == 0 ? 140 * MS : 0);
		assert_int_equal(run(WIRE_PUT, "k"), STATUS_OK);
		here.ip++;
		assert_int_equal(run(WIRE_GET, "k"), STATUS_OK);
		assert_int_equal(done.value_bytes, VALUE);
		assert_int_equal(run(WIRE_PUT, "k"), STATUS_OK);
		end();
	}
}

static uint32_t heard_bytes;

static void measure(uint8_t from, const uint8_t *payload, uint32_t bytes)
{
	(void)from;
	(void)payload;
	heard_bytes += bytes;
}

/* forge: this datagram, as if from there; returns how much that address hears. */
static uint32_t forge(const struct frame_addr *from, const struct datagram *d)
{
	heard_bytes = 0;
	rig.to_client = measure;
	deliver(0, 0, from, d->payload, d->bytes);
	rig_turn(10 * MS);
	rig.to_client = take;
	return heard_bytes;
}

/*
 * Somebody else hears no more than was asked in his name, also when a session was opened in it: he
 * alone is told the number.
 */
static void nobody_else_is_answered(void **state)
{
	struct frame_addr victim = rig_client;

	begin(state, 140 * MS);
	victim.ip += 7;
	assert_int_equal(run(WIRE_PUT, "k"), STATUS_OK);
	assert_int_equal(run(WIRE_GET, "k"), STATUS_OK);
	assert_true(forge(&here, &asked) > VALUE);
	assert_in_range(forge(&victim, &asked), 1, asked.bytes);
	assert_in_range(forge(&victim, &opened), 1, opened.bytes);
	assert_in_range(forge(&victim, &asked), 1, asked.bytes);
	assert_int_equal(run(WIRE_GET, "k"), STATUS_OK);
	end();
}

/* session_number: of the first client of a new cluster, which speaks from that port. */
static uint64_t session_number(void *const *state, uint64_t first, uint64_t second, uint16_t port)
{
	struct wire_header header;

	secret[0] = first;
	secret[1] = second;
	begin(state, 140 * MS);
	here.port = port;
	asked.bytes = 0;
	assert_int_equal(run(WIRE_PUT, "k"), STATUS_OK);
	assert_int_equal(wire_header_decode(asked.payload, asked.bytes, &header), WIRE_OK);
	end();
	return header.session;
}

/*
 * Both words of a worker's secret count, in both places: the lower half of a number is the
 * replica's alone, and what two addresses make of the same session is the worker's alone.
 */
static void numbers_depend_on_the_secret(void **state)
{
	uint64_t number = session_number(state, 1, 2, 5000);
	uint64_t by_address = number ^ session_number(state, 1, 2, 5001);

	assert_int_equal(session_number(state, 1, 2, 5000), number); /* nothing else differs */
	for (uint64_t i = 0; i < 2; i++) {
		uint64_t first = i == 0 ? 3 : 1, second = i == 0 ? 2 : 3;
		uint64_t other = session_number(state, first, second, 5000);

		assert_int_not_equal((uint32_t)other, (uint32_t)number);
		assert_int_not_equal(other ^ session_number(state, first, second, 5001),
				     by_address);
	}
}

int main(void)
{
	static int raft;
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(who_moves_goes_on),
		cmocka_unit_test_prestate(who_moves_goes_on, &raft),
		cmocka_unit_test(who_only_reads_goes_on),
		cmocka_unit_test_prestate(who_only_reads_goes_on, &raft),
		cmocka_unit_test(nobody_else_is_answered),
		cmocka_unit_test_prestate(nobody_else_is_answered, &raft),
		cmocka_unit_test(numbers_depend_on_the_secret),
		cmocka_unit_test_prestate(numbers_depend_on_the_secret, &raft),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The training load for profile-guided optimisation (mgmt/tuning). It mixes operations, sizes,
 * batch lengths and read modes, unlike any published benchmark. The linker replaces the clocks and
 * the source of randomness, so that every run yields the same profile.
 */
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <time.h>

#include "dataplane/base/key_board.h"
#include "dataplane/client/core/secure.h"
#include "dataplane/port/idle.h"
#include "perf/load/target.h"
#include "perf/rigs/core_nodes.h"
#include "perf/rigs/memory_port.h"
#include "replication/core/time_units.h"

#define KEYS	    30000u
#define ROUNDS	    1500u
#define LONE_ROUNDS 20000u
#define IN_FLIGHT   200u
#define CLIENT_PORT 9000u

static uint64_t tick_ns; /* by which each reading advances the clock */

static uint32_t draw(uint32_t bound)
{
	static uint64_t state;

	state = state * 6364136223846793005ull + 1442695040888963407ull;
	return (uint32_t)(state >> 33) % bound;
}

__typeof__(clock_gettime) __wrap_clock_gettime;
__typeof__(getrandom) __wrap_getrandom;

int __wrap_clock_gettime(clockid_t clock, struct timespec *ret_time)
{
	static uint64_t ns = 1800000000 * NSEC_PER_SEC;

	ns += clock == CLOCK_MONOTONIC_RAW ? tick_ns : 0;
	*ret_time = (struct timespec) { (time_t)(ns / NSEC_PER_SEC), (long)(ns % NSEC_PER_SEC) };
	return 0;
}

ssize_t __wrap_getrandom(void *data, size_t bytes, unsigned flags)
{
	(void)flags;
	for (size_t i = 0; i < bytes; i++)
		((uint8_t *)data)[i] = (uint8_t)draw(256);
	return (ssize_t)bytes;
}

/* 70% of the operations are reads. Low key numbers and short values are the most common. */
static void submit(struct client_core *c, uint8_t server, uint64_t now_ns)
{
	static const uint8_t value[VALUE_BYTES_MAX];
	uint32_t kind = draw(100), number = draw(1 + draw(1 + draw(KEYS)));
	char key[64];
	struct client_op op = { .type = kind < 70 ? WIRE_GET : WIRE_PUT,
				.server = server,
				.key = (const uint8_t *)key,
				.delta = 1 };

	if (kind >= 98)
		op.type = kind == 98 ? WIRE_DEL : WIRE_INCR;
	if (op.type == WIRE_PUT) {
		op.value = value;
		op.value_bytes = 8 + draw(draw(16) == 0 ? 800 : 150);
	}
	if (kind == 97) {
		op.type = WIRE_EDIT;
		op.edit = (struct edit) { .change = EDIT_PUT,
					  .timing = EDIT_IN,
					  .deadline.due_ms = 20 };
	}
	op.key_bytes =
		(uint32_t)snprintf(key, sizeof(key), "app/%s%0*u",
				   op.type == WIRE_INCR ? "count" : "", (int)(number % 24), number);
	must(client_core_submit(c, &op, now_ns) == STATUS_OK);
}

static void send_requests(struct client_core *c, struct netdev *port, uint64_t now_ns)
{
	const struct frame_addr self = target_client_addr(0, CLIENT_PORT);
	struct netdev_buf buf;

	client_core_tick(c, now_ns);
	for (;;) {
		struct frame_addr to;
		uint16_t shard;
		uint8_t node;

		must(netdev_alloc(port, &buf));
		buf.bytes = client_core_output(c, buf.data + FRAME_HEADERS_BYTES, &node, &shard,
					       now_ns);
		if (buf.bytes == 0)
			break;
		to = target_node_addr(node, CORE_PORT);
		buf.bytes = frame_udp_finish(buf.data, buf.bytes, &self, &to);
		netdev_send(port, &buf, 1);
	}
	netdev_free(port, &buf, 1);
}

static void exchange(struct client_core *c, struct netdev *port, struct core_nodes *nodes)
{
	const struct frame_addr self = target_client_addr(0, CLIENT_PORT);
	uint64_t now_ns = idle_clock_ns();
	struct netdev_buf buf;
	struct frame_info info;

	send_requests(c, port, now_ns);
	for (uint8_t node = 0; node < CORE_NODES; node++)
		core_nodes_serve(nodes, node);
	for (; netdev_receive(port, &buf, 1) != 0; netdev_free(port, &buf, 1))
		if (frame_parse(buf.data, buf.bytes, &self, &info) == FRAME_UDP)
			client_core_input(c, (uint8_t)(info.source.ip - TARGET_NETWORK - 1),
					  info.payload, info.payload_bytes, now_ns);
}

static void run_round(struct client_core *c, struct netdev *port, struct core_nodes *nodes,
		      uint32_t operations)
{
	uint8_t server = draw(4) == 0 ? (uint8_t)draw(CORE_NODES) : core_nodes_reader(nodes);
	uint64_t now_ns = idle_clock_ns();
	struct client_completion done;

	for (; operations != 0; operations--)
		submit(c, server, now_ns);
	while (client_core_open(c) != 0) {
		exchange(c, port, nodes);
		while (client_core_complete(c, &done))
			must(done.status == STATUS_OK || done.status == STATUS_NOT_FOUND);
	}
}

/* Returns whether a node responds to a read before its peers have run. */
static bool reads_alone(struct client_core *c, struct netdev *port, struct core_nodes *nodes)
{
	const struct client_op op = { .type = WIRE_GET,
				      .server = core_nodes_reader(nodes),
				      .key = (const uint8_t *)"app/absent",
				      .key_bytes = sizeof("app/absent") - 1 };
	uint64_t now_ns = idle_clock_ns();

	must(client_core_submit(c, &op, now_ns) == STATUS_OK);
	send_requests(c, port, now_ns);
	core_nodes_serve(nodes, op.server);
	return memory_port_waiting(port) != 0;
}

static void run_client(struct core_nodes *nodes, bool confirms_reads,
		       const struct credential *credential)
{
	static const uint8_t seed[CRYPTO_SECRET_BYTES];
	const struct client_core_config config = { .cluster = CORE_CLUSTER,
						   .retransmit_ns = NSEC_PER_SEC / 50,
						   .timeout_ns = 10 * NSEC_PER_SEC,
						   .ops_max = IN_FLIGHT,
						   .server_count = CORE_NODES,
						   .shard_count = 1 };
	struct netdev *port = memory_port_open(0, target_client_addr(0, CLIENT_PORT).mac);
	void *memory = aligned_alloc(64, round_up(client_core_size(&config), 64)), *secure;
	struct client_core *c;

	must(port && memory);
	c = client_core_init(memory, &config);
	secure = malloc(client_secure_size(c, crypto_portable()));
	must(secure);
	client_secure_init(c, secure, crypto_portable(), credential, seed);
	for (uint32_t round = 0; round < ROUNDS; round++)
		run_round(c, port, nodes, draw(3) == 0 ? 1 : draw(IN_FLIGHT));
	/*
	 * The compiler optimises for size whatever is rare in the profile. Without lone requests,
	 * that would include the code that runs once in each iteration of the loop.
	 */
	for (uint32_t round = 0; round < LONE_ROUNDS; round++)
		run_round(c, port, nodes, 1);
	/* The profile must include the code of the intended read mode. */
	must(reads_alone(c, port, nodes) != confirms_reads);
	free(secure);
	free(memory);
}

static void run_cluster(enum membership_engine engine, bool confirms_reads,
			const struct key_board *board, const struct credential *credential)
{
	const struct core_nodes_options options = { .engine = engine,
						    .keys = 2ull * KEYS,
						    .key_board = board,
						    .confirms_reads = confirms_reads };
	struct core_nodes *nodes;
	struct problem p;

	tick_ns = 50000; /* the idle start must not dominate the profile */
	must(core_nodes_start(&options, &nodes, &p) == 0);
	tick_ns = 2000;
	run_client(nodes, confirms_reads, credential);
	core_nodes_stop(nodes);
}

int main(void)
{
	static const enum membership_engine engines[] = { ENGINE_HERMES, ENGINE_RAFT };
	static struct key_board board;
	static struct keyring keys;

	board.cipher = crypto_portable();
	if (!board.cipher) {
		fputs("cairn-train needs " CRYPTO_LIBRARY "; install libnettle8\n", stderr);
		return 1;
	}
	must(!keyring_add_client(&keys, "app", 1));
	for (enum keyring_right right = KEYRING_READ; right <= KEYRING_WRITE; right++)
		must(!keyring_add_rule(
			&keys, (struct keyring_rule) { right, 4, (const uint8_t *)"app/" }));
	keys.node.credential.secret_count = keys.client[0].credential.secret_count = 1;
	keys.nodes_required = keys.clients_required = true;
	keyring_finish(&keys);
	key_board_post(&board, &keys);
	for (size_t i = 0; i < ARRAY_LEN(engines); i++) {
		run_cluster(engines[i], false, &board, &keys.client[0].credential);
		run_cluster(engines[i], true, &board, &keys.client[0].credential);
	}
	return 0;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/dataplane/large_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

struct client_core *core;
uint8_t value[LARGEST], read_buffer[LARGEST];
struct client_completion done;
uint8_t stalled;

void take(uint8_t from, const uint8_t *payload, uint32_t bytes)
{
	client_core_input(core, from, payload, bytes, rig.now_ns);
}

void send_all(void)
{
	uint8_t data[NETDEV_FRAME_MAX], server;
	uint16_t shard;
	uint32_t bytes;

	while ((bytes = client_core_output(core, data + FRAME_HEADERS_BYTES, &server, &shard,
					   rig.now_ns)) != 0) {
		struct frame_addr to = rig_addr(server, shard);
		struct netdev_buf buf = { .data = data };

		if (stalled >> server & 1)
			continue;
		buf.bytes = frame_udp_finish(data, bytes, &rig_client, &to);
		rig_deliver(&rig.node[server].net, &buf);
	}
}

const struct client_completion *run(const struct client_op *op)
{
	assert_int_equal(client_core_submit(core, op, rig.now_ns), STATUS_OK);
	for (uint32_t i = 0; i < 100000; i++) {
		client_core_tick(core, rig.now_ns);
		send_all();
		rig_turn(100000);
		if (client_core_complete(core, &done))
			return &done;
	}
	fail_msg("the operation did not complete");
	return NULL;
}

void fill(uint64_t seed, uint32_t bytes)
{
	for (uint32_t i = 0; i < bytes; i++)
		value[i] = (uint8_t)((seed + i) * 0x9e3779b97f4a7c15ull >> 56);
}

struct client_op op_of(enum wire_type type, const char *key)
{
	return (struct client_op) { .type = type,
				    .any = true,
				    .key = (const uint8_t *)key,
				    .key_bytes = (uint32_t)strlen(key) };
}

enum status put(const char *key, uint64_t seed, uint32_t bytes)
{
	struct client_op op = op_of(WIRE_PUT, key);

	fill(seed, bytes);
	op.body = value;
	op.body_bytes = bytes;
	return run(&op)->status;
}

void expect(uint8_t server, const char *key, uint64_t seed, uint32_t bytes)
{
	struct client_op op = op_of(WIRE_GET, key);

	op.server = server;
	op.any = false;
	op.body = read_buffer;
	op.body_bytes = sizeof(read_buffer);
	assert_int_equal(run(&op)->status, STATUS_OK);
	assert_true(done.is_body);
	assert_int_equal(done.value_bytes, bytes);
	fill(seed, bytes);
	assert_memory_equal(read_buffer, value, bytes);
}

void begin_ops(uint8_t nodes, uint8_t engine, uint32_t stores, uint32_t logs, uint32_t ops_max)
{
	struct client_core_config config = { .seed = 5,
					     .cluster = RIG_CLUSTER,
					     .retransmit_ns = 20000000,
					     .timeout_ns = 5000000000,
					     .failover_ns = 140000000,
					     .ops_max = ops_max,
					     .server_count = nodes,
					     .shard_count = 1 };

	rig_engine = engine;
	rig_make(nodes, 1);
	rig.to_client = take;
	core = client_core_init(aligned_alloc(64, round_up(client_core_size(&config), 64)),
				&config);
	for (uint8_t n = 0; n < nodes; n++) {
		rig.node[n].config.store.blob_bytes *= stores;
		if (ops_max > OPS)
			rig.node[n].config.session_window = SESSION_WINDOW;
		rig_format(n, 1, RIG_DISK_BYTES * logs);
		rig_start(n);
	}
	rig_serve();
	rig_turn(100000000);
}

void begin_at(uint8_t nodes, uint8_t engine, uint32_t scale)
{
	begin_ops(nodes, engine, scale, scale, OPS);
}

void begin(uint8_t nodes, uint8_t engine)
{
	begin_at(nodes, engine, 1);
}

void end(void)
{
	free(core);
	rig_end();
}

bool turn(void)
{
	client_core_tick(core, rig.now_ns);
	send_all();
	rig_turn(100000);
	return client_core_complete(core, &done);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/dataplane/deadline_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "dataplane/worker_priv.h"

struct client_core *core;
struct client_completion done;
uint8_t body[LARGE], room[LARGE];
uint64_t wall_at_0_ms[RIG_NODES];
uint8_t server;
uint32_t epoch, narrow_mtu;

static uint64_t wall_0(void *now_ns)
{
	return wall_at_0_ms[0] + *(uint64_t *)now_ns / MS;
}
static uint64_t wall_1(void *now_ns)
{
	return wall_at_0_ms[1] + *(uint64_t *)now_ns / MS;
}
static uint64_t wall_2(void *now_ns)
{
	return wall_at_0_ms[2] + *(uint64_t *)now_ns / MS;
}

static void take(uint8_t from, const uint8_t *payload, uint32_t bytes)
{
	client_core_input(core, from, payload, bytes, rig.now_ns);
}

void send_all(void)
{
	uint8_t data[NETDEV_FRAME_MAX], to_server;
	uint16_t shard;
	uint32_t bytes;

	while ((bytes = client_core_output(core, data + FRAME_HEADERS_BYTES, &to_server, &shard,
					   rig.now_ns)) != 0) {
		struct frame_addr to = rig_addr(to_server, shard);
		struct netdev_buf buf = { .data = data };

		buf.bytes = frame_udp_finish(data, bytes, &rig_client, &to);
		rig_deliver(&rig.node[to_server].net, &buf);
	}
}

enum status run(const char *key, struct client_op op)
{
	op.server = server;
	op.key = (const uint8_t *)key;
	op.key_bytes = (uint32_t)strlen(key);
	assert_int_equal(client_core_submit(core, &op, rig.now_ns), STATUS_OK);
	do {
		client_core_tick(core, rig.now_ns);
		send_all();
		rig_turn(RIG_TURN_NS);
	} while (!client_core_complete(core, &done));
	return done.status;
}

enum status edit(const char *key, struct edit e, const char *compare, const char *value)
{
	return run(key, (struct client_op) { .type = WIRE_EDIT,
					     .edit = e,
					     .compare = (const uint8_t *)compare,
					     .compare_bytes = (uint32_t)strlen(compare),
					     .value = (const uint8_t *)value,
					     .value_bytes = (uint32_t)strlen(value) });
}

enum status put_for(const char *key, uint8_t timing, uint64_t ms)
{
	return edit(key,
		    (struct edit) { .change = EDIT_PUT, .timing = timing, .deadline.due_ms = ms },
		    "", "7");
}

enum status get(const char *key)
{
	return run(key, (struct client_op) { .type = WIRE_GET, .body = room, .body_bytes = LARGE });
}

void expect(const char *key, const char *value, uint32_t bytes, int64_t least_ms, int64_t most_ms)
{
	assert_int_equal(get(key), STATUS_OK);
	assert_int_equal(done.value_bytes, bytes);
	assert_memory_equal(done.is_body ? room : done.value, value, bytes);
	assert_in_range(done.number, least_ms, most_ms);
}

void begin(void **state)
{
	uint64_t (*const walls[])(void *) = { wall_0, wall_1, wall_2 };
	struct client_core_config config = { .seed = 5,
					     .cluster = RIG_CLUSTER,
					     .retransmit_ns = 20 * MS,
					     .timeout_ns = 2000 * MS,
					     .failover_ns = 140 * MS,
					     .ops_max = 16,
					     .server_count = RIG_NODES,
					     .shard_count = 1 };

	rig_engine = *state ? ENGINE_RAFT : ENGINE_HERMES;
	rig_make(RIG_NODES, 1);
	rig.to_client = take;
	core = client_core_init(aligned_alloc(64, round_up(client_core_size(&config), 64)),
				&config);
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		wall_at_0_ms[n] = TODAY_MS;
		rig.node[n].config.wall_ms = walls[n];
		if (narrow_mtu != 0)
			rig.node[n].net.link.mtu = (uint16_t)narrow_mtu;
		rig_start(n);
	}
	server = 0;
	narrow_mtu = 0;
	epoch = 1;
	rig_serve();
	rig_turn(100 * MS);
}

void end(void)
{
	free(core);
	rig_end();
}

void power_cut(uint64_t ns)
{
	struct view v = { .epoch = ++epoch, .members = 7, .recovered = 7 };

	for (uint8_t n = 0; n < RIG_NODES; n++)
		rig_stop(n);
	rig.now_ns += ns;
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		rig_start(n);
		v.incarnation[n] = rig.node[n].sb.incarnation;
		v.since[n] = epoch;
	}
	rig_install(&v);
	rig_turn(100 * MS);
}

struct replica *replica_at(uint8_t node)
{
	return worker_replica(rig.node[node].worker, 0);
}

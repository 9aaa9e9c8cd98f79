/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/dataplane/worker_client.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

uint16_t ask_shard;

void ask(uint8_t n, uint64_t session, const struct wire_message *m, uint32_t count)
{
	const struct frame_addr target = rig_addr(n, ask_shard);
	uint8_t data[NETDEV_FRAME_MAX], *payload = data + FRAME_HEADERS_BYTES;
	uint32_t bytes = WIRE_HEADER_BYTES;
	struct wire_header h = { .kind = WIRE_REQUEST,
				 .cluster = RIG_CLUSTER,
				 .session = session,
				 .to_incarnation = session ? rig.node[n].sb.incarnation : 0,
				 .from = WIRE_NODE_CLIENT,
				 .to = n,
				 .shard = ask_shard };
	struct netdev_buf buf = { .data = data };

	wire_header_encode(payload, &h);
	for (uint32_t i = 0; i < count; i++) {
		assert_true(bytes + wire_message_bytes(&m[i]) <= FRAME_PAYLOAD_MAX);
		wire_message_encode(payload + bytes, &m[i]);
		bytes += wire_message_bytes(&m[i]);
	}
	wire_seal(payload, bytes);
	buf.bytes = frame_udp_finish(data, bytes, &rig_client, &target);
	rig_deliver(&rig.node[n].net, &buf);
}

struct wire_message message(enum wire_type type, uint64_t id, const char *key, const char *value)
{
	return (struct wire_message) { .type = type,
				       .id = id,
				       .key = (const uint8_t *)key,
				       .key_bytes = (uint16_t)strlen(key),
				       .value = (const uint8_t *)value,
				       .value_bytes = (uint16_t)strlen(value) };
}

const struct reply *call(uint8_t n, uint64_t session, const struct wire_message *m)
{
	rig.replies = 0;
	for (uint32_t i = 0; i < 5 && rig.replies == 0; i++) {
		ask(n, session, m, 1);
		rig_turn(20000000);
	}
	assert_int_equal(rig.replies, 1);
	assert_true(rig.reply[0].id == m->id);
	return &rig.reply[0];
}

static uint64_t open_as(uint8_t n, uint64_t client, uint64_t first, enum wire_role role)
{
	uint8_t value[WIRE_OPEN_BYTES] = { [WIRE_OPEN_ASKS] = 1,
					   [WIRE_OPEN_RELEASE] = RELEASE_FLOOR,
					   [WIRE_OPEN_ROLE] = (uint8_t)role };
	struct wire_message m = {
		.type = WIRE_OPEN, .id = client, .value = value, .value_bytes = sizeof(value)
	};

	store_u64(value, first);
	assert_int_equal(call(n, 0, &m)->status, STATUS_OK);
	assert_true(rig.reply[0].session != 0);
	assert_int_equal(load_u32(rig.reply[0].value + WIRE_OPENED_PEER_IP), rig_addr(0, 0).ip);
	return rig.reply[0].session;
}

uint64_t open_session(uint8_t n, uint64_t client, uint64_t first)
{
	return open_as(n, client, first, WIRE_ROLE_APPLICATION);
}

uint64_t open_with_role(uint8_t n, uint64_t client, enum wire_role role)
{
	return open_as(n, client, 1, role);
}

void expect_status(uint8_t n, uint64_t session, const struct wire_message *m, enum status status)
{
	assert_int_equal(call(n, session, m)->status, status);
}

void expect_get(uint8_t n, uint64_t session, const char *key, const char *value)
{
	struct wire_message m = message(WIRE_GET, 999, key, "");
	const struct reply *r = call(n, session, &m);

	assert_int_equal(r->status, value ? STATUS_OK : STATUS_NOT_FOUND);
	assert_int_equal(r->value_bytes, value ? strlen(value) : 0);
	if (value)
		assert_memory_equal(r->value, value, strlen(value));
}

struct entry *find(uint8_t n, const char *key)
{
	struct store *s = worker_store(rig.node[n].worker);
	uint32_t bytes = (uint32_t)strlen(key);

	return store_find(s, store_hash(s, (const uint8_t *)key, bytes), (const uint8_t *)key,
			  bytes);
}

uint64_t open_at_once(uint8_t n, uint64_t client, uint64_t first)
{
	uint8_t value[WIRE_OPEN_BYTES] = { [WIRE_OPEN_RELEASE] = RELEASE_FLOOR };
	struct wire_message m = {
		.type = WIRE_OPEN, .id = client, .value = value, .value_bytes = sizeof(value)
	};

	store_u64(value, first);
	rig.replies = 0;
	for (uint32_t turn = 0; turn < 20000 && rig.replies == 0; turn++) {
		if (turn % 1000 == 0)
			ask(n, 0, &m, 1);
		rig_turn(RIG_TURN_NS);
	}
	assert_int_equal(rig.replies, 1);
	assert_int_equal(rig.reply[0].status, STATUS_OK);
	return rig.reply[0].session;
}

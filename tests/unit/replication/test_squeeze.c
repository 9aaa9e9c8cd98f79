/* SPDX-License-Identifier: Apache-2.0 */
/* Frames without what their receiver knows: the largest messages fit 1460 bytes, and come back. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "replication/core/wire/squeeze.h"
#include "replication/raft_shard/raft_shard_priv.h"

#define HEADERS 28u /* IPv4 and UDP */

static const struct squeeze_receiver self = { .cluster = 0xa1a2a3a4a5a6a7a8,
					      .disk_id = 0xb1b2b3b4,
					      .node = 5 };
static uint8_t key[KEY_BYTES_MAX], value[VALUE_BYTES_MAX];

static struct wire_header header_of(enum wire_kind kind)
{
	struct wire_header h = { .kind = kind,
				 .cluster = self.cluster,
				 .from = 6,
				 .to = self.node,
				 .from_incarnation = INCARNATION_MAX,
				 .shard = SHARDS_MAX - 1 };

	if (kind == WIRE_RAFT) {
		h.disk_id = 0xc1c2c3c4;
		h.to_disk_id = self.disk_id;
	} else {
		h.epoch = 0xd1d2d3d4;
		h.to_incarnation = INCARNATION_MAX;
	}
	return h;
}

static uint32_t peer_frame(uint8_t *out, enum wire_type type)
{
	struct wire_header h = header_of(WIRE_PEER);
	struct wire_message m = {
		.type = type,
		.flags = WIRE_RMW,
		.key_bytes = KEY_BYTES_MAX,
		.value_bytes = VALUE_BYTES_MAX,
		.ts = { (1ull << 56) - 1, ~0u },
		.prior = ~0u,
		.id = ~0ull,
		.request_id = { ~0ull, ~0ull },
		.key = key,
		.value = value,
	};

	wire_header_encode(out, &h);
	wire_message_encode(out + WIRE_HEADER_BYTES, &m);
	wire_seal(out, WIRE_HEADER_BYTES + wire_message_bytes(&m));
	return WIRE_HEADER_BYTES + wire_message_bytes(&m);
}

static uint32_t update(uint8_t *out, uint64_t request)
{
	struct command c = { .type = WIRE_CAS,
			     .flags = 3,
			     .key_bytes = KEY_BYTES_MAX,
			     .value_bytes = VALUE_BYTES_MAX,
			     .back = UINT16_MAX,
			     .seen = ~0u,
			     .expected = (1ull << 48) - 1,
			     .request_id = { ~0ull, request },
			     .key = key,
			     .value = value };

	return shard_apply_encode(out, &c);
}

/* raft_frame: an entry as a leader sends it; forwarded: as it comes to the leader. */
static uint32_t raft_frame(uint8_t *out, bool forwarded, uint64_t request)
{
	uint8_t data[RAFT_ENTRY_BYTES_MAX];
	struct wire_header h = header_of(WIRE_RAFT);
	uint16_t bytes = (uint16_t)update(data, request);
	struct raft_message m = {
		.type = RAFT_APPEND,
		.flags = RAFT_PAIR,
		.term = (1u << 24) - 1,
		.index = (1ull << 48) - 2,
		.log_term = (1u << 24) - 2,
		.commit = (1ull << 48) - 3,
		.id = (1ull << 40) - 1,
		.entry = { .index = (1ull << 48) - 1,
			   .term = (1u << 24) - 1,
			   .kind = RAFT_ENTRY_DATA,
			   .bytes = bytes,
			   .data = data },
	};

	if (forwarded)
		m = (struct raft_message) { .type = RAFT_SHARD_FORWARD,
					    .term = ~0u,
					    .payload = data,
					    .payload_bytes = bytes };
	wire_header_encode(out, &h);
	raft_message_encode(out + WIRE_HEADER_BYTES, &m);
	wire_seal(out, WIRE_HEADER_BYTES + raft_message_bytes(&m));
	return WIRE_HEADER_BYTES + raft_message_bytes(&m);
}

/* comes_back: squeezed it fits the smaller path, an old node drops it, and we get all of it. */
static void comes_back(const uint8_t *frame, uint32_t bytes)
{
	uint8_t tight[FRAME_PAYLOAD_MAX], back[FRAME_PAYLOAD_MAX];
	struct squeeze_receiver other = self;
	struct wire_header h;
	uint32_t squeezed;

	memcpy(tight, frame, bytes);
	squeezed = squeeze_frame(tight, bytes);
	assert_in_range(squeezed, WIRE_HEADER_BYTES, SQUEEZE_MTU - HEADERS);
	assert_true(squeeze_is(tight, squeezed) && !squeeze_is(frame, bytes));
	assert_int_equal(wire_header_decode(tight, squeezed, &h), WIRE_BAD_KIND);
	assert_int_equal(squeeze_expand(tight, squeezed, &self, back), bytes);
	assert_memory_equal(back, frame, bytes);
	/* One for another cluster or node does not pass, whatever is filled in. */
	other.cluster++;
	assert_int_equal(squeeze_expand(tight, squeezed, &other, back), bytes);
	assert_int_equal(wire_header_decode(back, bytes, &h), WIRE_BAD_CHECKSUM);
	other = self;
	other.node--;
	assert_int_equal(squeeze_expand(tight, squeezed, &other, back), bytes);
	assert_int_equal(wire_header_decode(back, bytes, &h), WIRE_BAD_CHECKSUM);
}

static void largest(void **state)
{
	uint8_t frame[FRAME_PAYLOAD_MAX];

	(void)state;
	memset(key, 'k', sizeof(key));
	memset(value, 'v', sizeof(value));
	comes_back(frame, peer_frame(frame, WIRE_INV));
	comes_back(frame, peer_frame(frame, WIRE_COPY));
	comes_back(frame, raft_frame(frame, false, (1ull << 40) - 1));
	comes_back(frame, raft_frame(frame, true, (1ull << 40) - 1));
}

/* What cannot be left out stays, and the frame whole. */
static void refused(void **state)
{
	uint8_t frame[FRAME_PAYLOAD_MAX], copy[FRAME_PAYLOAD_MAX];
	uint32_t bytes = raft_frame(frame, false, 1ull << 40);

	(void)state;
	memcpy(copy, frame, bytes);
	assert_int_equal(squeeze_frame(frame, bytes), 0);
	assert_memory_equal(copy, frame, bytes);
	bytes = peer_frame(frame, WIRE_INV);
	frame[WIRE_HEADER_BYTES] = WIRE_VAL;
	assert_int_equal(squeeze_frame(frame, bytes), 0);
	frame[3] = WIRE_REPLY;
	assert_int_equal(squeeze_frame(frame, bytes), 0);
	assert_int_equal(squeeze_frame(frame, WIRE_HEADER_BYTES), 0);
}

/* Any bytes of any length: within bounds, and the checksum decides. */
static void garbage(void **state)
{
	static const uint8_t kinds[] = {
		SQUEEZE_PEER, SQUEEZE_APPEND, SQUEEZE_FORWARD, 0x42, 0xff, 1, 4
	};
	uint8_t in[FRAME_PAYLOAD_MAX] = { 0 }, out[FRAME_PAYLOAD_MAX];

	(void)state;
	for (uint32_t i = 0; i < sizeof(kinds); i++) {
		for (uint32_t bytes = 0; bytes <= FRAME_PAYLOAD_MAX; bytes++) {
			uint8_t *exact =
				malloc(bytes + 1); /* so that a checker sees each byte over */
			uint32_t whole;

			assert_non_null(exact);
			in[3] = kinds[i];
			memcpy(exact, in, bytes);
			whole = squeeze_expand(exact, bytes, &self, out);
			free(exact);
			assert_true(whole == 0 ||
				    (i < 3 && whole > bytes && whole <= FRAME_PAYLOAD_MAX));
		}
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(largest),
		cmocka_unit_test(refused),
		cmocka_unit_test(garbage),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

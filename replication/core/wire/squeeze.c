/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/core/wire/squeeze.h"

/* What stands in a span that is left out. */
enum filling { CONSTANT, CLUSTER, DISK_ID, NODE, LENGTH };

/* Bytes of the whole frame that are left out; in order of their places. */
struct span {
	uint8_t at, bytes;
	uint8_t filling; /* enum filling */
	uint8_t value;	 /* CONSTANT: of each byte */
};

#define HEADER(n)  (n)
#define MESSAGE(n) (WIRE_HEADER_BYTES + (n))
#define ENTRY(n)   (WIRE_HEADER_BYTES + RAFT_HEAD_BYTES + (n))

/* INV and COPY: versions are below 2^56. */
static const struct span peer_spans[] = {
	{ HEADER(8), 8, CLUSTER, 0 },	 { HEADER(23), 1, CONSTANT, 0 },
	{ HEADER(27), 1, CONSTANT, 0 },	 { HEADER(29), 1, NODE, 0 },
	{ HEADER(31), 1, CONSTANT, 0 },	 { MESSAGE(6), 2, CONSTANT, 0 },
	{ MESSAGE(15), 1, CONSTANT, 0 },
};

/*
 * APPEND with a client's update: terms are below 2^24, indexes 2^48, rounds 2^40; in the update
 * (shard_apply_encode) an expected version is below 2^48, a request's number 2^40.
 */
static const struct span append_spans[] = {
	{ HEADER(8), 8, CLUSTER, 0 },	 { HEADER(23), 1, CONSTANT, 0 },
	{ HEADER(24), 4, DISK_ID, 0 },	 { HEADER(29), 1, NODE, 0 },
	{ HEADER(31), 1, CONSTANT, 0 },	 { MESSAGE(0), 1, CONSTANT, RAFT_APPEND },
	{ MESSAGE(2), 2, LENGTH, 0 },	 { MESSAGE(7), 1, CONSTANT, 0 },
	{ MESSAGE(14), 2, CONSTANT, 0 }, { MESSAGE(19), 1, CONSTANT, 0 },
	{ MESSAGE(23), 1, CONSTANT, 0 }, { MESSAGE(30), 2, CONSTANT, 0 },
	{ MESSAGE(37), 3, CONSTANT, 0 }, { MESSAGE(40), 1, CONSTANT, RAFT_ENTRY_DATA },
	{ MESSAGE(41), 1, CONSTANT, 0 }, { MESSAGE(42), 1, CONSTANT, 1 },
	{ MESSAGE(43), 5, CONSTANT, 0 }, { ENTRY(7), 1, CONSTANT, 0 },
	{ ENTRY(21), 3, CONSTANT, 0 },
};

/* Updates on their way to the leader (raft_shard_priv.h): nothing but a term in front of them. */
static const struct span forward_spans[] = {
	{ HEADER(8), 8, CLUSTER, 0 },	 { HEADER(23), 1, CONSTANT, 0 },
	{ HEADER(24), 4, DISK_ID, 0 },	 { HEADER(29), 1, NODE, 0 },
	{ HEADER(31), 1, CONSTANT, 0 },	 { MESSAGE(0), 1, CONSTANT, RAFT_TYPE_USER },
	{ MESSAGE(1), 1, CONSTANT, 0 },	 { MESSAGE(2), 2, LENGTH, 0 },
	{ MESSAGE(8), 40, CONSTANT, 0 },
};

#define FORWARD_SAVED 59u
#define PEER_MIN      MESSAGE(WIRE_MESSAGE_BYTES + WIRE_REQUEST_ID_BYTES)
#define RAFT_MIN      ENTRY(32)

static const struct shape {
	const struct span *spans;
	uint8_t count, kind, squeeze_kind;
	uint8_t saved;	   /* bytes left out */
	uint8_t bytes_min; /* of the whole frame */
} shapes[] = {
	{ peer_spans, ARRAY_LEN(peer_spans), WIRE_PEER, SQUEEZE_PEER, SQUEEZE_PEER_SAVES,
	  PEER_MIN },
	{ append_spans, ARRAY_LEN(append_spans), WIRE_RAFT, SQUEEZE_APPEND, SQUEEZE_APPEND_SAVES,
	  RAFT_MIN },
	{ forward_spans, ARRAY_LEN(forward_spans), WIRE_RAFT, SQUEEZE_FORWARD, FORWARD_SAVED,
	  RAFT_MIN },
};

/* IPv4 and UDP take 28 bytes of a packet. */
_Static_assert(PEER_MIN + KEY_BYTES_MAX + VALUE_BYTES_MAX - SQUEEZE_PEER_SAVES + 28 <= SQUEEZE_MTU,
	       "fits");
_Static_assert(ENTRY(RAFT_ENTRY_BYTES_MAX) - SQUEEZE_APPEND_SAVES + 28 <= SQUEEZE_MTU, "fits");
_Static_assert(ENTRY(RAFT_ENTRY_BYTES_MAX) - SQUEEZE_APPEND_SAVES + FRAME_TAG_BYTES <=
		       FRAME_PAYLOAD_MAX,
	       "a tag does, too");

static bool is_left_out(const uint8_t *payload, uint32_t bytes, const struct span *s)
{
	if (s->filling == LENGTH)
		return load_u16(payload + s->at) == bytes - ENTRY(0);
	for (uint32_t i = 0; s->filling == CONSTANT && i < s->bytes; i++)
		if (payload[s->at + i] != s->value)
			return false;
	return true;
}

static bool is_shape(const uint8_t *payload, uint32_t bytes, const struct shape *shape)
{
	if (payload[3] != shape->kind || bytes < shape->bytes_min)
		return false;
	if (shape->kind == WIRE_PEER && payload[MESSAGE(0)] != WIRE_INV &&
	    payload[MESSAGE(0)] != WIRE_COPY)
		return false;
	for (uint32_t i = 0; i < shape->count; i++)
		if (!is_left_out(payload, bytes, &shape->spans[i]))
			return false;
	return true;
}

static uint32_t leave_out(uint8_t *payload, uint32_t bytes, const struct shape *shape)
{
	uint32_t to = shape->spans[0].at;

	for (uint32_t i = 0; i < shape->count; i++) {
		uint32_t from = (uint32_t)shape->spans[i].at + shape->spans[i].bytes;
		uint32_t end = i + 1 < shape->count ? shape->spans[i + 1].at : bytes;

		memmove(payload + to, payload + from, end - from);
		to += end - from;
	}
	payload[3] = shape->squeeze_kind;
	must(to == bytes - shape->saved);
	return to;
}

uint32_t squeeze_frame(uint8_t *payload, uint32_t bytes)
{
	for (uint32_t i = 0; i < ARRAY_LEN(shapes); i++)
		if (is_shape(payload, bytes, &shapes[i]))
			return leave_out(payload, bytes, &shapes[i]);
	return 0;
}

static void fill(uint8_t *out, const struct span *s, const struct squeeze_receiver *self,
		 uint32_t bytes)
{
	switch ((enum filling)s->filling) {
	case CONSTANT:
		memset(out, s->value, s->bytes);
		break;
	case CLUSTER:
		store_u64(out, self->cluster);
		break;
	case DISK_ID:
		store_u32(out, self->disk_id);
		break;
	case NODE:
		*out = self->node;
		break;
	case LENGTH:
		store_u16(out, (uint16_t)(bytes - ENTRY(0)));
		break;
	}
}

uint32_t squeeze_expand(const uint8_t *payload, uint32_t bytes, const struct squeeze_receiver *self,
			uint8_t *out)
{
	const struct shape *shape = shapes;
	uint32_t from = 0, at = 0, whole;

	if (!squeeze_is(payload, bytes))
		return 0;
	while (shape->squeeze_kind != payload[3])
		if (++shape == shapes + ARRAY_LEN(shapes))
			return 0;
	whole = bytes + shape->saved;
	if (whole < shape->bytes_min || whole > FRAME_PAYLOAD_MAX)
		return 0;
	for (uint32_t i = 0; i < shape->count; i++) {
		const struct span *s = &shape->spans[i];

		memcpy(out + at, payload + from, s->at - at);
		from += s->at - at;
		fill(out + s->at, s, self, whole);
		at = (uint32_t)s->at + s->bytes;
	}
	memcpy(out + at, payload + from, whole - at);
	out[3] = shape->kind;
	return whole;
}

_Static_assert(SQUEEZE_PEER_SAVES + ENTRY_BYTES_MAX - UPDATE_BYTES_MAX <= SQUEEZE_CUT_BYTES,
	       "an entry that fits the path still fits with a lock");
_Static_assert(SQUEEZE_APPEND_SAVES <= SQUEEZE_CUT_BYTES,
	       "a split APPEND fits like a compressed one");

bool squeeze_needs_split(const uint8_t *payload, uint32_t bytes, uint32_t carries)
{
	if (payload[3] == WIRE_RAFT)
		return bytes > carries && bytes <= carries + SQUEEZE_CUT_BYTES &&
		       payload[MESSAGE(0)] == RAFT_APPEND && !is_shape(payload, bytes, &shapes[1]);
	return bytes > carries + SQUEEZE_PEER_SAVES && bytes <= carries + SQUEEZE_CUT_BYTES &&
	       is_shape(payload, bytes, &shapes[0]) && (payload[MESSAGE(1)] & WIRE_META);
}

uint32_t squeeze_split(uint8_t *payload, uint32_t bytes, uint8_t tail[SQUEEZE_TAIL_BYTES])
{
	memcpy(tail, payload, 8);
	memcpy(tail + 8, payload + bytes - SQUEEZE_CUT_BYTES, SQUEEZE_CUT_BYTES);
	tail[3] = SQUEEZE_TAIL;
	payload[3] = payload[3] == WIRE_RAFT ? SQUEEZE_RAFT_HEAD : SQUEEZE_HEAD;
	return bytes - SQUEEZE_CUT_BYTES;
}

void squeeze_keep_tail(struct squeeze_tails *tails, const uint8_t *payload)
{
	memcpy(tails->tail[tails->next++ % ARRAY_LEN(tails->tail)], payload, SQUEEZE_TAIL_BYTES);
}

uint32_t squeeze_join(const struct squeeze_tails *tails, const uint8_t *payload, uint32_t bytes,
		      uint8_t *out)
{
	if (bytes < WIRE_HEADER_BYTES || bytes + SQUEEZE_CUT_BYTES > FRAME_PAYLOAD_MAX)
		return 0;
	for (uint32_t age = 1; age <= ARRAY_LEN(tails->tail); age++) {
		const uint8_t *tail = tails->tail[(tails->next - age) % ARRAY_LEN(tails->tail)];

		if (load_u32(tail + 4) != load_u32(payload + 4))
			continue;
		memcpy(out, payload, bytes);
		memcpy(out + bytes, tail + 8, SQUEEZE_CUT_BYTES);
		out[3] = payload[3] == SQUEEZE_HEAD ? WIRE_PEER : WIRE_RAFT;
		return bytes + SQUEEZE_CUT_BYTES;
	}
	return 0;
}

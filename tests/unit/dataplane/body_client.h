/* SPDX-License-Identifier: Apache-2.0 */
/* A client that writes and reads large values at the workers of worker_rig.h. Needs cmocka.h. */
#ifndef CAIRN_TESTS_UNIT_DATAPLANE_BODY_CLIENT_H
#define CAIRN_TESTS_UNIT_DATAPLANE_BODY_CLIENT_H

#include <stdlib.h>

#include "dataplane/worker_priv.h"
#include "replication/core/crc.h"
#include "tests/unit/dataplane/worker_rig.h"

#define LARGEST	   (64u << 10) /* a 16th of the rig's stores */
#define TRIES	   400u
#define LATE_BYTES 60000u

static uint8_t value[LARGEST + 1], got[LARGEST + 1];
static uint64_t request_id;
static bool first_is_late; /* withhold the first fragment */
static bool only_last;	   /* send only the last of the requested fragments */
static bool garbled;	   /* corrupt the next fragment */

static inline void post(const struct wire_header *h, const struct frame_addr *from,
			const struct wire_message *m)
{
	struct frame_addr to = rig_addr(h->to, 0);
	struct netdev_buf buf = { .data = calloc(1, NETDEV_FRAME_MAX) };
	uint8_t *payload = buf.data + FRAME_HEADERS_BYTES;
	uint32_t bytes = WIRE_HEADER_BYTES + wire_message_bytes(m);

	wire_header_encode(payload, h);
	wire_message_encode(payload + WIRE_HEADER_BYTES, m);
	wire_seal(payload, bytes);
	buf.bytes = frame_udp_finish(buf.data, bytes, from, &to);
	rig_deliver(&rig.node[h->to].net, &buf);
	free(buf.data);
}

static inline void send(uint8_t n, uint64_t session, const struct wire_message *m)
{
	struct wire_header h = { .kind = WIRE_REQUEST,
				 .cluster = session == 0 ? 0 : RIG_CLUSTER,
				 .session = session,
				 .to_incarnation = session == 0 ? 0 : rig.node[n].sb.incarnation,
				 .from = WIRE_NODE_CLIENT,
				 .to = n };

	post(&h, &rig_client, m);
}

static inline uint64_t open_session_of(uint8_t n, uint64_t client)
{
	uint8_t open[WIRE_OPEN_BYTES] = { [WIRE_OPEN_RELEASE] = RELEASE_FLOOR };
	struct wire_message m = {
		.type = WIRE_OPEN, .id = client, .value = open, .value_bytes = sizeof(open)
	};

	store_u64(open, ++request_id);
	rig.replies = 0;
	for (uint32_t i = 0; i < TRIES && rig.replies == 0; i++) {
		send(n, 0, &m);
		rig_turn(1000000);
	}
	assert_int_equal(rig.reply[0].status, STATUS_OK);
	return rig.reply[0].session;
}

static inline uint64_t open_session(uint8_t n)
{
	return open_session_of(n, 700);
}

/* Sends the fragments that the node requested. */
static inline void send_fragments(uint8_t n, uint64_t session, const struct reply *want,
				  uint32_t bytes)
{
	uint64_t wanted = load_u64(want->value);

	for (uint32_t i = 0; i < 64; i++) {
		uint32_t piece = (uint32_t)want->id + i;
		struct wire_message m = { .type = WIRE_PIECE, .ts = want->ts };

		if (!(wanted >> i & 1))
			continue;
		assert_true(piece < pieces_of(bytes) && piece < 64);
		if ((first_is_late && piece == 0) || (only_last && wanted >> i != 1))
			continue;
		m.id = piece * PIECE_BYTES;
		m.value = value + m.id;
		m.value_bytes = (uint16_t)piece_length(bytes, piece);
		value[m.id] ^= garbled;
		send(n, session, &m);
		value[m.id] ^= garbled;
		garbled = false;
	}
}

static inline void fill(uint64_t seed, uint32_t bytes)
{
	for (uint32_t i = 0; i < bytes; i++)
		value[i] = (uint8_t)((seed + i) * 0x9e3779b97f4a7c15ull >> 56);
}

/* put: a value made from the seed; returns the status. */
static inline enum status put(uint8_t n, uint64_t session, const char *key, uint64_t seed,
			      uint32_t bytes)
{
	struct reference r = { .bytes = bytes };
	uint8_t meta[META_REFERENCE_BYTES];
	struct wire_message m = { .type = WIRE_PUT,
				  .flags = WIRE_META,
				  .id = ++request_id,
				  .key = (const uint8_t *)key,
				  .key_bytes = (uint16_t)strlen(key),
				  .value = meta,
				  .value_bytes = sizeof(meta) };

	fill(seed, bytes);
	r.crc = crc32c(value, bytes);
	reference_encode(meta, &r);
	for (uint32_t i = 0; i < TRIES; i++) {
		if (i % 20 == 0)
			send(n, session, &m);
		rig.replies = 0;
		rig_turn(500000);
		for (uint32_t k = 0; k < rig.replies; k++) {
			const struct reply *response = &rig.reply[k];

			if (response->type == WIRE_RESULT && response->id == m.id)
				return (enum status)response->status;
			if (response->type == WIRE_WANT && response->ts.version == m.id)
				send_fragments(n, session, response, bytes);
		}
	}
	return STATUS_UNKNOWN;
}

/*
 * put_most() sends all but the first fragment of a value of LATE_BYTES, and returns the request.
 * put_rest() repeats the request and includes that fragment.
 */
static inline uint64_t put_most(uint64_t session, const char *key, uint64_t seed)
{
	first_is_late = true;
	assert_int_equal(put(0, session, key, seed, LATE_BYTES), STATUS_UNKNOWN);
	first_is_late = false;
	return request_id;
}

static inline void put_rest(uint64_t session, const char *key, uint64_t seed, uint64_t request)
{
	uint64_t last = request_id;

	request_id = request - 1;
	assert_int_equal(put(0, session, key, seed, LATE_BYTES), STATUS_OK);
	request_id = last;
}

/* Fetches the body that a response refers to. Returns false if it no longer exists. */
static inline bool fetch(uint8_t n, uint64_t session, const struct reference *r)
{
	uint8_t bitmap[WIRE_WANT_BYTES];
	struct wire_message m = {
		.type = WIRE_WANT, .ts = r->name, .value = bitmap, .value_bytes = sizeof(bitmap)
	};
	struct pieces p;
	uint64_t wanted;
	uint32_t first;

	pieces_begin(&p, r->bytes);
	for (uint32_t i = 0; i < TRIES && p.missing != 0; i++) {
		while ((wanted = pieces_request(&p, &first, 0)) != 0) {
			store_u64(bitmap, wanted);
			m.id = first;
			send(n, session, &m);
		}
		rig.replies = 0;
		rig_turn(500000);
		for (uint32_t k = 0; k < rig.replies; k++) {
			const struct reply *x = &rig.reply[k];

			if (x->type != WIRE_PIECE || op_ts_compare(x->ts, r->name) != 0)
				continue;
			if (x->value_bytes == 0)
				return false;
			if (pieces_take(&p, (uint32_t)x->id, x->value_bytes, 0))
				memcpy(got + x->id, x->value, x->value_bytes);
		}
		if (rig.replies == 0)
			pieces_timeout(&p);
	}
	assert_int_equal(p.missing, 0);
	assert_int_equal(crc32c(got, r->bytes), r->crc);
	return true;
}

/* expect: the key has the value made from that seed. */
static inline void expect(uint8_t n, uint64_t session, const char *key, uint64_t seed,
			  uint32_t bytes)
{
	struct wire_message m = { .type = WIRE_GET,
				  .id = ++request_id,
				  .key = (const uint8_t *)key,
				  .key_bytes = (uint16_t)strlen(key) };
	struct reference r = { 0 };

	for (uint32_t i = 0; i < TRIES && r.bytes == 0; i++) {
		send(n, session, &m);
		rig.replies = 0;
		rig_turn(1000000);
		for (uint32_t k = 0; k < rig.replies; k++)
			if (rig.reply[k].type == WIRE_RESULT && rig.reply[k].id == m.id &&
			    rig.reply[k].status == STATUS_OK) {
				assert_int_equal(rig.reply[k].flags, WIRE_META);
				assert_true(reference_decode(rig.reply[k].value, &r));
			}
	}
	assert_int_equal(r.bytes, bytes);
	fill(seed, bytes);
	assert_true(fetch(n, session, &r));
	assert_memory_equal(got, value, bytes);
}

static inline struct bodies *bodies(uint8_t n)
{
	return store_bodies(worker_store(rig.node[n].worker));
}

#endif

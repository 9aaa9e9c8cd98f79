/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Body transfer over a network that loses, duplicates and delays fragments. Every body arrives
 * intact, only lost fragments are requested again, and the window is respected. Also tests the
 * encoding of value metadata.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "replication/core/crc.h"
#include "replication/core/entry.h"
#include "replication/core/splitmix.h"
#include "replication/core/transfer/pieces.h"
#include "replication/core/value_meta.h"

#define LINE_MAX 512u

static uint64_t random_state;

static uint32_t draw(uint32_t below)
{
	return (uint32_t)(splitmix_next(&random_state) % below);
}

/* A part of a fragment in flight. */
struct packet {
	uint32_t offset, bytes;
};

struct line {
	struct packet list[LINE_MAX];
	uint32_t count;
	uint32_t loss_percent, repeat_percent, swap_percent;
	uint32_t part_bytes;
	uint32_t sent; /* fragments, excluding duplicates */
};

static void put(struct line *l, struct packet f)
{
	assert_true(l->count < LINE_MAX);
	l->list[l->count++] = f;
	if (l->count > 1 && draw(100) < l->swap_percent) {
		l->list[l->count - 1] = l->list[l->count - 2];
		l->list[l->count - 2] = f;
	}
}

/* Handles a request as a sender would. */
static void respond(struct line *l, uint32_t body_bytes, uint32_t first, uint64_t wanted)
{
	for (uint32_t i = 0; i < 64; i++) {
		uint32_t from = (first + i) * PIECE_BYTES, end;

		if (!(wanted >> i & 1))
			continue;
		l->sent++;
		end = from + piece_length(body_bytes, first + i);
		for (uint32_t at = from; at < end; at += l->part_bytes) {
			struct packet f = { at, min_u32(l->part_bytes, end - at) };

			if (draw(100) >= l->loss_percent)
				put(l, f);
			if (draw(100) < l->repeat_percent)
				put(l, f);
		}
	}
}

static void request_all(struct pieces *p, struct line *l)
{
	uint32_t first;
	uint64_t wanted;

	while ((wanted = pieces_request(p, &first, 0)) != 0) {
		assert_true(p->asked_count <= PIECES_WINDOW);
		respond(l, p->bytes, first, wanted);
	}
}

/* Fetches a body of this size. Returns the number of stalls. */
static uint32_t fetch(struct line *l, uint32_t bytes)
{
	static uint8_t received[BODY_BYTES_MAX];
	struct pieces p;
	uint32_t stalls = 0;

	memset(received, 0, bytes);
	pieces_begin(&p, bytes);
	while (p.missing != 0) {
		struct packet f;

		request_all(&p, l);
		if (l->count == 0) {
			pieces_timeout(&p);
			assert_true(++stalls < 1000);
			continue;
		}
		f = l->list[0];
		memmove(l->list, l->list + 1, --l->count * sizeof(f));
		if (pieces_take(&p, f.offset, f.bytes, 0))
			memset(received + f.offset, 1, f.bytes);
	}
	for (uint32_t i = 0; i < bytes; i++)
		assert_int_equal(received[i], 1);
	l->count = 0;
	return stalls;
}

static const uint32_t sizes[] = { 1,	339,  340,   341,   849,     1359,
				  1360, 1361, 87041, 87040, 1048575, BODY_BYTES_MAX };

static void bodies_arrive_intact(void **state)
{
	(void)state;
	for (uint32_t seed = 0; seed < 20; seed++) {
		struct line l = { .loss_percent = 5 * (seed % 4),
				  .repeat_percent = 3,
				  .swap_percent = 10,
				  .part_bytes = PIECE_BYTES >> seed % 3 };

		random_state = seed;
		for (uint32_t i = 0; i < ARRAY_LEN(sizes); i++)
			fetch(&l, sizes[i]);
	}
}

/* Without loss, each fragment is requested once. 5% loss causes few repeats and few stalls. */
static void only_lost_fragments_are_requested_again(void **state)
{
	struct line l = { .part_bytes = PIECE_BYTES };

	(void)state;
	random_state = 7;
	assert_int_equal(fetch(&l, BODY_BYTES_MAX), 0);
	assert_int_equal(l.sent, PIECES_MAX);
	l.sent = 0;
	l.loss_percent = 5;
	assert_in_range(fetch(&l, BODY_BYTES_MAX), 0, 3);
	assert_in_range(l.sent, PIECES_MAX, PIECES_MAX + PIECES_MAX / 10);
}

/* Unrequested fragments are harmless, and malformed parts are rejected. */
static void malformed_fragments_are_rejected(void **state)
{
	struct pieces p;

	(void)state;
	pieces_begin(&p, 3 * PIECE_BYTES + 100);
	assert_false(pieces_take(&p, 1, PIECE_BYTES, 0));
	assert_false(pieces_take(&p, 0, 0, 0));
	assert_false(pieces_take(&p, 0, 341, 0));
	assert_false(pieces_take(&p, 340, PIECE_BYTES, 0));
	assert_false(pieces_take(&p, 3 * PIECE_BYTES, 101, 0));
	assert_false(pieces_take(&p, 3 * PIECE_BYTES + 340, 340, 0));
	assert_false(pieces_take(&p, UINT32_MAX - 3, PIECE_BYTES, 0));
	assert_int_equal(p.missing, 4);
	assert_true(pieces_take(&p, 3 * PIECE_BYTES, 100, 0));
	assert_false(pieces_take(&p, 3 * PIECE_BYTES, 100, 0));
	assert_true(pieces_has(&p, 3) && !pieces_has(&p, 0));
	assert_int_equal(p.missing, 3);
	assert_int_equal(piece_part_bytes(1400), 1360);
	assert_int_equal(piece_part_bytes(1359), 680);
	assert_int_equal(piece_part_bytes(484), 340);
	assert_int_equal(piece_part_bytes(339), 0);
}

static void metadata_is_documented(void **state)
{
	struct reference r = { .name = { 0x1122334455667788ull, 0x02000007 },
			       .bytes = 70000,
			       .crc = 0xa1b2c3d4 },
			 back;
	uint8_t v[META_REFERENCE_BYTES + 1] = { 0 };

	(void)state;
	reference_encode(v, &r);
	assert_int_equal(v[0], 24);
	assert_int_equal(v[1], META_BODY);
	assert_int_equal(load_u32(v + 4), 70000);
	assert_int_equal(load_u32(v + 12), 0x02000007);
	assert_int_equal(load_u64(v + 16), 0x1122334455667788ull);
	assert_true(value_meta_ok(v, 24) && reference_decode(v, &back));
	assert_memory_equal(&back.name.version, &r.name.version, 8);
	assert_int_equal(value_length(ENTRY_META, v, 24), 70000);
	assert_int_equal(value_crc(ENTRY_META, v, 24), 0xa1b2c3d4);
	assert_false(value_meta_ok(v, 23) || value_meta_ok(v, 25) || value_meta_ok(v, 3));
	store_u32(v + 4, BODY_BYTES_MAX + 1);
	assert_false(value_meta_ok(v, 24));
	store_u32(v + 4, 0);
	assert_false(value_meta_ok(v, 24));
}

/* Metadata from a later release is preserved, and the value after it is found. */
static void other_metadata_is_passed_on(void **state)
{
	uint8_t v[17] = { 12, META_DEADLINE };

	(void)state;
	memcpy(v + 12, "value", 5);
	assert_true(value_meta_ok(v, sizeof(v)));
	assert_int_equal(value_length(ENTRY_META, v, sizeof(v)), 5);
	assert_int_equal(value_crc(ENTRY_META, v, sizeof(v)), crc32c("value", 5));
	assert_int_equal(value_length(0, v, sizeof(v)), 17);
	v[0] = 11;
	assert_false(value_meta_ok(v, sizeof(v)));
	v[0] = 18;
	assert_false(value_meta_ok(v, sizeof(v)));
}

/* Transfers 1 MiB with a fixed round trip, and returns the most fragments that were in flight. */
static uint32_t read_as_client(struct pieces *p, uint32_t window, uint32_t socket_pieces,
			       uint64_t rtt_ns)
{
	uint32_t most = 0, first, received = 0;

	pieces_begin(p, BODY_BYTES_MAX);
	pieces_adapt(p, 1000000, socket_pieces);
	pieces_for_client(p, window);
	for (uint64_t now_ns = 1000; p->missing != 0;) {
		while (pieces_request(p, &first, now_ns) != 0)
			continue;
		most = max_u32(most, p->asked_count);
		now_ns += rtt_ns;
		for (; received < p->next; received++)
			pieces_take(p, received * PIECE_BYTES, piece_length(p->bytes, received),
				    now_ns);
	}
	return most;
}

static void a_client_keeps_its_window_only_on_a_short_path(void **state)
{
	static struct pieces p;

	(void)state;
	assert_int_equal(read_as_client(&p, 0, PIECES_WINDOW_MAX, 50000), PIECES_WINDOW_CLIENT);
	assert_int_equal(pieces_next_window(&p), PIECES_WINDOW_CLIENT);
	assert_int_equal(read_as_client(&p, PIECES_WINDOW_CLIENT, 60, 50000), 60);
	read_as_client(&p, 0, PIECES_WINDOW_MAX, 20000000);
	assert_int_equal(pieces_next_window(&p), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(bodies_arrive_intact),
		cmocka_unit_test(only_lost_fragments_are_requested_again),
		cmocka_unit_test(malformed_fragments_are_rejected),
		cmocka_unit_test(a_client_keeps_its_window_only_on_a_short_path),
		cmocka_unit_test(metadata_is_documented),
		cmocka_unit_test(other_metadata_is_passed_on),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

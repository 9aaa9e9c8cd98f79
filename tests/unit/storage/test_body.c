/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_body.c: bodies beside small values in one store, while sizes shift and everything moves:
 * each piece keeps its bytes, each body its owner, and in the end all memory is free again.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "replication/core/splitmix.h"
#include "replication/core/transfer/pieces.h"
#include "storage/body.h"
#include "storage/store.h"

#define KEYS	   600u
#define WRITER	   0x01000003u
#define STORE_SIZE (8u << 20)

static uint64_t random_state;

static uint32_t draw(uint32_t below)
{
	return (uint32_t)(splitmix_next(&random_state) % below);
}

struct rig {
	struct store *store;
	struct bodies *bodies;
	void *mem;
	uint64_t name; /* of the last body */
	struct entry *entry[KEYS];
	uint64_t body_of[KEYS]; /* its name; 0: a small value */
	uint32_t bytes_of[KEYS];
};

static struct rig *rig_new(uint64_t seed)
{
	struct store_config config = { KEYS, STORE_SIZE, seed, 1, 0, 0 };
	struct rig *rig = calloc(1, sizeof(*rig));

	rig->mem = aligned_alloc(64, round_up(store_size(&config), 64));
	assert_true(rig && rig->mem);
	memset(rig->mem, 0xa5, store_size(&config));
	rig->store = store_init(rig->mem, &config);
	rig->bodies = store_bodies(rig->store);
	random_state = seed;
	return rig;
}

static void rig_free(struct rig *rig)
{
	free(rig->mem);
	free(rig);
}

static struct op_ts name_of(uint64_t number)
{
	return (struct op_ts) { number, WRITER };
}

static uint8_t mark(uint64_t name, uint32_t piece)
{
	return (uint8_t)(name * 31 + piece * 7 + 1);
}

/* make: a body, filled; BODY_NONE: no room, and none was taken. */
static uint32_t make(struct rig *rig, uint32_t bytes)
{
	struct reference r = { .name = name_of(rig->name + 1), .bytes = bytes };
	uint64_t used = store_usage(rig->store).blob_used;
	uint32_t body = body_make(rig->bodies, &r);

	if (body == BODY_NONE) {
		assert_int_equal(store_usage(rig->store).blob_used, used);
		return BODY_NONE;
	}
	rig->name++;
	for (uint32_t i = 0; i < pieces_of(bytes); i++) {
		assert_false(body_is_whole(rig->bodies, body));
		memset(body_piece(rig->bodies, body, i), mark(rig->name, i),
		       piece_length(bytes, i));
		assert_true(body_mark_present(rig->bodies, body, i));
		assert_false(body_mark_present(rig->bodies, body, i));
	}
	assert_true(body_is_whole(rig->bodies, body));
	return body;
}

static void check_body(const struct rig *rig, uint64_t name, uint32_t bytes)
{
	uint32_t body = body_find(rig->bodies, name_of(name));

	assert_int_not_equal(body, BODY_NONE);
	assert_int_equal(body_at(rig->bodies, body)->reference.bytes, bytes);
	for (uint32_t i = 0; i < pieces_of(bytes); i++) {
		const uint8_t *piece = body_piece(rig->bodies, body, i);

		assert_int_equal(piece[0], mark(name, i));
		assert_int_equal(piece[piece_length(bytes, i) / 2], mark(name, i));
		assert_int_equal(piece[piece_length(bytes, i) - 1], mark(name, i));
	}
}

static void check(struct rig *rig)
{
	uint32_t owned = 0, loose = 0;

	for (uint32_t k = 0; k < KEYS; k++) {
		if (rig->body_of[k] == 0)
			continue;
		check_body(rig, rig->body_of[k], rig->bytes_of[k]);
		owned++;
	}
	for (uint32_t b = rig->bodies->oldest; b != BODY_NONE; b = body_at(rig->bodies, b)->after)
		loose++;
	assert_int_equal(owned + loose, rig->bodies->count);
	assert_int_equal(rig->bodies->unfinished, 0);
}

/* forget: as a worker does in the end: what nobody owns goes. */
static void forget(struct rig *rig, uint32_t keep)
{
	while (rig->bodies->loose_bytes > keep)
		body_free(rig->bodies, rig->bodies->oldest);
}

static struct entry *entry_for(struct rig *rig, uint32_t k, uint32_t value_bytes)
{
	char key[24];
	uint32_t n = (uint32_t)snprintf(key, sizeof(key), "key %u", k);
	uint64_t hash = store_hash(rig->store, (const uint8_t *)key, n);

	if (!rig->entry[k])
		rig->entry[k] =
			store_insert(rig->store, hash, (const uint8_t *)key, n, value_bytes);
	if (!rig->entry[k] || !store_reserve(rig->store, rig->entry[k], value_bytes))
		return NULL;
	return rig->entry[k];
}

/* put: a value of that size into the key, small or large; false: no room. */
static bool put(struct rig *rig, uint32_t k, uint32_t bytes)
{
	uint32_t body = bytes > VALUE_BYTES_MAX ? make(rig, bytes) : BODY_NONE;
	uint8_t value[VALUE_BYTES_MAX] = { 0 };
	struct entry *e;

	if (bytes > VALUE_BYTES_MAX && body == BODY_NONE)
		return false;
	e = entry_for(rig, k, body == BODY_NONE ? bytes : META_REFERENCE_BYTES);
	if (!e)
		return false;
	if (body != BODY_NONE)
		reference_encode(value, &body_at(rig->bodies, body)->reference);
	entry_set_value(e, value, (uint16_t)(body != BODY_NONE ? META_REFERENCE_BYTES : bytes),
			body != BODY_NONE ? ENTRY_META : 0);
	assert_int_equal(store_settle(rig->store, e), body);
	rig->body_of[k] = body != BODY_NONE ? rig->name : 0;
	rig->bytes_of[k] = bytes;
	return true;
}

static void drop(struct rig *rig, uint32_t k)
{
	if (rig->entry[k])
		store_remove(rig->store, rig->entry[k]);
	rig->entry[k] = NULL;
	rig->body_of[k] = 0;
}

static uint32_t draw_size(uint32_t phase)
{
	static const uint32_t most[] = { 800, 3000, 60000, BODY_BYTES_MAX, 800, 1400 };

	return 1 + draw(most[phase % ARRAY_LEN(most)]);
}

static void sizes_shift(void **state)
{
	(void)state;
	for (uint64_t seed = 1; seed < 5; seed++) {
		struct rig *rig = rig_new(seed);

		for (uint32_t phase = 0; phase < 12; phase++) {
			for (uint32_t i = 0; i < 2000; i++) {
				uint32_t k = draw(KEYS);

				if (draw(4) == 0)
					drop(rig, k);
				else if (!put(rig, k, draw_size(phase)))
					drop(rig, draw(KEYS));
				forget(rig, draw(2) ? 0 : 100000);
			}
			check(rig);
		}
		for (uint32_t k = 0; k < KEYS; k++)
			drop(rig, k);
		forget(rig, 0);
		assert_int_equal(rig->bodies->count, 0);
		assert_int_equal(rig->bodies->bytes, 0);
		assert_int_equal(store_usage(rig->store).blob_used, 0);
		rig_free(rig);
	}
}

/* A store that was full of small values takes large ones as soon as these are gone, and more. */
static void any_mix_fills_the_store(void **state)
{
	struct rig *rig = rig_new(9);
	uint32_t large = 0, k = 0;

	(void)state;
	for (uint32_t i = 0; i < KEYS; i++)
		assert_true(put(rig, i, 800));
	for (uint32_t i = 0; i < KEYS; i++)
		if (i % 7 != 0)
			drop(rig, i);
	for (; put(rig, k * 7 + 1, BODY_BYTES_MAX); k++)
		large++;
	assert_int_equal(large, 7); /* of 8 MiB: the small values take the rest */
	for (uint32_t i = 2; i < KEYS; i += 7)
		if (!put(rig, i, PIECE_BYTES * 10))
			break;
	assert_true(store_usage(rig->store).blob_bytes - store_usage(rig->store).blob_used <
		    PIECE_BYTES * 11 + 8192);
	check(rig);
	rig_free(rig);
}

/* Bodies that take most slots for their size fill the store, too. */
static void short_last_pieces(void **state)
{
	struct rig *rig = rig_new(13);
	struct store_usage u;

	(void)state;
	while (make(rig, PIECE_BYTES + 1) != BODY_NONE)
		;
	u = store_usage(rig->store);
	assert_in_range(u.blob_bytes - u.blob_used, 0, 32768);
	rig_free(rig);
}

/* A newer value sets a body free, and an update that runs again may take it back. */
static void bodies_come_loose_and_back(void **state)
{
	struct rig *rig = rig_new(11);
	struct entry *e;
	uint8_t value[META_REFERENCE_BYTES];
	uint64_t name;

	(void)state;
	assert_true(put(rig, 0, 5000));
	e = rig->entry[0];
	name = rig->name;
	memcpy(value, entry_value(e), sizeof(value));
	assert_int_equal(rig->bodies->loose_bytes, 0);
	assert_true(put(rig, 0, 5));
	assert_int_equal(rig->bodies->loose_bytes, 5000);
	assert_true(put(rig, 1, 7000));
	assert_true(store_reserve(rig->store, e, sizeof(value)));
	entry_set_value(e, value, sizeof(value), ENTRY_META);
	assert_int_not_equal(store_settle(rig->store, e), BODY_NONE);
	assert_int_equal(rig->bodies->loose_bytes, 0);
	check_body(rig, name, 5000);
	assert_true(put(rig, 0, 6000));
	assert_int_equal(rig->bodies->loose_bytes, 5000);
	rig_free(rig);
}

/* A full store can borrow the memory for one value of maximum size, and repays it. */
static void a_full_store_borrows_for_one_body(void **state)
{
	struct rig *rig = rig_new(5);
	struct blob_pool *pool = rig->bodies->pool;
	struct reference r = { .name = { 1, WRITER }, .bytes = BODY_BYTES_MAX / 2 };
	uint32_t old = body_make(rig->bodies, &r), pages = pool->page_count;
	uint64_t needed = r.bytes + r.bytes / 16;

	(void)state;
	for (struct reference small = { .name = { 10, WRITER }, .bytes = 900 };
	     body_make(rig->bodies, &small) != BODY_NONE;)
		small.name.version++;
	for (r.name.version = 2; r.name.version < 6; r.name.version++) {
		uint32_t body;

		blob_pool_borrow(pool, needed);
		body = body_make(rig->bodies, &r);
		assert_int_not_equal(body, BODY_NONE);
		assert_true(blob_pool_borrow_limit(pool) < needed);
		body_free(rig->bodies, old);
		assert_in_range(pool->page_count, pages, pages + 2);
		old = body;
	}
	body_free(rig->bodies, old);
	assert_int_equal(pool->page_count, pages);
	rig_free(rig);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(sizes_shift),
		cmocka_unit_test(any_mix_fills_the_store),
		cmocka_unit_test(short_last_pieces),
		cmocka_unit_test(a_full_store_borrows_for_one_body),
		cmocka_unit_test(bodies_come_loose_and_back),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* The encoding of splices, and the bodies that the store builds from them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "replication/core/crc.h"
#include "replication/core/crc_long.h"
#include "replication/core/transfer/pieces.h"
#include "storage/body_splice.h"
#include "tests/sim/rng.h"

#define POOL_BYTES (8u << 20)

static uint8_t value[BODY_BYTES_MAX], encoded[SPLICE_BYTES_MAX];
static struct blob_pool pool;
static struct bodies bodies;
static void *memory;
static uint64_t names, copied;

static int set_up(void **state)
{
	(void)state;
	memory = aligned_alloc(64, bodies_size(POOL_BYTES) + blob_pool_size(POOL_BYTES));
	blob_pool_init(&pool, (uint8_t *)memory + bodies_size(POOL_BYTES), POOL_BYTES, NULL);
	bodies_init(&bodies, memory, POOL_BYTES, &pool);
	copied = 0;
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	free(memory);
	return 0;
}

static struct reference reference_of(uint32_t bytes)
{
	return (struct reference) { { ++names, 1 }, bytes, crc32c(value, bytes) };
}

/* Returns the number of fragments that were missing. */
static uint32_t complete(uint32_t body)
{
	const uint32_t bytes = body_at(&bodies, body)->reference.bytes;
	uint32_t missing = 0;

	for (uint32_t i = 0; i < pieces_of(bytes); i++) {
		if (!body_mark_present(&bodies, body, i))
			continue;
		memcpy(body_piece(&bodies, body, i), value + (size_t)i * PIECE_BYTES,
		       piece_length(bytes, i));
		missing++;
	}
	return missing;
}

static uint32_t make_base(struct rng *r, uint32_t bytes)
{
	for (uint32_t i = 0; i < bytes; i++)
		value[i] = (uint8_t)rng_next(r);
	const struct reference reference = reference_of(bytes);
	const uint32_t body = body_make(&bodies, &reference);

	complete(body);
	return body;
}

static uint32_t change(struct rng *r, struct splice_changes *all, uint32_t bytes,
		       struct splice_change c)
{
	memmove(value + c.at + c.inserted, value + c.at + c.removed, bytes - c.at - c.removed);
	for (uint32_t i = 0; i < c.inserted; i++)
		value[c.at + i] = (uint8_t)rng_next(r);
	splice_changes_add(all, c);
	return bytes - c.removed + c.inserted;
}

static struct splice encode(uint32_t base, const struct splice_changes *changes)
{
	return (struct splice) { encoded, splice_encode(encoded, &body_at(&bodies, base)->reference,
							changes, value) };
}

static uint32_t derive(uint32_t base, const struct splice_changes *changes, uint32_t bytes)
{
	const struct reference reference = reference_of(bytes);
	const struct splice s = encode(base, changes);

	assert_true(splice_is_valid(s, bytes));
	assert_false(splice_is_valid(s, bytes + 1));
	assert_int_equal(body_splice_base(&bodies, 0, s), base);
	return body_splice(&bodies, &reference, base, s, &copied);
}

static uint32_t change_randomly(struct rng *r, struct splice_changes *all, uint32_t bytes)
{
	const uint32_t most = (uint32_t)RNG_PICK(r, 3, 30, 30, 2000);
	struct splice_change c = { .at = (uint32_t)rng_range(r, 0, bytes) };

	if (rng_chance(r, 300000))
		c.at = rng_chance(r, 500000) ? bytes : c.at - c.at % PIECE_BYTES;
	c.removed = min_u32((uint32_t)rng_below(r, most), min_u32(bytes - c.at, bytes - 1));
	c.inserted = rng_chance(r, 500000) ? c.removed : (uint32_t)rng_below(r, most);
	return change(r, all, bytes, c);
}

static void any_changes_give_the_changed_value(void **state)
{
	(void)state;
	for (uint64_t seed = 0; seed < 300; seed++) {
		struct rng r = rng_make(seed, 0);
		uint32_t bytes = (uint32_t)RNG_PICK(&r, 900, 1360, 2720, 9000, 70000, 450000);
		uint32_t base = make_base(&r, bytes);

		for (uint32_t round = 0; round < 5; round++) {
			struct splice_changes changes = { 0 };

			for (uint64_t left = RNG_PICK(&r, 0, 1, 1, 2, 6, 200); left != 0; left--)
				bytes = change_randomly(&r, &changes, bytes);
			const uint32_t body = derive(base, &changes, bytes);

			complete(body);
			assert_true(body_splice_is_intact(&bodies, body, base));
			assert_true(body_is_intact(&bodies, base));
			body_at(&bodies, body)->reference.crc ^= 1u << rng_below(&r, 32);
			assert_false(body_splice_is_intact(&bodies, body, base));
			body_at(&bodies, body)->reference.crc = crc32c(value, bytes);
			body_free(&bodies, base);
			assert_true(body_is_intact(&bodies, body));
			base = body;
		}
		body_free(&bodies, base);
		assert_int_equal(pool.used, 0);
	}
}

static void a_small_change_copies_few_fragments(void **state)
{
	struct rng r = rng_make(1, 0);
	struct splice_changes changes = { 0 };
	uint32_t bytes = BODY_BYTES_MAX - 16;
	const uint32_t base = make_base(&r, bytes);
	const uint64_t used = pool.used;

	(void)state;
	bytes = change(&r, &changes, bytes, (struct splice_change) { 12, 4, 4 });
	bytes = change(&r, &changes, bytes, (struct splice_change) { bytes, 0, 16 });
	const uint32_t body = derive(base, &changes, bytes);

	assert_true(body_is_whole(&bodies, body));
	assert_true(copied <= 3 * PIECE_BYTES);
	assert_true(pool.used >= 2 * used); /* recovery may have to store them separately */
}

static void a_long_insertion_leaves_only_its_fragments_missing(void **state)
{
	struct rng r = rng_make(2, 0);
	struct splice_changes changes = { 0 };
	const uint32_t base = make_base(&r, 100 * PIECE_BYTES);
	const struct splice_change c = { 50 * PIECE_BYTES + 1, 7, 3 * PIECE_BYTES };
	const uint32_t body = derive(base, &changes, change(&r, &changes, 100 * PIECE_BYTES, c));

	(void)state;
	assert_int_equal(complete(body), 4);
	assert_true(body_is_intact(&bodies, body));
}

static void many_bodies_can_have_one_base(void **state)
{
	struct rng r = rng_make(3, 0);
	const struct splice_changes none = { 0 };
	const uint32_t bytes = 3 * PIECE_BYTES, base = make_base(&r, bytes);
	uint32_t body, count = 0;

	(void)state;
	while (derive(base, &none, bytes) != BODY_NONE)
		count++;
	assert_true(count > UINT8_MAX && count <= POOL_BYTES / bytes);
	while ((body = bodies.oldest) != BODY_NONE) {
		assert_true(body_is_intact(&bodies, body));
		body_free(&bodies, body);
	}
	assert_int_equal(pool.used, 0);
}

/* Every accepted splice must stay within its base and its result. */
static void damaged_splices_are_rejected_or_harmless(void **state)
{
	struct rng r = rng_make(4, 0);
	const uint32_t base = make_base(&r, 9000);
	struct splice_changes changes = { 0 };
	uint32_t bytes = 9000, rejected = 0;

	(void)state;
	for (uint32_t i = 0; i < 4; i++)
		bytes = change_randomly(&r, &changes, bytes);
	for (uint32_t i = 0; i < 20000; i++) {
		const struct reference reference = { { ++names, 1 }, bytes, 0 };
		struct splice s = encode(base, &changes);

		encoded[rng_below(&r, s.bytes)] ^= (uint8_t)(1u << rng_below(&r, 8));
		s.bytes -= i % 8 == 0 ? (uint32_t)rng_below(&r, s.bytes) : 0;
		if (!splice_is_valid(s, bytes) || body_splice_base(&bodies, 0, s) != base)
			rejected++;
		else
			body_free(&bodies, body_splice(&bodies, &reference, base, s, &copied));
	}
	assert_true(rejected > 2000 && body_is_intact(&bodies, base));
	assert_int_equal(body_splice_base(&bodies, 1, encode(base, &changes)), BODY_NONE);
}

static void zeros_are_skipped_exactly(void **state)
{
	(void)state;
	memset(value, 0, sizeof(value));
	for (uint32_t bytes = 0; bytes <= BODY_BYTES_MAX; bytes += bytes / 5 + 1)
		assert_int_equal(crc32c_zeros(0x12345678, bytes),
				 crc32c_update(0x12345678, value, bytes));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(any_changes_give_the_changed_value),
		TEST(a_small_change_copies_few_fragments),
		TEST(a_long_insertion_leaves_only_its_fragments_missing),
		TEST(many_bodies_can_have_one_base),
		TEST(damaged_splices_are_rejected_or_harmless),
		TEST(zeros_are_skipped_exactly),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

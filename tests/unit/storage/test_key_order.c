/* SPDX-License-Identifier: Apache-2.0 */
/* The ordered index against a sorted array, and the store's counters of Redis databases. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "replication/core/database.h"
#include "replication/core/slot.h"
#include "replication/core/wire/range.h"
#include "storage/store_order.h"
#include "tests/sim/rng.h"

#define KEYS   5000u
#define SHARDS 2u

static struct store *store;
static struct key_order *order;
static struct rng rng;
static uint32_t expected[KEYS], found[KEYS];

static void begin(uint16_t shards)
{
	const struct store_config config = { KEYS, 8u << 20, 1, shards, 0, 0 };

	store = store_init(aligned_alloc(64, round_up(store_size(&config), 64)), &config);
	order = store_order(store);
	rng = rng_make(1, 1);
}

static struct entry *insert(const void *key, uint32_t bytes)
{
	return store_insert(store, store_hash(store, key, bytes), key, bytes, 8);
}

static void link_all(void)
{
	while (order->backlog != 0 && !order->damage)
		key_order_link(order, 40);
	assert_null(order->damage);
}

static uint32_t draw_key(uint8_t *key)
{
	uint32_t bytes = (uint32_t)rng_range(&rng, 1, 6);

	for (uint32_t i = 0; i < bytes; i++)
		key[i] = (uint8_t)RNG_PICK(&rng, 0, 1, 0x80, 0xff);
	return bytes;
}

static int by_key(const void *left, const void *right)
{
	const struct entry *a = store_entry(store, *(const uint32_t *)left);
	const struct entry *b = store_entry(store, *(const uint32_t *)right);

	return range_compare(a->blob, a->key_bytes, b->blob, b->key_bytes);
}

static void check_search(const struct key_search *s, uint16_t shards)
{
	uint32_t count = 0;

	for (uint32_t i = 0; i < store_usage(store).keys_end; i++) {
		const struct entry *e = store_entry(store, i);

		if (e && slot_shard_of_key(e->blob, e->key_bytes, shards) == s->shard &&
		    e->key_bytes >= s->prefix_bytes &&
		    memcmp(e->blob, s->bound, s->prefix_bytes) == 0 &&
		    (s->bound_bytes == s->prefix_bytes ||
		     (range_compare(e->blob, e->key_bytes, s->bound, s->bound_bytes) < 0) ==
			     s->reverse))
			expected[count++] = i;
	}
	qsort(expected, count, sizeof(*expected), by_key);
	assert_int_equal(key_order_search(order, s, found, KEYS), count);
	for (uint32_t i = 0; i < count; i++)
		assert_int_equal(found[i], expected[s->reverse ? count - 1 - i : i]);
}

static void searches_equal_a_sorted_array(void **state)
{
	uint8_t key[8];

	(void)state;
	begin(SHARDS);
	for (uint32_t round = 0; round < 2000; round++) {
		struct key_search s = { .bound = key, .shard = round % SHARDS };

		for (uint32_t i = 0; i < 5; i++) {
			struct entry *e = insert(key, draw_key(key));

			if (rng_below(&rng, 2))
				store_remove(store, e);
		}
		if (round % 299 == 0)
			store_drop_shard(store, s.shard);
		link_all();
		s.bound_bytes = draw_key(key) - round % 5 / 4;
		s.prefix_bytes = (uint32_t)rng_below(&rng, s.bound_bytes + 1);
		s.reverse = rng_below(&rng, 2);
		check_search(&s, SHARDS);
	}
	assert_true(order->forks_end <= SHARDS_MAX + store_usage(store).keys_end);
	free(store);
}

static void the_deepest_path_fits_and_counts_as_work(void **state)
{
	uint8_t key[KEY_BYTES_MAX] = { 0 };
	struct key_search s = { .bound = key, .bound_bytes = KEY_BYTES_MAX };

	(void)state;
	begin(1);
	for (uint32_t bytes = 1; bytes <= KEY_BYTES_MAX; bytes++) {
		link_all();
		for (uint32_t bit = 0; bit <= 8; bit++) {
			key[bytes - 1] = (uint8_t)(1u << bit);
			insert(key, bytes);
		}
	}
	key_order_link(order, 4);
	assert_int_equal(order->backlog, 8);
	link_all();
	check_search(&s, 1);
	s.reverse = true;
	check_search(&s, 1);
	assert_int_equal(store_drop_shard(store, 0), 9 * KEY_BYTES_MAX);
	assert_int_equal(order->backlog, 0);
	free(store);
}

static void damage_is_detected(void **state)
{
	const struct key_search s = { .bound = (const uint8_t *)"a", 1, 1, 0, false };
	struct entry *e;
	uint8_t *fork;

	(void)state;
	begin(1);
	e = insert("a", 1);
	insert("b", 1);
	link_all();
	fork = (uint8_t *)&order->forks[SHARDS_MAX];
	for (uint32_t bit = 8 * sizeof(struct key_fork); bit-- > 0;) {
		fork[bit / 8] ^= (uint8_t)(1u << bit % 8);
		key_order_search(order, &s, found, KEYS);
		assert_ptr_equal(order->damage, fork);
		fork[bit / 8] ^= (uint8_t)(1u << bit % 8);
		order->damage = NULL;
	}
	e->blob[0] = 'x';
	key_order_search(order, &s, found, KEYS);
	assert_ptr_equal(order->damage, e->blob);
	free(store);
}

static void write_entry(struct entry *e, uint8_t flags)
{
	entry_set_value(e, (const uint8_t *)"", 0, flags);
	e->version++;
	store_logged(store, e, 1);
}

/* An empty value has the size of a tombstone, so only the flags show the change. */
static void databases_are_counted(void **state)
{
	static const struct {
		const char *key;
		uint32_t database;
	} cases[] = { { "a", 0 },
		      { ".redis", 0 },
		      { ".redis/1/", 1 },
		      { ".redis/15/a", 15 },
		      { ".redis/16/a", 16 },
		      { ".redis/01/a", 16 },
		      { ".redis/0/a", 16 },
		      { ".redis/1", 16 },
		      { ".redis//", 16 } };

	(void)state;
	begin(1);
	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		struct entry *e = insert(cases[i].key, (uint32_t)strlen(cases[i].key));

		for (uint32_t step = 0; step < 5; step++) {
			write_entry(e, step == 2 ? ENTRY_TOMBSTONE : 0);
			assert_int_equal(store_tally(store, 0, cases[i].database).keys, step != 2);
		}
		store_remove(store, e);
		assert_int_equal(store_tally(store, 0, cases[i].database).keys, 0);
	}
	assert_true(key_order_size(1000000) <= 12600000);
	free(store);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(searches_equal_a_sorted_array),
		cmocka_unit_test(the_deepest_path_fits_and_counts_as_work),
		cmocka_unit_test(damage_is_detected),
		cmocka_unit_test(databases_are_counted),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

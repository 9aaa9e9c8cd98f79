/* SPDX-License-Identifier: Apache-2.0 */
/* test_store.c: the store against a naive model; full stores; merge order. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "replication/core/slot.h"
#include "replication/core/splitmix.h"
#include "storage/body.h"
#include "storage/store_growth.h"
#include "storage/store_order.h"

#define MODEL_KEYS 100000u

static uint64_t random_state = 1;

static uint64_t random_next(void)
{
	return splitmix_next(&random_state);
}

static struct store *make(uint32_t keys_max, uint64_t blob_bytes, uint64_t seed)
{
	struct store_config config = { keys_max, blob_bytes, seed, 1, 0, 0 };
	void *mem = aligned_alloc(64, round_up(store_size(&config), 64));

	assert_non_null(mem);
	return store_init(mem, &config);
}

static struct entry *find(struct store *s, const void *key, uint32_t n)
{
	return store_find(s, store_hash(s, key, n), key, n);
}

static struct entry *insert(struct store *s, const void *key, uint32_t n, uint32_t value_bytes)
{
	return store_insert(s, store_hash(s, key, n), key, n, value_bytes);
}

/* Key i of the model: 8 to 47 bytes, made from i alone. */
static uint32_t model_key(uint32_t i, uint8_t *key)
{
	uint32_t n = 8 + i % 40;

	memset(key, (int)(i % 251), n);
	memcpy(key + n - 4, &i, 4);
	return n;
}

static void against_a_model(void **state)
{
	struct store *s = make(MODEL_KEYS, 256u << 20, 7);
	uint32_t *length = calloc(MODEL_KEYS, sizeof(*length));
	uint8_t *fill = calloc(MODEL_KEYS, 1), key[64], expected[VALUE_BYTES_MAX];

	(void)state;
	for (uint32_t round = 0; round < 3 * MODEL_KEYS; round++) {
		uint32_t i = (uint32_t)(random_next() % MODEL_KEYS);
		uint32_t n = model_key(i, key);
		uint32_t value_bytes = (uint32_t)(random_next() % (VALUE_BYTES_MAX + 1));
		struct entry *e = find(s, key, n);

		assert_true((e == NULL) == (length[i] == 0));
		e = insert(s, key, n, value_bytes);
		assert_non_null(e);
		assert_true(store_reserve(s, e, value_bytes));
		e->value_bytes = (uint16_t)value_bytes;
		memset(e->blob + e->key_bytes, (int)(fill[i] = (uint8_t)round), value_bytes);
		length[i] = value_bytes + 1;
		if (round % 5 == 0)
			store_fit(s, e);
	}
	for (uint32_t i = 0; i < MODEL_KEYS; i++) {
		uint32_t n = model_key(i, key);
		struct entry *e = find(s, key, n);

		assert_true((e == NULL) == (length[i] == 0));
		if (e == NULL)
			continue;
		assert_int_equal(e->value_bytes, length[i] - 1);
		assert_memory_equal(e->blob, key, n);
		memset(expected, fill[i], sizeof(expected));
		assert_memory_equal(entry_value(e), expected, e->value_bytes);
	}
	free(length);
	free(fill);
	free(s);
}

/*
 * Removing: a crowded index, keys that come and go; every key that is there is found, every one
 * that is not is not, entries stay in their places and these are used again.
 */
static void removal_against_a_model(void **state)
{
	enum { KEYS = 2000, ROOM = 1000 };
	static struct entry *at[KEYS];
	struct store *s = make(ROOM, 4u << 20, 11);
	uint32_t held = 0;
	uint8_t key[64];

	(void)state;
	memset(at, 0, sizeof(at));
	for (uint32_t round = 0; round < 60000; round++) {
		uint32_t i = (uint32_t)(random_next() % KEYS);
		uint32_t n = model_key(i, key);

		assert_ptr_equal(find(s, key, n), at[i]);
		if (at[i]) {
			assert_memory_equal(at[i]->blob, key, n);
			store_remove(s, at[i]);
			at[i] = NULL;
			held--;
		} else {
			at[i] = insert(s, key, n, (uint32_t)(random_next() % 500));
			assert_true((at[i] == NULL) == (held == ROOM));
			held += at[i] != NULL;
		}
		assert_int_equal(store_usage(s).keys, held);
		if (round % 1000 != 0)
			continue;
		for (uint32_t k = 0; k < KEYS; k++) {
			n = model_key(k, key);
			assert_ptr_equal(find(s, key, n), at[k]);
		}
	}
	assert_true(store_usage(s).keys_end <= ROOM);
	for (uint32_t k = 0; k < KEYS; k++) {
		if (at[k])
			store_remove(s, at[k]);
	}
	assert_int_equal(store_usage(s).keys, 0);
	assert_true(store_usage(s).blob_used == 0);
	for (uint32_t i = 0; i < store_usage(s).keys_end; i++)
		assert_null(store_entry(s, i));
	free(s);
}

static void removal_wants_a_quiet_entry(void **state)
{
	struct store *s = make(4, 4096, 1);
	struct entry *e = insert(s, "k", 1, 0);

	(void)state;
	e->op = 3;
	expect_assert_failure(store_remove(s, e));
	e->op = OP_NONE;
	e->wait = 3;
	expect_assert_failure(store_remove(s, e));
	e->wait = OP_NONE;
	store_remove(s, e);
	assert_null(find(s, "k", 1));
	assert_null(store_entry(s, 0));
	assert_ptr_equal(insert(s, "l", 1, 0), e);
	assert_int_equal(store_usage(s).keys_end, 1);
	free(s);
}

#define SHARDS 5u
#define WALKED 4000u

static uint32_t shard_key(uint32_t i, uint8_t *key)
{
	return (uint32_t)snprintf((char *)key, 16, "walk%u", i);
}

/* walk_all: every entry of the shard, in order; looks[] counts per entry. Returns how many. */
static uint32_t walk_all(struct store *s, uint16_t shard, uint8_t *looks, uint32_t chunk)
{
	struct entry *out[8], *last = NULL;
	uint32_t cursor = 0, count = 0, n;

	while (cursor != STORE_END) {
		uint32_t before = cursor;

		n = store_walk(s, shard, 0, &cursor, out, chunk);
		assert_true(n <= chunk && cursor > before);
		assert_true(cursor == STORE_END || cursor - before <= STORE_WALK_RANGE);
		for (uint32_t i = 0; i < n; i++) {
			assert_true(last == NULL || out[i] > last);
			last = out[i];
			assert_int_equal(slot_shard_of_key(last->blob, last->key_bytes, SHARDS),
					 shard);
			looks[last - store_entry(s, 0)]++;
		}
		count += n;
	}
	return count;
}

static void walk_and_drop_by_shard(void **state)
{
	struct store_config config = { WALKED, 1 << 20, 5, SHARDS, 0, 0 };
	void *mem = aligned_alloc(64, round_up(store_size(&config), 64));
	struct store *s = store_init(mem, &config);
	static uint8_t looks[WALKED];
	uint32_t count[SHARDS], total = 0, n;
	uint8_t key[16];

	(void)state;
	for (uint32_t i = 0; i < WALKED; i++) {
		n = shard_key(i, key);
		assert_non_null(insert(s, key, n, 0));
	}
	for (uint32_t i = 1; i < WALKED; i += 7) {
		n = shard_key(i, key);
		store_remove(s, find(s, key, n));
	}
	memset(looks, 0, sizeof(looks));
	for (uint16_t shard = 0; shard < SHARDS; shard++)
		total += count[shard] = walk_all(s, shard, looks, 1 + shard);
	assert_int_equal(total, store_usage(s).keys);
	for (uint32_t i = 0; i < WALKED; i++)
		assert_int_equal(looks[i], i % 7 != 1);
	assert_int_equal(store_drop_shard(s, 2), count[2]);
	assert_int_equal(store_drop_shard(s, 2), 0);
	assert_int_equal(walk_all(s, 2, looks, 8), 0);
	assert_int_equal(store_usage(s).keys, total - count[2]);
	for (uint32_t i = 0; i < WALKED; i++) {
		n = shard_key(i, key);
		assert_true((find(s, key, n) != NULL) ==
			    (i % 7 != 1 && slot_shard_of_key(key, n, SHARDS) != 2));
	}
	free(mem);
}

/* Each pass takes every due entry, and few others. */
static void schedule_against_a_model(void **state)
{
	enum { COUNT = 3 * SCHEDULE_BLOCK + 5 };
	struct store *store = make(COUNT, 4096, 1);
	struct schedule *s = store_schedule(store);
	static uint32_t wake[COUNT]; /* 0 if unscheduled */
	uint32_t visits = 0;

	(void)state;
	for (uint32_t now = 1; now < 400; now++) {
		for (uint32_t n = 0; n < 3 && now < 300; n++) {
			uint32_t i = (uint32_t)(random_next() % COUNT);

			wake[i] = n == 0 ? now + (uint32_t)(random_next() % 90) : n == 1 ? now : 0;
			if (n == 0)
				schedule_add_at(s, i, wake[i]);
			else if (n == 1)
				schedule_add(s, i);
			else
				schedule_remove(s, i);
		}
		for (uint32_t at = 0; at < COUNT;) {
			uint32_t end = min_u32(at + 1 + (uint32_t)(random_next() % 1500), COUNT);
			uint32_t i = schedule_take(s, at, end, now);

			at = min_u32(i + 1, end);
			if (i == end)
				continue;
			assert_true(wake[i] != 0);
			visits++;
			if (wake[i] > now)
				schedule_add_at(s, i, wake[i]);
			else
				wake[i] = 0;
		}
		for (uint32_t i = 0; i < COUNT; i++)
			assert_true(schedule_has(s, i) ? wake[i] > now : wake[i] == 0);
	}
	assert_int_equal(s->sleeping, 0);
	assert_in_range(visits, 550, 750);
	free(store);
}

static void oversized_blobs_are_scheduled(void **state)
{
	struct store *s = make(4, 1 << 16, 1);
	struct entry *e = insert(s, "k", 1, 100);

	(void)state;
	e->value_bytes = 100;
	store_logged(s, e, 1);
	assert_false(schedule_has(store_schedule(s), 0));
	assert_true(store_reserve(s, e, 500));
	assert_int_equal(schedule_take(store_schedule(s), 0, 1, 0), 0);
	e->value_bytes = 1;
	store_logged(s, e, 1);
	assert_true(schedule_has(store_schedule(s), 0));
	store_remove(s, e);
	assert_false(schedule_has(store_schedule(s), 0));
	free(s);
}

/* A cursor from a peer may be anything. */
static void walk_from_anywhere(void **state)
{
	struct store *s = make(4, 4096, 1);
	struct entry *out[8], *a = insert(s, "a", 1, 0), *b = insert(s, "b", 1, 0);
	uint32_t cursor = 0;

	(void)state;
	assert_int_equal(store_walk(s, 0, 0, &cursor, out, 1), 1);
	assert_true(out[0] == a && cursor == 1);
	assert_int_equal(store_walk(s, 0, 0, &cursor, out, 8), 1);
	assert_true(out[0] == b && cursor == STORE_END);
	for (uint32_t shift = 1; shift < 32; shift++) {
		cursor = 1u << shift;
		assert_int_equal(store_walk(s, 0, 0, &cursor, out, 8), 0);
		assert_true(cursor == STORE_END);
	}
	free(s);
}

static void insert_gives_a_fresh_entry(void **state)
{
	struct store *s = make(4, 4096, 1);
	struct entry *e = insert(s, "k", 1, 100);

	(void)state;
	assert_int_equal((uintptr_t)e % 64, 0);
	assert_true(e->version == 0 && e->writer == 0 && e->state == 0 && e->flags == 0);
	assert_true(e->op == OP_NONE && e->wait == OP_NONE);
	assert_true(e->base == 0 && e->outcome == 0 && e->period == 0);
	assert_true(e->value_bytes == 0 && e->key_bytes == 1 && e->blob_capacity >= 101);
	assert_ptr_equal(insert(s, "k", 1, 5), e);
	assert_null(find(s, "l", 1));
	assert_int_equal(store_usage(s).keys, 1);
	assert_int_equal(store_usage(s).keys_end, 1);
	assert_ptr_equal(store_entry(s, 0), e);
	free(s);
}

/*
 * Every entry of an old segment is found once, in order, however few places a call may look at;
 * none is that was never logged, or removed, or made anew in such a place.
 */
static void entries_of_old_segments(void **state)
{
	enum { ROOM = 1000, OLD = 30 };
	struct store *s = make(ROOM, 1 << 20, 17);
	uint32_t segment[ROOM] = { 0 };

	(void)state;
	for (uint32_t i = 0; i < ROOM; i++)
		assert_non_null(insert(s, &i, 4, 0));
	for (uint32_t round = 0; round < 400; round++) {
		uint32_t cursor = 0, next = 0, looks_max = 1 + (uint32_t)(random_next() % 100);

		for (uint32_t k = 0; k < 40; k++) {
			uint32_t i = (uint32_t)(random_next() % ROOM);

			segment[i] = random_next() % 4 ? 1 + (uint32_t)(random_next() % 900) : 0;
			store_set_segment(s, store_entry(s, i), segment[i]);
		}
		if (round % 3 == 0) {
			uint32_t i = (uint32_t)(random_next() % ROOM);

			store_remove(s, find(s, &i, 4));
			assert_non_null(insert(s, &i, 4, 0));
			segment[i] = 0;
		}
		while (cursor != STORE_END) {
			uint32_t from = cursor;
			struct entry *e;
			uint32_t looks = store_next_in(s, &cursor, OLD, looks_max, &e);

			assert_in_range(looks, 1, looks_max);
			assert_int_equal(cursor, from + looks < ROOM ? from + looks : STORE_END);
			for (; next < from + looks; next++) {
				bool old = segment[next] >= 1 && segment[next] <= OLD;

				assert_true(old == (e == store_entry(s, next)));
				assert_true(!old || next == from + looks - 1);
			}
		}
		assert_int_equal(next, ROOM);
	}
	free(s);
}

static void out_of_entries(void **state)
{
	struct store *s = make(100, 1 << 20, 3);
	char key[16];

	(void)state;
	for (int i = 0; i < 100; i++)
		assert_non_null(insert(s, key, (uint32_t)snprintf(key, 16, "%d", i), 10));
	assert_null(insert(s, "x", 1, 10));
	assert_int_equal(store_usage(s).keys, 100);
	for (int i = 0; i < 100; i++)
		assert_non_null(find(s, key, (uint32_t)snprintf(key, 16, "%d", i)));
	free(s);
}

/* A store full of large values takes new ones again after deletes. */
static void out_of_blobs_and_back(void **state)
{
	struct store *s = make(100000, 256 << 10, 3);
	struct store_usage u;
	char key[16];
	int n = 0;

	(void)state;
	assert_true(store_updates_left(s) >= 64);
	while (insert(s, key, (uint32_t)snprintf(key, 16, "big%d", n), 800) != NULL) {
		struct entry *e = store_entry(s, (uint32_t)n++);

		memset(e->blob + e->key_bytes, 7, 800);
		e->value_bytes = 800;
	}
	assert_true(n > 250);
	u = store_usage(s);
	assert_true(u.blob_used == u.blob_bytes && u.blob_bytes == 256 << 10);
	assert_true(store_updates_left(s) == 0);
	for (uint32_t i = 0; i < 250; i++) {
		store_entry(s, i)->value_bytes = 0;
		store_entry(s, i)->flags = ENTRY_TOMBSTONE;
		store_fit(s, store_entry(s, i));
		assert_int_equal(store_entry(s, i)->blob_capacity, 16);
	}
	assert_true(store_updates_left(s) >= 48);
	for (int i = 0; i < 240; i++)
		assert_non_null(insert(s, key, (uint32_t)snprintf(key, 16, "new%d", i), 700));
	assert_memory_equal(store_entry(s, 3)->blob, "big3", 4);
	free(s);
}

/* What store_updates_left promises fits, with sizes that are as awkward as can be. */
static void what_is_promised_fits(void **state)
{
	struct store *s = make(100000, 1 << 20, 3);
	uint32_t i = 0;
	uint8_t key[64];

	(void)state;
	for (uint64_t left; (left = store_updates_left(s)) != 0;) {
		for (; left != 0; left--, i++) {
			uint32_t n = model_key(i, key);

			assert_non_null(insert(s, key, n, i % 2 ? VALUE_BYTES_MAX : i * 61 % 800));
		}
	}
	assert_true(i > 700);
	free(s);
}

/* rewrite: most keys get a value of that size, or go when there is no room for it. */
static void rewrite(struct store *s, uint32_t keys, uint32_t value_bytes)
{
	uint8_t key[64];

	for (uint32_t i = 0; i < keys; i++) {
		uint32_t n = model_key(i, key);
		struct entry *e = random_next() % 8 ? insert(s, key, n, value_bytes) : NULL;

		if (e == NULL)
			continue;
		assert_memory_equal(e->blob, key, n);
		if (!store_reserve(s, e, value_bytes)) {
			store_remove(s, e);
			continue;
		}
		e->value_bytes = (uint16_t)value_bytes;
		store_fit(s, e);
	}
}

/* Whatever sizes there were before, a store refuses only when it is full. */
static void sizes_shift_in_a_full_store(void **state)
{
	enum { KEYS = 200000, BYTES = 8 << 20 };
	static const uint32_t sizes[] = { 20, 848, 100, 400, 20, 848 };
	struct store *s = make(KEYS, BYTES, 5);

	(void)state;
	for (uint32_t i = 0; i < ARRAY_LEN(sizes); i++) {
		uint64_t held = 0;

		rewrite(s, KEYS, sizes[i]);
		rewrite(s, KEYS, sizes[i]);
		assert_true(store_usage(s).keys < KEYS);
		for (uint32_t k = 0; k < store_usage(s).keys_end; k++)
			held += store_entry(s, k) ? store_entry(s, k)->blob_capacity : 0;
		assert_in_range(held, BYTES / 100 * 87, BYTES);
	}
	free(s);
}

/* The figures of docs/reference/capacity.md. */
static void what_a_key_costs(void **state)
{
	struct store_config config = { .keys_max = 100000000, .blob_bytes = 1 << 20 };
	struct store *s = make(1 << 20, 32 << 20, 3);
	uint8_t key[16] = { 0 };
	uint64_t n = 0;

	(void)state;
	assert_in_range(store_size(&config), 87ull * config.keys_max, 89ull * config.keys_max);
	config.keys_max = 1u << 31;
	assert_in_range(store_size(&config), 87ull * config.keys_max, 89ull * config.keys_max);
	for (; insert(s, key, 16, 16) != NULL; n++)
		store_u64(key, n + 1);
	assert_in_range(n, (32 << 20) / 37, (32 << 20) / 36);
	free(s);
}

static void reserve_and_fit_keep_the_value(void **state)
{
	struct store *s = make(10, 64 << 10, 3);
	struct entry *e = insert(s, "key", 3, 8);

	(void)state;
	memcpy(e->blob + 3, "12345678", 8);
	e->value_bytes = 8;
	assert_true(store_reserve(s, e, VALUE_BYTES_MAX));
	assert_memory_equal(e->blob, "key12345678", 11);
	store_fit(s, e);
	assert_memory_equal(e->blob, "key12345678", 11);
	assert_int_equal(e->blob_capacity, 24); /* INCR could make it longer */
	e->flags = ENTRY_TOMBSTONE;
	e->value_bytes = 0;
	store_fit(s, e);
	assert_int_equal(e->blob_capacity, 16);
	assert_memory_equal(e->blob, "key", 3);
	free(s);
}

static int merge(struct store *s, const char *value, uint64_t version, uint32_t writer,
		 uint8_t flags)
{
	struct record r = { .key = (const uint8_t *)"k",
			    .key_bytes = 1,
			    .value = (const uint8_t *)value,
			    .value_bytes = (uint16_t)strlen(value),
			    .ts = { version, writer },
			    .base = (uint32_t)version * 16,
			    .flags = flags };
	struct entry *e = find(s, "k", 1);
	int rc = store_merge(s, store_hash(s, r.key, 1), &r, 1, &e);

	assert_ptr_equal(e, find(s, "k", 1));
	return rc;
}

static void merge_order(void **state)
{
	struct record other = { .key = (const uint8_t *)"l", .key_bytes = 1, .ts = { 1, 1 } };
	struct store *s = make(1, 4096, 3);
	struct entry *e, *none = NULL;
	bool by_lot = op_ts_compare((struct op_ts) { 5, 2 }, (struct op_ts) { 5, 1 }) > 0;
	uint32_t low = by_lot ? 1 : 2, high = by_lot ? 2 : 1;

	(void)state;
	assert_int_equal(merge(s, "five", 5, low, 0), 1);
	e = find(s, "k", 1);
	assert_true(e->version == 5 && e->writer == low && e->state == 1 && e->base == 80);
	assert_int_equal(merge(s, "four", 4, 9, 0), 0);
	assert_memory_equal(e->blob, "kfive", 5);
	e->outcome = 3;
	assert_int_equal(merge(s, "five again", 5, high, ENTRY_RMW), 1);
	assert_memory_equal(entry_value(e), "five again", 10);
	assert_int_equal(e->outcome, 0);
	assert_int_equal(merge(s, "five again", 5, high, ENTRY_RMW), 0);
	assert_int_equal(merge(s, "five other", 5, high, ENTRY_RMW), -EBADMSG);
	assert_int_equal(merge(s, "five again", 5, high, 0), -EBADMSG);
	assert_int_equal(merge(s, "five again", 5, low, 0), 0);
	assert_memory_equal(entry_value(e), "five again", 10);
	assert_int_equal(merge(s, "", 6, 0, ENTRY_TOMBSTONE), 1);
	assert_true(!entry_exists(e) && e->value_bytes == 0 && e->version == 6 && e->base == 96);
	assert_int_equal(store_merge(s, store_hash(s, other.key, 1), &other, 1, &none), -ENOSPC);
	assert_null(none);
	free(s);
}

/* Key i gets a blob for `reserved` bytes, and then a value of `bytes`. */
static struct entry *write_sized(struct store *s, uint32_t i, uint32_t reserved, uint32_t bytes)
{
	struct entry *e = insert(s, &i, sizeof(i), reserved);

	if (e) {
		e->value_bytes = (uint16_t)bytes;
		store_fit(s, e);
	}
	return e;
}

/* All blobs of the full store are in one class, which is larger than some of the values need. */
static void recovery_fits_what_a_full_store_held(void **state)
{
	struct store *s = make(1000, 64u << 10, 1);
	uint32_t count = 1;

	(void)state;
	assert_int_equal(write_sized(s, 0, 124, 116)->blob_capacity, 128);
	while (write_sized(s, count, 124, 124))
		count++;
	free(s);
	s = make(1000, 64u << 10, 1);
	store_set_recovering(s, true);
	assert_int_equal(write_sized(s, 0, 124, 116)->blob_capacity, 120);
	for (uint32_t i = 1; i < count; i++)
		assert_non_null(write_sized(s, i, 124, 124));
	store_set_recovering(s, false);
	assert_null(write_sized(s, count, 800, 800));
	free(s);
}

/* Each class has a partial page. The limit still holds for the slots in use. */
static void recovery_discounts_only_free_slots(void **state)
{
	struct store *s = make(1000, 64u << 10, 1);
	uint32_t count = 0, bytes = 0;
	struct entry *e;

	(void)state;
	store_set_recovering(s, true);
	for (uint32_t size = 32; size < VALUE_BYTES_MAX; size += size / 8) {
		e = write_sized(s, count++, size, size);
		assert_non_null(e);
		bytes += e->blob_capacity;
	}
	while ((e = write_sized(s, count++, 800, 800)) != NULL)
		bytes += e->blob_capacity;
	assert_in_range(bytes, 60u << 10, 72u << 10);
	store_set_recovering(s, false);
	assert_int_equal(store_usage(s).blob_used, store_usage(s).blob_bytes);
	/* The pages are reused for another class, and the usual limit applies again. */
	for (uint32_t i = 0; i < count - 1; i++)
		store_remove(s, find(s, &i, sizeof(i)));
	count = 0;
	while (write_sized(s, count, 800, 800))
		count++;
	assert_int_equal(count, 16 * 5);
	free(s);
}

/* There are more classes than pages, so every page is a partial one. */
static void partial_pages_take_no_space(void **state)
{
	struct store *s = make(1000, 64u << 10, 1);
	uint32_t count = 0, bytes = 0;

	(void)state;
	for (uint32_t size = 32; size < VALUE_BYTES_MAX; bytes += size, size += size / 8)
		assert_non_null(write_sized(s, count++, size, size));
	assert_in_range(store_usage(s).blob_used, bytes, bytes * 5 / 4);
	while (write_sized(s, count, 800, 800))
		count++;
	assert_in_range(store_usage(s).blob_used, 63u << 10, 64u << 10);
	/* Free slots in partial pages add no space, so that recovery can rely on the size. */
	assert_null(write_sized(s, count, VALUE_BYTES_MAX, VALUE_BYTES_MAX));
	for (uint32_t i = 0; write_sized(s, count, 200, 200); i++, count++)
		assert_true(i < 5);
	free(s);
}

/* A node with one worker admits keys that a node with several must store too. */
static void usage_does_not_depend_on_the_number_of_stores(void **state)
{
	struct store *whole = make(1000, 512u << 10, 1);
	uint64_t sum = 0;

	(void)state;
	for (uint32_t key = 0; key < 800;) {
		struct store *part = make(1000, 128u << 10, 1);

		for (uint32_t i = 0; i < 200; i++, key++) {
			uint32_t size = 32 + key * 61 % 768;

			assert_non_null(write_sized(whole, key, size, size));
			assert_non_null(write_sized(part, key, size, size));
		}
		sum += store_usage(part).blob_used;
		free(part);
	}
	assert_in_range(store_usage(whole).blob_used, sum, sum + sum / 100);
	free(whole);
}

/* Keys that differ in few bits must spread: no probe run gets long. */
static void hash_spreads(void **state)
{
	struct store *s = make(1, 64, 99), *t = make(1, 64, 100);
	static uint32_t buckets[4096];
	uint8_t key[24] = { 0 };
	uint32_t most = 0;

	(void)state;
	for (uint32_t i = 0; i < 4096 * 16; i++) {
		memcpy(key + 5, &i, 4);
		most = (uint32_t)max_u64(most, ++buckets[store_hash(s, key, 24) % 4096]);
	}
	assert_in_range(most, 17, 48);
	assert_true(store_hash(s, key, 24) != store_hash(t, key, 24));
	assert_true(store_hash(s, key, 23) != store_hash(s, key, 24));
	for (uint32_t n = 1; n < 24; n++) {
		for (uint32_t bit = 0; bit < n * 8; bit++) {
			uint64_t h = store_hash(s, key, n);

			key[bit / 8] ^= (uint8_t)(1u << bit % 8);
			assert_true(h != store_hash(s, key, n));
			key[bit / 8] ^= (uint8_t)(1u << bit % 8);
		}
	}
	free(s);
	free(t);
}

/* Returns the bytes in use, after checking that all others still have the pattern. */
static uint64_t check_extents(const struct store *s, const struct store_config *config)
{
	struct store_extent extents[STORE_EXTENTS];
	uint64_t at = store_fixed_size(config), used = at;

	store_extents(s, extents);
	for (const struct store_extent *e = extents; e < extents + STORE_EXTENTS; e++) {
		assert_int_equal(e->start, at);
		assert_in_range(e->used, e->start, e->end);
		used += e->used - e->start;
		for (at = e->used; at < e->end && ((const uint8_t *)s)[at] == 0xa5;)
			at++;
		assert_int_equal(at, e->end);
	}
	assert_int_equal(at, store_size(config));
	return used;
}

static void touches_only_its_extents(void **state)
{
	const struct store_config config = { .keys_max = 50000, .blob_bytes = 8u << 20 };
	uint64_t bytes = round_up(store_size(&config), 64);
	struct store *s = store_init(memset(aligned_alloc(64, bytes), 0xa5, bytes), &config);

	(void)state;
	assert_true(check_extents(s, &config) < bytes / 10);
	for (uint32_t i = 1; i <= config.keys_max; i++) {
		const struct reference large = { .name = { i, 1 }, .bytes = 100000 };
		struct entry *e = insert(s, &i, sizeof(i), i % 256);

		assert_non_null(e);
		store_seal(s, e);
		store_set_segment(s, e, 1);
		key_order_link(store_order(s), 1);
		if (i % 10000 != 0)
			continue;
		assert_int_not_equal(body_make(store_bodies(s), &large), BODY_NONE);
		check_extents(s, &config);
	}
	assert_true(check_extents(s, &config) > bytes * 3 / 4);
	free(s);
}

static void record_seals_an_entry_of_any_length(void **state)
{
	struct store *s = make(1, 1 << 20, 3);
	struct entry *e = insert(s, "k", 1, ENTRY_BYTES_MAX - 1);
	uint8_t value[ENTRY_BYTES_MAX], encoded[RECORD_BYTES_MAX];

	(void)state;
	for (uint16_t bytes = 0; bytes < ENTRY_BYTES_MAX; bytes++) {
		value[bytes] = (uint8_t)random_next();
		entry_set_value(e, value, bytes, 0);
		e->version++;
		record_encode(encoded, &(struct record) { .kind = RECORD_UPDATE,
							  .key = e->blob,
							  .key_bytes = 1,
							  .value = value,
							  .value_bytes = bytes,
							  .ts = entry_ts(e) });
		assert_false(store_is_intact(s, e));
		store_seal_logged(s, e, encoded);
		assert_true(store_is_intact(s, e));
	}
	free(s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(insert_gives_a_fresh_entry),
		cmocka_unit_test(against_a_model),
		cmocka_unit_test(removal_against_a_model),
		cmocka_unit_test(removal_wants_a_quiet_entry),
		cmocka_unit_test(walk_and_drop_by_shard),
		cmocka_unit_test(schedule_against_a_model),
		cmocka_unit_test(oversized_blobs_are_scheduled),
		cmocka_unit_test(walk_from_anywhere),
		cmocka_unit_test(entries_of_old_segments),
		cmocka_unit_test(out_of_entries),
		cmocka_unit_test(out_of_blobs_and_back),
		cmocka_unit_test(what_is_promised_fits),
		cmocka_unit_test(sizes_shift_in_a_full_store),
		cmocka_unit_test(what_a_key_costs),
		cmocka_unit_test(reserve_and_fit_keep_the_value),
		cmocka_unit_test(merge_order),
		cmocka_unit_test(recovery_fits_what_a_full_store_held),
		cmocka_unit_test(recovery_discounts_only_free_slots),
		cmocka_unit_test(partial_pages_take_no_space),
		cmocka_unit_test(usage_does_not_depend_on_the_number_of_stores),
		cmocka_unit_test(hash_spreads),
		cmocka_unit_test(record_seals_an_entry_of_any_length),
		cmocka_unit_test(touches_only_its_extents),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Listings of a store by another process, while its worker changes it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>
#include <pthread.h>
#include <stdatomic.h>

#include "replication/core/slot.h"
#include "storage/store.h"
#include "storage/store_list.h"
#include "tests/sim/rng.h"

#define KEYS	20000u
#define SHARDS	3u
#define UPDATES 300000u

static struct store *store;
static struct store_reader reader;
static struct store_page page;
static atomic_bool writer_done;

/* What a listing of all shards has found. Each name ends in a number below KEYS. */
static struct listing {
	uint32_t keys, unsure, pages;
	uint8_t times[KEYS];
} found;

static int set_up(void **state)
{
	const struct store_config config = {
		.keys_max = 2 * KEYS, .blob_bytes = 4 << 20, .shard_count = SHARDS, .seed = 7
	};
	uint64_t bytes = round_up(store_size(&config), 64);

	(void)state;
	store = store_init(memset(aligned_alloc(64, bytes), 0, bytes), &config);
	return !store_reader_init(&reader, store, bytes);
}

static int tear_down(void **state)
{
	(void)state;
	free(store);
	return 0;
}

static struct entry *put(const char *prefix, uint32_t number, uint16_t bytes, uint8_t flags)
{
	static const uint8_t value[300];
	char text[64];
	uint32_t length = (uint32_t)snprintf(text, sizeof(text), "%s%05u", prefix, number);
	const uint8_t *name = (const uint8_t *)text;
	struct entry *e = store_insert(store, store_hash(store, name, length), name, length, bytes);

	must(e && store_reserve(store, e, bytes));
	e->version++;
	entry_set_value(e, value, bytes, flags);
	store_seal(store, e);
	return e;
}

static void take_page(void)
{
	for (const struct scan_item *item = page.item; item < page.item + page.count; item++) {
		char digits[6] = { 0 };

		memcpy(digits, item->key + item->key_bytes - 5, 5);
		found.times[strtoul(digits, NULL, 10)]++;
		found.keys += !item->unsure;
		found.unsure += item->unsure;
	}
	found.pages++;
}

static void list(struct store_selection s)
{
	memset(&found, 0, sizeof(found));
	for (s.shard = 0; s.shard < SHARDS; s.shard++) {
		for (uint32_t place = 0; place != SCAN_END;) {
			place = store_list(&reader, &s, place, &page);
			assert_true(page.count <= s.keys_max);
			take_page();
		}
	}
}

static void list_database(uint32_t database)
{
	list((struct store_selection) { .databases = (uint16_t)(1u << database),
					.keys_max = STORE_LIST_KEYS_MAX });
}

static void each_key_is_listed_once_in_its_database(void **state)
{
	static const char *const prefixes[] = { "", ".redis/0/", ".redis/15/", ".redis/log/" };

	(void)state;
	for (uint32_t i = 0; i < KEYS; i++)
		put(prefixes[i % 4], i, (uint16_t)(i % 3), 0);
	for (uint32_t keys_max = 1; keys_max <= STORE_LIST_KEYS_MAX; keys_max *= 8) {
		list((struct store_selection) { .databases = 1, .keys_max = keys_max });
		for (uint32_t i = 0; i < KEYS; i++)
			assert_int_equal(found.times[i], i % 4 < 2);
	}
	list((struct store_selection) { .databases = 1, .omits_escaped = true, .keys_max = 100 });
	for (uint32_t i = 0; i < KEYS; i++)
		assert_int_equal(found.times[i], i % 4 == 0);
	list_database(15);
	assert_int_equal(found.keys, KEYS / 4);
	assert_int_equal(found.unsure, 0);
	list((struct store_selection) { .databases = UINT16_MAX, .keys_max = 100 });
	assert_int_equal(found.keys, KEYS / 4 * 3);
}

static void escaped_names_are_counted(void **state)
{
	(void)state;
	put(".redis/1/", 0, 1, 0);
	assert_false(store_list_has_escaped(&reader));
	struct entry *e = put(".redis/0/", 0, 1, 0);

	assert_true(store_list_has_escaped(&reader));
	store_remove(store, e);
	assert_false(store_list_has_escaped(&reader));
}

static void a_flush_lists_only_settled_versions(void **state)
{
	struct store_selection s = { .databases = 1, .omits_unsure = true, .keys_max = 10 };
	struct entry *e = put("", 0, 1, 0);

	(void)state;
	s.shard = slot_shard_of_key(e->blob, e->key_bytes, SHARDS);
	assert_int_equal(store_list(&reader, &s, 0, &page), SCAN_END);
	assert_true(page.count == 1 && op_ts_same(page.item[0].ts, entry_ts(e)));
	e->state = HERMES_INVALID;
	assert_int_equal(store_list(&reader, &s, 0, &page), 0);
	assert_int_equal(page.count, 0);
}

static void other_databases_are_skipped(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < KEYS; i++)
		put("", i, 1, 0);
	for (uint32_t i = 1; i < KEYS; i++) {
		store_remove(store, put("", i, 1, 0));
		put(".redis/3/", i, 1, 0);
	}
	list_database(0);
	assert_int_equal(found.keys, 1);
	assert_int_equal(found.pages, SHARDS);
}

static void a_key_that_may_not_exist_is_unsure(void **state)
{
	uint8_t room[FIELD_BYTES_MAX];
	struct value timed =
		value_with((struct value) { room, 0, 0 }, &(struct deadline) { .due_ms = 5 }, room);
	struct entry *e = put("", 0, (uint16_t)timed.bytes, 0);

	(void)state;
	entry_set_value(e, timed.data, timed.bytes, timed.flags);
	store_seal(store, e);
	put("", 1, 1, 0)->state = HERMES_INVALID;
	put("", 2, 0, ENTRY_TOMBSTONE)->state = HERMES_INVALID;
	put("", 3, 0, 0)->flags ^= ENTRY_TOMBSTONE; /* damage */
	put("", 4, 0, ENTRY_TOMBSTONE);
	list_database(0);
	assert_int_equal(found.keys, 0);
	assert_int_equal(found.unsure, 4);
	assert_int_equal(found.times[4], 0);
}

static void a_damaged_key_is_left_to_the_worker(void **state)
{
	struct store_selection s = { .databases = 1, .keys_max = 10 };
	uint32_t stopped = 0;

	(void)state;
	put("", 0, 1, 0)->blob[0] ^= 1;
	for (s.shard = 0; s.shard < SHARDS; s.shard++) {
		stopped += store_list(&reader, &s, 0, &page) == 0;
		assert_int_equal(page.count, 0);
	}
	assert_int_equal(stopped, 1);
}

/* Even keys always exist, and their changing sizes move them. Odd keys come and go. */
static void *write_randomly(void *argument)
{
	struct rng *rng = argument;

	for (uint32_t i = 0; i < UPDATES; i++) {
		uint32_t number = (uint32_t)rng_below(rng, 1000);
		struct entry *e = put("", number, (uint16_t)rng_below(rng, 300), 0);

		if (number % 2 == 1 && i % 2 == 1)
			store_remove(store, e);
		else
			store_fit(store, e);
	}
	atomic_store(&writer_done, true);
	return NULL;
}

static void a_lasting_key_is_never_missed_or_repeated(void **state)
{
	struct rng rng = rng_make(1, 0);
	uint32_t wrong = 0;
	pthread_t writer;

	(void)state;
	for (uint32_t i = 0; i < 1000; i++)
		put("", i, 1, 0);
	assert_int_equal(pthread_create(&writer, NULL, write_randomly, &rng), 0);
	do {
		list_database(0);
		for (uint32_t i = 0; i < 1000; i += 2)
			wrong += found.times[i] != 1;
	} while (!atomic_load(&writer_done));
	pthread_join(writer, NULL);
	assert_int_equal(wrong, 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
	const struct CMUnitTest tests[] = {
		TEST(each_key_is_listed_once_in_its_database),
		TEST(other_databases_are_skipped),
		TEST(escaped_names_are_counted),
		TEST(a_flush_lists_only_settled_versions),
		TEST(a_key_that_may_not_exist_is_unsure),
		TEST(a_damaged_key_is_left_to_the_worker),
		TEST(a_lasting_key_is_never_missed_or_repeated),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

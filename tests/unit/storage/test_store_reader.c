/* SPDX-License-Identifier: Apache-2.0 */
/* Reads of a store by another process: every change between the stages must be detected. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>
#include <pthread.h>
#include <stdatomic.h>

#include "storage/store.h"
#include "storage/store_reader.h"
#include "tests/sim/rng.h"
#include "tests/unit/storage/large_value.h"

#define KEYS	    400u
#define BLOB_BYTES  (160u << 10)
#define LARGE_BYTES (16u << 10)
#define UPDATES	    150000u

static struct store *store;
static uint64_t store_bytes;
static struct store_reader reader;
static struct store_copy copy;
static struct store_payload payload;
static uint8_t buffer[BODY_BYTES_MAX];
static atomic_bool writer_done;

static int set_up_with(uint64_t blob_bytes)
{
	const struct store_config config = { .keys_max = 4 * KEYS,
					     .blob_bytes = blob_bytes,
					     .seed = 7 };

	atomic_store(&writer_done, false);
	store_bytes = round_up(store_size(&config), 64);
	store = store_init(memset(aligned_alloc(64, store_bytes), 0, store_bytes), &config);
	return !store_reader_init(&reader, store, store_bytes);
}

static int set_up(void **state)
{
	(void)state;
	return set_up_with(BLOB_BYTES);
}

static int set_up_large(void **state)
{
	(void)state;
	return set_up_with(4 * BODY_BYTES_MAX);
}

static int tear_down(void **state)
{
	(void)state;
	free(store);
	return 0;
}

static struct entry *entry_of(uint32_t key, uint32_t value_bytes)
{
	const uint8_t *name = (const uint8_t *)&key;
	struct entry *e = store_insert(store, store_hash(store, name, 4), name, 4, value_bytes);

	return e && store_reserve(store, e, value_bytes) ? e : NULL;
}

/* Like a replica that adopts an update, it sets the version before it marks the entry. */
static struct entry *put(uint32_t key, const void *value, uint16_t bytes, uint8_t flags)
{
	struct entry *e = entry_of(key, bytes);

	if (!e)
		return NULL;
	e->version++;
	entry_set_value(e, value, bytes, flags);
	store_seal(store, e);
	return e;
}

static enum store_read read_key(uint32_t key)
{
	const uint8_t *name = (const uint8_t *)&key;
	enum store_read result = store_reader_copy(&reader, store_reader_hash(&reader, name, 4),
						   name, 4, buffer, &copy);

	if (result != STORE_READ_LARGE)
		return result;
	for (enum store_prefetch step = 0; step <= STORE_PREFETCH_BYTES; step++)
		store_reader_prefetch_large(&reader, &copy, step);
	return store_reader_find_large(&reader, &copy, &payload) &&
			       store_reader_copy_large(&payload, buffer)
		       ? STORE_READ_OK
		       : STORE_READ_CHANGING;
}

static void expect_read(uint32_t key, const char *value)
{
	assert_int_equal(read_key(key), STORE_READ_OK);
	assert_int_equal(copy.value_bytes, strlen(value));
	assert_memory_equal(copy.value, value, copy.value_bytes);
	assert_true(store_reader_is_unchanged(&copy));
}

static void expect_absent(uint32_t key)
{
	assert_int_equal(read_key(key), STORE_READ_OK);
	assert_null(copy.value);
	assert_true(store_reader_is_unchanged(&copy));
}

static void only_settled_plain_values_are_read(void **state)
{
	const struct value plain = { (const uint8_t *)"one", 3, 0 };
	struct lock lock = { .holder = 9, .version = { 1, 1 } };
	uint8_t room[FIELD_BYTES_MAX];
	struct entry *e = put(1, "one", 3, 0);
	struct value v;

	(void)state;
	expect_read(1, "one");
	expect_absent(2);
	e->state = HERMES_INVALID;
	assert_int_equal(read_key(1), STORE_READ_CHANGING);
	e->state = HERMES_VALID;
	e->op = 0;
	assert_int_equal(read_key(1), STORE_READ_CHANGING);
	e->op = OP_NONE;
	v = value_with_lock(plain, &lock, room);
	put(1, v.data, v.bytes, v.flags);
	assert_int_equal(read_key(1), STORE_READ_CHANGING);
	lock.holder = 0;
	v = value_with_lock(plain, &lock, room);
	put(1, v.data, v.bytes, v.flags);
	expect_read(1, "one");
	v = value_with(plain, &(struct deadline) { .due_ms = 5 }, room);
	put(1, v.data, v.bytes, v.flags);
	expect_read(1, "one");
	reference_encode(room, &(struct reference) { .bytes = BODY_BYTES_MAX });
	store_u32(room + META_HEAD_BYTES, BODY_BYTES_MAX + 1);
	put(1, room, META_REFERENCE_BYTES, ENTRY_META);
	assert_int_equal(read_key(1), STORE_READ_UNSUPPORTED);
	put(1, "one", 3, ENTRY_TOMBSTONE);
	assert_int_equal(read_key(1), STORE_READ_UNSUPPORTED);
	put(1, NULL, 0, ENTRY_TOMBSTONE);
	e->state = HERMES_INVALID;
	assert_int_equal(read_key(1), STORE_READ_CHANGING);
	e->state = HERMES_VALID;
	expect_absent(1);
	put(1, "one", 3, 0);
	assert_false(store_reader_is_unchanged(&copy));
}

static void a_new_entry_is_detected(void **state)
{
	(void)state;
	expect_absent(1);
	store_remove(store, put(1, "one", 3, 0));
	assert_false(store_reader_is_unchanged(&copy));
	expect_absent(1);
}

static bool has_other_hash(const void *context, uint32_t number, uint64_t hash)
{
	(void)context;
	return reader.index.entries[number].hash != hash;
}

static void a_damaged_key_is_never_absent(void **state)
{
	struct entry *e = put(1, "one", 3, 0), *other = put(2, "two", 3, 0);
	uint32_t *number = &key_index_home(&reader.index, e->hash)->entry[0];

	(void)state;
	*number = store_index(store, other);
	assert_int_equal(read_key(1), STORE_READ_UNSUPPORTED);
	*number = store_index(store, e);
	e->hash ^= 1u << 20;
	for (uint32_t key = 0; key < 5000; key++) {
		store_u32(e->blob, key);
		assert_int_equal(read_key(1), STORE_READ_UNSUPPORTED);
	}
}

/* In a full index, many keys have overflowed from their buckets. */
static void a_present_key_is_never_absent(void **state)
{
	uint32_t count = 0, absent = 0;

	(void)state;
	while (put(count, "", 0, 0))
		count++;
	for (uint32_t key = 0; key < count; key++) {
		assert_false(key_index_lacks(&reader.index, entry_of(key, 0)->hash, has_other_hash,
					     NULL));
		absent += read_key(count + key) == STORE_READ_OK && !copy.value;
	}
	assert_true(absent > count - count / 50);
	entry_of(0, 0)->hash ^= 1u << 20;
	assert_int_equal(read_key(0), STORE_READ_UNSUPPORTED);
	entry_of(1, 0)->flags ^= ENTRY_TOMBSTONE;
	assert_int_equal(read_key(1), STORE_READ_CHANGING);
}

static void an_abandoned_search_proves_nothing(void **state)
{
	(void)state;
	for (uint64_t i = 0; i < reader.index.bucket_count; i++)
		reader.index.buckets[i].head = 1ull << 63; /* no tags, but overflow */
	assert_int_equal(read_key(1), STORE_READ_UNSUPPORTED);
}

static void a_value_is_unreadable_until_it_is_sealed(void **state)
{
	struct entry *e = entry_of(1, 3);

	(void)state;
	e->version = 1;
	assert_int_equal(read_key(1), STORE_READ_CHANGING);
	put(1, "one", 3, 0);
	expect_read(1, "one");
	entry_set_value(e, (const uint8_t *)"one", 3, 0); /* the checksum still matches */
	assert_int_equal(read_key(1), STORE_READ_CHANGING);
	store_seal(store, e);
	expect_read(1, "one");
	entry_set_value(e, (const uint8_t *)"two", 3, 0);
	assert_false(store_reader_is_unchanged(&copy));
	store_seal(store, e);
	assert_false(store_reader_is_unchanged(&copy));
	entry_set_value(e, (const uint8_t *)"six", 3, 0);
	assert_int_equal(read_key(1), STORE_READ_CHANGING);
}

static void a_wrapped_sequence_is_detected(void **state)
{
	(void)state;
	put(1, "one", 3, 0);
	expect_read(1, "one");
	for (uint32_t i = 0; i < 32; i++) {
		put(1, "two", 3, 0);
		assert_false(store_reader_is_unchanged(&copy));
	}
}

/* The second key gets the same entry, blob, timestamp and sequence. */
static void a_reused_entry_is_detected(void **state)
{
	struct entry *e = put(1, "one", 3, 0);

	(void)state;
	expect_read(1, "one");
	store_remove(store, e);
	assert_ptr_equal(put(2, "two", 3, 0), e);
	assert_false(store_reader_is_unchanged(&copy));
}

static void a_resized_blob_is_detected(void **state)
{
	struct entry *e = put(1, "one", 3, 0);

	(void)state;
	assert_true(store_reserve(store, e, 400));
	store_fit(store, e);
	expect_read(1, "one");
	assert_true(store_reserve(store, e, 400));
	store_fit(store, e);
	assert_false(store_reader_is_unchanged(&copy));
	expect_read(1, "one");
}

static void an_evacuated_blob_is_detected(void **state)
{
	static const uint8_t zeros[800];
	static struct store_copy before[4 * KEYS];
	static const uint8_t *blob[4 * KEYS];
	uint32_t count = 0, moved = 0;

	(void)state;
	while (put(count, zeros, 200, 0))
		count++;
	for (uint32_t key = 1; key < count; key += 2)
		store_remove(store, entry_of(key, 0));
	for (uint32_t key = 0; key < count; key += 2) {
		assert_int_equal(read_key(key), STORE_READ_OK);
		before[key] = copy;
		blob[key] = copy.mark.entry->blob;
	}
	for (uint32_t key = count; put(key, zeros, 800, 0);)
		key++;
	for (uint32_t key = 0; key < count; key += 2) {
		if (before[key].mark.entry->blob == blob[key])
			continue;
		assert_false(store_reader_is_unchanged(&before[key]));
		moved++;
	}
	assert_true(moved > 10);
}

static void offsets_are_checked(void **state)
{
	struct store_layout *layout = &((struct store_head *)store)->layout;
	struct entry *e = put(1, "one", 3, 0);
	struct store_reader other;

	(void)state;
	e->value_bytes = FIELD_BYTES_MAX + 1;
	assert_int_equal(read_key(1), STORE_READ_CHANGING);
	e->value_bytes = 3;
	e->blob = (uint8_t *)store + store_bytes - 6;
	assert_int_equal(read_key(1), STORE_READ_CHANGING);
	e->blob = NULL;
	assert_int_equal(read_key(1), STORE_READ_CHANGING);
	memset(key_index_home(&reader.index, e->hash)->entry, 0xff,
	       KEY_BUCKET_SLOTS * sizeof(uint32_t));
	assert_int_equal(read_key(1), STORE_READ_UNSUPPORTED);
	assert_false(store_reader_init(&other, store, 8));
	assert_false(store_reader_init(&other, store, layout->entries_at));
	layout->bucket_count = UINT64_MAX / 8;
	assert_false(store_reader_init(&other, store, store_bytes));
}

/* A damaged entry is left to the worker, whose own check restarts the node. */
static void damaged_values_are_not_read(void **state)
{
	struct entry *e = put(1, "one", 3, 0);
	uint8_t *fields[] = { e->blob + e->key_bytes, (uint8_t *)&e->value_bytes, &e->flags,
			      (uint8_t *)&e->version + 1, (uint8_t *)&e->writer };

	(void)state;
	for (uint32_t i = 0; i < ARRAY_LEN(fields); i++) {
		*fields[i] ^= 1;
		assert_int_equal(read_key(1), STORE_READ_CHANGING);
		*fields[i] ^= 1;
		expect_read(1, "one");
	}
}

/* A value repeats one byte, which depends on its key and its length. */
static uint8_t byte_of(uint32_t key, uint32_t bytes)
{
	return (uint8_t)(key * 37 + bytes);
}

static uint32_t put_large(uint32_t key, uint32_t bytes)
{
	uint8_t value[LARGE_BYTES];

	return large_value_put(store, entry_of(key, 0), memset(value, byte_of(key, bytes), bytes),
			       bytes);
}

static void large_values_of_every_length_are_read(void **state)
{
	uint8_t value[LARGE_BYTES];

	(void)state;
	for (uint32_t i = 0; i < sizeof(value); i++)
		value[i] = (uint8_t)(i % 251);
	for (uint32_t bytes = 1; bytes <= sizeof(value); bytes++) {
		large_value_put(store, entry_of(1, 0), value, bytes);
		assert_true(bytes == 1 || !store_reader_is_unchanged(&copy));
		assert_int_equal(read_key(1), STORE_READ_OK);
		assert_int_equal(copy.value_bytes, bytes);
		assert_int_equal(memcmp(copy.value, value, bytes), 0);
		assert_true(store_reader_is_unchanged(&copy));
	}
}

static void values_with_indirect_lists_are_read(void **state)
{
	static uint8_t value[BODY_BYTES_MAX];
	const uint32_t edges[] = { BODY_DIRECT_MAX * PIECE_BYTES, BODY_LIST_MAX * PIECE_BYTES,
				   2 * BODY_LIST_MAX * PIECE_BYTES, BODY_BYTES_MAX - 1 };
	struct bodies *b = store_bodies(store);
	uint32_t body = BODY_NONE;

	(void)state;
	for (uint32_t i = 0; i < sizeof(value); i++)
		value[i] = (uint8_t)(i % 251);
	for (uint32_t i = 0; i < 2 * ARRAY_LEN(edges); i++) {
		uint32_t bytes = edges[i / 2] + i % 2;

		body = large_value_put(store, entry_of(1, 0), value, bytes);
		assert_int_equal(read_key(1), STORE_READ_OK);
		assert_int_equal(copy.value_bytes, bytes);
		assert_int_equal(memcmp(copy.value, value, bytes), 0);
	}
	uint32_t list = load_u32((const uint8_t *)(body_at(b, body) + 1));

	blob_pool_move(b->pool, BLOB_SHARED | list, &b->slots[list], b->slots[list]);
	assert_false(store_reader_copy_large(&payload, buffer));
}

static void only_the_entrys_intact_payload_is_read(void **state)
{
	struct bodies *b = store_bodies(store);
	uint32_t body = put_large(1, 3000);
	struct body *header = body_at(b, body);
	uint8_t *fields[] = { body_piece(b, body, 2), (uint8_t *)&header->owner,
			      (uint8_t *)&header->reference.name.version };

	(void)state;
	header->by_owner = body; /* an endless chain */
	for (uint32_t i = 0; i < ARRAY_LEN(fields); i++) {
		*fields[i] ^= 1;
		assert_int_equal(read_key(1), STORE_READ_CHANGING);
		*fields[i] ^= 1;
		assert_int_equal(read_key(1), STORE_READ_OK);
	}
}

static void payload_offsets_are_checked(void **state)
{
	static uint8_t outside[PIECE_BYTES];
	struct bodies *b = store_bodies(store);
	uint32_t body = put_large(1, 3000);
	struct store_reader other;

	(void)state;
	reader.layout.slot_count = body + 1;
	assert_int_equal(read_key(1), STORE_READ_CHANGING);
	reader.layout.slot_count = b->slot_max;
	b->slots[body + 1] = memcpy(outside, b->slots[body + 1], sizeof(outside));
	assert_int_equal(read_key(1), STORE_READ_CHANGING);
	((struct store_head *)store)->layout.slot_count = store_bytes;
	assert_false(store_reader_init(&other, store, store_bytes));
}

/* The old memory may have been reused during the copy, for data with the same checksum. */
static void a_moved_payload_is_detected(void **state)
{
	struct bodies *b = store_bodies(store);
	uint32_t body = put_large(1, 3000);

	(void)state;
	for (uint32_t slot = body; slot <= body + pieces_of(3000); slot++) {
		assert_int_equal(read_key(1), STORE_READ_OK);
		assert_true(store_reader_copy_large(&payload, buffer));
		blob_pool_move(b->pool, BLOB_SHARED | slot, &b->slots[slot], b->slots[slot]);
		assert_false(store_reader_copy_large(&payload, buffer));
	}
}

/* The store is usually full, so the changing sizes make it move payloads. */
static void *write_large_values(void *argument)
{
	struct rng *rng = argument;

	for (uint32_t i = 0; i < UPDATES; i++) {
		uint32_t key = (uint32_t)rng_below(rng, i % 2 ? 4 : KEYS);
		uint32_t bytes = 1 + (uint32_t)rng_below(rng, i % 5 ? 3000 : LARGE_BYTES);

		if ((put_large(key, bytes) == BODY_NONE || i % 16 == 1) && entry_of(key, 0))
			store_remove(store, entry_of(key, 0));
	}
	atomic_store(&writer_done, true);
	return NULL;
}

static void *write_randomly(void *argument)
{
	struct rng *rng = argument;
	uint8_t value[VALUE_BYTES_MAX];

	for (uint32_t i = 0; i < UPDATES; i++) {
		uint32_t key = (uint32_t)rng_below(rng, i % 2 ? 4 : KEYS);
		uint16_t bytes = (uint16_t)(rng_below(rng, 300) + (uint64_t)(i / 3000 % 3) * 270);
		struct entry *e = put(key, memset(value, byte_of(key, bytes), bytes), bytes, 0);

		if (e && i % 16 == 1)
			store_remove(store, e);
		else if (e)
			store_fit(store, e);
	}
	atomic_store(&writer_done, true);
	return NULL;
}

static void read_during(void *(*write)(void *))
{
	uint32_t confirmed = 0, torn = 0;
	pthread_t writer;
	struct rng rng = rng_make(1, 0);

	assert_int_equal(pthread_create(&writer, NULL, write, &rng), 0);
	for (uint32_t i = 0; !atomic_load(&writer_done) || (confirmed == 0 && i < UINT32_MAX);
	     i++) {
		uint32_t key = i / 2 % (i % 2 ? 4 : KEYS);

		if (read_key(key) != STORE_READ_OK || !store_reader_is_unchanged(&copy))
			continue;
		confirmed += copy.value != NULL;
		for (uint32_t at = 0; at < copy.value_bytes; at++)
			torn += copy.value[at] != byte_of(key, copy.value_bytes);
	}
	pthread_join(writer, NULL);
	assert_int_not_equal(confirmed, 0);
	assert_int_equal(torn, 0);
}

static void concurrent_reads_are_never_torn(void **state)
{
	(void)state;
	read_during(write_randomly);
}

static void concurrent_large_reads_are_never_torn(void **state)
{
	(void)state;
	read_during(write_large_values);
}

/* Key 1 exists before key 0 gets an odd value, and until it has the next even one. */
static void *create_and_delete(void *argument)
{
	(void)argument;
	for (uint32_t i = 0; i < UPDATES; i += 2) {
		struct entry *e = put(1, "x", 1, 0);

		put(0, &(uint32_t) { i + 1 }, sizeof(i), 0);
		put(0, &(uint32_t) { i + 2 }, sizeof(i), 0);
		store_remove(store, e);
	}
	atomic_store(&writer_done, true);
	return NULL;
}

static void absent_keys_belong_to_the_snapshot(void **state)
{
	uint32_t confirmed = 0, wrong = 0;
	pthread_t writer;

	(void)state;
	assert_int_equal(pthread_create(&writer, NULL, create_and_delete, NULL), 0);
	while (!atomic_load(&writer_done) || confirmed == 0) {
		if (read_key(1) != STORE_READ_OK || copy.value)
			continue;
		const struct store_copy absent = copy;

		if (read_key(0) != STORE_READ_OK || !copy.value ||
		    !store_reader_is_unchanged(&absent) || !store_reader_is_unchanged(&copy))
			continue;
		confirmed++;
		wrong += load_u32(copy.value) % 2;
	}
	pthread_join(writer, NULL);
	assert_int_equal(wrong, 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(values_with_indirect_lists_are_read, set_up_large,
						tear_down),
		TEST(only_settled_plain_values_are_read),
		TEST(a_new_entry_is_detected),
		TEST(a_present_key_is_never_absent),
		TEST(absent_keys_belong_to_the_snapshot),
		TEST(damaged_values_are_not_read),
		TEST(a_value_is_unreadable_until_it_is_sealed),
		TEST(a_wrapped_sequence_is_detected),
		TEST(a_reused_entry_is_detected),
		TEST(a_resized_blob_is_detected),
		TEST(an_evacuated_blob_is_detected),
		TEST(offsets_are_checked),
		TEST(a_damaged_key_is_never_absent),
		TEST(an_abandoned_search_proves_nothing),
		TEST(large_values_of_every_length_are_read),
		TEST(only_the_entrys_intact_payload_is_read),
		TEST(payload_offsets_are_checked),
		TEST(a_moved_payload_is_detected),
		TEST(concurrent_large_reads_are_never_torn),
		TEST(concurrent_reads_are_never_torn),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

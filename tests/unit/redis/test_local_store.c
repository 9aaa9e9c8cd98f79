/* SPDX-License-Identifier: Apache-2.0 */
/* The conditions of a direct read that lie outside the entries: the lease and the worker's life. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>
#include <linux/futex.h>
#include <sys/mman.h>
#include <unistd.h>

#include "mgmt/common/liveness.h"
#include "mgmt/redis/server/local_store.h"
#include "mgmt/redis/store/layout.h"
#include "replication/core/slot.h"
#include "replication/core/txn/sequence.h"
#include "storage/store.h"
#include "tests/unit/mgmt/robust_lists.h"
#include "tests/unit/storage/large_value.h"

#define CACHE_BYTES (1u << 20)
#define WORKERS	    2u
#define SHARDS	    4u

/* One key of each shard, in shard order. Its value is its name. */
static char names[SHARDS][2];
static struct store *stores[WORKERS];
static struct control_region control;
static struct local_mapping mapping;
static struct local_store local;
static uint64_t passed[SHARDS];

#define BARRIER 7u /* that the reads must follow */

static uint16_t add_key(const uint8_t *key, uint32_t bytes)
{
	uint16_t shard = slot_shard_of_key(key, bytes, SHARDS);
	struct store *s = stores[shard % WORKERS];
	struct entry *e = store_insert(s, store_hash(s, key, bytes), key, bytes, 1);

	e->version = 1;
	entry_set_value(e, key, 1, 0);
	store_seal(s, e);
	store_allow_readers(s, shard, UINT64_MAX, false);
	return shard;
}

/* The test's thread is worker 0. Each test supplies worker 1. */
static int set_up(void **state)
{
	const struct store_config config = { .keys_max = 64,
					     .blob_bytes = 4 << 20,
					     .shard_count = SHARDS };
	uint64_t bytes = round_up(store_size(&config), 64);

	(void)state;
	mapping = (struct local_mapping) { .count = WORKERS, .offer.shard_count = SHARDS };
	for (uint32_t i = 0; i < WORKERS; i++) {
		stores[i] = store_init(aligned_alloc(64, bytes), &config);
		assert_true(store_reader_init(&mapping.reader[i], stores[i], bytes));
		mapping.offer.thread_id[i] = gettid();
	}
	for (uint8_t name = 'a'; name <= 'z'; name++)
		names[add_key(&name, 1)][0] = (char)name;
	memset(passed, 0, sizeof(passed));
	local_store_init(&local, NULL, passed, CACHE_BYTES);
	local.mapping = &mapping;
	memset(&control, 0, sizeof(control));
	assert_int_equal(liveness_init(&control.liveness, WORKERS), 0);
	liveness_hold(&control.liveness, 0);
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	liveness_drop(&control.liveness, 0);
	for (uint32_t i = 0; i < WORKERS; i++)
		free(stores[i]);
	value_cache_clear(&local.cache);
	free(local.scratch);
	return 0;
}

static uint32_t leading; /* the number of keys that read_keys() has read */

static enum backend_direct read_keys(struct text *keys, uint32_t count)
{
	leading = count;
	return local_store_read(&local, &control, BARRIER, keys, &leading);
}

/* Reads the keys of the first `count` shards. */
static enum backend_direct read_shards(uint32_t count)
{
	struct text keys[SHARDS];

	for (uint32_t i = 0; i < count; i++)
		keys[i] = (struct text) { (const uint8_t *)names[i], 1 };
	enum backend_direct result = read_keys(keys, count);

	for (uint32_t i = 0; result == BACKEND_DIRECT_OK && i < count; i++)
		assert_true(keys[i].bytes == 1 && keys[i].data[0] == (uint8_t)names[i][0]);
	return result;
}

static void a_stoppable_clock_needs_the_barrier(void **state)
{
	(void)state;
	liveness_hold(&control.liveness, 1);
	store_allow_readers(stores[1], 3, UINT64_MAX, true);
	assert_int_equal(local_store_barrier_shards(&local), 1u << 3);
	assert_int_equal(read_shards(3), BACKEND_DIRECT_OK);
	passed[3] = BARRIER - 1;
	assert_int_equal(read_shards(4), BACKEND_DIRECT_UNAVAILABLE);
	passed[3] = BARRIER;
	assert_int_equal(read_shards(4), BACKEND_DIRECT_OK);
	store_allow_readers(stores[1], 3, 0, true);
	assert_int_equal(local_store_barrier_shards(&local), 0);
	assert_int_equal(read_shards(4), BACKEND_DIRECT_UNAVAILABLE);
	liveness_drop(&control.liveness, 1);
}

static void a_hung_worker_gets_no_barrier(void **state)
{
	(void)state;
	liveness_hold(&control.liveness, 1);
	store_allow_readers(stores[1], 3, store_share_clock_ns(NULL) - 1, true);
	assert_int_equal(local_store_barrier_shards(&local), 0);
	assert_int_equal(read_shards(4), BACKEND_DIRECT_UNAVAILABLE);
	liveness_drop(&control.liveness, 1);
}

static void every_shard_needs_its_lease(void **state)
{
	(void)state;
	liveness_hold(&control.liveness, 1);
	assert_int_equal(read_shards(4), BACKEND_DIRECT_OK);
	store_allow_readers(stores[1], 3, store_share_clock_ns(NULL), false);
	assert_int_equal(read_shards(4), BACKEND_DIRECT_UNAVAILABLE);
	assert_int_equal(leading, 0);
	assert_int_equal(read_shards(3), BACKEND_DIRECT_OK);
	liveness_drop(&control.liveness, 1);
}

static void *hold_and_die(void *result)
{
	mapping.offer.thread_id[1] = gettid();
	liveness_hold(&control.liveness, 1);
	*(enum backend_direct *)result = read_shards(2);
	return NULL;
}

static void a_dead_worker_is_not_read(void **state)
{
	enum backend_direct while_alive = BACKEND_DIRECT_UNAVAILABLE;
	pthread_t worker;

	(void)state;
	assert_int_equal(pthread_create(&worker, NULL, hold_and_die, &while_alive), 0);
	pthread_join(worker, NULL);
	if (!has_robust_lists()) /* mark the mutex as the kernel would */
		control.liveness.worker[1].__data.__lock = FUTEX_OWNER_DIED;
	assert_int_equal(while_alive, BACKEND_DIRECT_OK);
	assert_int_equal(read_shards(2), BACKEND_DIRECT_UNAVAILABLE);
	assert_int_equal(read_shards(1), BACKEND_DIRECT_OK);
	/* cairnd takes the mutex to learn of the death. That does not revive the worker. */
	(void)pthread_mutex_lock(&control.liveness.worker[1]);
	assert_int_equal(read_shards(2), BACKEND_DIRECT_UNAVAILABLE);
	pthread_mutex_consistent(&control.liveness.worker[1]);
	pthread_mutex_unlock(&control.liveness.worker[1]);
}

static void a_replaced_dataplane_is_not_read(void **state)
{
	(void)state;
	control.started_ns++;
	assert_int_equal(read_shards(1), BACKEND_DIRECT_UNAVAILABLE);
	control.started_ns--;
	assert_int_equal(read_shards(1), BACKEND_DIRECT_OK);
	liveness_revoke(&control.liveness);
	assert_int_equal(read_shards(1), BACKEND_DIRECT_UNAVAILABLE);
}

/* The file is a copy of the region, so its mutex looks as if the kernel had not released it. */
static void assert_revocation_stops_reads(uint32_t format, off_t file_bytes)
{
	struct text key = { (const uint8_t *)names[0], 1 };
	int fd = memfd_create("control", MFD_CLOEXEC);

	control.format = format;
	control.bytes = (uint32_t)file_bytes;
	control.started_ns = mapping.offer.started_ns = 7;
	assert_int_equal(read_keys(&key, 1), BACKEND_DIRECT_OK);
	assert_int_equal(write(fd, &control, (size_t)file_bytes), file_bytes);
	liveness_revoke_file(fd);
	assert_int_equal(pread(fd, &control, (size_t)file_bytes, 0), file_bytes);
	assert_int_equal(read_keys(&key, 1), BACKEND_DIRECT_UNAVAILABLE);
	close(fd);
}

static void the_next_dataplane_revokes_any_format(void **state)
{
	(void)state;
	assert_revocation_stops_reads(CONTROL_FORMAT - 1, sizeof(control));
	assert_revocation_stops_reads(CONTROL_FORMAT - 1, sizeof(control) / 2);
	assert_revocation_stops_reads(CONTROL_FORMAT, sizeof(control));
}

/* Both workers still hold their mutexes, as if they had been descheduled. */
static void a_node_that_announces_its_end_is_not_read(void **state)
{
	atomic_uint retired = 0;

	(void)state;
	liveness_hold(&control.liveness, 1);
	assert_false(liveness_retire(&control.liveness, &retired));
	assert_int_equal(read_shards(4), BACKEND_DIRECT_OK);
	assert_true(liveness_retire(&control.liveness, &retired));
	assert_int_equal(read_shards(1), BACKEND_DIRECT_UNAVAILABLE);
	liveness_drop(&control.liveness, 1);
}

static void the_sequence_record_is_not_read(void **state)
{
	struct text key = { (const uint8_t *)SEQUENCE_KEY, SEQUENCE_KEY_BYTES };

	(void)state;
	liveness_hold(&control.liveness, 1);
	add_key(key.data, SEQUENCE_KEY_BYTES);
	assert_int_equal(read_keys(&key, 1), BACKEND_DIRECT_UNSUPPORTED);
	liveness_drop(&control.liveness, 1);
}

static void a_key_that_may_have_expired_is_not_read(void **state)
{
	const uint8_t *key = (const uint8_t *)names[0];
	struct entry *e = store_find(stores[0], store_hash(stores[0], key, 1), key, 1);
	uint8_t room[FIELD_BYTES_MAX];
	struct value v = value_with((struct value) { key, 1, 0 },
				    &(struct deadline) { .due_ms = 100 }, room);

	(void)state;
	assert_true(store_reserve(stores[0], e, v.bytes));
	entry_set_value(e, v.data, v.bytes, v.flags);
	store_seal(stores[0], e);
	assert_int_equal(read_shards(1), BACKEND_DIRECT_UNSUPPORTED);
	store_allow_timed_readers(stores[0], 0, &(struct clocks_bound) { .wall_ms = 99 },
				  UINT64_MAX);
	assert_int_equal(read_shards(1), BACKEND_DIRECT_OK);
	store_allow_timed_readers(stores[0], 0, &(struct clocks_bound) { .wall_ms = 100 },
				  UINT64_MAX);
	assert_int_equal(read_shards(1), BACKEND_DIRECT_UNSUPPORTED);
}

static struct text name_of(uint32_t shard)
{
	return (struct text) { (const uint8_t *)names[shard], 1 };
}

/* The shard must belong to worker 0. */
static struct entry *entry_of(uint32_t shard)
{
	const uint8_t *key = name_of(shard).data;

	return store_find(stores[0], store_hash(stores[0], key, 1), key, 1);
}

static struct text read_one(uint32_t shard)
{
	struct text value = name_of(shard);

	assert_int_equal(read_keys(&value, 1), BACKEND_DIRECT_OK);
	return value;
}

static void a_command_copies_at_most_1_mib(void **state)
{
	static const uint8_t value[BODY_BYTES_MAX / 4] = { 1, 2, 3 };
	const struct text name = name_of(0);
	struct text keys[] = { name, name, name, name, name };

	(void)state;
	large_value_put(stores[0], entry_of(0), value, sizeof(value));
	assert_int_equal(read_keys(keys, 5), BACKEND_DIRECT_UNSUPPORTED);
	assert_int_equal(leading, 4);
	for (uint32_t i = 0; i < 4; i++)
		assert_memory_equal(keys[i].data, value, sizeof(value));
}

static void a_command_returns_a_bounded_amount_of_cached_values(void **state)
{
	static const uint8_t value[BODY_BYTES_MAX / 2] = { 1, 2, 3 };
	struct text keys[40];

	(void)state;
	large_value_put(stores[0], entry_of(0), value, sizeof(value));
	for (uint32_t i = 0; i < ARRAY_LEN(keys); i++) {
		(void)read_one(0);
		keys[i] = name_of(0);
	}
	assert_int_equal(read_keys(keys, ARRAY_LEN(keys)), BACKEND_DIRECT_UNSUPPORTED);
	assert_int_equal(leading, 33);
}

static void a_cached_value_is_never_stale(void **state)
{
	uint8_t value[5000];

	(void)state;
	for (uint8_t round = 0; round < 3; round++) {
		large_value_put(stores[0], entry_of(0), memset(value, round, sizeof(value)),
				sizeof(value));
		for (uint32_t reads = 0; reads < 4; reads++) {
			struct text read = read_one(0);

			assert_memory_equal(read.data, value, sizeof(value));
			assert_int_equal(local_store_cached(&local, read) != NULL, reads >= 2);
		}
	}
	store_allow_readers(stores[0], 0, 0, false);
	assert_int_equal(read_shards(1), BACKEND_DIRECT_UNAVAILABLE);
}

static void the_least_recently_used_values_leave_the_cache(void **state)
{
	static const uint8_t value[CACHE_BYTES / 3] = { 1, 2, 3 };

	(void)state;
	large_value_put(stores[0], entry_of(2), value, sizeof(value));
	(void)read_one(2);
	(void)read_one(2);
	for (uint32_t round = 0; round < 10; round++) {
		large_value_put(stores[0], entry_of(0), value, sizeof(value));
		(void)read_one(0);
		(void)read_one(0);
		assert_non_null(local_store_cached(&local, read_one(2)));
		assert_true(local.cache.bytes <= CACHE_BYTES);
	}
}

static void a_payload_id_is_valid_only_for_its_key(void **state)
{
	const struct reference reference = { { 1, 1 }, 3, 0 };
	const struct value_id own = value_id_of(1, &reference), other = value_id_of(2, &reference);

	(void)state;
	value_cache_offer(&local.cache, &own, (const uint8_t *)"own");
	value_cache_offer(&local.cache, &own, (const uint8_t *)"own");
	assert_non_null(value_cache_find(&local.cache, &own));
	assert_null(value_cache_find(&local.cache, &other));
}

static void a_cached_hash_has_an_index(void **state)
{
	struct buffer fields = { 0 }, stored = { 0 };
	struct text value;
	struct item item;
	char name[16];

	(void)state;
	for (uint32_t i = 0; i < 2000; i++) {
		snprintf(name, sizeof(name), "f%u", i % 1000);
		buffer_add_field(&fields, text_of(name));
		buffer_add_field(&fields, text_of(i < 1000 ? name + 1 : "repeated"));
	}
	item_init(&item);
	item.type = ITEM_HASH;
	item.value = buffer_text(&fields);
	value = layout_encode(&item, name_of(0), false, &stored);
	large_value_put(stores[0], entry_of(0), value.data, (uint32_t)value.bytes);
	(void)read_one(0);
	(void)read_one(0);
	const struct field_index *x = local_store_cached(&local, read_one(0))->fields;

	assert_non_null(x);
	for (uint32_t i = 0; i < 2000; i++) {
		snprintf(name, sizeof(name), "f%u", i);
		assert_int_equal(field_find(x, item.value, text_of(name), &value), i < 1000);
		assert_true(i >= 1000 || text_equal(value, text_of(name + 1)));
	}
	buffer_free(&fields);
	buffer_free(&stored);
}

static void a_listing_needs_the_current_cursor_of_a_readable_shard(void **state)
{
	const struct op_ts start = { 3ull << 32, 7 }, after_reset = { 4ull << 32, 7 };
	struct backend_listing l = { .databases = 1, .keys_max = 1, .cursor = start };
	uint32_t count;

	(void)state;
	store_allow_listers(stores[0], 0, start);
	store_allow_readers(stores[0], 0, UINT64_MAX, true);
	assert_int_equal(local_store_cursor(&local, &control, 0, true).writer, 0);
	assert_true(op_ts_same(local_store_cursor(&local, &control, 0, false), start));
	assert_non_null(local_store_list(&local, &control, &l, &count));
	assert_int_equal(count, 1);
	store_allow_listers(stores[0], 0, after_reset);
	assert_null(local_store_list(&local, &control, &l, &count));
	l.cursor = after_reset;
	store_allow_readers(stores[0], 0, 0, false);
	assert_null(local_store_list(&local, &control, &l, &count));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
			a_listing_needs_the_current_cursor_of_a_readable_shard, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_command_copies_at_most_1_mib, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_command_returns_a_bounded_amount_of_cached_values,
						set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_cached_value_is_never_stale, set_up, tear_down),
		cmocka_unit_test_setup_teardown(the_least_recently_used_values_leave_the_cache,
						set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_payload_id_is_valid_only_for_its_key, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(a_cached_hash_has_an_index, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_key_that_may_have_expired_is_not_read, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(every_shard_needs_its_lease, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_stoppable_clock_needs_the_barrier, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(a_hung_worker_gets_no_barrier, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_dead_worker_is_not_read, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_replaced_dataplane_is_not_read, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(a_node_that_announces_its_end_is_not_read, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(the_next_dataplane_revokes_any_format, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(the_sequence_record_is_not_read, set_up, tear_down),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

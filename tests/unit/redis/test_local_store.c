/* SPDX-License-Identifier: Apache-2.0 */
/* The conditions of a direct read that lie outside the entries: the lease and the worker's life. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>
#include <linux/futex.h>
#include <sys/mman.h>
#include <unistd.h>

#include "mgmt/common/liveness.h"
#include "mgmt/redis/server/local_store.h"
#include "replication/core/slot.h"
#include "replication/core/txn/sequence.h"
#include "storage/store.h"
#include "tests/unit/mgmt/robust_lists.h"
#include "tests/unit/storage/large_value.h"

#define WORKERS 2u
#define SHARDS	4u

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
					     .blob_bytes = 1 << 16,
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
	local_store_init(&local, NULL, passed);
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

static void a_command_copies_at_most_64_kib(void **state)
{
	static const uint8_t value[STORE_READER_LARGE_BYTES] = { 1, 2, 3 };
	const uint8_t *key = (const uint8_t *)names[0];
	struct entry *e = store_find(stores[0], store_hash(stores[0], key, 1), key, 1);
	const struct text name = { key, 1 };
	struct text keys[] = { name, name, name, name, name, name, name, name, name };

	(void)state;
	large_value_put(stores[0], e, value, sizeof(value));
	assert_int_equal(read_keys(keys, 4), BACKEND_DIRECT_OK);
	for (uint32_t i = 0; i < 4; i++)
		assert_memory_equal(keys[i].data, value, sizeof(value));
	assert_int_equal(read_keys(keys + 4, 5), BACKEND_DIRECT_UNSUPPORTED);
	assert_int_equal(leading, 4);
	for (uint32_t i = 4; i < 8; i++)
		assert_memory_equal(keys[i].data, value, sizeof(value));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_command_copies_at_most_64_kib, set_up, tear_down),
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

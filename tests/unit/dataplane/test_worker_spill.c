/* SPDX-License-Identifier: Apache-2.0 */
/* The spill file in complete workers, whose chunks exceed their stores. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "dataplane/log/content_hash.h"
#include "dataplane/log/spilling.h"
#include "storage/store_reader.h"
#include "tests/unit/dataplane/body_client.h"
#include "tests/unit/storage/large_value.h"

#define MS     1000000ull
#define SLOTS  32u
#define CHUNKS 24u
#define HANGS  100000000u /* a factor of the disk's latency */

static uint64_t session;

static const char *chunk(uint32_t number)
{
	static char key[48];

	snprintf(key, sizeof(key), ".redis/log/hosted.jobs/s/%u", number);
	return key;
}

static struct worker *worker(void)
{
	return rig.node[0].worker;
}

static struct blockdev *file(uint8_t n)
{
	return rig.node[n].config.spill.disk;
}

static void serve(void)
{
	struct view v = { .epoch = 1, .first_disk = true, .version = RELEASE_CURRENT };

	v.members = v.recovered = (uint8_t)((1u << rig.count) - 1);
	for (uint8_t n = 0; n < rig.count; n++) {
		v.incarnation[n] = rig.node[n].sb.incarnation;
		v.since[n] = 1;
	}
	rig_install(&v);
	rig_turn(50 * MS);
	session = open_session(0);
}

/* The test's state selects the Raft engine. */
static void begin(void **state, uint8_t nodes, uint32_t chunks)
{
	rig_engine = *state ? ENGINE_RAFT : ENGINE_HERMES;
	rig_make(nodes, 1);
	for (uint8_t n = 0; n < nodes; n++) {
		rig.node[n].config.spill = (struct spill_config) {
			sim_disk_create((uint64_t)SLOTS * SPILL_SLOT_BYTES, n, NULL), SLOTS, 2
		};
		rig_start(n);
	}
	serve();
	for (uint32_t i = 0; i < chunks; i++)
		assert_int_equal(put(0, session, chunk(i), i, LARGEST), STATUS_OK);
	rig_turn(5 * MS);
}

static int end(void **state)
{
	(void)state;
	for (uint8_t n = 0; n < rig.count; n++)
		sim_disk_destroy(file(n));
	rig_end();
	return 0;
}

/* The spill files lose their contents. */
static void kill_and_recover(void)
{
	for (uint8_t n = 0; n < rig.count; n++) {
		rig_stop(n);
		sim_disk_reset(file(n), n, NULL);
		rig_start(n);
	}
}

static void expect_chunks(uint8_t n)
{
	uint64_t own = n == 0 ? session : open_session(n);

	for (uint32_t i = 0; i < CHUNKS; i++)
		expect(n, own, chunk(i), i, LARGEST);
}

static void expect_chunks_after_restart(void)
{
	kill_and_recover();
	serve();
	expect_chunks(0);
}

static struct entry *entry_of(const char *key)
{
	struct store *s = worker()->log.store;
	const uint8_t *name = (const uint8_t *)key;
	uint32_t bytes = (uint32_t)strlen(key);

	return store_insert(s, store_hash(s, name, bytes), name, bytes, HOSTED_RECORD_BYTES);
}

static uint32_t body_of(uint32_t number)
{
	return store_settle(worker()->log.store, entry_of(chunk(number)));
}

static void only_chunks_leave_memory(void **state)
{
	begin(state, 3, CHUNKS);
	assert_int_equal(put(0, session, "other", 1, LARGEST), STATUS_OK);
	assert_int_equal(put(0, session, chunk(CHUNKS), 1, PUSH_BYTES_MAX), STATUS_OK);
	for (uint8_t n = 0; n < rig.count; n++) {
		expect_chunks(n);
		assert_int_equal(bodies(n)->spilled_bytes, CHUNKS * LARGEST);
	}
	assert_in_range(store_charge(worker()->log.store, 0).of[RESOURCE_MEMORY], LARGEST,
			2 * LARGEST);
	expect_chunks_after_restart();
}

/* The log wraps several times, and usually starts among the fragments of a chunk. */
static void a_full_node_restarts(void **state)
{
	enum status status = STATUS_OK;
	char key[16];

	begin(state, 1, CHUNKS);
	for (uint32_t i = 0; status == STATUS_OK; i++) {
		snprintf(key, sizeof(key), "k%u", i);
		status = put(0, session, key, i, 9000);
	}
	assert_int_equal(status, STATUS_NO_SPACE);
	for (uint32_t i = 1; i <= 240; i++) {
		assert_int_equal(put(0, session, chunk(i % 3), i % 3, LARGEST), STATUS_OK);
		if (i % 40 == 0)
			expect_chunks_after_restart();
	}
	assert_true(wal_first(worker()->log.wal) > wal_segments(worker()->log.wal));
}

static void recovery_spills_what_the_node_had_spilled(void **state)
{
	begin(state, 1, 0);
	for (uint32_t i = 1; i <= 3; i++) {
		assert_int_equal(put(0, session, chunk(i), i, 10000), STATUS_OK);
		rig_turn(MS);
		kill_and_recover();
		assert_int_equal(bodies(0)->spilled_bytes, i * 10000);
		serve();
	}
}

static void damage_first_chunk(void)
{
	sim_disk_rot(file(0), (uint64_t)body_spill_slot(bodies(0), body_of(0)) * SPILL_SLOT_BYTES);
	rig_expect_stop();
}

static void expect_recovery_from_the_log(void)
{
	assert_string_equal(global_last_failed_assert, "error == 0");
	expect_chunks_after_restart();
}

static void a_read_finds_a_damaged_slot(void **state)
{
	begin(state, 1, CHUNKS);
	damage_first_chunk();
	expect_assert_failure(expect_chunks(0));
	expect_recovery_from_the_log();
}

static void the_scrub_finds_a_damaged_slot(void **state)
{
	begin(state, 1, CHUNKS);
	damage_first_chunk();
	worker()->base.config.scrub_ns = 20 * MS;
	expect_assert_failure(rig_turn(100 * MS));
	expect_recovery_from_the_log();
}

static void a_failed_write_stops_the_node(void **state)
{
	begin(state, 1, CHUNKS);
	sim_disk_fail_write(file(0), 1, -5);
	rig_expect_stop();
	expect_assert_failure((put(0, session, chunk(0), 0, LARGEST), rig_turn(MS)));
	expect_recovery_from_the_log();
}

static void the_file_repairs_the_log(void **state)
{
	const uint8_t *image, *found;

	begin(state, 1, CHUNKS);
	fill(0, LARGEST);
	image = sim_disk_image(rig.node[0].disk);
	found = memmem(image, RIG_DISK_BYTES, value, PIECE_BYTES);
	assert_non_null(found);
	sim_disk_rot(rig.node[0].disk, (uint64_t)(found - image));
	worker()->base.config.scrub_ns = 20 * MS;
	rig_turn(2000 * MS);
	assert_int_equal(wal_counters(worker()->log.wal)->damaged, 1);
	expect_chunks_after_restart();
}

static void pass_seconds(uint32_t seconds)
{
	for (uint32_t i = 0; i < 20 * seconds; i++) {
		rig.now_ns += 50 * MS;
		rig_turn(RIG_TURN_NS);
	}
}

static void a_hanging_file_delays_only_its_users(void **state)
{
	uint8_t wanted[WIRE_WANT_BYTES] = { 1 };
	struct wire_message m = { .type = WIRE_WANT,
				  .value = wanted,
				  .value_bytes = sizeof(wanted) };

	begin(state, 1, CHUNKS);
	assert_int_equal(put(0, session, "other", 1, LARGEST), STATUS_OK);
	sim_disk_slow(file(0), HANGS, UINT64_MAX);
	m.ts = body_at(bodies(0), body_of(0))->reference.name;
	send(0, session, &m);
	rig.replies = 0;
	rig_turn(5 * MS);
	assert_int_equal(rig.replies, 0);
	expect(0, session, "other", 1, LARGEST);

	/* Two chunks wait in the write buffers, and one in the store. */
	for (uint32_t i = 1; i <= 4; i++)
		assert_int_equal(put(0, session, chunk(i), i, LARGEST),
				 i < 4 ? STATUS_OK : STATUS_UNKNOWN);
	assert_true(body_is_loaded(bodies(0), body_of(1)));
	worker()->log.ring.urgent = wal_first(worker()->log.wal);
	pass_seconds(25);
	assert_true(worker()->log.ring.is_reading && worker()->log.ring.active);
	assert_true(background_deadline_ns(worker()) > worker()->base.now_ns);
	rig_expect_stop();
	expect_assert_failure(pass_seconds(10));
	expect_recovery_from_the_log();
}

static void a_slot_is_reused_only_after_its_write(void **state)
{
	uint32_t first, second;
	struct spill *s;

	begin(state, 1, 0);
	s = bodies(0)->spill;
	assert_true(spill_allocate(s, LARGEST, &first));
	spill_write(s, first);
	spill_poll(s);
	spill_release(s, first);
	assert_int_equal(s->used, 1);
	spill_wait(s);
	assert_true(spill_allocate(s, LARGEST, &second));
	assert_int_equal(second, first);
}

static void excess_chunks_stay_in_memory(void **state)
{
	begin(state, 1, SLOTS + 4);
	assert_int_equal(bodies(0)->waiting_bytes, 4 * LARGEST);
	assert_int_equal(bodies_reclaimable_bytes(bodies(0)), 0);
	expect_chunks_after_restart();
	assert_int_equal(put(0, session, chunk(0), 0, 2000), STATUS_OK);
	rig_turn(5 * MS);
	assert_int_equal(bodies(0)->waiting_bytes, 3 * LARGEST);
}

static uint64_t held_with(uint64_t budget_bytes, uint64_t other_bytes)
{
	uint8_t catalog[HOSTED_RECORD_BYTES] = { 0 };
	struct entry *e = entry_of(HOSTED_CATALOG_KEY);

	store_u64(catalog, 2 * budget_bytes + other_bytes);
	store_u64(catalog + HOSTED_BUDGET_AT, budget_bytes);
	e->version++;
	entry_set_value(e, catalog, sizeof(catalog), 0);
	hosted_space_housekeep(&worker()->shards);
	return worker()->shards.hosted.held.bytes - worker()->shards.low_blob;
}

static void memory_is_held_for_what_cannot_spill(void **state)
{
	const uint64_t half_file = (uint64_t)SLOTS / 2 * SPILL_SLOT_BYTES;

	begin(state, 1, 8);
	assert_in_range(held_with(half_file, 100000), 98000, 100000);
	assert_true(worker()->log.held_bytes > (uint64_t)(SLOTS - 8) * SPILL_SLOT_BYTES);
	assert_in_range(held_with(half_file + 50000, 100000), 198000, 200000);
}

/* A new TTL or a lock changes the seed. */
static void verification_hashes_a_spilled_chunk(void **state)
{
	uint64_t hash, in_memory = 7;

	begin(state, 1, 4);
	hash = content_hash_entry(entry_of(chunk(0)));
	assert_true(content_hash_body(bodies(0), body_of(0), &hash));
	hash = in_memory;
	assert_false(content_hash_body(bodies(0), body_of(0), &hash));
	assert_int_equal(put(0, session, "other", 0, LARGEST), STATUS_OK);
	assert_true(content_hash_body(bodies(0), body_of(0), &hash));
	assert_true(content_hash_body(
		bodies(0), store_settle(worker()->log.store, entry_of("other")), &in_memory));
	assert_int_equal(hash, in_memory);
}

static void a_chunk_is_checked_when_it_spills(void **state)
{
	begin(state, 1, 0);
	large_value_put(worker()->log.store, entry_of(chunk(0)), value, LARGEST);
	*body_piece(bodies(0), body_of(0), 3) ^= 1;
	expect_assert_failure(spilling_poll(&worker()->log));
	assert_string_equal(global_last_failed_assert, "memory_is_intact");
}

static void a_direct_read_detects_spilling(void **state)
{
	struct store_reader r;
	struct store_payload payload;
	struct store_copy copy;
	struct entry *e;

	begin(state, 1, 0);
	e = entry_of(chunk(0));
	large_value_put(worker()->log.store, e, value, 10000);
	assert_true(store_reader_init(&r, worker()->log.store,
				      store_size(&worker()->base.config.store)));
	assert_int_equal(store_reader_copy(&r, e->hash, e->blob, e->key_bytes, got, &copy),
			 STORE_READ_LARGE);
	assert_true(store_reader_find_large(&r, &copy, &payload));
	assert_true(store_reader_copy_large(&payload, got));
	assert_true(body_spill(bodies(0), body_of(0)));
	assert_false(store_reader_copy_large(&payload, got));
	store_reader_copy(&r, e->hash, e->blob, e->key_bytes, got, &copy);
	assert_false(store_reader_find_large(&r, &copy, &payload));
}

int main(void)
{
#define HERMES(name) cmocka_unit_test_teardown(name, end)
#define BOTH(name)   HERMES(name), cmocka_unit_test_prestate_setup_teardown(name, NULL, end, &rig)
	const struct CMUnitTest tests[] = {
		BOTH(only_chunks_leave_memory),
		BOTH(a_full_node_restarts),
		BOTH(recovery_spills_what_the_node_had_spilled),
		BOTH(a_read_finds_a_damaged_slot),
		BOTH(the_file_repairs_the_log),
		BOTH(excess_chunks_stay_in_memory),
		HERMES(the_scrub_finds_a_damaged_slot),
		HERMES(a_failed_write_stops_the_node),
		HERMES(a_hanging_file_delays_only_its_users),
		HERMES(a_slot_is_reused_only_after_its_write),
		HERMES(memory_is_held_for_what_cannot_spill),
		HERMES(verification_hashes_a_spilled_chunk),
		HERMES(a_chunk_is_checked_when_it_spills),
		HERMES(a_direct_read_detects_spilling),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

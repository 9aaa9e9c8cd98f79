/* SPDX-License-Identifier: Apache-2.0 */
/* Hermes under overlapping faults: lost log tails, and a second failure during a rejoin. */
#include "tests/unit/dataplane/service_rig.h"

#include "dataplane/worker_priv.h"
#include "replication/replica_inspect.h"

#define ALL	   0x7u
#define SLOW_JOIN  20000u /* bytes per second: a join takes several hundred milliseconds */
#define COLLECT_NS (100 * MS)

static const char *key(const char *prefix, uint32_t i)
{
	static char text[32];

	snprintf(text, sizeof(text), "%s%u", prefix, i);
	return text;
}

/* Formats three data nodes. */
static void make_cluster(uint8_t workers, uint8_t copies_min)
{
	make_rig(3, 0, workers, false);
	rig.first.copies_min = copies_min;
	for (uint8_t n = 0; n < 3; n++) {
		struct worker_config *c = &rig.node[n].config;

		c->join_delta = true;
		c->join_bytes_per_s = SLOW_JOIN;
		c->membership.life = c->membership.previous_life = membership_life(n);
	}
}

static void start_cluster(uint8_t workers)
{
	make_cluster(workers, 2);
	start_all(3);
	await(ALL);
}

static struct entry *stored(uint8_t n, const char *name)
{
	const uint8_t *bytes = (const uint8_t *)name;
	uint32_t length = (uint32_t)strlen(name);
	uint16_t shard = slot_shard_of_key(bytes, length, SHARDS);
	struct store *store = worker_store(rig.node[n].worker[shard % rig.workers]);

	return store_find(store, store_hash(store, bytes, length), bytes, length);
}

static void put(const char *name, const char *value)
{
	assert_int_equal(call(1, WIRE_PUT, name, value), STATUS_OK);
}

static void expect(uint8_t n, const char *name, const char *value)
{
	assert_int_equal(call(n, WIRE_GET, name, ""), value ? STATUS_OK : STATUS_NOT_FOUND);
	if (value)
		assert_string_equal(rig.value, value);
}

/* fill_store: returns how many keys fitted. */
static uint32_t fill_store(const char *prefix)
{
	uint32_t count = 0;

	while (call(1, WIRE_PUT, key(prefix, count), "v") == STATUS_OK)
		count++;
	assert_int_equal(rig.status, STATUS_NO_SPACE);
	return count;
}

/* From here on node 0 writes to a volatile cache, which cut_power discards. */
static void start_caching(void)
{
	for (uint8_t w = 0; w < rig.workers; w++)
		sim_disk_keep(rig.node[0].disk[w]);
}

static void cut_power(void)
{
	for (uint8_t n = 0; n < 3; n++)
		stop(n);
	for (uint8_t w = 0; w < rig.workers; w++)
		sim_disk_put_back(rig.node[0].disk[w]);
}

static void await_view(uint8_t n, uint8_t members, uint8_t shadows)
{
	for (uint32_t i = 0;; i++) {
		const struct view *v = membership_installed(service(n));

		if (v->members == members && v->shadows == shadows)
			return;
		assert_true(i < 3000);
		turn(MS);
	}
}

static void lost_writes_are_restored_before_serving(void **state)
{
	(void)state;
	for (uint8_t workers = 1; workers <= WORKERS; workers++) {
		start_cluster(workers);
		put("changed", "old");
		start_caching();
		put("changed", "new");
		for (uint32_t i = 0; i < 150; i++)
			put(key("new", i), "v");
		cut_power();
		start_all(3);
		assert_null(stored(0, "new0"));
		for (uint16_t shard = 0; shard < SHARDS; shard++) {
			const struct replica *r =
				worker_replica(rig.node[0].worker[shard % workers], shard);

			while (!replica_status(r).linked) {
				assert_true(rig.now_ns < 3000 * MS);
				turn(TURN_NS);
			}
		}
		for (uint32_t i = 0; i < 150; i++)
			assert_non_null(stored(0, key("new", i)));
		assert_memory_equal(entry_value(stored(0, "changed")), "new", 3);
		assert_int_equal(rig.node[0].restarts, 0);
		end_rig();
	}
}

/* The power fails before, during and after the collection of the tombstone. */
static void lost_delete_does_not_resurrect_the_key(void **state)
{
	uint32_t merged = 0, rejoined = 0;

	(void)state;
	for (uint64_t delay_ns = 0; delay_ns <= COLLECT_NS; delay_ns += MS + delay_ns / 2) {
		start_cluster(1);
		put("gone", "old");
		start_caching();
		assert_int_equal(call(1, WIRE_DEL, "gone", ""), STATUS_OK);
		turn(delay_ns);
		cut_power();
		start_all(3);
		await(ALL);
		for (uint8_t n = 0; n < 3; n++)
			expect(n, "gone", NULL);
		merged += rig.node[0].restarts == 0;
		rejoined += rig.node[0].restarts != 0;
		end_rig();
	}
	assert_true(merged > 0 && rejoined > 0);
}

/* Node 0 restarts alone with node 2, which is out of date. Node 1 returns in time. */
static void late_standby_restores_lost_writes(void **state)
{
	(void)state;
	start_cluster(1);
	for (uint32_t i = 0; i < 150; i++)
		put(key("old", i), "v");
	stop(2);
	await(0x3);
	turn(COLLECT_NS);
	start_caching();
	put("last", "v");
	start(2, 0);
	cut_power();
	start(0, 0);
	start(2, 0);
	await_view(0, 0x1, 0x4);
	start(1, 0);
	await(ALL);
	for (uint8_t n = 0; n < 3; n++)
		assert_non_null(stored(n, "last"));
	end_rig();
}

/* Node 0 returns without the last write and pushes the older version while node 2 rejoins. */
static void stale_push_does_not_roll_back_a_shadow(void **state)
{
	(void)state;
	start_cluster(1);
	for (uint32_t i = 0; i < 150; i++)
		put(key("old", i), "v");
	put("last", "old");
	stop(2);
	await(0x3);
	start(2, 0);
	await_view(0, 0x3, 0x4);
	turn(COLLECT_NS / 4);
	start_caching();
	put("last", "new");
	cut_power();
	start(1, 0);
	start(2, 0);
	await_view(1, 0x2, 0x4);
	start(0, 0);
	for (uint64_t ns = 0; ns < COLLECT_NS; ns += TURN_NS) {
		turn(TURN_NS);
		assert_memory_equal(entry_value(stored(2, "last")), "new", 3);
	}
	await(ALL);
	expect(0, "last", "new");
	end_rig();
}

/* Node 2 starts to rejoin after it was excluded, and is still a shadow afterwards. */
static void return_as_shadow(void)
{
	start(2, 0);
	await_view(2, 0x3, 0x4);
	turn(COLLECT_NS / 4);
	assert_int_equal(membership_installed(service(2))->shadows, 0x4);
}

static void intact_disks_are_never_declared_stale(void **state)
{
	(void)state;
	start_cluster(2);
	for (uint64_t delay_ns = 0; delay_ns < 6 * MS; delay_ns += 3 * TURN_NS) {
		put("k", "v");
		assert_int_equal(call(1, WIRE_DEL, "k", ""), STATUS_OK);
		turn(delay_ns);
		for (uint8_t n = 0; n < 3; n++)
			stop(n);
		start_all(3);
		await(ALL);
	}
	turn(COLLECT_NS);
	for (uint8_t n = 0; n < 3; n++) {
		assert_int_equal(rig.node[n].restarts, 0);
		assert_null(stored(n, "k"));
	}
	end_rig();
}

/* Two nodes restart with full stores, and the third dies at various stages of their return. */
static void majority_serves_after_the_last_member_dies(void **state)
{
	(void)state;
	for (uint64_t delay_ns = 0; delay_ns <= 200 * MS; delay_ns += 8 * MS + delay_ns / 2) {
		uint32_t count;

		start_cluster(1);
		count = fill_store("k");
		stop(1);
		await(0x5);
		stop(2);
		start(1, 0);
		await_view(0, 0x1, 0x2);
		start(2, 0);
		turn(delay_ns);
		stop(0);
		await(0x6);
		for (uint32_t i = 0; i < count; i++)
			expect(1 + i % 2, key("k", i), "v");
		end_rig();
	}
}

static void node_that_missed_writes_does_not_resume(void **state)
{
	(void)state;
	start_cluster(1);
	stop(2);
	await(0x3);
	put("missed", "v");
	stop(1);
	start(2, 0);
	await(0x5);
	assert_int_equal(call(0, WIRE_PUT, "later", "v"), STATUS_OK);
	assert_int_equal(membership_standbys(membership_state(service(0))), 0);
	stop(0);
	start(1, 0);
	await(0x6);
	expect(2, "missed", "v");
	expect(1, "later", "v");
	end_rig();
}

/* The old and the new keys do not fit into the store together. */
static void full_node_keeps_live_keys_throughout_its_rejoin(void **state)
{
	uint32_t old_count, new_count;

	(void)state;
	start_cluster(1);
	old_count = fill_store("old");
	stop(2);
	await(0x3);
	for (uint32_t i = 1; i < old_count; i += 2)
		assert_int_equal(call(1, WIRE_DEL, key("old", i), ""), STATUS_OK);
	turn(COLLECT_NS);
	for (uint32_t i = 0; i < old_count; i += 4)
		put(key("old", i), "longer");
	new_count = fill_store("new");
	assert_true(old_count + new_count > rig.node[2].config.store.keys_max);
	start(2, 0);
	for (uint32_t ms = 0; !settled(ALL); ms++) {
		assert_true(ms < 5000);
		turn(MS);
		for (uint32_t i = 0; i < old_count; i += 2)
			assert_non_null(stored(2, key("old", i)));
	}
	for (uint32_t i = 0; i < old_count; i++)
		expect(2, key("old", i), i % 2 ? NULL : i % 4 ? "v" : "longer");
	for (uint32_t i = 0; i < new_count; i++)
		expect(2, key("new", i), "v");
	end_rig();
}

/* The members collect tombstones during a join, but the shadow cannot. */
static void tombstones_do_not_fail_a_join(void **state)
{
	uint32_t count;

	(void)state;
	start_cluster(1);
	stop(2);
	await(0x3);
	count = rig.node[2].config.store.keys_max * 3 / 4;
	for (uint32_t i = 0; i < count; i++)
		put(key("old", i), "v");
	rig.node[2].config.join_bytes_per_s = SLOW_JOIN / 2;
	return_as_shadow();
	for (uint32_t i = 0; i < count / 2; i++) {
		put(key("temporary", i), "v");
		assert_int_equal(call(1, WIRE_DEL, key("temporary", i), ""), STATUS_OK);
		turn(2 * MS);
	}
	assert_int_equal(membership_installed(service(2))->shadows, 0x4);
	stop(1); /* from now on, every view needs the vote of node 2 */
	for (uint32_t ms = 0; !settled(0x5); ms++, turn(MS))
		assert_true(ms < 10000);
	for (uint32_t i = 0; i < count; i++)
		expect(2, key("old", i), "v");
	end_rig();
}

/* The delete cannot commit in a read-only view, and its coordinator ignores replays of it. */
static void update_in_flight_does_not_block_reconciliation(void **state)
{
	(void)state;
	make_cluster(1, 3);
	start_all(3);
	await(ALL);
	put("k", "v");
	stop(0);
	stop(2);
	assert_int_equal(call(1, WIRE_DEL, "k", ""), NO_ANSWER);
	start(0, 0);
	await(0x3);
	assert_int_equal(stored(1, "k")->state, HERMES_WRITE);
	assert_false(entry_exists(stored(0, "k")));
	end_rig();
}

/* Node 0 has a larger store and still holds tombstones whose slots the others have reused. */
static void tombstones_do_not_overflow_a_full_peer(void **state)
{
	uint32_t count;

	(void)state;
	make_cluster(1, 2);
	withhold_quota();
	rig.node[0].config.store.keys_max *= 4;
	rig.node[0].config.sweep_ns = UINT64_MAX;
	start_all(3);
	await(ALL);
	count = fill_store("old");
	for (uint32_t i = 0; i < count; i++)
		assert_int_equal(call(1, WIRE_DEL, key("old", i), ""), STATUS_OK);
	turn(COLLECT_NS);
	assert_true(fill_store("new") > count / 2);
	assert_non_null(stored(0, "old0"));
	for (uint8_t n = 0; n < 3; n++)
		stop(n);
	start_all(3);
	await(ALL);
	for (uint8_t n = 0; n < 3; n++)
		assert_int_equal(rig.node[n].restarts, 0);
	expect(1, "old0", NULL);
	end_rig();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(lost_writes_are_restored_before_serving),
		cmocka_unit_test(lost_delete_does_not_resurrect_the_key),
		cmocka_unit_test(late_standby_restores_lost_writes),
		cmocka_unit_test(stale_push_does_not_roll_back_a_shadow),
		cmocka_unit_test(tombstones_do_not_fail_a_join),
		cmocka_unit_test(intact_disks_are_never_declared_stale),
		cmocka_unit_test(update_in_flight_does_not_block_reconciliation),
		cmocka_unit_test(tombstones_do_not_overflow_a_full_peer),
		cmocka_unit_test(majority_serves_after_the_last_member_dies),
		cmocka_unit_test(node_that_missed_writes_does_not_resume),
		cmocka_unit_test(full_node_keeps_live_keys_throughout_its_rejoin),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

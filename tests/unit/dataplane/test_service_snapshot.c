/* SPDX-License-Identifier: Apache-2.0 */
/* Raft engine: a node returns with obsolete data that leaves no space for the snapshot. */
#include "tests/unit/dataplane/service_rig.h"

#include "replication/replica.h"
#include "replication/replica_inspect.h"
#include "replication/replica_storage.h"

#define DONOR	    0
#define AWAY	    1
#define VALUE_BYTES 800u
#define FEATURES_AT 84u
#define UNCOMMITTED 2000u

static char value[VALUE_BYTES + 1];

static const char *key(const char *prefix, uint32_t i)
{
	static char text[KEY_BYTES_MAX];

	snprintf(text, sizeof(text), "%s%u", prefix, i);
	return text;
}

static const struct replica *shard(uint16_t index)
{
	return worker_replica(rig.node[AWAY].worker[0], index);
}

static bool holds(uint8_t n, const char *name)
{
	struct store *store = worker_store(rig.node[n].worker[0]);
	const uint8_t *bytes = (const uint8_t *)name;
	uint32_t length = (uint32_t)strlen(name);
	const struct entry *e = store_find(store, store_hash(store, bytes, length), bytes, length);

	return e && entry_exists(e);
}

static void start_nodes(uint32_t keys_max, uint32_t entries_max)
{
	memset(value, 'v', VALUE_BYTES);
	for (uint8_t n = 0; n < 3; n++) {
		struct worker_config *c = &rig.node[n].config;

		c->store.keys_max = keys_max;
		c->store.blob_bytes = 32u << 20;
		c->join_bytes_per_s = 20u << 20;
		c->ops_max = entries_max / 2;
		c->raft.election_ns = 40 * MS;
		c->raft.entries_max = entries_max;
		c->raft.bytes_max = entries_max / 2 * RAFT_ENTRY_BYTES_MAX;
	}
	start_all(3);
	turn(1000 * MS);
	assert_int_equal(call(AWAY, WIRE_PUT, key("kept", 0), "v"), STATUS_OK);
}

static void start_cluster(uint8_t witnesses, uint32_t keys_max, uint32_t entries_max)
{
	make_rig_of(ENGINE_RAFT, 3, witnesses, 1, false);
	start_nodes(keys_max, entries_max);
}

/* Two data nodes and a witness. DONOR has a larger log than AWAY. */
static void start_unequal_cluster(uint32_t factor, uint32_t entries_max)
{
	_Alignas(BLOCK_BYTES) uint8_t scratch[BLOCK_BYTES];
	struct blockdev **disk = &rig.node[DONOR].disk[0];
	struct superblock sb;

	make_rig_of(ENGINE_RAFT, 3, 0x4, 1, false);
	withhold_quota();
	assert_int_equal(superblock_read(*disk, scratch, &sb), 0);
	sim_disk_destroy(*disk);
	sb.device_bytes *= factor;
	*disk = sim_disk_create(sb.device_bytes, 1, NULL);
	assert_int_equal(superblock_format(*disk, scratch, &sb), 0);
	start_nodes(20000, entries_max);
}

/* Writes keys until the cluster is full, even after collecting tombstones. Returns their number. */
static uint32_t fill_up(const char *prefix)
{
	uint32_t count = 0, before;

	do {
		before = count;
		turn(100 * MS);
		while (call(DONOR, WIRE_PUT, key(prefix, count), value) == STATUS_OK)
			count++;
	} while (count != before);
	assert_int_equal(rig.status, STATUS_NO_SPACE);
	return count;
}

/* Either copy of the superblock keeps an older release from opening the log. */
static bool is_marked_pruning(void)
{
	const uint8_t *copies = sim_disk_image(rig.node[AWAY].disk[0]);

	return (load_u32(copies + FEATURES_AT) | load_u32(copies + BLOCK_BYTES + FEATURES_AT)) &
	       FEATURE_PRUNING;
}

/* The third node is down, so nothing commits until AWAY has caught up. */
static void fill_and_return(bool prunes)
{
	uint32_t count = fill_up("new");

	stop(2);
	start(AWAY, 0);
	if (prunes) {
		for (uint32_t ms = 0; replica_counters(shard(0))->join_voided == 0; ms++, turn(MS))
			assert_true(ms < 5000);
		turn(MS);
		stop(AWAY);
		assert_true(is_marked_pruning());
		start(AWAY, 0);
	}
	for (uint32_t ms = 0; !replica_status(shard(0)).joined || !replica_status(shard(1)).joined;
	     ms++) {
		assert_true(ms < 5000);
		assert_true(!prunes || holds(AWAY, key("kept", 0)));
		turn(MS);
	}
	assert_true(holds(AWAY, key("kept", 0)));
	assert_int_not_equal(replica_counters(shard(0))->joins, 0);
	for (uint32_t i = 0; i < count; i++) {
		assert_true(holds(AWAY, key("new", i)));
		assert_false(holds(AWAY, key("old", i)));
	}
	turn(20 * MS);
	stop(AWAY);
	assert_false(is_marked_pruning());
	end_rig();
}

/* With a witness, the returning node has the only other copy of the kept key. */
static void replace_all_keys(uint32_t keys_max)
{
	uint32_t count;

	start_cluster(0x4, keys_max, 256);
	count = fill_up("old");
	stop(AWAY);
	turn(1000 * MS);
	for (uint32_t i = 0; i < count; i++)
		assert_int_equal(call(DONOR, WIRE_DEL, key("old", i), ""), STATUS_OK);
	fill_and_return(true);
}

static void store_is_full_of_deleted_keys(void **state)
{
	(void)state;
	replace_all_keys(512);
}

static void log_is_full_of_deleted_keys(void **state)
{
	(void)state;
	replace_all_keys(20000);
}

static void log_holds_many_uncommitted_entries(void **state)
{
	char prefix[500] = { 0 };

	(void)state;
	memset(prefix, 'k', sizeof(prefix) - 1);
	start_cluster(0, 20000, 4096);
	stop(DONOR); /* AWAY now leads both shards */
	turn(1000 * MS);
	stop(2);
	for (uint32_t i = 0; i < UNCOMMITTED; i++) {
		ask(AWAY, WIRE_PUT, key(prefix, i), value);
		if (i % 4 == 0)
			turn(TURN_NS);
	}
	turn(20 * MS);
	assert_in_range(replica_status(shard(0)).unapplied + replica_status(shard(1)).unapplied,
			100, UNCOMMITTED);
	stop(AWAY);
	start(DONOR, 0);
	start(2, 0);
	turn(1000 * MS);
	fill_and_return(false);
}

/*
 * After a crash, the entries since the last effects record are unapplied. They should fit in the
 * half segment that a snapshot can use beyond a full log.
 */
static void crash_leaves_few_entries_unapplied(void **state)
{
	(void)state;
	start_cluster(0x4, 512, 4096);
	for (uint32_t i = 1; i <= 350; i++) {
		ask(DONOR, WIRE_PUT, key("kept", i % 50), value);
		if (i % 50 == 0)
			turn(2 * MS);
	}
	assert_int_equal(rig.status, STATUS_OK);
	stop(AWAY);
	start(AWAY, 0);
	assert_true(replica_log(shard(0)).open_bytes + replica_log(shard(1)).open_bytes <=
		    rig.node[AWAY].sb[0].segment_bytes / 4);
	end_rig();
}

static bool has_joined(void)
{
	return replica_status(shard(0)).joined && replica_status(shard(1)).joined;
}

/* AWAY responds to heartbeats but acknowledges nothing, so the deletes need the witness. */
static void witness_replaces_a_follower_with_a_full_log(void **state)
{
	const uint32_t count = 7000, kept = 2000;

	(void)state;
	start_unequal_cluster(2, 256);
	for (uint32_t i = count - 50; i < count; i++)
		assert_int_equal(call(DONOR, WIRE_PUT, key("new", i), "short"), STATUS_OK);
	stop(AWAY);
	turn(1000 * MS);
	for (uint32_t i = 0; i < count; i++)
		assert_int_equal(call(DONOR, WIRE_PUT, key("new", i), value), STATUS_OK);
	start(AWAY, 0);
	turn(1500 * MS);
	assert_true(replica_limits((struct replica *)shard(0))->log_exhausted);
	assert_false(has_joined());
	/* The unapplied entries have given way to the snapshot, whose keys for them came first. */
	assert_int_equal(replica_log(shard(0)).open_bytes + replica_log(shard(1)).open_bytes, 0);
	for (uint32_t i = count - 50; i < count; i++)
		assert_true(holds(AWAY, key("new", i)));
	for (uint32_t i = kept; i < count; i++) {
		call(DONOR, WIRE_DEL, key("new", i), "");
		for (uint32_t ms = 0; rig.status != STATUS_OK; ms++, turn(MS))
			assert_true(ms < 5000);
	}
	for (uint32_t ms = 0; !has_joined(); ms++, turn(MS))
		assert_true(ms < 10000);
	assert_true(holds(AWAY, key("kept", 0)));
	for (uint32_t i = 0; i < count; i++)
		assert_int_equal(holds(AWAY, key("new", i)), i < kept);
	end_rig();
}

/* Any uncommitted entry of the leader may end up unapplied in the smaller log. */
static void backlog_fits_the_smallest_log(void **state)
{
	uint64_t bytes = 0;

	(void)state;
	start_unequal_cluster(8, 4096);
	stop(AWAY);
	turn(1000 * MS);
	stop(2);
	for (uint32_t i = 0; i < UNCOMMITTED; i++) {
		ask(DONOR, WIRE_PUT, key("new", i), value);
		if (i % 4 == 0)
			turn(TURN_NS);
	}
	for (uint16_t i = 0; i < 2; i++)
		bytes += replica_log(worker_replica(rig.node[DONOR].worker[0], i)).open_bytes;
	assert_in_range(bytes, 32 * VALUE_BYTES, DISK_BYTES / 32);
	end_rig();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(store_is_full_of_deleted_keys),
		cmocka_unit_test(log_is_full_of_deleted_keys),
		cmocka_unit_test(witness_replaces_a_follower_with_a_full_log),
		cmocka_unit_test(backlog_fits_the_smallest_log),
		cmocka_unit_test(crash_leaves_few_entries_unapplied),
		cmocka_unit_test(log_holds_many_uncommitted_entries),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

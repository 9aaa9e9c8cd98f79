/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_service_survivors.c [SEEDS [FROM]]: three of five nodes lose their disks. Of the two that
 * are left each has missed something: engine raft: now one worker stood still, now another; engine
 * hermes: one node was away. Unsafe recovery of each is interrupted at some write, and finished.
 * Then both go on, started in any order, and lack nothing that one of them had. Or
 * one goes on alone.
 */
#include "tests/unit/dataplane/service_rig.h"

#include "mgmt/cairnutil/salvage/survivor.h"
#include "replication/raft_shard/raft_shard_priv.h"

#define KEYS	 12u
#define SETTLE	 (30 * MS)
#define LOST_MAX 8u /* interrupted at that write, at most */

static _Alignas(BLOCK_BYTES) uint8_t scratch[BLOCK_BYTES];
static uint32_t seeds = 12, from = 1;
static uint64_t random_state;
static struct survivor survivor;

/* What a node surely has on its disks, by key. */
static struct op_ts has[NODES][KEYS];

static uint32_t rnd(uint32_t below)
{
	random_state = random_state * 6364136223846793005ull + 1442695040888963407ull;
	return (uint32_t)(random_state >> 33) % below;
}

static uint32_t name(uint32_t k, char key[16])
{
	return (uint32_t)snprintf(key, 16, "key%u", k);
}

static struct op_ts version_at(uint8_t n, uint32_t k)
{
	char key[16];
	uint32_t bytes = name(k, key);
	uint16_t shard = slot_shard_of_key((const uint8_t *)key, bytes, SHARDS);
	const struct store *store = worker_store(rig.node[n].worker[shard % rig.workers]);
	uint64_t hash = store_hash(store, (const uint8_t *)key, bytes);
	const struct entry *e = store_find(store, hash, (const uint8_t *)key, bytes);

	return e ? entry_ts(e) : (struct op_ts) { 0 };
}

/* note: all that was applied some time ago is durable; a worker that stands still has no more. */
static void note(uint8_t n)
{
	for (uint32_t k = 0; k < KEYS && rig.node[n].worker[0]; k++) {
		char key[16];
		uint32_t bytes = name(k, key);
		uint16_t shard = slot_shard_of_key((const uint8_t *)key, bytes, SHARDS);

		if (!rig.node[n].frozen[shard % rig.workers])
			has[n][k] = version_at(n, k);
	}
}

static void write_some(uint8_t at)
{
	char key[16], value[16];

	for (uint32_t i = 0; i < 6; i++) {
		(void)name(rnd(KEYS), key);
		snprintf(value, sizeof(value), "%u", rnd(1000000));
		(void)call(at, WIRE_PUT, key, value);
	}
}

/* miss: the two that will be left miss something, and not the same. */
static void miss(const uint8_t left[2], uint8_t other)
{
	if (rig.engine == ENGINE_HERMES) {
		turn(SETTLE);
		note(left[1]);
		stop(left[1]);
		await((uint8_t)(0x1f & ~(1u << left[1])));
		write_some(other);
	}
	for (uint32_t round = 0; round < 4 && rig.engine == ENGINE_RAFT; round++) {
		uint8_t n = left[rnd(2)], w = (uint8_t)rnd(rig.workers);

		turn(SETTLE);
		note(left[0]);
		note(left[1]);
		rig.node[n].frozen[w] = true;
		write_some(other);
		if (rnd(2) == 0)
			rig.node[n].frozen[w] = false;
	}
	turn(SETTLE);
	note(left[0]);
	note(left[1]);
}

static void look(uint8_t n, void *mem[WORKERS])
{
	survivor = (struct survivor) { 0 };
	for (uint16_t w = 0; w < rig.workers; w++)
		assert_int_equal(survivor_read(&survivor, w, rig.node[n].disk[w], mem[w]), 0);
}

/* recover: by the plan, or, without, alone. Returns the new cluster's id. */
static uint64_t recover(uint8_t n, const struct plan *plan)
{
	void *mem[WORKERS];
	bool first = true;

	for (uint16_t w = 0; w < rig.workers; w++)
		mem[w] = aligned_alloc(BLOCK_BYTES, survivor_log_bytes());
	for (look(n, mem); !survivor_is_done(&survivor); look(n, mem)) {
		if (plan)
			assert_int_equal(survivor_adopt_plan(&survivor, plan), 0);
		assert_true(survivor_fits(&survivor));
		if (first)
			sim_disk_fail_write(rig.node[n].disk[rnd(rig.workers)], 1 + rnd(LOST_MAX),
					    -5);
		first = false;
		(void)survivor_recover(&survivor);
		for (uint16_t w = 0; w < rig.workers; w++)
			sim_disk_crash(rig.node[n].disk[w]);
	}
	assert_true(!plan || survivor.stream[0].sb.cluster == plan->cluster);
	for (uint16_t w = 0; w < rig.workers; w++)
		free(mem[w]);
	return survivor.stream[0].sb.cluster;
}

static void report_on(uint8_t n, struct report *ret_report)
{
	void *mem[WORKERS];

	for (uint16_t w = 0; w < rig.workers; w++)
		mem[w] = aligned_alloc(BLOCK_BYTES, survivor_log_bytes());
	look(n, mem);
	survivor_report(&survivor, ret_report);
	for (uint16_t w = 0; w < rig.workers; w++)
		free(mem[w]);
}

/* shape: superblocks as cairnutil format makes them. */
static void shape(void)
{
	struct superblock sb;

	for (uint8_t n = 0; n < rig.count; n++)
		for (uint16_t w = 0; w < rig.workers; w++) {
			struct blockdev *disk = rig.node[n].disk[w];

			assert_int_equal(superblock_read(disk, scratch, &sb), 0);
			sb.fingerprint = superblock_shape(&sb);
			assert_int_equal(superblock_advance(disk, scratch, &sb, 0), 0);
		}
}

/* await_get: a shard may still wait for its leader. */
static void await_get(uint8_t n, const char *key)
{
	uint64_t end_ns = rig.now_ns + 3000 * MS;

	while (call(n, WIRE_GET, key, "") != STATUS_OK)
		assert_true(rig.now_ns < end_ns);
}

static uint64_t eviction_index(uint8_t n, uint16_t shard)
{
	return raft_shard_of(worker_replica(rig.node[n].worker[shard % rig.workers], shard))
		->dropped;
}

static void check(const uint8_t left[2], uint32_t count)
{
	char key[16], value[64];

	turn(100 * MS);
	for (uint32_t k = 0; k < KEYS; k++) {
		struct op_ts now = version_at(left[0], k);

		(void)name(k, key);
		for (uint32_t i = 0; i < count; i++)
			if (op_ts_compare(now, has[left[i]][k]) < 0)
				fail_msg("%s: node %u had version %lu, now it is %lu", key, left[i],
					 (unsigned long)has[left[i]][k].version,
					 (unsigned long)now.version);
		assert_int_equal(op_ts_compare(now, version_at(left[count - 1], k)), 0);
		await_get(left[0], key);
		memcpy(value, rig.value, sizeof(value));
		await_get(left[count - 1], key);
		assert_string_equal(rig.value, value);
	}
	/* Recovery evicts all sessions. The replicas must agree on which retries to refuse. */
	for (uint16_t shard = 0; shard < SHARDS && rig.engine == ENGINE_RAFT; shard++) {
		assert_int_not_equal(eviction_index(left[0], shard), 0);
		assert_int_equal(eviction_index(left[0], shard),
				 eviction_index(left[count - 1], shard));
	}
	fill(left[0], "after");
	expect_all(left[count - 1], "after");
}

/*
 * ask_early: of who has yet to copy what the other one has. The story: it executed updates that the
 * other one refused as perhaps done before (simulator, seed 178).
 */
static void ask_early(uint8_t n)
{
	uint64_t end_ns = rig.now_ns + 3000 * MS;
	char key[16];

	for (uint32_t k = 0; k < KEYS; k++) {
		(void)name(k, key);
		while (call(n, WIRE_PUT, key, "early") != STATUS_OK) {
			rig.session[n][0] = rig.session[n][1] = 0;
			assert_true(rig.now_ns < end_ns);
		}
	}
}

static void disaster(uint8_t engine, uint64_t seed)
{
	struct report reports[2];
	struct plan plan;
	uint8_t left[2], other;
	uint32_t at;

	random_state = seed * 77 + engine;
	memset(has, 0, sizeof(has));
	make_rig_of(engine, 5, 0, 2, false);
	shape();
	left[0] = (uint8_t)rnd(5);
	left[1] = (uint8_t)((left[0] + 1 + rnd(4)) % 5);
	for (other = 0; other == left[0] || other == left[1];)
		other++;
	start_all(5);
	await(0x1f);
	turn(60 * MS);
	fill(other, "first");
	miss(left, other);
	for (uint8_t n = 0; n < 5; n++) {
		memset(rig.node[n].frozen, 0, sizeof(rig.node[n].frozen));
		if (rig.node[n].worker[0])
			stop(n);
	}
	if (rnd(4) == 0) { /* the other one is lost, too */
		rig.cluster = recover(left[0], NULL);
		start(left[0], 0);
		await((uint8_t)(1u << left[0]));
		check(left, 1);
		end_rig();
		return;
	}
	for (uint32_t i = 0; i < 2; i++)
		report_on(left[i], &reports[i]);
	assert_int_equal(plan_make(reports, 2, &plan, &at), PLAN_MADE);
	rig.cluster = recover(left[0], &plan);
	(void)recover(left[1], &plan);
	at = rnd(2);
	start(left[at], 0);
	turn(rnd(200) * MS);
	start(left[1 - at], 0);
	if (rnd(2) == 0)
		ask_early(left[rnd(2)]);
	await((uint8_t)(1u << left[0] | 1u << left[1]));
	check(left, 2);
	end_rig();
}

static void raft(void **state)
{
	(void)state;
	for (uint32_t seed = from; seed < from + seeds; seed++)
		disaster(ENGINE_RAFT, seed);
}

static void hermes(void **state)
{
	(void)state;
	for (uint32_t seed = from; seed < from + seeds; seed++)
		disaster(ENGINE_HERMES, seed);
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(raft),
		cmocka_unit_test(hermes),
	};

	seeds = argc > 1 ? (uint32_t)strtoul(argv[1], NULL, 10) : seeds;
	from = argc > 2 ? (uint32_t)strtoul(argv[2], NULL, 10) : from;
	return cmocka_run_group_tests(tests, NULL, NULL);
}

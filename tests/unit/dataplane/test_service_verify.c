/* SPDX-License-Identifier: Apache-2.0 */
/* Background verification of a shard whose passes take longer than the time between faults. */
#include "tests/unit/dataplane/service_rig.h"

#include "dataplane/worker_priv.h"
#include "replication/core/transfer/narrow.h"
#include "replication/replica.h"

#define ALL	   0x7u
#define KEYS	   (10 * VERIFY_BATCH_MAX)
#define STEP_NS	   (5 * MS) /* a pass takes about 200 ms */
#define TIMEOUT_NS (60 * MS)
#define DRIVER	   0u /* the only node that starts passes */
#define VICTIM	   1u

static struct verify_slot slots[3];

static struct verify *driver(void)
{
	return &rig.node[DRIVER].worker[0]->verify;
}

static uint8_t suspects(void)
{
	return driver()->shard[0].result.suspects;
}

/* Stores a key of shard 0 in the node's memory only. */
static void insert(uint8_t node, uint32_t number, uint8_t value)
{
	struct store *store = worker_store(rig.node[node].worker[0]);
	uint8_t key[5] = { 0 };
	struct entry *e;

	store_u32(key, number);
	while (slot_shard_of_key(key, sizeof(key), SHARDS) != 0)
		key[4]++;
	e = store_insert(store, store_hash(store, key, sizeof(key)), key, sizeof(key), 1);
	assert_non_null(e);
	entry_set_value(e, &value, 1, 0);
	e->version = 1;
	e->writer = writer_make(0, 1);
	store_seal(store, e);
}

/* Starts three nodes with equal keys, except that the victim has another value for `differing`. */
static void start_cluster(uint32_t differing)
{
	make_rig(3, 0, 1, false);
	memset(slots, 0, sizeof(slots));
	for (uint8_t n = 0; n < 3; n++) {
		rig.node[n].config.store.keys_max = 2 * KEYS;
		rig.node[n].config.verify =
			(struct verify_config) { &slots[n], 0, STEP_NS, TIMEOUT_NS };
	}
	start_all(3);
	await(ALL);
	for (uint32_t i = 0; i < KEYS; i++)
		for (uint8_t n = 0; n < 3; n++)
			insert(n, i, n == VICTIM && i == differing);
	driver()->base->config.verify.interval_ns = MS;
}

/* Lets the driver work on shard 0 for half the length of a pass at most, and then interrupts it. */
static void run_and_interrupt(void)
{
	const struct verify_pass *p = &driver()->pass;

	for (uint32_t ms = 0; p->phase == VERIFY_IDLE || p->shard != 0; ms++) {
		assert_true(ms < 1000);
		turn(MS);
	}
	turn(10 * STEP_NS);
	rig.loses = WIRE_VERIFY;
	turn(2 * STEP_NS + 2 * TIMEOUT_NS);
	rig.loses = 0;
}

static void interrupted_passes_reach_the_last_key(void **state)
{
	(void)state;
	start_cluster(KEYS - 1);
	run_and_interrupt();
	assert_int_equal(suspects(), 0);
	for (uint32_t i = 0; i < 8; i++)
		run_and_interrupt();
	assert_int_equal(suspects(), 1u << VICTIM);
	end_rig();
}

static void interrupted_passes_reach_a_key_that_the_driver_lacks(void **state)
{
	(void)state;
	start_cluster(KEYS);
	insert(1, KEYS, 0);
	insert(2, KEYS, 0);
	for (uint32_t i = 0; i < 8; i++)
		run_and_interrupt();
	assert_int_equal(suspects(), 1u << DRIVER);
	end_rig();
}

static void a_resumed_pass_does_not_clear_the_alarm(void **state)
{
	uint64_t verified_ns;

	(void)state;
	start_cluster(0);
	verified_ns = driver()->shard[0].verified_ns;
	run_and_interrupt();
	for (uint32_t ms = 0; driver()->shard[0].verified_ns == verified_ns; ms++) {
		assert_true(ms < 2000);
		turn(MS);
		assert_int_equal(suspects(), 1u << VICTIM);
	}
	end_rig();
}

/* The simulator shortens these pauses. One pass may have read the key before its repair. */
static void the_alarm_clears_on_a_narrow_link(void **state)
{
	const uint64_t batches = KEYS / VERIFY_BATCH_MAX, pause_ns = VERIFY_NARROW_STEPS * STEP_NS;
	uint64_t repaired_ns;

	(void)state;
	start_cluster(KEYS);
	insert(VICTIM, KEYS, 0);
	turn(1000 * MS);
	assert_int_equal(suspects(), 1u << VICTIM);
	insert(0, KEYS, 0);
	insert(2, KEYS, 0);
	for (repaired_ns = rig.now_ns; suspects() != 0; turn(MS)) {
		assert_true(rig.now_ns - repaired_ns < 2 * 3 * (batches + 2) * pause_ns);
		replica_limits(driver()->base->replica[0])->worst_path.window = NARROW_WINDOW_MAX;
	}
	assert_true(rig.now_ns - repaired_ns >= batches * pause_ns);
	end_rig();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(interrupted_passes_reach_the_last_key),
		cmocka_unit_test(interrupted_passes_reach_a_key_that_the_driver_lacks),
		cmocka_unit_test(a_resumed_pass_does_not_clear_the_alarm),
		cmocka_unit_test(the_alarm_clears_on_a_narrow_link),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

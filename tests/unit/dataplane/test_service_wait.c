/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_service_wait.c: one worker's log takes no new records. Once that silenced all workers whose
 * frames came in at its queue, and the node was left out.
 */
#include "tests/unit/dataplane/service_rig.h"

#define PUTS 120u /* more than the log's batches hold while two of them are being written */

/* key_of: the i-th key of that shard. */
static const char *key_of(uint16_t shard, uint32_t i)
{
	static char key[16];

	for (uint32_t k = 0, found = 0; found <= i; k++) {
		int bytes = snprintf(key, sizeof(key), "k%u", k);

		found += slot_shard_of_key((const uint8_t *)key, (uint32_t)bytes, SHARDS) == shard;
	}
	return key;
}

/* stand_still: the disk of worker 0 is busy for some 100 ms, and its log gets all it can hold. */
static void stand_still(uint8_t n)
{
	static char value[VALUE_BYTES_MAX + 1];

	memset(value, 'x', VALUE_BYTES_MAX);
	sim_disk_slow(rig.node[n].disk[0], 5000, rig.now_ns + 4 * TURN_NS);
	for (uint32_t i = 0; i < PUTS; i++) {
		ask(n, WIRE_PUT, key_of(0, i), value);
		if (i < 3)
			turn(TURN_NS);
	}
	turn(4 * TURN_NS);
}

static void others_go_on(uint8_t engine)
{
	uint32_t epoch;
	uint8_t n;

	make_rig_of(engine, 3, 0, 2, false);
	rig.shared = true;
	for (n = 0; n < 3; n++) {
		rig.node[n].config.store.keys_max = 2048;
		rig.node[n].config.ops_max = 256;
		rig.node[n].config.session_window = 256;
	}
	start_all(3);
	await(0x7);
	turn(60 * MS);
	for (n = 0; n < 3; n++)
		fill(n, "before");
	n = (uint8_t)((leader() + 1) % 3);
	epoch = membership_installed(service(n))->epoch;
	stand_still(n);
	for (uint64_t end = rig.now_ns + 60 * MS; rig.now_ns < end;) {
		assert_int_equal(call(n, WIRE_PUT, key_of(1, 0), "meanwhile"), STATUS_OK);
		assert_int_equal(call(n, WIRE_GET, key_of(1, 0), ""), STATUS_OK);
		assert_string_equal(rig.value, "meanwhile");
	}
	assert_int_not_equal(sim_disk_next_ns(rig.node[n].disk[0]), UINT64_MAX); /* still */
	turn(500 * MS);
	assert_int_equal(membership_installed(service(n))->epoch, epoch);
	assert_int_equal(rig.node[n].restarts, 0);
	for (uint32_t i = 0; i < PUTS; i++)
		assert_int_equal(call(n, WIRE_GET, key_of(0, i), ""), STATUS_OK);
	end_rig();
}

static void one_worker_silences_nobody(void **state)
{
	(void)state;
	others_go_on(ENGINE_HERMES);
	others_go_on(ENGINE_RAFT);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(one_worker_silences_nobody),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Two clusters with one id and the same numbers, at the same addresses: two of three disks were
 * lost, their machines formatted as on the first day, and they founded a cluster. Then one of the
 * lost disks turns up. The story: with engine raft its shards followed the leader that the new
 * disks had elected, and the old cluster, with its majority back, stood still (simulator, seed
 * 165).
 */
#include "dataplane/worker_priv.h"
#include "tests/unit/dataplane/service_rig.h"

static void put_in(uint8_t n, struct blockdev *const disk[WORKERS])
{
	for (uint8_t w = 0; w < rig.workers; w++) {
		sim_disk_destroy(rig.node[n].disk[w]);
		rig.node[n].disk[w] = disk[w];
	}
}

static void format(uint8_t n)
{
	rig.node[n].disks++;
	make_node(n, 0);
}

/* await_all: all keys are read at that node, once it serves, and have this value. */
static void await_all(uint8_t n, const char *value)
{
	uint64_t end_ns = rig.now_ns + 3000 * MS;
	char key[16];

	for (uint32_t i = 0; i < 12; i++) {
		snprintf(key, sizeof(key), "key%u", i);
		while (call(n, WIRE_GET, key, "") != STATUS_OK) {
			rig.session[n][0] = rig.session[n][1] = 0;
			assert_true(rig.now_ns < end_ns);
		}
		assert_string_equal(rig.value, value);
	}
}

/* Whether a foreign message does harm depends on the elections, so check the filter itself too. */
static void expect_shards_accept(uint8_t n, uint8_t peer, bool accepted)
{
	uint32_t disk_id = worker_disk_id(&rig.node[peer].sb[0]);

	for (uint8_t w = 0; w < rig.workers; w++)
		assert_int_equal(view_service_owns(&rig.node[n].worker[w]->service, peer, disk_id),
				 accepted);
}

static void old_disks_go_on(uint8_t engine)
{
	struct blockdev *found[WORKERS];

	make_rig_of(engine, 3, 0, 2, false);
	start_all(3);
	await(0x7);
	turn(100 * MS); /* shards have leaders */
	fill(0, "old");
	for (uint8_t n = 0; n < 3; n++)
		stop(n);
	memcpy(found, rig.node[1].disk, sizeof(found));
	for (uint8_t w = 0; w < rig.workers; w++)
		sim_disk_destroy(rig.node[0].disk[w]);
	format(0);
	format(1);
	start(0, 0);
	start(1, 0);
	turn(200 * MS);
	control_command(
		&rig.node[0].control,
		&(struct membership_command) { .verb = VERB_RESUME, .flags = COMMAND_FORCE });
	await(0x3);
	turn(100 * MS);
	fill(0, "new");
	stop(1);
	put_in(1, found);
	start(2, 0);
	start(1, 0);
	await_all(2, "old");
	await_all(1, "old");
	expect_shards_accept(1, 0, false);
	expect_shards_accept(2, 0, false);
	expect_shards_accept(1, 2, true);
	fill(1, "later");
	await_all(2, "later");
	end_rig();
}

static void raft(void **state)
{
	(void)state;
	old_disks_go_on(ENGINE_RAFT);
}

static void hermes(void **state)
{
	(void)state;
	old_disks_go_on(ENGINE_HERMES);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(raft),
		cmocka_unit_test(hermes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_service_versions.c: a cluster that was made to take a backup: the versions of all keys begin
 * above those of the backup, at every node, for ever.
 */
#include "tests/unit/dataplane/service_rig.h"

#include "replication/replica_inspect.h"

#define ABOVE (1ull << 41)
#define OTHER 5000u

/* expect_above: every key that the node holds has a version above that. */
static void expect_above(uint8_t n, uint64_t above)
{
	uint32_t keys = 0;

	for (uint8_t w = 0; w < rig.workers; w++) {
		struct store *store = worker_store(rig.node[n].worker[w]);

		for (uint32_t i = 0; i < store_usage(store).keys_end; i++) {
			const struct entry *e = store_entry(store, i);

			keys += e != NULL;
			assert_true(!e || (e->version > above && e->version < above + 1000));
		}
	}
	assert_int_equal(keys, 12);
}

static void write_at_all(uint8_t nodes, uint64_t above)
{
	for (uint8_t n = 0; n < nodes; n++)
		fill(n, "value");
	turn(20 * MS);
	for (uint8_t n = 0; n < nodes; n++) {
		expect_all(n, "value");
		expect_above(n, above);
	}
}

static void lives_on(uint8_t engine)
{
	struct membership_command add = {
		.verb = VERB_ADD, .node = 3, .want = WANT_DATA, .ip = 0x0a000003, .name = "new"
	};

	make_rig_of(engine, 3, 0, 2, true);
	rig.first.versions_above = ABOVE;
	start_all(3);
	await(0x7);
	turn(60 * MS);
	write_at_all(3, ABOVE);
	stop(1);
	turn(60 * MS);
	start(1, 0);
	await(0x7);
	start(3, 0);
	turn(50 * MS);
	(void)control_command(&rig.node[1].control, &add);
	await(0xf);
	turn(60 * MS);
	write_at_all(4, ABOVE);
	for (uint8_t n = 0; n < 4; n++)
		stop(n);
	for (uint8_t n = 0; n < 4; n++)
		start(n, 0);
	await(0xf);
	turn(60 * MS);
	write_at_all(4, ABOVE);
	end_rig();
}

static void versions_begin_above(void **state)
{
	(void)state;
	lives_on(ENGINE_HERMES);
	lives_on(ENGINE_RAFT);
}

/* One founder was formatted for another backup: all go by what is agreed on. */
static void founders_agree(uint8_t engine)
{
	struct membership_state other;
	uint64_t above;

	make_rig_of(engine, 3, 0, 1, false);
	rig.first.versions_above = ABOVE;
	other = rig.first;
	other.versions_above = OTHER;
	rig.node[2].config.first = &other;
	start_all(3);
	await(0x7);
	turn(60 * MS);
	above = replica_view(worker_replica(rig.node[0].worker[0], 0))->versions_above;
	assert_true(above == ABOVE || above == OTHER);
	write_at_all(3, above);
	end_rig();
}

static void one_number_for_all(void **state)
{
	(void)state;
	founders_agree(ENGINE_HERMES);
	founders_agree(ENGINE_RAFT);
}

/* Until the backup is restored only who restores it is served; also after a start of all nodes. */
static void kept_closed(uint8_t engine)
{
	struct membership_command open = { .verb = VERB_OPEN };

	make_rig_of(engine, 3, 0, 2, false);
	rig.first.versions_above = ABOVE;
	rig.first.closed = true;
	start_all(3);
	await(0x7);
	turn(60 * MS);
	for (uint8_t n = 0; n < 3; n++)
		assert_int_equal(call(n, WIRE_GET, "key", ""), STATUS_NO_SESSION);
	rig.restores = true;
	memset(rig.session, 0, sizeof(rig.session));
	write_at_all(3, ABOVE);
	rig.restores = false;
	for (uint8_t n = 0; n < 3; n++)
		stop(n);
	for (uint8_t n = 0; n < 3; n++)
		start(n, 0);
	await(0x7);
	turn(60 * MS);
	assert_int_equal(call(1, WIRE_GET, "key", ""), STATUS_NO_SESSION);
	(void)control_command(&rig.node[1].control, &open);
	turn(60 * MS);
	memset(rig.session, 0, sizeof(rig.session));
	write_at_all(3, ABOVE);
	end_rig();
}

static void closed_until_restored(void **state)
{
	(void)state;
	kept_closed(ENGINE_HERMES);
	kept_closed(ENGINE_RAFT);
}

/* A restore derives the versions from the date, so they are too large for header compression. */
static void the_largest_update_fits_a_small_mtu(void **state)
{
	char key[KEY_BYTES_MAX + 1] = "", value[VALUE_BYTES_MAX + 1] = "";

	(void)state;
	memset(key, 'k', KEY_BYTES_MAX);
	memset(value, 'v', VALUE_BYTES_MAX);
	for (uint8_t engine = ENGINE_HERMES; engine <= ENGINE_RAFT; engine++) {
		make_rig_of(engine, 3, 0, 1, false);
		rig.first.versions_above = 1ull << 50;
		for (uint8_t n = 0; n < 3; n++)
			rig.node[n].net[0].link.mtu = 1460;
		start_all(3);
		await(0x7);
		turn(60 * MS);
		for (uint8_t n = 0; n < 3; n++)
			assert_int_equal(call(n, WIRE_PUT, key, value), STATUS_OK);
		end_rig();
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(versions_begin_above),
		cmocka_unit_test(one_number_for_all),
		cmocka_unit_test(closed_until_restored),
		cmocka_unit_test(the_largest_update_fits_a_small_mtu),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* The cluster version, the mark that it leaves on the logs, and the refusal of outdated nodes. */
#include "replication/membership/version.h"
#include "tests/unit/dataplane/service_rig.h"

static bool sends_old_hellos; /* node 2 does */

static void restart_as(uint8_t n, uint8_t release)
{
	stop(n);
	rig.node[n].config.membership.release = release;
	start(n, 0);
}

static uint8_t version(uint8_t n)
{
	return membership_version(membership_state(service(n)));
}

static uint32_t marked_logs(uint8_t n, uint32_t feature)
{
	uint32_t count = 0;

	for (uint8_t w = 0; w < rig.workers; w++) {
		const uint8_t *image = sim_disk_image(rig.node[n].disk[w]);
		struct superblock sb[SUPERBLOCK_COPIES];

		for (uint32_t i = 0; i < SUPERBLOCK_COPIES; i++)
			assert_true(superblock_decode(image + i * BLOCK_BYTES, &sb[i]));
		count += ((sb[0].features | sb[1].features) & feature) != 0;
	}
	return count;
}

static struct control_peer seen_by(uint8_t n, uint8_t peer)
{
	struct control_status status;

	assert_true(control_status(&rig.node[n].control, &status));
	return status.peer[peer];
}

static void upgrade_from(uint8_t release, uint32_t unknown)
{
	make_rig(3, 0, 2, false);
	for (uint8_t n = 0; n < 3; n++)
		rig.node[n].config.membership.release = release;
	start_all(3);
	await(0x7);
	fill(0, "x");
	for (uint8_t n = 0; n < 2; n++) {
		restart_as(n, RELEASE_CURRENT);
		await(0x7);
	}
	stop(0);
	await(0x6);
	restart_as(2, RELEASE_CURRENT);
	turn(1000 * MS);
	assert_int_equal(version(1), release); /* node 0 may have been downgraded since */
	assert_int_equal(marked_logs(1, unknown) + marked_logs(2, unknown), 0);
	assert_int_equal(seen_by(1, 2).version_logged, release);
	start(0, 0);
	await(0x7);
	turn(100 * MS);
	for (uint8_t n = 0; n < 3; n++) {
		assert_int_equal(version(n), RELEASE_CURRENT);
		assert_int_equal(membership_installed(service(n))->version, RELEASE_CURRENT);
		assert_int_equal(seen_by(1, n).version_logged, RELEASE_CURRENT);
		assert_int_equal(marked_logs(n, unknown), rig.workers);
		expect_all(n, "x");
	}
	end_rig();
}

static void version_waits_for_every_node(void **state)
{
	(void)state;
	upgrade_from(RELEASE_0_3_0, FEATURE_RAISED);
	upgrade_from(RELEASE_0_4_0, FEATURE_RAISED_0_5);
	upgrade_from(RELEASE_0_5_0, FEATURE_RAISED_0_6);
	upgrade_from(RELEASE_0_6_0, FEATURE_RAISED_0_7);
	upgrade_from(RELEASE_0_7_0, FEATURE_RAISED_0_8);
}

static void outdated_node_cannot_join(void **state)
{
	struct membership_command add = {
		.verb = VERB_ADD, .node = 3, .want = WANT_DATA, .ip = 0x0a000003, .name = "new"
	};

	(void)state;
	make_rig(3, 0, 1, true);
	start_all(3);
	await(0x7);
	assert_int_equal(version(0), RELEASE_CURRENT);
	rig.node[3].config.membership.release = RELEASE_0_4_0;
	rig.node[3].config.membership.life = membership_life(1);
	start(3, 0);
	(void)control_command(&rig.node[1].control, &add);
	turn(500 * MS);
	assert_true(settled(0x7));
	assert_true(seen_by(leader(), 3).outdated);
	assert_int_equal(seen_by(leader(), 3).release, RELEASE_0_4_0);
	assert_int_equal(membership_self(service(3)), LIFE_ASKS);
	restart_as(3, RELEASE_CURRENT);
	await(0xf);
	assert_int_equal(marked_logs(3, FEATURE_RAISED_0_5), 1);
	end_rig();
}

/* Rewrites the HELLOs of node 2 as release 0.2.0 sends them, and drops nothing. */
static bool downgrade_hellos(uint8_t to, const struct netdev_buf *buf)
{
	uint8_t *payload = buf->data + FRAME_HEADERS_BYTES;
	uint32_t bytes = buf->bytes - FRAME_HEADERS_BYTES, offset = WIRE_HEADER_BYTES;
	struct wire_header h;
	struct wire_message m;

	(void)to;
	if (!sends_old_hellos || buf->bytes < FRAME_HEADERS_BYTES ||
	    wire_header_decode(payload, bytes, &h) != WIRE_OK || h.kind != WIRE_PEER || h.from != 2)
		return false;
	while (offset < bytes &&
	       wire_message_decode(payload, bytes, h.kind, &offset, &m) == WIRE_OK)
		if (m.type == WIRE_HELLO)
			payload[m.value - payload + WIRE_HELLO_KNOWS] &=
				(uint8_t) ~(WIRE_KNOWS_RELEASE | WIRE_KNOWS_VERIFY);
	wire_seal(payload, bytes);
	return false;
}

static void peer_before_0_3_0_is_refused(void **state)
{
	(void)state;
	make_rig(3, 0, 2, false);
	rig.drops = downgrade_hellos;
	start_all(3);
	await(0x7);
	sends_old_hellos = true;
	turn(1000 * MS);
	assert_int_equal(membership_state(service(0))->members, 0x3);
	assert_true(seen_by(0, 2).outdated);
	assert_int_equal(seen_by(0, 2).release, RELEASE_0_2_0);
	fill(0, "x");
	sends_old_hellos = false;
	restart_as(2, RELEASE_CURRENT);
	await(0x7);
	expect_all(2, "x");
	end_rig();
}

static void releases_are_derived_from_bits(void **state)
{
	static const struct {
		enum wire_type type;
		uint8_t at, bits, release;
	} cases[] = {
		{ WIRE_OPEN, WIRE_OPEN_KNOWS, 0x00, RELEASE_B6A775A },
		{ WIRE_OPEN, WIRE_OPEN_KNOWS, 0x02, RELEASE_A5A34E5 },
		{ WIRE_OPEN, WIRE_OPEN_KNOWS, 0x0e, RELEASE_F2941333 },
		{ WIRE_OPEN, WIRE_OPEN_KNOWS, 0x8a, RELEASE_0_2_0 },
		{ WIRE_OPEN, WIRE_OPEN_KNOWS, 0xaa, RELEASE_0_3_0 },
		{ WIRE_OPEN, WIRE_OPEN_RELEASE, RELEASE_CURRENT + 1, RELEASE_CURRENT + 1 },
		{ WIRE_OPENED, WIRE_OPENED_KNOWS, 0x03, RELEASE_A5A34E5 },
		{ WIRE_OPENED, WIRE_OPENED_KNOWS, 0xfb, RELEASE_0_3_0 },
		{ WIRE_HELLO, WIRE_HELLO_VALUES, 20, RELEASE_A5A34E5 },
		{ WIRE_HELLO, WIRE_HELLO_KNOWS, 0xeb, RELEASE_0_2_0 },
		{ WIRE_HELLO, WIRE_HELLO_KNOWS, 0xef, RELEASE_0_3_0 },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		uint8_t value[WIRE_HELLO_BYTES] = { 0 };
		struct wire_message m = { .type = cases[i].type, .value = value };

		value[cases[i].at] = cases[i].bits;
		assert_int_equal(wire_release(&m), cases[i].release);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(version_waits_for_every_node),
		cmocka_unit_test(outdated_node_cannot_join),
		cmocka_unit_test(peer_before_0_3_0_is_refused),
		cmocka_unit_test(releases_are_derived_from_bits),
	};

	return cmocka_run_group_tests_name("service_release", tests, NULL, NULL);
}

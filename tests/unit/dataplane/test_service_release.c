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

static void version_waits_for_every_node(void **state)
{
	const uint8_t release = RELEASE_FLOOR;
	const uint32_t unknown = FEATURE_RAISED_0_8;

	(void)state;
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
	rig.node[3].config.membership.release = RELEASE_FLOOR;
	rig.node[3].config.membership.life = membership_life(1);
	start(3, 0);
	(void)control_command(&rig.node[1].control, &add);
	turn(500 * MS);
	assert_true(settled(0x7));
	assert_true(seen_by(leader(), 3).outdated);
	assert_int_equal(seen_by(leader(), 3).release, RELEASE_FLOOR);
	assert_int_equal(membership_self(service(3)), LIFE_ASKS);
	restart_as(3, RELEASE_CURRENT);
	await(0xf);
	assert_int_equal(marked_logs(3, FEATURE_RAISED_0_8), 1);
	end_rig();
}

/* Rewrites the HELLOs of node 2 as those of a release below the floor, and drops nothing. */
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
			payload[m.value - payload + WIRE_HELLO_RELEASE] = RELEASE_OUTDATED;
	wire_seal(payload, bytes);
	return false;
}

static void peer_below_the_floor_is_refused(void **state)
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
	assert_int_equal(seen_by(0, 2).release, RELEASE_OUTDATED);
	fill(0, "x");
	sends_old_hellos = false;
	restart_as(2, RELEASE_CURRENT);
	await(0x7);
	expect_all(2, "x");
	end_rig();
}

static void client_below_the_floor_is_refused(void **state)
{
	static const uint8_t releases[] = { 0, RELEASE_OUTDATED, RELEASE_FLOOR,
					    RELEASE_CURRENT + 1 };
	struct control_event events[CONTROL_EVENTS];
	uint32_t notes = 0;

	(void)state;
	make_rig(1, 0, 1, false);
	start_all(1);
	await(0x1);
	for (size_t i = 0; i < ARRAY_LEN(releases); i++)
		assert_int_equal(open_as(0, releases[i]),
				 releases[i] < RELEASE_FLOOR ? STATUS_OLD_RELEASE : STATUS_OK);
	for (uint32_t i = control_events(&rig.node[0].control, 0, events, CONTROL_EVENTS); i > 0;
	     i--)
		notes += events[i - 1].note == NOTE_OUTDATED_CLIENT;
	assert_int_equal(notes, 1);
	end_rig();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(version_waits_for_every_node),
		cmocka_unit_test(outdated_node_cannot_join),
		cmocka_unit_test(peer_below_the_floor_is_refused),
		cmocka_unit_test(client_below_the_floor_is_refused),
	};

	return cmocka_run_group_tests_name("service_release", tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* The view service: newly formatted disks, which no voter has registered. */
#include "replication/membership/membership_priv.h"
#include "tests/unit/replication/identity_rig.h"

/* A voter responds to an unknown node only if that node already has a cluster state. */
static void strangers_are_told_or_wait(void **state)
{
	static uint8_t bytes[MEMBERSHIP_QUESTION_BYTES];
	struct raft_message m = { .type = MEMBERSHIP_QUESTION,
				  .id = RELEASE_CURRENT,
				  .payload = bytes,
				  .payload_bytes = sizeof(bytes) };
	struct membership_event ev = { .kind = MEMBERSHIP_EVENT_MESSAGE,
				       .from = 5,
				       .incarnation = 1,
				       .disk_id = 99,
				       .message = &m };
	struct rig *r = served(3, ENGINE_HERMES);
	struct membership_actions a;

	(void)state;
	ev.now_ns = r->now_ns;
	ev.persist_seq_next = r->node[0].seq_next;
	store_u32(bytes, membership_life(7));
	bytes[40] = QUESTION_ASKS;
	membership_step(r->node[0].service, &ev, &a);
	assert_int_equal(a.count, 0);
	store_u64(bytes + 24, 1); /* revision */
	membership_step(r->node[0].service, &ev, &a);
	assert_int_equal(a.count, 2);
	assert_int_equal(a.list[0].message.type, MEMBERSHIP_GRANT);
	assert_int_equal(a.list[1].message.type, MEMBERSHIP_VERDICT);
	rig_destroy(r);
}

/* A node that waits to join must not judge a disk by another one with the same node ID. */
static void who_waits_accuses_nobody(void **state)
{
	static uint8_t bytes[MEMBERSHIP_QUESTION_BYTES];
	struct raft_message m = { .type = MEMBERSHIP_QUESTION,
				  .id = RELEASE_CURRENT,
				  .payload = bytes,
				  .payload_bytes = sizeof(bytes) };
	struct membership_event ev = {
		.kind = MEMBERSHIP_EVENT_MESSAGE, .from = 1, .incarnation = 2, .message = &m
	};
	struct rig *r = served(3, ENGINE_HERMES);
	struct membership_actions a;

	(void)state;
	r->node[3].exists = true;
	rig_new_disk(r, 3);
	rig_start(r, 3);
	rig_run(r, SECOND);
	rig_isolate(r, 3, true);
	ev.now_ns = r->now_ns;
	ev.persist_seq_next = r->node[3].seq_next;
	ev.disk_id = r->node[1].disk_id;
	store_u32(bytes, membership_life(7));
	store_u64(bytes + 16, 1000); /* mark */
	store_u32(bytes + 32, 2);    /* wrote */
	membership_step(r->node[3].service, &ev, &a);
	/* Only an older copy of the same disk is reported as stale. */
	for (uint32_t i = 0; i < 2; i++) {
		ev.now_ns += SECOND;
		ev.incarnation = 1;
		ev.disk_id += i;
		store_u32(bytes, membership_life(8 + i));
		store_u64(bytes + 16, 0);
		store_u32(bytes + 32, 0);
		store_u32(bytes + 36, 1 + i);
		bytes[40] = QUESTION_ASKS;
		membership_step(r->node[3].service, &ev, &a);
		assert_int_equal(a.count, 1);
		assert_int_equal(a.list[0].message.payload[20] == VERDICT_FORGOT, i == 0);
	}
	rig_destroy(r);
}

/* A node formatted for another engine cannot join, but must learn why in order to report it. */
static void of_another_engine(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < 4; i++) {
		struct rig *r = served(3, i % 2 ? ENGINE_RAFT : ENGINE_HERMES);
		struct membership_command c = { .verb = VERB_REMOVE, .node = 2 };
		uint8_t node = i / 2 ? 2 : 3;

		if (i / 2) {
			rig_kill(r, node);
			assert_int_equal(rig_command(r, 0, c), COMMAND_DONE);
		}
		rig_new_disk(r, node);
		r->node[node].odd = true;
		rig_start(r, node);
		c = (struct membership_command) { .verb = VERB_ADD,
						  .node = node,
						  .want = WANT_DATA,
						  .ip = 0x0a000001u + node,
						  .name = "odd" };
		/* Retry until the cluster accepts the addition. */
		for (uint32_t turn = 0; rig_command(r, 0, c) != COMMAND_DONE; turn++) {
			assert_true(turn < 100);
			rig_run(r, 20 * RIG_MS);
		}
		rig_run(r, 4 * SECOND);
		assert_true(membership_has_wrong_engine(r->node[node].service));
		assert_int_equal(rig_newest(r)->node[node].disk_id, 0);
		rig_destroy(r);
	}
}

static bool believes_all(struct rig *r, uint32_t node)
{
	const struct membership *m = r->node[node].service;

	return membership_state(m)->node[3].floor != 0 && membership_believes_all(m);
}

/*
 * An isolated node is removed, and then reaches only a node that trusts every peer: another removed
 * node, or a newcomer that is still reading the log. It must not adopt the first incarnation of the
 * next disk with its ID, or the cluster would mistake that disk for the old one.
 */
static void next_disk_begins_above(enum membership_engine engine, bool newcomer, bool probes)
{
	struct rig *r = served(5, engine);
	struct membership_command c = { .verb = VERB_REMOVE, .node = 3 };
	uint32_t last;

	rig_isolate(r, 3, true);
	rig_run(r, SECOND);
	assert_int_equal(rig_command(r, 0, c), COMMAND_DONE);
	rig_run(r, SECOND);
	c.node = 4;
	assert_int_equal(rig_command(r, 0, c), COMMAND_DONE);
	if (newcomer) {
		rig_run(r, SECOND);
		rig_kill(r, 4);
		rig_new_disk(r, 4);
		rig_start(r, 4);
		assert_int_equal(rig_command(r, 0, add(r, 4)), COMMAND_DONE);
	}
	assert_true(rig_until(r, believes_all, 4, SECOND));
	rig_isolate(r, 4, true);
	rig_cut(r, 3, 4, false);
	rig_run(r, SECOND);
	r->lives = probes; /* without an identity probe, its report is what gets a response */
	rig_kill(r, 3);
	rig_start(r, 3);
	rig_run(r, SECOND);
	r->lives = true;
	last = r->node[3].incarnation;
	rig_kill(r, 3);
	rig_new_disk(r, 3);
	rig_start(r, 3);
	rig_isolate(r, 3, false);
	rig_isolate(r, 4, false);
	assert_int_equal(rig_command(r, 0, add(r, 3)), COMMAND_DONE);
	assert_true(rig_until(r, rig_members, newcomer ? 0x1f : 0xf, 8 * SECOND));
	assert_true(r->node[3].incarnation > last);
	rig_destroy(r);
}

static void removed_ones_leave_room(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < 8; i++)
		next_disk_begins_above(i & 1 ? ENGINE_RAFT : ENGINE_HERMES, i & 2, i & 4);
}

static bool is_unregistered(struct rig *r, uint32_t node)
{
	return membership_believes_all(r->node[node].service);
}

/*
 * Returns a cluster whose node 2 is isolated. That founder started late, and knows the disks of the
 * other nodes but not that its own is registered. Node 0 has since been formatted as a founder.
 * The seed sets the network delays, which decide whether the leader has registered that disk.
 */
static struct rig *with_late_founder(enum membership_engine engine, uint32_t seed)
{
	struct rig *r = rig_prepare(3, 0, engine);

	r->random += seed;
	r->lives = true;
	rig_isolate(r, 2, true);
	rig_found(r);
	rig_skip_founders(r, 0);
	assert_true(rig_until(r, rig_members, 3, 20 * SECOND));
	rig_isolate(r, 2, false);
	assert_true(rig_until(r, is_unregistered, 2, SECOND));
	rig_isolate(r, 2, true);
	assert_int_equal(rig_command(r, 0, add(r, 3)), COMMAND_DONE);
	rig_kill(r, 0);
	rig_format(r, 0);
	rig_start(r, 0);
	rig_kill(r, 0);
	rig_start(r, 0); /* its incarnation now exceeds that of the old disk */
	assert_true(is_unregistered(r, 2));
	return r;
}

/* Such a majority would overwrite the entries that nodes 0 and 1 have committed. */
static void a_late_founder_forms_no_majority_with_an_empty_disk(void **state)
{
	bool has_seen[2] = { false, false };

	(void)state;
	for (uint32_t i = 0; i < 2 || !has_seen[false] || !has_seen[true]; i++) {
		struct rig *r = with_late_founder(i % 2 ? ENGINE_RAFT : ENGINE_HERMES, i);
		bool is_registered = founding_registered(r->node[1].service) == 7;

		assert_true(i < 64);
		has_seen[is_registered] = true;

		rig_isolate(r, 1, true);
		rig_run(r, SECOND);
		rig_cut(r, 0, 2, false);
		assert_false(rig_until(r, rig_led, 0, 4 * SECOND));
		assert_int_equal(self(r, 0), LIFE_KNOWN);
		assert_false(watch_alive(r->node[2].service, 0));
		assert_true(membership_peer(r->node[2].service, 0)->incarnation <
			    r->node[0].incarnation);
		rig_isolate(r, 2, false);
		if (!is_registered)
			rig_skip_founders(r, 1);
		rig_run(r, 4 * SECOND);
		assert_int_equal(membership_state(r->node[2].service)->node[3].want, WANT_DATA);
		rig_destroy(r);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(strangers_are_told_or_wait),
		cmocka_unit_test(who_waits_accuses_nobody),
		cmocka_unit_test(of_another_engine),
		cmocka_unit_test(removed_ones_leave_room),
		cmocka_unit_test(a_late_founder_forms_no_majority_with_an_empty_disk),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

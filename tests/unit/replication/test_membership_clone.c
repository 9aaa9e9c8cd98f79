/* SPDX-License-Identifier: Apache-2.0 */
/* The view service: two machines that run with the same disk. */
#include "replication/membership/membership_priv.h"
#include "tests/unit/replication/identity_rig.h"

/* The voters refuse and report a clone, and the original node is unaffected. */
static void clone_is_refused(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < 6; i++) {
		struct rig *r = served(3, i % 2 ? ENGINE_RAFT : ENGINE_HERMES);
		uint8_t node = (uint8_t)(i / 2);
		struct rig_copy copy = rig_copy(r, node);
		uint32_t epoch;

		if (i >= 3) /* the clone starts with the node's current incarnation */
			again(r, node);
		epoch = rig_newest(r)->epoch;
		rig_clone(r, 5, node, copy);
		rig_start(r, 5);
		for (uint32_t ms = 0; ms < 2000; ms += 20) {
			rig_run(r, 20 * RIG_MS);
			assert_int_equal(self(r, 5), LIFE_REFUSED);
			assert_int_equal(r->node[5].lease_ns, 0);
			assert_int_equal(r->node[5].view.epoch, 0);
		}
		assert_int_equal(rig_newest(r)->epoch, epoch);
		assert_int_equal(self(r, node), LIFE_KNOWN);
		for (uint8_t n = 0; n < 3; n++) {
			if (n != node)
				assert_true(membership_has_twin(r->node[n].service, node));
			assert_int_equal(r->node[n].notes[NOTE_TWIN], n != node);
		}
		/* After the node stops, the clone may replace it and catch up. */
		rig_kill(r, node);
		assert_true(rig_until(r, rig_led, 0, SECOND));
		rig_run(r, 4 * SECOND);
		assert_int_equal(self(r, 5), LIFE_KNOWN);
		/* The voters now refuse the original node. */
		rig_start(r, node);
		rig_run(r, SECOND);
		assert_int_equal(self(r, node), LIFE_REFUSED);
		assert_int_equal(self(r, 5), LIFE_KNOWN);
		rig_destroy(r);
	}
}

/* An earlier release would take the clone's exit message for that of the node. */
static void refused_without_goodbye(void **state)
{
	struct rig *r = served(3, ENGINE_HERMES);
	struct membership_event end = { .kind = MEMBERSHIP_EVENT_END };
	struct membership_actions a;

	(void)state;
	rig_clone(r, 5, 1, rig_copy(r, 1));
	rig_start(r, 5);
	rig_run(r, SECOND);
	end.now_ns = r->now_ns;
	end.persist_seq_next = r->node[5].seq_next;
	membership_step(r->node[5].service, &end, &a);
	assert_int_equal(a.count, 0);
	end.persist_seq_next = r->node[1].seq_next;
	membership_step(r->node[1].service, &end, &a);
	assert_int_equal(a.count, 1);
	rig_destroy(r);
}

/* While the node runs, a clone with another address receives no response. */
static void clone_elsewhere_is_not_heard(void **state)
{
	struct rig *r = served(3, ENGINE_HERMES);
	uint32_t epoch = rig_newest(r)->epoch;

	(void)state;
	rig_clone(r, 5, 1, rig_copy(r, 1));
	r->node[5].ip = 0x0a000063u;
	rig_start(r, 5);
	rig_run(r, 3 * SECOND);
	assert_int_equal(self(r, 5), LIFE_ASKS);
	assert_int_equal(r->node[5].view.epoch, 0);
	assert_int_equal(rig_newest(r)->epoch, epoch);
	assert_int_equal(r->node[0].notes[NOTE_STRAY], 1);
	rig_kill(r, 1);
	rig_run(r, 4 * SECOND);
	assert_int_equal(self(r, 5), LIFE_KNOWN);
	/* The clone stops, and the node restarts at its original address. */
	rig_kill(r, 5);
	rig_run(r, SECOND);
	rig_start(r, 1);
	assert_true(rig_until(r, rig_members, 7, 10 * SECOND));
	rig_destroy(r);
}

/* If both start at the same time, the voters accept exactly one. */
static void both_begin_at_once(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < 12; i++) {
		struct rig *r = served(3, i % 2 ? ENGINE_RAFT : ENGINE_HERMES);
		uint8_t node = (uint8_t)(i % 3);
		bool one, other;

		r->random += i * 7919;
		rig_kill(r, node);
		rig_run(r, SECOND);
		rig_clone(r, 5, node, rig_copy(r, node));
		r->node[node].life = 0;
		rig_start(r, 5);
		rig_run(r, i / 6 * 30000);
		rig_start(r, node);
		rig_run(r, 5 * SECOND);
		one = self(r, node) == LIFE_KNOWN;
		other = self(r, 5) == LIFE_KNOWN;
		assert_true(one != other);
		assert_int_equal(self(r, one ? 5 : node), LIFE_REFUSED);
		rig_destroy(r);
	}
}

/* A new disk cannot tell a node from another machine with the same ID, so it may be wrong. */
static void only_a_registered_disk_reports_a_clone(void **state)
{
	const uint32_t verdict_at = RAFT_HEAD_BYTES + 20;

	(void)state;
	for (uint32_t is_new = 0; is_new < 2; is_new++) {
		struct rig *r = served(5, ENGINE_RAFT);
		struct rig_packet answer;

		for (uint8_t n = 0; n < 5; n++)
			rig_kill(r, n);
		if (is_new)
			rig_format(r, 1);
		rig_start(r, 0);
		rig_start(r, 1);
		rig_run(r, SECOND);
		rig_kill(r, 1);
		answer = rig_last_packet(r, 1, MEMBERSHIP_VERDICT);
		assert_int_equal(answer.to, 0);
		rig_run(r, RIG_MS);

		answer.data[verdict_at] = VERDICT_TWIN;
		rig_inject(r, answer);
		rig_run(r, RIG_MS);
		assert_int_equal(r->node[0].service->self.verdict[1] == VERDICT_TWIN, !is_new);
		rig_destroy(r);
	}
}

static void delayed_consent_does_not_admit_a_clone(void **state)
{
	struct rig *r = served(3, ENGINE_HERMES);

	(void)state;
	rig_clone(r, 5, 2, rig_copy(r, 2));
	rig_start(r, 5);
	rig_run(r, SECOND / 10);
	assert_int_equal(self(r, 5), LIFE_REFUSED);
	for (uint8_t voter = 0; voter < 2; voter++) {
		struct rig_packet answer = rig_last_packet(r, voter, MEMBERSHIP_VERDICT);

		answer.data[RAFT_HEAD_BYTES + 20] = VERDICT_WELL;
		store_u32(answer.data + RAFT_HEAD_BYTES + 24, 1); /* to the first question */
		rig_inject(r, answer);
	}
	rig_run(r, r->delay_ns / 2);
	assert_int_equal(self(r, 5), LIFE_REFUSED);
	rig_destroy(r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(clone_is_refused),
		cmocka_unit_test(refused_without_goodbye),
		cmocka_unit_test(clone_elsewhere_is_not_heard),
		cmocka_unit_test(both_begin_at_once),
		cmocka_unit_test(only_a_registered_disk_reports_a_clone),
		cmocka_unit_test(delayed_consent_does_not_admit_a_clone),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

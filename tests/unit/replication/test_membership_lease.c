/* SPDX-License-Identifier: Apache-2.0 */
/* The view service: what voters promise to members that have a lease, and for how long. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "replication/membership/membership_priv.h"
#include "tests/unit/replication/membership_rig.h"

#define SECOND (1000 * RIG_MS)

/*
 * A voter's log may be done with an entry before the voter has got round to saying that it must
 * wait for a promise: it waits all the same. The rig checks the leases (M-LEASE-GAP).
 */
static void test_durable_before_hold(void **state)
{
	(void)state;
	for (uint8_t c = 0; c < 3; c++) {
		struct rig *r = rig_served(3, 0);
		uint8_t cut[2] = { (uint8_t)((c + 1) % 3), (uint8_t)((c + 2) % 3) };

		r->hasty = true;
		rig_run(r, 100 * RIG_MS);
		rig_cut(r, cut[0], cut[1], true);
		rig_run(r, 500 * RIG_MS);
		assert_true(rig_members(r, 7u & ~(1u << cut[0])) ||
			    rig_members(r, 7u & ~(1u << cut[1])));
		rig_destroy(r);
	}
}

/*
 * A member has its lease from one other voter, and the leader does not hear it. That voter starts
 * again, at any moment: what it promised in its last life holds. The rig checks the leases.
 */
static void test_promise_outlives_a_start(void **state)
{
	(void)state;
	for (uint64_t ns = 0; ns < 100 * RIG_MS; ns += 4 * RIG_MS) {
		struct rig *r = rig_served(3, 0);
		uint8_t leader = rig_leader(r), member = (uint8_t)((leader + 1) % 3);
		uint8_t voter = (uint8_t)((leader + 2) % 3);

		rig_run(r, 100 * RIG_MS);
		rig_cut(r, leader, member, true);
		rig_run(r, ns);
		rig_isolate(r, member, true);
		rig_kill(r, voter);
		rig_start(r, voter);
		assert_true(rig_until(r, rig_members, 7u & ~(1u << member), 4 * SECOND));
		rig_destroy(r);
	}
}

/* A conf that a voter named once, and whose entry was overwritten, asks for nothing any more. */
static void test_forgotten_conf(void **state)
{
	static struct membership_actions actions;
	struct rig *r = rig_served(3, 0);
	uint8_t payload[MEMBERSHIP_GRANT_MAX];
	struct membership_grant g = { .flags = GRANT_GIVEN,
				      .conf_index = 1000000,
				      .lease_us = UINT32_MAX,
				      .conf = { .voters = 0x7f, .voters_old = 7 } };
	struct raft_message message = { .type = MEMBERSHIP_GRANT, .payload = payload };
	struct membership_event ev = { .kind = MEMBERSHIP_EVENT_MESSAGE, .message = &message };

	(void)state;
	for (uint8_t from = 1; from < 3; from++) {
		ev.now_ns = g.sent_ns = r->now_ns;
		g.seq = r->node[0].service->report_seq;
		ev.persist_seq_next = r->node[0].seq_next;
		ev.from = from;
		ev.incarnation = r->node[from].incarnation;
		ev.disk_id = r->node[from].disk_id;
		message.payload_bytes = (uint16_t)membership_grant_encode(payload, &g);
		membership_step(r->node[0].service, &ev, &actions);
	}
	rig_run(r, SECOND);
	assert_true(rig_leased(r, 7));
	rig_destroy(r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_durable_before_hold),
		cmocka_unit_test(test_promise_outlives_a_start),
		cmocka_unit_test(test_forgotten_conf),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

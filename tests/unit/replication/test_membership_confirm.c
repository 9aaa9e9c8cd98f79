/* SPDX-License-Identifier: Apache-2.0 */
/* Reads that rest on no clock: what a majority's answers to numbered reports say. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "replication/membership/membership_priv.h"
#include "tests/unit/replication/membership_rig.h"

#define SECOND (1000 * RIG_MS)

static uint64_t asked(const struct rig *r, uint8_t node)
{
	return membership_asked(r->node[node].service);
}

static uint64_t confirmed(const struct rig *r, uint8_t node)
{
	return membership_confirmed(r->node[node].service);
}

static void members_are_confirmed(void **state)
{
	(void)state;
	for (uint32_t nodes = 1; nodes <= 5; nodes += 2) {
		struct rig *r = rig_served(nodes, 0);

		for (uint8_t n = 0; n < nodes; n++) {
			uint64_t number = asked(r, n);

			rig_run(r, 2 * r->config.heartbeat_ns);
			assert_true(asked(r, n) > number);
			assert_true(confirmed(r, n) > number);
		}
		rig_destroy(r);
	}
}

/* Asked at once, and not before the next heartbeat: one report, to all who vote. */
static void voters_are_asked_at_once(void **state)
{
	static struct membership_actions actions;
	struct rig *r = rig_served(3, 0);
	struct rig_node *n = &r->node[0];
	struct membership_event ev = { .kind = MEMBERSHIP_EVENT_ASK,
				       .now_ns = r->now_ns,
				       .persist_seq_next = n->seq_next };
	uint64_t number = asked(r, 0);
	uint32_t sent = 0;

	(void)state;
	membership_step(n->service, &ev, &actions);
	assert_int_equal(asked(r, 0), number + 1);
	assert_true(confirmed(r, 0) <= number);
	for (uint32_t i = 0; i < actions.count; i++)
		if (actions.list[i].kind == MEMBERSHIP_ACTION_SEND) {
			assert_int_equal(actions.list[i].message.type, MEMBERSHIP_REPORT);
			assert_int_equal(actions.list[i].to, 6);
			sent++;
		}
	assert_int_equal(sent, 1);
	rig_destroy(r);
}

/* left_out: nothing it asked after the others went on is ever confirmed, however late it hears. */
static void who_was_left_out_is_not(void **state)
{
	(void)state;
	for (uint8_t node = 0; node < 3; node++) {
		struct rig *r = rig_served(3, 0);
		uint32_t incarnation = r->node[node].incarnation;
		uint64_t number;

		rig_isolate(r, node, true);
		assert_true(rig_until(r, rig_members, 7u & ~(1u << node), SECOND));
		number = asked(r, node);
		assert_true(confirmed(r, node) < number);
		rig_isolate(r, node, false);
		while (r->node[node].up && r->node[node].incarnation == incarnation) {
			assert_true(confirmed(r, node) < number);
			rig_run(r, RIG_MS / 10);
		}
		rig_destroy(r);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(members_are_confirmed),
		cmocka_unit_test(voters_are_asked_at_once),
		cmocka_unit_test(who_was_left_out_is_not),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

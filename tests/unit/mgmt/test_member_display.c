/* SPDX-License-Identifier: Apache-2.0 */
/* How cairnctl displays the member list that cairnd reports. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "mgmt/cairnd/cluster/cluster.h"
#include "mgmt/cli/members.h"

/* Node 0 is the only member; `node` is node 1. */
static void expect_display(struct membership_node node, bool reachable, const char *api_state,
			   const char *displayed)
{
	struct config config = { .timers_detect_us = 30000 };
	struct control_status s = {
		.state = { .revision = 9, .epoch = 5, .members = 1, .copies_min = 1 },
		.conf = { .voters = 1 },
		.disk_id = 1,
	};
	struct cluster_look look = { .config = &config, .service = &s };
	char text[32];

	s.state.node[0] = (struct membership_node) { .want = WANT_DATA, .disk_id = 1 };
	s.state.node[1] = node;
	s.peer[1].age_ns = s.peer[1].raft_age_ns = reachable ? 0 : CONTROL_NEVER;

	json_t *response = json_pack("{s:o}", "members", cluster_members_json(&look));
	const struct node_status *status = node_status_parse(response);
	const struct member_status *member = members_at(status, 1);

	assert_string_equal(member->state, api_state);
	snprintf(text, sizeof(text), "%s %s", members_display_role(member),
		 members_display_state(member));
	assert_string_equal(text, displayed);
	node_status_unref(status);
	json_decref(response);
}

static void added_node_is_pending_until_it_joins(void **state)
{
	struct membership_node node = { .want = WANT_DATA, .incarnation = 4, .floor = 4 };

	(void)state;
	expect_display(node, false, "DEAD", "new PENDING");
	node.disk_id = 2;
	expect_display(node, true, "OUT", "new PENDING");
	node = (struct membership_node) { .want = WANT_WITNESS };
	expect_display(node, false, "DEAD", "witness PENDING");
}

static void failed_or_removed_node_is_not_pending(void **state)
{
	struct membership_node node = { .want = WANT_DATA, .disk_id = 2, .incarnation = 1 };

	(void)state;
	expect_display(node, false, "DEAD", "out DEAD");
	expect_display(node, true, "OUT", "out OUT");
	node = (struct membership_node) { .want = WANT_WITNESS, .disk_id = 2 };
	expect_display(node, false, "DEAD", "witness DEAD");
	node = (struct membership_node) { .want = WANT_DATA, .flags = MEMBER_LEAVING };
	expect_display(node, false, "DEAD", "out DEAD");
}

/* Node 1 is being removed, node 2 has been promoted, and node 3 is already gone. */
static void promotion_does_not_wait_for_another_removal(void **state)
{
	struct config config = { .timers_detect_us = 30000 };
	struct control_status s = {
		.state = { .revision = 9, .epoch = 5, .members = 0x5, .engine = ENGINE_RAFT },
		.disk_id = 1,
	};
	struct cluster_look look = { .config = &config, .service = &s };

	(void)state;
	for (uint8_t n = 0; n < 3; n++)
		s.state.node[n] = (struct membership_node) { .want = WANT_DATA, .disk_id = n + 1u };
	s.state.node[1].flags = MEMBER_LEAVING;
	for (uint32_t step = 0; step < 3; step++) {
		s.conf.voters = step == 0 ? 0x3 : 0x7;
		s.configuring = step == 1;

		json_t *response = json_pack("{s:o, s:o}", "cluster", cluster_json(&look),
					     "members", cluster_members_json(&look));
		const struct node_status *answer = node_status_parse(response);

		assert_false(members_settled(answer));
		assert_false(members_node_settled(answer, 1));
		assert_int_equal(members_node_settled(answer, 2), step == 2);
		assert_int_equal(members_node_settled(answer, 3), step != 1);
		node_status_unref(answer);
		json_decref(response);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(promotion_does_not_wait_for_another_removal),
		cmocka_unit_test(added_node_is_pending_until_it_joins),
		cmocka_unit_test(failed_or_removed_node_is_not_pending),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

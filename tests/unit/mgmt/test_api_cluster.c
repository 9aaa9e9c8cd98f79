/* SPDX-License-Identifier: Apache-2.0 */
/* The state of the cluster and of its members, as the daemon's status reports it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "dataplane/telemetry/verify_region.h"
#include "tests/unit/mgmt/api_rig.h"

static bool passes_health_check(void)
{
	json_t *h = api_health(&view);
	bool healthy = json_is_true(at(h, "healthy"));

	json_decref(h);
	return healthy;
}

/* Two nodes without a tiebreaker are both suspects, and must not both leave the load balancer. */
static void a_suspect_yields_only_to_a_live_member(void **state)
{
	static const struct verify_status verify = { .suspects = 0x3 };

	(void)state;
	service.state.engine = service.engine = ENGINE_RAFT;
	assert_true(passes_health_check());
	view.verify = &verify;
	assert_false(passes_health_check());
	service.leader = 0;
	service.peer[2].age_ns = 3000000000;
	assert_true(passes_health_check());
}

static uint8_t disconnected[NODES_MAX];

static void make_more(size_t i)
{
	struct membership_state *s = &service.state;

	if (i == 21) {
		s->node[1].disk_id = service.disk_id + 1;
		s->node[1].ip = config.net_address.ip + 9;
		return;
	}
	if (i == 22) {
		s->node[1].disk_id = service.disk_id + 1;
		s->node[1].ip = config.net_address.ip;
		return;
	}
	if (i == 24) {
		s->members = 3;
		s->node[2].flags = MEMBER_LEAVING;
		service.peer[0].age_ns = 3000000000;
		return;
	}
	if (i == 23) {
		service.lease_left_ns = 0;
		service.leader = RAFT_NODE_NONE;
		return;
	}
	/* Node 2 is unreachable from this node, and except in case 19 also from node 0. */
	service.peer[2].age_ns = 3000000000;
	disconnected[0] = i == 19 ? 0 : 4;
	s->engine = service.engine = ENGINE_RAFT;
	if (i == 25)
		s->copies_min = 3;
}

/* Turns a healthy cluster into case `i` of words_of_the_cluster. */
static void make_situation(size_t i)
{
	struct membership_state *s = &service.state;

	if (i == 1 || i == 2 || i == 8 || i == 9) {
		service.peer[2].age_ns = 3000000000;
		disconnected[0] = 4;
	}
	if ((i >= 2 && i <= 7) || i == 9)
		s->members = 3;
	if (i == 3 || i == 7)
		s->shadows = 4;
	s->node[2].flags = i == 4   ? MEMBER_LEFT_OUT
			   : i == 5 ? MEMBER_DRAINED
			   : i == 7 ? MEMBER_LEARNER
				    : 0;
	if (i == 6)
		s->node[2].want = WANT_WITNESS;
	if (i == 8 || i == 9)
		service.peer[0].age_ns = 3000000000;
	if (i == 8) {
		service.lease_left_ns = 0;
		service.leader = RAFT_NODE_NONE;
	}
	if (i == 9) {
		/* A witness keeps the quorum; one member is left. */
		s->members = 2;
		s->node[3] = (struct membership_node) { .want = WANT_WITNESS };
		service.peer[3].age_ns = 0;
		service.conf.voters = 0x0a;
	}
	if (i == 10)
		s->members = 5;
	if (i == 11) {
		s->members = 0;
		s->shadows = 7;
	}
	if (i == 12) {
		s->members = 5;
		s->node[1].want = WANT_NONE;
	}
	if (i == 13)
		s->revision = 0;
	if (i == 14) {
		s->members = 5;
		s->node[1].flags = MEMBER_LEAVING;
		service.peer[0].age_ns = service.peer[2].age_ns = 3000000000;
		service.lease_left_ns = 0;
		service.leader = RAFT_NODE_NONE;
	}
	if (i == 15)
		disconnected[2] = 1;
	if (i == 16) {
		s->node[1].want = WANT_WITNESS;
		s->members = 5;
		service.peer[0].age_ns = service.peer[2].age_ns = 3000000000;
		service.lease_left_ns = 0;
		service.leader = RAFT_NODE_NONE;
	}
	view.leaderless = i == 18;
	if (i == 18) {
		s->engine = service.engine = ENGINE_RAFT;
		region.worker[0].leader[0] = RAFT_NODE_NONE;
	}
	if (i >= 19)
		make_more(i);
	if (i == 17)
		region.worker[0].updated_ns = service.updated_ns = 8000000000;
}

/* Checks the state of the cluster and of its nodes in each situation. */
static void words_of_the_cluster(void **state)
{
	static const struct {
		const char *what, *cluster, *self, *other, *reasons; /* other: node 2 */
		bool healthy;
	} cases[] = {
		{ "all well", "HEALTHY", "SERVING", "SERVING", "", true },
		{ "2 silent, still a member", "DEGRADED", "SERVING", "SILENT", "CAIRN-0102", true },
		{ "2 dead", "DEGRADED", "SERVING", "DEAD", "CAIRN-0102", true },
		{ "2 came back, is a shadow", "DEGRADED", "SERVING", "JOINING", "CAIRN-0112",
		  true },
		{ "2 left out", "DEGRADED", "SERVING", "OUT", "CAIRN-0111", true },
		{ "2 drained", "DEGRADED", "SERVING", "DRAINED", "CAIRN-0113", true },
		{ "2 a witness", "HEALTHY", "SERVING", "VOTING", "", true },
		{ "2 a learner", "HEALTHY", "SERVING", "LEARNER", "CAIRN-0112", true },
		{ "cut off", "NO_QUORUM", "WAITING", "SILENT", "CAIRN-0114 CAIRN-0102 CAIRN-0102",
		  false },
		{ "copies_min", "READ_ONLY", "SERVING", "DEAD", "CAIRN-0115 CAIRN-0102 CAIRN-0102",
		  false },
		{ "self left out", "DEGRADED", "OUT", "SERVING", "CAIRN-0111", false },
		{ "no member yet", "RECOVERING", "JOINING", "JOINING",
		  "CAIRN-0116 CAIRN-0112 CAIRN-0112 CAIRN-0112", false },
		{ "self removed", "HEALTHY", "REMOVED", "SERVING", "CAIRN-0120", false },
		{ "never added", "UNKNOWN", "WAITING", NULL, "CAIRN-0117", false },
		{ "removed, and told no more", "NO_QUORUM", "REMOVED", "SILENT", "CAIRN-0120",
		  false },
		{ "2 does not hear 0", "DEGRADED", "SERVING", "SERVING", "CAIRN-0119", true },
		{ "a witness cut off", "NO_QUORUM", "WAITING", "SILENT",
		  "CAIRN-0114 CAIRN-0102 CAIRN-0102", false },
		{ "self hangs", "UNKNOWN", "STALLED", NULL, "CAIRN-0109", false },
		{ "a shard without a leader", "NO_QUORUM", "WAITING", "SERVING",
		  "CAIRN-0112 CAIRN-0121", false },
		{ "0 alone hears 2", "DEGRADED", "SERVING", "SILENT", "CAIRN-0119", true },
		{ "nobody hears 2", "DEGRADED", "SERVING", "SILENT", "CAIRN-0102", true },
		{ "self removed, its number given away", "HEALTHY", "REMOVED", "SERVING",
		  "CAIRN-0120", false },
		{ "self formatted anew", "HEALTHY", "OTHER_DISK", "SERVING", "CAIRN-0122", false },
		{ "hears all, and nobody counts it", "NO_QUORUM", "WAITING", "SERVING",
		  "CAIRN-0114", false },
		{ "2 leaving, 0 silent", "DEGRADED", "SERVING", "LEAVING", "CAIRN-0102 CAIRN-0112",
		  true },
		{ "2 no copy", "READ_ONLY", "SERVING", "SILENT", "CAIRN-0115 CAIRN-0102", false },
	};
	static const char *const said[ARRAY_LEN(cases)] = {
		[22] = "reformatted",
		[23] = "reformatted",
		[24] = "unreachable voters",
	};

	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		json_t *status;

		make_node(state);
		memset(disconnected, 0, sizeof(disconnected));
		view.disconnected = disconnected;
		make_situation(i);
		status = api_status(&view);
		print_message("%s\n", cases[i].what);
		expect_text(status, "cluster.state", cases[i].cluster);
		expect_text(status, "state", cases[i].self);
		if (cases[i].other)
			expect_text(json_array_get(at(status, "members"), i == 12 ? 1 : 2), "state",
				    cases[i].other);
		expect_warnings(at(status, "warnings"), cases[i].reasons);
		if (said[i])
			expect_last(at(status, "warnings"), said[i]);
		assert_int_equal(json_is_true(at(status, "healthy")), cases[i].healthy);
		json_decref(status);
	}
}

static void removed_witness_is_leaving_while_it_votes(void **state)
{
	json_t *s;

	(void)state;
	service.state.engine = service.engine = ENGINE_RAFT;
	service.state.members = 0x3;
	service.state.node[2].want = WANT_WITNESS;
	service.state.node[2].flags = MEMBER_LEAVING;
	service.conf.voters = 0x7;
	s = api_status(&view);
	expect_text(json_array_get(at(s, "members"), 2), "state", "LEAVING");
	assert_true(json_is_true(at(s, "cluster.changing")));
	json_decref(s);
}

/* The warnings about a moved node and an unexpected sender name both addresses. */
static void addresses_are_named(void **state)
{
	static const uint32_t stray[NODES_MAX] = { [2] = 0x0a4d0009 };
	json_t *s;

	service.state.node[1].ip = 0x0a4d004d;
	s = api_status(&view);
	expect_text(s, "state", "SERVING"); /* the next committed state has its address */
	expect_warnings(at(s, "warnings"), "CAIRN-0130");
	expect_last(at(s, "warnings"), "10.77.0.77, but its [net] address is now 10.77.0.2");
	json_decref(s);
	service.peer[0].age_ns = service.peer[2].age_ns = CONTROL_NEVER;
	service.leader = RAFT_NODE_NONE;
	service.lease_left_ns = 0;
	s = api_status(&view);
	expect_text(s, "state", "OTHER_ADDRESS");
	expect_warnings(at(s, "warnings"), "CAIRN-0114 CAIRN-0102 CAIRN-0102 CAIRN-0130");
	json_decref(s);
	make_node(state);
	view.stray = stray;
	service.state.node[2].ip = 0x0a4d0003;
	s = api_status(&view);
	expect_warnings(at(s, "warnings"), "CAIRN-0131");
	expect_last(at(s, "warnings"), "a sender at 10.77.0.9 that claims to be node 2");
	expect_last(at(s, "warnings"), "10.77.0.3");
	json_decref(s);
}

/* If two nodes want the same name, the one that does not get it warns. */
static void a_name_that_is_taken_is_named(void **state)
{
	json_t *s;

	(void)state;
	snprintf(service.state.node[1].name, sizeof(service.state.node[1].name), "node1");
	s = api_status(&view);
	expect_warnings(at(s, "warnings"), ""); /* the rename is still pending */
	json_decref(s);
	snprintf(service.state.node[2].name, sizeof(service.state.node[2].name), "b");
	s = api_status(&view);
	expect_warnings(at(s, "warnings"), "CAIRN-0133");
	expect_last(at(s, "warnings"),
		    "\"b\" is already used by node 2, so the cluster still calls this node node1");
	json_decref(s);
}

/* A node uses its configured name, or else the name under which it was added. */
static void one_name_for_all(void **state)
{
	json_t *s;

	(void)state;
	snprintf(service.state.node[1].name, sizeof(service.state.node[1].name), "delta");
	s = api_status(&view);
	expect_text(s, "node.name", "b"); /* a leader of an older release may not know it */
	json_decref(s);
	config.node_named = false;
	service.disk_id = service.state.node[1].disk_id = 7;
	s = api_status(&view);
	expect_text(s, "node.name", "delta");
	json_decref(s);
	service.state.node[1].disk_id++; /* another disk's */
	s = api_status(&view);
	expect_text(s, "node.name", "b");
	json_decref(s);
}

/* A node formatted for another engine reports that until it is removed. */
static void another_engine_is_named(void **state)
{
	static const char *const words[] = { "OTHER_ENGINE", "OTHER_ENGINE", "REMOVED" };
	static const char *const reasons[] = { "CAIRN-0123", "CAIRN-0123", "CAIRN-0120" };
	static const uint8_t wants[] = { WANT_DATA, WANT_WITNESS, WANT_NONE };

	for (size_t i = 0; i < ARRAY_LEN(wants); i++) {
		json_t *status;
		struct problem p;

		make_node(state);
		service.engine = ENGINE_RAFT;
		service.state.members = 5;
		service.state.node[1].want = wants[i];
		service.state.node[1].disk_id = i == 0 ? 0 : service.disk_id;
		status = api_status(&view);
		expect_text(status, "state", words[i]);
		expect_warnings(at(status, "warnings"), reasons[i]);
		assert_true(json_is_false(at(status, "healthy")));
		json_decref(status);
		assert_int_equal(api_other_engine(&view, &p), wants[i] != WANT_NONE);
		if (wants[i] == WANT_NONE)
			continue;
		assert_int_equal(p.id, PROBLEM_OTHER_ENGINE);
		assert_non_null(strstr(p.text, "formatted with --engine hermes"));
	}
}

/* Both the refused process and the other nodes report a cloned disk. */
static void a_copied_disk_is_named(void **state)
{
	json_t *status;

	make_node(state);
	service.self = LIFE_REFUSED;
	status = api_status(&view);
	expect_text(status, "state", "TWIN");
	expect_warnings(at(status, "warnings"), "CAIRN-0126");
	expect_last(at(status, "warnings"), "the same disk");
	assert_true(json_is_false(at(status, "healthy")));
	json_decref(status);
	make_node(state);
	service.self = LIFE_KNOWN;
	service.peer[2].twin = true;
	service.forgot = true;
	status = api_status(&view);
	expect_text(status, "state", "SERVING");
	expect_warnings(at(status, "warnings"), "CAIRN-0126 CAIRN-0127");
	json_decref(status);
}

/* A new witness is reachable before its vote counts, and must not appear as a voter. */
static void a_learner_does_not_vote(void **state)
{
	json_t *status;

	(void)state;
	service.state.members = 3;
	service.state.node[2].want = WANT_WITNESS;
	service.conf.voters = 3;
	service.conf.learners = 4;
	status = api_status(&view);
	expect_text(json_array_get(at(status, "members"), 2), "state", "JOINING");
	expect_warnings(at(status, "warnings"), "CAIRN-0112");
	expect_last(at(status, "warnings"), "does not vote yet");
	json_decref(status);
}

/* With the Raft engine, a lagging node stays a member, but serves only after catch-up. */
static void who_copies_says_so(void **state)
{
	json_t *s;

	(void)state;
	region.worker[1].copying = 2;
	s = api_status(&view);
	expect_text(s, "state", "JOINING");
	assert_true(json_is_false(at(s, "healthy")));
	expect_warnings(at(s, "warnings"), "CAIRN-0124");
	json_decref(s);
	/* Without a leader, the node cannot catch up. */
	service.peer[2].age_ns = service.peer[0].age_ns = CONTROL_NEVER;
	service.leader = RAFT_NODE_NONE;
	service.lease_left_ns = 0;
	s = api_status(&view);
	expect_text(s, "state", "WAITING");
	expect_warnings(at(s, "warnings"), "CAIRN-0114 CAIRN-0102 CAIRN-0102");
	json_decref(s);
	make_service();
	region.worker[1].copying = 0;
	s = api_status(&view);
	expect_text(s, "state", "SERVING");
	json_decref(s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(a_suspect_yields_only_to_a_live_member, make_node),
		cmocka_unit_test_setup(words_of_the_cluster, make_node),
		cmocka_unit_test_setup(removed_witness_is_leaving_while_it_votes, make_node),
		cmocka_unit_test_setup(addresses_are_named, make_node),
		cmocka_unit_test_setup(a_name_that_is_taken_is_named, make_node),
		cmocka_unit_test_setup(one_name_for_all, make_node),
		cmocka_unit_test_setup(another_engine_is_named, make_node),
		cmocka_unit_test_setup(a_copied_disk_is_named, make_node),
		cmocka_unit_test_setup(a_learner_does_not_vote, make_node),
		cmocka_unit_test_setup(who_copies_says_so, make_node),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

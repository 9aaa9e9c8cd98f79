/* SPDX-License-Identifier: Apache-2.0 */
/* What cairnctl concludes from the status of three invented nodes: findings and outages. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "mgmt/cairnctl/monitoring/findings.h"
#include "mgmt/cairnd/api/api.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/outage.h"

#define NOW_NS 100000000000ull

static struct node {
	struct config config;
	struct supervisor supervisor;
	struct stats_region region;
	struct control_status service;
	struct api_view view;
} nodes[3];

static void make_node(struct node *n, uint8_t id)
{
	char text[512];
	struct problem p;

	memset(n, 0, sizeof(*n));
	snprintf(text, sizeof(text),
		 "[node]\nid = %u\nname = \"s%u\"\ndata = \"/d\"\n[cluster]\nid = \"1\"\n"
		 "[net]\ndevice = \"udp:\"\naddress = \"10.0.0.%u\"\n",
		 id, id, id + 1);
	assert_int_equal(config_parse_text(text, strlen(text), "f", &n->config, &p), 0);
	config_finish(&n->config);
	supervise_init(&n->supervisor, &n->config, "/bin/false");
	n->supervisor.state = SUPERVISOR_RUNNING;
	n->region.state = DATAPLANE_SERVING;
	n->region.worker_count = n->region.disk_direct = 1;
	n->region.worker[0].updated_ns = n->region.main_ns = NOW_NS;
	n->service = (struct control_status) {
		.updated_ns = NOW_NS,
		.state = { .revision = 9, .epoch = 9, .members = 7, .copies_min = 2 },
		.installed.epoch = 9,
		.conf.voters = 7,
		.node = id,
		.lease_left_ns = 1,
	};
	for (uint8_t peer = 0; peer < 3; peer++) {
		struct membership_node *m = &n->service.state.node[peer];

		*m = (struct membership_node) { .want = WANT_DATA, .ip = 0x0a000001u + peer };
		snprintf(m->name, sizeof(m->name), "s%u", peer);
	}
	n->view = (struct api_view) { .config = &n->config,
				      .supervisor = &n->supervisor,
				      .region = &n->region,
				      .service = &n->service,
				      .now_ns = NOW_NS,
				      .quorum_since_ns = 1 };
}

static int make_cluster(void **state)
{
	(void)state;
	for (uint8_t id = 0; id < 3; id++)
		make_node(&nodes[id], id);
	return 0;
}

static void cut_link(uint8_t from, uint8_t to)
{
	nodes[to].service.peer[from].age_ns = nodes[to].service.peer[from].raft_age_ns = NOW_NS / 2;
}

static void end(uint8_t id, enum supervisor_state state)
{
	nodes[id].supervisor.state = state;
	nodes[id].view.region = NULL;
	nodes[id].view.service = NULL;
	if (state == SUPERVISOR_FAILED)
		problem_set(&nodes[id].supervisor.failure, PROBLEM_NOT_FORMATTED, "no log");
	for (uint8_t peer = 0; peer < 3; peer++)
		cut_link(id, peer);
}

static const struct status_set *query(void)
{
	json_t *answers = json_array();

	for (uint8_t id = 0; id < 3; id++)
		json_array_append_new(answers, api_status(&nodes[id].view));
	const struct status_set *statuses = status_set_parse(answers);

	json_decref(answers);
	return statuses;
}

/* Compares the reporters and IDs without the notices, and returns the fix at that index. */
static const char *expect_findings(const char *wanted, size_t index)
{
	static char cure[1024];
	const struct status_set *answers = query();
	json_t *findings = findings_merge(answers);
	char got[512] = "";
	int used = 0;

	for (size_t i = 0; i < json_array_size(findings); i++) {
		const json_t *f = json_array_get(findings, i), *names = json_object_get(f, "nodes");

		if (strstr("CAIRN-0155 CAIRN-0160", ask_text(f, "id", "")))
			continue;
		for (size_t k = 0; k < json_array_size(names); k++)
			used += snprintf(got + used, sizeof(got) - (size_t)used, "%s ",
					 json_string_value(json_array_get(names, k)));
		used += snprintf(got + used, sizeof(got) - (size_t)used, "%s; ",
				 ask_text(f, "id", "") + strlen("CAIRN-"));
	}
	assert_string_equal(got, wanted);
	snprintf(cure, sizeof(cure), "%s", ask_text(json_array_get(findings, index), "cure", ""));
	json_decref(findings);
	status_set_free(answers);
	return cure;
}

static void expect_status(uint8_t id, const char *wanted)
{
	json_t *status = api_status(&nodes[id].view);

	assert_string_equal(ask_text(json_object_get(status, "cluster"), "state", ""), wanted);
	json_decref(status);
}

/* Of two nodes with the same cause, only one was named. */
static void equal_causes_name_every_node(void **state)
{
	(void)state;
	end(1, SUPERVISOR_FAILED);
	end(2, SUPERVISOR_FAILED);
	assert_non_null(strstr(expect_findings("s1 0107; s1 s2 0202; s2 0107; s0 0114; ", 2),
			       "cairnctl node start s2"));
}

static void a_stop_is_no_disaster(void **state)
{
	(void)state;
	end(2, SUPERVISOR_STOPPED);
	assert_string_equal(expect_findings("s2 0108; ", 0), "cairnctl node start s2");
	end(1, SUPERVISOR_STOPPED);
	assert_string_equal(expect_findings("s1 0108; s2 0108; s0 0114; ", 2),
			    "start the stopped nodes");
}

/* The best informed node's report used to replace what an isolated node reported. */
static void an_isolated_node_reports_first(void **state)
{
	(void)state;
	for (uint8_t peer = 0; peer < 2; peer++) {
		cut_link(2, peer);
		cut_link(peer, 2);
	}
	assert_non_null(strstr(expect_findings("s2 0114; s0 0102; ", 0), "network link"));
	assert_non_null(strstr(expect_findings("s2 0114; s0 0102; ", 1), "node start s2"));
}

static void the_status_follows_what_clients_can_do(void **state)
{
	struct node *n = &nodes[0];

	expect_status(0, "HEALTHY");
	n->service.awaited = 4;
	expect_status(0, "NO_QUORUM");
	make_cluster(state);
	n->service.peer[2].usage = (struct membership_usage) { .known = true, .space = SPACE_LOW };
	expect_status(0, "READ_ONLY");
	make_cluster(state);
	n->region.worker[0].log_wait = STATS_WAIT_DISK;
	expect_status(0, "READ_ONLY");
	make_cluster(state);
	cut_link(2, 0);
	expect_status(0, "DEGRADED");
	n->view.view_is_stuck = true;
	expect_status(0, "READ_ONLY");
	expect_findings("s0 0157; s0 0102; ", 0);
	make_cluster(state);
	n->service.state.engine = n->service.engine = ENGINE_RAFT;
	n->view.leaderless = true;
	expect_status(0, "NO_QUORUM");
}

/* cairnd sees both conditions without any help from the dataplane's main thread. */
static void a_blocked_thread_and_a_lapsed_lease_are_reported(void **state)
{
	struct stats_region *r = &nodes[1].region;

	(void)state;
	r->main_ns = NOW_NS - 6000000000ull;
	assert_non_null(strstr(expect_findings("s1 0156; ", 0), "cairnctl node restart s1"));
	r->extra[0].stats.auth.fingerprint = 1;
	r->extra[0].stats.keys_lapsed_ns = r->main_ns;
	expect_findings("s1 0162; s1 0156; ", 0);
	expect_status(1, "DEGRADED");
	nodes[1].view.quorum_since_ns = NOW_NS - 1; /* the majority has only just returned */
	expect_findings("s1 0156; ", 0);
}

static bool causes_outage(uint64_t node, enum outage_action action, const char *text)
{
	json_t *answers = json_pack("[o]", api_status(&nodes[0].view));
	const struct status_set *statuses = status_set_parse(answers);
	struct problem p;
	bool follows = outage_follows(statuses, node, action, &p);

	status_set_free(statuses);
	json_decref(answers);
	return follows && strstr(p.text, text);
}

static void outages_are_predicted(void **state)
{
	struct control_status *s = &nodes[0].service;

	assert_false(causes_outage(0, OUTAGE_STOP, ""));
	s->peer[2].exited = true; /* it still counts as heard */
	assert_true(causes_outage(0, OUTAGE_STOP, "loses its quorum"));
	assert_true(causes_outage(1, OUTAGE_DRAIN, "accepts no writes"));
	assert_true(causes_outage(1, OUTAGE_REMOVE, "1 of 2 voters"));
	assert_false(causes_outage(2, OUTAGE_STOP, ""));
	assert_false(causes_outage(2, OUTAGE_REMOVE, ""));
	cut_link(1, 0); /* the cluster is down already */
	assert_false(causes_outage(0, OUTAGE_STOP, ""));
	make_cluster(state);
	s->state.members = 3;
	s->state.node[2].flags = MEMBER_DRAINED;
	assert_true(causes_outage(1, OUTAGE_STOP, "accepts no writes"));
	assert_false(causes_outage(2, OUTAGE_STOP, ""));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(equal_causes_name_every_node, make_cluster),
		cmocka_unit_test_setup(a_stop_is_no_disaster, make_cluster),
		cmocka_unit_test_setup(an_isolated_node_reports_first, make_cluster),
		cmocka_unit_test_setup(the_status_follows_what_clients_can_do, make_cluster),
		cmocka_unit_test_setup(a_blocked_thread_and_a_lapsed_lease_are_reported,
				       make_cluster),
		cmocka_unit_test_setup(outages_are_predicted, make_cluster),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

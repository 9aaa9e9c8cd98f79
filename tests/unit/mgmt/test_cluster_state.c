/* SPDX-License-Identifier: Apache-2.0 */
/* The cluster status, as tables of observations and of node reports. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "mgmt/telemetry/cluster_state.h"
#include "mgmt/telemetry/node_report.h"

#define QUORATE .knows_cluster = true, .has_quorum = true

static void observations_give_one_state(void **state)
{
	static const struct {
		struct cluster_facts facts;
		enum cluster_state membership, for_clients;
	} cases[] = {
		{ { .has_quorum = true }, CLUSTER_UNKNOWN, CLUSTER_UNKNOWN },
		{ { .knows_cluster = true, .is_restarting = true },
		  CLUSTER_NO_QUORUM,
		  CLUSTER_NO_QUORUM },
		{ { QUORATE }, CLUSTER_HEALTHY, CLUSTER_HEALTHY },
		{ { QUORATE, .is_restarting = true, .awaits_nodes = true },
		  CLUSTER_RECOVERING,
		  CLUSTER_RECOVERING },
		{ { QUORATE, .is_restarting = true, .has_leaderless_shard = true },
		  CLUSTER_RECOVERING,
		  CLUSTER_RECOVERING },
		{ { QUORATE, .awaits_nodes = true, .lacks_copies = true },
		  CLUSTER_NO_QUORUM,
		  CLUSTER_NO_QUORUM },
		{ { QUORATE, .lacks_copies = true, .lacks_nodes = true },
		  CLUSTER_READ_ONLY,
		  CLUSTER_READ_ONLY },
		{ { QUORATE, .lacks_copies = true, .has_leaderless_shard = true },
		  CLUSTER_READ_ONLY,
		  CLUSTER_NO_QUORUM },
		{ { QUORATE, .lacks_nodes = true }, CLUSTER_DEGRADED, CLUSTER_DEGRADED },
		{ { QUORATE, .has_leaderless_shard = true, .cannot_store = true },
		  CLUSTER_DEGRADED,
		  CLUSTER_NO_QUORUM },
		{ { QUORATE, .cannot_store = true, .refuses_credentials = true },
		  CLUSTER_HEALTHY,
		  CLUSTER_READ_ONLY },
		{ { QUORATE, .refuses_credentials = true, .has_several_members = true },
		  CLUSTER_HEALTHY,
		  CLUSTER_DEGRADED },
		{ { QUORATE, .refuses_credentials = true }, CLUSTER_HEALTHY, CLUSTER_NO_QUORUM },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		if (cluster_state_of_membership(&cases[i].facts) != cases[i].membership ||
		    cluster_state_for_clients(&cases[i].facts) != cases[i].for_clients)
			fail_msg("row %zu", i);
	}
}

/* Nodes 0 and 1 are data nodes, and node 2 is a witness. Node 0 is the best informed. */
#define MEMBERS(full)                                                                \
	.member_count = 3, .member = { { 0, MEMBER_ROLE_DATA, NODE_SERVING, false }, \
				       { 1, MEMBER_ROLE_DATA, NODE_SERVING, full },  \
				       { 2, MEMBER_ROLE_WITNESS, NODE_VOTING, false } }
/* The variable arguments are the cluster state that the node reports, and any further fields. */
#define FIRST(own, ...)                                                \
	{                                                              \
		.state = (own), MEMBERS(false), .cluster = __VA_ARGS__ \
	}
#define PEER(id, own, ...)                                           \
	{                                                            \
		.node = (id), .state = (own), .cluster = __VA_ARGS__ \
	}
#define FINE0  FIRST(NODE_SERVING, CLUSTER_HEALTHY)
#define FINE1  PEER(1, NODE_SERVING, CLUSTER_HEALTHY)
#define FINE2  PEER(2, NODE_VOTING, CLUSTER_HEALTHY)
#define SILENT PEER(NODES_MAX, NODE_SILENT, CLUSTER_UNKNOWN)

static const struct row {
	const char *name;
	enum cluster_state expected;
	size_t count;
	struct node_report reports[4];
} rows[] = {
	{ "all serve", CLUSTER_HEALTHY, 3, { FINE0, FINE1, FINE2 } },
	{ "one node is queried", CLUSTER_HEALTHY, 1, { FINE0 } },
	{ "a warning",
	  CLUSTER_WARNINGS,
	  1,
	  { FIRST(NODE_SERVING, CLUSTER_HEALTHY, .has_warnings = true) } },
	{ "a member's cairnd is silent", CLUSTER_WARNINGS, 3, { FINE0, FINE1, SILENT } },
	{ "a former member is silent", CLUSTER_HEALTHY, 4, { FINE0, FINE1, FINE2, SILENT } },
	{ "a removed node has a member's ID",
	  CLUSTER_HEALTHY,
	  3,
	  { FINE0, PEER(1, NODE_REMOVED, CLUSTER_UNKNOWN), FINE1 } },
	{ "a node of another cluster has a member's ID",
	  CLUSTER_WARNINGS,
	  3,
	  { FINE0, PEER(1, NODE_STOPPED, CLUSTER_UNKNOWN, .is_of_other_cluster = true), FINE1 } },
	{ "a warning in a degraded cluster",
	  CLUSTER_DEGRADED,
	  1,
	  { FIRST(NODE_SERVING, CLUSTER_DEGRADED, .has_warnings = true) } },
	{ "a witness has just stopped",
	  CLUSTER_DEGRADED,
	  2,
	  { FINE0, PEER(2, NODE_STOPPED, CLUSTER_UNKNOWN) } },
	{ "a node outside the cluster stopped",
	  CLUSTER_HEALTHY,
	  2,
	  { FINE0, PEER(5, NODE_STOPPED, CLUSTER_UNKNOWN) } },
	{ "a service has no owner",
	  CLUSTER_DEGRADED,
	  2,
	  { FINE0, PEER(1, NODE_SERVING, CLUSTER_HEALTHY, .lacks_service = true) } },
	{ "a member has other keys",
	  CLUSTER_DEGRADED,
	  2,
	  { FINE0, PEER(1, NODE_SERVING, CLUSTER_DEGRADED, .keys_differ = true) } },
	{ "replicas differ",
	  CLUSTER_INCONSISTENT,
	  2,
	  { FIRST(NODE_SERVING, CLUSTER_DEGRADED),
	    PEER(1, NODE_SERVING, CLUSTER_HEALTHY, .replicas_differ = true) } },
	{ "a member is full, and replicas differ",
	  CLUSTER_READ_ONLY,
	  2,
	  { FINE0,
	    PEER(1, NODE_SERVING, CLUSTER_HEALTHY, .is_full = true, .replicas_differ = true) } },
	{ "a joining member's log has stalled",
	  CLUSTER_READ_ONLY,
	  2,
	  { FINE0, PEER(1, NODE_JOINING, CLUSTER_HEALTHY, .is_log_stalled = true) } },
	{ "a full member has stopped",
	  CLUSTER_DEGRADED,
	  2,
	  { FINE0, PEER(1, NODE_STOPPED, CLUSTER_UNKNOWN, .is_full = true) } },
	{ "a peer says that a member is full",
	  CLUSTER_READ_ONLY,
	  1,
	  { { .state = NODE_SERVING, .cluster = CLUSTER_HEALTHY, MEMBERS(true) } } },
	{ "the member itself has space again",
	  CLUSTER_HEALTHY,
	  2,
	  { { .state = NODE_SERVING, .cluster = CLUSTER_HEALTHY, MEMBERS(true) }, FINE1 } },
	{ "no majority", CLUSTER_NO_QUORUM, 2, { FIRST(NODE_WAITING, CLUSTER_NO_QUORUM), FINE1 } },
	{ "only one node lacks a shard's leader",
	  CLUSTER_DEGRADED,
	  2,
	  { FIRST(NODE_WAITING, CLUSTER_NO_QUORUM, .has_quorum = true, .shard_count = 2), FINE1 } },
	{ "no node knows a shard's leader",
	  CLUSTER_NO_QUORUM,
	  2,
	  { FIRST(NODE_VOTING, CLUSTER_DEGRADED, .shard_count = 2, .led_shards = 1),
	    PEER(1, NODE_WAITING, CLUSTER_DEGRADED, .led_shards = 1) } },
	{ "some node knows each shard's leader",
	  CLUSTER_DEGRADED,
	  2,
	  { FIRST(NODE_VOTING, CLUSTER_DEGRADED, .shard_count = 2, .led_shards = 1),
	    PEER(1, NODE_WAITING, CLUSTER_DEGRADED, .led_shards = 2) } },
	{ "a witness follows nobody",
	  CLUSTER_HEALTHY,
	  1,
	  { FIRST(NODE_VOTING, CLUSTER_HEALTHY, .shard_count = 2) } },
	{ "the only queried node joins",
	  CLUSTER_NOT_IN_SERVICE,
	  1,
	  { FIRST(NODE_JOINING, CLUSTER_DEGRADED) } },
	{ "the only queried node waits for a restart",
	  CLUSTER_RECOVERING,
	  1,
	  { FIRST(NODE_WAITING, CLUSTER_RECOVERING) } },
	{ "the only queried node was removed",
	  CLUSTER_NOT_IN_SERVICE,
	  1,
	  { FIRST(NODE_REMOVED, CLUSTER_NO_QUORUM) } },
};

static void reports_give_one_state(void **state)
{
	(void)state;
	for (const struct row *row = rows; row < rows + ARRAY_LEN(rows); row++) {
		const struct node_report *shown;
		enum cluster_state found =
			cluster_state_decide(row->reports, row->count, row->reports, &shown);

		if (found != row->expected)
			fail_msg("%s: state %d instead of %d", row->name, found, row->expected);
	}
}

static void expect_word(const char *text, bool is_first_informed, const char *word)
{
	json_t *responses = json_loads(text, 0, NULL);
	struct status_set *statuses = status_set_parse(responses);

	assert_non_null(responses);
	statuses->best = is_first_informed ? statuses->node[0] : NULL;
	assert_string_equal(node_report_cluster_status(statuses), word);
	status_set_free(statuses);
	json_decref(responses);
}

static void a_node_state_stands_in_for_an_unknown_cluster(void **state)
{
	(void)state;
	expect_word("[]", false, "UNREACHABLE");
	expect_word("[{\"state\": \"UNREACHABLE\", \"reason\": \"refused\"}]", false,
		    "UNREACHABLE");
	expect_word("[{\"state\": \"FAILED\"}, {\"state\": \"STARTING\"}]", false, "STARTING");
	expect_word("[{\"state\": \"DRAINED\", \"cluster\": {\"state\": \"DEGRADED\"}}]", true,
		    "DRAINED");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(observations_give_one_state),
		cmocka_unit_test(reports_give_one_state),
		cmocka_unit_test(a_node_state_stands_in_for_an_unknown_cluster),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

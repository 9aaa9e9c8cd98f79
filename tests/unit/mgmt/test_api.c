/* SPDX-License-Identifier: Apache-2.0 */
/* test_api.c: the daemon's answers, made from invented nodes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "dataplane/telemetry/verify_region.h"
#include "mgmt/cairnd/api/api.h"
#include "mgmt/cairnd/cluster/events.h"
#include "mgmt/cairnd/monitoring/region.h"
#include "mgmt/common/ctl_proto.h"

static const char settings[] =
	"[node]\nid = 1\nname = \"b\"\ndata = \"/d\"\n"
	"[cluster]\nid = \"fedcba9876543210\"\n"
	"[memory]\nhugepages = \"auto\"\n"
	"[net]\ndevice = \"memif:x:1\"\naddress = \"10.77.0.2/24\"\n"
	"[[peer]]\nid = 0\naddr = \"10.77.0.1\"\n"
	"[[peer]]\nid = 2\naddr = \"10.77.0.3\"\n";

static struct config config;
static struct supervisor supervisor;
static struct stats_region region;
static struct control_status service;
static struct api_view view;

/* What the view service of node 1 says: three members, node 2 leads, everybody was just heard. */
static void make_service(void)
{
	memset(&service, 0, sizeof(service));
	service.updated_ns = 8999000000;
	config_founding(&config, ENGINE_HERMES, &service.state);
	service.state.revision = service.state.epoch = 9;
	service.state.members = 7;
	service.installed.epoch = 9;
	service.health.joined = true;
	service.health.epoch = 9;
	service.node = 1;
	service.leader = 2;
	service.term = 4;
	service.incarnation = 5;
	service.lease_left_ns = 30000000;
	service.conf.voters = 7;
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		service.peer[n] = (struct control_peer) { .age_ns = n < 3 ? 1000000 : CONTROL_NEVER,
							  .raft_age_ns = CONTROL_NEVER,
							  .incarnation = n < 3 ? 5 : 0,
							  .joined = true };
		service.state.node[n].incarnation = n < 3 ? 5 : 0;
	}
}

static void fill_worker(int worker, uint64_t keys, uint64_t log_bytes)
{
	region.worker[worker].store_keys = keys;
	region.worker[worker].wal_remaining_bytes = (8 << 20) - log_bytes;
	region.extra[worker].stats.quota.used.of[RESOURCE_KEYS] = keys;
	region.extra[worker].stats.quota.used.of[RESOURCE_LOG] = log_bytes;
}

/* A healthy node with two workers and four shards. */
static int make_node(void **state)
{
	struct problem p;

	(void)state;
	assert_int_equal(config_parse_text(settings, strlen(settings), "f", &config, &p), 0);
	assert_int_equal(config_validate(&config, "f", &p), 0);
	config_finish(&config);
	supervise_init(&supervisor, &config, "/bin/false");
	supervisor.state = SUPERVISOR_RUNNING;
	supervisor.pid = 77;
	memset(&region, 0, sizeof(region));
	region.state = DATAPLANE_SERVING;
	region.incarnation = 5;
	region.shard_count = 4;
	region.worker_count = 2;
	region.memory_huge = 1;
	region.disk_uring = region.disk_direct = 1;
	region.started_ns = 1000000000;
	for (int i = 0; i < 2; i++) {
		struct worker_stats *w = &region.worker[i];
		w->updated_ns = 9000000000 - (uint64_t)i;
		w->shards = 2;
		w->store_keys_max = 1000;
		w->store_blob_bytes = 1 << 20;
		w->wal_device_bytes = w->wal_remaining_bytes = 8 << 20;
		region.extra[w - region.worker].stats.quota =
			(struct quota_stats) { .limit = { { 950, 996147, 7130316 } },
					       .node = { 1, 1, 1 } };
		w->replica.reads = 10;
	}
	make_service();
	view = (struct api_view) { .config = &config,
				   .supervisor = &supervisor,
				   .region = &region,
				   .service = &service,
				   .now_ns = 9000000000,
				   .daemon_started_ns = 4000000000,
				   .daemon_pid = 78 };
	return 0;
}

/* The value at a path such as "store.keys". */
static json_t *at(json_t *root, const char *path)
{
	char part[64];

	while (root && *path) {
		size_t n = strcspn(path, ".");
		snprintf(part, sizeof(part), "%.*s", (int)n, path);
		root = json_object_get(root, part);
		path += n + (path[n] == '.');
	}
	return root;
}

static void expect_number(json_t *root, const char *path, json_int_t value)
{
	assert_true(json_is_integer(at(root, path)));
	assert_true(json_integer_value(at(root, path)) == value);
}

static void expect_text(json_t *root, const char *path, const char *value)
{
	assert_true(json_is_string(at(root, path)));
	assert_string_equal(json_string_value(at(root, path)), value);
}

/* The ids of a list of warnings, with blanks between them. */
static void expect_warnings(json_t *list, const char *ids)
{
	char got[256] = "";

	assert_true(json_is_array(list));
	for (size_t i = 0; i < json_array_size(list); i++) {
		json_t *w = json_array_get(list, i);
		size_t n = strlen(got);
		snprintf(got + n, sizeof(got) - n, "%s%s", i ? " " : "",
			 json_string_value(json_object_get(w, "id")));
		assert_true(json_string_length(json_object_get(w, "text")) > 0);
		assert_true(json_string_length(json_object_get(w, "cure")) > 0);
	}
	assert_string_equal(got, ids);
}

static void status_of_a_healthy_node(void **state)
{
	json_t *s = api_status(&view);

	(void)state;
	expect_text(s, "schema", "cairn.status/1");
	expect_text(s, "state", "SERVING");
	assert_true(json_is_true(at(s, "healthy")));
	expect_number(s, "node.id", 1);
	expect_text(s, "node.name", "b");
	expect_text(s, "node.address", "10.77.0.2");
	expect_number(s, "node.port", 7400);
	expect_text(s, "node.incarnation", "5");
	expect_text(s, "cluster.id", "fedcba9876543210");
	expect_number(s, "cluster.nodes", 3);
	expect_text(s, "cluster.durability", "all");
	expect_text(s, "cluster.state", "HEALTHY");
	expect_text(s, "cluster.engine", "hermes");
	expect_text(s, "cluster.name", "cairn");
	expect_text(s, "cluster.revision", "9");
	expect_text(s, "cluster.leader_name", "node2");
	expect_number(s, "cluster.epoch", 9);
	expect_number(s, "cluster.leader", 2);
	expect_number(s, "cluster.voters_heard", 3);
	expect_number(s, "cluster.members", 3);
	expect_number(s, "cluster.copies_min", 2);
	assert_true(json_is_true(at(s, "cluster.quorum")));
	assert_int_equal(json_array_size(at(s, "members")), 3);
	expect_text(json_array_get(at(s, "members"), 2), "name", "node2");
	expect_text(json_array_get(at(s, "members"), 2), "role", "member");
	expect_text(json_array_get(at(s, "members"), 2), "state", "SERVING");
	assert_true(json_is_true(at(json_array_get(at(s, "members"), 2), "leader")));
	expect_number(s, "dataplane.pid", 77);
	expect_number(s, "dataplane.uptime_ms", 8000);
	expect_number(s, "daemon.uptime_ms", 5000);
	expect_number(s, "peers.count", 2);
	expect_number(s, "peers.linked", 2);
	expect_number(s, "shards.count", 4);
	expect_number(s, "store.keys_max", 2000);
	expect_number(s, "log.bytes", 0);
	expect_number(s, "ops.reads", 20);
	expect_warnings(at(s, "warnings"), "");
	json_decref(s);
}

static void large_numbers_are_strings(void **state)
{
	(void)state;
	region.worker[0].replica.reads = 1ull << 53;
	region.worker[1].replica.reads = 0;
	json_t *s = api_status(&view);
	assert_true(json_is_integer(at(s, "ops.reads")));
	json_decref(s);
	region.worker[1].replica.reads = 1;
	s = api_status(&view);
	expect_text(s, "ops.reads", "9007199254740993");
	json_decref(s);
}

static void warnings_have_their_reasons(void **state)
{
	json_t *h;

	(void)state;
	region.memory_huge = 0;
	service.peer[2].age_ns = 3000000000;
	fill_worker(0, 990, 6 << 20);
	fill_worker(1, 990, 6 << 20);
	h = api_health(&view);
	expect_text(h, "schema", "cairn.health/1");
	assert_true(json_is_true(at(h, "healthy"))); /* the other's death is not its failure */
	expect_warnings(at(h, "reasons"), "CAIRN-0102 CAIRN-0103 CAIRN-0104 CAIRN-0101");
	json_decref(h);
	service.peer[2].age_ns = 0;
	fill_worker(1, 0, 0);
	h = api_health(&view);
	assert_true(json_is_true(at(h, "healthy")));
	expect_warnings(at(h, "reasons"),
			"CAIRN-0103 CAIRN-0104 CAIRN-0101"); /* one worker is enough */
	json_decref(h);
	/* The store refuses, the log does not yet: each says its own. */
	region.worker[0].space = SPACE_LOW;
	h = api_health(&view);
	assert_non_null(strstr(json_string_value(at(json_array_get(at(h, "reasons"), 0), "text")),
			       "need space are being rejected"));
	assert_non_null(strstr(json_string_value(at(json_array_get(at(h, "reasons"), 1), "text")),
			       "will soon be rejected"));
	json_decref(h);
	region.worker[0].space = SPACE_OK;
	service.peer[2].age_ns = CONTROL_NEVER;
	config.memory_hugepages = CONFIG_HUGEPAGES_NEVER;
	region.worker[1].updated_ns = 1;
	h = api_health(&view);
	assert_true(json_is_false(at(h, "healthy")));
	expect_warnings(at(h, "reasons"), "CAIRN-0109 CAIRN-0102 CAIRN-0103 CAIRN-0104");
	json_decref(h);
}

static void expect_read_mode(const char *mode, const char *reason)
{
	json_t *h = api_health(&view);

	expect_text(h, "read_mode.mode", mode);
	expect_text(h, "read_mode.reason", reason);
	json_decref(h);
}

static void the_read_mode_has_a_reason(void **state)
{
	(void)state;
	expect_read_mode("confirmed", "unknown_machine");
	config.machine = MACHINE_PHYSICAL;
	expect_read_mode("lease", "physical_machine");
	config.machine = MACHINE_VIRTUAL;
	expect_read_mode("confirmed", "virtual_machine");
	service.conf.voters = 3;
	expect_read_mode("lease", "every_majority");
	config.cluster_reads = CONFIG_READS_LEASE;
	expect_read_mode("lease", "configured");
}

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
	/* Cut off from 2; 0 hears it, or does not, either. */
	service.peer[2].age_ns = 3000000000;
	disconnected[0] = i == 19 ? 0 : 4;
	s->engine = service.engine = ENGINE_RAFT;
	if (i == 25)
		s->copies_min = 3;
}

/* The situations of words_of_the_cluster, made of a healthy one. */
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

static void expect_last(json_t *warnings, const char *part)
{
	json_t *last = json_array_get(warnings, json_array_size(warnings) - 1);

	assert_non_null(strstr(json_string_value(at(last, "text")), part));
}

/* One word for the cluster, one for each node, in every situation. */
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

/* A node that moved, and one that speaks from where nobody expects it, name both addresses. */
static void addresses_are_named(void **state)
{
	static const uint32_t stray[NODES_MAX] = { [2] = 0x0a4d0009 };
	json_t *s;

	service.state.node[1].ip = 0x0a4d004d;
	s = api_status(&view);
	expect_text(s, "state", "SERVING"); /* the next state agreed on says where it is */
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

/* Two want one name: who does not get it says so. */
static void a_name_that_is_taken_is_named(void **state)
{
	json_t *s;

	(void)state;
	snprintf(service.state.node[1].name, sizeof(service.state.node[1].name), "node1");
	s = api_status(&view);
	expect_warnings(at(s, "warnings"), ""); /* soon it is its name */
	json_decref(s);
	snprintf(service.state.node[2].name, sizeof(service.state.node[2].name), "b");
	s = api_status(&view);
	expect_warnings(at(s, "warnings"), "CAIRN-0133");
	expect_last(at(s, "warnings"),
		    "\"b\" is already used by node 2, so the cluster still calls this node node1");
	json_decref(s);
}

/* A cairnd that was replaced alone: the old dataplane serves, and little of it can be read. */
static void an_older_dataplane_is_named(void **state)
{
	json_t *s;

	(void)state;
	view.service = NULL;
	view.foreign = true;
	s = api_status(&view);
	expect_text(s, "state", "SERVING");
	expect_text(s, "cluster.state", "UNKNOWN");
	assert_true(json_is_true(at(s, "healthy")));
	expect_warnings(at(s, "warnings"), "CAIRN-0132");
	json_decref(s);
}

/* It is called what its file says; without a word there, what it was added under. */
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

/* Formatted for another engine it takes no part, and says so, until it is removed. */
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

/* A disk that runs twice is named by the process that is refused, and by all others. */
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

/* A witness that was just added is heard before its vote counts: it is not said to vote. */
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

/* Engine raft: who was away for long stays a member, and does not serve before it has copied. */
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
	/* No leader to copy from: there is nothing to wait for. */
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

static void events_are_sentences(void **state)
{
	static struct events events;
	char text[EVENTS_TEXT_BYTES];
	struct control_event e = { .node = 2, .value = 7000 };

	(void)state;
	for (e.note = 1; e.note < NOTE_COUNT; e.note++) {
		cluster_note_text(&service.state, &e, text, sizeof(text));
		assert_true(strlen(text) > 10 && !strstr(text, "%"));
		assert_string_not_equal(cluster_note_name(e.note), "unknown");
		events_add_note(&events, 1700000000123000000, &service.state, &e);
	}
	e.note = NOTE_DEAD;
	assert_string_equal(cluster_note_text(&service.state, &e, text, sizeof(text)),
			    "node 2 (node2) is dead: incarnation 7000 has exited");
	e.value = 0;
	assert_string_equal(cluster_note_text(&service.state, &e, text, sizeof(text)),
			    "node 2 (node2) stopped responding and is presumed dead");
	e.value = 7000;
	e.note = NOTE_SLOW_LINK;
	assert_string_equal(cluster_note_text(&service.state, &e, text, sizeof(text)),
			    "node 2 (node2) is slow: its shortest round trip takes 7 us");
	struct membership_state next = { .epoch = 7000, .members = 1, .shadows = 2 };

	for (int n = 0; n < 4; n++)
		next.node[n].want = n < 3 ? WANT_DATA : WANT_WITNESS;
	e.note = NOTE_VIEW;
	assert_string_equal(cluster_note_text(&next, &e, text, sizeof(text)),
			    "new view committed: epoch 7000, which excludes node 2");
	events_add(&events, 0, "x", -1, "bytes \n\xff");
	json_t *list = events_json(&events, NOTE_COUNT - 2);
	assert_int_equal(json_array_size(at(list, "events")), 2);
	json_t *last = json_array_get(at(list, "events"), 1);
	expect_text(last, "text", "bytes ??");
	expect_text(json_array_get(at(list, "events"), 0), "time", "2023-11-14T22:13:20.123Z");
	expect_text(list, "last", json_string_value(at(last, "sequence")));
	json_decref(list);
	for (uint32_t i = 0; i < 2 * EVENTS_MAX; i++)
		events_add(&events, i, "many", 0, "x");
	list = events_json(&events, 1);
	assert_int_equal(json_array_size(at(list, "events")), EVENTS_ANSWER_MAX);
	assert_true(json_is_true(at(list, "more")));
	json_decref(list);
}

static void the_disk_backend_is_told(void **state)
{
	json_t *s = api_status(&view);

	(void)state;
	expect_text(s, "dataplane.disk", "io_uring");
	assert_true(json_is_true(at(s, "dataplane.direct")));
	json_decref(s);
	region.disk_direct = 0;
	s = api_status(&view);
	assert_true(json_is_false(at(s, "dataplane.direct")));
	expect_warnings(at(s, "warnings"), "CAIRN-0110");
	json_decref(s);
	region.disk_direct = 1;
	region.disk_uring = 0;
	s = api_status(&view);
	expect_text(s, "dataplane.disk", "pwritev2");
	assert_true(json_is_true(at(s, "healthy")));
	expect_warnings(at(s, "warnings"), "");
	json_decref(s);
}

static void a_failed_disk_is_named(void **state)
{
	(void)state;
	region.state = DATAPLANE_DISK_FAILED;
	region.worker[1].disk_error = -5;
	json_t *h = api_health(&view);
	assert_true(json_is_false(at(h, "healthy")));
	expect_text(h, "state", "DISK_FAILED");
	expect_warnings(at(h, "reasons"), "CAIRN-0105 CAIRN-0111");
	expect_text(json_array_get(at(h, "reasons"), 0), "text",
		    "the log of worker 1 failed: Input/output error");
	json_decref(h);
	struct problem small = { .id = PROBLEM_NONE };
	region.worker[1].state = DATAPLANE_DISK_FAILED;
	assert_false(api_too_small(&view, &small));
	region.worker[1].disk_error = 0; /* no error of the disk: what it copied did not fit */
	assert_true(api_too_small(&view, &small)); /* one large value */
	fill_worker(1, 980, 0);
	h = api_health(&view);
	expect_warnings(at(h, "reasons"), "CAIRN-0205 CAIRN-0111 CAIRN-0103");
	json_decref(h);
	/* Its next life says so, too, before it fails in turn. */
	assert_true(api_too_small(&view, &small));
	view.small = &small;
	h = api_health(&view);
	expect_warnings(at(h, "reasons"), "CAIRN-0205 CAIRN-0111 CAIRN-0103");
	json_decref(h);
	region.state = region.worker[1].state = DATAPLANE_SERVING;
	fill_worker(1, 0, 0);
	assert_false(api_too_small(&view, &small));
	h = api_health(&view);
	expect_warnings(at(h, "reasons"), "CAIRN-0205");
	json_decref(h);
	view.small = NULL;
}

static void a_port_that_is_gone_is_named(void **state)
{
	struct problem port = { .id = PROBLEM_NONE };

	(void)state;
	view.port = &port;
	json_t *h = api_health(&view);
	expect_warnings(at(h, "reasons"), "");
	json_decref(h);
	problem_set(&port, PROBLEM_NIC_UNUSABLE, "no interface eth1");
	h = api_health(&view);
	expect_warnings(at(h, "reasons"), "CAIRN-0209");
	json_decref(h);
	view.port = NULL;
}

static void a_node_without_dataplane(void **state)
{
	static const struct {
		enum supervisor_state state;
		const char *word, *warnings;
	} cases[] = {
		{ SUPERVISOR_STOPPED, "STOPPED", "CAIRN-0108" },
		{ SUPERVISOR_STOPPING, "STOPPING", "CAIRN-0108" },
		{ SUPERVISOR_RUNNING, "STARTING", "CAIRN-0129" },
		{ SUPERVISOR_WAITING, "STARTING", "CAIRN-0106" },
		{ SUPERVISOR_FAILED, "FAILED", "CAIRN-0107 CAIRN-0202" },
	};

	(void)state;
	view.region = NULL;
	view.service = NULL;
	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		supervisor.state = cases[i].state;
		supervisor.failure.id = PROBLEM_NONE;
		if (i >= 3)
			problem_set(&supervisor.failure, PROBLEM_NOT_FORMATTED, "not formatted");
		json_t *s = api_status(&view);
		expect_text(s, "state", cases[i].word);
		assert_true(json_is_false(at(s, "healthy")));
		expect_warnings(at(s, "warnings"), cases[i].warnings);
		expect_text(s, "node.incarnation", "0");
		expect_number(s, "store.keys", 0);
		json_decref(s);
	}
}

/* first_text: of the reasons that health gives; what a service manager is told goes with it. */
static void first_text(const char *reason, const char *told)
{
	char text[PROBLEM_TEXT_BYTES];
	json_t *h = api_health(&view);

	expect_text(h, "state", region.state == DATAPLANE_RECOVERING ? "RECOVERING" : "STARTING");
	expect_text(json_array_get(at(h, "reasons"), 0), "text", reason);
	json_decref(h);
	api_reason(&view, text);
	assert_string_equal(text, told ? told : reason);
}

/* Who starts says what it is at, and who waits for its next start until when, and why. */
static void starting_has_a_reason(void **state)
{
	(void)state;
	region.state = DATAPLANE_STARTING;
	first_text("the node is opening its log files and the port memif:x:1", NULL);
	region.state = region.worker[1].state = DATAPLANE_RECOVERING;
	region.worker[0].state = DATAPLANE_WAITING;
	first_text("the node is replaying its logs: 1 of 2 done", NULL);
	region.state = DATAPLANE_STARTING;
	view.region = NULL;
	first_text("the node is opening its log files and the port memif:x:1", NULL);
	supervisor.state = SUPERVISOR_WAITING;
	supervisor.quick_deaths = 4;
	supervisor.deadline_ns = view.now_ns + 1500000000;
	problem_set(&supervisor.failure, PROBLEM_NIC_UNUSABLE, "no such port");
	first_text(
		"the dataplane will restart in 2 s after 4 early exits; last failure: no such port",
		"the dataplane will restart after a delay; no such port");
	json_t *s = api_status(&view);
	expect_number(s, "dataplane.next_start_ms", 1500);
	expect_text(json_array_get(at(s, "warnings"), 0), "cure",
		    problem_default_cure(PROBLEM_NIC_UNUSABLE));
	json_decref(s);
	supervisor.failure.id = PROBLEM_NONE;
	supervisor.returning = true;
	first_text("the node was excluded from the view and is restarting to rejoin", NULL);
}

/* What the logs lie on is named, with what it means. */
static void disks_are_named(void **state)
{
	static const struct {
		enum medium_note note;
		const char *type, *warnings, *part;
	} cases[] = {
		{ MEDIUM_FINE, "ext4", "", "" },
		{ MEDIUM_FORGETS, "tmpfs", "CAIRN-0128", "is on tmpfs, an in-memory" },
		{ MEDIUM_COPIES, "btrfs", "CAIRN-0110", "on btrfs with copy-on-write" },
		{ MEDIUM_UNCHECKED_MIRROR, "btrfs", "CAIRN-0128",
		  "no checksums on a btrfs mirror" },
		{ MEDIUM_UNSAFE, "overlay", "CAIRN-0128", "overlay) is mounted with volatile" },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		region.disk_note = (uint8_t)cases[i].note;
		region.disk_uring = cases[i].note != MEDIUM_FORGETS;
		region.disk_direct = cases[i].note != MEDIUM_COPIES;
		snprintf(region.disk_type, sizeof(region.disk_type), "%s", cases[i].type);
		snprintf(region.disk_option, sizeof(region.disk_option), "volatile");
		config.memory_hugepages = CONFIG_HUGEPAGES_NEVER;
		json_t *s = api_status(&view);
		expect_text(s, "dataplane.file_system", cases[i].type);
		expect_warnings(at(s, "warnings"), cases[i].warnings);
		if (cases[i].part[0])
			expect_last(at(s, "warnings"), cases[i].part);
		json_decref(s);
	}
}

static void counters_are_summed(void **state)
{
	(void)state;
	region.worker[0].drop_wire[WIRE_BAD_MAGIC] = 3;
	region.worker[1].drop_wire[WIRE_BAD_MAGIC] = 4;
	region.worker[1].pings_answered = 2;
	region.worker[0].netdev.rx_frames = 1ull << 60;
	region.worker[0].wal.full = 9;
	json_t *c = api_counters(&view);
	json_t *list = at(c, "counters");
	expect_text(c, "schema", "cairn.counters/1");
	expect_number(c, "workers", 2);
	assert_true(json_integer_value(json_object_get(list, "wire.bad_magic")) == 7);
	assert_true(json_integer_value(json_object_get(list, "worker.pings_answered")) == 2);
	assert_true(json_integer_value(json_object_get(list, "protocol.reads")) == 20);
	assert_true(json_integer_value(json_object_get(list, "log.full")) == 9);
	assert_string_equal(json_string_value(json_object_get(list, "port.rx_frames")),
			    "1152921504606846976");
	json_decref(c);
	view.region = NULL;
	c = api_counters(&view);
	assert_int_equal(json_object_size(at(c, "counters")), 0);
	json_decref(c);
}

static void config_and_errors(void **state)
{
	struct problem p;

	(void)state;
	snprintf(config.node_data, sizeof(config.node_data), "/a \"quoted\" \\ path");
	json_t *c = api_config(&view);
	json_t *list = at(c, "settings");
	assert_string_equal(json_string_value(json_object_get(list, "node.data")),
			    "/a \"quoted\" \\ path");
	assert_true(json_integer_value(json_object_get(list, "node.id")) == 1);
	assert_string_equal(json_string_value(json_object_get(list, "memory.value_bytes")),
			    "256MiB");
	assert_true(json_is_array(json_object_get(list, "cpu.cores")));
	assert_int_equal(json_array_size(at(c, "peers")), 2);
	json_decref(c);
	problem_set(&p, PROBLEM_API_METHOD, "bytes \xff that are no text\n");
	c = api_error(&p);
	expect_text(c, "error.id", "CAIRN-0302");
	expect_text(c, "error.text", "(not UTF-8)");
	json_decref(c);
	c = api_action(&view, "stop");
	expect_text(c, "action", "stop");
	expect_text(c, "state", "SERVING");
	json_decref(c);
}

/* Ports for programs of this machine: of the running process, or none; a shorter file will do. */
static void ports_of_this_machine(void **state)
{
	struct local_region written = { LOCAL_MAGIC, 77, { 0, 40002 }, "here", { .rx_port = 3 } };
	char path[] = "/tmp/cairn-test-api-XXXXXX", file[64];
	struct local_region local;

	(void)state;
	assert_non_null(mkdtemp(path));
	snprintf(config.node_runtime, sizeof(config.node_runtime), "%s", path);
	snprintf(file, sizeof(file), "%s/" CTL_FILE_LOCAL, path);
	assert_false(region_read_local(&config, 77, &local));
	FILE *f = fopen(file, "we");
	assert_non_null(f);
	assert_int_equal(fwrite(&written, sizeof(written) - 8, 1, f), 1);
	fclose(f);
	assert_false(region_read_local(&config, 78, &local));
	assert_true(region_read_local(&config, 77, &local));
	view.local = &local;
	json_t *s = api_status(&view);
	expect_text(s, "local.place", "here");
	assert_int_equal(json_integer_value(json_array_get(at(s, "local.ports"), 1)), 40002);
	json_decref(s);
	s = api_counters(&view);
	assert_int_equal(json_integer_value(json_object_get(at(s, "counters"), "local.rx_port")),
			 3);
	json_decref(s);
	remove(file);
	remove(path);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(status_of_a_healthy_node, make_node),
		cmocka_unit_test_setup(large_numbers_are_strings, make_node),
		cmocka_unit_test_setup(warnings_have_their_reasons, make_node),
		cmocka_unit_test_setup(words_of_the_cluster, make_node),
		cmocka_unit_test_setup(addresses_are_named, make_node),
		cmocka_unit_test_setup(removed_witness_is_leaving_while_it_votes, make_node),
		cmocka_unit_test_setup(a_name_that_is_taken_is_named, make_node),
		cmocka_unit_test_setup(an_older_dataplane_is_named, make_node),
		cmocka_unit_test_setup(a_suspect_yields_only_to_a_live_member, make_node),
		cmocka_unit_test_setup(the_read_mode_has_a_reason, make_node),
		cmocka_unit_test_setup(one_name_for_all, make_node),
		cmocka_unit_test_setup(another_engine_is_named, make_node),
		cmocka_unit_test_setup(a_copied_disk_is_named, make_node),
		cmocka_unit_test_setup(a_learner_does_not_vote, make_node),
		cmocka_unit_test_setup(who_copies_says_so, make_node),
		cmocka_unit_test_setup(events_are_sentences, make_node),
		cmocka_unit_test_setup(the_disk_backend_is_told, make_node),
		cmocka_unit_test_setup(a_failed_disk_is_named, make_node),
		cmocka_unit_test_setup(a_port_that_is_gone_is_named, make_node),
		cmocka_unit_test_setup(a_node_without_dataplane, make_node),
		cmocka_unit_test_setup(starting_has_a_reason, make_node),
		cmocka_unit_test_setup(disks_are_named, make_node),
		cmocka_unit_test_setup(counters_are_summed, make_node),
		cmocka_unit_test_setup(config_and_errors, make_node),
		cmocka_unit_test_setup(ports_of_this_machine, make_node),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

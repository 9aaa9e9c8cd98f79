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

#include "mgmt/cairnd/cluster/events.h"
#include "mgmt/cairnd/monitoring/region.h"
#include "mgmt/common/ctl_proto.h"
#include "tests/unit/mgmt/api_rig.h"

static void fill_worker(int worker, uint64_t keys, uint64_t log_bytes)
{
	region.worker[worker].store_keys = keys;
	region.worker[worker].wal_remaining_bytes = (8 << 20) - log_bytes;
	region.extra[worker].stats.quota.used.of[RESOURCE_KEYS] = keys;
	region.extra[worker].stats.quota.used.of[RESOURCE_LOG] = log_bytes;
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
		cmocka_unit_test_setup(an_older_dataplane_is_named, make_node),
		cmocka_unit_test_setup(the_read_mode_has_a_reason, make_node),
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

/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the daemon's report of the capacity, and its predictions for other settings. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "mgmt/cairnd/api/api_capacity.h"
#include "mgmt/cairnd/config/config_capacity.h"
#include "mgmt/cairnd/node/hosted.h"
#include "mgmt/cairnd/node/monitor.h"
#include "replication/core/time_units.h"

#define MIB (1ull << 20)

static const char settings[] =
	"[node]\nid = 1\ndata = \"/\"\n[cluster]\nid = \"1\"\n"
	"[cpu]\nworkers = 2\n[storage]\nwal_bytes = \"64MiB\"\n"
	"[memory]\nkeys_max = 20000\nvalue_bytes = \"64MiB\"\nhugepages = \"never\"\n"
	"[net]\ndevice = \"memif:x:1\"\naddress = \"10.77.0.2/24\"\n"
	"[[peer]]\nid = 0\naddr = \"10.77.0.1\"\n[[peer]]\nid = 2\naddr = \"10.77.0.3\"\n";

static struct config config;
static struct supervisor supervisor;
static struct stats_region region;
static struct control_status service;
static struct api_view view;
static json_t *status;

static void make_service(void)
{
	service = (struct control_status) { .updated_ns = 1,
					    .installed.epoch = 9,
					    .node = 1,
					    .engine = ENGINE_RAFT,
					    .incarnation = 5,
					    .lease_left_ns = 1,
					    .conf.voters = 7 };
	config_founding(&config, ENGINE_RAFT, &service.state);
	service.state.revision = service.state.epoch = 9;
	service.state.members = 7;
	for (uint8_t n = 0; n < 3; n++) {
		service.peer[n] = (struct control_peer) { .incarnation = 5, .joined = true };
		service.state.node[n].incarnation = 5;
		service.state.capacity[n] =
			(struct capacity) { { 20000, 64 << 10, 100 << 10 }, .workers = 2 };
	}
}

/* Node 1 of three equal members, with two workers and four shards. */
static int make_node(void **state)
{
	struct problem p;

	(void)state;
	assert_int_equal(config_parse_text(settings, strlen(settings), "f", &config, &p), 0);
	assert_int_equal(config_validate(&config, "f", &p), 0);
	config_finish(&config);
	supervise_init(&supervisor, &config, "/bin/false");
	supervisor.state = SUPERVISOR_RUNNING;
	region = (struct stats_region) {
		.state = DATAPLANE_SERVING, .shard_count = 4, .worker_count = 2, .disk_direct = 1
	};
	for (int i = 0; i < 2; i++) {
		region.worker[i].wal_device_bytes = region.worker[i].wal_remaining_bytes = 64 * MIB;
		region.extra[i].stats.quota =
			(struct quota_stats) { .limit = { { 9500, 30 * MIB, 40 * MIB } },
					       .node = { 1, 1, 1 } };
	}
	make_service();
	view = (struct api_view) {
		.config = &config, .supervisor = &supervisor, .region = &region, .service = &service
	};
	return 0;
}

static void store(uint32_t shard, enum resource r, uint64_t amount)
{
	struct worker_extra *extra = &region.extra[shard % 2].stats;

	extra->shard_charge[shard][r] += (uint32_t)(amount / capacity_unit(r));
	extra->quota.used.of[r] += amount;
	region.worker[shard % 2].store_keys = extra->quota.used.of[RESOURCE_KEYS];
	region.worker[shard % 2].store_blob_used = extra->quota.used.of[RESOURCE_MEMORY];
}

static void store_evenly(enum resource r, uint64_t amount)
{
	for (uint32_t shard = 0; shard < 4; shard++)
		store(shard, r, amount / 4);
}

static json_t *field(const char *name)
{
	json_decref(status);
	status = api_status(&view);
	return json_object_get(status, name);
}

static void expect_capacity(const char *text)
{
	assert_string_equal(json_string_value(json_object_get(field("capacity"), "text")), text);
}

static const char *warning(const char *id)
{
	json_t *list = field("warnings"), *one;
	size_t i;

	json_array_foreach(list, i, one)
	{
		if (strcmp(json_string_value(json_object_get(one, "id")), id) == 0)
			return json_string_value(json_object_get(one, "text"));
	}
	return "";
}

static void the_scarcest_resource_of_the_fullest_worker_decides(void **state)
{
	(void)state;
	store_evenly(RESOURCE_KEYS, 1900);
	expect_capacity(
		"10% used, 17100 keys available, limited by [memory] keys_max on all nodes");
	store(3, RESOURCE_LOG, 10 * MIB);
	expect_capacity(
		"25% used, 60.0 MiB of log available, limited by [storage] wal_bytes on "
		"all nodes");
	service.state.members = 5;
	assert_true(json_is_null(field("capacity"))); /* its replica may be stale */
}

static void the_smallest_node_is_named(void **state)
{
	(void)state;
	service.state.capacity[2].of[RESOURCE_KEYS] = 2000;
	for (int i = 0; i < 2; i++) {
		region.extra[i].stats.quota.limit.of[RESOURCE_KEYS] = 950;
		region.extra[i].stats.quota.node[RESOURCE_KEYS] = 2;
		region.worker[i].space = SPACE_LOW;
	}
	store_evenly(RESOURCE_KEYS, 1900);
	expect_capacity("100% used, 0 keys available, limited by [memory] keys_max on node2");
	assert_string_equal(warning("CAIRN-0103"),
			    "the data uses 100% of the 1900 keys that [memory] keys_max on node2 "
			    "allows: writes that need space are being rejected");
	assert_int_equal(api_capacity_exhausted(&view), RESOURCE_COUNT); /* node 2 reports it */
	service.peer[2].age_ns = service.peer[2].raft_age_ns = CONTROL_NEVER;
	assert_int_equal(api_capacity_exhausted(&view), RESOURCE_KEYS);
}

/* A Raft shard that cannot apply an entry falls silent, which was reported as a broken link. */
static void lack_of_space_is_not_blamed_on_the_network(void **state)
{
	static const uint8_t disconnected[NODES_MAX] = { 4, 4, 3 };

	(void)state;
	view.disconnected = disconnected;
	store_evenly(RESOURCE_KEYS, 4000);
	assert_non_null(strstr(warning("CAIRN-0119"), "the link is down"));
	service.peer[2].usage.space = SPACE_OLD_FULL;
	assert_string_equal(warning("CAIRN-0119"), "");
	assert_non_null(strstr(warning("CAIRN-0205"), "(node2) has stopped replicating"));
	assert_true(
		json_is_null(json_object_get(json_array_get(field("members"), 2), "too_small")));
	service.state.capacity[2].of[RESOURCE_KEYS] = 2000;
	assert_true(
		json_is_object(json_object_get(json_array_get(field("members"), 2), "too_small")));
}

/* `refusal` is a part of the expected error, or NULL if the settings are acceptable. */
static void expect_change(struct config next, const char *refusal)
{
	struct problem p = { 0 };

	assert_int_equal(config_capacity_check_change(&view, &next, &p) < 0, refusal != NULL);
	if (refusal && !strstr(p.text, refusal))
		fail_msg("%s", p.text);
}

static void settings_that_would_fill_the_node_are_refused(void **state)
{
	struct config next = config;

	(void)state;
	store_evenly(RESOURCE_KEYS, 9600);
	next.memory_keys_max = 10200;
	expect_change(next, NULL);
	next.memory_keys_max = 10000; /* the data fits only with the reserve */
	expect_change(next, "keys_max = 10000 allows 4750 keys");
	region.worker[0].store_tombstones = region.worker[1].store_tombstones = 100;
	expect_change(next, NULL);
	next = config;
	store_evenly(RESOURCE_MEMORY, 32 * MIB);
	next.memory_value_bytes = 32 * MIB;
	expect_change(next, "value_bytes");
	next = config;
	next.storage_wal_bytes = 1ull << 60;
	next.cpu_workers = 1;
	expect_change(next, "MiB free");
}

static void more_workers_are_refused_only_for_skewed_data(void **state)
{
	struct config next = config;

	(void)state;
	next.storage_wal_bytes = 8 * MIB;
	next.cpu_workers = 3;
	store_evenly(RESOURCE_KEYS, 13000);
	expect_change(next, NULL);
	store(2, RESOURCE_KEYS, 2000);
	expect_change(next, "allows 4750 keys for the shards of worker 2 of 3");
	next.cpu_workers = 5;
	expect_change(next, "exceeds the cluster's 4 shards");
}

static void a_full_node_can_restart_and_grow(void **state)
{
	struct config next = config;
	struct problem p;

	(void)state;
	store_evenly(RESOURCE_KEYS, 19800);
	expect_change(next, NULL);
	assert_int_equal(config_capacity_check_node(&view, &next, &p), 0);
	next.memory_keys_max++;
	expect_change(next, NULL);
}

static void a_new_node_needs_a_large_enough_log(void **state)
{
	struct config next = config;
	struct problem p;

	(void)state;
	store_evenly(RESOURCE_LOG, 40 * MIB);
	next.storage_wal_bytes = 16 * MIB;
	expect_change(next, NULL); /* an existing log never shrinks */
	assert_true(config_capacity_check_node(&view, &next, &p) < 0);
	assert_non_null(strstr(p.cure, "[storage] wal_bytes"));
	next.storage_wal_bytes = 48 * MIB;
	assert_int_equal(config_capacity_check_node(&view, &next, &p), 0);
}

static void the_limit_that_is_reached_first_is_forecast(void **state)
{
	static struct monitor monitor;
	struct growth growth[RESOURCE_COUNT] = { 0 };
	char *text;
	size_t bytes;

	(void)state;
	view.growth = growth;
	store_evenly(RESOURCE_MEMORY, 30 * MIB);
	for (uint64_t hour = 1; hour <= 3; hour++) {
		view.now_ns = service.updated_ns = hour * 3600 * NSEC_PER_SEC;
		for (int i = 0; i < 2; i++)
			region.worker[i].updated_ns = view.now_ns;
		store_evenly(RESOURCE_KEYS, 760); /* 4% */
		api_capacity_sample(&view, growth);
	}
	expect_capacity(
		"50% used, 30.0 MiB of memory available, limited by [memory] value_bytes on "
		"all nodes; at this growth rate, [memory] keys_max is full within 23 hours");
	FILE *out = open_memstream(&text, &bytes);

	view.monitor = &monitor;
	api_metrics(&view, NULL, false, out);
	fclose(out);
	assert_non_null(strstr(text, "cairn_capacity_remaining_seconds{resource=\"keys\"} 79200"));
	assert_null(strstr(text, "cairn_capacity_remaining_seconds{resource=\"memory\"}"));
	free(text);
}

static void reservations_are_named(void **state)
{
	static struct hosted hosted = {
		.catalog = { .count = 2,
			     .database = { { .name = "cache", .reserved_bytes = 10 * MIB },
					   { .name = "jobs", .reserved_bytes = 20 * MIB } } },
		.spare = { .bytes = 60 * MIB, .keys = 19000, .log_bytes = 80 * MIB },
		.summary.flags = SUMMARY_HOSTED_SERVES,
	};

	(void)state;
	view.hosted = &hosted;
	json_t *object = json_object();

	api_capacity_status(&view, object);
	assert_string_equal(
		json_string_value(json_object_get(json_object_get(object, "capacity"), "text")),
		"50% used, 30.0 MiB of memory available, limited by [memory] value_bytes on all "
		"nodes; 30.0 MiB of memory reserved for hosted databases, most for jobs");
	json_decref(object);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(the_scarcest_resource_of_the_fullest_worker_decides,
				       make_node),
		cmocka_unit_test_setup(the_smallest_node_is_named, make_node),
		cmocka_unit_test_setup(the_limit_that_is_reached_first_is_forecast, make_node),
		cmocka_unit_test_setup(reservations_are_named, make_node),
		cmocka_unit_test_setup(lack_of_space_is_not_blamed_on_the_network, make_node),
		cmocka_unit_test_setup(settings_that_would_fill_the_node_are_refused, make_node),
		cmocka_unit_test_setup(more_workers_are_refused_only_for_skewed_data, make_node),
		cmocka_unit_test_setup(a_full_node_can_restart_and_grow, make_node),
		cmocka_unit_test_setup(a_new_node_needs_a_large_enough_log, make_node),
	};
	int failed = cmocka_run_group_tests(tests, NULL, NULL);

	json_decref(status);
	return failed;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/mgmt/api_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

static const char settings[] =
	"[node]\nid = 1\nname = \"b\"\ndata = \"/d\"\n"
	"[cluster]\nid = \"fedcba9876543210\"\n"
	"[memory]\nhugepages = \"auto\"\n"
	"[net]\ndevice = \"memif:x:1\"\naddress = \"10.77.0.2/24\"\n"
	"[[peer]]\nid = 0\naddr = \"10.77.0.1\"\n"
	"[[peer]]\nid = 2\naddr = \"10.77.0.3\"\n";

struct config config;
struct supervisor supervisor;
struct stats_region region;
struct control_status service;
struct api_view view;

void make_service(void)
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

int make_node(void **state)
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

json_t *at(json_t *root, const char *path)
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

void expect_number(json_t *root, const char *path, json_int_t value)
{
	assert_true(json_is_integer(at(root, path)));
	assert_true(json_integer_value(at(root, path)) == value);
}

void expect_text(json_t *root, const char *path, const char *value)
{
	assert_true(json_is_string(at(root, path)));
	assert_string_equal(json_string_value(at(root, path)), value);
}

void expect_warnings(json_t *list, const char *ids)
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

void expect_last(json_t *warnings, const char *part)
{
	json_t *last = json_array_get(warnings, json_array_size(warnings) - 1);

	assert_non_null(strstr(json_string_value(at(last, "text")), part));
}

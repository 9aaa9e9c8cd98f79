/* SPDX-License-Identifier: Apache-2.0 */
#include "perf/load/run_context.h"

#include <arpa/inet.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "dataplane/client/handle/direct.h"
#include "mgmt/common/version.h"
#include "perf/cli/bench_options.h"
#include "replication/core/time_units.h"

static json_t *cpu_model(void)
{
	FILE *f = fopen("/proc/cpuinfo", "re");
	json_t *model = NULL;
	char line[256], name[128];

	if (!f)
		return NULL;
	while (!model && fgets(line, sizeof(line), f))
		if (sscanf(line, "model name : %127[^\n]", name) == 1)
			model = json_string(name);
	fclose(f);
	return model;
}

static json_t *client_json(void)
{
	struct utsname host;

	must(uname(&host) == 0);
	return json_pack("{s:s, s:o?, s:s, s:s, s:o?, s:i}", "version", version_text, "host",
			 json_string(host.nodename), "kernel", host.release, "architecture",
			 host.machine, "cpu", cpu_model(), "cpus",
			 (int)sysconf(_SC_NPROCESSORS_ONLN));
}

static json_t *cluster_json(const struct run *r)
{
	const struct cairn *handle = load_handle(r->load);
	json_t *endpoints = json_array();
	char id[24];

	for (uint32_t i = 0; i < r->target.node_count; i++) {
		const struct target_server *server = &r->target.udp[i];
		struct in_addr address = { htonl(server->ip) };
		bool relay = server->relay || !r->target.udp_port_per_shard;
		char text[INET_ADDRSTRLEN];

		inet_ntop(AF_INET, &address, text, sizeof(text));
		json_array_append_new(
			endpoints, json_sprintf("%s%s:%u", relay ? "gw:" : "", text, server->port));
	}
	snprintf(id, sizeof(id), "%016" PRIx64, cairn_cluster(handle));
	return json_pack("{s:s, s:i, s:b, s:o}", "id", id, "shards",
			 (int)direct_shard_count(handle), "lab", r->target.dir[0] != '\0',
			 "endpoints", endpoints);
}

static json_t *settings_json(const struct run_settings *s)
{
	const struct load_config *c = &s->load;
	const char *credential = getenv("CAIRN_KEY");
	json_t *mix = json_object();

	for (uint32_t k = 0; k < CHECK_KIND_COUNT; k++)
		if (c->weight[k] > 0)
			json_object_set_new(mix, report_kind_name((enum check_kind)k),
					    json_integer(c->weight[k]));
	return json_pack(
		"{s:o, s:b, s:I, s:i, s:f, s:b, s:f, s:f, s:f, s:o, s:o, s:I, s:s, s:s, s:b}",
		"mix", mix, "read_first", c->read_first, "keys", (json_int_t)c->keys, "value_bytes",
		(int)c->value_bytes, "zipf", c->skew, "preload", !c->preloaded, "secs", s->secs,
		"warmup_s", s->warmup, "timeout_s", (double)c->timeout_ns / NSEC_PER_SEC,
		"failover_s",
		c->failover_ns ? json_real((double)c->failover_ns / NSEC_PER_SEC) : json_null(),
		"server", c->server >= 0 ? json_integer(c->server) : json_null(), "seed",
		(json_int_t)c->seed, "transport", run_options_transport(s), "idle",
		idle_policy_name(c->idle), "credential", credential && credential[0]);
}

void run_context_add(const struct run *r, json_t *result)
{
	char started[32];
	struct tm utc;

	strftime(started, sizeof(started), "%Y-%m-%dT%H:%M:%SZ", gmtime_r(&r->started, &utc));
	if (r->settings.label)
		json_object_set_new(result, "label", json_string(r->settings.label));
	json_object_set_new(result, "started", json_string(started));
	json_object_set_new(result, "client", client_json());
	json_object_set_new(result, "cluster", cluster_json(r));
	json_object_set_new(result, "settings", settings_json(&r->settings));
}

/* Returns the output of `cairnctl status -o json`, or NULL. */
static json_t *cluster_status(const struct target *target)
{
	const char *argv[] = { NULL, "status", "-o", "json", NULL, NULL, NULL };
	char error[ACCESS_ERROR_BYTES];

	if (target->dir[0]) {
		unsetenv("CAIRN_HOST");
		unsetenv("CAIRN_SOCKET");
		argv[4] = "--dir";
		argv[5] = target->dir;
	}
	return bench_cairnctl(argv, error);
}

/* Copies the fields of a NULL-terminated list that exist in `from`. */
static void copy_fields(json_t *to, const json_t *from, const char *const *names)
{
	for (; *names; names++)
		if (json_object_get(from, *names))
			json_object_set(to, *names, json_object_get(from, *names));
}

/* Only the nodes that cairnctl queried directly report their dataplane settings. */
static json_t *member_json(const json_t *member, const json_t *nodes)
{
	json_t *o = json_object();

	copy_fields(
		o, member,
		(const char *[]) { "node", "name", "address", "role", "state", "version", NULL });
	for (size_t i = 0; i < json_array_size(nodes); i++) {
		const json_t *node = json_array_get(nodes, i);

		if (json_equal(json_object_get(json_object_get(node, "node"), "id"),
			       json_object_get(member, "node")))
			copy_fields(o, json_object_get(node, "dataplane"),
				    (const char *[]) { "device", "path", "workers", "idle",
						       "hugepages", "disk", "file_system", "timers",
						       NULL });
	}
	return o;
}

void run_context_add_members(const struct run *r, json_t *result)
{
	json_t *cluster = json_object_get(result, "cluster"), *status = cluster_status(&r->target);
	const json_t *reported = json_object_get(status, "cluster");
	const json_t *members = json_object_get(status, "members");

	if (json_equal(json_object_get(reported, "id"), json_object_get(cluster, "id"))) {
		json_t *list = json_array();

		copy_fields(cluster, reported,
			    (const char *[]) { "name", "engine", "state", NULL });
		for (size_t i = 0; i < json_array_size(members); i++)
			json_array_append_new(list, member_json(json_array_get(members, i),
								json_object_get(status, "nodes")));
		json_object_set_new(cluster, "members", list);
	} else {
		bench_fail(0,
			   "the result omits the nodes' versions, because 'cairnctl status' does "
			   "not reach this cluster; set CAIRN_HOST to one of its machines");
	}
	json_decref(status);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* What the report records about the nodes: their hardware, and their state under load. */
#include <inttypes.h>
#include <math.h>

#include "mgmt/cairnctl/bench/report_priv.h"
#include "mgmt/cairnctl/provision/step.h"
#include "mgmt/cli/hosts.h"
#include "mgmt/cli/members.h"
#include "mgmt/common/error_id.h"
#include "mgmt/kv/kv_signal.h"
#include "mgmt/os/waiter.h"

#define RECOVERY_MS 60000u

json_t *report_pick(const json_t *from, const char *const *names)
{
	json_t *to = pool_keep(json_object());

	for (; *names; names++)
		json_object_set(to, *names, json_object_get(from, *names));
	return to;
}

static json_t *ask_nodes(const struct report *r, const char *path)
{
	uint32_t answered;

	return pool_keep(ask_all(r->sockets, path, &answered));
}

/* ---- qualification --------------------------------------------------------------------------- */

/* Returns the result of `cairn-bench qualify`, or NULL after a warning. */
static json_t *qualify(const struct report *r, size_t index)
{
	const struct node_status *status = r->statuses->node[index];
	const json_t *error;
	struct fleet_host host = { .name = hosts_name(status->socket) };
	struct process c = { .input = "{}", .errors = "" };
	json_t *response;

	output_note("node %" PRIu64 ": checking the hardware", status->node.id);
	if (r->is_lab) {
		response = step_qualify_config(
			ask_text(json_array_get(ask_nodes(r, CTL_PATH_CONFIG), index), "file", ""));
	} else {
		(void)hosts_run(host.name, (const char *[]) { "provision", "qualify", NULL }, &c);
		response = pool_json(&c);
	}
	if (json_object_get(response, "findings"))
		return response;
	error = json_object_get(response, CTL_FIELD_ERROR);
	output_note("warning: the report omits the hardware of %s: %s\n  fix: %s",
		    fleet_name(&host), ask_text(error, CTL_FIELD_TEXT, c.errors),
		    ask_text(error, CTL_FIELD_CURE, "check the access to that machine"));
	return NULL;
}

/*
 * Only the messages of these checks enter the report, and only if they name no file. Other checks
 * quote interfaces, whose names may contain a MAC address, or addresses and paths.
 */
static bool is_quotable(const char *check, const char *text)
{
	static const char *const checks[] = { "buffers",   "disk",	  "flush",	"governor",
					      "isolation", "latency",	  "peer",	"polling",
					      "smt",	   "write_cache", "lab_latency" };

	for (size_t i = 0; i < ARRAY_LEN(checks); i++)
		if (strcmp(check, checks[i]) == 0)
			return !strchr(text, '/');
	return false;
}

/* A node's own warnings may quote addresses, clients or a backup remote, so only their IDs stay. */
static void add_finding(json_t *node, const json_t *from)
{
	const char *check = ask_text(from, "check", ""), *text = ask_text(from, "text", "");
	const char *fix = ask_text(from, "fix", NULL);
	json_t *finding = report_pick(from, (const char *[]) { "check", "result", NULL }), *value;
	const char *name;

	if (strcmp(check, "node") == 0 && strncmp(text, "CAIRN-", 6) == 0) {
		text = pool_text("%.*s", (int)strcspn(text, ":"), text);
		fix = "see cairnctl health";
	} else if (strcmp(check, "node") == 0 || strncmp(text, "cannot ping", 11) == 0) {
		return;
	} else if (!is_quotable(check, text) || (fix && !is_quotable(check, fix))) {
		text = pool_text("the %s check: %s", check, ask_text(from, "result", ""));
		fix = fix ? "run cairn-bench qualify on the node for details" : NULL;
	}
	json_object_update_new(finding, json_pack("{s:s, s:s*}", "text", text, "fix", fix));
	json_object_foreach((json_t *)from, name, value)
	{
		if (json_is_number(value))
			json_object_set(finding, name, value);
	}
	if (strcmp(check, "flush") == 0) {
		json_object_set(node, "flush_p50_us", json_object_get(finding, "p50_us"));
		json_object_set(node, "flush_p99_us", json_object_get(finding, "p99_us"));
	}
	json_array_append(json_object_get(node, "findings"), finding);
}

/* A PCI address names only a slot. Other devices keep only their type. */
static json_t *device_of(const struct node_status *status)
{
	const char *device = status->dataplane.device;
	size_t type = strcspn(device, ":");

	return json_stringn(device, strncmp(device, "pci:", 4) == 0 || !device[type]
					    ? strlen(device)
					    : type + 1);
}

static json_t *describe_node(const struct node_status *status, const json_t *qualified)
{
	const json_t *findings = json_object_get(qualified, "findings");
	json_t *node =
		pool_keep(json_pack("{s:I, s:s, s:s, s:[]}", "node", (json_int_t)status->node.id,
				    "state", status->state, "qualification",
				    ask_text(qualified, "result", "not checked"), "findings"));

	json_object_update(node,
			   report_pick(status->dataplane.json,
				       (const char *[]) { "version", "path", "workers", "idle",
							  "hugepages", "file_system", NULL }));
	json_object_update(
		node, report_pick(json_array_get(status->ports, 0),
				  (const char *[]) { "driver", "xdp", "mtu", "queues", NULL }));
	json_object_set_new(node, "device", device_of(status));
	json_object_update(
		node,
		report_pick(json_object_get(qualified, "inventory"),
			    (const char *[]) { "system", "cpu", "cpus", "numa_nodes", "memory_mib",
					       "kernel", "disks", "nics", "link_mbit_s", NULL }));
	json_object_set(node, "rtt_us", json_object_get(qualified, "rtt_us"));
	for (size_t i = 0; i < json_array_size(findings); i++)
		add_finding(node, json_array_get(findings, i));
	return node;
}

/* The floor is a lower bound, so it takes the best-placed coordinator and the fastest disk. */
static void lower_floor(json_t *floor, const json_t *node, const char *name)
{
	double us = report_number(node, name);

	if (us > 0 && (!json_object_get(floor, name) || us < report_number(floor, name)))
		json_object_set(floor, name, json_object_get(node, name));
}

/* An idle node answers a heartbeat late, so a lone read may show a much shorter round trip. */
static void bound_round_trip(json_t *floor, const json_t *result)
{
	const json_t *read = json_object_get(json_object_get(result, "lone"), "get");
	double us = report_number(read, "p50_us");
	bool is_shorter = us > 0 && us < report_number(floor, "rtt_us");

	if (is_shorter)
		json_object_set(floor, "rtt_us", json_object_get(read, "p50_us"));
	json_object_set_new(floor, "rtt_source", json_string(is_shorter ? "read" : "heartbeats"));
}

/* The nodes take turns, because they may share a disk. */
void report_qualify(struct report *r)
{
	json_t *nodes = json_array(), *floor = json_object();

	for (size_t i = 0; i < r->statuses->count; i++) {
		json_t *node = describe_node(r->statuses->node[i],
					     kv_signal_caught() ? NULL : qualify(r, i));

		json_array_append(nodes, node);
		if (strcmp(ask_text(node, "state", ""), CTL_STATE_SERVING) != 0)
			continue;
		lower_floor(floor, node, "flush_p50_us");
		lower_floor(floor, node, "rtt_us");
	}
	bound_round_trip(floor, r->result);
	json_object_set_new(r->result, "nodes", nodes);
	json_object_set_new(r->result, "floor", floor);
}

/* ---- under load ------------------------------------------------------------------------------ */

struct snapshot {
	const struct status_set *statuses;
	const json_t *counters;
	uint64_t at_ms;
};

static struct snapshot take_snapshot(const struct report *r)
{
	struct snapshot s = { .counters = ask_nodes(r, CTL_PATH_COUNTERS) };

	s.statuses = pool_keep_statuses(ask_statuses(r->sockets));
	s.at_ms = clock_now_ms();
	return s;
}

/* Returns the growth of a counter, whose name has a dot, or of a figure of the main port. */
static double growth(const struct snapshot s[2], size_t index, const char *name)
{
	const json_t *objects[2];

	for (int i = 0; i < 2; i++) {
		const json_t *ports = s[i].statuses->node[index]->ports;

		objects[i] =
			strchr(name, '.')
				? json_object_get(json_array_get(s[i].counters, index), "counters")
				: json_array_get(ports, 0);
	}
	return objects[0]
		       ? fmax(0, report_number(objects[1], name) - report_number(objects[0], name))
		       : 0;
}

static json_t *node_load(const struct report *r, const struct snapshot s[2], size_t i)
{
	uint64_t id = r->statuses->node[i]->node.id;
	const struct member_status *member =
		member_status_or_empty(members_at(s[1].statuses->node[i], id));
	const json_t *node = json_array_get(json_object_get(r->result, "nodes"), i);
	double polls = growth(s, i, "worker.polls"), speed = report_number(node, "link_mbit_s");
	double mbit_s = fmax(growth(s, i, "rx_bytes"), growth(s, i, "tx_bytes")) * 8e-3 /
			(double)(s[1].at_ms - s[0].at_ms);
	double drops = growth(s, i, "rx_dropped") + growth(s, i, "tx_dropped");
	double frames = growth(s, i, "rx_frames") + growth(s, i, "tx_frames");

	return json_pack("{s:I, s:f, s:f, s:f, s:o*, s:f}", "node", (json_int_t)id, "busy_percent",
			 100 * (polls - growth(s, i, "worker.polls_idle")) / fmax(polls, 1),
			 "cpu_wait_percent", report_number(member->load, "wait_permille") / 10,
			 "mbit_s", mbit_s, "link_percent",
			 speed > 0 ? json_real(100 * mbit_s / speed) : NULL, "dropped_percent",
			 100 * drops / fmax(frames + drops, 1));
}

static uint64_t count_exclusions(const struct node_status *status)
{
	uint64_t count = 0;

	MEMBER_STATUS_FOREACH (member, status)
		count += member->evictions;
	return count;
}

static uint64_t count_members(const struct node_status *status)
{
	return node_status_or_empty(status)->cluster.members;
}

bool report_lost_member(struct report *r)
{
	const struct node_status *before = r->last_status ? r->last_status : r->status;
	uint64_t start_ms = clock_now_ms();

	r->last_status = pool_keep_statuses(ask_statuses(r->sockets))->best;
	r->query_ms = clock_now_ms() - start_ms;
	return count_exclusions(r->last_status) > count_exclusions(before) ||
	       min_u64(count_members(before), count_members(r->last_status)) <
		       count_members(r->status);
}

int report_await_members(struct report *r)
{
	struct waiter waiter = waiter_start(RECOVERY_MS, 500);

	waiter.interruptible = true;
	while (report_lost_member(r))
		if (!waiter_pause(&waiter))
			return output_fail(CTL_EXIT_FAILED, ERROR_REPORT_FAILED, "cairnctl health",
					   "a node was excluded, and has not returned");
	return CTL_EXIT_OK;
}

/* A missing response would read as an idle node, and so hide the bottleneck. */
static bool is_complete(const struct report *r, const struct snapshot *s)
{
	for (size_t i = 0; i < r->statuses->count; i++)
		if (node_status_is(r->statuses->node[i], CTL_STATE_SERVING) &&
		    (s->statuses->node[i]->trouble || ask_trouble(json_array_get(s->counters, i))))
			return false;
	return true;
}

void report_observe(const struct report *r, json_t *step)
{
	const char *hosts = args_option(r->call, "hosts");
	const char *period = pool_text("--for=%ums", REPORT_OBSERVE_MS);
	json_t *nodes = json_array();
	struct process c = { 0 };
	struct snapshot s[2];

	hosts_start(NULL,
		    (const char *[]) { "latency", period, "--output=json", hosts ? "--hosts" : NULL,
				       hosts, NULL },
		    &c);
	s[0] = take_snapshot(r);
	clock_sleep_ms(REPORT_OBSERVE_MS);
	s[1] = take_snapshot(r);
	for (size_t i = 0; i < r->statuses->count; i++)
		json_array_append_new(nodes, node_load(r, s, i));
	if (is_complete(r, &s[0]) && is_complete(r, &s[1]))
		json_object_set(step, "nodes", nodes);
	json_decref(nodes);
	(void)pool_finish(&c);
	const json_t *verdict = json_object_get(pool_json(&c), "verdict");

	if (verdict)
		json_object_set(step, "slowest_stage",
				report_pick(verdict, (const char *[]) { "cause", "at", "node", "us",
									NULL }));
}

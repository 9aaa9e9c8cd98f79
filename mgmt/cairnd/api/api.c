/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/api/api_priv.h"
#include "mgmt/cairnd/api/api_read_mode.h"

#include <stdio.h>

#include "dataplane/port/netdev_device.h"
#include "mgmt/cairnd/api/api_capacity.h"
#include "mgmt/cairnd/api/api_certificates.h"
#include "mgmt/cairnd/api/api_hosted.h"
#include "mgmt/cairnd/api/api_ports.h"
#include "mgmt/cairnd/node/verification.h"
#include "mgmt/cairnd/node/followed.h"
#include "mgmt/cairnd/node/monitor.h"
#include "mgmt/cairnd/supervision/backups.h"
#include "mgmt/common/backup_schedule.h"
#include "mgmt/common/config_timers.h"
#include "mgmt/common/version.h"

#define EXACT_MAX (1ull << 53) /* above it a JSON number loses bits in most readers */

json_t *api_number(uint64_t n)
{
	char text[24];

	if (n <= EXACT_MAX)
		return json_integer((json_int_t)n);
	snprintf(text, sizeof(text), "%llu", (unsigned long long)n);
	return json_string(text);
}

json_t *api_id_text(uint64_t id, const char *format)
{
	return json_sprintf(format, (unsigned long long)id);
}

json_t *api_text(const char *bytes)
{
	json_t *string = json_string(bytes);

	return string ? string : json_string("(not UTF-8)");
}

void api_set(json_t *object, const char *name, json_t *value)
{
	must(json_object_set_new(object, name, value) == 0);
}

json_t *api_answer(const char *schema)
{
	json_t *object = json_object();

	must(object != NULL);
	api_set(object, CTL_FIELD_SCHEMA, json_string(schema));
	return object;
}

bool api_other_engine(const struct api_view *view, struct problem *p)
{
	char text[PROBLEM_TEXT_BYTES];
	struct cluster_look look = api_look(view);

	if (strcmp(api_state(view), CTL_NODE_ENGINE) != 0)
		return false;
	cluster_other_engine_text(&look, text);
	problem_set(p, PROBLEM_OTHER_ENGINE, "%s", text);
	return true;
}

json_t *api_problem(const struct problem *p)
{
	json_t *object = json_object();
	char code[16];

	must(object != NULL);
	api_set(object, CTL_FIELD_ID, json_string(problem_code(p->id, code)));
	api_set(object, CTL_FIELD_TEXT, api_text(p->text));
	api_set(object, CTL_FIELD_CURE, api_text(p->cure));
	return object;
}

bool api_healthy(const struct api_view *view)
{
	struct cluster_look look = api_look(view);
	const char *state = api_state(view);
	struct totals totals;

	if (strcmp(state, CTL_STATE_SERVING) != 0 && strcmp(state, CTL_NODE_VOTING) != 0)
		return false;
	totals_sum(view->region, &totals);
	if (api_stalled(view, &totals) || totals.log_wait_ds != 0)
		return false;
	/* Of another release's dataplane no more is known than what it says itself. */
	return view->foreign || cluster_state_is_available(cluster_status(&look));
}

/* ---- status ---------------------------------------------------------------------------------- */

static json_t *status_node(const struct api_view *view)
{
	const struct config *c = view->config;
	char ip[16];

	return json_pack("{s:I, s:s, s:s, s:I, s:o}", "id", (json_int_t)c->node_id, "name",
			 api_name(view), "address", config_ip_text(c->net_address.ip, ip), "port",
			 (json_int_t)c->net_port, "incarnation",
			 api_id_text(view->region ? view->region->incarnation : 0, "%llu"));
}

/* idle_name: how its workers idle; what they were told to may not be possible with their port. */
static const char *idle_name(const struct stats_region *r)
{
	static const char *const names[] = { "adaptive", "spin", "wait" };

	return names[r && r->idle_spin < ARRAY_LEN(names) ? r->idle_spin : 0];
}

static json_t *status_dataplane(const struct api_view *view)
{
	const struct stats_region *r = view->region;
	uint64_t uptime_ns = r && view->now_ns > r->started_ns ? view->now_ns - r->started_ns : 0;
	const struct supervisor *s = view->supervisor;
	bool waits = s->state == SUPERVISOR_WAITING;
	uint64_t next_ns = waits ? s->deadline_ns - min_u64(s->deadline_ns, view->now_ns) : 0;

	return json_pack(
		"{s:i, s:o, s:i, s:i, s:i, s:s, s:b, s:s, s:s, s:b, s:s, s:o, s:s?, s:s, s:s}",
		"pid", view->supervisor->pid, "uptime_ms", api_number(uptime_ns / 1000000u),
		"restarts", (int)view->supervisor->restarts, "returns",
		(int)view->supervisor->returns, "workers", (int)view->config->cpu_workers, "idle",
		idle_name(r), "hugepages", r && r->memory_huge, "device", view->config->net_device,
		"disk",
		!r		? ""
		: r->disk_uring ? "io_uring"
				: "pwritev2",
		"direct", r && r->disk_direct, "file_system", r ? r->disk_type : "",
		"next_start_ms", waits ? api_number(next_ns / 1000000u) : json_null(), "version",
		monitor_version(view->monitor, view, (uint8_t)view->config->node_id), "path",
		netdev_device_path(view->config->net_device,
				   r && !view->foreign ? r->port[0].xdp : PORT_XDP_NONE),
		"timers", config_timers_name(view->config));
}

static void status_totals(const struct api_view *view, const struct totals *t, json_t *object)
{
	static const char *const spaces[] = { "OK", "LOW", "FULL" };
	const struct replica_counters *c = &t->replica;
	uint64_t left_s =
		view->growth ? growth_left_s(&view->growth[RESOURCE_LOG], view->now_ns) : 0;

	api_set(object, CTL_FIELD_STORE,
		json_pack("{s:o, s:o, s:o, s:o, s:o, s:s, s:o?}", "keys", api_number(t->keys),
			  "tombstones", api_number(t->tombstones), "keys_max",
			  api_number(t->keys_max), "bytes", api_number(t->blob_used), "bytes_max",
			  api_number(t->blob_bytes), "space", spaces[t->space < 3 ? t->space : 2],
			  "percent", t->keys_max != 0 ? api_number(t->store_permille / 10) : NULL));
	api_set(object, CTL_FIELD_LOG,
		json_pack("{s:o, s:o, s:o, s:o, s:o}", "bytes",
			  api_number(t->log_bytes - t->log_remaining), "bytes_max",
			  api_number(t->log_bytes), "percent",
			  t->log_bytes != 0 ? api_number(t->log_permille / 10) : json_null(),
			  "left_s", left_s != 0 ? api_number(left_s) : json_null(), "waits_ms",
			  t->log_wait_ds != 0 ? api_number(t->log_wait_ds * 100u) : json_null()));
	api_set(object, CTL_FIELD_RECOVERY,
		json_pack("{s:o, s:o, s:o}", "records", api_number(view->region->recovered_records),
			  "torn_bytes", api_number(view->region->recovered_torn_bytes),
			  "duration_us", api_number(view->region->recovery_ns / 1000u)));
	api_set(object, CTL_FIELD_OPS,
		json_pack("{s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "reads",
			  api_number(c->reads), "writes", api_number(c->writes), "deletes",
			  api_number(c->deletes), "cas", api_number(c->cas), "incrs",
			  api_number(c->incrs), "commits", api_number(c->commits), "retransmits",
			  api_number(c->retransmits), "replays", api_number(c->replays), "open",
			  api_number(t->ops_open)));
}

/* Who leads each shard, engine raft; another node leads where this one says so, too. */
static json_t *status_leaders(const struct stats_region *r)
{
	json_t *list = json_array();

	must(list != NULL);
	for (uint16_t s = 0; s < r->shard_count && s < SHARDS_MAX; s++) {
		uint8_t leader = totals_leader(r, s);

		json_array_append_new(list,
				      leader < NODES_MAX ? json_integer(leader) : json_null());
	}
	return list;
}

/* What each node lacks of the shards that this one leads; null: not known. */
static json_t *status_lag(const struct stats_region *r)
{
	json_t *list = json_array();

	must(list != NULL);
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		uint64_t lag = 0;

		for (uint16_t i = 0; i < totals_workers(r); i++)
			if (r->worker[i].led != 0)
				lag = max_u64(lag, r->worker[i].lag[n]);
		json_array_append_new(list,
				      lag == STATS_LAG_UNKNOWN ? json_null() : api_number(lag));
	}
	return list;
}

static bool leads(const struct stats_region *r)
{
	uint32_t led = 0;

	for (uint16_t i = 0; i < totals_workers(r); i++)
		led += r->worker[i].led;
	return led != 0;
}

static json_t *status_local(const struct local_region *local)
{
	json_t *ports = json_array();

	must(ports != NULL);
	for (uint8_t n = 0; n < NODES_MAX; n++)
		json_array_append_new(ports, json_integer(local->port[n]));
	return json_pack("{s:o, s:o}", "place", api_text(local->place), "ports", ports);
}

json_t *api_status(const struct api_view *view)
{
	static const struct stats_region nothing;
	const struct stats_region *r = view->region ? view->region : &nothing;
	struct api_view seen = *view;
	struct cluster_look look = api_look(view);
	json_t *object = api_answer(CTL_SCHEMA_STATUS);
	struct totals totals;
	uint32_t heard = 0, peers = cluster_peers(&look, &heard);

	totals_sum(r, &totals);
	api_set(object, CTL_FIELD_STATE, json_string(api_state(view)));
	api_set(object, CTL_FIELD_HEALTHY, json_boolean(api_healthy(view)));
	api_set(object, CTL_FIELD_NODE, status_node(view));
	api_set(object, CTL_FIELD_CLUSTER, cluster_json(&look));
	api_set(object, CTL_FIELD_MEMBERS, cluster_members_json(&look));
	api_add_monitored(view, object);
	if (look.service && look.service->state.engine == ENGINE_RAFT)
		api_set(object, "leaders", status_leaders(r));
	if (leads(r))
		api_set(object, "lag", status_lag(r));
	if (view->local)
		api_set(object, CTL_FIELD_LOCAL, status_local(view->local));
	if (api_has_redis(view))
		api_set(object, CTL_FIELD_REDIS, api_redis_status(view));
	api_set(object, "certificates", api_certificates(view));
	api_set(object, "ports", api_ports(view));
	api_set(object, CTL_FIELD_AUTH, api_auth_status(view, &totals));
	api_set(object, CTL_FIELD_READ_MODE, api_read_mode(view));
	api_set(object, CTL_FIELD_DATAPLANE, status_dataplane(view));
	api_set(object, CTL_FIELD_DAEMON,
		json_pack("{s:i, s:s, s:o}", "pid", view->daemon_pid, "version", version_text,
			  "uptime_ms",
			  api_number((view->now_ns - view->daemon_started_ns) / 1000000u)));
	api_set(object, CTL_FIELD_PEERS,
		json_pack("{s:i, s:i}", "count", (int)peers, "linked", (int)heard));
	api_set(object, CTL_FIELD_SHARDS, json_pack("{s:i}", "count", (int)r->shard_count));
	seen.region = r;
	status_totals(&seen, &totals, object);
	api_capacity_status(view, object);
	api_hosted_status(view, object);
	api_addresses_status(view, object);
	if (view->follow && view->follow->is_active)
		api_set(object, SHARED_FIELD, config_follow_status(view->follow));
	if (view->backups && view->backups->stamp != 0)
		api_set(object, BACKUP_SCHEDULE_FIELD, backups_status(view->backups));
	if (view->restorable_s != 0)
		api_set(object, BACKUP_LOSS_FIELD,
			json_integer(max_i64((int64_t)(view->unix_s - view->restorable_s), 0)));
	if (view->known_backup_s != 0)
		api_set(object, CTL_FIELD_BACKUP_AGE,
			json_integer(max_i64((int64_t)(view->unix_s - view->known_backup_s), 0)));
	api_set(object, CTL_FIELD_WARNINGS, api_warnings(view));
	api_set(object, CTL_FIELD_NOTICES, api_notices(view));
	return object;
}

json_t *api_health(const struct api_view *view)
{
	json_t *object = api_answer(CTL_SCHEMA_HEALTH), *reasons = api_warnings(view);
	bool healthy = api_redis_health(view, reasons) && api_healthy(view) &&
		       !verification_is_outvoted(view);

	api_set(object, CTL_FIELD_HEALTHY, json_boolean(healthy));
	api_set(object, CTL_FIELD_STATE, json_string(api_state(view)));
	api_set(object, CTL_FIELD_REASONS, reasons);
	api_set(object, CTL_FIELD_READ_MODE, api_read_mode(view));
	api_capacity_status(view, object);
	return object;
}

/* ---- the rest -------------------------------------------------------------------------------- */

json_t *api_config(const struct api_view *view)
{
	json_t *object = api_answer(CTL_SCHEMA_CONFIG), *settings = json_object(),
	       *peers = json_array();
	char name[64], value[CONFIG_PATH_BYTES * 2 + 64], ip[16], control[CONFIG_ENDPOINT_BYTES];

	for (uint32_t i = 0; i < config_key_count(); i++) {
		/* What TOML writes for these kinds of value, JSON reads. */
		json_t *v = json_loads(config_key_value(view->config, i, value, sizeof(value)),
				       JSON_DECODE_ANY, NULL);
		api_set(settings, config_key_name(i, name), v ? v : json_string("(not UTF-8)"));
	}
	for (uint32_t i = 0; i < view->config->peer_count; i++)
		json_array_append_new(
			peers,
			json_pack("{s:I, s:s, s:s, s:s}", "id",
				  (json_int_t)view->config->peer[i].id, "addr",
				  config_ip_text(view->config->peer[i].ip, ip), "control",
				  config_endpoint_text(&view->config->peer[i].control, control),
				  "device", view->config->peer[i].device));
	api_set(object, "file", api_text(view->config->file));
	api_set(object, "settings", settings);
	api_set(object, "peers", peers);
	return object;
}

json_t *api_action(const struct api_view *view, const char *action)
{
	json_t *object = api_answer(CTL_SCHEMA_ACTION);

	api_set(object, CTL_FIELD_ACTION, json_string(action));
	api_set(object, CTL_FIELD_STATE, json_string(api_state(view)));
	return object;
}

json_t *api_command(uint32_t number, bool done, uint64_t index)
{
	json_t *object = api_answer(CTL_SCHEMA_COMMAND);

	api_set(object, "command", api_id_text(number, "%llu"));
	api_set(object, "done", json_boolean(done));
	api_set(object, "index", api_id_text(index, "%llu"));
	return object;
}

json_t *api_error(const struct problem *p)
{
	json_t *object = api_answer(CTL_SCHEMA_ERROR);

	api_set(object, CTL_FIELD_ERROR, api_problem(p));
	return object;
}

json_t *api_node_list(uint32_t nodes)
{
	json_t *list = json_array();

	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (nodes >> n & 1)
			json_array_append_new(list, json_integer(n));
	return list;
}

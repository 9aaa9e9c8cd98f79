/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/status/node_status.h"

#include <stdlib.h>
#include <string.h>

#include "mgmt/common/backup_schedule.h"
#include "mgmt/common/ctl_proto.h"

static const char *get_text(const json_t *object, const char *name)
{
	const char *text = json_string_value(json_object_get(object, name));

	return text ? text : "";
}

static bool get_flag(const json_t *object, const char *name)
{
	return json_is_true(json_object_get(object, name));
}

/* cairnd sends a number as a string if it can exceed 2^53. */
static uint64_t to_number(const json_t *value, uint64_t otherwise)
{
	if (json_is_string(value))
		return strtoull(json_string_value(value), NULL, 10);
	return json_is_integer(value) ? (uint64_t)json_integer_value(value) : otherwise;
}

static uint64_t get_number(const json_t *object, const char *name)
{
	return to_number(json_object_get(object, name), 0);
}

static uint64_t get_optional(const json_t *object, const char *name)
{
	return to_number(json_object_get(object, name), STATUS_UNKNOWN);
}

static struct member_status parse_member(const json_t *json)
{
	const char *role = get_text(json, "role");

	return (struct member_status) {
		.exists = json != NULL,
		.node = get_number(json, "node"),
		.name = get_text(json, "name"),
		.address = get_text(json, "address"),
		.role = role,
		.state = get_text(json, CTL_FIELD_STATE),
		.version = get_text(json, "version"),
		.space = get_text(json, "space"),
		.is_data_member = strcmp(role, "member") == 0,
		.is_witness = strcmp(role, "witness") == 0,
		.is_out = strcmp(role, "out") == 0,
		.is_heard = get_flag(json, "heard"),
		.is_leader = get_flag(json, "leader"),
		.is_voter = get_flag(json, "voter"),
		.has_joined = get_flag(json, "joined"),
		.has_exited = get_flag(json, "exited"),
		.is_drained = get_flag(json, "drained"),
		.is_leaving = get_flag(json, "leaving"),
		.is_pending = get_flag(json, "pending"),
		.is_changing = get_flag(json, "changing"),
		.incarnation = get_number(json, "incarnation"),
		.evictions = get_number(json, "evictions"),
		.replaces = get_optional(json, "replaces"),
		.epoch = get_optional(json, "epoch"),
		.heard_ms = get_optional(json, "heard_ms"),
		.rtt_us = get_optional(json, "rtt_us"),
		.disk_us = get_optional(json, "disk_us"),
		.keys = get_optional(json, "keys"),
		.uptime_ms = get_optional(json, "uptime_ms"),
		.load = json_object_get(json, "load"),
		.catch_up = json_object_get(json, "catch_up"),
		.too_small = json_object_get(json, "too_small"),
	};
}

static struct cluster_status parse_cluster(json_t *json)
{
	return (struct cluster_status) {
		.json = json,
		.id = get_text(json, "id"),
		.name = get_text(json, "name"),
		.state = get_text(json, CTL_FIELD_STATE),
		.engine = get_text(json, "engine"),
		.version = get_text(json, "version"),
		.leader_name = get_text(json, "leader_name"),
		.is_raft = strcmp(get_text(json, "engine"), "raft") == 0,
		.has_quorum = get_flag(json, "quorum"),
		.is_changing = get_flag(json, "changing"),
		.revision = get_number(json, "revision"),
		.epoch = get_number(json, "epoch"),
		.term = get_number(json, "term"),
		.copies_min = get_number(json, "copies_min"),
		.voters = get_number(json, "voters"),
		.voters_heard = get_number(json, "voters_heard"),
		.members = get_number(json, "members"),
		.members_wanted = get_number(json, "members_wanted"),
		.leader = get_optional(json, "leader"),
	};
}

static void parse_node(const json_t *json, struct node_status *s)
{
	const json_t *node = json_object_get(json, CTL_FIELD_NODE);
	const json_t *error = json_object_get(json, CTL_FIELD_ERROR);
	const char *refusal = json_string_value(json_object_get(error, CTL_FIELD_TEXT));

	s->socket = get_text(json, "socket");
	s->unreachable_reason = json_string_value(json_object_get(json, "reason"));
	s->trouble = refusal ? refusal : s->unreachable_reason;
	s->state = get_text(json, CTL_FIELD_STATE);
	s->is_healthy = get_flag(json, CTL_FIELD_HEALTHY);
	s->node.exists = node != NULL;
	s->node.id = get_number(node, "id");
	s->node.port = get_number(node, "port");
	s->node.incarnation = get_number(node, "incarnation");
	s->node.name = get_text(node, "name");
	s->node.address = get_text(node, "address");
}

static void parse_membership(const json_t *json, struct node_status *s)
{
	const json_t *members = json_object_get(json, CTL_FIELD_MEMBERS);
	const json_t *leaders = json_object_get(json, "leaders");
	const json_t *lag = json_object_get(json, "lag");

	s->cluster = parse_cluster(json_object_get(json, CTL_FIELD_CLUSTER));
	s->member_count = min_u64(json_array_size(members), NODES_MAX);
	for (size_t i = 0; i < ARRAY_LEN(s->member); i++)
		s->member[i] =
			parse_member(i < s->member_count ? json_array_get(members, i) : NULL);
	s->shard_count = get_number(json_object_get(json, CTL_FIELD_SHARDS), "count");
	s->has_leaders = leaders != NULL;
	s->has_lag = lag != NULL;
	s->leader_count = min_u64(json_array_size(leaders), SHARDS_MAX);
	for (size_t shard = 0; shard < SHARDS_MAX; shard++)
		s->leader[shard] = to_number(json_array_get(leaders, shard), STATUS_UNKNOWN);
	for (size_t node = 0; node < NODES_MAX; node++)
		s->lag[node] = to_number(json_array_get(lag, node), STATUS_UNKNOWN);
}

static void parse_dataplane(const json_t *json, struct node_status *s)
{
	json_t *dataplane = json_object_get(json, CTL_FIELD_DATAPLANE);
	const json_t *store = json_object_get(json, CTL_FIELD_STORE);
	const json_t *log = json_object_get(json, CTL_FIELD_LOG);
	const json_t *local = json_object_get(json, CTL_FIELD_LOCAL);

	s->dataplane.json = dataplane;
	s->dataplane.device = get_text(dataplane, "device");
	s->dataplane.path = get_text(dataplane, "path");
	s->dataplane.version = get_text(dataplane, "version");
	s->dataplane.workers = get_number(dataplane, "workers");
	s->dataplane.uptime_ms = get_number(dataplane, "uptime_ms");
	s->dataplane.pid = get_optional(dataplane, "pid");
	s->store.space = get_text(store, "space");
	s->store.tombstones = get_number(store, "tombstones");
	s->store.keys = get_optional(store, "keys");
	s->store.percent = get_optional(store, "percent");
	s->log.percent = get_optional(log, "percent");
	s->log.waits_ms = get_optional(log, "waits_ms");
	s->local.exists = json_is_object(local);
	s->local.place = get_text(local, "place");
	for (size_t node = 0; node < NODES_MAX; node++)
		s->local.port[node] =
			to_number(json_array_get(json_object_get(local, "ports"), node), 0);
}

static void parse_services(const json_t *json, struct node_status *s)
{
	json_t *redis = json_object_get(json, CTL_FIELD_REDIS);
	json_t *auth = json_object_get(json, CTL_FIELD_AUTH);
	const json_t *shared = json_object_get(json, "shared");

	s->redis.json = redis;
	s->redis.is_healthy = get_flag(redis, CTL_FIELD_HEALTHY);
	s->redis.is_unhealthy = json_is_false(json_object_get(redis, CTL_FIELD_HEALTHY));
	s->redis.operator_socket = get_text(redis, "operator_socket");
	s->redis.connections = get_number(redis, "connections");
	s->auth.json = auth;
	s->auth.revision = json_object_get(auth, "revision");
	s->auth.peers = json_object_get(auth, "peers");
	s->auth.is_enabled = get_flag(auth, "enabled");
	s->auth.requires_clients = strcmp(get_text(auth, "clients"), "required") == 0;
	s->auth.key_file = get_text(auth, "key_file");
	s->auth.state_file = get_text(auth, "state_file");
	s->auth.local_credential = get_text(auth, "local_credential");
	s->auth.fingerprint = strtoull(get_text(auth, "fingerprint"), NULL, 16);
	s->shared.exists = shared != NULL;
	s->shared.revision = get_number(shared, "revision");
	s->shared.hosts = json_object_get(shared, "hosts");
	s->backup_loss_s = get_optional(json, BACKUP_LOSS_FIELD);
	s->backup_age_s = get_optional(json, CTL_FIELD_BACKUP_AGE);
}

static void parse_addresses(const json_t *addresses, struct node_status *s)
{
	s->address_count = min_u64(json_array_size(addresses), SERVICE_ADDRESSES_MAX);
	for (size_t i = 0; i < s->address_count; i++) {
		json_t *json = json_array_get(addresses, i);

		s->address[i] = (struct address_status) {
			.json = json,
			.address = get_text(json, "address"),
			.database = json_string_value(json_object_get(json, "database")),
			.holder = get_optional(json, "holder"),
			.is_missing = get_flag(json, "missing"),
		};
	}
}

static void find_sections(const json_t *json, struct node_status *s)
{
	s->warnings = json_object_get(json, CTL_FIELD_WARNINGS);
	s->notices = json_object_get(json, CTL_FIELD_NOTICES);
	s->slow = json_object_get(json, CTL_FIELD_SLOW);
	s->ports = json_object_get(json, "ports");
	s->certificates = json_object_get(json, "certificates");
	s->hosted = json_object_get(json, CTL_FIELD_HOSTED);
	s->backups = json_object_get(json, BACKUP_SCHEDULE_FIELD);
	s->capacity = json_object_get(json, "capacity");
	s->read_mode = json_object_get(json, CTL_FIELD_READ_MODE);
}

const struct node_status *node_status_parse(json_t *json)
{
	struct node_status *s = calloc(1, sizeof(*s));

	must(s != NULL);
	s->json = json_incref(json);
	s->references = 1;
	parse_node(json, s);
	parse_membership(json, s);
	parse_dataplane(json, s);
	parse_services(json, s);
	parse_addresses(json_object_get(json, "addresses"), s);
	find_sections(json, s);
	return s;
}

const struct node_status *node_status_ref(const struct node_status *status)
{
	if (status)
		((struct node_status *)status)->references++;
	return status;
}

void node_status_unref(const struct node_status *status)
{
	struct node_status *s = (struct node_status *)status;

	if (!s || --s->references > 0)
		return;
	json_decref(s->json);
	free(s);
}

const struct node_status *node_status_or_empty(const struct node_status *status)
{
	static const struct node_status *empty;

	if (!status && !empty)
		empty = node_status_parse(NULL);
	return status ? status : empty;
}

const struct member_status *member_status_or_empty(const struct member_status *member)
{
	return member ? member : node_status_or_empty(NULL)->member;
}

const char *node_status_text_or(const char *text, const char *otherwise)
{
	return text[0] ? text : otherwise;
}

bool node_status_is(const struct node_status *status, const char *state)
{
	return status && strcmp(status->state, state) == 0;
}

bool node_status_has_warning(const struct node_status *status, enum problem_id id)
{
	char code[16];

	problem_code(id, code);
	for (size_t i = 0; status && i < json_array_size(status->warnings); i++)
		if (strcmp(get_text(json_array_get(status->warnings, i), CTL_FIELD_ID), code) == 0)
			return true;
	return false;
}

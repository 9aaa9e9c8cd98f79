/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/monitoring/drift.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

#include "mgmt/cli/ask.h"
#include "mgmt/cli/members.h"
#include "mgmt/common/error_id.h"

#define TEXT_BYTES 1024u
#define SCHEDULE   "the backup destination" /* compared like a setting */

/* Each machine has its own value of these settings. */
static const char *const ignored[] = { "node.*",	  "net.device",	    "net.address",
				       "net.gateway",	  "net.bond_*",	    "cpu.cores",
				       "control.socket",  "cluster.shards", "cluster.engine",
				       "*copies_min",	  "*announce",	    "redis.tls_key",
				       "redis.endpoints", "cpu.io_core",    NULL };

/* For these, only whether they are set must match. */
static const char *const switches[] = { "*listen", "redis.socket", "redis.tls_*", "cluster.keys",
					NULL };

static bool matches(const char *name, const char *const *patterns)
{
	for (; *patterns; patterns++)
		if (fnmatch(*patterns, name, 0) == 0)
			return true;
	return false;
}

static bool is_set(const json_t *settings, const char *name)
{
	return ask_text(settings, name, "")[0] != '\0';
}

static bool has_gateway(const json_t *settings)
{
	return is_set(settings, "redis.listen") || is_set(settings, "redis.tls_listen");
}

/* Returns an object that maps each value of the setting to the names of the nodes that have it. */
static json_t *group_nodes(json_t *nodes, const char *name, bool only_gateways)
{
	json_t *groups = json_object(), *settings;
	const char *node;

	json_object_foreach(nodes, node, settings)
	{
		char *dumped = json_dumps(json_object_get(settings, name), JSON_ENCODE_ANY);
		const char *value = dumped;

		if (dumped && matches(name, switches))
			value = is_set(settings, name) ? "set" : "not set";
		const char *others = value ? ask_text(groups, value, NULL) : NULL;

		/* A node of an older release may lack the setting. */
		if (value && (!only_gateways || has_gateway(settings)))
			json_object_set_new(groups, value,
					    json_sprintf("%s%s%s", others ? others : "",
							 others ? ", " : "", node));
		free(dumped);
	}
	return groups;
}

static void compare(json_t *nodes, const char *name, const struct node_status *answer)
{
	bool is_tls = strncmp(name, "redis.tls_", 10) == 0;
	json_t *list = is_tls ? answer->warnings : answer->notices;
	const char *value;
	json_t *groups = group_nodes(nodes, name, is_tls), *names;
	char text[TEXT_BYTES] = "", command[TEXT_BYTES];
	const char *cure = command;

	snprintf(command, sizeof(command),
		 "unless this is intended, run: cairnctl config set %s=VALUE", name);
	if (is_tls)
		cure = "install a certificate on all nodes with: cairnctl cluster tls CERT";
	else if (strcmp(name, SCHEDULE) == 0)
		cure = "run cairnctl backups schedule again";
	json_object_foreach(groups, value, names)
	{
		size_t used = strlen(text);

		snprintf(text + used, sizeof(text) - used, "%s%.100s on %s", used ? "; " : "",
			 value, json_string_value(names));
	}
	if (json_object_size(groups) > 1)
		json_array_append_new(
			list,
			json_pack("{s:s, s:o, s:s}", CTL_FIELD_ID, ERROR_SETTINGS_DIFFER,
				  CTL_FIELD_TEXT,
				  json_sprintf("%s differs between the nodes: %s", name, text),
				  CTL_FIELD_CURE, cure));
	json_decref(groups);
}

void drift_report(const struct status_set *answers)
{
	json_t *sockets = json_array(), *nodes = json_object();
	struct status_set *data = status_set_new();
	json_t *configs, *value;
	uint32_t answered;
	const char *name;
	size_t i;

	STATUS_SET_FOREACH (answer, answers) {
		const struct member_status *member = members_at(answers->best, answer->node.id);

		if (!answer->node.exists || !member || member->is_witness)
			continue;
		json_array_append_new(sockets, json_string(answer->socket));
		status_set_add(data, answer);
	}
	configs =
		json_array_size(sockets) > 1 ? ask_all(sockets, CTL_PATH_CONFIG, &answered) : NULL;
	json_array_foreach(configs, i, value)
	{
		const struct node_status *own = data->node[i];
		json_t *settings = json_object_get(value, "settings");

		json_object_set_new(settings, SCHEDULE,
				    json_string(ask_text(own->backups, "destination", "")));
		json_object_set(nodes, own->node.name, settings);
	}
	json_object_foreach(json_object_iter_value(json_object_iter(nodes)), name, value)
	{
		if (!matches(name, ignored))
			compare(nodes, name, data->node[0]);
	}
	json_decref(configs);
	json_decref(nodes);
	status_set_free(data);
	json_decref(sockets);
}

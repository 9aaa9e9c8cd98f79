/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/config/config.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "mgmt/cairnctl/config/config_rollout.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/user.h"
#include "mgmt/common/config.h"
#include "mgmt/common/error_id.h"

#define NAME_BYTES (2 * TOML_NAME_BYTES_MAX + 32)

/* ---- get ---- */

static bool is_selected(const struct ctl_call *call, const char *name)
{
	for (unsigned i = 0; i < call->argument_count; i++) {
		size_t bytes = strlen(call->argument[i]);

		if (strncmp(name, call->argument[i], bytes) == 0 &&
		    (name[bytes] == '\0' || name[bytes] == '.'))
			return true;
	}
	return call->argument_count == 0;
}

static json_t *select_settings(const struct ctl_call *call, const json_t *config)
{
	json_t *selected = json_object(), *peer, *value;
	char name[NAME_BYTES];
	const char *field;
	size_t i;

	json_object_foreach(json_object_get(config, "settings"), field, value)
	{
		if (is_selected(call, field))
			json_object_set(selected, field, value);
	}
	json_array_foreach(json_object_get(config, "peers"), i, peer)
	{
		json_object_foreach(peer, field, value)
		{
			snprintf(name, sizeof(name), "peer.%" PRIu64 ".%s", ask_number(peer, "id"),
				 field);
			if (strcmp(field, "id") != 0 && is_selected(call, name))
				json_object_set(selected, name, value);
		}
	}
	return selected;
}

/* Adds the node to the row that has this setting and value, next to the setting's other rows. */
static void add_value(json_t *rows, const char *node, const char *name, const json_t *value)
{
	char *dumped = json_dumps(value, JSON_ENCODE_ANY);
	const char *text = json_is_string(value) ? json_string_value(value) : dumped;
	size_t i, at = json_array_size(rows);
	json_t *row, *same = NULL;

	json_array_foreach(rows, i, row)
	{
		if (strcmp(ask_text(row, "SETTING", ""), name) != 0)
			continue;
		at = i + 1;
		if (strcmp(ask_text(row, "VALUE", ""), text) == 0)
			same = row;
	}
	if (same)
		json_object_set_new(same, "NODES",
				    json_sprintf("%s,%s", ask_text(same, "NODES", ""), node));
	else
		json_array_insert_new(rows, at,
				      json_pack("{s:s, s:s, s:s}", "SETTING", name, "VALUE", text,
						"NODES", node));
	free(dumped);
}

static void print_settings(const struct ctl_call *call, const json_t *nodes)
{
	static const char *const columns[] = { "SETTING", "VALUE", "NODES", NULL };
	json_t *rows = json_array(), *node, *value;
	const char *name;
	size_t i;

	json_array_foreach(nodes, i, node)
	{
		json_object_foreach(json_object_get(node, "settings"), name, value)
		{
			add_value(rows, ask_text(node, "name", "?"), name, value);
		}
	}
	output_rows(call->format, call->no_header, columns, rows);
	json_decref(rows);
}

static void add_node(const struct ctl_call *call, json_t *nodes, const struct node_status *status,
		     const json_t *config)
{
	const char *node = status->node.name, *name;
	json_t *pending = json_object_get(config, "pending"), *change;

	json_array_append_new(nodes, json_pack("{s:s, s:o, s:O?}", "name", node, "settings",
					       select_settings(call, config), "pending", pending));
	if (json_is_null(pending))
		output_note("%s: its configuration file is invalid; cairnd --check shows why",
			    node);
	json_object_foreach(pending, name, change)
	{
		if (is_selected(call, name))
			output_note(
				"%s: its file sets %s to %s, which is not in effect; run cairnctl "
				"config apply",
				node, name, ask_text(change, "to", "?"));
	}
}

static int check_names(const struct ctl_call *call, const json_t *nodes)
{
	struct ctl_call one = { .argument_count = 1 };
	json_t *node, *value;
	const char *name;
	size_t i;

	for (unsigned a = 0; a < call->argument_count; a++) {
		bool found = false;

		one.argument[0] = call->argument[a];
		json_array_foreach(nodes, i, node)
		{
			json_object_foreach(json_object_get(node, "settings"), name, value)
			{
				found |= is_selected(&one, name);
			}
		}
		if (!found)
			return output_fail(CTL_EXIT_NOT_FOUND, ERROR_SETTING_INVALID,
					   "run cairnctl config get to list all settings",
					   "there is no setting or section '%s'",
					   call->argument[a]);
	}
	return CTL_EXIT_OK;
}

/* Returns whether every node that was queried responded. */
static bool collect(const struct ctl_call *call, const json_t *sockets, json_t *nodes)
{
	const char *only = args_option(call, "node");
	uint32_t answered;
	const struct status_set *statuses = ask_statuses(sockets);
	json_t *configs = ask_all(sockets, CTL_PATH_CONFIG, &answered);
	bool complete = true;

	for (size_t i = 0; i < statuses->count; i++) {
		const struct node_status *status = statuses->node[i];
		const json_t *config = json_array_get(configs, i);
		const char *trouble = status->trouble ? status->trouble : ask_trouble(config);

		if (only && !config_rollout_is_node(status, only))
			continue;
		if (trouble)
			output_note("%s: %s", status->socket, trouble);
		else
			add_node(call, nodes, status, config);
		complete &= !trouble;
	}
	status_set_free(statuses);
	json_decref(configs);
	return complete;
}

int config_command_get(const struct ctl_call *call)
{
	const char *only = args_option(call, "node");
	json_t *sockets, *nodes;
	int rc = ask_sockets(call, &sockets);

	if (rc)
		return rc;
	nodes = json_array();
	bool complete = collect(call, sockets, nodes);

	if (json_array_size(nodes) == 0 && only)
		rc = output_fail(CTL_EXIT_NOT_FOUND, ERROR_NODE_NOT_FOUND,
				 "check the name, and list that node's machine with --hosts",
				 "cannot reach a cairnd for node '%s'", only);
	else
		rc = json_array_size(nodes) ? check_names(call, nodes) : ask_fail_silent(call);
	if (!rc && call->format == CTL_JSON)
		rc = output_json("cairn.settings/1", json_pack("{s:O}", "nodes", nodes));
	else if (!rc)
		print_settings(call, nodes);
	json_decref(nodes);
	json_decref(sockets);
	if (!rc)
		rc = output_flush();
	return rc || complete ? rc : CTL_EXIT_UNREACHABLE;
}

/* ---- set, unset and apply ---- */

/* Takes the reference of `value`, which is NULL if the text was not UTF-8. */
static int add_setting(json_t *settings, const char *name, json_t *value)
{
	if (json_object_get(settings, name)) {
		json_decref(value);
		return output_fail(CTL_EXIT_USAGE, ERROR_SETTING_INVALID, "remove one of them",
				   "%s appears twice", name);
	}
	if (json_object_set_new(settings, name, value) < 0)
		return output_fail(CTL_EXIT_USAGE, ERROR_SETTING_INVALID, "use UTF-8",
				   "the name or value of %s is not valid text", name);
	return CTL_EXIT_OK;
}

static int roll_out(const struct ctl_call *call, json_t *settings, int rc)
{
	if (!rc)
		rc = config_rollout(call, settings);
	json_decref(settings);
	return rc;
}

int config_command_set(const struct ctl_call *call)
{
	json_t *settings = json_object();
	char name[NAME_BYTES];
	int rc = CTL_EXIT_OK;

	for (unsigned i = 0; !rc && i < call->argument_count; i++) {
		const char *word = call->argument[i], *equals = strchr(word, '=');

		snprintf(name, sizeof(name), "%.*s", (int)strcspn(word, "="), word);
		if (equals)
			rc = add_setting(settings, name, json_string(equals + 1));
		else
			rc = output_fail(CTL_EXIT_USAGE, ERROR_SETTING_INVALID,
					 "write SETTING=VALUE, such as memory.value_bytes=1GiB",
					 "'%s' has no value", word);
	}
	return roll_out(call, settings, rc);
}

int config_command_unset(const struct ctl_call *call)
{
	json_t *settings = json_object();
	int rc = CTL_EXIT_OK;

	for (unsigned i = 0; !rc && i < call->argument_count; i++)
		rc = add_setting(settings, call->argument[i], json_null());
	return roll_out(call, settings, rc);
}

/* Strings keep their quotes, so that the nodes detect a value of the wrong type. */
static json_t *value_text(const struct toml_value *v)
{
	json_t *value = v->type == TOML_STRING	  ? json_string(v->string)
			: v->type == TOML_INTEGER ? json_integer(v->integer)
			: v->type == TOML_BOOLEAN ? json_boolean(v->boolean)
						  : json_array();

	for (uint32_t i = 0; v->type == TOML_ARRAY && i < v->count; i++)
		json_array_append_new(value, v->item_type == TOML_INTEGER
						     ? json_integer(v->integers[i])
						     : json_string(""));
	char *text = json_dumps(value, JSON_ENCODE_ANY);

	json_decref(value);
	value = json_string(text);
	free(text);
	return value;
}

/* `reader` is a copy, positioned after a [[peer]] header. Returns -1 if the block has no ID. */
static int64_t find_peer_id(struct toml_reader reader)
{
	struct toml_item item;

	while (toml_next(&reader, &item) > 0 && item.kind == TOML_KEY)
		if (strcmp(item.name, "id") == 0 && item.value.type == TOML_INTEGER)
			return item.value.integer;
	return -1;
}

static int fail_file(const char *path, struct toml_pos pos, const char *text)
{
	return output_fail(CTL_EXIT_USAGE, ERROR_CONFIG_SYNTAX,
			   problem_default_cure(PROBLEM_CONFIG_SYNTAX), "%s:%u:%u: %s", path,
			   pos.line, pos.column, text);
}

static int parse_file(const char *path, const char *text, size_t bytes, json_t *settings)
{
	char section[TOML_NAME_BYTES_MAX + 24] = "", name[NAME_BYTES];
	struct toml_reader reader;
	struct toml_item item;
	int rc = CTL_EXIT_OK, more = 0;
	int64_t peer = -1;

	toml_init(&reader, text, bytes);
	while (!rc && (more = toml_next(&reader, &item)) > 0) {
		if (item.kind != TOML_KEY) {
			peer = item.kind == TOML_TABLE_ARRAY ? find_peer_id(reader) : -1;
			if (item.kind == TOML_TABLE_ARRAY && peer < 0)
				return fail_file(path, item.pos, "the block has no \"id\"");
			if (peer < 0)
				snprintf(section, sizeof(section), "%s", item.name);
			else
				snprintf(section, sizeof(section), "%s.%" PRId64, item.name, peer);
		} else if (!section[0]) {
			return fail_file(path, item.pos, "a setting appears before any table");
		} else if (peer < 0 || strcmp(item.name, "id") != 0) {
			snprintf(name, sizeof(name), "%s.%s", section, item.name);
			rc = add_setting(settings, name, value_text(&item.value));
		}
	}
	return more < 0 ? fail_file(path, reader.error_pos, reader.error) : rc;
}

static int read_file(const char *path, json_t *settings)
{
	char *text = output_allocate(CONFIG_FILE_BYTES_MAX + 1);
	uint32_t unused;
	int fd = user_open(path, &unused), rc;
	ssize_t n = fd < 0 ? -1 : 1;
	size_t bytes = 0;

	while (n > 0 && bytes <= CONFIG_FILE_BYTES_MAX) {
		n = read(fd, text + bytes, CONFIG_FILE_BYTES_MAX + 1 - bytes);
		bytes += n > 0 ? (size_t)n : 0;
	}
	if (n != 0)
		rc = output_fail(CTL_EXIT_USAGE, ERROR_CONFIG_UNREADABLE,
				 "specify a readable TOML file", "%s: cannot read: %s", path,
				 strerror(n < 0 ? user_errno(errno) : EFBIG));
	else
		rc = parse_file(path, text, bytes, settings);
	if (fd > STDIN_FILENO)
		close(fd);
	free(text);
	return rc;
}

int config_command_apply(const struct ctl_call *call)
{
	json_t *settings = json_object();

	return roll_out(call, settings,
			call->argument_count ? read_file(call->argument[0], settings)
					     : CTL_EXIT_OK);
}

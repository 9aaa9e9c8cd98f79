/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/context/context.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <inttypes.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mgmt/cairnctl/context/shared_hosts.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/chosen.h"
#include "mgmt/cli/hosts.h"
#include "mgmt/cli/members.h"
#include "mgmt/cli/pool.h"
#include "mgmt/cli/ssh.h"
#include "mgmt/common/error_id.h"
#include "mgmt/os/file.h"
#include "mgmt/os/process.h"
#include "mgmt/os/quote.h"
#include "replication/core/types.h"

#define NAME_BYTES_MAX 63u
#define ANSWER_MS      3000u

static json_t *in_use;

/* ---- files ----------------------------------------------------------------------------------- */

static const char *directory(void)
{
	if (process_variable("CAIRN_CONFIG_DIR", NULL))
		return process_variable("CAIRN_CONFIG_DIR", NULL);
	if (process_variable("XDG_CONFIG_HOME", NULL))
		return pool_text("%s/cairn", process_variable("XDG_CONFIG_HOME", NULL));
	const struct passwd *user = process_variable("HOME", NULL) ? NULL : getpwuid(geteuid());
	const char *home = user ? user->pw_dir : process_variable("HOME", NULL);

	return home ? pool_text("%s/.config/cairn", home) : NULL;
}

/* Without a directory, returns "", which names no file. */
static const char *path_of(const char *name, const char *suffix)
{
	return directory() ? pool_text("%s/%s%s", directory(), name, suffix) : "";
}

static int fail_write(const char *path, int error)
{
	return output_fail(CTL_EXIT_FAILED, ERROR_CONTEXT_STORAGE,
			   "set CAIRN_CONFIG_DIR to a directory that you can write to",
			   "cannot save the context in '%s': %s", path, strerror(error));
}

static int write_file(const char *path, const char *text)
{
	for (const char *slash = path; *slash && (slash = strchr(slash + 1, '/'));)
		(void)mkdir(pool_text("%.*s", (int)(slash - path), path), 0700);
	int rc = path[0] ? file_replace(path, text, (struct file_options) { .mode = 0600 })
			 : -ENOENT;

	return rc < 0 ? fail_write(path, -rc) : CTL_EXIT_OK;
}

static bool is_name(const char *name)
{
	size_t bytes = strspn(name,
			      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
			      "0123456789-_.");
	bool has_valid_length = bytes > 0 && bytes <= NAME_BYTES_MAX;

	/* The name must not look like a hidden file or an option. */
	return has_valid_length && !name[bytes] && !strchr("-.", name[0]);
}

int context_check_name(const char *name)
{
	if (is_name(name))
		return CTL_EXIT_OK;
	return output_fail(CTL_EXIT_USAGE, ERROR_CONTEXT_INVALID,
			   "use up to 63 letters, digits, '-', '_' or '.'",
			   "'%s' is not a valid context name", name);
}

json_t *context_names(void)
{
	json_t *names = pool_keep(json_array());
	glob_t found;

	if (!directory() ||
	    glob(pool_text("%s/*.json", QUOTE_PATTERN(directory())), 0, NULL, &found) != 0)
		return names;
	for (size_t i = 0; i < found.gl_pathc; i++) {
		const char *file = strrchr(found.gl_pathv[i], '/') + 1;
		const char *name = pool_text("%.*s", (int)(strlen(file) - strlen(".json")), file);

		if (is_name(name))
			json_array_append_new(names, json_string(name));
	}
	globfree(&found);
	return names;
}

bool context_exists(const char *name)
{
	return is_name(name) && access(path_of(name, ".json"), F_OK) == 0;
}

static const char *read_name(const char *file)
{
	char name[NAME_BYTES_MAX + 2];

	if (!file_read_line(path_of(file, ""), name, sizeof(name)) || !context_exists(name))
		return NULL;
	return pool_text("%s", name);
}

const char *context_current(void)
{
	return read_name("current");
}

const char *context_candidate(void)
{
	return read_name("candidate");
}

/* SSH must not read the host as an option, and --hosts must not split it. */
static bool is_host(const char *host)
{
	return host[0] && host[0] != '-' && !strpbrk(host, ", \t\r\n");
}

bool context_is_valid(const json_t *context)
{
	const json_t *nodes = json_object_get(context, "nodes");
	bool has_schema = strcmp(ask_text(context, "schema", ""), CONTEXT_SCHEMA) == 0;
	bool has_nodes = json_array_size(nodes) > 0 && json_array_size(nodes) <= NODES_MAX;

	for (size_t i = 0; i < json_array_size(nodes); i++) {
		const json_t *node = json_array_get(nodes, i);

		if (!json_is_integer(json_object_get(node, "node")) ||
		    !is_host(ask_text(node, "host", "")))
			return false;
	}
	return has_schema && has_nodes && ask_text(context, "cluster", "")[0];
}

static json_t *read_context(const char *name)
{
	json_t *context = pool_keep(json_load_file(path_of(name, ".json"), 0, NULL));

	if (!context_is_valid(context))
		return NULL;
	json_object_set_new(context, "name", json_string(name));
	return context;
}

json_t *context_find(const char *name)
{
	return context_exists(name) ? read_context(name) : NULL;
}

int context_load(const char *name, json_t **ret_context)
{
	if (!context_exists(name))
		return output_fail(CTL_EXIT_NOT_FOUND, ERROR_CONTEXT_INVALID,
				   "cairnctl context list", "there is no context '%s'", name);
	*ret_context = read_context(name);
	if (*ret_context)
		return CTL_EXIT_OK;
	return output_fail(
		CTL_EXIT_FAILED, ERROR_CONTEXT_STORAGE,
		pool_text("run cairnctl context delete %s, then cairnctl context set", name),
		"'%s' is not a valid context", path_of(name, ".json"));
}

void context_use_ssh(const json_t *context)
{
	if (!chosen_cluster()->ssh && ask_text(context, "ssh", "")[0])
		chosen_cluster()->ssh = pool_text("%s", ask_text(context, "ssh", ""));
}

void context_set_in_use(json_t *context)
{
	in_use = context;
}

json_t *context_in_use(void)
{
	return in_use;
}

json_t *context_of_cluster(const char *cluster)
{
	json_t *names = context_names();
	const char *used = ask_text(in_use, "name", context_current());

	if (used)
		json_array_insert_new(names, 0, json_string(used));
	for (size_t i = 0; i < json_array_size(names); i++) {
		json_t *context = read_context(json_string_value(json_array_get(names, i)));

		if (context && strcmp(ask_text(context, "cluster", ""), cluster) == 0)
			return context;
	}
	return NULL;
}

json_t *context_new(const char *name, const char *cluster)
{
	return pool_keep(json_pack("{s:s, s:s, s:s, s:s*, s:[]}", "schema", CONTEXT_SCHEMA, "name",
				   name, "cluster", cluster, "ssh", ssh_user_command(), "nodes"));
}

int context_save(const json_t *context)
{
	char *text = json_dumps(context, JSON_INDENT(2));
	int rc = write_file(path_of(ask_text(context, "name", ""), ".json"),
			    pool_text("%s\n", text));

	free(text);
	return rc;
}

int context_make_current(const char *name)
{
	int rc = write_file(path_of("current", ""), pool_text("%s\n", name));

	if (!rc)
		unlink(path_of("candidate", ""));
	return rc;
}

int context_make_candidate(const char *name)
{
	return write_file(path_of("candidate", ""), pool_text("%s\n", name));
}

int context_delete(const char *name)
{
	const char *current = context_current(), *candidate = context_candidate();

	if (candidate && strcmp(candidate, name) == 0)
		unlink(path_of("candidate", ""));
	/* No other context becomes current, because the next command would address its cluster. */
	if (current && strcmp(current, name) == 0)
		unlink(path_of("current", ""));
	unlink(path_of(name, ".key"));
	if (unlink(path_of(name, ".json")) < 0)
		return fail_write(path_of(name, ".json"), errno);
	return CTL_EXIT_OK;
}

const char *context_credential(const json_t *context)
{
	const char *path = path_of(ask_text(context, "name", ""), ".key");

	return access(path, F_OK) == 0 ? path : NULL;
}

int context_save_credential(const json_t *context, const char *text)
{
	return write_file(path_of(ask_text(context, "name", ""), ".key"), text);
}

/* ---- nodes ----------------------------------------------------------------------------------- */

const json_t *context_node(const json_t *context, const char *text)
{
	const json_t *entry;
	uint64_t id = NODES_MAX;
	size_t i;

	args_u64(text, &id);
	json_array_foreach(json_object_get(context, "nodes"), i, entry)
	{
		if (strcmp(ask_text(entry, "name", ""), text) == 0 ||
		    ask_number(entry, "node") == id)
			return entry;
	}
	return NULL;
}

const char *context_hosts(const json_t *context)
{
	const json_t *nodes = json_object_get(context, "nodes");
	const char *list = "";

	for (size_t i = 0; i < json_array_size(nodes); i++)
		list = pool_text("%s%s%s", list, i ? "," : "",
				 ask_text(json_array_get(nodes, i), "host", ""));
	return list;
}

const struct node_status *context_query(const char *host)
{
	char error[ACCESS_ERROR_BYTES] = "";
	json_t *status;
	long code;

	if (hosts_get(host, CTL_PATH_STATUS, ANSWER_MS, &code, &status, error) != 0)
		status = json_pack("{s:o}", "reason", json_string_nocheck(error));
	return pool_status(pool_keep(status));
}

bool context_is_foreign(const json_t *context, const struct node_status *status)
{
	const char *cluster = status->cluster.id;

	return context && cluster[0] && strcmp(cluster, ask_text(context, "cluster", "")) != 0;
}

/* An endpoint's position is its node's ID. */
static const char *endpoints_of(const struct node_status *status)
{
	uint64_t port = status->node.port, position = 0;
	const char *list = "";

	for (uint64_t node = 0; node < NODES_MAX; node++) {
		const struct member_status *member = members_at(status, node);

		if (!member || member->is_witness)
			continue;
		for (; position < node; position++)
			list = pool_text("%s,", list);
		list = pool_text("%s%s:%" PRIu64, list, member->address, port);
	}
	return list;
}

static bool is_current(const json_t *context, const struct node_status *status)
{
	return status->cluster.has_quorum &&
	       status->cluster.revision >= ask_number(context, "revision");
}

/*
 * Returns false if the entry's node has left. A member with another name is either a new node that
 * has reused the ID or, if the entry's host has its address, the same node after a rename.
 */
static bool follow_member(const json_t *context, json_t *entry, const struct node_status *status)
{
	const struct member_status *member = members_at(status, ask_number(entry, "node"));

	if (!member || strcmp(ask_text(entry, "name", ""), member->name) == 0)
		return member != NULL;
	const struct node_status *own = context_query(ask_text(entry, "host", ""));

	json_object_set_new(entry, "name", json_string(member->name));
	return !context_is_foreign(context, own) && strcmp(own->node.address, member->address) == 0;
}

void context_add(json_t *context, uint64_t node, const char *name, const char *host)
{
	json_array_insert_new(
		json_object_get(context, "nodes"), 0,
		json_pack("{s:i, s:s, s:s}", "node", (int)node, "name", name, "host", host));
}

void context_learn(json_t *context, const char *host, const struct node_status *status)
{
	uint64_t node = status->node.id;
	const struct member_status *member = members_at(status, node);
	const char *name = member ? member->name : node_status_text_or(status->node.name, "?");
	json_t *nodes = json_object_get(context, "nodes");
	bool current = is_current(context, status);

	for (size_t i = json_array_size(nodes); i-- > 0;) {
		json_t *entry = json_array_get(nodes, i);
		bool is_replaced = ask_number(entry, "node") == node ||
				   strcmp(ask_text(entry, "host", ""), host) == 0;

		if (is_replaced || (current && !follow_member(context, entry, status)))
			json_array_remove(nodes, i);
	}
	context_add(context, node, name, host);
	if (current)
		shared_hosts_learn(context, host, status);
	if (!current && ask_text(context, "endpoints", "")[0])
		return;
	json_object_set_new(context, "revision",
			    json_integer((json_int_t)status->cluster.revision));
	json_object_set_new(context, "endpoints", json_string(endpoints_of(status)));
}

int context_update(json_t *context, const char *host, const struct node_status *status)
{
	int lock = open(path_of(".", ""), O_RDONLY | O_CLOEXEC), rc = CTL_EXIT_OK;

	if (lock >= 0)
		(void)flock(lock, LOCK_EX);
	json_t *saved = read_context(ask_text(context, "name", ""));

	if (saved)
		json_object_update_new(context, json_deep_copy(saved));
	if (!context_is_foreign(context, status))
		context_learn(context, host, status);
	if (!context_is_foreign(context, status) && is_current(context, status) &&
	    access(path_of(".", ""), W_OK) == 0)
		shared_hosts_offer(context, host, status);
	/* A read-only context is usable as it is. */
	if (saved && !json_equal(saved, context) && access(path_of(".", ""), W_OK) == 0)
		rc = context_save(context);
	if (lock >= 0)
		close(lock);
	return rc;
}

void context_try_endpoints(json_t *context)
{
	const char *endpoints = ask_text(context, "endpoints", "");
	const char *credential = context_credential(context);
	struct process probe = { .timeout_ms = ANSWER_MS * 4ull, .options.prepare = chosen_export };
	char self[512];
	int code = PROCESS_NOT_STARTED;

	if (credential && process_sibling("cairnctl", self) == 0)
		code = pool_run(&probe,
				(const char *[]) { "env", "-u", "CAIRN_HOST",
						   pool_text("CAIRN_KEY=%s", credential), self,
						   "kv", "ttl", "probe", "--timeout=3s",
						   "--endpoints", endpoints, NULL });
	bool direct = code == CTL_EXIT_OK || code == CTL_EXIT_NOT_FOUND || code == CTL_EXIT_DENIED;

	json_object_set_new(context, "direct", json_boolean(direct));
	if (credential && !direct)
		output_note(
			"this machine gets no response over UDP from %s, so the context sends data "
			"commands over SSH",
			endpoints);
}

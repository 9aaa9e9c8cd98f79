/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/context/commands.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "mgmt/cairnctl/context/context.h"
#include "mgmt/cairnctl/context/credentials.h"
#include "mgmt/cairnctl/context/target.h"
#include "mgmt/cli/access_error.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/chosen.h"
#include "mgmt/cli/pool.h"
#include "mgmt/cli/ssh.h"
#include "mgmt/cli/user.h"
#include "mgmt/common/error_id.h"
#include "mgmt/os/saved_text.h"

int context_command_list(const struct ctl_call *call)
{
	static const char *const columns[] = {
		"NAME", "CURRENT", "CLUSTER", "DATA", "HOSTS", NULL
	};
	json_t *names = context_names(), *rows = pool_keep(json_array());
	json_t *contexts = pool_keep(json_array()), *context;
	const char *current = context_current();
	int rc = CTL_EXIT_OK;

	for (size_t i = 0; i < json_array_size(names); i++) {
		const char *name = json_string_value(json_array_get(names, i));

		if (context_load(name, &context) != CTL_EXIT_OK) {
			rc = CTL_EXIT_FAILED;
			continue;
		}
		json_array_append(contexts, context);
		json_array_append_new(
			rows,
			json_pack("{s:s, s:s, s:s, s:s, s:s}", "NAME", name, "CURRENT",
				  current && strcmp(current, name) == 0 ? "yes" : "no", "CLUSTER",
				  ask_text(context, "cluster", ""), "DATA",
				  json_is_true(json_object_get(context, "direct")) ? "udp" : "ssh",
				  "HOSTS", context_hosts(context)));
	}
	if (call->format != CTL_JSON)
		output_rows(call->format, call->no_header, columns, rows);
	else if (output_json("cairn.contexts/1",
			     json_pack("{s:s?, s:O}", "current", current, "contexts", contexts)))
		return CTL_EXIT_FAILED;
	return rc ? rc : output_flush();
}

int context_command_use(const struct ctl_call *call)
{
	return target_select(call->argument[0]);
}

int context_command_delete(const struct ctl_call *call)
{
	json_t *missing;

	return context_exists(call->argument[0]) ? context_delete(call->argument[0])
						 : context_load(call->argument[0], &missing);
}

static int read_file(const char *path, const char **ret_text)
{
	uint32_t unused;
	int fd = user_open(path, &unused);
	const char *text = fd < 0 ? NULL : pool_read(fd);

	*ret_text = "";
	if (!text)
		return output_fail(CTL_EXIT_NOT_FOUND, ERROR_CONTEXT_INVALID,
				   "specify a readable file", "cannot read '%s': %s", path,
				   strerror(errno));
	if (saved_text_is_utf16(text, strlen(text) + 1))
		return output_fail(CTL_EXIT_USAGE, ERROR_CONTEXT_INVALID, "save the file as UTF-8",
				   "'%s' is in UTF-16", path);
	text += saved_text_mark_bytes(text);
	*ret_text = pool_text("%.*s\n", (int)saved_text_trimmed_bytes(text), text);
	return CTL_EXIT_OK;
}

/* Another context stays current, because later commands should not change clusters unnoticed. */
static int finish(json_t *context, const char *credential)
{
	const char *name = ask_text(context, "name", ""), *current;
	int rc = credential ? context_save_credential(context, credential) : CTL_EXIT_OK;

	if (rc)
		return rc;
	context_try_endpoints(context);
	rc = context_save(context);
	current = context_current();
	if (rc || !current)
		return rc ? rc : target_adopt(name, false);
	output_note("saved the context '%s'%s", name,
		    strcmp(current, name) == 0
			    ? ""
			    : pool_text("; to switch to it, run: cairnctl context use %s", name));
	return CTL_EXIT_OK;
}

static int add_host(const char *name, const char *host, json_t **context)
{
	const struct node_status *status = context_query(host);
	const char *cluster = status->cluster.id;
	const char *reason = status->unreachable_reason ? status->unreachable_reason : "";

	if (access_error_cure(reason))
		return output_fail(CTL_EXIT_UNREACHABLE, ERROR_CONTEXT_UNREACHABLE,
				   access_error_cure(reason), "cannot query %s: %s", host, reason);
	if (!cluster[0])
		return output_fail(CTL_EXIT_UNREACHABLE, ERROR_CONTEXT_UNREACHABLE,
				   pool_text("omit it, or check cairnctl --host %s status", host),
				   "%s has no running node: %s; nothing was saved", host,
				   status->trouble ? status->trouble
						   : node_status_text_or(status->state, "?"));
	if (!*context)
		*context = context_new(name, cluster);
	if (strcmp(cluster, ask_text(*context, "cluster", "")) != 0)
		return output_fail(CTL_EXIT_CONFLICT, ERROR_CONTEXT_UNREACHABLE,
				   "use one context for each cluster",
				   "%s belongs to cluster %s, not %s; nothing was saved", host,
				   cluster, ask_text(*context, "cluster", ""));
	context_learn(*context, host, status);
	return CTL_EXIT_OK;
}

int context_command_set(const struct ctl_call *call)
{
	const char *name = call->argument[0], *key = args_option(call, "key"), *credential = NULL;
	json_t *context = NULL;
	int rc = context_check_name(name);

	if (!rc && (context_exists(name) || call->argument_count == 1))
		rc = context_load(name, &context);
	if (!rc && key)
		rc = read_file(key, &credential);
	if (!rc && key && !credentials_name(credential))
		return output_fail(CTL_EXIT_USAGE, ERROR_CONTEXT_INVALID,
				   "use cairn.key, or a file from cairnctl client add",
				   "--key '%s' is not a credential", key);
	if (context && ssh_user_command())
		json_object_set_new(context, "ssh", json_string(ssh_user_command()));
	context_use_ssh(context);
	for (unsigned i = call->argument_count - 1; i > 0 && !rc; i--)
		rc = add_host(name, call->argument[i], &context);
	return rc ? rc : finish(context, credential);
}

int context_command_export(const struct ctl_call *call)
{
	const char *name = call->argument_count ? call->argument[0] : chosen_cluster()->context,
		   *credential;
	json_t *context;

	if (call->argument_count == 0 && (!name || !*name))
		name = context_current();
	if (!name)
		return output_fail(CTL_EXIT_NOT_FOUND, ERROR_CONTEXT_INVALID,
				   "name one that cairnctl context list shows",
				   "there is no current context");
	int rc = context_load(name, &context);

	if (rc)
		return rc;
	credential = args_option(call, "no-credential") ? NULL : context_credential(context);
	if (credential && (rc = read_file(credential, &credential)))
		return rc;
	if (credential) {
		json_object_set_new(context, "credential", json_string(credential));
		output_note("the output contains a credential; keep it secret");
	}
	json_object_del(context, "ssh");
	json_object_del(context, "direct");
	json_object_del(context, "schema");
	return output_json(CONTEXT_SCHEMA, json_incref(context));
}

/* Only known fields are taken. In particular, a file cannot supply the command that runs as ssh. */
static json_t *adopt(const json_t *file, const char *name, const char *user)
{
	json_t *context = context_new(name, ask_text(file, "cluster", "")), *node;
	size_t i;

	json_object_set(context, "nodes", json_object_get(file, "nodes"));
	json_object_set(context, "recorded", json_object_get(file, "recorded"));
	json_object_set_new(context, "endpoints", json_string(ask_text(file, "endpoints", "")));
	json_array_foreach(json_object_get(context, "nodes"), i, node)
	{
		const char *host = ask_text(node, "host", ""), *at = strrchr(host, '@');

		if (user)
			json_object_set_new(node, "host",
					    json_sprintf("%s@%s", user, at ? at + 1 : host));
	}
	return context;
}

int context_command_import(const struct ctl_call *call)
{
	const char *text, *user = args_option(call, "user");
	int rc = read_file(call->argument[0], &text);

	if (rc)
		return rc;
	json_error_t error;
	json_t *file = pool_keep(json_loads(text, 0, &error)), *context;
	const char *name =
		call->argument_count > 1 ? call->argument[1] : ask_text(file, "name", "");
	const char *credential = ask_text(file, "credential", NULL);

	if (!context_is_valid(file) || (credential && !credentials_name(credential)))
		return output_fail(CTL_EXIT_USAGE, ERROR_CONTEXT_INVALID,
				   "use the output of cairnctl context export",
				   "'%s' is not a context%s", call->argument[0],
				   file ? "" : pool_text(": line %d is not JSON", error.line));
	rc = context_check_name(name);
	if (rc)
		return rc;
	if (context_exists(name))
		return output_fail(CTL_EXIT_CONFLICT, ERROR_CONTEXT_INVALID,
				   "add another name after the file, or delete that context",
				   "there is already a context '%s'", name);
	context = adopt(file, name, user);
	if (!context_is_valid(context))
		return output_fail(CTL_EXIT_USAGE, ERROR_CONTEXT_INVALID,
				   "use a login name such as alice",
				   "--user '%s' is not a valid user name", user);
	return finish(context, credential);
}

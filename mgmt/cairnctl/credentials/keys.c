/* SPDX-License-Identifier: Apache-2.0 */
/* The commands that manage the nodes' secrets and settings. */
#include "mgmt/cairnctl/credentials/keys.h"

#include <errno.h>
#include <inttypes.h>
#include <unistd.h>

#include "mgmt/cairnctl/credentials/key_edit.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/members.h"
#include "mgmt/cli/user.h"
#include "mgmt/common/error_id.h"
#include "mgmt/credentials/key_history.h"

static int choice(const struct ctl_call *call, const char *name, const char *on, const char *off,
		  bool *value)
{
	const char *text = args_option(call, name);

	if (text && strcmp(text, on) != 0 && strcmp(text, off) != 0)
		return output_fail(CTL_EXIT_USAGE, ERROR_VALUE_INVALID, NULL,
				   "--%s '%s': expected %s or %s", name, text, on, off);
	if (text)
		*value = strcmp(text, on) == 0;
	return CTL_EXIT_OK;
}

static int read_settings(const struct ctl_call *call, struct keyring *k)
{
	int rc = choice(call, "nodes", "required", "optional", &k->nodes_required);

	k->clients_required &= k->nodes_required;
	if (!rc)
		rc = choice(call, "clients", "required", "optional", &k->clients_required);
	if (!rc)
		rc = choice(call, "encrypt", "yes", "no", &k->encrypt);
	if (!rc && k->clients_required && !k->nodes_required)
		rc = output_fail(CTL_EXIT_USAGE, ERROR_KEYS_USAGE,
				 "first run: cairnctl keys set --nodes required",
				 "clients cannot be required to authenticate while nodes are not");
	return rc;
}

int keys_new(const struct ctl_call *call)
{
	static struct keyring keys;
	const char *path = call->argument_count ? call->argument[0] : KEY_FILE_DEFAULT;
	struct problem p;
	int rc;

	keys.nodes_required = keys.clients_required = keys.encrypt = true;
	rc = read_settings(call, &keys);
	if (rc)
		return rc;
	key_file_add_secret(&keys.node.credential);
	if (key_file_save(path, &keys, false, &p) < 0)
		return key_edit_fail(&p);
	output_note("created %s; next, copy it to every node and name it in [cluster] keys", path);
	return CTL_EXIT_OK;
}

static void print_status(const struct ctl_call *call, json_t *status)
{
	static const char *const columns[] = { "NAME", "VALUE", NULL };
	json_t *rows = json_array(), *value;
	const char *name;
	size_t i;

	json_object_foreach(status, name, value)
	{
		if (!json_is_array(value))
			json_array_append_new(
				rows, json_pack("{s:s, s:O}", "NAME", name, "VALUE", value));
	}
	json_array_foreach(json_object_get(status, "members"), i, value)
	{
		json_array_append_new(
			rows, json_pack("{s:o, s:s}", "NAME",
					json_sprintf("node %" PRIu64, ask_number(value, "node")),
					"VALUE", ask_text(value, "state", "")));
	}
	output_rows(call->format, call->no_header, columns, rows);
	json_decref(rows);
}

int keys_status(const struct ctl_call *call)
{
	struct key_edit *e;
	json_t *status;
	int rc = key_edit_read(call, &e);

	if (rc)
		return rc;
	status = json_pack("{s:o?, s:I, s:o, s:s, s:s, s:b, s:b, s:o}", "file",
			   json_string(e->path), "serial", (json_int_t)e->keys.serial,
			   "fingerprint", json_sprintf("%016" PRIx64, e->keys.fingerprint), "nodes",
			   e->keys.nodes_required ? "required" : "optional", "clients",
			   e->keys.clients_required ? "required" : "optional", "encrypt",
			   e->keys.encrypt, "rotating", e->keys.node.credential.secret_count > 1,
			   "members", key_edit_nodes(e));
	if (call->format == CTL_JSON)
		return output_json("cairn.keys/1", status);
	print_status(call, status);
	json_decref(status);
	return output_flush();
}

int keys_set(const struct ctl_call *call)
{
	bool nodes, clients;
	struct key_edit *e;
	int rc;

	if (!args_option(call, "nodes") && !args_option(call, "clients") &&
	    !args_option(call, "encrypt"))
		return output_fail(CTL_EXIT_USAGE, ERROR_KEYS_USAGE,
				   "pass --nodes, --clients or --encrypt",
				   "no setting was specified");
	rc = key_edit_begin(call, &e);
	if (rc)
		return rc;
	nodes = e->keys.nodes_required;
	clients = e->keys.clients_required;
	rc = read_settings(call, &e->keys);
	if (!rc && clients && !e->keys.clients_required && !args_option(call, "clients"))
		output_note(
			"warning: --nodes optional also admits clients without a credential, until "
			"you pass --clients required");
	/* The nodes' own clients get their credential only when nodes are required. */
	if (!rc && !nodes && e->keys.clients_required && !args_option(call, "force"))
		rc = output_fail(
			CTL_EXIT_USAGE, ERROR_KEYS_USAGE,
			"set --nodes required first, or pass --force",
			"requiring nodes and clients in one step would interrupt the Redis "
			"gateways");
	if (!rc && (e->keys.nodes_required > nodes || e->keys.clients_required > clients))
		rc = key_edit_require_agreement(e);
	return rc ? rc : key_edit_commit(e);
}

/* A node that is being removed would still receive the new secrets. */
static int refuse_during_removal(const struct key_edit *e)
{
	const struct status_set *answers = key_edit_ask(e);
	int rc = CTL_EXIT_OK;

	for (uint32_t n = 0; n < NODES_MAX && !rc; n++)
		if (members_state_is(members_at(answers->best, n), CTL_NODE_LEAVING))
			rc = output_fail(
				CTL_EXIT_CONFLICT, ERROR_ROTATION_IN_PROGRESS,
				"wait until cairnctl node list no longer shows the node",
				"node %u is still leaving, and would learn the new secrets", n);
	status_set_free(answers);
	return rc;
}

static int rotate(const struct ctl_call *call, bool all)
{
	struct key_edit *e;
	int rc = key_edit_begin(call, &e);

	if (!rc)
		rc = refuse_during_removal(e);
	if (rc)
		return rc;
	if (e->keys.node.credential.secret_count == KEYRING_SECRETS)
		return output_fail(CTL_EXIT_CONFLICT, ERROR_ROTATION_IN_PROGRESS,
				   "finish it with: cairnctl keys retire",
				   "a rotation of the nodes' secret is already in progress");
	key_file_add_secret(&e->keys.node.credential);
	rc = all ? keys_client_rotate_all(e) : key_edit_commit(e);
	if (!rc)
		output_note("the old %s valid until you run: cairnctl keys retire%s",
			    all ? "secrets stay" : "secret stays", all ? " --all" : "");
	return rc;
}

int keys_rotate(const struct ctl_call *call)
{
	if (args_option(call, "out") && !args_option(call, "all"))
		return output_fail(
			CTL_EXIT_USAGE, ERROR_KEYS_USAGE, "add --all, or omit --out",
			"--out names the directory for the credentials that --all creates");
	return rotate(call, args_option(call, "all") != NULL);
}

int keys_offer_rotation(const struct ctl_call *call)
{
	json_t *sockets;
	bool enabled = false;
	char line[16];

	if (ask_sockets(call, &sockets) != CTL_EXIT_OK)
		return CTL_EXIT_OK;
	const struct status_set *answers = ask_statuses(sockets);

	STATUS_SET_FOREACH (answer, answers)
		enabled |= answer->auth.is_enabled;
	status_set_free(answers);
	json_decref(sockets);
	if (!enabled)
		return CTL_EXIT_OK;
	output_note(
		"the removed node knows the nodes' secret and every client's; to replace them "
		"all, run: cairnctl keys rotate --all");
	if (args_option(call, "yes") || args_option(call, "no-wait") ||
	    args_option(call, "hosts") || user_is_remote() || !user_is_terminal(STDIN_FILENO))
		return CTL_EXIT_OK;
	fprintf(stderr, "run it now? [y/N] ");
	return fgets(line, sizeof(line), stdin) && (line[0] == 'y' || line[0] == 'Y')
		       ? rotate(call, true)
		       : CTL_EXIT_OK;
}

int keys_retire(const struct ctl_call *call)
{
	struct key_edit *e;
	int rc = key_edit_begin(call, &e);

	if (!rc && e->keys.node.credential.secret_count > 1)
		rc = key_edit_require_agreement(e);
	if (!rc && args_option(call, "all"))
		rc = keys_client_drop_previous(e, NULL);
	if (rc)
		return rc;
	e->keys.node.credential.secret_count = 1;
	return key_edit_commit(e);
}

int keys_export(const struct ctl_call *call)
{
	static char text[KEYRING_TEXT_BYTES];
	struct key_edit *e;
	int rc = key_edit_read(call, &e);

	if (rc)
		return rc;
	fwrite(text, 1, keyring_format(&e->keys, text), stdout);
	return output_flush();
}

static int read_input(const char *name, struct keyring *k)
{
	static char text[KEYRING_TEXT_BYTES];
	uint32_t known;
	int fd = user_open(name, &known);
	FILE *f = fd < 0 ? NULL : fdopen(fd, "r");
	size_t bytes = f ? fread(text, 1, sizeof(text), f) : 0;
	int error = !f || ferror(f) ? user_errno(errno) : 0;
	struct problem p;

	if (f)
		fclose(f);
	if (error != 0) {
		problem_set(&p, PROBLEM_KEY_FILE, "key file %s: %s", name, strerror(error));
		return key_edit_fail(&p);
	}
	return key_file_parse(name, text, bytes, k, &p) < 0 ? key_edit_fail(&p) : CTL_EXIT_OK;
}

/* Refuses a file that would undo a change or cut off a node. */
static int check_replacement(struct key_edit *e, const struct keyring *next)
{
	const struct keyring *now = &e->keys;
	const char *name = e->call->argument[0];
	enum key_order order = key_history_compare(next, now, e->mixed);
	uint32_t common;

	common = credential_common_secrets(&now->node.credential, &next->node.credential);
	if (common == 0)
		return output_fail(CTL_EXIT_CONFLICT, ERROR_KEYS_CUT_OFF_NODE,
				   "if the other nodes already use the new file, pass --force",
				   "nothing was changed, because '%s' has no secret in common with "
				   "%s and may belong to another cluster",
				   name, e->path);
	if (order != KEY_SAME && order != KEY_NEWER)
		return output_fail(
			CTL_EXIT_CONFLICT, ERROR_KEYS_NOT_SUCCESSOR,
			"repeat the change on the output of cairnctl keys export; after a manual "
			"edit, "
			"increase the serial",
			"nothing was changed, because '%s' (serial %u) is not a successor of %s "
			"(serial %u) and could undo a revocation",
			name, next->serial, e->path, now->serial);
	if (common < now->node.credential.secret_count ||
	    next->nodes_required > now->nodes_required)
		return key_edit_require_agreement(e);
	return CTL_EXIT_OK;
}

int keys_install(const struct ctl_call *call)
{
	static struct keyring next;
	struct key_edit *e;
	struct problem p;
	int rc = read_input(call->argument[0], &next);

	if (!rc)
		rc = key_edit_locate(call, &e);
	if (rc)
		return rc;
	e->incoming = next.fingerprint;
	e->file_is_stale = false; /* the node itself refuses a file that would undo a change */
	/* A missing or invalid file may be replaced. */
	if (key_edit_load(e, &p) < 0) {
		memset(&e->before, 0, sizeof(e->before));
		if (!args_option(call, "force") && access(e->path, R_OK) < 0 && errno == EACCES)
			return key_edit_fail(&p);
	} else if (!args_option(call, "force")) {
		rc = check_replacement(e, &next);
	} else if (key_history_compare(&next, &e->keys, false) > KEY_NEWER) {
		key_history_supersede(&next, &e->keys);
	}
	e->keys = next;
	return rc ? rc : key_edit_commit(e);
}

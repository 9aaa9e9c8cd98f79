/* SPDX-License-Identifier: Apache-2.0 */
/* The commands that manage the nodes' secrets and settings. */
#include "mgmt/cairnctl/keys.h"

#include <errno.h>
#include <inttypes.h>
#include <unistd.h>

#include "mgmt/cairnctl/key_edit.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/user.h"

static int choice(const struct ctl_call *call, const char *name, const char *on, const char *off,
		  bool *value)
{
	const char *text = args_option(call, name);

	if (text && strcmp(text, on) != 0 && strcmp(text, off) != 0)
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0706", NULL,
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
		rc = output_fail(CTL_EXIT_USAGE, "CAIRN-0632",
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

	keys.nodes_required = keys.clients_required = true;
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
	int rc = key_edit_begin(call, &e);

	if (rc)
		return rc;
	status = json_pack("{s:o?, s:o, s:s, s:s, s:b, s:b, s:o}", "file", json_string(e->path),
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
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0632",
				   "pass --nodes, --clients or --encrypt",
				   "no setting was specified");
	rc = key_edit_begin(call, &e);
	if (rc)
		return rc;
	nodes = e->keys.nodes_required;
	clients = e->keys.clients_required;
	rc = read_settings(call, &e->keys);
	/* The nodes' own clients get their credential only when nodes are required. */
	if (!rc && !nodes && e->keys.clients_required && !args_option(call, "force"))
		rc = output_fail(
			CTL_EXIT_USAGE, "CAIRN-0632",
			"set --nodes required and distribute the file first, or pass --force",
			"requiring nodes and clients in one step would interrupt the Redis "
			"gateways");
	if (!rc && (e->keys.nodes_required > nodes || e->keys.clients_required > clients))
		rc = key_edit_require_agreement(e);
	return rc ? rc : key_edit_commit(e);
}

int keys_rotate(const struct ctl_call *call)
{
	struct key_edit *e;
	int rc = key_edit_begin(call, &e);

	if (rc)
		return rc;
	if (e->keys.node.credential.secret_count == KEYRING_SECRETS)
		return output_fail(CTL_EXIT_CONFLICT, "CAIRN-0633",
				   "finish it with: cairnctl keys retire",
				   "a rotation of the nodes' secret is already in progress");
	key_file_add_secret(&e->keys.node.credential);
	rc = key_edit_commit(e);
	if (!rc)
		output_note("the old secret stays valid until you run: cairnctl keys retire");
	return rc;
}

int keys_retire(const struct ctl_call *call)
{
	struct key_edit *e;
	int rc = key_edit_begin(call, &e);

	if (!rc && e->keys.node.credential.secret_count > 1)
		rc = key_edit_require_agreement(e);
	if (rc)
		return rc;
	e->keys.node.credential.secret_count = 1;
	return key_edit_commit(e);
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
	struct problem p;
	uint32_t common;

	/* A missing or invalid file may be replaced. */
	if (key_file_load(e->path, &e->keys, &p) < 0)
		return access(e->path, R_OK) < 0 && errno == EACCES ? key_edit_fail(&p)
								    : CTL_EXIT_OK;
	common = credential_common_secrets(&now->node.credential, &next->node.credential);
	if (common == 0)
		return output_fail(CTL_EXIT_CONFLICT, "CAIRN-0631",
				   "if the other nodes already use the new file, pass --force",
				   "nothing was changed, because '%s' has no secret in common with "
				   "%s and may belong to another cluster",
				   name, e->path);
	if (next->serial < now->serial ||
	    (next->serial == now->serial && next->fingerprint != now->fingerprint))
		return output_fail(
			CTL_EXIT_CONFLICT, "CAIRN-0636",
			"install the newest file; after a manual edit, increase its serial",
			"nothing was changed, because '%s' (serial %u) is not newer than %s "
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
	int rc = read_input(call->argument[0], &next);

	if (!rc)
		rc = key_edit_locate(call, &e);
	if (rc)
		return rc;
	e->incoming = next.fingerprint;
	if (!args_option(call, "force"))
		rc = check_replacement(e, &next);
	e->keys = next;
	return rc ? rc : key_edit_commit(e);
}

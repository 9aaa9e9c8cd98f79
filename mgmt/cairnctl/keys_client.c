/* SPDX-License-Identifier: Apache-2.0 */
/* The commands that manage client credentials. */
#include <sys/random.h>
#include <unistd.h>

#include "mgmt/cairnctl/key_edit.h"
#include "mgmt/cairnctl/keys.h"

static int begin_with_client(const struct ctl_call *call, struct key_edit **ret_edit,
			     struct keyring_identity **ret_client)
{
	int rc = key_edit_begin(call, ret_edit);

	if (rc)
		return rc;
	*ret_client = keyring_named(&(*ret_edit)->keys, call->argument[0]);
	if (*ret_client)
		return CTL_EXIT_OK;
	output_fail(CTL_EXIT_NOT_FOUND, "CAIRN-0634", "cairnctl client list shows the clients",
		    "%s has no client '%s'", (*ret_edit)->path, call->argument[0]);
	return CTL_EXIT_NOT_FOUND;
}

/* Writes the credential first, so that a bad --out leaves the key file unchanged. */
static int issue(struct key_edit *e, const struct credential *credential)
{
	char text[CREDENTIAL_TEXT_BYTES], name[KEYRING_NAME_BYTES + 8];
	const char *path = args_option(e->call, "out");
	struct problem p;
	int rc;

	if (path && strcmp(path, "-") == 0) {
		fwrite(text, 1, credential_format(credential, text), stdout);
		rc = output_flush();
		return rc ? rc : key_edit_commit(e);
	}
	snprintf(name, sizeof(name), "%s.key", credential->name);
	path = path ? path : name;
	if (key_file_save_credential(path, credential, 0600, false, &p) < 0)
		return key_edit_fail(&p);
	rc = key_edit_commit(e);
	if (rc)
		unlink(path);
	else
		output_note("created %s; give it to the application and set CAIRN_KEY to its path",
			    path);
	return rc;
}

/* A random number is unlikely to be that of a recently removed client. */
static uint16_t unused_principal(const struct keyring *k)
{
	uint16_t principal;

	do
		must(getrandom(&principal, sizeof(principal), 0) == sizeof(principal));
	while (keyring_find(k, principal));
	return principal;
}

static const char *add_rules(const struct ctl_call *call, struct keyring *k)
{
	const char *error = NULL;

	if (!args_option(call, "read") && !args_option(call, "write"))
		return "it needs at least one --read or --write prefix";
	for (unsigned i = 0; i < call->option_count && !error; i++) {
		bool reads = strcmp(call->option[i]->name, "read") == 0;
		struct keyring_rule rule = { reads ? KEYRING_READ : KEYRING_WRITE,
					     (uint32_t)strlen(call->value[i]),
					     (const uint8_t *)call->value[i] };

		if (reads || strcmp(call->option[i]->name, "write") == 0)
			error = keyring_add_rule(k, rule);
	}
	return error;
}

/* Both kinds of prefix are valid, but they are often mistakes. */
static void warn_about_prefixes(const struct ctl_call *call)
{
	for (unsigned i = 0; i < call->option_count; i++) {
		const char *right = call->option[i]->name, *prefix = call->value[i];

		if (strcmp(right, "read") != 0 && strcmp(right, "write") != 0)
			continue;
		if (prefix[0] == 0)
			output_note("warning: the --%s prefix is empty, so '%s' can %s all keys",
				    right, call->argument[0], right);
		else if (strchr(prefix, '*'))
			output_note(
				"warning: the --%s prefix '%s' is not a pattern, and its * matches "
				"only an asterisk; the prefix '%.*s' would match any continuation",
				right, prefix, (int)strcspn(prefix, "*"), prefix);
		else
			continue;
		output_note(
			"  fix: if that is unintended, run 'cairnctl client remove %s' and add "
			"the client again",
			call->argument[0]);
	}
}

int keys_client_add(const struct ctl_call *call)
{
	const char *name = call->argument[0], *error;
	struct credential *credential;
	struct key_edit *e;
	int rc = key_edit_begin(call, &e);

	if (rc)
		return rc;
	rc = keyring_named(&e->keys, name) ? CTL_EXIT_CONFLICT : CTL_EXIT_USAGE;
	error = keyring_add_client(&e->keys, name, unused_principal(&e->keys));
	if (!error)
		error = add_rules(call, &e->keys);
	if (error)
		return output_fail(rc, "CAIRN-0635", "cairnctl help client add",
				   "cannot add client '%s': %s", name, error);
	credential = &keyring_named(&e->keys, name)->credential;
	key_file_add_secret(credential);
	rc = issue(e, credential);
	if (!rc)
		warn_about_prefixes(call);
	return rc;
}

/* Returns the prefixes as an array for JSON output, and otherwise as one string. */
static json_t *prefixes(const struct key_edit *e, const struct keyring_identity *client,
			enum keyring_right right)
{
	static char joined[KEYRING_TEXT_BYTES];
	char text[KEYRING_PREFIX_TEXT_BYTES];
	json_t *list = json_array();
	size_t used = 0;

	for (uint32_t at = client->rules_at; at < client->rules_end;) {
		struct keyring_rule rule = keyring_next_rule(&e->keys, &at);

		if (rule.right != right)
			continue;
		json_array_append_new(list, json_string(keyring_prefix_text(rule, text)));
		used += (size_t)snprintf(joined + used, sizeof(joined) - used, " \"%s\"", text);
	}
	if (e->call->format == CTL_JSON)
		return list;
	json_decref(list);
	return used ? json_string(joined + 1) : json_null();
}

int keys_client_list(const struct ctl_call *call)
{
	static const char *const columns[] = { "NAME", "READ", "WRITE", "ROTATING", NULL };
	static const char *const fields[] = { "name", "read", "write", "rotating" };
	const char *const *key = call->format == CTL_JSON ? fields : columns;
	struct key_edit *e;
	json_t *rows;
	int rc = key_edit_begin(call, &e);

	if (rc)
		return rc;
	rows = json_array();
	for (uint32_t i = 0; i < e->keys.client_count; i++) {
		const struct keyring_identity *c = &e->keys.client[i];

		json_array_append_new(rows,
				      json_pack("{s:s, s:o, s:o, s:b}", key[0], c->credential.name,
						key[1], prefixes(e, c, KEYRING_READ), key[2],
						prefixes(e, c, KEYRING_WRITE), key[3],
						c->credential.secret_count > 1));
	}
	if (call->format == CTL_JSON)
		return output_json("cairn.clients/1", json_pack("{s:o}", "clients", rows));
	output_rows(call->format, call->no_header, columns, rows);
	json_decref(rows);
	return output_flush();
}

int keys_client_remove(const struct ctl_call *call)
{
	struct keyring_identity *client;
	struct key_edit *e;
	int rc = begin_with_client(call, &e, &client);

	if (rc)
		return rc;
	keyring_remove_client(&e->keys, client);
	return key_edit_commit(e);
}

int keys_client_rotate(const struct ctl_call *call)
{
	struct credential issued;
	struct keyring_identity *client;
	struct key_edit *e;
	int rc = begin_with_client(call, &e, &client);

	if (rc)
		return rc;
	if (client->credential.secret_count == KEYRING_SECRETS)
		return output_fail(CTL_EXIT_CONFLICT, "CAIRN-0633",
				   "finish it with: cairnctl client retire NAME",
				   "a rotation of the secret of '%s' is already in progress",
				   call->argument[0]);
	key_file_add_secret(&client->credential);
	/* With the old secret in its file, the client would go on trusting any holder of it. */
	issued = client->credential;
	issued.secret_count = 1;
	return issue(e, &issued);
}

int keys_client_retire(const struct ctl_call *call)
{
	struct keyring_identity *client;
	struct key_edit *e;
	int rc = begin_with_client(call, &e, &client);

	if (rc)
		return rc;
	client->credential.secret_count = 1;
	return key_edit_commit(e);
}

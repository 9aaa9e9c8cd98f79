/* SPDX-License-Identifier: Apache-2.0 */
/* The commands that manage client credentials. */
#include <inttypes.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "dataplane/client/core/log/clog_format.h"
#include "mgmt/cairnctl/credentials/key_edit.h"
#include "mgmt/cairnctl/credentials/keys.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/user.h"
#include "mgmt/common/error_id.h"
#include "mgmt/os/quote.h"
#include "mgmt/os/waiter.h"
#include "replication/core/time_units.h"

#define CREDENTIAL_PATH_BYTES (PATH_MAX + KEYRING_NAME_BYTES + 8)

#define RULES_PER_OPTION 2u

#define REPORT_MS 1000u /* for a request at one node to be reported to the others */
#define IN_USE_MS 3000u /* a secret that was used this recently is in use */
#define SWITCH_MS 6000u /* for an application to adopt its new credential file */

static int begin_with_client(const struct ctl_call *call, struct key_edit **ret_edit,
			     struct keyring_identity **ret_client)
{
	int rc = key_edit_begin(call, ret_edit);

	if (rc)
		return rc;
	*ret_client = keyring_named(&(*ret_edit)->keys, call->argument[0]);
	if (*ret_client)
		return CTL_EXIT_OK;
	output_fail(CTL_EXIT_NOT_FOUND, ERROR_CLIENT_NOT_FOUND,
		    "cairnctl client list shows the clients", "%s has no client '%s'",
		    (*ret_edit)->path, call->argument[0]);
	return CTL_EXIT_NOT_FOUND;
}

static bool prints_credentials(const struct ctl_call *call)
{
	const char *out = args_option(call, "out");

	return out && strcmp(out, "-") == 0;
}

/* With the old secret in its file, the client would go on trusting any holder of it. */
static int write_credential(const struct ctl_call *call, struct credential issued, const char *path)
{
	char text[CREDENTIAL_TEXT_BYTES];
	struct problem p;

	issued.secret_count = 1;
	if (prints_credentials(call)) {
		fwrite(text, 1, credential_format(&issued, text), stdout);
		return output_flush();
	}
	if (user_is_remote())
		return output_fail(CTL_EXIT_USAGE, ERROR_LOCAL_ONLY,
				   "pass --out -, and redirect the output to a file with mode 0600",
				   "'%s' cannot write a file on another machine",
				   call->command->path);
	return key_file_save_credential(path, &issued, 0600, false, &p) < 0 ? key_edit_fail(&p)
									    : CTL_EXIT_OK;
}

/* Writes the credential first, so that a bad --out leaves the key file unchanged. */
static int issue(struct key_edit *e, const struct credential *credential)
{
	const char *path = args_option(e->call, "out");
	char name[KEYRING_NAME_BYTES + 8];
	int rc;

	snprintf(name, sizeof(name), "%s.key", credential->name);
	path = path ? path : name;
	rc = write_credential(e->call, *credential, path);
	if (rc)
		return rc;
	rc = key_edit_commit(e);
	if (prints_credentials(e->call))
		return rc;
	if (rc && rc != CTL_EXIT_UNKNOWN)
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

static bool is_log_option(const struct ctl_call *call, unsigned option)
{
	return strcmp(call->option[option]->name, "read-log") == 0 ||
	       strcmp(call->option[option]->name, "write-log") == 0;
}

/*
 * Option i / RULES_PER_OPTION stands for the rules with these numbers. Returns false if it has no
 * rule i. The prefix is valid until the next call. A follower may write only the pins of its log.
 */
static bool option_rule(const struct ctl_call *call, unsigned i, struct keyring_rule *ret_rule)
{
	const char *name = call->option[i / RULES_PER_OPTION]->name;
	const char *value = call->value[i / RULES_PER_OPTION];
	bool writes = i % RULES_PER_OPTION != 0;
	static char prefix[CLOG_KEY_BYTES];

	if (is_log_option(call, i / RULES_PER_OPTION)) {
		snprintf(prefix, sizeof(prefix), CLOG_PREFIX "%s/%s", value,
			 writes && strcmp(name, "read-log") == 0 ? "p/" : "");
		value = prefix;
	} else if (strcmp(name, writes ? "write" : "read") != 0) {
		return false;
	}
	*ret_rule = (struct keyring_rule) { writes ? KEYRING_WRITE : KEYRING_READ,
					    (uint32_t)strlen(value), (const uint8_t *)value };
	return true;
}

static bool has_rule_options(const struct ctl_call *call)
{
	return args_option(call, "read") || args_option(call, "write") ||
	       args_option(call, "read-log") || args_option(call, "write-log");
}

static bool covers(struct keyring_rule a, struct keyring_rule b)
{
	return a.right == b.right && a.bytes <= b.bytes && memcmp(a.prefix, b.prefix, a.bytes) == 0;
}

/* Returns whether the client has exactly this rule or, unless `exact`, one that overlaps it. */
static bool has_rule(const struct keyring *k, const struct keyring_identity *client,
		     struct keyring_rule wanted, bool exact)
{
	for (uint32_t at = client->rules_at; at < client->rules_end;) {
		struct keyring_rule rule = keyring_next_rule(k, &at);

		if (covers(rule, wanted) + covers(wanted, rule) > exact)
			return true;
	}
	return false;
}

/* Adds the command's rules to the last client. */
static const char *add_rules(const struct ctl_call *call, struct keyring *k)
{
	const char *error = NULL;
	struct keyring_rule rule;

	if (!has_rule_options(call))
		return "it needs at least one --read or --write prefix, or a log";
	for (unsigned i = 0; i < call->option_count; i++)
		if (is_log_option(call, i) && !clog_name_is_valid(call->value[i]))
			return "the name of a log has 1 to 63 letters, digits and . _ - :";
	for (unsigned i = 0; i < RULES_PER_OPTION * call->option_count && !error; i++)
		if (option_rule(call, i, &rule) &&
		    !has_rule(k, &k->client[k->client_count - 1], rule, true))
			error = keyring_add_rule(k, rule);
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
		output_note("  fix: if that is unintended, run: cairnctl client revoke %s --%s %s",
			    call->argument[0], right, QUOTE_WORD(prefix));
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
		return output_fail(rc, ERROR_CLIENT_INVALID, "cairnctl help client add",
				   "cannot add client '%s': %s", name, error);
	credential = &keyring_named(&e->keys, name)->credential;
	key_file_add_secret(credential);
	rc = issue(e, credential);
	if (!rc)
		warn_about_prefixes(call);
	return rc;
}

static bool is_revoked(const struct ctl_call *call, struct keyring_rule rule)
{
	struct keyring_rule named;

	for (unsigned i = 0; i < RULES_PER_OPTION * call->option_count; i++)
		if (option_rule(call, i, &named) && covers(named, rule) && covers(rule, named))
			return true;
	return !has_rule_options(call);
}

/* Rebuilds the rules, with the command's own added to or removed from the named client's. */
static const char *change_rules(struct key_edit *e, bool grant)
{
	const struct keyring *old = &e->before;
	struct keyring *k = &e->keys;
	const char *error = NULL;

	k->client_count = k->rule_bytes = 0;
	for (uint32_t i = 0; i < old->client_count && !error; i++) {
		const struct keyring_identity *c = &old->client[i];
		bool named = strcmp(c->credential.name, e->call->argument[0]) == 0;

		must(!keyring_add_client(k, c->credential.name, c->credential.principal));
		k->client[i].credential = c->credential;
		for (uint32_t at = c->rules_at; at < c->rules_end && !error;) {
			struct keyring_rule rule = keyring_next_rule(old, &at);

			if (!named || grant || !is_revoked(e->call, rule))
				error = keyring_add_rule(k, rule);
		}
		if (named && grant && !error)
			error = add_rules(e->call, k);
	}
	return error;
}

int keys_client_grant(const struct ctl_call *call)
{
	struct keyring_identity *client;
	struct key_edit *e;
	const char *error;
	int rc = begin_with_client(call, &e, &client);

	if (rc)
		return rc;
	error = change_rules(e, true);
	if (error)
		return output_fail(CTL_EXIT_USAGE, ERROR_CLIENT_INVALID,
				   "cairnctl help client grant", "cannot change client '%s': %s",
				   call->argument[0], error);
	rc = key_edit_commit(e);
	if (!rc)
		warn_about_prefixes(call);
	return rc;
}

int keys_client_revoke(const struct ctl_call *call)
{
	struct keyring_identity *client;
	struct keyring_rule rule;
	struct key_edit *e;
	int rc = begin_with_client(call, &e, &client);

	if (rc)
		return rc;
	for (unsigned i = 0; i < RULES_PER_OPTION * call->option_count; i++)
		if (option_rule(call, i, &rule) && !has_rule(&e->keys, client, rule, true))
			return output_fail(CTL_EXIT_NOT_FOUND, ERROR_CLIENT_NOT_FOUND,
					   "name a prefix exactly as cairnctl client list shows it",
					   "nothing was changed, because client '%s' has no --%s "
					   "prefix '%s'",
					   call->argument[0],
					   rule.right == KEYRING_READ ? "read" : "write",
					   (const char *)rule.prefix);
	must(!change_rules(e, false));
	rc = key_edit_commit(e);
	for (unsigned i = 0; i < RULES_PER_OPTION * call->option_count && !rc; i++)
		if (option_rule(call, i, &rule) && has_rule(&e->keys, client, rule, false))
			output_note("warning: another prefix still lets '%s' %s keys under '%s'",
				    call->argument[0],
				    rule.right == KEYRING_READ ? "read" : "write",
				    (const char *)rule.prefix);
	return rc;
}

/* Returns the latest request under the client's previous secret that any node reports, or NULL. */
static const json_t *old_use(const struct status_set *answers, const struct credential *c)
{
	const json_t *use, *latest = NULL;
	size_t j;

	STATUS_SET_FOREACH (answer, answers) {
		json_array_foreach(json_object_get(answer->auth.revision, "old_secrets"), j, use)
		{
			if (ask_number(use, "client") == c->principal &&
			    (!latest || ask_number(use, "age_ms") < ask_number(latest, "age_ms")))
				latest = use;
		}
	}
	return c->secret_count > 1 ? latest : NULL;
}

static json_t *describe_use(const struct key_edit *e, const json_t *use)
{
	const char *address = ask_text(use, "address", "");
	uint64_t age_s = ask_number(use, "age_ms") / MSEC_PER_SEC;

	if (!use)
		return json_null();
	if (e->call->format == CTL_JSON)
		return json_pack("{s:s, s:I}", "address", address, "age_s", (json_int_t)age_s);
	return json_sprintf("%" PRIu64 " s ago from %s", age_s, address);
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
	static const char *const columns[] = {
		"NAME", "READ", "WRITE", "ROTATING", "OLD_SECRET_USED", NULL
	};
	static const char *const fields[] = { "name", "read", "write", "rotating",
					      "old_secret_used" };
	const char *const *key = call->format == CTL_JSON ? fields : columns;
	struct key_edit *e;
	const struct status_set *answers;
	json_t *rows;
	int rc = key_edit_read(call, &e);

	if (rc)
		return rc;
	e->keys = e->before; /* a change that is only proposed has revoked nothing */
	rows = json_array();
	answers = key_edit_ask(e);
	for (uint32_t i = 0; i < e->keys.client_count; i++) {
		const struct keyring_identity *c = &e->keys.client[i];

		json_array_append_new(
			rows, json_pack("{s:s, s:o, s:o, s:b, s:o}", key[0], c->credential.name,
					key[1], prefixes(e, c, KEYRING_READ), key[2],
					prefixes(e, c, KEYRING_WRITE), key[3],
					c->credential.secret_count > 1, key[4],
					describe_use(e, old_use(answers, &c->credential))));
	}
	status_set_free(answers);
	if (call->format == CTL_JSON)
		return output_json("cairn.clients/1", json_pack("{s:o}", "clients", rows));
	return output_table(call, columns, rows);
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

static int add_secret(struct credential *c)
{
	if (c->secret_count == KEYRING_SECRETS)
		return output_fail(CTL_EXIT_CONFLICT, ERROR_ROTATION_IN_PROGRESS,
				   "finish it with: cairnctl client retire NAME",
				   "a rotation of the secret of '%s' is already in progress",
				   c->name);
	key_file_add_secret(c);
	return CTL_EXIT_OK;
}

int keys_client_rotate(const struct ctl_call *call)
{
	struct keyring_identity *client;
	struct key_edit *e;
	int rc = begin_with_client(call, &e, &client);

	if (!rc)
		rc = add_secret(&client->credential);
	return rc ? rc : issue(e, &client->credential);
}

/* The result has space for any directory that exists. */
static void credential_path(const char *directory, const struct credential *c, char *out)
{
	snprintf(out, CREDENTIAL_PATH_BYTES, "%.*s/%.*s.key", PATH_MAX, directory,
		 (int)sizeof(c->name), c->name);
}

int keys_client_rotate_all(struct key_edit *e)
{
	const char *directory = args_option(e->call, "out");
	bool files = e->keys.client_count != 0 && !prints_credentials(e->call);
	struct keyring_identity *client = e->keys.client;
	char path[CREDENTIAL_PATH_BYTES], usual[32];
	uint32_t written = 0;
	int rc = CTL_EXIT_OK;

	snprintf(usual, sizeof(usual), "credentials-%u", e->keys.serial + 1);
	directory = directory ? directory : usual;
	for (uint32_t i = 0; i < e->keys.client_count && !rc; i++)
		rc = add_secret(&client[i].credential);
	if (!rc && files && !user_is_remote())
		(void)mkdir(directory, 0700);
	while (written < e->keys.client_count && !rc) {
		credential_path(directory, &client[written].credential, path);
		rc = write_credential(e->call, client[written].credential, path);
		written += !rc;
	}
	if (!rc)
		rc = key_edit_commit(e);
	if (files && (!rc || rc == CTL_EXIT_UNKNOWN)) {
		output_note(
			"created a credential for each client in %s; give each application its "
			"new file",
			directory);
		return rc;
	}
	while (files && written-- > 0) {
		credential_path(directory, &client[written].credential, path);
		unlink(path);
	}
	return rc;
}

static bool is_selected(const struct credential *c, const char *name)
{
	return c->secret_count > 1 && (!name || strcmp(c->name, name) == 0);
}

/* Waits for applications that are just adopting their new files. Returns the nodes' status. */
static const struct status_set *await_switch(const struct key_edit *e, const char *name)
{
	struct waiter waiter = waiter_start(SWITCH_MS, 100);

	for (;;) {
		uint64_t waited_ms = clock_now_ms() - waiter.started_ms;
		const struct status_set *answers = key_edit_ask(e);
		bool waiting = false;

		for (uint32_t i = 0; i < e->keys.client_count; i++) {
			const struct credential *c = &e->keys.client[i].credential;
			const json_t *use = old_use(answers, c);

			waiting |= is_selected(c, name) &&
				   (waited_ms < REPORT_MS ||
				    (use && ask_number(use, "age_ms") < IN_USE_MS));
		}
		if (!waiting || answers->count == 0 || !waiter_pause(&waiter))
			return answers;
		status_set_free(answers);
	}
}

int keys_client_drop_previous(struct key_edit *e, const char *name)
{
	bool force = args_option(e->call, "force") != NULL;
	const struct status_set *answers = force ? key_edit_ask(e) : await_switch(e, name);
	int rc = CTL_EXIT_OK;

	for (uint32_t i = 0; i < e->keys.client_count; i++) {
		struct credential *c = &e->keys.client[i].credential;
		const json_t *use = old_use(answers, c);
		const char *address = ask_text(use, "address", "");

		if (!is_selected(c, name))
			continue;
		c->secret_count = 1;
		if (use && !force && ask_number(use, "age_ms") < IN_USE_MS)
			rc = output_fail(CTL_EXIT_CONFLICT, ERROR_SECRET_IN_USE,
					 "give the application there its new credential, with mode "
					 "0600, or pass --force to cut it off",
					 "nothing was changed, because %s still uses the previous "
					 "secret of '%s'",
					 address, c->name);
		else if (use)
			output_note("warning: %s used the previous secret of '%s' %" PRIu64
				    " s ago",
				    address, c->name, ask_number(use, "age_ms") / MSEC_PER_SEC);
	}
	status_set_free(answers);
	return rc;
}

int keys_client_retire(const struct ctl_call *call)
{
	struct keyring_identity *client;
	struct key_edit *e;
	int rc = begin_with_client(call, &e, &client);

	if (!rc)
		rc = keys_client_drop_previous(e, call->argument[0]);
	return rc ? rc : key_edit_commit(e);
}

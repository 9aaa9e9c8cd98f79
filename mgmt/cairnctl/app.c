/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/app.h"

#include <ctype.h>

#include "mgmt/cairnctl/hosted/connect.h"
#include "mgmt/cairnctl/redis.h"
#include "mgmt/cli/ask.h"
#include "mgmt/common/error_id.h"
#include "mgmt/hosted/host/users.h"
#include "mgmt/hosted/hosted_catalog.h"
#include "mgmt/redis/gateway/acl/user_line.h"
#include "replication/core/database.h"

#define NO_DB UINT64_MAX

struct app {
	const struct ctl_call *call;
	const char *name, *hosted; /* `hosted` is NULL for a user of the gateway */
	uint64_t db;		   /* NO_DB for a hosted database, or until one is chosen */
	char password[REDIS_PASSWORD_BYTES];
	char hash[USER_HASH_BYTES + 1];
	struct redis_gateway gateway;
	json_t *service; /* has the URLs without credentials, like a gateway's status */
	json_t *users;	 /* the lines of ACL LIST, in the order of their last changes */
	bool may_be_stored;
};

/* ---- the users ---- */

static int read_users(struct app *a)
{
	json_decref(a->users);
	a->users = NULL;
	return redis_request(&a->gateway, (const char *[]) { "ACL", "LIST", NULL }, &a->users);
}

static struct text line_at(const struct app *a, size_t index)
{
	const json_t *line = json_array_get(a->users, index);

	return (struct text) { (const uint8_t *)json_string_value(line), json_string_length(line) };
}

static bool is_own(const struct app *a, struct text line)
{
	return text_equal(user_line_name(line), text_of(a->name));
}

static struct user_databases databases_of(struct text line)
{
	struct user_databases databases = { 0 };

	USER_LINE_FOREACH (rule, line)
		if (text_begins(rule, text_of(USER_DB_RULE)))
			(void)user_line_parse_databases(text_from(rule, strlen(USER_DB_RULE)),
							&databases);
	return databases;
}

/* Returns a bitmap of the databases that other users name, or only those listed before this one. */
static uint16_t taken_databases(const struct app *a, bool only_earlier)
{
	uint16_t taken = 0;

	for (size_t i = 0; i < json_array_size(a->users); i++) {
		if (!is_own(a, line_at(a, i)))
			taken |= databases_of(line_at(a, i)).bitmap;
		else if (only_earlier)
			break;
	}
	return taken;
}

static const char *limit_rule(const struct app *a, char out[HOSTED_TEXT_BYTES])
{
	if (a->hosted)
		snprintf(out, HOSTED_TEXT_BYTES, HOSTED_USER_RULE "%s", a->hosted);
	else
		snprintf(out, HOSTED_TEXT_BYTES, USER_DB_RULE "%u", (unsigned)a->db);
	return out;
}

/* A hosted server would show the user the password hashes of its administrators. */
static int store_user(struct app *a)
{
	char rule[HOSTED_TEXT_BYTES];
	const char *words[] = { "ACL",	 "SETUSER",	      a->name,	      "on",
				a->hash, limit_rule(a, rule), "~*",	      "&*",
				"+@all", "-acl|list",	      "-acl|getuser", NULL };
	int rc = redis_request(&a->gateway, words, NULL);

	a->may_be_stored |= rc == CTL_EXIT_OK || rc == CTL_EXIT_UNKNOWN;
	return rc;
}

/* A user with the same password and database is the result of an earlier run. */
static int adopt_user(struct app *a, struct text line)
{
	char rule[HOSTED_TEXT_BYTES];

	if (!a->hosted && a->db == NO_DB)
		a->db = databases_of(line).first;
	if (user_line_has(line, text_of("on")) && user_line_has(line, text_of(a->hash)) &&
	    user_line_has(line, text_of(limit_rule(a, rule))))
		return CTL_EXIT_OK;
	return output_fail(CTL_EXIT_CONFLICT, ERROR_APP_CONFLICT,
			   "choose another name; or delete the user with cairnctl redis acl "
			   "deluser, and pass its database with --db or --hosted",
			   "the Redis user %s already exists; nothing was changed", a->name);
}

/* ---- choosing a database ---- */

static int count_keys(struct app *a, uint64_t db, json_int_t *ret_count)
{
	char number[TEXT_INTEGER_BYTES];
	json_t *reply = NULL;

	snprintf(number, sizeof(number), "%u", (unsigned)db);
	int rc = redis_request(&a->gateway, (const char *[]) { "SELECT", number, NULL }, NULL);

	if (!rc)
		rc = redis_request(&a->gateway, (const char *[]) { "DBSIZE", NULL }, &reply);
	*ret_count = json_integer_value(reply);
	json_decref(reply);
	return rc;
}

/*
 * Sets a->db to a free database, or to NO_DB. An application without a confined user may have a
 * database that happens to be empty. People choose low numbers, so this starts at the highest.
 */
static int choose_database(struct app *a)
{
	uint16_t taken = taken_databases(a, false);

	for (a->db = DATABASE_COUNT - 1; a->db > 0; a->db--) {
		json_int_t count;

		if ((taken >> a->db & 1) || a->db == ask_number(a->service, "cluster_database"))
			continue;
		int rc = count_keys(a, a->db, &count);

		if (rc || count == 0)
			return rc;
	}
	a->db = NO_DB;
	return CTL_EXIT_OK;
}

static int fail_without_database(void)
{
	return output_fail(
		CTL_EXIT_CONFLICT, ERROR_APP_CONFLICT,
		"delete the user and the keys of an unused application, share a database "
		"with --db, or use a hosted database with --hosted",
		"every database of the gateway has keys, or belongs to a user or to the "
		"cluster ports");
}

/*
 * If concurrent commands choose the same database, the user that was stored first keeps it. The
 * other has no clients yet, and is moved or removed.
 */
static int create_with_free_database(struct app *a)
{
	int rc = choose_database(a);

	if (!rc && a->db == NO_DB)
		return fail_without_database();
	if (rc)
		return rc;
	while (!rc && a->db != NO_DB) {
		rc = store_user(a);
		if (!rc)
			rc = read_users(a);
		if (!rc && !(taken_databases(a, true) >> a->db & 1))
			return CTL_EXIT_OK;
		if (!rc)
			rc = choose_database(a);
	}
	if (rc)
		return rc;
	rc = redis_request(&a->gateway, (const char *[]) { "ACL", "DELUSER", a->name, NULL }, NULL);
	if (rc)
		return rc;
	a->may_be_stored = false;
	return fail_without_database();
}

static int create_user(struct app *a)
{
	int rc = read_users(a);

	for (size_t i = 0; !rc && i < json_array_size(a->users); i++)
		if (is_own(a, line_at(a, i)))
			return adopt_user(a, line_at(a, i));
	for (size_t i = 0; !rc && i < json_array_size(a->users); i++)
		if (user_line_has(line_at(a, i), text_of(a->hash)))
			return output_fail(CTL_EXIT_CONFLICT, ERROR_APP_CONFLICT,
					   "choose another password, or omit --password-file",
					   "the user %.*s has the same password, so it could not "
					   "identify %s; nothing was changed",
					   TEXT_SHOWN(user_line_name(line_at(a, i))), a->name);
	if (rc)
		return rc;
	return a->hosted || a->db != NO_DB ? store_user(a) : create_with_free_database(a);
}

/* ---- the result ---- */

static void add_escaped(struct buffer *out, const char *text, const char *also_plain)
{
	for (const uint8_t *c = (const uint8_t *)text; *c; c++) {
		bool is_unreserved = (*c < 0x80 && isalnum(*c)) || strchr("-._~", *c);
		bool is_plain = is_unreserved || strchr(also_plain, *c);

		buffer_printf(out, is_plain ? "%c" : "%%%02X", *c);
	}
}

/* Returns one of the service's URLs with the credentials, or JSON null. */
static json_t *url_of(const struct app *a, const char *field, bool names_db)
{
	const char *base = ask_text(a->service, field, ""), *separator = strstr(base, "://");
	bool is_socket = strncmp(base, "unix:", strlen("unix:")) == 0;
	struct buffer url = { 0 };

	if (!separator)
		return json_null();
	buffer_printf(&url, "%.*s://%s:", (int)(separator - base), base, a->name);
	add_escaped(&url, a->password, "");
	buffer_add(&url, text_of("@"));
	add_escaped(&url, separator + strlen("://"), "/:[]");
	if (names_db && a->db != NO_DB)
		buffer_printf(&url, "%s%u", is_socket ? "?db=" : "/", (unsigned)a->db);
	json_t *result = json_stringn((const char *)url.data, url.bytes);

	buffer_free(&url);
	return result;
}

static const char *preferred_url(const json_t *result, const char *tls, const char *plain)
{
	return ask_text(result, tls, ask_text(result, plain, NULL));
}

static int print_result(const struct app *a)
{
	json_t *result = json_pack("{s:s, s:o, s:s?, s:o, s:o, s:o, s:o}", "user", a->name, "db",
				   a->db == NO_DB ? json_null() : json_integer((json_int_t)a->db),
				   "hosted", a->hosted, "url", url_of(a, "url", true), "tls_url",
				   url_of(a, "tls_url", true), "cluster_url",
				   url_of(a, "cluster_url", false), "cluster_tls_url",
				   url_of(a, "cluster_tls_url", false));
	const char *cluster = preferred_url(result, "cluster_tls_url", "cluster_url");

	if (!args_option(a->call, "password-file"))
		json_object_set_new(result, "password", json_string(a->password));
	if (a->call->format == CTL_JSON)
		return output_json("cairn.app/1", result);
	if (a->hosted)
		output_note("the user %s can use only the hosted database %s", a->name, a->hosted);
	else
		output_note("the user %s can use only database %u", a->name, (unsigned)a->db);
	if (cluster)
		output_note("a Redis Cluster client uses the same name and password at %s",
			    preferred_url(a->service, "cluster_tls_url", "cluster_url"));
	else if (!json_is_true(json_object_get(a->service, "has_service_address")))
		output_note(
			"the URL names one node; to survive its failure, see: cairnctl help "
			"docs/guides/redis-failover.md");
	printf("%s\n", preferred_url(result, "tls_url", "url"));
	json_decref(result);
	return output_flush();
}

/* ---- the command ---- */

static int read_options(struct app *a)
{
	bool is_reserved = strcmp(a->name, "default") == 0 || strcmp(a->name, USERS_INTERNAL) == 0;
	int rc = args_number(a->call, "db", (struct ctl_range) { 0, DATABASE_COUNT - 1 }, &a->db);

	if (rc)
		return rc;
	if (!hosted_name_is_valid(a->name) || is_reserved)
		return output_fail(CTL_EXIT_USAGE, ERROR_APP_USAGE,
				   "use 1 to 31 lowercase letters, digits, '-' and '_', starting "
				   "with a letter",
				   "the name '%s' is %s", a->name,
				   is_reserved ? "reserved" : "invalid");
	if (a->hosted && a->db != NO_DB)
		return output_fail(CTL_EXIT_USAGE, ERROR_APP_USAGE, "omit one of the options",
				   "--db names a database of the gateway, so it excludes --hosted");
	return redis_read_password(a->call, a->password);
}

/* The hash is sent instead of the password, so that no error message can repeat the password. */
static int prepare_password(struct app *a)
{
	json_t *reply = NULL;
	int rc = CTL_EXIT_OK;

	if (!a->password[0])
		rc = redis_request(&a->gateway, (const char *[]) { "ACL", "GENPASS", NULL },
				   &reply);
	if (json_is_string(reply))
		snprintf(a->password, sizeof(a->password), "%s", json_string_value(reply));
	json_decref(reply);
	user_line_hash(text_of(a->password), (uint8_t *)a->hash);
	return rc;
}

static int find_service(struct app *a)
{
	if (a->hosted)
		return connect_describe(a->call, &a->service);
	a->service = json_incref(a->gateway.status);
	if (preferred_url(a->service, "tls_url", "url"))
		return CTL_EXIT_OK;
	return output_fail(CTL_EXIT_CONFLICT, ERROR_APP_CONFLICT,
			   "upgrade all nodes with cairnctl cluster upgrade",
			   "this node's cairnd is older than 0.8.0; nothing was changed");
}

int app_create(const struct ctl_call *call)
{
	struct app a = { .call = call,
			 .name = call->argument[0],
			 .hosted = args_option(call, "hosted"),
			 .db = NO_DB };
	int rc = read_options(&a);

	if (!rc)
		rc = redis_open_gateway(call, &a.gateway);
	if (!rc)
		rc = find_service(&a);
	if (!rc)
		rc = prepare_password(&a);
	if (!rc)
		rc = create_user(&a);
	if (!rc)
		rc = print_result(&a);
	if (rc && a.may_be_stored)
		output_note(
			"the user may exist; before you repeat the command, run: cairnctl "
			"redis acl deluser %s",
			a.name);
	redis_close_gateway(&a.gateway);
	json_decref(a.service);
	json_decref(a.users);
	explicit_bzero(a.password, sizeof(a.password));
	return rc;
}

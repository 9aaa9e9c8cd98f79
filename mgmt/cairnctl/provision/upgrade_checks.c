/* SPDX-License-Identifier: Apache-2.0 */
/*
 * One check for each incompatible change that a running cluster can be affected by. Each also has
 * its upgrade step in docs/CHANGELOG.md.
 */
#include <stdlib.h>
#include <string.h>

#include "mgmt/cairnctl/provision/upgrade_report.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/hosts.h"
#include "mgmt/common/config_endpoint.h"
#include "mgmt/common/config_removed.h"
#include "replication/core/types.h"

#define GATEWAY_TIMEOUT_MS 10000u

/* ---- what the checks may inspect ------------------------------------------------------------- */

static const char *setting(const struct upgrade_node *n, const char *name)
{
	return ask_text(n->settings, name, "");
}

static bool has_gateway(const struct upgrade_node *n)
{
	return json_is_object(json_object_get(n->status, CTL_FIELD_REDIS));
}

static bool has_hosted(const struct upgrade_node *n)
{
	return json_array_size(json_object_get(n->status, CTL_FIELD_HOSTED)) > 0;
}

/* Returns the lines of ACL LIST as an array, or NULL if the node has no gateway that responds. */
static const json_t *redis_users(const struct upgrade_node *n)
{
	static const char *const words[] = { "redis", "-o", "json", "acl", "list", NULL };
	struct process p = { .timeout_ms = GATEWAY_TIMEOUT_MS };

	if (!has_gateway(n) || hosts_run(n->host, words, &p) != CTL_EXIT_OK)
		return NULL;
	return json_object_get(pool_json(&p), "reply");
}

/* Returns a number from the gateway's INFO, or 0. `label` ends with its colon. */
static unsigned long long redis_figure(const struct upgrade_node *n, const char *label)
{
	static const char *const words[] = { "redis", "info", "everything", NULL };
	struct process p = { .timeout_ms = GATEWAY_TIMEOUT_MS };

	if (!has_gateway(n) || hosts_run(n->host, words, &p) != CTL_EXIT_OK)
		return 0;
	const char *line = strstr(p.output, label);

	return line ? strtoull(line + strlen(label), NULL, 10) : 0;
}

static bool has_rule(const json_t *user, const char *rule)
{
	const char *line = json_is_string(user) ? json_string_value(user) : "";
	const char *rules = strchr(line + strnlen(line, strlen("user ")), ' ');

	return rules && strstr(pool_text("%s ", rules), pool_text(" %s ", rule));
}

/* ---- 0.8.0 ----------------------------------------------------------------------------------- */

static void check_removed_settings(const struct upgrade_node *n)
{
	const struct config_removed *r;

	for (size_t i = 0; (r = config_removed_at(i)); i++) {
		const char *name = pool_text("%s.%s", r->section, r->name);

		if (strcmp(setting(n, name), r->lost) == 0)
			upgrade_report_add(n, UPGRADE_MAY_BREAK,
					   pool_text("the setting %s=%s will be ignored; %s", name,
						     r->lost, r->instead),
					   pool_text("run: cairnctl config unset %s", name));
	}
}

static void check_divided_commands(const struct upgrade_node *n)
{
	if (redis_figure(n, "split_commands:") != 0)
		upgrade_report_add(
			n, UPGRADE_BREAKS,
			"the Redis gateway has run commands in several steps; those "
			"with more than 1024 keys or 1 MiB can fail until the upgrade is "
			"complete, and FLUSHDB or KEYS in a transaction will fail afterwards too",
			"send FLUSHDB, FLUSHALL, KEYS, SCAN and DBSIZE outside MULTI, and pause "
			"the programs that send large commands during the upgrade");
}

static bool listens_on_loopback(const struct upgrade_node *n, const char *name)
{
	struct config_endpoint at;

	return config_endpoint_parse(setting(n, name), &at) && config_endpoint_is_loopback(&at);
}

/* Without an address of their own, hosted databases use the gateway's, or else loopback. */
static bool hosts_on_loopback(const struct upgrade_node *n)
{
	struct config_endpoint at;

	if (config_endpoint_parse_host(setting(n, "hosted.listen"), &at))
		return config_endpoint_is_loopback(&at);
	return !setting(n, "redis.listen")[0] && !setting(n, "redis.tls_listen")[0];
}

static bool may_have_passwordless_user(const struct upgrade_node *n)
{
	const json_t *users = redis_users(n);

	for (size_t i = 0; i < json_array_size(users); i++)
		if (has_rule(json_array_get(users, i), "on") &&
		    has_rule(json_array_get(users, i), "nopass"))
			return true;
	return !users;
}

static void check_loopback_passwords(const struct upgrade_node *n)
{
	const char *clients = ask_text(json_object_get(n->status, CTL_FIELD_AUTH), "clients", "");
	bool is_closing = strcmp(clients, "required") == 0 &&
			  !json_is_true(json_object_get(n->settings, "redis.open"));
	bool uses_loopback = listens_on_loopback(n, "redis.listen") ||
			     listens_on_loopback(n, "redis.tls_listen") ||
			     (has_hosted(n) && hosts_on_loopback(n));

	if (is_closing && uses_loopback && may_have_passwordless_user(n))
		upgrade_report_add(n, UPGRADE_BREAKS,
				   "Redis clients on a loopback address will need a password, "
				   "because the cluster requires client credentials",
				   "give each client a user with a password, then run: cairnctl "
				   "redis acl setuser default off; or, to trust all local users, "
				   "run: cairnctl config set redis.open=true");
}

/* ---- the table ------------------------------------------------------------------------------- */

static const struct {
	const char *release; /* the first with the change, without its patch level */
	void (*run)(const struct upgrade_node *n);
} checks[] = {
	{ "0.8", check_removed_settings },
	{ "0.8", check_divided_commands },
	{ "0.8", check_loopback_passwords },
};

void upgrade_checks_run(const struct upgrade_node *n)
{
	for (size_t i = 0; i < ARRAY_LEN(checks); i++)
		if (strverscmp(n->from, checks[i].release) < 0 &&
		    strverscmp(n->to, checks[i].release) >= 0)
			checks[i].run(n);
}

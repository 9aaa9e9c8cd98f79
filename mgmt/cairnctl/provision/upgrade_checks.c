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
#include "mgmt/redis/gateway/acl/user_line.h"
#include "replication/core/types.h"

#define GATEWAY_TIMEOUT_MS 10000u

/* ---- what the checks may inspect ------------------------------------------------------------- */

static const char *setting(const struct upgrade_node *n, const char *name)
{
	return ask_text(n->settings, name, "");
}

static bool has_gateway(const struct upgrade_node *n)
{
	return n->status->redis.json != NULL;
}

static bool has_hosted(const struct upgrade_node *n)
{
	return json_array_size(n->status->hosted) > 0;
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

static struct text line_of(const json_t *user)
{
	return text_of(json_is_string(user) ? json_string_value(user) : "");
}

static bool has_rule(const json_t *user, const char *rule)
{
	return user_line_has(line_of(user), text_of(rule));
}

/* ---- 0.8.0 ----------------------------------------------------------------------------------- */

/* `value` is written as for "config set". */
static bool has_value(const struct upgrade_node *n, const char *name, const char *value)
{
	const json_t *own = json_object_get(n->settings, name);

	if (json_is_string(own))
		return strcmp(json_string_value(own), value) == 0;
	return json_equal(own, pool_keep(json_loads(value, JSON_DECODE_ANY, NULL)));
}

static void check_removed_settings(const struct upgrade_node *n)
{
	const struct config_removed *r;

	for (size_t i = 0; (r = config_removed_at(i)); i++) {
		const char *name = pool_text("%s.%s", r->section, r->name);

		if (!r->lost || !has_value(n, name, r->lost))
			continue;
		const char *text = pool_text("the setting %s=%s will be ignored; %s", name, r->lost,
					     r->instead);
		const char *unset = pool_text("run: cairnctl config unset %s", name);

		if (r->migration)
			upgrade_report_add(n, UPGRADE_BREAKS, text,
					   pool_text("%s; then %s", r->migration, unset));
		else
			upgrade_report_add(n, UPGRADE_MAY_BREAK, text, unset);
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
	bool is_closing = n->status->auth.requires_clients &&
			  !json_is_true(json_object_get(n->settings, "redis.open"));
	bool gateway_uses_loopback = listens_on_loopback(n, "redis.listen") ||
				     listens_on_loopback(n, "redis.tls_listen");
	bool uses_loopback = gateway_uses_loopback || (has_hosted(n) && hosts_on_loopback(n));

	if (is_closing && uses_loopback && may_have_passwordless_user(n))
		upgrade_report_add(n, UPGRADE_BREAKS,
				   "Redis clients on a loopback address will need a password, "
				   "because the cluster requires client credentials",
				   "give each client a user with a password, then run: cairnctl "
				   "redis acl setuser default off; or, to trust all local users, "
				   "run: cairnctl config set redis.open=true");
}

/* `names` has the command and its categories, between spaces. The last matching rule decides. */
static bool may_run(const json_t *user, const char *names)
{
	bool may = false;

	USER_LINE_FOREACH (rule, line_of(user)) {
		const char *name = pool_text(" %.*s ", TEXT_SHOWN(text_from(rule, 1)));

		if ((rule.data[0] == '+' || rule.data[0] == '-') && strcasestr(names, name))
			may = rule.data[0] == '+';
	}
	return may;
}

/* The built-in scripts needed only SET and DEL. Nearly all of them call GET, PTTL or PEXPIRE. */
static bool relies_on_built_in_scripts(const json_t *user)
{
	bool runs_scripts = may_run(user, " evalsha @scripting @slow @all ") ||
			    may_run(user, " eval @scripting @slow @all ");
	bool was_exempt = may_run(user, " set @write @string @slow @all ") &&
			  may_run(user, " del @write @keyspace @slow @all ");
	bool has_rights = may_run(user, " get @read @string @fast @all ") &&
			  may_run(user, " pttl @read @keyspace @fast @all ") &&
			  may_run(user, " pexpire @write @keyspace @fast @all ");

	return has_rule(user, "on") && runs_scripts && was_exempt && !has_rights;
}

static void check_script_users(const struct upgrade_node *n)
{
	const json_t *users = redis_users(n);

	for (size_t i = 0; i < json_array_size(users); i++) {
		const json_t *user = json_array_get(users, i);

		if (!relies_on_built_in_scripts(user))
			continue;
		struct text name = user_line_name(line_of(user));

		upgrade_report_add(n, UPGRADE_MAY_BREAK,
				   pool_text("the Redis user %.*s will need permission for every "
					     "command that the scripts of lock and rate-limit "
					     "libraries call",
					     TEXT_SHOWN(name)),
				   "add those commands to the user, for example with: cairnctl "
				   "redis acl setuser NAME +get +pttl +pexpire");
	}
}

static bool is_confined(const json_t *user)
{
	USER_LINE_FOREACH (rule, line_of(user))
		if (user_line_is_limit(rule))
			return true;
	return false;
}

static void check_confined_users(const struct upgrade_node *n)
{
	const json_t *users = redis_users(n);

	for (size_t i = 0; i < json_array_size(users); i++)
		if (has_rule(json_array_get(users, i), "on") &&
		    is_confined(json_array_get(users, i))) {
			upgrade_report_add(
				n, UPGRADE_MAY_BREAK,
				"a Redis client that sends the password of a user with hosted= "
				"will log in as that user even without its name, and will "
				"discover only that user's databases through Sentinel",
				"if a client uses such a password to reach or find another "
				"service, give it a user of that service");
			return;
		}
}

/* Returns false for a wildcard. */
static bool listens_on_host(const struct upgrade_node *n, const char *name,
			    struct config_endpoint *ret_at)
{
	return config_endpoint_parse(setting(n, name), ret_at) && config_endpoint_is_host(ret_at);
}

static bool has_separate_tls_host(const struct upgrade_node *n)
{
	const char *announce = setting(n, "redis.announce");
	const char *tls_announce = setting(n, "redis.tls_announce");
	struct config_endpoint plain, tls;

	if (tls_announce[0])
		return strcmp(announce, tls_announce) != 0;
	if (announce[0] || !listens_on_host(n, "redis.tls_listen", &tls))
		return false;
	if (!listens_on_host(n, "redis.listen", &plain))
		return true;
	plain.port = tls.port;
	return !config_endpoint_equal(&plain, &tls);
}

static void check_announced_hosts(const struct upgrade_node *n)
{
	bool has_both = setting(n, "redis.listen")[0] && setting(n, "redis.tls_listen")[0];
	bool redirects = has_hosted(n) || ask_number(n->settings, "redis.cluster_port") != 0 ||
			 ask_number(n->settings, "redis.cluster_tls_port") != 0;

	if (has_both && redirects && has_separate_tls_host(n))
		upgrade_report_add(
			n, UPGRADE_MAY_BREAK,
			"Redis Cluster clients, and Sentinel clients of hosted "
			"databases, will be sent to different hosts with and without TLS",
			"set redis.announce to a host that plain clients reach, and "
			"redis.tls_announce to one that TLS clients reach");
}

static void check_latest_backup(const struct upgrade_node *n)
{
	const json_t *backups = n->status->backups;

	if (json_is_false(json_object_get(backups, "snapshot")) ||
	    json_is_true(json_object_get(backups, "broken")))
		upgrade_report_add(
			n, UPGRADE_MAY_BREAK,
			"a restore or verification of the latest backup will need --until, "
			"because that backup is not a snapshot or lacks a delta",
			"run cairnctl backups take under a lighter write load");
}

/* The timer or a cron job may run on any machine, but every backup is reported to the nodes. */
static void check_unscheduled_backups(const struct upgrade_node *n)
{
	if (n->status->backup_age_s != STATUS_UNKNOWN && !n->status->backups)
		upgrade_report_add(n, UPGRADE_MAY_BREAK,
				   "the cluster has been backed up without a schedule, but "
				   "cairn-backup.timer and backups export --keep will not exist",
				   "if you use either, replace it with cairnctl backups schedule, "
				   "or with cairnctl backups take DESTINATION --keep N");
}

static void check_key_file(const struct upgrade_node *n)
{
	bool is_local = string_starts_with(setting(n, "net.address"), "127.") ||
			string_starts_with(setting(n, "net.device"), "memif:");

	if (setting(n, "net.address")[0] && !is_local && !setting(n, "cluster.keys")[0])
		upgrade_report_add(n, UPGRADE_MAY_BREAK,
				   "the cluster has no key file; it keeps running, but its "
				   "configuration can no longer create a cluster or restore one in "
				   "place",
				   "secure the cluster (see cairnctl help keys new); or, after the "
				   "upgrade, run: cairnctl config set cluster.keys=none");
}

static void check_uneven_workers(const struct upgrade_node *n)
{
	uint64_t shards = n->status->shard_count;
	uint64_t workers = n->status->dataplane.workers;

	if (workers != 0 && shards % workers != 0)
		upgrade_report_add(n, UPGRADE_MAY_BREAK,
				   "a node that has logged store_uneven will not start",
				   "if its service log has that event, raise memory.keys_max and "
				   "memory.value_bytes until it no longer appears");
}

/* ---- the table ------------------------------------------------------------------------------- */

static const struct {
	const char *release; /* the first with the change, without its patch level */
	void (*run)(const struct upgrade_node *n);
} checks[] = {
	{ "0.8", check_removed_settings },    { "0.8", check_divided_commands },
	{ "0.8", check_loopback_passwords },  { "0.8", check_script_users },
	{ "0.8", check_confined_users },      { "0.8", check_announced_hosts },
	{ "0.8", check_latest_backup },	      { "0.8", check_key_file },
	{ "0.8", check_unscheduled_backups }, { "0.8", check_uneven_workers },
};

void upgrade_checks_run(const struct upgrade_node *n)
{
	for (size_t i = 0; i < ARRAY_LEN(checks); i++)
		if (strverscmp(n->from, checks[i].release) < 0 &&
		    strverscmp(n->to, checks[i].release) >= 0)
			checks[i].run(n);
}

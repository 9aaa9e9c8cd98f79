/* SPDX-License-Identifier: Apache-2.0 */
/* What `cluster upgrade` reports beforehand, for nodes whose responses the test supplies. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "mgmt/cairnctl/provision/upgrade_report.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/hosts.h"
#include "mgmt/common/backup_schedule.h"
#include "replication/core/types.h"

#define SECURED	     "'authentication': {'clients': 'required'}"
#define GATEWAY	     "'redis': {}"
#define HOSTED	     "'hosted': [{}]"
#define LOOPBACK     "'redis.listen': '127.0.0.1:6379'"
#define CLUSTER	     "'redis.cluster_port': 7000"
#define DEFAULT_USER "'user default on nopass ~* &* +@all'"

/* The members of the JSON objects and of the array, with single quotes. */
struct example {
	const char *status, *settings, *users;
	const char *from; /* NULL means 0.7.0 */
};

static const char *gateway_users;

static json_t *parse(const char *text)
{
	char *copy = strdup(text);
	json_t *value;

	for (char *quote = copy; (quote = strchr(quote, '\''));)
		*quote = '"';
	value = json_loads(copy, 0, NULL);
	free(copy);
	assert_non_null(value);
	return pool_keep(value);
}

int __wrap_hosts_run(const char *host, const char *const *words, struct process *p);
int __wrap_hosts_run(const char *host, const char *const *words, struct process *p)
{
	(void)host;
	(void)words;
	if (!gateway_users)
		return CTL_EXIT_UNREACHABLE;
	p->output = pool_dump(parse(pool_text("{'reply': [%s]}", gateway_users)));
	return CTL_EXIT_OK;
}

static void check(json_t *report, const char *host, struct example e)
{
	gateway_users = e.users;
	upgrade_checks_run(
		&(struct upgrade_node) { .host = host,
					 .from = e.from ? e.from : "0.7.0-1",
					 .to = "0.8.0-1",
					 .status = pool_status(parse(pool_text("{%s}", e.status))),
					 .settings = parse(pool_text("{%s}", e.settings)),
					 .report = report });
}

static const json_t *finding_about(const json_t *report, const char *words)
{
	for (size_t i = 0; i < json_array_size(report); i++)
		if (strstr(ask_text(json_array_get(report, i), "text", ""), words))
			return json_array_get(report, i);
	return NULL;
}

static bool reports(const char *words, struct example e)
{
	json_t *report = pool_keep(json_array());

	check(report, "node0", e);
	return finding_about(report, words) != NULL;
}

static void loopback_clients_without_a_password(void **state)
{
	static const struct example affected[] = {
		{ SECURED "," GATEWAY, LOOPBACK, DEFAULT_USER, NULL },
		{ SECURED "," GATEWAY, "'redis.tls_listen': '[::1]:6380'", DEFAULT_USER, "0.3.0" },
		{ SECURED "," GATEWAY, LOOPBACK, "'user default off', 'user a on nopass'", NULL },
		{ SECURED "," GATEWAY, LOOPBACK, NULL, NULL },
		{ SECURED "," HOSTED, "", NULL, NULL },
		{ SECURED "," GATEWAY "," HOSTED,
		  "'redis.listen': '0.0.0.0:6379', 'hosted.listen': '127.0.0.1'", DEFAULT_USER,
		  NULL },
	};
	static const struct example unaffected[] = {
		{ GATEWAY, LOOPBACK, DEFAULT_USER, NULL },
		{ SECURED, "", NULL, NULL },
		{ SECURED "," GATEWAY, LOOPBACK, DEFAULT_USER, "0.8.0" },
		{ SECURED "," GATEWAY, LOOPBACK ", 'redis.open': true", DEFAULT_USER, NULL },
		{ SECURED "," GATEWAY, LOOPBACK, "'user default off nopass', 'user nopass on #1'",
		  NULL },
		{ SECURED "," GATEWAY "," HOSTED, "'redis.listen': '0.0.0.0:6379'", DEFAULT_USER,
		  NULL },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(affected); i++)
		assert_true(reports("loopback", affected[i]));
	for (size_t i = 0; i < ARRAY_LEN(unaffected); i++)
		assert_false(reports("loopback", unaffected[i]));
}

static void removed_settings(void **state)
{
	(void)state;
	assert_true(reports("redis.exec=one-key",
			    (struct example) { "", "'redis.exec': 'one-key'", NULL, NULL }));
	assert_false(reports("redis.exec",
			     (struct example) { "", "'redis.exec': 'atomic'", NULL, NULL }));
}

static void cluster_mode_needs_a_confirmation(void **state)
{
	json_t *report = pool_keep(json_array());

	(void)state;
	check(report, "node0",
	      (struct example) { "", "'redis.cluster_mode': false, 'storage.durability': 'all'",
				 NULL, NULL });
	assert_int_equal(json_array_size(report), 0);
	check(report, "node1", (struct example) { "", "'redis.cluster_mode': true", NULL, NULL });
	assert_non_null(finding_about(report, "redis.cluster_mode=true"));
	assert_true(upgrade_report_breaks(report));
}

/* The gateway gives the same response to every command. */
static void divided_commands(void **state)
{
	(void)state;
	assert_true(reports("several steps",
			    (struct example) { GATEWAY, "", "'split_commands:12'", NULL }));
	assert_false(reports("several steps",
			     (struct example) { GATEWAY, "", "'split_commands:0'", NULL }));
}

static bool reports_user(const char *rules)
{
	return reports(
		"user locker",
		(struct example) { GATEWAY, "", pool_text("'user locker %s'", rules), NULL });
}

static void users_of_the_built_in_scripts(void **state)
{
	(void)state;
	assert_true(reports_user("on ~* -@all +SET +del +@scripting"));
	assert_true(reports_user("on ~* +@all -@read"));
	assert_false(reports_user("off ~* +@all -@read"));
	assert_false(reports_user("on ~* +@all -@admin"));
	assert_false(reports_user("on ~* -@all +set +del"));
	assert_false(reports_user("on ~* -@all +@write +evalsha +get +pttl"));
}

static void users_of_hosted_databases(void **state)
{
	struct example e = { GATEWAY, "", "'user a on #1 hosted=jobs ~*'", NULL };

	(void)state;
	assert_true(reports("hosted=", e));
	e.users = DEFAULT_USER ", 'user a off #1 hosted=jobs', 'user b on #1 ~hosted=*'";
	assert_false(reports("hosted=", e));
}

static bool reports_hosts(const char *listen, const char *tls_listen, const char *others)
{
	const char *settings = pool_text("'redis.listen': '%s', 'redis.tls_listen': '%s', %s",
					 listen, tls_listen, others);

	return reports("different hosts", (struct example) { GATEWAY, settings, "", NULL });
}

static void listeners_with_different_hosts(void **state)
{
	(void)state;
	assert_true(reports_hosts("10.0.0.1:1", "10.0.0.2:2", CLUSTER));
	assert_true(reports_hosts("0.0.0.0:1", "10.0.0.2:2", "'redis.cluster_tls_port': 7100"));
	assert_true(reports_hosts("0.0.0.0:1", "0.0.0.0:2", CLUSTER ", 'redis.tls_announce': 'a'"));
	assert_false(reports_hosts("10.0.0.1:1", "10.0.0.2:2", "'redis.cluster_port': 0"));
	assert_false(reports_hosts("10.0.0.1:1", "10.0.0.2:2", CLUSTER ", 'redis.announce': 'a'"));
	assert_false(reports_hosts("10.0.0.1:1", "10.0.0.1:2", CLUSTER));
	assert_false(reports_hosts("10.0.0.1:1", "0.0.0.0:2", CLUSTER));
	assert_false(reports_hosts("", "10.0.0.2:2", CLUSTER));
}

static void a_backup_that_needs_until(void **state)
{
	static const char *const states[] = { "'snapshot': true, 'broken': false",
					      "'snapshot': false", "'broken': true" };

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(states); i++) {
		const char *status = pool_text("'" BACKUP_SCHEDULE_FIELD "': {%s}", states[i]);

		assert_int_equal(reports("--until", (struct example) { status, "", NULL, NULL }),
				 i > 0);
	}
}

static bool reports_timer(const char *status)
{
	return reports("cairn-backup.timer", (struct example) { .status = status, .settings = "" });
}

static void backups_without_a_schedule(void **state)
{
	(void)state;
	assert_true(reports_timer("'" CTL_FIELD_BACKUP_AGE "': 60"));
	assert_false(
		reports_timer("'" CTL_FIELD_BACKUP_AGE "': 60, '" BACKUP_SCHEDULE_FIELD "': {}"));
	assert_false(reports_timer(""));
}

static bool reports_key_file(const char *settings)
{
	return reports("no key file", (struct example) { .status = "", .settings = settings });
}

static void a_cluster_without_a_key_file(void **state)
{
	(void)state;
	assert_true(reports_key_file("'net.address': '10.0.0.1/24', 'cluster.keys': ''"));
	assert_false(reports_key_file("'net.address': '10.0.0.1/24', 'cluster.keys': '/k'"));
	assert_false(reports_key_file("'net.address': '127.0.0.1/24'"));
	assert_false(reports_key_file("'net.address': '10.0.0.1/24', 'net.device': 'memif:x:0'"));
}

static void nodes_share_a_finding(void **state)
{
	const struct example e = { SECURED "," GATEWAY, LOOPBACK, DEFAULT_USER, NULL };
	json_t *report = pool_keep(json_array());

	(void)state;
	upgrade_report_add(&(struct upgrade_node) { .host = "a", .report = report },
			   UPGRADE_MAY_BREAK, "text", "fix");
	assert_false(upgrade_report_breaks(report));
	check(report, "a", e);
	check(report, "b", e);
	assert_true(upgrade_report_breaks(report));
	assert_true(json_equal(json_object_get(finding_about(report, "loopback"), "hosts"),
			       parse("['a', 'b']")));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(loopback_clients_without_a_password),
		cmocka_unit_test(removed_settings),
		cmocka_unit_test(backups_without_a_schedule),
		cmocka_unit_test(cluster_mode_needs_a_confirmation),
		cmocka_unit_test(divided_commands),
		cmocka_unit_test(users_of_the_built_in_scripts),
		cmocka_unit_test(users_of_hosted_databases),
		cmocka_unit_test(listeners_with_different_hosts),
		cmocka_unit_test(a_backup_that_needs_until),
		cmocka_unit_test(a_cluster_without_a_key_file),
		cmocka_unit_test(nodes_share_a_finding),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

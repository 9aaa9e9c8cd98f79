/* SPDX-License-Identifier: Apache-2.0 */
/* The table of metrics, the output generated from it, and unauthenticated access. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "mgmt/cairnd/api/api.h"
#include "mgmt/cairnd/node/monitor.h"
#include "mgmt/telemetry/display.h"
#include "mgmt/telemetry/metrics.h"

static const char settings[] =
	"[node]\nid = 0\ndata = \"/d\"\n[cluster]\nid = \"1\"\n"
	"[net]\ndevice = \"memif:x:1\"\naddress = \"10.77.0.1/24\"\n";

static struct config config;
static struct supervisor supervisor;
static struct stats_region region;
static struct control_status service;
static struct latency_region latency;
static struct monitor monitor;
static struct api_view view;
static char text[1 << 17];

/* A cluster of one node, with two workers. */
static int make_node(void **state)
{
	struct problem p;

	(void)state;
	assert_int_equal(config_parse_text(settings, strlen(settings), "f", &config, &p), 0);
	config_finish(&config);
	supervise_init(&supervisor, &config, "/bin/false");
	supervisor.state = SUPERVISOR_RUNNING;
	region = (struct stats_region) { .state = DATAPLANE_SERVING, .worker_count = 2 };
	config_founding(&config, ENGINE_HERMES, &service.state);
	service.state.revision = 1;
	latency.worker_count = 2;
	view = (struct api_view) { .config = &config,
				   .supervisor = &supervisor,
				   .region = &region,
				   .service = &service,
				   .monitor = &monitor };
	return 0;
}

static void scrape(bool open)
{
	FILE *out = fmemopen(text, sizeof(text), "w");

	api_metrics(&view, view.region ? &latency : NULL, open, out);
	assert_in_range(ftell(out), 1000, sizeof(text) - 2);
	fclose(out);
}

static void expect_line(const char *line)
{
	const char *at = strstr(text, line);

	if (!at || at[-1] != '\n' || at[strlen(line)] != '\n')
		fail_msg("no line %s", line);
}

static void values_are_in_base_units(void **state)
{
	(void)state;
	region.worker[0].replica.writes = UINT64_MAX - 1;
	region.worker[1].replica.writes = 1;
	region.worker[1].log_wait = STATS_WAIT_DISK;
	region.worker[1].log_wait_ds = 120;
	latency_add(&latency.ops[0].op[LATENCY_PUT], 7, 3);
	latency_add(&latency.ops[1].op[LATENCY_PUT], 8, 1);
	latency_add(&latency.ops[1].op[LATENCY_GET], UINT64_MAX, 1);
	scrape(true);
	expect_line("cairn_requests_total{op=\"put\"} 18446744073709551615");
	expect_line("cairn_log_stalled_seconds 12.0");
	expect_line("cairn_request_duration_seconds_bucket{op=\"put\",le=\"0.000004\"} 0");
	expect_line("cairn_request_duration_seconds_bucket{op=\"put\",le=\"0.000008\"} 3");
	expect_line("cairn_request_duration_seconds_bucket{op=\"put\",le=\"0.000016\"} 4");
	expect_line("cairn_request_duration_seconds_sum{op=\"put\"} 0.000029");
	expect_line("cairn_request_duration_seconds_bucket{op=\"get\",le=\"8.388608\"} 0");
	expect_line("cairn_request_duration_seconds_bucket{op=\"get\",le=\"+Inf\"} 1");
	expect_line("# TYPE cairn_requests counter");
	expect_line("# UNIT cairn_network_sent_bytes bytes");
	scrape(false);
	expect_line("# TYPE cairn_requests_total counter");
}

/* A counter of 0 would look like a restart, and its next value like a jump. */
static void unknown_values_are_omitted(void **state)
{
	(void)state;
	supervisor.state = SUPERVISOR_STOPPED;
	view.region = NULL;
	view.service = NULL;
	scrape(true);
	expect_line("cairn_node_state{state=\"STOPPED\"} 1");
	expect_line("cairn_node_healthy 0");
	assert_null(strstr(text, "\ncairn_requests_total"));
}

static void a_forged_name_stays_in_its_label(void **state)
{
	(void)state;
	snprintf(service.state.node[0].name, sizeof(service.state.node[0].name), "a\"} 1\n\\\xff");
	scrape(true);
	expect_line("cairn_member_heard{node=\"a?} 1???\",member=\"a?} 1???\"} 1");
}

static void alerts_use_existing_metrics(void **state)
{
	char name[64];

	(void)state;
	for (const struct alert *a = alerts; a->name; a++) {
		assert_non_null(metrics_find(a->metric));
		for (const char *at = a->rule; (at = strstr(at, "cairn_")) != NULL; at++) {
			assert_int_equal(sscanf(at, "%63[a-z_]", name), 1);
			assert_non_null(metrics_find(name));
		}
	}
}

/* write_manual: the two tables of docs/reference/metrics.md. */
static void write_manual(FILE *out)
{
	fputs("## Alerts\n\n| Alert | Severity | For | Summary | Fix |\n|---|---|---|---|---|\n",
	      out);
	for (const struct alert *a = alerts; a->name; a++) {
		const char *from = strstr(a->summary, "{{"), *to = strstr(a->summary, "}}");

		fprintf(out, "| %s | %s | %s | %.*s%s%s | %s |\n", a->name, a->severity,
			a->duration, from ? (int)(from - a->summary) : 0, a->summary,
			from ? "*X*" : "", from ? to + 2 : a->summary, a->fix);
	}
	for (const struct metric *m = metrics; m->name; m++) {
		if (m->group)
			fprintf(out,
				"\n## %s\n\n| Metric | Type | Labels | Description | etcd "
				"equivalent "
				"|\n|---|---|---|---|---|\n",
				m->group);
		fprintf(out, "| `%s` | %s | %s | %s | %s |\n", m->name, metrics_type_name(m->type),
			m->labels, m->help, m->etcd ? m->etcd : "");
	}
}

static void the_manual_has_the_table(void **state)
{
	static char manual[sizeof(text)];
	FILE *in = fopen(SOURCE_ROOT "/docs/reference/metrics.md", "re"),
	     *out = fmemopen(text, sizeof(text), "w");

	(void)state;
	assert_non_null(in);
	assert_in_range(fread(manual, 1, sizeof(manual) - 1, in), 1, sizeof(manual) - 2);
	write_manual(out);
	fclose(in);
	fclose(out);
	if (!strstr(manual, "## Alerts") || strcmp(strstr(manual, "## Alerts"), text) != 0)
		fail_msg(
			"from \"## Alerts\" on docs/reference/metrics.md must be what test_metrics "
			"--manual "
			"prints");
}

static void keys_and_user_names_are_redacted(void **state)
{
	static const char *const cases[][2] = {
		{ "otto: kv put secret ... --node 1", "somebody: kv put ..." },
		{ "otto: kv del --prefix secret", "somebody: kv del ..." },
		{ "otto: backups restore secret.backup", "somebody: backups restore ..." },
		{ "otto: node drain node2", "somebody: node drain node2" },
		/* The log may still have events of 0.7.0, which used these spellings. */
		{ "otto: restore secret.backup", "somebody: restore ..." },
		{ "otto: member drain node2\" suppressed=3\n", "somebody: member drain node2" },
		{ "otto: kv", "somebody: kv" },
		{ "otto: kv ", "somebody: kv " },
		{ "secret", "somebody: " },
	};
	char out[DISPLAY_REDACTED_BYTES];

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(cases); i++)
		assert_string_equal(display_redacted(cases[i][0], out), cases[i][1]);
	assert_string_equal(display_public("slow_requests", "user a; slowest: get: secret", out),
			    "user a");
	assert_null(strstr(display_public("outdated_client", "a client at 10.0.0.5", out), "10."));
}

/* Gossip that arrived before the daemon started must not count as recent. */
static void gossip_before_the_daemon_is_stale(void **state)
{
	static struct gossip_region gossip = { .magic = GOSSIP_MAGIC, .pid = 77 };
	struct summary old = { .version = "0.1\033[2J", .incarnation = 1, .writes_s = 1500 };
	char directory[] = "/tmp/cairn-test-metrics-XXXXXX", path[CONFIG_PATH_BYTES + 32];
	FILE *f;

	(void)state;
	assert_non_null(mkdtemp(directory));
	snprintf(config.node_runtime, sizeof(config.node_runtime), "%s", directory);
	config_runtime_path(&config, "gossip", path);
	seqlock_write(&gossip.node[1].seq, gossip.node[1].word, &old, sizeof(old));
	f = fopen(path, "we");
	assert_int_equal(fwrite(&gossip, sizeof(gossip), 1, f), 1);
	fclose(f);
	supervisor.pid = 77;
	monitor_poll(&monitor, &view, 0);
	remove(path);
	remove(directory);
	assert_int_equal(monitor.node[1].writes_s, 0);
	seqlock_write(&monitor.gossip->node[1].seq, monitor.gossip->node[1].word, &old,
		      sizeof(old));
	view.now_ns += MONITOR_EVERY_NS;
	monitor_poll(&monitor, &view, 0);
	assert_int_equal(monitor.node[1].writes_s, 1500);
	assert_string_equal(monitor.node[1].version, "0.1?[2J");
	view.now_ns += MONITOR_STALE_NS;
	monitor_poll(&monitor, &view, 0);
	assert_int_equal(monitor.node[1].writes_s, 0);
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(values_are_in_base_units, make_node),
		cmocka_unit_test_setup(unknown_values_are_omitted, make_node),
		cmocka_unit_test_setup(a_forged_name_stays_in_its_label, make_node),
		cmocka_unit_test_setup(alerts_use_existing_metrics, make_node),
		cmocka_unit_test_setup(the_manual_has_the_table, make_node),
		cmocka_unit_test_setup(keys_and_user_names_are_redacted, make_node),
		cmocka_unit_test_setup(gossip_before_the_daemon_is_stale, make_node),
	};

	if (argc < 2 || strcmp(argv[1], "--manual") != 0)
		return cmocka_run_group_tests(tests, NULL, NULL);
	write_manual(stdout);
	return 0;
}

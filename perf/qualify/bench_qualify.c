/* SPDX-License-Identifier: Apache-2.0 */
/* The command `qualify`. The checks are in perf/qualify. */
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mgmt/cli/http_client.h"
#include "mgmt/common/ctl_proto.h"
#include "perf/cli/bench_options.h"
#include "perf/qualify/qualify.h"

#define API_MS 5000u

static const char help[] =
	"usage: cairn-bench qualify [options]\n\n"
	"Check this machine's NICs, cores, disks and latency against a node's\n"
	"configuration, and report what to fix. The node may be running or stopped.\n"
	"Stored data is not changed. Exits with 1 if a check fails.\n\n"
	"  --config FILE  node configuration (default " CTL_CONFIG_PACKAGED
	")\n"
	"  --dir DIR      directory for temporary files (default: that of the log)\n"
	"  --secs S       duration of each measurement (default 2)\n"
	"  --lab yes|no   measure a temporary cluster (default: only if the node is\n"
	"                 stopped or empty)\n"
	"  -o table|json  output format (default table)\n";

struct settings {
	struct qualify *q;
	const char *config;
	bool json, lab, lab_given;
};

static bool parse_option(int option, const char *text, void *settings)
{
	struct settings *s = settings;
	struct stat st;

	switch (option) {
	case 'c':
		s->config = text;
		return true;
	case 'd':
		return (realpath(text, s->q->scratch) && stat(text, &st) == 0 &&
			S_ISDIR(st.st_mode)) ||
		       bench_fail(0, "--dir '%s': expected an existing directory", text);
	case 's':
		return bench_number("secs", text, 0.2, 10, &s->q->secs);
	case 'l':
		s->lab_given = true;
		return bench_word("lab", text, "no", "yes", &s->lab);
	case 'o':
		return bench_word("output", text, "table", "json", &s->json);
	default:
		return false;
	}
}

static const char *text_of(const json_t *object, const char *name)
{
	const char *text = json_string_value(json_object_get(object, name));

	return text ? text : "";
}

static json_int_t number_of(const json_t *status, const char *group, const char *name)
{
	return json_integer_value(json_object_get(json_object_get(status, group), name));
}

/* Query cairnd. Returns true if the node is known to be stopped or empty. */
static bool query_node(struct qualify *q, json_t **ret_status, json_t **ret_latency)
{
	const char *socket = q->config->control_socket;
	char error[HTTP_CLIENT_ERROR_BYTES];
	long code;
	int rc = http_client_request(socket, CTL_PATH_STATUS, false, API_MS, &code, ret_status,
				     error);

	if (rc == -ENOENT || rc == -ECONNREFUSED) {
		qualify_add(q, "node", "%s is not running", q->config->node_name);
		return true;
	}
	if (rc < 0 || code != 200) {
		qualify_add(q, "node", "cannot query %s: %s", socket,
			    rc < 0 ? error : "request refused");
		qualify_flag(q, QUALIFY_WARNING, "run as root, or check cairnctl status");
		return false;
	}
	const json_t *warnings = json_object_get(*ret_status, CTL_FIELD_WARNINGS);

	qualify_add(q, "node", "%s is %s", q->config->node_name,
		    text_of(*ret_status, CTL_FIELD_STATE));
	for (size_t i = 0; i < json_array_size(warnings); i++) {
		const json_t *w = json_array_get(warnings, i);

		qualify_add(q, "node", "%s: %s", text_of(w, CTL_FIELD_ID),
			    text_of(w, CTL_FIELD_TEXT));
		qualify_flag(q, QUALIFY_WARNING, "%s", text_of(w, CTL_FIELD_CURE));
	}
	if (number_of(*ret_status, CTL_FIELD_DATAPLANE, "pid") == 0)
		return true;
	q->status = *ret_status;
	if (http_client_request(socket, CTL_PATH_LATENCY, false, API_MS, &code, ret_latency,
				error) == 0)
		q->latency = *ret_latency;
	/* A witness or a recovering node reports no keys even if its cluster is in use. */
	return strcmp(text_of(q->status, CTL_FIELD_STATE), CTL_STATE_SERVING) == 0 &&
	       number_of(q->status, CTL_FIELD_STORE, "keys") == 0;
}

static void print_table(const struct qualify *q)
{
	static const char *const summaries[] = {
		[QUALIFY_OK] = "All checks passed.",
		[QUALIFY_SKIPPED] = "No problems were found, but some checks were skipped.",
		[QUALIFY_WARNING] = "No check failed. Review the warnings before production use.",
		[QUALIFY_FAILED] = "Fix the failed checks before using this node.",
	};

	for (size_t i = 0; i < json_array_size(q->findings); i++) {
		const json_t *f = json_array_get(q->findings, i);

		printf("%-8s %-12s %s\n", text_of(f, "result"), text_of(f, "check"),
		       text_of(f, "text"));
		if (text_of(f, "fix")[0])
			printf("%21s fix: %s\n", "", text_of(f, "fix"));
	}
	printf("\n%s\n", summaries[q->worst]);
}

static void print_json(const struct qualify *q)
{
	json_t *report = json_pack("{s:s, s:s, s:O, s:O, s:I}", "schema", "cairn.qualify/1",
				   "result", qualify_result_name(q->worst), "findings", q->findings,
				   "inventory", q->inventory, "rtt_us", (json_int_t)q->rtt_us);

	json_dumpf(report, stdout, JSON_INDENT(2));
	putchar('\n');
	json_decref(report);
}

static void run_checks(struct qualify *q, const struct settings *s)
{
	json_t *status = NULL, *latency = NULL;
	bool unused = query_node(q, &status, &latency);

	qualify_inventory(q);
	qualify_ports(q);
	qualify_cpus(q);
	qualify_disks(q);
	qualify_flush(q);
	qualify_polling(q);
	qualify_peers(q);
	if (!q->config->node_witness)
		qualify_latency(q);
	if (s->lab_given ? s->lab : unused)
		qualify_lab(q);
	json_decref(status);
	json_decref(latency);
}

int bench_qualify(int argc, char **argv)
{
	static const struct ctl_option options[] = {
		{ "config", "V", NULL, 'c' },
		{ "dir", "V", NULL, 'd' },
		{ "secs", "V", NULL, 's' },
		{ "lab", "V", NULL, 'l' },
		{ "output", "V", NULL, 'o' },
		{ "help", NULL, NULL, 'h' },
		{ 0 },
	};
	static struct config config;
	struct qualify q = { .config = &config, .root = "", .secs = 2 };
	struct settings s = { .q = &q, .config = CTL_CONFIG_PACKAGED };
	const struct bench_options o = { help, options, parse_option };
	struct problem problem;
	int rc = bench_options_parse(argc, argv, &o, &s);

	if (rc != 0)
		return rc;
	if (config_load(s.config, &config, &problem) < 0)
		return bench_fail(BENCH_EXIT_USAGE, "%s\n  fix: %s", problem.text,
				  access(s.config, R_OK) == 0 ? problem.cure
							      : "configure the node first, or pass "
								"a readable file with --config");
	q.findings = json_array();
	run_checks(&q, &s);
	if (s.json)
		print_json(&q);
	else
		print_table(&q);
	json_decref(q.findings);
	json_decref(q.inventory);
	if (fflush(stdout) != 0 || ferror(stdout))
		return bench_fail(BENCH_EXIT_FAILED, "cannot write the report to standard output");
	return q.worst == QUALIFY_FAILED ? BENCH_EXIT_FAILED : BENCH_EXIT_OK;
}

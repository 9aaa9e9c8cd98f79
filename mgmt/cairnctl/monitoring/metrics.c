/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/monitoring/metrics.h"

#include <stdlib.h>
#include <string.h>

#include "mgmt/cli/ask.h"
#include "mgmt/cli/http_client.h"
#include "mgmt/common/error_id.h"
#include "mgmt/telemetry/metrics.h"

#define ANSWER_MS  3000u
#define PATH_BYTES 1500u

/* Print the response of the only daemon or, with `first`, of the first that responds. */
static int print_answer(const struct ctl_call *call, const char *path, bool first)
{
	char error[HTTP_CLIENT_ERROR_BYTES], *text = NULL;
	json_t *sockets;
	long status = 0;
	int rc = ask_sockets(call, &sockets);

	if (rc)
		return rc;
	if (json_array_size(sockets) > 1 && !first)
		rc = output_fail(CTL_EXIT_USAGE, ERROR_NODE_AMBIGUOUS, "select one with --socket",
				 "%zu nodes are reachable from this machine, for example %s",
				 json_array_size(sockets),
				 json_string_value(json_array_get(sockets, 0)));
	for (size_t i = 0; !rc && !text && i < json_array_size(sockets); i++)
		(void)http_client_text(json_string_value(json_array_get(sockets, i)), path, false,
				       ANSWER_MS, &status, &text, error);
	json_decref(sockets);
	if (rc || !text)
		return rc ? rc : ask_fail_silent(call);
	printf("%s%s", text, *text && text[strlen(text) - 1] != '\n' ? "\n" : "");
	free(text);
	rc = output_flush();
	return rc || status < 400 ? rc : CTL_EXIT_FAILED;
}

int metrics_api(const struct ctl_call *call)
{
	const char *path = call->argument[0];
	size_t plain = 0;

	while (path[plain] > ' ' && path[plain] <= '~')
		plain++;
	if (path[0] != '/' || path[plain] != '\0' || plain > PATH_BYTES)
		return output_fail(CTL_EXIT_USAGE, ERROR_API_ARGUMENT,
				   "use a path such as /v1/counters",
				   "'%.200s' is not a valid API path", path);
	return print_answer(call, path, false);
}

static json_t *metric_rows(const char *word)
{
	json_t *rows = json_array();

	for (const struct metric *m = metrics; m->name; m++)
		if (strstr(m->name, word) || (m->etcd && strstr(m->etcd, word)))
			json_array_append_new(rows,
					      json_pack("{s:s, s:s, s:s?, s:s?, s:s?, s:s}", "name",
							m->name, "type", metrics_type_name(m->type),
							"unit", *m->unit ? m->unit : NULL, "labels",
							*m->labels ? m->labels : NULL, "etcd",
							m->etcd, "help", m->help));
	return rows;
}

static int print_list(const struct ctl_call *call)
{
	static const char *const all[] = { "name", "type", "unit", "labels", "etcd", "help", NULL };
	static const char *const some[] = { "name", "type", "labels", "help", NULL };
	const char *word = call->argument_count ? call->argument[0] : "";
	json_t *rows = metric_rows(word);

	if (json_array_size(rows) == 0) {
		json_decref(rows);
		return output_fail(CTL_EXIT_NOT_FOUND, ERROR_METRIC_NOT_FOUND,
				   "cairnctl metrics --list",
				   "no metric name or etcd equivalent contains '%s'", word);
	}
	if (call->format == CTL_JSON)
		return output_json("cairn.metrics/1", json_pack("{s:o}", "metrics", rows));
	return output_table(call, call->format == CTL_TABLE ? some : all, rows);
}

bool metrics_is_offline(const struct ctl_call *call)
{
	return call->argument_count > 0 || args_option(call, "list") ||
	       args_option(call, "alerts") || args_option(call, "dashboard");
}

int metrics_show(const struct ctl_call *call)
{
	bool list = args_option(call, "list") || call->argument_count > 0;
	bool rules = args_option(call, "alerts"), board = args_option(call, "dashboard");
	json_t *dashboard;

	if (list + rules + board > 1)
		return output_fail(CTL_EXIT_USAGE, ERROR_METRICS_USAGE,
				   "use only one of these options",
				   "--list, --alerts and --dashboard are mutually exclusive");
	if (list)
		return print_list(call);
	if (rules) {
		alerts_print(stdout);
	} else if (board) {
		dashboard = dashboard_json();
		json_dumpf(dashboard, stdout, JSON_INDENT(2));
		putchar('\n');
		json_decref(dashboard);
	} else {
		return print_answer(call, CTL_PATH_METRICS, true);
	}
	return output_flush();
}

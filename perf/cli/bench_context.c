/* SPDX-License-Identifier: Apache-2.0 */
/* cairnctl resolves contexts for cairn-bench, so that both programs address the same cluster. */
#include <stdlib.h>

#include "mgmt/cli/pool.h"
#include "perf/cli/bench_options.h"

#define TIMEOUT_MS 20000u

json_t *bench_cairnctl(const char **argv, char error[ACCESS_ERROR_BYTES])
{
	static char path[512];
	struct process p = { .timeout_ms = TIMEOUT_MS };

	/* The second location is that of a build tree. */
	if (process_sibling("cairnctl", path) < 0 && process_sibling("../mgmt/cairnctl", path) < 0)
		snprintf(path, sizeof(path), "cairnctl");
	argv[0] = path;
	(void)pool_run(&p, argv);
	access_error_line(&p, error);
	return json_loads(p.output, 0, NULL);
}

bool bench_context(const char *name, const char **ret_endpoints)
{
	const char *argv[] = { NULL, "kv", "endpoints", "--context", name, "-o", "json", NULL };
	char error[ACCESS_ERROR_BYTES] = "";
	static char endpoints[1024];
	const char *list, *credential = "";
	json_t *found = bench_cairnctl(argv, error);
	bool ok = json_unpack(found, "{s:s, s?s}", "endpoints", &list, "credential", &credential) ==
		  0;

	if (ok) {
		snprintf(endpoints, sizeof(endpoints), "%s", list);
		*ret_endpoints = endpoints;
		setenv("CAIRN_KEY", credential, 1);
		setenv("CAIRN_CONTEXT", name, 1);
	}
	json_decref(found);
	return ok || bench_fail(0, "--context '%s': %s", name, error);
}

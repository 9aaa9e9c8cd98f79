/* SPDX-License-Identifier: Apache-2.0 */
/* Runs `cairn-bench qualify` for `cairnctl bench report`. */
#include "mgmt/cairnctl/provision/step.h"
#include "mgmt/cli/pool.h"
#include "mgmt/cli/process.h"
#include "mgmt/common/error_id.h"

const char *step_bench_program(void)
{
	char path[512];

	/* The second location is that of a build tree. */
	if (process_sibling("cairn-bench", path) < 0 &&
	    process_sibling("../perf/cairn-bench", path) < 0)
		return "cairn-bench";
	return pool_text("%s", path);
}

json_t *step_qualify_config(const char *config)
{
	struct process c = { 0 };

	(void)pool_run(&c, (const char *[]) { step_bench_program(), "qualify", "--config", config,
					      "--lab=no", "--secs=1", "--output=json", NULL });
	json_t *result = pool_json(&c);

	return result ? result
		      : step_error(CTL_EXIT_FAILED, ERROR_BENCH_MISSING,
				   "install the package cairn-lab", c.errors);
}

json_t *step_qualify(struct step_machine *m, const json_t *request)
{
	(void)request;
	return step_qualify_config(m->config_path);
}

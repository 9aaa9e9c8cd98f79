/* SPDX-License-Identifier: Apache-2.0 */
/* `backups run`, which cairnd starts, and the origins from which encrypted backups are taken. */
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "dataplane/client/handle/direct.h"
#include "mgmt/cairnctl/backups/backups_priv.h"
#include "mgmt/cairnctl/provision/step.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/chosen.h"
#include "mgmt/cli/ssh.h"
#include "mgmt/common/backup_clock.h"
#include "mgmt/common/error_id.h"
#include "mgmt/kv/kv_endpoints.h"

static int fail_step(const json_t *response, struct feedback *o)
{
	const json_t *error = json_object_get(response, CTL_FIELD_ERROR);

	return feedback_fail(o, CTL_EXIT_FAILED, ask_text(error, CTL_FIELD_ID, ""),
			     ask_text(error, CTL_FIELD_CURE, NULL), "%s",
			     ask_text(error, CTL_FIELD_TEXT, ""));
}

int backups_confirm_schedule(const char *config, const json_t *schedule, struct feedback *o)
{
	static struct step_machine m;
	struct shared_config shared = { 0 };

	m = (struct step_machine) { .config_path = config, .staged_path = "", .keys_path = "" };
	const json_t *error = step_read_state(&m, STEP_DATA_DEFAULT);

	if (!error && shared_state_exists(&m.config))
		error = step_read_shared(&m.config, &shared);
	if (error)
		return fail_step(error, o);
	if (shared_config_is_applied(&m.config, &shared, BACKUP_SCHEDULE_FILE) &&
	    json_equal(schedule, pool_keep(backup_origin_schedule(config))))
		return CTL_EXIT_OK;
	return feedback_fail(o, CTL_EXIT_CONFLICT, ERROR_SHARED_CHANGED, "check cairnctl health",
			     "the cluster has a newer schedule than this node");
}

static const json_t *describe_node(const struct backup_origin *origin, struct feedback *o)
{
	struct step_machine *m = origin->context;

	*m = (struct step_machine) { .config_path = origin->config,
				     .staged_path = "",
				     .keys_path = "" };
	const json_t *description = step_describe(m, NULL);

	return json_object_get(description, CTL_FIELD_ERROR) && fail_step(description, o)
		       ? NULL
		       : description;
}

int backups_open_node(const char *config, struct backup_origin *ret)
{
	static char endpoints[KV_ENDPOINTS_BYTES];
	static struct step_machine m;
	static struct config node; /* a later description may fail halfway through m.config */

	*ret = (struct backup_origin) { .node = &node,
					.config = config,
					.endpoints = endpoints,
					.describe = describe_node,
					.confirm = backups_confirm_schedule,
					.context = &m };
	const json_t *description = describe_node(ret, output_feedback());

	if (!description)
		return CTL_EXIT_FAILED;
	node = m.config;
	ret->cluster = strtoull(ask_text(description, "cluster", ""), NULL, 16);
	backup_clock_follow(node.control_socket);
	json_t *status = pool_keep(backup_origin_query(ret, output_feedback()));

	return status ? kv_endpoints_of_node(config, pool_status(status), endpoints,
					     &ret->credential)
		      : CTL_EXIT_UNREACHABLE;
}

/* The step prints its own error. */
static const json_t *describe_host(const struct backup_origin *origin, struct feedback *o)
{
	struct fleet_host *host = origin->context;

	(void)o;
	host->request = pool_keep(json_object());
	return fleet_step(host, 1, "describe") == CTL_EXIT_OK ? host->response : NULL;
}

int backups_open_host(struct fleet_host *host, const struct backup_run_options *run)
{
	static const char *argv[SSH_ARGV_MAX];

	ssh_command(step_program("cairnctl"), host->name,
		    (const char *[]) { "backups", "export", "-", "--rate",
				       pool_text("%" PRIu64, ask_number(run->schedule, "rate")),
				       run->is_continuous ? "--numbered" : NULL, NULL },
		    argv);
	host->request = pool_keep(json_object());
	int rc = fleet_step(host, 1, "describe");

	*run->origin = (struct backup_origin) {
		strtoull(ask_text(host->response, "cluster", ""), NULL, 16), .export = argv,
		.export_options.prepare = chosen_export, .describe = describe_host, .context = host
	};
	return rc;
}

static void print_state(json_t *state)
{
	puts(pool_dump(state));
	fflush(stdout);
}

/* A recorder runs for months, so each report overwrites the previous one. */
static void overwrite_state(json_t *state)
{
	char text[BACKUP_REPORT_BYTES];

	memset(text, ' ', sizeof(text));
	json_dumpb(state, text, sizeof(text), JSON_COMPACT);
	(void)!pwrite(STDOUT_FILENO, text, sizeof(text), 0);
}

int backups_run(const struct ctl_call *call)
{
	const char *config =
		args_option(call, "config") ? args_option(call, "config") : CTL_CONFIG_PACKAGED;
	const json_t *schedule = pool_keep(backup_origin_schedule(config));
	struct feedback *o = output_feedback();
	struct backup_origin origin;

	direct_set_role(WIRE_ROLE_SERVICE);
	int rc = schedule ? backups_open_node(config, &origin)
			  : output_fail(CTL_EXIT_NOT_FOUND, ERROR_SCHEDULE_UNAVAILABLE,
					"run cairnctl backups schedule",
					"the node has no readable schedule");

	if (!rc && args_option(call, "record"))
		rc = backup_run_recorder(&origin, overwrite_state, o);
	else if (!rc)
		rc = backup_run_check(
			&(struct backup_run_options) {
				&origin, schedule, backup_run_period_s(schedule),
				ask_number(schedule, "continuous_s") != 0,
				args_option(call, "thorough") != NULL, .report = print_state },
			o);
	json_t *end = pool_keep(
		json_pack("{s:o*, s:o*}", "error",
			  rc ? json_sprintf("%s: %.450s", o->failure.id, o->failure.text) : NULL,
			  "warning", o->warnings[0] ? json_sprintf("%.400s", o->warnings) : NULL));

	if (json_object_size(end) != 0)
		(args_option(call, "record") ? overwrite_state : print_state)(end);
	return rc;
}

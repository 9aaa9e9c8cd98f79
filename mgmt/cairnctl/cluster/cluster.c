/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/cluster/cluster.h"

#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "mgmt/cairnctl/monitoring/read_modes.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/backup_argument.h"
#include "mgmt/cli/backup_promise.h"
#include "mgmt/cli/change.h"
#include "mgmt/cli/process.h"
#include "mgmt/common/config.h"
#include "mgmt/os/clock.h"
#include "mgmt/os/file.h"
#include "replication/core/types.h"

#define ARGUMENTS_MAX (14u + 2 * CTL_OPTIONS_MAX)

static int create_key_file(const char *path, const char *text)
{
	int rc =
		file_replace(path, text, (struct file_options) { .mode = 0600, .exclusive = true });

	if (rc)
		return output_fail(CTL_EXIT_FAILED, "CAIRN-0925", "check [cluster] keys",
				   "cannot create '%s': %s", path, strerror(-rc));
	output_note("restored the key file %s from the backup", path);
	return CTL_EXIT_OK;
}

/* Creates a missing key file from the backup, so that the applications' credentials stay valid. */
static int restore_key_file(const char *config_path, const char *text)
{
	static struct config config;
	struct problem ignored; /* cairnutil reports it */

	if (!text || config_load(config_path, &config, &ignored) < 0 || !config.cluster_keys[0] ||
	    access(config.cluster_keys, F_OK) == 0)
		return CTL_EXIT_OK;
	return create_key_file(config.cluster_keys, text);
}

int cluster_init(const struct ctl_call *call)
{
	const char *config = args_option(call, "config");
	const char *engine = args_option(call, "engine");
	const char *argv[ARGUMENTS_MAX] = { NULL, "format", "--config", config };
	struct spawn spawn = { .argv = argv };
	char program[512], above[24];
	struct backup_heritage backup;
	unsigned n = 4;
	int rc;

	if (!config)
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0609",
				   "create a file (see cairnd --print-config-reference) and pass "
				   "it with --config",
				   "no configuration file was specified");
	if (process_sibling("cairnutil", program) != 0)
		return output_fail(CTL_EXIT_FAILED, "CAIRN-0514",
				   "install it in the same directory as cairnctl",
				   "cannot find 'cairnutil' at '%s'", program);
	argv[0] = program;
	rc = backup_argument_for(call, &backup);
	if (!rc)
		rc = restore_key_file(config, ask_text(backup.description, "keys", NULL));
	if (rc)
		return rc;
	if (args_option(call, "for-backup"))
		backup_promise_resume(backup.description, NULL);
	snprintf(above, sizeof(above), "%" PRIu64, backup.versions_above);
	if (backup.versions_above != 0) {
		argv[n++] = "--versions-above";
		argv[n++] = above;
	}
	if (engine) {
		argv[n++] = "--engine";
		argv[n++] = engine;
	}
	if (args_option(call, "join"))
		argv[n++] = "--join";
	if (args_option(call, "witness"))
		argv[n++] = "--witness";
	for (unsigned i = 0; i < call->option_count; i++) {
		if (strcmp(call->option[i]->name, "device") != 0)
			continue;
		argv[n++] = "--device";
		argv[n++] = call->value[i];
	}
	argv[n] = NULL;
	spawn.inherit = true;
	rc = process_run(&spawn);
	bool packaged = strcmp(config, CTL_CONFIG_PACKAGED) == 0;
	const char *then = "; repeat on every initial member, then run: cairnctl status";
	if (args_option(call, "join"))
		then = "; then, on an existing node: cairnctl node register";
	else if (args_option(call, "for-backup"))
		then = "; repeat on every initial member, then run on one of them: cairnctl "
		       "backups restore";
	if (rc == 0)
		output_note("next, on this node: %s%s%s",
			    packaged ? "systemctl start cairn" : "cairnd --config ",
			    packaged ? "" : config, then);
	return rc < 0 ? CTL_EXIT_FAILED : rc;
}

/* Each node decides its own mode, so this asks all that can be reached. */
static json_t *ask_read_modes(const struct ctl_call *call)
{
	json_t *sockets, *modes;

	if (ask_sockets(call, &sockets) != CTL_EXIT_OK)
		return json_array();
	const struct status_set *answers = ask_statuses(sockets);

	modes = read_modes_merge(answers);
	status_set_free(answers);
	json_decref(sockets);
	return modes;
}

int cluster_info(const struct ctl_call *call)
{
	static const char *const columns[] = { "NAME", "VALUE", NULL };
	const struct node_status *answer;
	json_t *rows, *value, *modes;
	const char *name;
	size_t i;
	int rc = ask_cluster(call, &answer);

	if (rc)
		return rc;
	modes = ask_read_modes(call);
	if (call->format == CTL_JSON) {
		rc = output_json("cairn.cluster/1",
				 json_pack("{s:O, s:O, s:O*, s:O}", CTL_FIELD_CLUSTER,
					   answer->cluster.json, CTL_FIELD_MEMBERS,
					   json_object_get(answer->json, CTL_FIELD_MEMBERS),
					   "leaders", json_object_get(answer->json, "leaders"),
					   "read_modes", modes));
	} else {
		rows = json_array();
		json_object_foreach(answer->cluster.json, name, value)
		{
			json_array_append_new(
				rows, json_pack("{s:s, s:O}", "NAME", name, "VALUE", value));
		}
		json_array_foreach(modes, i, value)
		{
			json_array_append_new(rows, json_pack("{s:s, s:o}", "NAME", "reads",
							      "VALUE", read_modes_text(value)));
		}
		rc = output_table(call, columns, rows);
	}
	json_decref(modes);
	node_status_unref(answer);
	return rc;
}

int cluster_copies(const struct ctl_call *call)
{
	uint64_t copies, started = clock_now_ms();
	char arguments[64];
	const struct node_status *answer;
	int rc;

	if (!args_u64(call->argument[0], &copies) || copies < 1 || copies > NODES_MAX)
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0706", NULL,
				   "'%s' is not a number from 1 to %u", call->argument[0],
				   NODES_MAX);
	rc = change_options(call);
	if (!rc)
		rc = ask_cluster(call, &answer);
	if (rc)
		return rc;
	if (args_option(call, "force"))
		rc = change_confirm(call, answer, "--force");
	snprintf(arguments, sizeof(arguments), "verb=copies&value=%u%s", (unsigned)copies,
		 args_option(call, "force") ? "&force=1" : "");
	if (!rc)
		rc = ask_command(call, answer, arguments);
	node_status_unref(answer);
	return rc ? rc : change_report(call, "agreed on", started);
}

/* Returns the fix of CAIRN-0175 if the node reports it, and otherwise NULL. */
static const char *awaits_founders(const struct node_status *status)
{
	const json_t *warning;
	size_t i;

	json_array_foreach(status->warnings, i,
			   warning) if (strcmp(ask_text(warning, "id", ""), "CAIRN-0175") ==
					0) return ask_text(warning, CTL_FIELD_CURE, "");
	return NULL;
}

int cluster_resume(const struct ctl_call *call)
{
	uint64_t started = clock_now_ms();
	bool bootstraps = args_option(call, "bootstrap") != NULL;
	unsigned heard, voters;
	const struct node_status *answer;
	int rc = ask_cluster(call, &answer);

	if (rc)
		return rc;
	heard = (unsigned)answer->cluster.voters_heard;
	voters = (unsigned)answer->cluster.voters;
	if (heard <= voters / 2)
		rc = output_fail(CTL_EXIT_CONFLICT, "CAIRN-0176", "start a majority of the voters",
				 "cannot resume: only %u of %u voters are running", heard, voters);
	if (!rc && !bootstraps && awaits_founders(answer))
		rc = output_fail(CTL_EXIT_CONFLICT, "CAIRN-0175",
				 awaits_founders(answer),
				 "cannot resume: running nodes have new disks, and wait for the "
				 "other initial members");
	if (!rc)
		rc = change_confirm(call, answer,
				    bootstraps ? "the cluster starts without any data that only "
						 "the missing nodes have"
					       : "if a disk has lost writes that only the missing "
						 "nodes have, they stay lost");
	if (!rc)
		rc = ask_command(call, answer, bootstraps ? "verb=resume&force=1" : "verb=resume");
	node_status_unref(answer);
	return rc ? rc : change_report(call, "resumed", started);
}

int cluster_open(const struct ctl_call *call)
{
	uint64_t started = clock_now_ms();
	const struct node_status *answer;
	int rc = change_options(call);

	if (!rc)
		rc = ask_cluster(call, &answer);
	if (rc)
		return rc;
	rc = ask_command(call, answer, "verb=open");
	node_status_unref(answer);
	return rc ? rc : change_report(call, "open for programs", started);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cli/lab_file.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mgmt/cli/chosen.h"
#include "mgmt/cli/pool.h"
#include "replication/core/types.h"

/* A configuration file accepts no other path. */
static bool is_printable(const char *path)
{
	for (const char *at = path; *at; at++)
		if ((unsigned char)*at < ' ' || *at == 0x7f)
			return false;
	return pool_keep(json_string(path)) != NULL;
}

int lab_file_dir(const struct ctl_call *call, char out[LAB_DIR_BYTES])
{
	const char *option = args_option(call, "dir");
	const char *dir = option ? option : chosen_cluster()->lab;
	char text[4096], path[8192], *real, *slash;

	if (dir && *dir)
		snprintf(text, sizeof(text), "%s", dir);
	else
		/*
		 * On a disk, not in XDG_RUNTIME_DIR: that is memory, and logs there prove little.
		 */
		snprintf(text, sizeof(text), "/var/tmp/cairn-lab-%u", (unsigned)getuid());
	while (strlen(text) > 1 && text[strlen(text) - 1] == '/')
		text[strlen(text) - 1] = '\0';
	real = realpath(text, NULL);
	if (!real && !(dir && *dir) && access("/var/tmp", F_OK) < 0) {
		/* Every command looks for the default lab, even in a minimal container. */
		snprintf(path, sizeof(path), "%s", text);
	} else if (!real) {
		/* Not there yet: its parent must be. */
		slash = strrchr(text, '/');
		if (slash)
			*slash = '\0';
		real = realpath(!slash ? "." : *text ? text : "/", NULL);
		if (!real)
			return output_fail(
				CTL_EXIT_USAGE, "CAIRN-0501", "create it, or use another --dir",
				"parent directory '%s' of the lab: %s", text, strerror(errno));
		snprintf(path, sizeof(path), "%s/%s", strcmp(real, "/") ? real : "",
			 slash ? slash + 1 : text);
	} else {
		snprintf(path, sizeof(path), "%s", real);
	}
	free(real);
	if (strlen(path) > 80)
		return output_fail(
			CTL_EXIT_USAGE, "CAIRN-0502", "use a shorter --dir",
			"lab directory '%s' is %zu bytes long; socket paths limit it to 80", path,
			strlen(path));
	if (!is_printable(path))
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0502", "use another --dir",
				   "lab directory '%s' has a control character or is not UTF-8",
				   path);
	memcpy(out, path, strlen(path) + 1);
	return CTL_EXIT_OK;
}

bool lab_file_exists(const char *dir)
{
	char path[LAB_PATH_BYTES];

	snprintf(path, sizeof(path), "%s/lab.json", dir);
	return access(path, F_OK) == 0;
}

int lab_file_fail(const char *dir, const char *why)
{
	return output_fail(CTL_EXIT_FAILED, "CAIRN-0505",
			   "delete the directory if you no longer need its contents",
			   "'%s/lab.json' is not a valid lab file: %s", dir, why);
}

int lab_file_load(const char *dir, json_t **ret_file)
{
	char path[LAB_PATH_BYTES];
	struct stat st = { 0 };
	json_error_t parse;
	const char *schema;
	json_t *file;

	if (!lab_file_exists(dir))
		return output_fail(CTL_EXIT_NOT_FOUND, "CAIRN-0504",
				   "run cairnctl lab up, or specify the lab directory with --dir",
				   "there is no lab in '%s'", dir);
	if (stat(dir, &st) < 0 || (geteuid() != 0 && st.st_uid != geteuid()))
		return output_fail(CTL_EXIT_DENIED, "CAIRN-0526", "use a --dir that you own",
				   "the lab in '%s' belongs to user %u", dir, (unsigned)st.st_uid);
	snprintf(path, sizeof(path), "%s/lab.json", dir);
	file = json_load_file(path, 0, &parse);
	if (!file)
		return lab_file_fail(dir, parse.text);
	schema = json_string_value(json_object_get(file, "schema"));
	if (!schema || strcmp(schema, "cairn.lab/1") != 0) {
		json_decref(file);
		return lab_file_fail(dir, "fields are missing");
	}
	*ret_file = file;
	return CTL_EXIT_OK;
}

void lab_file_control(const char *run, uint32_t node, char out[LAB_PATH_BYTES])
{
	snprintf(out, LAB_PATH_BYTES, "%s/node%u/" CTL_SOCKET_NAME, run, node);
}

int lab_file_sockets(const char *dir, json_t **ret_sockets)
{
	char path[LAB_PATH_BYTES];
	json_int_t nodes;
	const char *run;
	json_t *file;
	int rc = lab_file_load(dir, &file);

	if (rc)
		return rc;
	run = json_string_value(json_object_get(file, "run"));
	nodes = json_integer_value(json_object_get(file, "nodes"));
	if (run && nodes >= 1 && nodes <= NODES_MAX) {
		*ret_sockets = json_array();
		for (uint32_t i = 0; i < nodes; i++) {
			lab_file_control(run, i, path);
			json_array_append_new(*ret_sockets, json_string(path));
		}
	} else {
		rc = lab_file_fail(dir, "fields are missing");
	}
	json_decref(file);
	return rc;
}

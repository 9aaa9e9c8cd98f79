/* SPDX-License-Identifier: Apache-2.0 */
/* `hosted export`. A temporary server replays the database's log, and writes the RDB file. */
#include "mgmt/cairnctl/hosted/hosted.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "mgmt/backup/file/output.h"
#include "mgmt/cairnctl/hosted/log_copy.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/user.h"
#include "mgmt/common/error_id.h"
#include "mgmt/import/redis/rdb_server.h"
#include "mgmt/import/redis/rdb_source.h"
#include "mgmt/import/redis/redis_info.h"

#define TIMEOUT_MS 60000u

/* A server skips a command that fails, which loses a write if it is one of a later release. */
static int check_replay(const struct log_copy *copy, const struct redis_info *info)
{
	uint32_t release = writers_release_of(redis_info_release(info));

	if (text_is(redis_info_field(info, "unexpected_error_replies"), "0") ||
	    writers_are_known(&copy->writers, release, copy->first, copy->end))
		return CTL_EXIT_OK;
	return output_fail(
		CTL_EXIT_FAILED, ERROR_RDB_UNUSABLE,
		"set CAIRN_REDIS_SERVER to the server release that the nodes run",
		"the installed server cannot apply a command that another release wrote");
}

/* Valkey 9 writes the format of Redis 7.2 for a replica that announces no version. */
static int fetch(struct redis_link *link, const struct redis_info *info, int rdb)
{
	struct text own = redis_info_field(info, "valkey_version");
	char version[RDB_SERVER_VERSION_BYTES] = "";
	struct redis_database db;

	for (uint32_t from = 0; redis_info_database(info, from, &db); from = db.number + 1)
		if (db.has_field_ttls)
			snprintf(version, sizeof(version), "%.*s", TEXT_SHOWN(own));
	if (version[0])
		output_note(
			"warning: hash fields have TTLs, so only Valkey 9 or later can load the "
			"file");
	return rdb_source_fetch(link, version, rdb);
}

static int convert(const struct log_copy *copy, const char *name, const char *program, int rdb)
{
	static struct redis_link link = { .timeout_ms = TIMEOUT_MS };
	struct rdb_server server = { .program = program };
	struct redis_info info = { 0 };
	int rc = rdb_server_replay(&server, name, fileno(copy->file), copy->writers.newest[1] != 0,
				   &link.url);

	if (!rc)
		rc = redis_link_open(&link) && redis_info_refresh(&info, &link)
			     ? check_replay(copy, &info)
			     : link.rc;
	if (!rc)
		rc = fetch(&link, &info, rdb);
	free(info.text);
	redis_link_close(&link);
	rdb_server_stop(&server);
	return rc;
}

static int export_to(const struct ctl_call *call, struct log_copy *copy, int rdb)
{
	const char *name = call->argument[0], *backup = args_option(call, "backup");
	const char *chosen = getenv("CAIRN_REDIS_SERVER"), *program;
	struct hosted_definition d;
	struct manager m;
	int rc;

	if (backup) {
		rc = log_copy_from_backup(copy, backup, name);
		return rc ? rc : convert(copy, name, NULL, rdb);
	}
	rc = manager_open(&m, call);
	if (!rc)
		rc = manager_read_definition(&m, &d);
	if (!rc)
		rc = log_copy_from_cluster(copy, &m);
	program = chosen && *chosen ? NULL : ask_text(m.best, "server_program", NULL);
	if (!rc)
		rc = convert(copy, name, program && access(program, X_OK) == 0 ? program : NULL,
			     rdb);
	manager_close(&m);
	return rc;
}

static int fail_output(const char *path, int error)
{
	if (error == -EEXIST)
		return output_fail(CTL_EXIT_CONFLICT, ERROR_OUTPUT_EXISTS,
				   "choose a different file name",
				   "'%s' already exists and was not overwritten", path);
	return output_fail(CTL_EXIT_FAILED, ERROR_OUTPUT_UNWRITABLE,
			   "specify a file in a writable directory with enough free space",
			   "'%s': %s", path, strerror(-error));
}

static int deliver(int rdb, FILE *out)
{
	static uint8_t data[65536];
	ssize_t bytes;

	while ((bytes = read(rdb, data, sizeof(data))) > 0)
		if (fwrite(data, 1, (size_t)bytes, out) != (size_t)bytes)
			return -errno;
	return bytes == 0 && fflush(out) == 0 ? 0 : -errno;
}

bool hosted_export_is_offline(const struct ctl_call *call)
{
	return args_option(call, "backup") != NULL;
}

int hosted_command_export(const struct ctl_call *call)
{
	static struct backup_output output;
	const char *path = call->argument[1];
	bool is_piped = strcmp(path, "-") == 0;
	int rc, error;

	if (is_piped && user_is_terminal(STDOUT_FILENO))
		return output_fail(CTL_EXIT_USAGE, ERROR_OUTPUT_UNWRITABLE, "add > FILE",
				   "refusing to write an RDB file to a terminal");
	error = is_piped ? 0 : backup_output_open(&output, path);
	if (error)
		return fail_output(path, error);
	struct log_copy copy = { .file = fdopen(rdb_server_temporary_file(), "w+") };
	int rdb = rdb_server_temporary_file();

	signal(SIGPIPE, SIG_IGN);
	rc = copy.file && rdb >= 0 ? export_to(call, &copy, rdb) : rdb_server_fail_temporary();
	if (!rc)
		error = deliver(rdb, is_piped ? stdout : output.file);
	if (!rc && !error && !is_piped)
		error = backup_output_keep(&output);
	backup_output_close(&output);
	if (copy.file)
		fclose(copy.file);
	if (rdb >= 0)
		close(rdb);
	return error ? fail_output(path, error) : rc;
}

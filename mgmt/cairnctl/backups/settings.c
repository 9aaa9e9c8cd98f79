/* SPDX-License-Identifier: Apache-2.0 */
/* Applies a command line to the stored schedule. An omitted option keeps its stored value. */
#include <ctype.h>
#include <inttypes.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "mgmt/backup/take/backup_take.h"
#include "mgmt/cairnctl/backups/backups_priv.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/change.h"
#include "mgmt/cli/pool.h"
#include "mgmt/cli/user.h"
#include "mgmt/common/error_id.h"
#include "mgmt/os/saved_text.h"
#include "replication/core/time_units.h"

#define AT_DEFAULT_S 7200u
#define KEEP_DEFAULT 7u

void backups_set_number(json_t *schedule, const char *name, uint64_t value)
{
	json_object_set_new(schedule, name, json_integer((json_int_t)value));
}

int backups_fail_unscheduled(void)
{
	return output_fail(CTL_EXIT_NOT_FOUND, ERROR_SCHEDULE_UNAVAILABLE,
			   "specify a destination, or run cairnctl backups schedule",
			   "no backups are scheduled");
}

static size_t place_bytes(const char *destination)
{
	size_t bytes = strlen(destination);

	while (bytes > 1 && destination[bytes - 1] == '/' && destination[bytes - 2] != ':')
		bytes--;
	return bytes;
}

bool backups_share_destination(const json_t *a, const json_t *b)
{
	const char *first = ask_text(a, "destination", ""),
		   *second = ask_text(b, "destination", "");

	return place_bytes(first) == place_bytes(second) &&
	       memcmp(first, second, place_bytes(first)) == 0;
}

/* ---- options --------------------------------------------------------------------------------- */

static uint64_t stored(const json_t *previous, const char *name, uint64_t usual)
{
	return json_object_get(previous, name) ? ask_number(previous, name) : usual;
}

static int read_times(const struct ctl_call *call, const json_t *previous, json_t *schedule)
{
	const char *at = args_option(call, "at");
	uint64_t every_ns = stored(previous, "every_s", SEC_PER_DAY) * NSEC_PER_SEC;
	struct tm tm = { 0 };
	const char *rest = at ? strptime(at, "%H:%M", &tm) : "";
	int rc = args_duration(call, "every",
			       (struct ctl_range) { NSEC_PER_SEC, SEC_PER_DAY * NSEC_PER_SEC },
			       &every_ns);

	if (!rc && (!rest || *rest))
		return output_fail(CTL_EXIT_USAGE, ERROR_VALUE_INVALID, NULL,
				   "--at '%s': expected a time in UTC, from 00:00 to 23:59", at);
	backups_set_number(schedule, "every_s", every_ns / NSEC_PER_SEC);
	backups_set_number(schedule, "at_s",
			   at ? (uint64_t)tm.tm_hour * SEC_PER_HOUR +
					   (uint64_t)tm.tm_min * SEC_PER_MIN
			      : stored(previous, "at_s", AT_DEFAULT_S));
	return rc;
}

static int read_continuous(const struct ctl_call *call, json_t *schedule)
{
	const char *text = args_option(call, "continuous");
	uint64_t ns = 0;

	if (!text)
		return CTL_EXIT_OK;
	json_object_del(schedule, "continuous_s");
	if (strcmp(text, "off") == 0 || strcmp(text, "0") == 0)
		return CTL_EXIT_OK;
	if (!args_time(text, &ns) || ns < NSEC_PER_SEC || ns > SEC_PER_HOUR * NSEC_PER_SEC)
		return output_fail(CTL_EXIT_USAGE, ERROR_VALUE_INVALID, NULL,
				   "--continuous '%s': expected an interval from 1s to 1h, or off",
				   text);
	backups_set_number(schedule, "continuous_s", ns / NSEC_PER_SEC);
	return CTL_EXIT_OK;
}

/* A variable that was read from a file often ends with a line break. */
static int read_destination(const char *argument, json_t *schedule)
{
	char copy[PATH_MAX];

	snprintf(copy, sizeof(copy), "%s", argument);
	const char *text = saved_text_trim(copy), *flaw = text[0] ? NULL : "is empty";

	for (const char *at = text; *at; at++)
		flaw = iscntrl((unsigned char)*at) ? "has a control character" : flaw;
	if (text[0] == '~' || text[0] == '"' || text[0] == '\'' || text[0] == '$')
		flaw = "starts with a character that only a shell expands";
	if (!flaw && json_object_set_new(schedule, "destination", json_string(text)) != 0)
		flaw = "is not in UTF-8";
	return flaw ? output_fail(CTL_EXIT_USAGE, ERROR_SCHEDULE_UNAVAILABLE,
				  "use REMOTE:PATH or a directory's full path",
				  "the destination '%s' %s", argument, flaw)
		    : CTL_EXIT_OK;
}

int backups_read_options(const struct ctl_call *call, const json_t *previous, json_t *schedule)
{
	uint64_t rate = stored(previous, "rate", BACKUP_TAKE_RATE);
	uint64_t keep = stored(previous, "keep", KEEP_DEFAULT);
	int rc = args_number(call, "keep", (struct ctl_range) { 0, 10000 }, &keep);

	json_object_update(schedule, (json_t *)previous);
	if (!rc)
		rc = args_bytes(call, "rate", (struct ctl_range) { 0, 1ull << 40 }, &rate);
	if (!rc)
		rc = read_times(call, previous, schedule);
	if (!rc)
		rc = read_continuous(call, schedule);
	if (rc)
		return rc;
	backups_set_number(schedule, "keep", keep);
	backups_set_number(schedule, "rate", rate);
	if (call->argument_count == 0)
		return previous ? CTL_EXIT_OK
				: output_fail(CTL_EXIT_USAGE, ERROR_SCHEDULE_UNAVAILABLE,
					      "add REMOTE:PATH or a directory",
					      "the first schedule needs a destination");
	return read_destination(call->argument[0], schedule);
}

/* ---- rclone's configuration ------------------------------------------------------------------ */

/* Returns true if the text has NAME: at the start of a word. */
static bool names_remote(const char *text, const char *name)
{
	const char *pattern = pool_text("%s:", name);

	for (const char *at = strstr(text, pattern); at; at = strstr(at + 1, pattern))
		if (at == text || strchr(" =\"", at[-1]))
			return true;
	return false;
}

/* Returns the sections of the remote, and of those that it builds on, such as an alias's target. */
static const char *export_remote(json_t *remotes, const char *name)
{
	const char *text = "", *key;
	json_t *value;

	while (name) {
		text = pool_text("%s[%s]\n", text, name);
		json_object_foreach(json_object_get(remotes, name), key, value)
		{
			text = pool_text("%s%s = %s\n", text, key, json_string_value(value));
		}
		json_object_del(remotes, name);
		name = NULL;
		json_object_foreach(remotes, key, value)
		{
			name = names_remote(text, key) ? pool_text("%s", key) : name;
		}
	}
	return text;
}

int backups_read_rclone(json_t *schedule)
{
	const char *destination = ask_text(schedule, "destination", "");
	const char *name = pool_text("%.*s", (int)strcspn(destination, ":"), destination);
	struct process c = { .show_errors = true };

	json_object_set_new(schedule, "rclone", json_string(""));
	if (destination[0] == '/')
		return CTL_EXIT_OK;
	if (!backup_store_is_remote(destination) || !name[0] || strchr(name, ','))
		return output_fail(
			CTL_EXIT_USAGE, ERROR_SCHEDULE_UNAVAILABLE,
			"use REMOTE:PATH with a remote from rclone config, or a directory "
			"that every node mounts",
			"'%s' is neither a named remote nor an absolute path", name);
	int code = pool_run(&c, (const char *[]) { "rclone", "config", "dump", NULL });
	json_t *remotes = pool_keep(json_loads(c.output, 0, NULL));

	if (code != 0 || !json_object_get(remotes, name))
		return output_fail(CTL_EXIT_USAGE, ERROR_SCHEDULE_UNAVAILABLE,
				   "install rclone on this machine, and create the remote with: "
				   "rclone config",
				   "rclone's configuration file has no remote '%s'", name);
	json_object_set_new(schedule, "rclone", json_string(export_remote(remotes, name)));
	return CTL_EXIT_OK;
}

/* ---- consequences ---------------------------------------------------------------------------- */

static uint64_t retention_s(const json_t *schedule)
{
	uint64_t keep = ask_number(schedule, "keep");

	return keep == 0 ? UINT64_MAX : keep * ask_number(schedule, "every_s");
}

bool backups_warn_of_retention(const json_t *previous, const json_t *schedule)
{
	if (!previous || retention_s(schedule) >= retention_s(previous))
		return false;
	output_note(
		"warning: backups will be deleted after %s (--keep times --every), instead of %s",
		backup_promise_interval(retention_s(schedule)),
		retention_s(previous) == UINT64_MAX
			? "never"
			: backup_promise_interval(retention_s(previous)));
	return true;
}

static int confirm(const struct ctl_call *call, const json_t *sockets)
{
	const struct status_set *answers = pool_keep_statuses(ask_statuses(sockets));
	const struct node_status *status = NULL;

	STATUS_SET_FOREACH (answer, answers)
		if (answer->cluster.json)
			status = answer;
	return change_confirm(call, status, "the new schedule deletes backups");
}

int backups_review(const struct ctl_call *call, const json_t *sockets, const json_t *previous,
		   const json_t *schedule, uint64_t existing, uint64_t obsolete)
{
	const char *destination = ask_text(schedule, "destination", "");
	uint64_t keep = ask_number(schedule, "keep");
	bool deletes = obsolete != 0 && (!backups_share_destination(previous, schedule) ||
					 keep != ask_number(previous, "keep"));

	if (deletes && !args_option(call, "keep"))
		return output_fail(
			CTL_EXIT_CONFLICT, ERROR_RETENTION_TOO_SHORT,
			"pass --keep with the number of backups to retain",
			"'%s' has %" PRIu64
			" backups of this cluster, but the schedule would retain only %" PRIu64
			"; nothing was changed",
			destination, existing, existing - obsolete);
	output_note("schedule: %s", backup_promise_arguments(schedule));
	if (keep != 0 && existing >= keep)
		output_note("%sthe next backup replaces up to %" PRIu64 " of the %" PRIu64
			    " existing ones",
			    deletes ? "warning: " : "", existing + 1 - keep, existing);
	deletes |= backups_warn_of_retention(previous, schedule);
	/* A script has stated its intent with the option. */
	return deletes && user_is_terminal(STDIN_FILENO) ? confirm(call, sockets) : CTL_EXIT_OK;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/destination/backup_directory.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <time.h>
#include <unistd.h>

#include "mgmt/backup/destination/retention.h"
#include "mgmt/backup/file/output.h"
#include "mgmt/common/error_id.h"
#include "mgmt/os/clock.h"

#define NAME_TIME "cairn-%Y-%m-%dT%H%M%SZ"
#define PART	  ".partial"

/* Delete the temporary files of interrupted backups. Files still being written are locked. */
static void sweep(const char *directory)
{
	DIR *dir = opendir(directory);
	const struct dirent *e;
	char path[PATH_MAX];

	while (dir && (e = readdir(dir))) {
		struct backup_output o = { 0 };

		if (fnmatch(BACKUP_SCHEDULED_NAMES PART, e->d_name, 0) == 0 &&
		    snprintf(path, sizeof(path), "%s/%.*s", directory,
			     (int)(strlen(e->d_name) - strlen(PART)), e->d_name) < PATH_MAX &&
		    backup_output_open(&o, path) == 0)
			backup_output_close(&o);
	}
	if (dir)
		closedir(dir);
}

/* Name the backup after the current time. If that name exists, wait for the next second. */
static void choose_name(const char *directory, char path[PATH_MAX])
{
	char name[64];
	struct tm tm;
	time_t now;

	for (;;) {
		now = time(NULL);
		strftime(name, sizeof(name), NAME_TIME, gmtime_r(&now, &tm));
		snprintf(path, PATH_MAX, "%s/%s", directory, name);
		if (access(path, F_OK) != 0)
			return;
		clock_sleep_ms(100);
	}
}

int backup_directory_next(const char *directory, char path[PATH_MAX], char since[PATH_MAX],
			  struct feedback *o)
{
	int lock = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC), rc;
	char text[BACKUP_CHAIN_REASON_BYTES];
	struct backup_chain c = { 0 };

	if (lock < 0)
		return feedback_fail(o, errno == EACCES ? CTL_EXIT_DENIED : CTL_EXIT_FAILED,
				     ERROR_OUTPUT_UNWRITABLE, "create the directory first",
				     "--keep '%s': %s", directory, strerror(errno));
	if (flock(lock, LOCK_EX | LOCK_NB) < 0 && errno == EWOULDBLOCK)
		return feedback_fail(o, CTL_EXIT_CONFLICT, ERROR_OUTPUT_EXISTS,
				     "wait for it to finish",
				     "another backup is being written to '%s'", directory);
	sweep(directory);
	choose_name(directory, path);
	rc = backup_chain_open(&c, &directory, 1, -1);
	if (!rc)
		rc = backup_chain_check(&c);
	snprintf(since, PATH_MAX, "%s", rc ? "" : backup_chain_newest(&c)->path);
	if (rc && rc != -ENOENT) {
		backup_chain_reason(&c, rc, text);
		feedback_note(o, "%s; taking a full backup", text);
	}
	backup_chain_close(&c);
	return CTL_EXIT_OK;
}

int backup_directory_prune(const char *directory, const char *made, uint64_t keep,
			   struct feedback *o)
{
	struct backup_retention report;

	if (backup_prune(directory, made, keep, &report) != 0)
		return feedback_fail(
			o, CTL_EXIT_FAILED, ERROR_BACKUP_MERGE_FAILED,
			"free space in the directory, or remove the damaged file",
			"the new backup is complete, but older backups could not be merged: %s",
			report.error);
	if (report.foreign != 0)
		feedback_warn(o,
			      "'%s' holds %u backups of another cluster, which --keep never "
			      "deletes",
			      directory, report.foreign);
	if (report.kept != 0)
		feedback_warn(
			o,
			"most keys disappeared after backup '%s'. To recover them, "
			"restore that file. --keep never deletes such backups (now %u, %llu MiB)",
			report.before_loss, report.kept,
			(unsigned long long)(report.kept_bytes >> 20));
	return CTL_EXIT_OK;
}

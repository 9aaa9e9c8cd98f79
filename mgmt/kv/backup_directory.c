/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/kv/backup_directory.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <time.h>
#include <unistd.h>

#include "mgmt/backup/chain.h"
#include "mgmt/backup/output.h"
#include "mgmt/cli/output.h"

#define NAME_TIME "cairn-%Y-%m-%dT%H%M%SZ"
#define NAMES	  "cairn-[0-9]*T[0-9]*Z"
#define JOINED	  "cairn-joined"
#define PART	  ".partial"

static int fail(const struct backup_chain *c, int rc)
{
	char text[BACKUP_CHAIN_REASON_BYTES];

	backup_chain_reason(c, rc, text);
	return output_fail(CTL_EXIT_FAILED, "CAIRN-0437",
			   "give the folder more room, or remove what is damaged",
			   "the new backup is whole, but older ones could not be joined: %s", text);
}

/* sweep: what interrupted backups left behind; those that are being written are locked. */
static void sweep(const char *folder)
{
	DIR *dir = opendir(folder);
	const struct dirent *e;
	char path[PATH_MAX];

	while (dir && (e = readdir(dir))) {
		struct backup_output o = { 0 };

		if (fnmatch(NAMES PART, e->d_name, 0) == 0 &&
		    snprintf(path, sizeof(path), "%s/%.*s", folder,
			     (int)(strlen(e->d_name) - strlen(PART)), e->d_name) < PATH_MAX &&
		    backup_output_open(&o, path) == 0)
			backup_output_close(&o);
	}
	if (dir)
		closedir(dir);
}

/* name_it: by the time; two of one second wait for the next one. */
static void name_it(const char *folder, char path[PATH_MAX])
{
	const struct timespec pause = { .tv_nsec = 100000000 };
	char name[64];
	struct tm tm;
	time_t now;

	for (;;) {
		now = time(NULL);
		strftime(name, sizeof(name), NAME_TIME, gmtime_r(&now, &tm));
		snprintf(path, PATH_MAX, "%s/%s", folder, name);
		if (access(path, F_OK) != 0)
			return;
		nanosleep(&pause, NULL);
	}
}

int backup_directory_next(const char *folder, char path[PATH_MAX], char since[PATH_MAX])
{
	int lock = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC), rc;
	char text[BACKUP_CHAIN_REASON_BYTES];
	struct backup_chain c = { 0 };

	if (lock < 0)
		return output_fail(errno == EACCES ? CTL_EXIT_DENIED : CTL_EXIT_FAILED,
				   "CAIRN-0432", "make that folder first", "--keep '%s': %s",
				   folder, strerror(errno));
	if (flock(lock, LOCK_EX | LOCK_NB) < 0 && errno == EWOULDBLOCK)
		return output_fail(CTL_EXIT_CONFLICT, "CAIRN-0431", "wait for its end",
				   "another backup is being written to '%s'", folder);
	sweep(folder);
	name_it(folder, path);
	rc = backup_chain_open(&c, &folder, 1, -1);
	if (!rc)
		rc = backup_chain_check(&c);
	snprintf(since, PATH_MAX, "%s", rc ? "" : backup_chain_newest(&c)->path);
	if (rc && rc != -ENOENT) {
		backup_chain_reason(&c, rc, text);
		output_note("%s: everything is copied", text);
	}
	backup_chain_close(&c);
	return CTL_EXIT_OK;
}

/* ---- how many stay --------------------------------------------------------------------------- */

static int by_path(const void *a, const void *b)
{
	const struct backup_link *const *x = a, *const *y = b;

	return strcmp((*x)->path, (*y)->path);
}

/* join: that one, with all that it builds on; it has the same name afterwards. */
static int join(const char *folder, struct backup_link *link)
{
	const char *path = link->path;
	struct backup_output o = { 0 };
	struct backup_chain c = { 0 };
	char joined[PATH_MAX];
	int rc = backup_chain_open(&c, &path, 1, -1);

	if (!rc)
		rc = backup_chain_check(&c);
	snprintf(joined, sizeof(joined), "%s/" JOINED, folder);
	if (!rc) {
		c.path = joined;
		rc = backup_output_open(&o, joined);
	}
	if (!rc)
		rc = backup_chain_join(&c, o.file);
	if (!rc)
		rc = backup_output_replace(&o, path);
	if (!c.path)
		c.path = joined;
	if (rc)
		rc = fail(&c, rc);
	else
		link->head.base = 0;
	backup_output_close(&o);
	backup_chain_close(&c);
	return rc;
}

/* is_needed: another one that stays builds on it. */
static bool is_needed(const struct backup_chain *c, const struct backup_link *link)
{
	for (uint32_t i = 0; i < c->link_count; i++)
		if (c->link[i].named && c->link[i].head.base == link->head.id)
			return true;
	return false;
}

int backup_directory_thin(const char *folder, const char *made, uint64_t keep)
{
	struct backup_chain c = { 0 };
	struct backup_link **ours;
	uint32_t count = 0;
	int rc = backup_chain_open(&c, &folder, 1, -1);

	ours = calloc(c.link_count + 1, sizeof(struct backup_link *));
	for (uint32_t i = 0; ours && !rc && i < c.link_count; i++)
		if (fnmatch(NAMES, strrchr(c.link[i].path, '/') + 1, 0) == 0)
			ours[count++] = &c.link[i];
	rc = rc || !ours ? fail(&c, rc ? rc : -ENOMEM) : CTL_EXIT_OK;
	if (!rc && count >= 2 * keep) {
		qsort(ours, count, sizeof(struct backup_link *), by_path);
		count -= (uint32_t)keep;
		rc = ours[count]->head.base ? join(folder, ours[count]) : CTL_EXIT_OK;
		while (!rc && count-- > 0) {
			if (strcmp(ours[count]->path, made) == 0 || is_needed(&c, ours[count]))
				continue;
			unlink(ours[count]->path);
			ours[count]->named = false; /* it needs no other any more */
		}
	}
	free(ours);
	backup_chain_close(&c);
	return rc;
}

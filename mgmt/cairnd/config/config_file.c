/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/config/config_file.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#include "mgmt/os/clock.h"
#include "mgmt/os/file.h"
#include "mgmt/shared/shared_settings.h"

static int fail(struct problem *p, const char *path, int error)
{
	return problem_set(p, PROBLEM_CONFIG_UNWRITABLE, "cannot write %.300s: %s", path,
			   strerror(error));
}

int config_file_open(struct config_file *f, const char *path, struct problem *p)
{
	char directory[PATH_MAX];

	f->directory = f->lock = -1;
	if (realpath(path, f->path)) {
		snprintf(directory, sizeof(directory), "%s", f->path);
		f->directory = open(dirname(directory), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	}
	if (f->directory < 0)
		return problem_set(p, PROBLEM_CONFIG_UNREADABLE, "%s: cannot read: %s", path,
				   strerror(errno));
	snprintf(f->previous, sizeof(f->previous), "%s.previous", f->path);
	snprintf(f->trial, sizeof(f->trial), "%s.trial", f->path);
	return 0;
}

void config_file_close(struct config_file *f)
{
	if (f->directory >= 0)
		close(f->directory);
	if (f->lock >= 0)
		close(f->lock);
	f->directory = f->lock = -1;
}

int config_file_lock(struct config_file *f, struct problem *p)
{
	char path[PATH_MAX + 16];

	if (faccessat(f->directory, ".", W_OK, 0) < 0 ||
	    (access(f->path, W_OK) < 0 && errno == EROFS))
		return fail(p, f->path, errno);
	/* Commands that edit the key file lock the directory, which often holds both files. */
	snprintf(path, sizeof(path), "%s.lock", f->path);
	f->lock = open(path, O_RDONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0644);
	if (f->lock < 0)
		return fail(p, path, errno);
	if (flock(f->lock, LOCK_EX | LOCK_NB) == 0 && access(f->trial, F_OK) < 0)
		return 0;
	problem_set(p, PROBLEM_RESTART_LOCKED, "another change of %.300s is in progress", f->path);
	return problem_cure(p,
			    "wait for it to finish. If cairnd is not running, start it to roll the "
			    "change back");
}

char *config_file_read(const char *path, struct problem *p)
{
	char *text = malloc(CONFIG_FILE_BYTES_MAX + 2);
	ssize_t bytes = text ? file_read_text(path, text, CONFIG_FILE_BYTES_MAX + 2) : -ENOMEM;

	if (bytes >= 0 && bytes <= CONFIG_FILE_BYTES_MAX && strlen(text) == (size_t)bytes)
		return text;
	free(text);
	problem_set(p, PROBLEM_CONFIG_UNREADABLE, "%.300s: cannot read: %s", path,
		    bytes < 0 ? strerror((int)-bytes) : "it is too large or not a text file");
	return NULL;
}

/* The new file gets the configuration file's mode and, if this process may, its owner. */
static int put(const struct config_file *f, const char *path, const char *text, struct problem *p)
{
	char temporary[PATH_MAX + 16];
	struct file_options options = { .like = f->path,
					.like_mask = 0666,
					.temporary = temporary };

	snprintf(temporary, sizeof(temporary), "%s.tmp", f->path);
	int rc = file_replace(path, text, options);

	return rc < 0 ? fail(p, path, -rc) : 0;
}

int config_file_write(const struct config_file *f, const char *text, const char *previous,
		      struct problem *p)
{
	struct problem ignored;

	if (!previous)
		return put(f, f->path, text, p);
	if (put(f, f->previous, previous, p) == 0 && put(f, f->trial, text, p) == 0 &&
	    put(f, f->path, text, p) == 0)
		return 0;
	if (config_file_restore(f, &ignored) == 0)
		unlink(f->trial);
	return -EINVAL;
}

int config_file_restore(const struct config_file *f, struct problem *p)
{
	char *tried = config_file_read(f->trial, p);
	char *current = tried ? config_file_read(f->path, p) : NULL;
	int rc = current ? 0 : -EINVAL;

	/* Renaming needs no free space. ENOENT means that an earlier attempt got this far. */
	if (current && strcmp(tried, current) == 0 &&
	    ((rename(f->previous, f->path) < 0 && errno != ENOENT) || fsync(f->directory) < 0))
		rc = fail(p, f->path, errno);
	free(tried);
	free(current);
	return rc;
}

int config_file_end_trial(const struct config_file *f, bool rejected, struct problem *p)
{
	char path[PATH_MAX + 16];

	snprintf(path, sizeof(path), "%s.rejected", f->path);
	int rc = rejected ? rename(f->trial, path) : unlink(f->trial);

	if ((rc < 0 && errno != ENOENT) || fsync(f->directory) < 0)
		return fail(p, f->trial, errno);
	return 0;
}

static const char *requests_path(const struct config_file *f, char path[PATH_MAX + 16])
{
	snprintf(path, PATH_MAX + 16, "%s.changed", f->path);
	return path;
}

json_t *config_file_requests(const struct config_file *f)
{
	char path[PATH_MAX + 16];
	json_t *times = json_object();

	json_object_update_new(times, json_load_file(requests_path(f, path), 0, NULL));
	return times;
}

int config_file_note_request(const struct config_file *f, json_t *settings, struct problem *p)
{
	json_t *times = config_file_requests(f), *value;
	char path[PATH_MAX + 16];
	bool changed = false;
	const char *name;

	json_object_foreach(settings, name, value)
	{
		if (!shared_settings_is_reloaded(name))
			continue;
		json_object_set_new(times, name, json_integer((json_int_t)clock_unix_ms()));
		changed = true;
	}
	char *text = changed ? json_dumps(times, JSON_COMPACT) : NULL;
	int rc = text ? put(f, requests_path(f, path), text, p) : 0;

	free(text);
	json_decref(times);
	return rc;
}

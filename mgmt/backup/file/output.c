/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/file/output.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mgmt/backup/file/format.h"
#include "mgmt/os/file.h"

#define PART	  ".partial"
#define NAMES_MAX 100u /* alternative names to try if the final name is taken */

/* Return true if the file is empty or starts like a backup, and may thus be overwritten. */
static bool is_leftover(int fd)
{
	char begin[sizeof(BACKUP_MAGIC)] = "";
	struct stat st;

	return fstat(fd, &st) == 0 && S_ISREG(st.st_mode) &&
	       (st.st_size == 0 ||
		(pread(fd, begin, sizeof(begin) - 1, 0) > 0 && strcmp(begin, BACKUP_MAGIC) == 0));
}

/* Return true if the name still refers to fd. Its previous writer may have just renamed it. */
static bool is_named(int fd, const char *name)
{
	struct stat mine, existing;

	return fstat(fd, &mine) == 0 && lstat(name, &existing) == 0 &&
	       mine.st_dev == existing.st_dev && mine.st_ino == existing.st_ino;
}

static int open_part(const char *part, bool *ret_made)
{
	const int flags = O_RDWR | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK;
	int fd = open(part, flags | O_CREAT | O_EXCL, 0600);

	*ret_made = fd >= 0;
	if (fd >= 0 || errno != EEXIST)
		return fd < 0 ? -errno : fd;
	fd = open(part, flags);
	if (fd >= 0)
		return fd;
	return errno == ENOENT ? -EAGAIN : errno == ELOOP ? -EEXIST : -errno;
}

/* Open, lock and truncate the temporary file. Returns its descriptor or a negative errno. */
static int take(const char *part)
{
	int rc = -EAGAIN, fd = -1;
	bool made;

	while (rc == -EAGAIN) {
		fd = open_part(part, &made);
		if (fd == -EAGAIN)
			continue; /* the file has just disappeared */
		if (fd < 0)
			return fd;
		if (flock(fd, LOCK_EX | LOCK_NB) < 0 && (!made || errno == EWOULDBLOCK))
			rc = -EBUSY;
		else if (!is_named(fd, part))
			rc = -EAGAIN;
		else if (!made && !is_leftover(fd))
			rc = -EEXIST;
		else
			rc = ftruncate(fd, 0) < 0 ? -errno : 0;
		if (rc)
			close(fd);
	}
	return rc ? rc : fd;
}

static bool is_taken(const char *path)
{
	struct stat st;

	return lstat(path, &st) == 0;
}

int backup_output_open(struct backup_output *o, const char *path)
{
	char part[PATH_MAX];
	int fd, rc = 0;

	if (snprintf(o->path, PATH_MAX, "%s", path) >= PATH_MAX ||
	    snprintf(part, PATH_MAX, "%s" PART, path) >= PATH_MAX)
		return -ENAMETOOLONG;
	if (is_taken(path))
		return -EEXIST;
	fd = take(part);
	if (fd == -EEXIST)
		memcpy(o->path, part, PATH_MAX);
	if (fd < 0)
		return fd;
	memcpy(o->part, part, PATH_MAX);
	o->file = fdopen(fd, "w");
	if (!o->file) {
		rc = -errno;
		close(fd);
	} else if (is_taken(path)) { /* a concurrent backup has just finished */
		rc = -EEXIST;
	}
	if (rc)
		backup_output_close(o);
	return rc;
}

static int sync_file(struct backup_output *o)
{
	return fflush(o->file) != 0 || fsync(fileno(o->file)) < 0 ? -errno : 0;
}

int backup_output_keep(struct backup_output *o)
{
	char path[PATH_MAX];
	int rc = sync_file(o);
	bool other = false;

	snprintf(path, sizeof(path), "%s", o->path);
	if (!rc)
		rc = file_rename_exclusive(o->part, path);
	for (unsigned i = 1; rc == -EEXIST && i < NAMES_MAX; i++) {
		other = true;
		if (snprintf(path, sizeof(path), "%s.%u", o->path, i) >= PATH_MAX)
			return -ENAMETOOLONG;
		rc = file_rename_exclusive(o->part, path);
	}
	if (rc)
		return rc;
	o->part[0] = '\0';
	memcpy(o->path, path, PATH_MAX);
	rc = file_sync_parent(path);
	return rc ? rc : other ? -EEXIST : 0;
}

void backup_output_close(struct backup_output *o)
{
	if (o->part[0])
		unlink(o->part); /* before the lock is released */
	if (o->file)
		fclose(o->file);
	o->part[0] = '\0';
	o->file = NULL;
}

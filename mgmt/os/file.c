/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/os/file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mgmt/os/clock.h"

int file_sync_directory(const char *directory)
{
	int fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC), rc;

	if (fd < 0)
		return -errno;
	rc = fsync(fd) < 0 && errno != EINVAL ? -errno : 0;
	close(fd);
	return rc;
}

int file_sync_parent(const char *path)
{
	char copy[PATH_MAX];

	if (snprintf(copy, sizeof(copy), "%s", path) >= PATH_MAX)
		return -ENAMETOOLONG;
	return file_sync_directory(dirname(copy));
}

int file_rename(const char *from, const char *to)
{
	return rename(from, to) < 0 ? -errno : file_sync_parent(to);
}

/* NFS lacks RENAME_NOREPLACE, and some file systems also lack hard links. */
int file_rename_exclusive(const char *from, const char *to)
{
	int fd, rc;

	if (renameat2(AT_FDCWD, from, AT_FDCWD, to, RENAME_NOREPLACE) == 0)
		return 0;
	if (errno != EINVAL && errno != ENOSYS)
		return -errno;
	if (link(from, to) == 0)
		return unlink(from) < 0 ? -errno : 0;
	if (errno == EEXIST)
		return -EEXIST;
	fd = open(to, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (fd < 0)
		return -errno;
	close(fd);
	rc = rename(from, to) < 0 ? -errno : 0;
	if (rc < 0)
		unlink(to);
	return rc;
}

/* Returns the descriptor of a new file, or a negative errno. */
static int create_temporary(const char *path, const struct file_options *o, char name[PATH_MAX])
{
	uint32_t suffix = (uint32_t)clock_now_ns(); /* in case the kernel has no entropy yet */
	int bytes, fd;

	(void)!getrandom(&suffix, sizeof(suffix), GRND_NONBLOCK);
	bytes = o->temporary ? snprintf(name, PATH_MAX, "%s", o->temporary)
			     : snprintf(name, PATH_MAX, "%s.%08" PRIx32, path, suffix);
	if (bytes >= PATH_MAX)
		return -ENAMETOOLONG;
	if (o->temporary)
		unlink(name);
	fd = open(name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, o->mode || o->like ? 0600 : 0666);
	return fd < 0 ? -errno : fd;
}

static int set_access(int fd, const struct file_options *o)
{
	struct stat like;
	mode_t mode;

	if (!o->like && o->mode == 0)
		return 0;
	if (!o->like || stat(o->like, &like) < 0)
		return o->mode == 0 || fchmod(fd, o->mode) < 0 ? -errno : 0;
	mode = like.st_mode & o->like_mask;
	if (fchown(fd, (uid_t)-1, like.st_gid) < 0)
		mode &= ~(mode_t)S_IRWXG | (mode & S_IRWXO) << 3;
	if (fchmod(fd, mode) < 0)
		return -errno;
	/* Last, because a service may not change the mode of another user's file. */
	if (fchown(fd, like.st_uid, (gid_t)-1) < 0 && errno != EPERM && errno != EINVAL)
		return -errno;
	return 0;
}

static int write_text(int fd, const char *text)
{
	for (size_t left = strlen(text); left > 0;) {
		ssize_t written = TEMP_FAILURE_RETRY(write(fd, text, left));

		if (written <= 0)
			return written < 0 ? -errno : -ENOSPC;
		text += written;
		left -= (size_t)written;
	}
	return 0;
}

int file_replace(const char *path, const char *text, struct file_options options)
{
	char temporary[PATH_MAX];
	int fd = create_temporary(path, &options, temporary), rc;

	if (fd < 0)
		return fd;
	rc = set_access(fd, &options);
	if (rc == 0)
		rc = write_text(fd, text);
	if (rc == 0 && !options.transient && fsync(fd) < 0)
		rc = -errno;
	if (close(fd) < 0 && rc == 0)
		rc = -errno;
	if (rc == 0 && options.exclusive)
		rc = file_rename_exclusive(temporary, path);
	else if (rc == 0 && rename(temporary, path) < 0)
		rc = -errno;
	if (rc < 0)
		unlink(temporary);
	return rc < 0 || options.transient ? rc : file_sync_parent(path);
}

ssize_t file_read_text(const char *path, char *out, size_t bytes)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC), rc;
	size_t have = 0;
	ssize_t n = 0;

	out[0] = '\0';
	if (fd < 0)
		return -errno;
	while (have + 1 < bytes &&
	       (n = TEMP_FAILURE_RETRY(read(fd, out + have, bytes - 1 - have))) > 0)
		have += (size_t)n;
	rc = n < 0 ? -errno : 0;
	close(fd);
	out[rc < 0 ? 0 : have] = '\0';
	return rc < 0 ? rc : (ssize_t)have;
}

bool file_read_line(const char *path, char *out, size_t bytes)
{
	bool has_line = file_read_text(path, out, bytes) > 0;

	out[strcspn(out, "\n")] = '\0';
	return has_line;
}

int file_make_directories(const char *path)
{
	char part[PATH_MAX];

	if (snprintf(part, sizeof(part), "%s", path) >= (int)sizeof(part))
		return -ENAMETOOLONG;
	for (char *p = part + (*part != 0); *p != 0; p++) {
		if (*p != '/')
			continue;
		*p = 0;
		if (mkdir(part, 0755) < 0 && errno != EEXIST && errno != EROFS && errno != EACCES)
			return -errno;
		*p = '/';
	}
	return mkdir(part, 0750) < 0 && errno != EEXIST ? -errno : 0;
}

int file_create_temporary(const char *directory, const char *prefix)
{
	char path[PATH_MAX];

	if (snprintf(path, sizeof(path), "%s/%s-XXXXXX", directory, prefix) >= PATH_MAX) {
		errno = ENAMETOOLONG;
		return -errno;
	}
	int fd = mkostemp(path, O_CLOEXEC);

	if (fd < 0)
		return -errno;
	unlink(path);
	return fd;
}

void *file_map_shared(const char *path, int open_flags, mode_t mode, size_t bytes, int map_flags)
{
	int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | open_flags, mode);
	int error = fd < 0 ? errno : posix_fallocate(fd, 0, (off_t)bytes);
	void *map = MAP_FAILED;

	if (error == 0) {
		map = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED | map_flags, fd, 0);
		error = errno;
	}
	if (fd >= 0)
		close(fd);
	errno = error;
	return map == MAP_FAILED ? NULL : map;
}

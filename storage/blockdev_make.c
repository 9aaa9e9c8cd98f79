/* SPDX-License-Identifier: Apache-2.0 */
/* Creates, extends and renames log files. A new file is either complete and durable or absent. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "storage/blockdev_file.h"

static int write_zeros(int fd, uint64_t at, uint64_t end)
{
	void *zeros = mmap(NULL, BLOCKDEV_TRANSFER_MAX, PROT_READ | PROT_WRITE,
			   MAP_PRIVATE | MAP_ANONYMOUS | MAP_POPULATE, -1, 0);
	int rc = 0;

	if (zeros == MAP_FAILED)
		return -errno;
	while (at < end && rc == 0) {
		size_t n = min_u64(BLOCKDEV_TRANSFER_MAX, end - at);
		ssize_t done = pwrite(fd, zeros, n, (off_t)at);

		if (done > 0)
			at += (uint64_t)done;
		else if (done == 0)
			rc = -EIO;
		else if (errno != EINTR)
			rc = -errno;
	}
	munmap(zeros, BLOCKDEV_TRANSFER_MAX);
	return rc;
}

/* Makes the directory entry of a new file durable. */
static int sync_directory(const char *path)
{
	const char *slash = strrchr(path, '/');
	int bytes = slash == NULL ? 1 : (int)(slash - path) + 1;
	char name[PATH_MAX];
	int fd, rc = 0;

	if (snprintf(name, sizeof(name), "%.*s", bytes, slash == NULL ? "." : path) >=
	    (int)sizeof(name))
		return -ENAMETOOLONG;
	fd = open(name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd < 0)
		return -errno;
	if (fsync(fd) < 0)
		rc = -errno;
	close(fd);
	return rc;
}

static void set_direct(int fd, bool direct)
{
	int flags = fcntl(fd, F_GETFL);

	if (flags >= 0)
		(void)fcntl(fd, F_SETFL, direct ? flags | O_DIRECT : flags & ~O_DIRECT);
}

/* Where supported, this gives contiguous extents and detects a full disk early. */
static int allocate(int fd, uint64_t at, uint64_t end)
{
	if (fallocate(fd, 0, (off_t)at, (off_t)(end - at)) == 0)
		return 0;
	const bool is_unsupported = errno == EOPNOTSUPP || errno == ENOSYS;

	return is_unsupported && ftruncate(fd, (off_t)end) == 0 ? 0 : -errno;
}

/* Durably zero-fills the file from `at` to `end`. */
static int fill(int fd, uint64_t at, uint64_t end)
{
	set_direct(fd, true);
	int rc = write_zeros(fd, at, end);

	if (rc == -EINVAL) { /* O_DIRECT may be rejected only at the first write */
		set_direct(fd, false);
		rc = write_zeros(fd, at, end);
	}
	return rc == 0 && fsync(fd) < 0 ? -errno : rc;
}

/* XFS needs free space to allocate a range even if it is allocated already, so do that once. */
static int append_zeros(int fd, uint64_t at, uint64_t end)
{
	const int rc = allocate(fd, at, end);

	return rc < 0 ? rc : fill(fd, at, end);
}

static int create(const char *path, uint64_t bytes, int (*prepare)(int, uint64_t, uint64_t))
{
	int fd, rc;

	if (bytes == 0 || bytes % BLOCK_BYTES != 0 || bytes > INT64_MAX)
		return -EINVAL;
	fd = open(path, O_CREAT | O_EXCL | O_RDWR | O_CLOEXEC, 0640);
	if (fd < 0)
		return -errno;
	medium_prepare(fd);
	rc = prepare(fd, 0, bytes);
	close(fd);
	if (rc == 0)
		rc = sync_directory(path);
	if (rc < 0)
		unlink(path);
	return rc;
}

int blockdev_file_create(const char *path, uint64_t bytes)
{
	return create(path, bytes, append_zeros);
}

int blockdev_file_allocate(const char *path, uint64_t bytes)
{
	return create(path, bytes, allocate);
}

int blockdev_file_fill(const char *path, uint64_t at)
{
	const int fd = open(path, O_RDWR | O_CLOEXEC);
	struct stat st;

	if (fd < 0)
		return -errno;
	int rc = fstat(fd, &st) < 0 ? -errno : 0;

	if (rc == 0 && S_ISREG(st.st_mode))
		rc = fill(fd, at, (uint64_t)st.st_size);
	close(fd);
	return rc;
}

int blockdev_file_rename(const char *from, const char *to)
{
	if (renameat2(AT_FDCWD, from, AT_FDCWD, to, RENAME_NOREPLACE) < 0) {
		/* Some file systems do not support RENAME_NOREPLACE. */
		if (errno != EINVAL && errno != ENOSYS)
			return -errno;
		if (access(to, F_OK) == 0)
			return -EEXIST;
		if (rename(from, to) < 0)
			return -errno;
	}
	return sync_directory(to);
}

int blockdev_file_extend(const char *path, uint64_t bytes)
{
	struct stat st;
	int fd, rc;

	fd = open(path, O_RDWR | O_CLOEXEC);
	if (fd < 0)
		return -errno;
	rc = fstat(fd, &st) < 0 ? -errno : 0;
	if (rc == 0 && !S_ISREG(st.st_mode))
		rc = lseek(fd, 0, SEEK_END) < (off_t)bytes ? -ENOSPC : 0;
	else if (rc == 0 && (uint64_t)st.st_size < bytes)
		rc = append_zeros(fd, (uint64_t)st.st_size, bytes);
	if (rc < 0 && S_ISREG(st.st_mode))
		(void)!ftruncate(fd, st.st_size);
	close(fd);
	return rc;
}

void blockdev_file_reserve(int fd)
{
	struct statvfs fs;
	struct stat st;
	uint64_t has;

	if (fstat(fd, &st) < 0 || !S_ISREG(st.st_mode) || fstatvfs(fd, &fs) < 0)
		return;
	has = (uint64_t)st.st_blocks * 512;
	/* A partial allocation would be useless and could fill the file system. */
	if (has < (uint64_t)st.st_size &&
	    (uint64_t)st.st_size - has < (uint64_t)fs.f_bavail * fs.f_frsize)
		(void)fallocate(fd, 0, 0, st.st_size);
}

int blockdev_file_replace(const char *from, const char *to)
{
	return rename(from, to) < 0 ? -errno : sync_directory(to);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnutil/rollback.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/fs.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "mgmt/common/ctl_proto.h"
#include "mgmt/common/streams.h"

#define CHUNK_BYTES (1u << 20)
#define ZERO_BYTES  (64u << 10) /* a range of this many zeros becomes a hole */

/* The copy leaves 1/32 of the file system free, or this much if that is less. */
#define RESERVE_BYTES (1ull << 30)

void rollback_path(const char *data, uint64_t cluster, char out[ROLLBACK_PATH_BYTES])
{
	snprintf(out, ROLLBACK_PATH_BYTES, "%s/before-%016" PRIx64, data, cluster);
}

static void file_path(const char *directory, uint16_t stream, char out[ROLLBACK_PATH_BYTES])
{
	int n = snprintf(out, ROLLBACK_PATH_BYTES, "%s/", directory);

	must(n > 0 && n < (int)ROLLBACK_PATH_BYTES - 32);
	snprintf(out + n, ROLLBACK_PATH_BYTES - (size_t)n, CTL_FILE_STREAM, stream);
}

bool rollback_exists(const char *path)
{
	char first[ROLLBACK_PATH_BYTES];

	file_path(path, 0, first); /* a rollback leaves the directory empty */
	return access(first, F_OK) == 0;
}

static bool has_space(int fd)
{
	struct statvfs fs;

	if (fstatvfs(fd, &fs) < 0)
		return true;
	return (uint64_t)fs.f_bavail * fs.f_frsize >=
	       min_u64(RESERVE_BYTES, (uint64_t)fs.f_blocks * fs.f_frsize / 32) + CHUNK_BYTES;
}

static int write_all(int to, const uint8_t *data, size_t bytes, off_t offset)
{
	while (bytes != 0) {
		ssize_t n = pwrite(to, data, bytes, offset);

		if (n <= 0)
			return n < 0 ? -errno : -EIO;
		data += n;
		bytes -= (size_t)n;
		offset += n;
	}
	return 0;
}

static int copy_chunk(int to, const uint8_t *data, size_t bytes, off_t offset)
{
	int rc = has_space(to) ? 0 : -ENOSPC;

	for (size_t at = 0; rc == 0 && at < bytes; at += ZERO_BYTES) {
		size_t length = min_u64(ZERO_BYTES, bytes - at);

		if (data[at] != 0 || memcmp(data + at, data + at + 1, length - 1) != 0)
			rc = write_all(to, data + at, length, offset + (off_t)at);
	}
	return rc;
}

static int copy_bytes(int from, int to)
{
	static uint8_t data[CHUNK_BYTES];
	off_t offset = 0;
	ssize_t n;
	int rc = 0;

	if (ioctl(to, FICLONE, from) == 0)
		return 0;
	while (rc == 0 && (n = pread(from, data, sizeof(data), offset)) > 0) {
		rc = copy_chunk(to, data, (size_t)n, offset);
		offset += n;
	}
	if (rc == 0 && n < 0)
		rc = -errno;
	return rc == 0 && ftruncate(to, offset) < 0 ? -errno : rc;
}

int rollback_set_owner(const char *path, const char *data)
{
	struct stat st;

	if (stat(data, &st) < 0 || chown(path, st.st_uid, st.st_gid) < 0)
		return -errno;
	return 0;
}

static int copy_file(const char *data, uint16_t stream, const char *directory)
{
	char from_path[STREAMS_PATH_BYTES], path[ROLLBACK_PATH_BYTES];
	int from, to, rc;

	streams_path(data, stream, from_path);
	file_path(directory, stream, path);
	from = open(from_path, O_RDONLY | O_CLOEXEC);
	if (from < 0)
		return -errno;
	to = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0640);
	rc = to < 0 ? -errno : copy_bytes(from, to);
	if (rc == 0 && fsync(to) < 0)
		rc = -errno;
	if (rc == 0)
		rc = rollback_set_owner(path, data);
	if (to >= 0)
		close(to);
	close(from);
	return rc;
}

static int remove_copy(const char *directory)
{
	char path[ROLLBACK_PATH_BYTES];

	for (uint16_t i = 0; i < WORKERS_MAX; i++) {
		file_path(directory, i, path);
		if (unlink(path) < 0 && errno != ENOENT)
			return -errno;
	}
	return rmdir(directory) < 0 && errno != ENOENT ? -errno : 0;
}

int rollback_copy_logs(const char *data, uint16_t streams, const char *path)
{
	char next[ROLLBACK_PATH_BYTES + 8];
	int rc;

	snprintf(next, sizeof(next), "%s.tmp", path);
	rc = remove_copy(next);
	if (rc == 0 && mkdir(next, 0750) < 0)
		rc = -errno;
	if (rc == 0)
		rc = rollback_set_owner(next, data);
	for (uint16_t i = 0; rc == 0 && i < streams; i++)
		rc = copy_file(data, i, next);
	if (rc == 0)
		rc = streams_sync(next);
	if (rc == 0)
		rc = remove_copy(path);
	if (rc == 0 && rename(next, path) < 0)
		rc = -errno;
	if (rc == 0)
		return streams_sync(data);
	(void)remove_copy(next);
	return rc;
}

int rollback_link_logs(const char *data, const char *path)
{
	char from[STREAMS_PATH_BYTES], to[ROLLBACK_PATH_BYTES];
	int rc = mkdir(path, 0750) < 0 ? -errno : rollback_set_owner(path, data);

	for (uint16_t i = 0; rc == 0 && i < WORKERS_MAX; i++) {
		streams_path(data, i, from);
		file_path(path, i, to);
		if (link(from, to) < 0 && errno != ENOENT)
			rc = -errno;
	}
	if (rc == 0)
		rc = streams_sync(path);
	return rc == 0 ? streams_sync(data) : rc;
}

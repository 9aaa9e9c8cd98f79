/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/common/streams.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mgmt/common/ctl_proto.h"
#include "mgmt/os/file.h"

#define FILE_NEXT  CTL_FILE_STREAM ".next"
#define FILE_COUNT "streams-%u.next"

static void path_of(const char *data, const char *format, uint32_t number,
		    char out[STREAMS_PATH_BYTES])
{
	int n = snprintf(out, STREAMS_PATH_BYTES, "%s/", data);

	must(n > 0 && n < (int)STREAMS_PATH_BYTES - 32);
	snprintf(out + n, STREAMS_PATH_BYTES - (size_t)n, format, number);
}

static bool exists(const char *path)
{
	struct stat st;

	return lstat(path, &st) == 0;
}

void streams_next_path(const char *data, uint32_t stream, char out[STREAMS_PATH_BYTES])
{
	path_of(data, FILE_NEXT, stream, out);
}

/* The number of new files in a committed exchange, or 0 if none is in progress. */
static uint32_t count_of(const char *data)
{
	char path[STREAMS_PATH_BYTES];

	for (uint32_t count = 1; count <= WORKERS_MAX; count++) {
		path_of(data, FILE_COUNT, count, path);
		if (exists(path))
			return count;
	}
	return 0;
}

void streams_path(const char *data, uint32_t stream, char out[STREAMS_PATH_BYTES])
{
	if (stream < count_of(data)) {
		streams_next_path(data, stream, out);
		if (exists(out))
			return;
	}
	path_of(data, CTL_FILE_STREAM, stream, out);
}

int streams_sync(const char *data)
{
	return file_sync_directory(data);
}

static int remove_file(const char *path)
{
	return unlink(path) < 0 && errno != ENOENT ? -errno : 0;
}

/* Complete a committed exchange. Idempotent, so it can resume after a crash. */
static int finish(const char *data, uint32_t count)
{
	char next[STREAMS_PATH_BYTES], path[STREAMS_PATH_BYTES];
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && i < WORKERS_MAX; i++) {
		streams_next_path(data, i, next);
		path_of(data, CTL_FILE_STREAM, i, path);
		if (i >= count)
			rc = remove_file(path);
		else if (rename(next, path) < 0 && errno != ENOENT)
			rc = -errno;
	}
	if (rc == 0)
		rc = streams_sync(data);
	path_of(data, FILE_COUNT, count, path);
	if (rc == 0)
		rc = remove_file(path);
	return rc == 0 ? streams_sync(data) : rc;
}

int streams_exchange(const char *data, uint32_t count)
{
	char path[STREAMS_PATH_BYTES];
	int fd, rc;

	must(count >= 1 && count <= WORKERS_MAX && count_of(data) == 0);
	path_of(data, FILE_COUNT, count, path);
	fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0640);
	if (fd < 0)
		return -errno;
	close(fd);
	rc = streams_sync(data);
	return rc == 0 ? finish(data, count) : rc;
}

int streams_settle(const char *data)
{
	uint32_t count = count_of(data);
	char path[STREAMS_PATH_BYTES];
	int rc = count != 0 ? finish(data, count) : 0;

	for (uint32_t i = 0; rc == 0 && i < WORKERS_MAX; i++) {
		streams_next_path(data, i, path);
		rc = remove_file(path);
	}
	return rc;
}

bool streams_superblock(const char *path, struct superblock *ret_sb)
{
	uint8_t block[BLOCK_BYTES];
	struct superblock sb;
	bool found = false;
	int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC); /* do not block on a FIFO */

	for (uint32_t i = 0; fd >= 0 && i < SUPERBLOCK_COPIES; i++) {
		if (pread(fd, block, sizeof(block), (off_t)i * BLOCK_BYTES) != sizeof(block) ||
		    !superblock_decode(block, &sb) || (found && sb.generation < ret_sb->generation))
			continue;
		*ret_sb = sb;
		found = true;
	}
	if (fd >= 0)
		close(fd);
	return found;
}

int streams_can_change(const char *path, const struct superblock *sb, uint64_t workers,
		       struct problem *p)
{
	struct stat st;

	if (sb->stream_count == workers || stat(path, &st) < 0 || !S_ISBLK(st.st_mode))
		return 0;
	problem_set(p, PROBLEM_WRONG_DATA,
		    "%s: is a device, formatted for %u workers, not %llu: changing the worker "
		    "count needs space for new log files",
		    path, sb->stream_count, (unsigned long long)workers);
	return problem_cure(p, "set [cpu] workers = %u, or replace this node with a new one",
			    sb->stream_count);
}

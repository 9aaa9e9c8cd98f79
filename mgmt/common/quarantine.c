/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/common/quarantine.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mgmt/common/wal_scan.h"
#include "mgmt/os/clock.h"

#define COPY_BYTES (64u << 10)

/* A few bad sectors are the damage itself. More suggest an outage, after which the data may return.
 */
#define UNREADABLE_MAX 8u /* chunks of COPY_BYTES */
#define READ_TRIES     3
#define READ_PAUSE_MS  100u

static bool read_chunk(const struct wal_scan *scan, uint8_t *out, uint32_t bytes, uint64_t offset)
{
	for (int tries = 1; !wal_scan_read(scan, out, bytes, offset); tries++) {
		if (tries == READ_TRIES)
			return false;
		clock_sleep_ms(READ_PAUSE_MS);
	}
	return true;
}

static int copy_extent(const struct wal_scan *scan, int to)
{
	uint8_t data[COPY_BYTES];
	uint32_t unreadable = 0;

	for (uint64_t at = 0; at < scan->extent; at += COPY_BYTES) {
		uint32_t bytes = (uint32_t)min_u64(COPY_BYTES, scan->extent - at);
		ssize_t written;

		if (!read_chunk(scan, data, bytes, at) && ++unreadable > UNREADABLE_MAX)
			return -EIO;
		if (data[0] == 0 && memcmp(data, data + 1, bytes - 1) == 0)
			continue;
		written = pwrite(to, data, bytes, (off_t)at);
		if (written != (ssize_t)bytes)
			return written < 0 ? -errno : -ENOSPC;
	}
	return ftruncate(to, (off_t)scan->sb.device_bytes) < 0 || fsync(to) < 0 ? -errno : 0;
}

static int copy_log(const char *path, const char *name)
{
	char partial[STREAMS_PATH_BYTES];
	struct wal_scan scan;
	int to, rc = wal_scan_open(&scan, path);

	if (rc < 0)
		return rc;
	snprintf(partial, sizeof(partial), "%s.quarantine.tmp", path);
	to = open(partial, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0640);
	rc = to < 0 ? -errno : copy_extent(&scan, to);
	if (to >= 0)
		close(to);
	wal_scan_close(&scan);
	if (rc == 0 && rename(partial, name) < 0)
		rc = -errno;
	if (rc < 0)
		unlink(partial);
	return rc;
}

static bool is_copy(const char *path, const char *name)
{
	struct wal_scan log, copy;
	bool same = false;

	if (wal_scan_open(&copy, name) < 0)
		return false;
	if (wal_scan_open(&log, path) == 0) {
		same = log.sb.disk_id == copy.sb.disk_id && log.digest == copy.digest;
		wal_scan_close(&log);
	}
	wal_scan_close(&copy);
	return same;
}

int quarantine_add_as(const char *path, const char *name)
{
	struct stat log;

	if (lstat(name, &log) == 0)
		return 0;
	if (lstat(path, &log) < 0)
		return -errno;
	if (S_ISREG(log.st_mode))
		return link(path, name) < 0 ? -errno : 0;
	return copy_log(path, name);
}

int quarantine_add(const char *data, const char *path, char ret_name[STREAMS_PATH_BYTES])
{
	struct stat log, other;
	int rc;

	if (lstat(path, &log) < 0)
		return -errno;
	snprintf(ret_name, STREAMS_PATH_BYTES, "%s.damaged", path);
	for (uint32_t n = 2; lstat(ret_name, &other) == 0; n++) {
		if (S_ISREG(log.st_mode) ? other.st_dev == log.st_dev && other.st_ino == log.st_ino
					 : S_ISREG(other.st_mode) && is_copy(path, ret_name))
			return streams_sync(data); /* preserved by an interrupted start */
		snprintf(ret_name, STREAMS_PATH_BYTES, "%s.damaged.%u", path, n);
	}
	if (errno != ENOENT)
		return -errno;
	rc = quarantine_add_as(path, ret_name);
	return rc == 0 ? streams_sync(data) : rc;
}

bool quarantine_next(const char *data, char path[STREAMS_PATH_BYTES])
{
	char next[STREAMS_PATH_BYTES] = "", candidate[STREAMS_PATH_BYTES];
	DIR *directory = opendir(data);
	const struct dirent *entry;

	if (!directory)
		return false;
	while ((entry = readdir(directory)) != NULL) {
		if (fnmatch("stream-*.wal.damaged*", entry->d_name, 0) != 0)
			continue;
		snprintf(candidate, sizeof(candidate), "%s/%s", data, entry->d_name);
		if (strcmp(candidate, path) > 0 && (next[0] == 0 || strcmp(candidate, next) < 0))
			memcpy(next, candidate, sizeof(next));
	}
	closedir(directory);
	memcpy(path, next, sizeof(next));
	return next[0] != 0;
}

bool quarantine_is_replaced_by(const char *path, const struct superblock *sb)
{
	struct superblock old;

	return streams_superblock(path, &old) && old.cluster == sb->cluster &&
	       superblock_disk(old.disk_id) == superblock_disk(sb->disk_id) &&
	       old.incarnation < sb->incarnation;
}

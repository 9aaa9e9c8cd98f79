/* SPDX-License-Identifier: Apache-2.0 */
/*
 * node_log.c: creates, grows and converts log files at startup.
 *
 * A log grows to the configured size, or to the size of its block device. A file grows beyond the
 * configured size if compaction lacks the space to relocate the oldest segment. A format 3 log is
 * converted into a new file, which replaces it only when complete.
 */
#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "mgmt/common/log.h"
#include "mgmt/dataplane/node_priv.h"
#include "storage/blockdev_file.h"

bool node_log_is_device(const char *path)
{
	struct stat st;

	return stat(path, &st) == 0 && S_ISBLK(st.st_mode);
}

int node_log_grow(struct node_worker *w, const char *path)
{
	bool device = node_log_is_device(path);
	uint64_t wanted = device ? blockdev_bytes(w->disk) : w->node->config->storage_wal_bytes;
	int rc;

	if (w->sb.format == SUPERBLOCK_FORMAT_GROW)
		return 0;
	wanted = min_u64(wanted, LOG_OFFSET + (uint64_t)SEGMENTS_MAX * w->sb.segment_bytes);
	if (wanted <= w->sb.device_bytes)
		return 0;
	log_event(LOG_LEVEL_INFO, "log_grows", "file=\"%s\" from_mib=%llu to_mib=%llu", path,
		  (unsigned long long)(w->sb.device_bytes >> 20),
		  (unsigned long long)(wanted >> 20));
	if (device) {
		w->sb.device_bytes = wanted;
		return 0;
	}
	blockdev_file_close(w->disk);
	w->disk = NULL;
	rc = blockdev_file_extend(path, wanted);
	if (rc == 0)
		w->sb.device_bytes = wanted; /* persisted with the next incarnation */
	else
		log_event(LOG_LEVEL_WARNING, "log_cannot_grow",
			  "file=\"%s\" error=\"%s\" stays_mib=%llu cure=\"free disk space, or set "
			  "[storage] wal_bytes to the current size\"",
			  path, strerror(-rc), (unsigned long long)(w->sb.device_bytes >> 20));
	return node_disk_reopen(w, path, false);
}

/* `error` is the reason that the file cannot grow, or 0 for a block device. */
static int fail_full(struct node_worker *w, const char *path, uint64_t wanted, int error)
{
	uint64_t more_mib = (wanted - w->sb.device_bytes + (1u << 20) - 1) >> 20;
	struct statvfs fs = { 0 };

	problem_set(&w->problem, PROBLEM_DISK_FULL,
		    "%s: the log is full, and compaction needs %llu MiB more: %s", path,
		    (unsigned long long)more_mib,
		    error == 0 ? "a block device cannot grow automatically" : strerror(-error));
	if (error == 0)
		return problem_cure(&w->problem,
				    "no data is lost; enlarge the device, or copy it to a larger "
				    "device or a file and use that as %s",
				    path);
	(void)statvfs(path, &fs);
	return problem_cure(&w->problem,
			    "no data is lost; provide %llu MiB on the file system of %s, which has "
			    "%llu MiB free, and the next start extends the log",
			    (unsigned long long)more_mib, path,
			    (unsigned long long)fs.f_bavail * fs.f_frsize >> 20);
}

int node_log_extend_if_full(struct node_worker *w, const char *path)
{
	_Alignas(BLOCK_BYTES) uint8_t scratch[BLOCK_BYTES];
	uint64_t wanted = worker_log_required_bytes(w->worker), before = w->sb.device_bytes;
	int rc;

	if (wanted == 0)
		return 0;
	if (node_log_is_device(path))
		return fail_full(w, path, wanted, 0);
	rc = blockdev_file_extend(path, wanted);
	if (rc < 0)
		return fail_full(w, path, wanted, rc);
	w->sb.device_bytes = wanted;
	rc = superblock_advance(w->disk, scratch, &w->sb, 0);
	if (rc < 0)
		return node_log_problem(w, rc, "cannot write the superblock");
	log_event(LOG_LEVEL_WARNING, "log_was_full",
		  "file=\"%s\" from_mib=%llu to_mib=%llu reason=\"compaction had no free space\" "
		  "action=\"restarting with a larger log\"",
		  path, (unsigned long long)(before >> 20), (unsigned long long)(wanted >> 20));
	node_floor_write(w->node, w->node->incarnation, false);
	return -ERESTART;
}

int node_log_make(const char *path, uint64_t wanted, struct superblock *sb,
		  struct blockdev **ret_disk)
{
	_Alignas(BLOCK_BYTES) uint8_t scratch[BLOCK_BYTES];
	uint64_t least = sb->device_bytes;
	int rc;

	if (unlink(path) < 0 && errno != ENOENT)
		return -errno;
	sb->device_bytes = max_u64(wanted, least);
	rc = blockdev_file_create(path, sb->device_bytes);
	if (rc == -ENOSPC && wanted > least) {
		sb->device_bytes = least;
		rc = blockdev_file_create(path, least);
	}
	if (rc == 0)
		rc = blockdev_file_open(path, NULL, ret_disk);
	if (rc < 0)
		return rc;
	sb->blank_from = sb->moved = 0;
	sb->segment_bytes = 0;
	rc = superblock_format(*ret_disk, scratch, sb);
	return rc == 0 ? superblock_read(*ret_disk, scratch, sb) : rc;
}

int node_log_convert(struct node_worker *w, const char *path)
{
	char next[CONFIG_PATH_BYTES + 40];
	struct superblock sb = w->sb;
	struct blockdev *disk = NULL;
	int rc;

	if (w->sb.format != SUPERBLOCK_FORMAT_GROW)
		return 0;
	if (node_log_is_device(path)) {
		log_event(LOG_LEVEL_ERROR, "log_format_stays",
			  "file=\"%s\" reason=\"a log on a block device cannot be converted in "
			  "place\" cure=\"copy the device to a regular file of this name\"",
			  path);
		return -EOPNOTSUPP;
	}
	snprintf(next, sizeof(next), "%s.tmp", path);
	log_event(LOG_LEVEL_WARNING, "log_format_changes",
		  "file=\"%s\" from=%u to=%u meaning=\"releases that support only format %u will "
		  "refuse this node's data\"",
		  path, w->sb.format, SUPERBLOCK_FORMAT, w->sb.format);
	rc = node_log_make(next, w->node->config->storage_wal_bytes, &sb, &disk);
	if (rc == 0)
		rc = worker_move_log(w->worker, &sb, disk);
	if (rc == 0)
		rc = blockdev_file_replace(next, path);
	if (rc < 0) {
		blockdev_file_close(disk);
		unlink(next);
		return rc;
	}
	blockdev_file_close(w->disk);
	w->disk = disk;
	w->sb = sb;
	return 0;
}

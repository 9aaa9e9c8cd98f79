/* SPDX-License-Identifier: Apache-2.0 */
/* cairnutil format: creates a node's logs. */
#include "mgmt/cairnutil/cairnutil.h"
#include "mgmt/cairnutil/load.h"
#include "mgmt/common/streams.h"
#include "mgmt/credentials/key_file.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#include "mgmt/common/config.h"
#include "mgmt/common/error_id.h"
#include "mgmt/os/file.h"
#include "replication/membership/membership.h"
#include "storage/blockdev_file.h"
#include "storage/superblock.h"

/* The maximum number of segments, each of the maximum size. */
#define DEVICE_BYTES_MAX (LOG_OFFSET + SEGMENTS_MAX * (2ull << 30))

/*
 * Log space for one Raft shard's session checkpoint (core/session/session.h): the results of 128
 * busy clients, plus headroom. It counts as live data.
 */
#define CLIENTS_BYTES (1536ull << 10)

#define TEMPORARY_PATH_BYTES (STREAMS_PATH_BYTES + sizeof(".tmp"))

static int check_devices(const struct cairnutil_options *o)
{
	uint64_t number[WORKERS_MAX];

	if (o->device_count != 0 && o->device_count != o->streams)
		return cairnutil_fail(CAIRNUTIL_USAGE, ERROR_UTIL_OPTIONS_CONFLICT,
				      "pass --device once for each worker, or not at all",
				      "%u devices for %" PRIu64 " workers", o->device_count,
				      o->streams);
	for (uint32_t i = 0; i < o->device_count; i++) {
		int rc = cairnutil_check_device(o->device[i], &number[i]);

		if (rc != 0)
			return rc;
		for (uint32_t j = 0; j < i; j++)
			if (number[j] == number[i])
				return cairnutil_fail(CAIRNUTIL_USAGE, ERROR_UTIL_OPTIONS_CONFLICT,
						      "use a separate device for each worker",
						      "%s and %s are the same device", o->device[j],
						      o->device[i]);
	}
	return 0;
}

static int check_format(const struct cairnutil_options *o)
{
	const bool is_data_founder_for_backup =
		o->settings && o->versions_above != 0 && !o->witness;
	struct problem p;

	if (o->settings && !o->join && config_may_bootstrap(o->settings, &p) < 0)
		return cairnutil_fail(CAIRNUTIL_USAGE, ERROR_NO_KEY_FILE, p.cure, "%s", p.text);
	if (!o->has_cluster || !o->has_node)
		return cairnutil_fail(CAIRNUTIL_USAGE, ERROR_UTIL_NO_NODE,
				      "pass both options, or --config FILE",
				      "--cluster and --node are required");
	if (o->join && o->versions_above != 0)
		return cairnutil_fail(CAIRNUTIL_USAGE, ERROR_UTIL_OPTIONS_CONFLICT,
				      "specify only one of them",
				      "--join and --versions-above cannot be combined: a joining "
				      "node uses its cluster's versions");
	if (o->has_load_as_of && !is_data_founder_for_backup)
		return cairnutil_fail(CAIRNUTIL_USAGE, ERROR_UTIL_OPTIONS_CONFLICT,
				      "use cairnctl cluster create --from-backup",
				      "--load-as-of needs --config and --versions-above, and does "
				      "not apply to a witness");
	if (o->streams > o->shards)
		return cairnutil_fail(CAIRNUTIL_USAGE, ERROR_UTIL_OPTIONS_CONFLICT,
				      "lower --streams ([cpu] workers), or raise --shards "
				      "([cluster] shards) on every node of a new cluster",
				      "%" PRIu64 " streams for %" PRIu64 " shards", o->streams,
				      o->shards);
	if (o->wal_bytes % BLOCK_BYTES != 0 || o->wal_bytes < WAL_BYTES_MIN)
		return cairnutil_fail(CAIRNUTIL_USAGE, ERROR_UTIL_OPTIONS_CONFLICT,
				      "use a multiple of 4096, at least 8M", "--wal-bytes %" PRIu64,
				      o->wal_bytes);
	return check_devices(o);
}

/* Warn about a volatile, unsafe or slow file system before it holds any data. */
static void warn_medium(const char *path, const struct medium *m)
{
	if (m->note == MEDIUM_FORGETS)
		fprintf(stderr,
			"warning CAIRN-0128: %s is on %s, which is held in memory; its data will "
			"be lost at reboot\n",
			path, m->type);
	if (m->note == MEDIUM_UNSAFE)
		fprintf(stderr,
			"warning CAIRN-0128: %s is on %s mounted with %s; a power failure may lose "
			"acknowledged writes\n",
			path, m->type, m->option);
	if (m->note == MEDIUM_SD_CARD)
		fprintf(stderr,
			"warning CAIRN-0150: %s is on an SD card, which may stall, wear out or "
			"lose acknowledged writes in a power failure\n",
			path);
	if (m->note == MEDIUM_COPIES)
		fprintf(stderr,
			"warning CAIRN-0110: %s is on %s without chattr +C; copy-on-write will "
			"slow down every write\n",
			path, m->type);
}

/* Warn if the shards' session checkpoints could leave no log space for keys. */
static void warn_clients(const struct superblock *sb)
{
	uint32_t shards = (sb->shard_count + sb->stream_count - 1u) / sb->stream_count;
	uint64_t needs = shards * CLIENTS_BYTES;

	if (sb->engine != ENGINE_RAFT || (sb->flags & SUPERBLOCK_WITNESS) ||
	    2 * needs <= sb->device_bytes)
		return;
	fprintf(stderr,
		"warning CAIRN-0104: with %u shards, the sessions of 128 busy clients take %" PRIu64
		" MiB of a %" PRIu64
		" MiB log. A full log refuses writes that need more space with NO_SPACE. Use logs "
		"of %" PRIu64 " MiB or more, or fewer shards\n",
		shards, needs >> 20, sb->device_bytes >> 20, 4 * needs >> 20);
}

/* Allocate a file, or create a symbolic link to the device, which need not be erased. */
static int create_backing(const struct cairnutil_options *o, const char *path, uint16_t stream)
{
	if (o->device_count == 0)
		return blockdev_file_allocate(path, o->wal_bytes);
	return symlink(o->device[stream], path) < 0 ? -errno : 0;
}

/*
 * A log has this name until it is complete and durable, so that a crash leaves nothing that looks
 * like a log. The next run removes the temporary file.
 */
static void temporary_path(const struct cairnutil_options *o, uint16_t stream,
			   char path[TEMPORARY_PATH_BYTES])
{
	char log[STREAMS_PATH_BYTES];

	streams_path(o->data, stream, log);
	snprintf(path, TEMPORARY_PATH_BYTES, "%s.tmp", log);
}

/* Removes a log that this command has created, under either name. */
static void remove_stream(const struct cairnutil_options *o, uint16_t stream)
{
	char path[TEMPORARY_PATH_BYTES];

	temporary_path(o, stream, path);
	if (unlink(path) < 0) {
		streams_path(o->data, stream, path);
		unlink(path);
	}
	if (o->device_count != 0)
		cairnutil_blank_device(o->device[stream]);
}

/* Formats a log under its temporary name. Sets *ret_dev as soon as the log is open. */
static int format_stream(const struct cairnutil_options *o, const char *path, uint16_t stream,
			 struct blockdev **ret_dev)
{
	static _Alignas(BLOCK_BYTES) uint8_t scratch[BLOCK_BYTES];
	struct superblock sb = {
		.cluster = o->cluster,
		.device_bytes = o->wal_bytes,
		.shard_count = (uint16_t)o->shards,
		.stream = stream,
		.stream_count = (uint16_t)o->streams,
		.node = (uint8_t)o->node,
		.node_count = NODES_MAX, /* the view service tracks which nodes exist */
		.engine = strcmp(o->engine, "raft") == 0 ? ENGINE_RAFT : ENGINE_HERMES,
		.flags = (uint8_t)((o->join ? SUPERBLOCK_JOINING : 0) |
				   (o->witness ? SUPERBLOCK_WITNESS : 0)),
		.features = o->versions_above != 0 ? FEATURE_VERSIONS : 0,
		.versions_above = o->versions_above,
	};
	char next[TEMPORARY_PATH_BYTES];
	struct blockdev *dev;
	int rc;

	temporary_path(o, stream, next);
	if (unlink(next) < 0 && errno != ENOENT)
		return -errno;

	sb.fingerprint = superblock_shape(&sb);
	if (getrandom(&sb.disk_id, sizeof(sb.disk_id), 0) != sizeof(sb.disk_id))
		return -EIO;
	rc = create_backing(o, next, stream);
	if (rc < 0)
		return rc;
	rc = blockdev_file_open(next, NULL, &dev);
	if (rc < 0) {
		unlink(next);
		return rc;
	}
	*ret_dev = dev;
	if (o->device_count != 0)
		sb.device_bytes = min_u64(blockdev_bytes(dev), DEVICE_BYTES_MAX);
	if (stream == 0)
		warn_medium(path, blockdev_file_medium(dev));
	if (stream == 0)
		warn_clients(&sb);
	return superblock_format(dev, scratch, &sb);
}

static int fail_format(const char *path, int rc)
{
	if (rc == -ENOSPC)
		return cairnutil_fail(CAIRNUTIL_FAILED, ERROR_UTIL_DISK_FULL,
				      "free some disk space, or reduce --wal-bytes",
				      "%s: no space left; no log was created", path);
	if (rc == -EACCES || rc == -EPERM)
		return cairnutil_fail(CAIRNUTIL_DENIED, ERROR_UTIL_DENIED,
				      "give this user write permission", "%s: %s", path,
				      strerror(-rc));
	return cairnutil_fail(rc == -EEXIST ? CAIRNUTIL_CONFLICT : CAIRNUTIL_FAILED,
			      rc == -EEXIST ? ERROR_ALREADY_FORMATTED : ERROR_UTIL_CREATE_FAILED,
			      "no log was created; check the directory and its file system",
			      "%s: %s", path, strerror(-rc));
}

static int load_backup(const struct cairnutil_options *o, struct load *l)
{
	struct backup_reader reader = { 0 };
	struct load_result result = { .read_error = backup_open(&reader, STDIN_FILENO) };
	char reason[BACKUP_REASON_BYTES];

	l->cluster = o->cluster;
	l->versions_above = o->versions_above;
	l->as_of_ms = o->load_as_of_ms;
	l->shard_count = (uint16_t)o->shards;
	l->nodes = (uint8_t)o->settings->nodes;
	l->witnesses = (uint8_t)o->settings->witnesses;
	l->is_raft = strcmp(o->engine, "raft") == 0;
	if (result.read_error == 0)
		result = load_logs(l, &reader);
	backup_reason(&reader, result.read_error, reason);
	backup_reader_free(&reader);
	if (result.read_error != 0)
		return cairnutil_fail(CAIRNUTIL_FAILED, ERROR_BACKUP_INVALID,
				      "run the command with --from-backup again",
				      "standard input: %s; no log was created", reason);
	return result.write_error != 0 ? fail_format(o->data, result.write_error) : 0;
}

/* Creates all logs, or none. Returns an exit code. */
static int create_logs(const struct cairnutil_options *o)
{
	char path[STREAMS_PATH_BYTES], next[TEMPORARY_PATH_BYTES];
	struct load l = { 0 };
	int rc = 0, error;

	for (uint16_t i = 0; rc == 0 && i < o->streams; i++) {
		streams_path(o->data, i, path);
		error = format_stream(o, path, i, &l.log[i]);
		if (l.log[i])
			l.log_count++;
		rc = error ? fail_format(path, error) : 0;
	}
	if (rc == 0 && o->has_load_as_of)
		rc = load_backup(o, &l);
	for (uint16_t i = 0; i < l.log_count; i++) {
		const uint64_t written_end = blockdev_file_written_end(l.log[i]);

		blockdev_file_close(l.log[i]);
		streams_path(o->data, i, path);
		temporary_path(o, i, next);
		error = rc == 0 ? blockdev_file_fill(next, written_end) : 0;
		rc = error ? fail_format(path, error) : rc;
	}
	for (uint16_t i = 0; rc == 0 && i < l.log_count; i++) {
		streams_path(o->data, i, path);
		temporary_path(o, i, next);
		error = blockdev_file_rename(next, path);
		rc = error ? fail_format(path, error) : 0;
	}
	for (uint16_t i = 0; rc != 0 && i < l.log_count; i++)
		remove_stream(o, i);
	return rc;
}

int cairnutil_format(const struct cairnutil_options *o)
{
	char path[STREAMS_PATH_BYTES], above[48] = "";
	int rc = check_format(o);

	if (rc != 0)
		return rc;
	rc = file_make_directories(o->data);
	if (rc < 0)
		return fail_format(o->data, rc);
	for (uint32_t i = 0; i < WORKERS_MAX; i++) {
		streams_path(o->data, i, path);
		if (access(path, F_OK) == 0)
			return cairnutil_fail(
				CAIRNUTIL_CONFLICT, ERROR_ALREADY_FORMATTED,
				"use the existing log or move it away; format never overwrites",
				"%s: already exists", path);
	}
	/*
	 * After an unsafe recovery, a joining node's ballots could outrank newer ones. An initial
	 * member keeps its revision, so that restoring a backup undoes no revocation.
	 */
	snprintf(path, sizeof(path), "%s/" KEY_FILE_STATE, o->data);
	if (o->join)
		unlink(path);
	rc = create_logs(o);
	if (rc != 0)
		return rc;
	if (o->versions_above != 0)
		snprintf(above, sizeof(above), ", versions above %" PRIu64, o->versions_above);
	printf("formatted %s: cluster %016" PRIx64 ", %s, node %" PRIu64 "%s%s%s, %" PRIu64
	       " shards, %" PRIu64 " streams",
	       o->data, o->cluster, o->engine, o->node, o->witness ? ", a witness" : "",
	       o->join ? ", to join" : "", above, o->shards, o->streams);
	if (o->device_count == 0)
		printf(" of %" PRIu64 " MiB\n", o->wal_bytes >> 20);
	for (uint32_t i = 0; i < o->device_count; i++)
		printf("%s%s%s", i == 0 ? " on " : ", ", o->device[i],
		       i + 1 == o->device_count ? "\n" : "");
	return CAIRNUTIL_DONE;
}

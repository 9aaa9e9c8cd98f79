/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnutil/salvage_files.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mgmt/cairnutil/rollback.h"
#include "mgmt/common/error_id.h"
#include "mgmt/common/footprint.h"
#include "mgmt/common/quarantine.h"
#include "storage/blockdev_file.h"

/* ---- sources --------------------------------------------------------------------------------- */

static bool is_own(const struct config *c, const char *path, struct superblock *ret_sb)
{
	return streams_superblock(path, ret_sb) && ret_sb->cluster == c->cluster_id &&
	       ret_sb->node == c->node_id;
}

static bool find_quarantined(const struct config *c, struct superblock *ret_sb)
{
	char path[STREAMS_PATH_BYTES] = "";

	while (quarantine_next(c->node_data, path))
		if (is_own(c, path, ret_sb))
			return true;
	return false;
}

bool salvage_files_has_quarantined(const struct config *config)
{
	struct superblock sb;

	return find_quarantined(config, &sb);
}

static int find_own(struct salvage_files *f)
{
	char path[STREAMS_PATH_BYTES];

	for (uint32_t i = 0; i < WORKERS_MAX; i++) {
		streams_path(f->config->node_data, i, path);
		if (is_own(f->config, path, &f->own))
			return 0;
	}
	if (find_quarantined(f->config, &f->own))
		return 0;
	return cairnutil_fail(
		CAIRNUTIL_FAILED, ERROR_RECOVERY_FAILED,
		"check [cluster] id and [node] id, or run the command on another node",
		"%s: no log has an intact superblock of node %u of cluster %016" PRIx64,
		f->config->node_data, (unsigned)f->config->node_id, f->config->cluster_id);
}

static const char *describe(int rc)
{
	if (rc == -ESTALE)
		return "the log belongs to another cluster";
	if (rc == -ENODATA)
		return "the log belongs to a witness, which stores no data";
	if (rc == -EBUSY)
		return "the log is in use by a running node";
	return rc == -EBADMSG ? "no usable superblock was found" : strerror(-rc);
}

static int fail_source(const char *path, int rc)
{
	if (rc == -EBUSY)
		return cairnutil_fail(CAIRNUTIL_CONFLICT, ERROR_LOG_IS_OPEN, "stop that node first",
				      "%s: %s", path, describe(rc));
	return cairnutil_fail(
		rc == -ENOENT ? CAIRNUTIL_NOT_FOUND : CAIRNUTIL_FAILED,
		rc == -ENOENT ? ERROR_NO_LOG : ERROR_RECOVERY_FAILED,
		"use only readable logs or data directories of this cluster's data nodes", "%s: %s",
		path, describe(rc));
}

static int add_log(struct salvage *s, const char *path, bool quarantined)
{
	struct blockdev *dev = NULL;
	int rc = cairnutil_open_log(path, true, &dev);

	/* Only the lock matters here: the scanner also reads logs that cannot be opened this way.
	 */
	blockdev_file_close(dev);
	return rc == -EBUSY ? rc : salvage_add(s, path, quarantined);
}

/* Adds a log that was found in a directory. One that holds nothing usable is skipped. */
static int add_found(struct salvage *s, const char *path, bool quarantined, uint32_t *count)
{
	int rc = add_log(s, path, quarantined);

	*count += rc == 0;
	if (rc == 0 || rc == -ENOENT)
		return 0;
	if (rc != -EBADMSG && (rc != -ESTALE || !quarantined))
		return fail_source(path, rc);
	fprintf(stderr, "warning CAIRN-0812: skipping %s: %s\n", path, describe(rc));
	return 0;
}

static int add_directory(struct salvage *s, const char *directory)
{
	char path[STREAMS_PATH_BYTES] = "";
	uint32_t count = 0;
	int rc = 0;

	if (strlen(directory) >= CONFIG_PATH_BYTES)
		return fail_source(directory, -ENAMETOOLONG);
	while (rc == 0 && quarantine_next(directory, path))
		rc = add_found(s, path, true, &count);
	for (uint32_t i = 0; rc == 0 && i < WORKERS_MAX; i++) {
		streams_path(directory, i, path);
		rc = add_found(s, path, false, &count);
	}
	return rc == 0 && count == 0 ? fail_source(directory, -EBADMSG) : rc;
}

static int add_path(struct salvage *s, const char *path)
{
	struct stat st;
	int rc;

	if (stat(path, &st) == 0 && S_ISDIR(st.st_mode))
		return add_directory(s, path);
	rc = add_log(s, path, strstr(path, ".wal.damaged") != NULL);
	return rc < 0 ? fail_source(path, rc) : 0;
}

static void print_summary(const struct salvage_summary *sum, uint16_t shards)
{
	printf("corrupt ranges: %" PRIu64 " repaired from an intact copy, %" PRIu64
	       " skipped\n"
	       "keys salvaged: %" PRIu64
	       "\n"
	       "keys in doubt: %" PRIu64
	       " (salvaged, but a lost write may have changed them)\n"
	       "keys omitted: %" PRIu64
	       " (value lost, or presumed deleted)\n"
	       "shards that may lack other keys: %u of %u\n",
	       sum->repaired, sum->gaps, sum->keys, sum->in_doubt, sum->omitted,
	       sum->incomplete_shards, shards);
	if (sum->executed != 0)
		printf("keys reported only because no log has the result of their last command: "
		       "%" PRIu64 "\n",
		       sum->executed);
	if (sum->rolled_back + sum->partial != 0)
		printf("keys of incomplete transactions: %" PRIu64 " rolled back, %" PRIu64
		       " damaged\n",
		       sum->rolled_back, sum->partial);
	fflush(stdout);
}

int salvage_files_read(struct salvage_files *f, const struct cairnutil_options *o)
{
	const struct salvage_summary *sum;
	const struct worker_config tables = { .sessions_max = FOOTPRINT_SESSIONS,
					      .session_window = SESSION_WINDOW };
	struct membership_state initial;
	int rc = find_own(f);

	if (rc != 0)
		return rc;
	f->salvage = salvage_create(&f->own, &tables);
	rc = add_directory(f->salvage, f->config->node_data);
	for (uint32_t i = 0; rc == 0 && i < o->merge_count; i++)
		rc = add_path(f->salvage, o->merge[i]);
	if (rc != 0)
		return rc;
	config_founding(f->config, (enum membership_engine)f->own.engine, &initial);
	initial.versions_above = f->own.versions_above;
	sum = salvage_merge(f->salvage, &initial);
	if (sum->foreign)
		return cairnutil_fail(CAIRNUTIL_CONFLICT, ERROR_RECOVERY_NO_DATA,
				      "use either the old logs or the reformatted ones, not both",
				      "%s: the log has the same cluster ID as the others, but its"
				      " cluster was bootstrapped separately",
				      sum->foreign);
	print_summary(sum, f->own.shard_count);
	if (sum->outdated_shards == 0 || o->outdated)
		return 0;
	return cairnutil_fail(CAIRNUTIL_CONFLICT, ERROR_RECOVERY_NO_DATA,
			      "add a member's logs with --merge; if none is left, pass --outdated",
			      "for %u of %u shards, no log belongs to a member of the newest view,"
			      " so the data may be stale or incomplete",
			      sum->outdated_shards, f->own.shard_count);
}

/* ---- new logs -------------------------------------------------------------------------------- */

/* The log is larger than configured if compaction would otherwise lack free space. */
static int write_log(const struct salvage_files *f, uint16_t stream, struct blockdev **ret_dev)
{
	const uint64_t needed = round_up(salvage_bytes(f->salvage, stream) * 3 / 2, WAL_BYTES_MIN);
	char path[STREAMS_PATH_BYTES];
	uint64_t disk_id;
	int rc;

	if (getrandom(&disk_id, sizeof(disk_id), 0) != sizeof(disk_id))
		return -EIO;
	streams_next_path(f->config->node_data, stream, path);
	rc = blockdev_file_create(path, max_u64(f->config->storage_wal_bytes, needed));
	if (rc == 0)
		rc = rollback_set_owner(path, f->config->node_data);
	if (rc == 0)
		rc = blockdev_file_open(path, NULL, ret_dev);
	return rc == 0 ? salvage_write(f->salvage, stream, *ret_dev, disk_id) : rc;
}

static int write_logs(const struct salvage_files *f, struct survivor *survivor)
{
	const uint64_t bytes = survivor_log_bytes();
	uint8_t *memory = aligned_alloc(BLOCK_BYTES, f->own.stream_count * bytes);
	int rc = memory ? 0 : -ENOMEM;

	*survivor = (struct survivor) { 0 };
	for (uint16_t i = 0; rc == 0 && i < f->own.stream_count; i++) {
		rc = write_log(f, i, &survivor->stream[i].dev);
		if (rc == 0)
			rc = survivor_read(survivor, i, survivor->stream[i].dev,
					   memory + i * bytes);
	}
	if (rc == 0)
		rc = survivor_recover(survivor);
	for (uint16_t i = 0; i < f->own.stream_count; i++) {
		blockdev_file_close(survivor->stream[i].dev);
		survivor->stream[i].dev = NULL;
	}
	free(memory);
	return rc;
}

static int write_report(const struct salvage_files *f, const char *directory)
{
	char path[ROLLBACK_PATH_BYTES + sizeof(SALVAGE_FILES_REPORT)];
	FILE *out;
	int rc;

	snprintf(path, sizeof(path), "%s/" SALVAGE_FILES_REPORT, directory);
	out = fopen(path, "wxe");
	if (!out)
		return -errno;
	salvage_report(f->salvage, out);
	rc = fflush(out) != 0 || fsync(fileno(out)) < 0 ? -errno : ferror(out) ? -EIO : 0;
	fclose(out);
	return rc == 0 ? streams_sync(directory) : rc;
}

static void note_devices(const struct salvage_files *f)
{
	char path[STREAMS_PATH_BYTES];
	struct stat st;

	for (uint16_t i = 0; i < f->own.stream_count; i++) {
		streams_path(f->config->node_data, i, path);
		if (lstat(path, &st) == 0 && S_ISLNK(st.st_mode))
			printf("%s becomes a regular file; the log it links to is not modified\n",
			       path);
	}
}

int salvage_files_install(const struct salvage_files *f, struct survivor *survivor)
{
	const char *data = f->config->node_data;
	char kept[ROLLBACK_PATH_BYTES];
	int rc = write_logs(f, survivor);

	rollback_path(data, survivor->cluster, kept);
	if (rc == 0)
		rc = rollback_link_logs(data, kept);
	if (rc == 0)
		rc = write_report(f, kept);
	if (rc == 0) {
		note_devices(f);
		rc = streams_exchange(data, f->own.stream_count);
	}
	if (rc == 0)
		return 0;
	(void)streams_settle(data);
	return cairnutil_fail(CAIRNUTIL_FAILED, ERROR_RECOVERY_FAILED,
			      rc == -ENOSPC ? "free space for a second set of logs, or lower"
					      " [storage] wal_bytes, then repeat the command"
					    : "check the disks, then repeat the command",
			      "%s: cannot write the salvaged logs: %s; the original logs are kept",
			      data, strerror(-rc));
}

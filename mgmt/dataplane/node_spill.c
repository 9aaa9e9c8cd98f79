/* SPDX-License-Identifier: Apache-2.0 */
/* Creates, resizes and removes the workers' spill files at startup. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "mgmt/common/ctl_proto.h"
#include "mgmt/common/footprint.h"
#include "mgmt/common/log.h"
#include "mgmt/dataplane/node_priv.h"
#include "storage/blockdev_file.h"

#define PATH_BYTES (CONFIG_PATH_BYTES + 32)

static const char *path_of(const struct node *node, uint32_t worker, char out[PATH_BYTES])
{
	snprintf(out, PATH_BYTES, "%s/stream-%u.spill", node->config->node_data, worker);
	return out;
}

/* Returns true if new spill files leave space for the second set of logs that a repair needs. */
static bool has_space(const struct config *c)
{
	uint64_t bytes = c->storage_wal_bytes;
	char path[PATH_BYTES];
	struct statvfs disk;
	struct stat st;

	config_stream_path(c, 0, path);
	if (stat(path, &st) == 0) /* a log never shrinks */
		bytes = max_u64(bytes, (uint64_t)st.st_size);
	bytes = (bytes + footprint_spill_bytes(c, bytes)) * c->cpu_workers;
	return statvfs(c->node_data, &disk) < 0 || bytes <= (uint64_t)disk.f_bavail * disk.f_frsize;
}

/* A node that has spilled continues to, because its snapshots may not fit in its memory. */
static bool should_spill(const struct node *node)
{
	const struct config *c = node->config;
	char path[PATH_BYTES];

	if (!c->storage_spill || c->node_witness)
		return false;
	if (!config_is_default(c, &c->storage_spill) || access(path_of(node, 0, path), F_OK) == 0 ||
	    has_space(c))
		return true;
	log_event(LOG_LEVEL_INFO, "spill_omitted", "reason=\"too little free disk space\"");
	return false;
}

void node_spill_prepare(struct node *node)
{
	char path[PATH_BYTES];

	node->spills = should_spill(node);
	bool keeps = node->spills && !node_workers_change(node);

	for (uint32_t i = keeps ? node->worker_count : 0; i < WORKERS_MAX; i++)
		(void)unlink(path_of(node, i, path));
}

/* The data directory may be far smaller than a block device, so the setting decides there. */
static uint64_t log_bytes(const struct node_worker *w)
{
	const struct config *c = w->node->config;
	char path[PATH_BYTES];

	if (node_workers_change(w->node))
		return max_u64(c->storage_wal_bytes, node_workers_least_bytes(w));
	config_stream_path(c, w->index, path);
	return node_log_is_device(path) ? c->storage_wal_bytes : w->sb.device_bytes;
}

/* Like a log, a file that cannot grow keeps its size. Returns 0 or a negative errno. */
static int allocate(const char *path, uint64_t bytes)
{
	int fd = open(path, O_CREAT | O_RDWR | O_CLOEXEC, 0640), error;
	struct stat st = { 0 };

	if (fd < 0)
		return -errno;
	if (fstat(fd, &st) == 0 && st.st_size == 0)
		medium_prepare(fd);
	error = posix_fallocate(fd, 0, (off_t)bytes);
	if (error != 0)
		bytes = min_u64(bytes, (uint64_t)st.st_size / SPILL_SLOT_BYTES * SPILL_SLOT_BYTES);
	(void)!ftruncate(fd, (off_t)bytes);
	close(fd);
	if (error != 0 && bytes != 0)
		log_event(LOG_LEVEL_WARNING, "spill_cannot_grow",
			  "file=\"%s\" error=\"%s\" stays_mib=%llu", path, strerror(error),
			  (unsigned long long)(bytes >> 20));
	return bytes != 0 ? 0 : -error;
}

static void stop(const void *context, int error)
{
	const struct node_worker *w = context;
	char path[PATH_BYTES];
	struct problem p;

	problem_set(&p, PROBLEM_SPILL_FAILED, "%s: %s", path_of(w->node, w->index, path),
		    error == -EBADMSG	  ? "a snapshot chunk fails its checksum"
		    : error == -ETIMEDOUT ? "the disk does not respond"
					  : strerror(-error));
	log_problem(LOG_LEVEL_ERROR, "spill_failed", &p);
	node_leave_error(w->node->config, &p);
	log_queue_flush();
	_exit(CTL_EXIT_FAILED); /* an orderly stop would wait for the disk */
}

int node_spill_open(struct node_worker *w, struct worker_config *config)
{
	struct spill_config spill = footprint_spill(w->node->config, log_bytes(w));
	uint64_t bytes = (uint64_t)spill.slots * SPILL_SLOT_BYTES;
	char path[PATH_BYTES];
	int rc;

	if (!w->node->spills || bytes == 0 || (w->sb.flags & SUPERBLOCK_WITNESS))
		return 0;
	rc = allocate(path_of(w->node, w->index, path), bytes);
	if (rc == 0)
		rc = node_open_file(w->node, path,
				    (struct blockdev_file_options) { .is_scratch = true },
				    &w->spill_disk);
	if (rc < 0) {
		problem_set(&w->problem, rc == -ENOSPC ? PROBLEM_DISK_FULL : PROBLEM_DATA_UNUSABLE,
			    "%s: cannot create a spill file of %llu MiB: %s", path,
			    (unsigned long long)(bytes >> 20), strerror(-rc));
		return problem_cure(&w->problem, "%s, or set [storage] spill = false",
				    rc == -ENOSPC ? "free disk space" : "delete the file");
	}
	spill.disk = w->spill_disk;
	spill.slots = (uint32_t)min_u64(spill.slots, blockdev_bytes(spill.disk) / SPILL_SLOT_BYTES);
	config->spill = spill;
	config->on_spill_failure = stop;
	return 0;
}

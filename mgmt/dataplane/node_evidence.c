/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The files that concern evidence of lost writes (replication/membership/evidence.h).
 *
 * - Each worker publishes the durable length of its log in the runtime directory, before it
 *   acknowledges a write. After a crash of the process, a shorter log is known to be stale. After
 *   a clean stop it is only suspect, because an operator may have restored all nodes' disks.
 * - When an operator requests a rejoin, the next start moves the logs to a subdirectory and
 *   replaces them with empty ones. The request is removed last, so an interrupted start repeats
 *   the work. The node never deletes that subdirectory.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mgmt/common/ctl_proto.h"
#include "mgmt/common/log.h"
#include "mgmt/common/quarantine.h"
#include "mgmt/dataplane/node_priv.h"
#include "mgmt/os/file.h"

#define KEPT_PARTIAL "lost-writes.tmp"

struct node_extent {
	_Alignas(THREAD_LINE_BYTES) _Atomic uint64_t extent;
	uint64_t cluster, disk_id;
	char boot[NODE_BOOT_BYTES];
	bool has_stopped; /* cleanly */
};

#define EXTENTS_BYTES (WORKERS_MAX * sizeof(struct node_extent))

static void data_path(const struct node *node, const char *name, char out[STREAMS_PATH_BYTES])
{
	snprintf(out, STREAMS_PATH_BYTES, "%s/%s", node->config->node_data, name);
}

static bool is_rejoin_requested(const struct node *node)
{
	char path[STREAMS_PATH_BYTES];

	data_path(node, CTL_FILE_REJOIN, path);
	return access(path, F_OK) == 0;
}

/* ---- published lengths ----------------------------------------------------------------------- */

static struct node_extent *map_extents(const struct node *node)
{
	char path[CONFIG_PATH_BYTES + 32];

	config_runtime_path(node->config, CTL_FILE_EXTENTS, path);
	return file_map_shared(path, O_NOFOLLOW, 0640, EXTENTS_BYTES, 0);
}

_Atomic uint64_t *node_evidence_extent(const struct node_worker *w)
{
	return w->node->extents ? &w->node->extents[w->index].extent : NULL;
}

uint64_t node_evidence_missing_batches(const struct node_worker *w)
{
	const struct node_extent *e = w->node->extents ? &w->node->extents[w->index] : NULL;
	uint64_t extent = wal_extent(worker_wal(w->worker));
	char boot[NODE_BOOT_BYTES];

	node_boot_name(boot);
	if (!e || node_workers_change(w->node) || e->cluster != w->sb.cluster ||
	    e->disk_id != w->sb.disk_id || strncmp(e->boot, boot, sizeof(boot)) != 0)
		return 0;
	return e->extent - min_u64(e->extent, extent);
}

bool node_evidence_take_clean_stop(const struct node_worker *w)
{
	struct node_extent *e = &w->node->extents[w->index];

	if (e->has_stopped)
		e->extent = 0;
	return e->has_stopped;
}

static void publish_extents(struct node *node)
{
	for (uint16_t i = 0; node->extents && i < node->worker_count; i++) {
		const struct node_worker *w = &node->worker[i];
		struct node_extent *e = &node->extents[i];

		e->extent = wal_extent(worker_wal(w->worker));
		e->cluster = w->sb.cluster;
		e->disk_id = w->sb.disk_id;
		e->has_stopped = false;
		node_boot_name(e->boot);
	}
}

void node_evidence_end(struct node *node)
{
	if (!node->extents)
		return;
	if (node->step == NODE_STEP_RUN && node->should_stop())
		for (uint16_t i = 0; i < node->worker_count; i++)
			node->extents[i].has_stopped = true;
	munmap(node->extents, EXTENTS_BYTES);
	node->extents = NULL;
}

/* ---- rejoining ------------------------------------------------------------------------------- */

/* A block device keeps its old batches, which its new disk ID invalidates. */
static bool is_replaced(const struct node_worker *w)
{
	_Alignas(BLOCK_BYTES) uint8_t scratch[BLOCK_BYTES];
	char path[STREAMS_PATH_BYTES], kept[STREAMS_PATH_BYTES];
	struct superblock old;

	data_path(w->node, KEPT_PARTIAL, path);
	streams_path(path, w->index, kept);
	return w->sb.forgot && (superblock_log_is_used(w->disk, scratch) == 0 ||
				(streams_superblock(kept, &old) && old.disk_id != w->sb.disk_id));
}

int node_evidence_set_aside(struct node_worker *w)
{
	char path[CONFIG_PATH_BYTES + 32], directory[STREAMS_PATH_BYTES], kept[STREAMS_PATH_BYTES];
	int rc;

	if (!w->node->must_rejoin || is_replaced(w))
		return 0;
	config_stream_path(w->node->config, w->index, path);
	data_path(w->node, KEPT_PARTIAL, directory);
	streams_path(directory, w->index, kept);
	rc = mkdir(directory, 0750) < 0 && errno != EEXIST ? -errno : 0;
	if (rc == 0)
		rc = quarantine_add_as(path, kept);
	if (rc == 0)
		rc = streams_sync(directory);
	if (rc == 0)
		rc = streams_sync(w->node->config->node_data);
	if (rc == 0)
		rc = node_damage_empty_log(w, path, NULL);
	return rc == 0 ? -ERESTART
		       : node_log_problem(w, rc, "cannot keep the log and create an empty one");
}

static int finish_rejoin(struct node *node, struct problem *p)
{
	char partial[STREAMS_PATH_BYTES], kept[STREAMS_PATH_BYTES], path[STREAMS_PATH_BYTES];
	char name[32];
	int rc;

	snprintf(name, sizeof(name), "lost-writes-%u", node->incarnation);
	data_path(node, KEPT_PARTIAL, partial);
	data_path(node, name, kept);
	data_path(node, CTL_FILE_REJOIN, path);
	rc = rename(partial, kept) < 0 && errno != ENOENT ? -errno : 0;
	if (rc == 0)
		rc = streams_sync(node->config->node_data);
	if (rc == 0)
		rc = unlink(path) < 0 ? -errno : streams_sync(node->config->node_data);
	if (rc < 0)
		return problem_set(p, PROBLEM_DATA_UNUSABLE, "cannot move the old logs to %s: %s",
				   kept, strerror(-rc));
	node->must_rejoin = false;
	log_event(LOG_LEVEL_WARNING, "logs_set_aside",
		  "kept=\"%s\" action=\"catching up from the other nodes\" cure=\"delete the "
		  "directory after you have recovered the lost writes\"",
		  kept);
	return 0;
}

/* ---- start and alarm ------------------------------------------------------------------------- */

int node_evidence_begin(struct node *node, struct problem *p)
{
	char path[CONFIG_PATH_BYTES + 32];

	config_runtime_path(node->config, CTL_FILE_EVIDENCE, path);
	unlink(path);
	node->extents = map_extents(node);
	node->has_evidence = (node->worker[0].sb.features & FEATURE_EVIDENCE) != 0;
	node->must_rejoin = is_rejoin_requested(node);
	if (!node_workers_change(node) || !(node->has_evidence || node->must_rejoin))
		return 0;
	problem_set(
		p, PROBLEM_WRITES_LOST,
		"[cpu] workers = %u would rewrite logs that hold writes which the cluster has lost",
		node->worker_count);
	return problem_cure(p, "set [cpu] workers to %u until the node has rejoined",
			    node->log_count);
}

int node_evidence_recovered(struct node *node, struct problem *p)
{
	publish_extents(node);
	return node->must_rejoin ? finish_rejoin(node, p) : 0;
}

static void raise_alarm(const struct node *node, const char *marker)
{
	struct problem p;
	int fd = open(marker, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0644);

	if (fd >= 0)
		close(fd);
	problem_set(&p, PROBLEM_WRITES_LOST,
		    "a disk lost acknowledged writes, and the cluster resumed without them. The "
		    "logs in %s still hold them, so this node neither serves nor votes",
		    node->config->node_data);
	log_problem(LOG_LEVEL_ERROR, "writes_lost", &p);
}

void node_evidence_watch(struct node *node)
{
	char marker[CONFIG_PATH_BYTES + 32];
	struct control_status status;
	bool was_alarmed = node->is_alarmed;

	if (!control_status(node->control, &status))
		return;
	node->is_alarmed = (status.evidence >> status.node & 1) != 0;
	if (!was_alarmed && !node->is_alarmed)
		return;
	config_runtime_path(node->config, CTL_FILE_EVIDENCE, marker);
	if (!was_alarmed)
		raise_alarm(node, marker);
	else if (!node->is_alarmed)
		unlink(marker);
	node->must_rejoin = is_rejoin_requested(node);
}

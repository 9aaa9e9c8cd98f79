/* SPDX-License-Identifier: Apache-2.0 */
/*
 * node_workers.c: rewrites the logs when the worker count has changed.
 *
 * The count determines which worker owns a shard. Each worker therefore reads all old logs and
 * writes its own shards to a new one. The new logs replace the old ones atomically when all are
 * complete (common/streams.h).
 */
#include <errno.h>
#include <stdio.h>
#include <sys/random.h>

#include "mgmt/common/log.h"
#include "mgmt/common/streams.h"
#include "mgmt/common/worker_share.h"
#include "mgmt/dataplane/node_priv.h"
#include "storage/blockdev_file.h"

#define LOG_BYTES_MIN (8ull << 20) /* the minimum of [storage] wal_bytes */

static int streams_problem(const struct node *node, struct problem *p, int rc)
{
	return problem_set(p, PROBLEM_DATA_UNUSABLE, "%s: cannot rename the new log files: %s",
			   node->config->node_data, strerror(-rc));
}

/* Reads and validates the superblock of an old log. */
static int check_old_log(struct node *node, uint16_t log, struct problem *p)
{
	struct node_worker *w = &node->worker[log];
	char path[CONFIG_PATH_BYTES + 32];
	int rc;

	w->node = node;
	w->log = log;
	config_stream_path(node->config, log, path);
	rc = node_disk_look(w);
	if (rc == 0)
		rc = streams_can_change(path, &w->sb, node->worker_count, &w->problem);
	blockdev_file_close(w->disk);
	w->disk = NULL;
	if (rc < 0)
		*p = w->problem;
	return rc;
}

int node_workers_detect(struct node *node, struct problem *p)
{
	char path[CONFIG_PATH_BYTES + 32];
	struct superblock sb;
	int rc = streams_settle(node->config->node_data);

	if (rc < 0)
		return streams_problem(node, p, rc);
	node->log_count = node->worker_count;
	config_stream_path(node->config, 0, path);
	/* Worker 0 reports an unreadable superblock later. */
	if (!streams_superblock(path, &sb) || sb.stream_count == node->worker_count)
		return 0;
	node->log_count = sb.stream_count;
	for (uint16_t i = 0; rc == 0 && i < node->log_count; i++)
		rc = check_old_log(node, i, p);
	return rc;
}

void node_workers_plan(struct node *node)
{
	struct superblock first = node->worker[0].sb;

	if (!node_workers_change(node))
		return;
	log_event(LOG_LEVEL_INFO, "workers_change",
		  "from=%u to=%u action=\"rewriting the logs for the new worker count\"",
		  node->log_count, node->worker_count);
	for (uint16_t i = 0; i < node->log_count; i++) {
		node->old[i] = node->worker[i].sb;
		first.flags |= node->old[i].flags;
	}
	first.incarnation = node->incarnation;
	for (uint16_t i = 0; i < node->worker_count; i++)
		node->worker[i].sb = first;
}

int node_workers_read(struct node_worker *w, uint16_t log)
{
	char path[CONFIG_PATH_BYTES + 32];
	int rc;

	w->log = log;
	config_stream_path(w->node->config, log, path);
	if (w->disk)
		blockdev_file_close(w->disk);
	w->disk = NULL;
	rc = node_disk_reopen(w, path, true);
	if (rc == 0 && w->worker)
		worker_next_log(w->worker, &w->node->old[log], w->disk);
	return rc;
}

uint64_t node_workers_least_bytes(const struct node_worker *w)
{
	const struct node *node = w->node;
	uint64_t old_bytes[WORKERS_MAX];

	for (uint16_t i = 0; i < node->log_count; i++)
		old_bytes[i] = node->old[i].device_bytes;
	return max_u64(worker_share_log(old_bytes, node->log_count, node->old[0].shard_count,
					node->worker_count, w->index),
		       LOG_BYTES_MIN);
}

static int write_problem(struct node_worker *w, int rc, const struct superblock *sb)
{
	char doing[64];

	if (w->disk && rc == -ENOSPC) { /* the file was created, but is too small */
		problem_set(&w->problem, PROBLEM_DISK_FULL,
			    "the data of worker %u of %u does not fit its log of %llu MiB",
			    w->index, w->node->worker_count,
			    (unsigned long long)(sb->device_bytes >> 20));
		return problem_cure(&w->problem,
				    "raise [storage] wal_bytes, or set [cpu] workers"
				    " = %u as before",
				    w->node->log_count);
	}
	snprintf(doing, sizeof(doing), "cannot rewrite the log for %u workers",
		 w->node->worker_count);
	return node_log_problem(w, rc, doing);
}

int node_workers_write(struct node_worker *w)
{
	const struct node *node = w->node;
	struct superblock sb = node->old[0];
	char next[STREAMS_PATH_BYTES];
	int rc = 0;

	blockdev_file_close(w->disk);
	w->disk = NULL;
	w->log = w->index;
	sb.stream = w->index;
	sb.stream_count = node->worker_count;
	sb.flags = w->sb.flags;
	sb.forgot = w->sb.forgot;
	sb.device_bytes = node_workers_least_bytes(w);
	/* Peers identify the node by the disk ID of stream 0, which must not change. */
	if (w->index != 0 && getrandom(&sb.disk_id, sizeof(sb.disk_id), 0) != sizeof(sb.disk_id))
		rc = -EIO;
	streams_next_path(node->config->node_data, w->index, next);
	if (rc == 0)
		rc = node_log_make(next, node->config->storage_wal_bytes, &sb, &w->disk);
	if (rc == 0)
		rc = worker_move_log(w->worker, &sb, w->disk);
	if (rc < 0)
		return write_problem(w, rc, &sb);
	w->sb = sb;
	return 0;
}

int node_workers_commit(struct node *node, struct problem *p)
{
	int rc;

	if (!node_workers_change(node))
		return 0;
	rc = streams_exchange(node->config->node_data, node->worker_count);
	if (rc < 0)
		return streams_problem(node, p, rc);
	node->log_count = node->worker_count;
	return 0;
}

void node_workers_end(struct node *node)
{
	if (node_workers_change(node))
		(void)streams_settle(node->config->node_data);
}

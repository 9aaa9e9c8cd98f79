/* SPDX-License-Identifier: Apache-2.0 */
/*
 * node_regions.c: creates the shared-memory files in the runtime directory through which cairnd
 * monitors and controls the node.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mgmt/common/activity_file.h"
#include "mgmt/common/ctl_proto.h"
#include "mgmt/common/liveness.h"
#include "mgmt/common/pulse_file.h"
#include "mgmt/common/version.h"
#include "mgmt/dataplane/node_priv.h"

/* Allocates only the first `backed` bytes. Returns the file descriptor or a negative errno. */
static int map_new(const char *path, size_t bytes, size_t backed, void **ret_region)
{
	char temporary[CONFIG_PATH_BYTES + 40];
	void *map = MAP_FAILED;

	snprintf(temporary, sizeof(temporary), "%s.new", path);
	int fd = open(temporary, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0640);
	if (fd < 0)
		return -errno;
	int rc = ftruncate(fd, (off_t)bytes) < 0 ? -errno : -posix_fallocate(fd, 0, (off_t)backed);
	if (rc == 0) {
		map = mmap(NULL, bytes, PROT_READ | PROT_WRITE,
			   MAP_SHARED | (backed == bytes ? MAP_POPULATE : 0), fd, 0);
		rc = map == MAP_FAILED ? -errno : 0;
	}
	if (rc == 0) {
		*ret_region = map;
		return fd;
	}
	close(fd);
	unlink(temporary);
	return rc;
}

int node_region_map(const char *path, size_t bytes, void **ret_region)
{
	int fd = map_new(path, bytes, bytes, ret_region);

	return fd < 0 ? fd : close(fd);
}

int node_region_publish(const char *path)
{
	char temporary[CONFIG_PATH_BYTES + 40];

	snprintf(temporary, sizeof(temporary), "%s.new", path);
	if (rename(temporary, path) == 0)
		return 0;
	int rc = -errno;
	unlink(temporary);
	return rc;
}

static int region_problem(struct problem *p, const char *path, int rc)
{
	return problem_set(p, rc == -ENOSPC ? PROBLEM_DISK_FULL : PROBLEM_RUNTIME_UNUSABLE,
			   "%s: cannot create the file: %s", path, strerror(-rc));
}

static int stats_create(struct node *node, struct problem *p)
{
	const struct config *c = node->config;
	char path[CONFIG_PATH_BYTES + 32];
	void *map = NULL;

	config_runtime_path(c, CTL_FILE_STATS, path);
	int rc = node_region_map(path, sizeof(*node->region), &map);
	if (rc < 0)
		return region_problem(p, path, rc);
	struct stats_region *r = node->region = map;
	r->format = STATS_FORMAT;
	r->bytes = STATS_BASE_BYTES;
	r->cluster = c->cluster_id;
	r->started_ns = idle_shown_ns();
	r->pid = (int32_t)getpid();
	r->state = DATAPLANE_STARTING;
	r->worker_count = node->worker_count;
	r->node = (uint8_t)c->node_id;
	r->node_count = (uint8_t)c->node_count;
	__atomic_store_n(&r->magic, STATS_MAGIC, __ATOMIC_RELEASE);
	rc = node_region_publish(path);
	return rc < 0 ? region_problem(p, path, rc) : 0;
}

static int control_create(struct node *node, struct problem *p)
{
	char path[CONFIG_PATH_BYTES + 32];
	void *map = NULL;

	config_runtime_path(node->config, CTL_FILE_CONTROL, path);
	int rc = node_region_map(path, sizeof(*node->control), &map);
	if (rc < 0)
		return region_problem(p, path, rc);
	node->control = map;
	control_init(node->control, node->config->cluster_id, node->region->started_ns);
	rc = liveness_init(&node->control->liveness, node->worker_count);
	if (rc == 0)
		rc = node_region_publish(path);
	return rc < 0 ? region_problem(p, path, rc) : 0;
}

static int latency_create(struct node *node, struct problem *p)
{
	char path[CONFIG_PATH_BYTES + 32];
	void *map = NULL;

	config_runtime_path(node->config, CTL_FILE_LATENCY, path);
	int rc = node_region_map(path, sizeof(*node->latency), &map);
	if (rc < 0)
		return region_problem(p, path, rc);
	node->latency = map;
	node->latency->magic = LATENCY_MAGIC;
	node->latency->pid = (int32_t)getpid();
	node->latency->worker_count = node->worker_count;
	rc = node_region_publish(path);
	return rc < 0 ? region_problem(p, path, rc) : 0;
}

static int gossip_create(struct node *node, struct problem *p)
{
	char path[CONFIG_PATH_BYTES + 32];
	void *map = NULL;

	config_runtime_path(node->config, CTL_FILE_GOSSIP, path);
	int rc = node_region_map(path, sizeof(*node->gossip), &map);
	if (rc < 0)
		return region_problem(p, path, rc);
	node->gossip = map;
	node->gossip->magic = GOSSIP_MAGIC;
	node->gossip->pid = (int32_t)getpid();
	snprintf(node->gossip->version, sizeof(node->gossip->version), "%s", version_text);
	rc = node_region_publish(path);
	return rc < 0 ? region_problem(p, path, rc) : 0;
}

/* The file names keys, so only the owner may read it. */
static int verify_create(struct node *node, struct problem *p)
{
	size_t bytes = verify_region_bytes(node->worker_count);
	char path[CONFIG_PATH_BYTES + 32];
	void *map = NULL;

	config_runtime_path(node->config, CTL_FILE_VERIFY, path);
	int fd = map_new(path, bytes, bytes, &map);
	if (fd < 0)
		return region_problem(p, path, fd);
	node->verify = map;
	node->verify->magic = VERIFY_MAGIC;
	node->verify->pid = (int32_t)getpid();
	node->verify->worker_count = node->worker_count;
	int rc = fchmod(fd, 0600) < 0 ? -errno : node_region_publish(path);
	close(fd);
	return rc < 0 ? region_problem(p, path, rc) : 0;
}

/*
 * The rings are allocated on first use. They hold user data, so only the owner may read the file.
 */
static int tap_create(struct node *node, struct problem *p)
{
	char path[CONFIG_PATH_BYTES + 32];
	void *map = NULL;

	config_runtime_path(node->config, CTL_FILE_TAP, path);
	int fd = map_new(path, tap_region_bytes(node->worker_count), tap_region_bytes(0), &map);
	if (fd < 0)
		return region_problem(p, path, fd);
	node->tap = map;
	node->tap->magic = TAP_MAGIC;
	node->tap->pid = (int32_t)getpid();
	node->tap->worker_count = node->worker_count;
	int rc = fchmod(fd, 0600) < 0 ? -errno : 0;
	for (uint16_t i = 0; i < node->worker_count && rc == 0; i++)
		rc = -posix_fallocate(fd, (off_t)tap_region_bytes(i),
				      offsetof(struct tap_ring, data));
	close(fd);
	if (rc == 0)
		rc = node_region_publish(path);
	return rc < 0 ? region_problem(p, path, rc) : 0;
}

/* The mapping lasts until the process exits. */
static int activity_create(struct node *node, struct problem *p)
{
	char path[CONFIG_PATH_BYTES + 32];

	config_runtime_path(node->config, ACTIVITY_FILE_DATAPLANE, path);
	node->activity = activity_file_create(path, node->worker_count);
	return node->activity ? 0 : region_problem(p, path, -errno);
}

int node_regions_create(struct node *node, struct problem *p)
{
	int rc = stats_create(node, p);

	if (rc == 0)
		rc = control_create(node, p);
	if (rc == 0)
		rc = latency_create(node, p);
	if (rc == 0)
		rc = activity_create(node, p);
	if (rc == 0)
		rc = gossip_create(node, p);
	if (rc == 0)
		rc = verify_create(node, p);
	if (rc == 0)
		rc = tap_create(node, p);
	if (rc < 0)
		return rc;
	node->pulses = pulse_file_map(node->config);
	node->board = aligned_alloc(THREAD_LINE_BYTES, sizeof(*node->board));
	if (!node->board)
		return problem_set(p, PROBLEM_NO_MEMORY, "out of memory during startup");
	view_board_init(node->board);
	return 0;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/mgmt/one_node.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mgmt/dataplane/node_priv.h"
#include "storage/blockdev_file.h"

#define CLUSTER 0xc04eu

static int format(const struct one_node *n, uint16_t stream, uint16_t workers, uint16_t shards)
{
	struct superblock sb = { .format = SUPERBLOCK_FORMAT,
				 .cluster = CLUSTER,
				 .disk_id = 77u + stream,
				 .shard_count = shards,
				 .stream = stream,
				 .stream_count = workers,
				 .node_count = NODES_MAX,
				 .engine = ENGINE_HERMES };
	char path[CONFIG_PATH_BYTES + 32];
	struct blockdev *disk = NULL;
	int rc;

	sb.fingerprint = superblock_shape(&sb);
	config_stream_path(&n->config, stream, path);
	rc = node_log_make(path, n->config.storage_wal_bytes, &sb, &disk);
	blockdev_file_close(disk);
	return rc;
}

static void configure(struct one_node *n, uint16_t workers, uint64_t log_bytes)
{
	struct config *c = &n->config;

	config_defaults(c);
	snprintf(c->node_data, sizeof(c->node_data), "%s/data", n->dir);
	snprintf(c->node_runtime, sizeof(c->node_runtime), "%s/run", n->dir);
	snprintf(c->net_device, sizeof(c->net_device), "memif:cairn-one-node-%d:0", (int)getpid());
	c->cluster_id = CLUSTER;
	c->cpu_workers = workers;
	c->memory_keys_max = 1024u * workers;
	c->memory_value_bytes = (uint64_t)workers << 20;
	c->memory_hugepages = CONFIG_HUGEPAGES_NEVER;
	c->net_address = (struct config_net_address) { 0x0a4d0001, 24 };
	c->storage_wal_bytes = log_bytes;
	config_finish(c);
}

int one_node_make(struct one_node *n, const char *parent, uint16_t workers, uint16_t shards,
		  uint64_t log_bytes)
{
	int rc;

	snprintf(n->dir, sizeof(n->dir), "%s/cairn-one-node-XXXXXX", parent);
	if (!mkdtemp(n->dir))
		return -errno;
	configure(n, workers, log_bytes);
	rc = mkdir(n->config.node_data, 0700) < 0 ? -errno : 0;
	for (uint16_t i = 0; rc == 0 && i < workers; i++)
		rc = format(n, i, workers, shards);
	return rc;
}

static void empty(const char *path)
{
	DIR *dir = opendir(path);

	for (struct dirent *e = dir ? readdir(dir) : NULL; e; e = readdir(dir))
		(void)unlinkat(dirfd(dir), e->d_name, 0);
	if (dir)
		closedir(dir);
	(void)rmdir(path);
}

void one_node_remove(const struct one_node *n)
{
	empty(n->config.node_data);
	empty(n->config.node_runtime);
	(void)rmdir(n->dir);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/common/config_removed.h"

#include <string.h>

#include "replication/core/base.h"

static const struct config_removed removed[] = {
	{ "redis", "exec", "one-key",
	  "every EXEC and multi-key command is accepted, and is atomic or fails", NULL },
	{ "redis", "pipeline", "by-key", "a connection's commands always take effect in order",
	  NULL },
	{ "redis", "cluster_mode", "true", "Redis Cluster clients must use the cluster ports",
	  "set redis.cluster_port or redis.cluster_tls_port, keep the clients' data with "
	  "redis.cluster_database=0, and move the clients to those ports" },
	{ "storage", "durability", NULL, "every acknowledged write is durable", NULL },
};

const struct config_removed *config_removed_at(size_t index)
{
	return index < ARRAY_LEN(removed) ? &removed[index] : NULL;
}

const struct config_removed *config_removed_find(const char *section, const char *name)
{
	for (const struct config_removed *r = removed; r < removed + ARRAY_LEN(removed); r++)
		if (strcmp(r->section, section) == 0 && strcmp(r->name, name) == 0)
			return r;
	return NULL;
}

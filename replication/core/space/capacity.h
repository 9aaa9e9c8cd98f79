/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The units of the quota (docs/design/quota.md). The view service records the capacity of every
 * data node, and each worker admits updates as if it ran on the smallest one.
 */
#ifndef CAIRN_REPLICATION_CORE_SPACE_CAPACITY_H
#define CAIRN_REPLICATION_CORE_SPACE_CAPACITY_H

#include "replication/core/base.h"

enum resource {
	RESOURCE_KEYS,	 /* entries of the store, including tombstones */
	RESOURCE_MEMORY, /* bytes of the store's pool */
	RESOURCE_LOG,	 /* bytes of live data in the log */
	RESOURCE_COUNT
};

struct space_amount {
	uint64_t of[RESOURCE_COUNT];
};

/*
 * What a node can hold if the data is spread evenly over the shards, including its reserve. It has
 * no padding, so it can be compared with memcmp.
 */
struct capacity {
	uint32_t of[RESOURCE_COUNT]; /* in units of capacity_unit */
	uint16_t workers;	     /* 0: the node holds no data, or has not reported yet */
	uint16_t value_log2;	     /* of the largest value that it accepts */
};

static inline uint64_t capacity_unit(enum resource resource)
{
	return resource == RESOURCE_KEYS ? 1 : 1024;
}

/* One worker's use of the quota. It refuses growth when a resource has reached its limit. */
struct quota_stats {
	struct space_amount used, limit;
	uint8_t node[RESOURCE_COUNT]; /* whose capacity sets the limit */
};

#endif

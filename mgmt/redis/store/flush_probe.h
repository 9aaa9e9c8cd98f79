/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Collects the reports (replication/core/flush_marker.h) of all nodes that can order an update. If
 * two probes find the same stamp, no edit of a covered key has run between them.
 */
#ifndef CAIRN_MGMT_REDIS_STORE_FLUSH_PROBE_H
#define CAIRN_MGMT_REDIS_STORE_FLUSH_PROBE_H

#include "mgmt/redis/store/queue.h"
#include "replication/core/flush_marker.h"

struct flush_probe {
	/* Set these before the first probe. */
	struct queues *queues;
	uint64_t owner; /* of the marker */

	/* Results. */
	uint64_t stamp;
	uint32_t writers[NODES_MAX]; /* in the versions that those nodes create, or 0 */

	/* Private. */
	void (*done)(struct flush_probe *p, enum outcome outcome);
	uint64_t end_ns;
	enum outcome outcome;
	uint32_t started, finished; /* shards */
	struct probe_lane {
		struct flush_probe *probe;
		struct backend_waiter waiter;
		struct alarm pause;
		uint64_t stamp;
		uint32_t epoch;	 /* 0 until a node has reported */
		uint8_t missing; /* bitmap of nodes */
	} lanes[SHARDS_MAX];
};

/*
 * Waits until all those nodes have stopped the marker's edits. Ends with OUTCOME_BUSY if that takes
 * beyond end_ns.
 */
void flush_probe_start(struct flush_probe *p, uint64_t end_ns,
		       void (*done)(struct flush_probe *p, enum outcome outcome));

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * drain.h: closes connections without losing commands, and unblocks clients that do not read.
 *
 * A draining connection keeps reading until its client pauses or a grace period ends. It runs all
 * the commands that it has read, sends their replies and then closes.
 *
 * Many clients write an entire pipeline before they read, so backpressure alone would deadlock. A
 * connection whose output has stalled therefore buffers up to output_bytes of input. If that fills
 * too and the client still does not read, the connection is killed.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_DRAIN_H
#define CAIRN_MGMT_REDIS_GATEWAY_DRAIN_H

#include "mgmt/redis/gateway/connection/connection.h"
#include "replication/core/time_units.h"

/* After draining for this long, a connection refuses the commands that it has not yet started. */
#define DRAIN_LIMIT_NS (30 * NSEC_PER_SEC)

enum drain_stage {
	DRAIN_NONE,
	DRAIN_BUSY, /* pipelines and transactions are finishing, while other clients are served */
	DRAIN_ALL,
};

struct drain {
	enum drain_stage stage;
	uint64_t began_ns;
	struct list monitored;
	struct alarm alarm;
};

void drain_init(struct drain *d);

/* Start draining one connection, or the gateway's whole group. Repeated calls have no effect. */
void drain_connection(struct connection *c);
void drain_gateway(struct gateway *g);

/* Return true once a draining gateway has no connections left. */
bool drain_is_complete(const struct gateway *g);

/* Called whenever a connection advances while it is draining or blocked by its output. */
void drain_monitor(struct connection *c);

/* Return true if the connection has output that its client has stopped reading. */
bool drain_is_stalled(const struct connection *c);

#endif

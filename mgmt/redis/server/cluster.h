/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cluster.h: store/backend.h by libcairn. A client's oldest request holds up those far behind it,
 * so reads, writes and what takes long have a handle each. None has a session before it is used.
 */
#ifndef CAIRN_MGMT_REDIS_SERVER_CLUSTER_H
#define CAIRN_MGMT_REDIS_SERVER_CLUSTER_H

#include "mgmt/redis/server/local_node.h"
#include "mgmt/redis/store/alarm.h"

enum cluster_handle { CLUSTER_READS, CLUSTER_WRITES, CLUSTER_LONG, CLUSTER_HANDLES };

struct backend {
	struct alarms *alarms;
	struct local_node node;
	uint64_t looked_ns;
	uint32_t server; /* where operations begin: this node, if it has data */
	bool has_places;
	struct cairn *handle[CLUSTER_HANDLES];
	uint32_t open[CLUSTER_HANDLES];
	bool readable[CLUSTER_HANDLES]; /* its descriptor, says who waits for it */
	uint32_t unsent[CLUSTER_HANDLES];
	uint64_t unsent_ns[CLUSTER_HANDLES]; /* when the first of them was submitted */
	struct list refused;		     /* waiters whose operations never began */
};

/* cluster_open: 0, or -EINVAL and *p. */
int cluster_open(struct backend *b, const struct config *config, struct alarms *alarms,
		 struct problem *p);

/* cluster_receive: calls waiters, after it has read the time. */
void cluster_receive(struct backend *b);

/*
 * cluster_send: what was submitted. A datagram costs more than several operations, so while the
 * caller is busy they may wait a moment for others. It does not sleep then: cluster_sleep_ns is 0.
 */
void cluster_send(struct backend *b, bool is_busy);

/* cluster_sleep_ns: cluster_receive is to be called after so long, in any case. */
uint64_t cluster_sleep_ns(const struct backend *b);

/* cluster_read_clocks: into alarms. */
void cluster_read_clocks(struct alarms *alarms);

#endif

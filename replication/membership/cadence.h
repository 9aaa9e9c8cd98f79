/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Slows the heartbeats of an idle cluster (docs/design/membership.md, Idle clusters).
 *
 * A node that has nothing to do offers config.idle_ns in its reports. It uses a longer interval
 * only while every registered node offers one, so a peer with short timeouts or of an older release
 * keeps the whole cluster at config.heartbeat_ns. No safety rule depends on the interval.
 * A busy node with a congested path offers config.queue_ns.
 */
#ifndef CAIRN_REPLICATION_MEMBERSHIP_CADENCE_H
#define CAIRN_REPLICATION_MEMBERSHIP_CADENCE_H

#include "replication/membership/membership.h"

struct cadence {
	uint64_t delay_ns;	      /* membership_idle_ns */
	uint64_t offer_ns[NODES_MAX]; /* of each node's last report, or this node's next; 0: none */
	uint64_t active_ns;	      /* when this node last had work */
	uint64_t mark;		      /* health.mark at that time */
	uint64_t reads, counted_ns;   /* health.reads at the start of the current count */
};

/* Returns how much longer than config.heartbeat_ns the interval is now; 0 unless idle. */
uint64_t membership_idle_ns(const struct membership *m);

/* The rest is internal to the view service. Call cadence_update after every event. */
void cadence_update(struct membership *m);

/* An identity probe carries no news while the cluster is idle, so most reports then go alone. */
bool cadence_omits_probe(const struct membership *m);

/* Returns how much later than usual the node's next report may come. */
uint64_t cadence_grace_ns(const struct membership *m, uint8_t node);

#endif

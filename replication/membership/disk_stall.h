/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Finds a disk that has stopped completing writes while the other nodes' disks work
 * (docs/design/membership.md, Stalled disks).
 *
 * Each node reports how long its oldest log write has been pending. A node that sees such a report
 * from a peer tests its own disk with one write. It *confirms* the stall if the peer's write is
 * still pending at config.stall_ns, although its own disk has been fast all that time. A disk is
 * *stalled* once the confirming nodes could continue without it. No safety rule depends on this
 * verdict: it only starts an ordinary exclusion or a transfer of leadership.
 */
#ifndef CAIRN_REPLICATION_MEMBERSHIP_DISK_STALL_H
#define CAIRN_REPLICATION_MEMBERSHIP_DISK_STALL_H

#include "replication/membership/membership.h"

struct disk_stall {
	uint64_t waited_ns; /* age of this node's oldest log write, without pauses of the process */
	uint64_t sampled_ns;	      /* when waited_ns was computed */
	uint64_t slow_ns;	      /* when this node's own disk was last slow */
	uint64_t test_seq[NODES_MAX]; /* the test write for that node's current wait, or 0 */
	uint8_t confirmed;	      /* bitmap of the stalls that this node confirms */
	uint8_t stalled;	      /* membership_stalled_disks */
	bool was_stalled;	      /* this node was among them during its current wait */
};

/* Returns the bitmap of the nodes whose disks are stalled. */
uint8_t membership_stalled_disks(const struct membership *m);

/* The rest is internal to the view service. Call after each update of the node's health. */
void disk_stall_on_health(struct membership *m);

/* Call at each heartbeat, before the node sends its report. */
void disk_stall_look(struct membership *m);

/* Call at each heartbeat, after the Raft core's last event of the step. May persist one record. */
void disk_stall_test(struct membership *m, struct membership_actions *a);

/* Returns whether this node's own oldest write has been pending for config.stall_ns. */
bool disk_stall_is_local(const struct membership *m);

/* Returns the bitmap of the nodes with a write that may be about to count as stalled. */
uint8_t disk_stall_suspects(const struct membership *m);

#endif

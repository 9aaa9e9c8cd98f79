/* SPDX-License-Identifier: Apache-2.0 */
/*
 * gossip.h: how the daemons of a cluster tell each other a few bytes about their nodes, with no
 * network of their own: a file mapped by cairnd and by worker 0, with a slot for each node. What
 * cairnd writes into its node's slot is sent to the others once, and put into the same slot there
 * (service/status.c). It may be lost, or forged, and is only for people to see
 * (mgmt/watch/summary.h).
 */
#ifndef CAIRN_DATAPLANE_WATCH_GOSSIP_H
#define CAIRN_DATAPLANE_WATCH_GOSSIP_H

#include "dataplane/watch/seqlock.h"
#include "replication/core/raft_types.h"

#define GOSSIP_MAGIC	     0x31534f474e524143ull
#define GOSSIP_BYTES	     192u /* a shorter one is filled with zeros, a longer one cut */
#define GOSSIP_VERSION_BYTES 32u
#define GOSSIP_TYPE	     (RAFT_TYPE_USER + 31) /* in frames of the view service */

struct gossip_slot {
	_Alignas(THREAD_LINE_BYTES) _Atomic uint32_t seq;
	_Atomic uint64_t word[GOSSIP_BYTES / 8];
};

struct gossip_region {
	uint64_t magic;
	int32_t pid;			    /* of the dataplane */
	char version[GOSSIP_VERSION_BYTES]; /* likewise */
	struct gossip_slot node[NODES_MAX];
};

#endif

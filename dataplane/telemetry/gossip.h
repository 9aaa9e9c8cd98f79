/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Lets the daemons exchange short node summaries over the data network. cairnd and worker 0 map a
 * file with one slot per node. Whatever cairnd writes to its own slot is sent once to each peer and
 * stored in the same slot there (service/status.c). Gossip can be lost or forged, so no safety
 * rule depends on it (mgmt/telemetry/summary.h). A second, larger slot per node works in the same
 * way, and carries the pages of mgmt/cairnd/node/address_clients.h.
 */
#ifndef CAIRN_DATAPLANE_WATCH_GOSSIP_H
#define CAIRN_DATAPLANE_WATCH_GOSSIP_H

#include "dataplane/telemetry/seqlock.h"
#include "replication/core/raft_types.h"

#define GOSSIP_MAGIC	     0x31534f474e524143ull
#define GOSSIP_BYTES	     248u /* messages are zero-padded or truncated to this size */
#define GOSSIP_VERSION_BYTES 32u
#define GOSSIP_TYPE	     (RAFT_TYPE_USER + 31) /* message type in view service frames */
#define GOSSIP_PAGE_BYTES    960u
#define GOSSIP_PAGE_TYPE     (RAFT_TYPE_USER + 27)

struct gossip_slot {
	_Alignas(THREAD_LINE_BYTES) _Atomic uint32_t seq;
	_Atomic uint64_t word[GOSSIP_BYTES / 8];
};

_Static_assert(sizeof(struct gossip_slot) == 256, "cairnd may run another release");

struct gossip_page {
	_Alignas(THREAD_LINE_BYTES) _Atomic uint32_t seq;
	_Atomic uint64_t word[GOSSIP_PAGE_BYTES / 8];
};

struct gossip_region {
	uint64_t magic;
	int32_t pid;			    /* of the dataplane */
	char version[GOSSIP_VERSION_BYTES]; /* of the dataplane */
	struct gossip_slot node[NODES_MAX];
	struct gossip_page page[NODES_MAX]; /* absent in the region of a 0.7.0 dataplane */
};

#endif

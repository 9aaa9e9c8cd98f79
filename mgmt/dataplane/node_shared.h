/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the register of the shared configuration, whose text the dataplane does not interpret. */
#ifndef CAIRN_MGMT_DATAPLANE_NODE_SHARED_H
#define CAIRN_MGMT_DATAPLANE_NODE_SHARED_H

#include "mgmt/shared/shared_state.h"

struct membership_state;
struct node;

/* Owned by the main thread. */
struct node_shared {
	struct paxos paxos;
	const struct config *config;
	const struct keyring *keys;
	uint64_t cluster;
	bool is_active;
	bool is_file_stale; /* the state file may lack votes, and has not been replaced yet */
	struct shared_state stored, proposal;
	uint64_t proposal_end_ns;
	uint64_t save_ns; /* when to retry a failed save, or 0 */
	struct shared_status status;
	struct shared_status_region *region;
};

/*
 * Initialises a zeroed structure. `keys` must stay valid. `is_stale` means that the state file, or
 * its absence, may be from an older copy of the disk. Returns 0, or -EINVAL and sets *p.
 */
int node_shared_start(struct node_shared *s, const struct node *node, const struct keyring *keys,
		      bool is_stale, struct problem *p);

/* The register starts when all nodes must authenticate and the cluster version allows it. */
void node_shared_observe(struct node_shared *s, const struct membership_state *state);

/* If node_shared_begin returns true, deliver the messages, advance, and send the output. */
bool node_shared_begin(struct node_shared *s, const struct key_cluster *cluster);
void node_shared_advance(struct node_shared *s);

#endif

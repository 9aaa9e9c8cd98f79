/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cluster_priv.h: what the sources of cluster.h share.
 */
#ifndef CAIRN_MGMT_CAIRND_CLUSTER_PRIV_H
#define CAIRN_MGMT_CAIRND_CLUSTER_PRIV_H

#include "mgmt/cairnd/cluster/cluster.h"

#define NODE_TEXT_BYTES 40u

static inline const struct membership_state *cluster_agreed(const struct cluster_look *look)
{
	return &look->service->state;
}

static inline bool cluster_in(uint8_t set, uint8_t node)
{
	return set >> node & 1;
}

/* Returns whether the cluster serves no clients until missing nodes return (trust.h). */
bool cluster_awaits_nodes(const struct cluster_look *look);

/* cluster_heard_age_ns: since that node was heard last; CONTROL_NEVER. */
uint64_t cluster_heard_age_ns(const struct cluster_look *look, uint8_t node);

/*
 * Sets of nodes: those that were heard lately; living members; and living members that a living
 * member has not heard for a while, because a link is cut.
 */
uint8_t cluster_heard_set(const struct cluster_look *look);
uint8_t cluster_living(const struct cluster_look *look);

/* Whether the node counts as a voter although a Raft shard lacks it, which old logs can record. */
bool cluster_lacks_shard_vote(const struct control_status *s, uint8_t node);
uint8_t cluster_disconnected_from(const struct cluster_look *look, uint8_t node);

/* cluster_is_of_another: this node's number was given to another disk since this one had it. */
bool cluster_is_of_another(const struct cluster_look *look);

/* cluster_is_apart: another cluster has this id, and this node takes no part in either. */
bool cluster_is_apart(const struct cluster_look *look);

/* cluster_node_text: "node 2 (name)". Returns out. */
const char *cluster_node_text(const struct membership_state *s, uint8_t node,
			      char out[NODE_TEXT_BYTES]);

/* Returns whether a Raft shard of the node has stopped because an entry did not fit its store. */
bool cluster_is_out_of_space(const struct cluster_look *look, uint8_t node);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Records the capacity of each data node in the cluster state, so that the node limits the quota
 * even while it is absent (docs/design/quota.md).
 */
#ifndef CAIRN_REPLICATION_MEMBERSHIP_CAPACITIES_H
#define CAIRN_REPLICATION_MEMBERSHIP_CAPACITIES_H

#include "replication/membership/membership.h"

#define CAPACITY_BYTES 14u /* of each node in the long encoding of the state */

void capacities_encode(uint8_t *out, const struct capacity nodes[NODES_MAX]);
void capacities_decode(const uint8_t *in, struct capacity nodes[NODES_MAX]);

/* A REPORT carries its sender's capacity in otherwise unused header fields. */
void capacities_to_report(struct raft_message *report, struct capacity c);
struct capacity capacities_from_report(const struct raft_message *report);

/* Adds changed capacities to the leader's proposal. Returns whether there is a proposal. */
bool capacities_plan(struct membership *m);

/* Returns the capacities that limit the quota. Those of all other nodes are zero. */
void capacities_in_force(const struct membership_state *s, struct capacity ret[NODES_MAX]);

#endif

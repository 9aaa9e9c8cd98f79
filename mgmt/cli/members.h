/* SPDX-License-Identifier: Apache-2.0 */
/*
 * members.h: reads the list of members in a node's status. Any status or member may be NULL.
 */
#ifndef CAIRN_MGMT_CLI_MEMBERS_H
#define CAIRN_MGMT_CLI_MEMBERS_H

#include "mgmt/status/status_set.h"

/* members_find: the one of that name or number; NULL. members_at: of that number; NULL. */
const struct member_status *members_find(const struct node_status *answer, const char *text);
const struct member_status *members_at(const struct node_status *answer, uint64_t node);

/*
 * Returns the status that the node's own cairnd gave, or NULL.
 * Nodes of another cluster than the best informed one's are ignored, and so is a removed node.
 */
const struct node_status *members_own_status(const struct status_set *answers, uint64_t node);

/* Return whether a node's own status, or a state, shows that it neither serves nor votes. */
bool members_is_down(const struct node_status *own);
bool members_state_is_down(const char *state);

/* members_fail: the error: there is no node of that name or number; its exit code. */
int members_fail(const struct node_status *answer, const char *text);

/* members_name: of that number, the answer's; "?" if it has none. */
const char *members_name(const struct node_status *answer, uint64_t node);

/* members_free: the lowest number no node of the cluster has; NODES_MAX: none is free. */
uint64_t members_free(const struct node_status *answer);

/* members_settled: no change of the cluster is under way. */
bool members_settled(const struct node_status *answer);

/* Like members_settled, but ignores postponed changes of other nodes. */
bool members_node_settled(const struct node_status *answer, uint64_t node);

/* Of one member; NULL, which is none, has no state. */
bool members_state_is(const struct member_status *member, const char *state);

/*
 * members_display_role, members_display_state: the role and state to show to an operator. A node
 * that has not joined yet is "new" and "PENDING"; the API reports it as "out" and DEAD or OUT.
 */
const char *members_display_role(const struct member_status *member);
const char *members_display_state(const struct member_status *member);

/* members_is_wanted: it is to be in the cluster: neither drained nor removed. */
bool members_is_wanted(const struct member_status *member);

/* Returns false for NULL. */
bool members_have_quorum(const struct node_status *answer);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * members.h: reads the list of members in a node's status answer (ctl_proto.h).
 */
#ifndef CAIRN_MGMT_CLI_MEMBERS_H
#define CAIRN_MGMT_CLI_MEMBERS_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "mgmt/common/problem.h"

/* members_find: the one of that name or number; NULL. members_at: of that number; NULL. */
const json_t *members_find(const json_t *answer, const char *text);
const json_t *members_at(const json_t *answer, uint64_t node);

/*
 * Returns the status that the node's own cairnd gave, or NULL. `answers` is the result of ask_all.
 * Nodes of another cluster than the best informed one's are ignored, and so is a removed node.
 */
const json_t *members_own_status(const json_t *answers, uint64_t node);

/* Returns whether a node's own status shows that it neither serves nor votes. NULL gives false. */
bool members_is_down(const json_t *own);

/* members_fail: the error: there is no node of that name or number; its exit code. */
int members_fail(const json_t *answer, const char *text);

/* members_name: of that number, the answer's; "?" if it has none. */
const char *members_name(const json_t *answer, uint64_t node);

/* members_free: the lowest number no node of the cluster has; NODES_MAX: none is free. */
uint64_t members_free(const json_t *answer);

/* members_settled: no change of the cluster is under way. */
bool members_settled(const json_t *answer);

/* Like members_settled, but ignores postponed changes of other nodes. */
bool members_node_settled(const json_t *answer, uint64_t node);

/* Of one member; NULL, which is none, has number 0 and no state. */
uint64_t members_number(const json_t *member);
uint64_t members_incarnation(const json_t *member);
bool members_state_is(const json_t *member, const char *state);

/*
 * members_display_role, members_display_state: the role and state to show to an operator. A node
 * that has not joined yet is "new" and "PENDING"; the API reports it as "out" and DEAD or OUT.
 */
const char *members_display_role(const json_t *member);
const char *members_display_state(const json_t *member);

/* members_is_wanted: it is to be in the cluster: neither drained nor removed. */
bool members_is_wanted(const json_t *member);

/* Both examine a node's status answer, and return false for NULL. */
bool members_have_quorum(const json_t *answer);
bool members_has_warning(const json_t *answer, enum problem_id id);

#endif

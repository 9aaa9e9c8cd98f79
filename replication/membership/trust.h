/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Whether a node's disk is trusted or suspect (docs/design/membership.md, Suspect disks). Each
 * node decides this for its own disk, and reports it to its peers.
 *
 *   SUSPECT ---> TRUSTED   when the log is as long as it was at a clean stop,
 *                          when the node has caught up or reconciled,
 *                          when an operator accepts the risk (VERB_RESUME),
 *                          or after config.suspect_wait_ns, unless the wait is unlimited
 */
#ifndef CAIRN_REPLICATION_MEMBERSHIP_TRUST_H
#define CAIRN_REPLICATION_MEMBERSHIP_TRUST_H

#include "replication/membership/membership.h"

/* Returns the bitmap of the running nodes, including this one, whose disks are suspect. */
uint8_t membership_suspects(const struct membership *m);

/*
 * Returns the bitmap of the missing nodes for which the cluster waits because of suspect disks.
 * With the Raft engine, the result matters only while some group has no leader.
 */
uint8_t membership_awaited(const struct membership *m);

/*
 * Whether only the missing nodes or an operator can end a wait. That holds with config.lossy_disk,
 * and while any running node reports trust_lacks_second_copy().
 */
bool membership_wait_is_unlimited(const struct membership *m);

/* The remaining functions are internal to the view service. */

/* Whether this node has known a leader since it started, and its disk is trusted and not stale. */
bool trust_is_current(const struct membership *m);

/*
 * Whether this node's log shows that some write may be only on absent nodes and on one suspect
 * disk. Trusted nodes judge that too, because the suspect disk may have lost what shows it.
 */
bool trust_lacks_second_copy(const struct membership *m);

/*
 * Whether `present` has every write that all of `nodes` acknowledged, even if one suspect disk has
 * lost writes. It is also true if none of `nodes` is missing, since waiting would gain nothing.
 */
bool trust_covers(const struct membership *m, uint8_t nodes, uint8_t present);

/* Whether the node's current process has stopped waiting, and trusts its disk without proof. */
bool trust_is_overridden(const struct membership *m, uint8_t node);

/* For the first health report, which has the length of the recovered log. */
void trust_on_start(struct membership *m);

/* For every heartbeat once the node's identity is accepted. */
void trust_look(struct membership *m, struct membership_actions *a);

/*
 * Executes VERB_RESUME, which needs no leader. may_found also ends the wait for founders
 * (founding.h). Returns an enum membership_result_code.
 */
uint8_t trust_resume(struct membership *m, bool may_found);
void trust_on_message(struct membership *m, const struct membership_event *ev);

#endif

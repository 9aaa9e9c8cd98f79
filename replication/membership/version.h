/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The cluster version: the newest release whose replicated features the cluster may use. It never
 * falls. The leader raises it once every registered node runs a newer release. An absent node holds
 * it back, because that node may return with an older release than it last reported.
 *
 * A new or a stored state may be below the floor (release.h). The leader raises it to the floor
 * without waiting for any node. Until then a node installs no view, and reports no progress, so
 * that a leader of the previous release does not admit it.
 *
 * A node that is older than the floor or the version could not decode the cluster state, so the
 * view service refuses it. Such a node gets no verdict on its identity, and therefore never starts
 * to serve.
 */
#ifndef CAIRN_REPLICATION_MEMBERSHIP_VERSION_H
#define CAIRN_REPLICATION_MEMBERSHIP_VERSION_H

#include "replication/membership/membership.h"

/* Returns the release in the node's last probe or report, or RELEASE_UNKNOWN. */
uint8_t version_release_of(const struct membership *m, uint8_t node);

/* Returns the newest version in this node's state or log, whether or not it is committed. */
uint8_t version_logged(const struct membership *m);

/* Returns the version_logged in the node's last probe or report, or RELEASE_UNKNOWN. */
uint8_t version_logged_at(const struct membership *m, uint8_t node);

/* Returns whether the node's release is older than the floor or than version_logged. */
bool version_refuses(const struct membership *m, uint8_t node);

/* ---- for the view service -------------------------------------------------------------------- */

/* Returns whether the agreed state has a view whose version is below the floor. */
bool version_withholds_view(const struct membership *m);

/*
 * Returns what the shards get in place of a withheld view. It has no members, and precedes every
 * other view. A Raft shard needs it to bootstrap, and the other founders may need its vote.
 */
struct view version_empty_view(const struct membership *m);

/* Notes the release that the message announces. Returns false if the message is refused. */
bool version_admits(struct membership *m, const struct membership_event *ev);

/* Reduces a state to what the sender of this probe or report can decode. */
void version_adapt_state(const struct raft_message *request, struct membership_state *s);

/* Adds this node's release to its probes and reports, and withholds messages from refused nodes. */
void version_finish_step(const struct membership *m, struct membership_actions *a);

/*
 * Raises the cluster version if every node allows it, in the pending proposal if there is one.
 */
void version_plan(struct membership *m);

#endif

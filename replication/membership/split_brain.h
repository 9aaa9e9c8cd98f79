/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Detects a second cluster that was bootstrapped independently under the same cluster ID. Its disks
 * and states are called foreign. Internal to the view service; split_brain.c gives the rules.
 */
#ifndef CAIRN_REPLICATION_MEMBERSHIP_SPLIT_BRAIN_H
#define CAIRN_REPLICATION_MEMBERSHIP_SPLIT_BRAIN_H

#include "replication/membership/membership_priv.h"

/* Returns whether this disk has belonged to a cluster that installed a view. */
bool split_brain_has_data(const struct membership *m);

/* Returns whether `s` can descend from the last state that this node knows to be committed. */
bool split_brain_is_successor(const struct membership *m, const struct membership_state *s);

/* Returns whether `s` can be neither a descendant nor an ancestor of that state. */
bool split_brain_is_foreign_state(const struct membership *m, const struct membership_state *s);

/* If `s` is foreign, marks its sender as foreign and returns true. */
bool split_brain_on_state(struct membership *m, const struct membership_event *ev,
			  const struct membership_state *s);

/* Returns whether the disk is known to be foreign. */
bool split_brain_is_foreign_disk(const struct membership *m, uint8_t node, uint32_t disk_id);

/* Returns whether this node has no data and must not bootstrap, as it knows of a foreign disk. */
bool split_brain_must_wait(const struct membership *m);

/* Returns whether this node's cluster has a reachable majority and a leader. */
bool split_brain_has_leader(const struct membership *m);

/*
 * Returns whether the sender of an identity probe has data but is not registered here. Such a node
 * is sent split_brain_proof() and decides for itself.
 */
bool split_brain_is_suspect(struct membership *m, const struct membership_event *ev, bool has_data);
const struct membership_state *split_brain_proof(const struct membership *m);

/* Returns whether the peer that sent `s` as its proof is merely out of date. */
bool split_brain_peer_lags(const struct membership *m, const struct membership_event *ev,
			   const struct membership_state *s);

/* Examines the response to an identity probe. Returns true if it must be ignored. */
bool split_brain_on_answer(struct membership *m, const struct membership_event *ev,
			   const struct membership_answer *v);

#endif

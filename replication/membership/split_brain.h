/* SPDX-License-Identifier: Apache-2.0 */
/*
 * split_brain.h: is there another cluster with this id, founded without this one's data, or the
 * other way round? The inside of the view service asks; split_brain.c says what follows, and why.
 */
#ifndef CAIRN_REPLICATION_MEMBERSHIP_SPLIT_BRAIN_H
#define CAIRN_REPLICATION_MEMBERSHIP_SPLIT_BRAIN_H

#include "replication/membership/membership_priv.h"

/* split_brain_has_data: this disk was in a cluster that had a view. */
bool split_brain_has_data(const struct membership *m);

/*
 * States. split_brain_is_successor: it can have come from what this node knows to be agreed on.
 * split_brain_is_foreign_state: it cannot, nor the other way round: it is of another founding.
 * split_brain_on_state: and so is who sent it.
 */
bool split_brain_is_successor(const struct membership *m, const struct membership_state *s);
bool split_brain_is_foreign_state(const struct membership *m, const struct membership_state *s);
bool split_brain_on_state(struct membership *m, const struct membership_event *ev,
			  const struct membership_state *s);

/*
 * Others. split_brain_is_foreign_disk: that disk is of another founding. split_brain_must_wait:
 * this node has no data, and one that has heard it is. split_brain_has_leader: this node's cluster
 * lives: a majority, and a leader.
 */
bool split_brain_is_foreign_disk(const struct membership *m, uint8_t node, uint32_t disk_id);
bool split_brain_must_wait(const struct membership *m);
bool split_brain_has_leader(const struct membership *m);

/*
 * Questions. split_brain_is_suspect: who asks has data, and is not named here: it is shown
 * split_brain_proof, and judges itself. split_brain_peer_lags: who showed that state only lags
 * behind. split_brain_on_answer: true: this answer counts for nothing.
 */
bool split_brain_is_suspect(struct membership *m, const struct membership_event *ev, bool has_data);
const struct membership_state *split_brain_proof(const struct membership *m);
bool split_brain_peer_lags(const struct membership *m, const struct membership_event *ev,
			   const struct membership_state *s);
bool split_brain_on_answer(struct membership *m, const struct membership_event *ev,
			   const struct membership_answer *v);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Keeps empty disks from replacing a cluster (docs/design/membership.md, Bootstrap).
 *
 * The vote of a disk that the candidate's log does not register counts only if every voter has
 * voted. No disk is registered at first, so a new cluster needs all its founders. A founder with
 * data never votes for an empty log. An operator can waive the rule for the running disks.
 */
#ifndef CAIRN_REPLICATION_MEMBERSHIP_FOUNDING_H
#define CAIRN_REPLICATION_MEMBERSHIP_FOUNDING_H

#include "replication/membership/membership.h"

/* Whether there is no leader, and a majority runs only if unregistered disks are counted. */
bool membership_awaits_founders(const struct membership *m);

/* The remaining functions are internal to the view service. */

/* Returns the bitmap of the nodes whose disks are registered. */
uint8_t founding_registered(const struct membership *m);

/* Whether this founder's log registers no disk yet. */
bool founding_is_pending(const struct membership *m);

/* Returns the flags with which the Raft core is to receive the message. */
uint8_t founding_on_message(struct membership *m, const struct membership_event *ev);

/* Gives a full vote to the disks that run now, until this process ends. */
void founding_override(struct membership *m);

#endif

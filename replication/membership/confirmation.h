/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Confirms that this node is still a member, without relying on any clock
 * (docs/design/membership.md, Confirmed reads). Confirmation runs in numbered rounds. If a majority
 * of the voters has confirmed a round, then no view without this node had been committed when that
 * round started. A round therefore covers every value that the node had read by then.
 */
#ifndef CAIRN_REPLICATION_MEMBERSHIP_CONFIRMATION_H
#define CAIRN_REPLICATION_MEMBERSHIP_CONFIRMATION_H

#include "replication/membership/membership.h"

#define CONFIRMATION_ROUNDS_MAX 4u /* in flight, apart from retries */

/* Return the latest round that has started, and the latest that a majority has confirmed. */
uint64_t confirmation_started(const struct membership *m);
uint64_t confirmation_done(const struct membership *m);

/*
 * Returns when the caller should deliver MEMBERSHIP_EVENT_CONFIRM if reads are waiting for the
 * round `wanted`, or UINT64_MAX if that round is confirmed or this node can start none.
 */
uint64_t confirmation_due_ns(const struct membership *m, uint64_t wanted);

#endif

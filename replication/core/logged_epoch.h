/* SPDX-License-Identifier: Apache-2.0 */
/*
 * logged_epoch.h: tells a Hermes replica in which epoch it received each recovered update. Offers
 * from shadows depend on that epoch (docs/internals/hermes.md).
 */
#ifndef CAIRN_REPLICATION_CORE_LOGGED_EPOCH_H
#define CAIRN_REPLICATION_CORE_LOGGED_EPOCH_H

#include <stdbool.h>
#include <stdint.h>

struct entry;
struct replica;
struct wire_message;

/* Call when recovery has merged an update, unless compaction has relocated its record. */
void replica_note_logged_epoch(struct replica *r, struct entry *e, const struct wire_message *m,
			       uint32_t epoch);

/*
 * Returns whether this replica has taken no new update since the epoch of the offered one. The
 * update may then be acknowledged, and part of a log tail that this node has lost.
 */
bool replica_may_have_lost(const struct replica *r, const struct wire_message *offer);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * logged_epoch.h: tells a Hermes replica in which epoch it received each recovered update. Offers
 * from shadows depend on that epoch (docs/internals/hermes.md).
 */
#ifndef CAIRN_REPLICATION_CORE_LOGGED_EPOCH_H
#define CAIRN_REPLICATION_CORE_LOGGED_EPOCH_H

#include <stdint.h>

struct entry;
struct replica;

/* Call when recovery has merged an update, unless compaction has relocated its record. */
void replica_note_logged_epoch(struct replica *r, struct entry *e, uint32_t epoch);

#endif

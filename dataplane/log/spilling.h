/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Moves the snapshot chunks of hosted databases to the worker's spill file, and scrubs that file
 * (docs/design/hosted-space.md#spilling). All functions may be called without a spill file. If
 * the file fails, the process stops (worker_config.on_spill_failure).
 */
#ifndef CAIRN_DATAPLANE_LOG_SPILLING_H
#define CAIRN_DATAPLANE_LOG_SPILLING_H

#include "dataplane/log/log.h"

/* Call once per poll iteration, after all calls of body_load. Returns whether it made progress. */
bool spilling_poll(struct log *l);
uint64_t spilling_deadline_ns(const struct log *l);

/* Reads the next slot if the scrub is due. */
void spilling_housekeep(struct log *l);

/* Returns whether the transfer of a value of this size must wait for earlier chunks to spill. */
bool spilling_defers(const struct log *l, uint32_t bytes);

/* Returns whether chunks are waiting for slots that loose bodies occupy. */
bool spilling_needs_slots(const struct log *l);

/* Requests the chunks that compaction will relocate next. */
void spilling_read_ahead(struct log *l);

/* The following functions block, so they are only for recovery. This one ends all transfers. */
void spilling_finish(struct log *l);

/* Spills all waiting chunks that fit the file. Call after each record. */
void spilling_recover(struct log *l);

/* Stores a fragment of a body that is already spilled. */
void spilling_recover_piece(struct log *l, uint32_t body, const struct record *record);

#endif

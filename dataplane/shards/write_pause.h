/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Briefly refuses new writes, so that a backup can read all keys as of one instant
 * (docs/design/backups.md). No guarantee depends on a pause, so its messages may be lost.
 */
#ifndef CAIRN_DATAPLANE_SHARDS_WRITE_PAUSE_H
#define CAIRN_DATAPLANE_SHARDS_WRITE_PAUSE_H

#include "replication/core/wire/changes.h"

/* Belongs to one worker. Zero-initialise it. */
struct write_pause {
	uint64_t end_ns;
	uint64_t repaid_ns; /* when the pauses so far no longer exceed their share of the time */
	uint32_t id;
};

/*
 * Starts or ends a pause, given a value of CHANGES_PAUSE_BYTES. Repeating an ID does not extend the
 * pause. After a burst of about 4 seconds, a worker pauses for at most 10% of the time.
 */
void write_pause_set(struct write_pause *p, const uint8_t *value, uint64_t now_ns);

/* Returns whether a pause refuses this request. */
bool write_pause_refuses(const struct wire_message *m);

#endif

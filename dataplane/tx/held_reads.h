/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Holds the frames that contain read responses until a majority has confirmed that the values were
 * current. The worker reads and encodes exactly as it does under a lease, so every form of read
 * keeps its fast path. The Hermes engine confirms the node's membership (confirm.h), and the Raft
 * engine confirms the leadership of each shard that a frame depends on.
 */
#ifndef CAIRN_DATAPLANE_TX_HELD_READS_H
#define CAIRN_DATAPLANE_TX_HELD_READS_H

#include "dataplane/base/base.h"

#define HELD_FRAMES_MAX 4096u /* further reads get BUSY */

struct held_reads {
	struct held_frame *oldest, *newest;
	struct held_frame *free;	 /* most recently used first, because it is in the cache */
	struct held_frame *unused, *end; /* NULL if the node relies on leases */
};

struct tx;
struct leased_frame;

uint64_t held_reads_size(const struct worker_config *config);
void held_reads_init(struct held_reads *h, const struct worker_config *config, void *mem);

/* Returns whether the frame's responses need a confirmation instead of a lease. */
bool held_reads_wants(const struct tx *tx, const struct leased_frame *frame);

/* Copies the payload and requests its confirmation. Returns false if too many frames are held. */
bool held_reads_add(struct tx *tx, const struct leased_frame *frame, const uint8_t *payload);

/* Sends the frames whose confirmation has succeeded or failed, and returns their number. */
uint32_t held_reads_release(struct tx *tx);
uint64_t held_reads_deadline_ns(const struct tx *tx);

#endif

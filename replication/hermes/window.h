/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The coordinator's send window. While the path to a replica is congested, an update starts and is
 * logged as usual, but its INV waits in a queue. To the protocol, that is a delayed message.
 * Replays and the sequence record bypass the window, because updates in flight may be waiting for
 * them.
 */
#ifndef CAIRN_REPLICATION_HERMES_WINDOW_H
#define CAIRN_REPLICATION_HERMES_WINDOW_H

#include "replication/core/replica_common.h"

struct op;

enum window_place { WINDOW_OUTSIDE, WINDOW_QUEUED, WINDOW_SENT };

struct window {
	uint32_t queued, sent; /* numbers of operations */
	uint32_t head, tail;   /* of the queue, unless it is empty */
	/* When the latest commit happened, and when its update had started. */
	uint64_t committed_ns, committed_began_ns;
};

/* Returns whether the op may send its INV now. Otherwise, window_tick will send it. */
bool window_admits(struct replica *r, struct op *op);

/* Call when an op that is not WINDOW_OUTSIDE stops replicating. */
void window_leave(struct replica *r, struct op *op);

bool window_is_due(const struct replica *r);
void window_tick(struct replica *r, struct actions *a);

#endif

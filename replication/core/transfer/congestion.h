/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A delay-based congestion window (docs/design/network.md, Congestion control). The queueing
 * delay of a path is its round-trip time above the shortest one measured. The window shrinks while
 * that delay exceeds a target, and grows otherwise. A zeroed structure imposes no limit.
 */
#ifndef CAIRN_REPLICATION_CORE_TRANSFER_CONGESTION_H
#define CAIRN_REPLICATION_CORE_TRANSFER_CONGESTION_H

#include "replication/core/base.h"
#include "replication/core/time_units.h"

/* The default target. A node with a short failure detection time uses less. */
#define CONGESTION_QUEUE_NS (20 * NSEC_PER_MSEC)

struct congestion {
	uint64_t base_ns;   /* the round-trip time without a queue; 0 before the first sample */
	uint64_t rtt_ns;    /* the shorter of the last two samples, so one outlier has no effect */
	uint64_t sample_ns; /* the last sample */
	uint64_t round_ns;  /* the first response to a request from this time on ends the round */
	uint64_t loss_ns;   /* the window already reflects losses of earlier requests */
	uint32_t window;    /* in the caller's unit; 0 for no limit */
	uint32_t strikes;   /* consecutive rounds with a queue, at this window */
};

struct congestion_terms {
	uint64_t queue_ns; /* the target */
	uint32_t window_min;
	uint32_t window_max; /* a window that reaches it is lifted */
	bool must_drain;     /* shrink even if the delay meets the target */
};

/* Takes the response to a request that was sent once, and whose processing needs no disk. */
void congestion_sample(struct congestion *c, const struct congestion_terms *terms, uint64_t sent_ns,
		       uint64_t now_ns);

/* Takes the loss of such a request. It counts only on a path that is slow enough to be queueing. */
void congestion_lose(struct congestion *c, const struct congestion_terms *terms, uint64_t sent_ns,
		     uint64_t now_ns);

/* Returns `most`, reduced to the window unless that is 0. */
static inline uint32_t congestion_limit(uint32_t window, uint32_t most)
{
	return window != 0 ? min_u32(window, most) : most;
}

/* What a node's heartbeats show about the path to a peer. All 0 for an idle path within a rack. */
struct congestion_path {
	uint16_t window; /* updates of one shard, or fragments, in flight; 0 for no limit */
	uint16_t base_ms, rtt_ms; /* rounded down */
};

/* Returns the shortest retransmission timeout that suits the path. */
static inline uint64_t congestion_timeout_ns(struct congestion_path path)
{
	return 2 * NSEC_PER_MSEC * path.rtt_ms;
}

/* Returns the smallest window and the longest round trip of the paths in the bitmap. */
struct congestion_path congestion_worst(const struct congestion_path *paths, uint32_t nodes);

#endif

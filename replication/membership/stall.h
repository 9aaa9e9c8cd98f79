/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Measures how long a polling thread stalls while it has work, whether from CPU contention, a CPU
 * quota, or a pause of the process or machine. The thread detects a stall when a poll iteration
 * starts late, which needs no extra clock read. Whatever the cause, other nodes have to wait. Each
 * node reports the figures of its worst thread in one byte.
 */
#ifndef CAIRN_REPLICATION_MEMBERSHIP_STALL_H
#define CAIRN_REPLICATION_MEMBERSHIP_STALL_H

#include "replication/core/base.h"

struct stall {
	uint64_t sampled_ns; /* 0 before the first sample */
	uint64_t longest_ns; /* longest stall, capped at 1 s; halves every minute */
	uint64_t halved_ns;
	uint32_t share; /* recent fraction of time stalled, in units of 1/1024 */
};

/* Thresholds for stall_share, in sixteenths of the time. */
#define STALL_HIGH 8u
#define STALL_LOW  4u

/*
 * Records that the thread stalled for stalled_ns since the previous sample. The share is averaged
 * over about window_ns, which must be positive. A single long pause therefore fades quickly, and
 * only repeated stalls keep the share high.
 */
void stall_sample(struct stall *s, uint64_t now_ns, uint64_t stalled_ns, uint64_t window_ns);

/* Encodes the figures for reports (usage.c). 0 means no stalls. */
uint8_t stall_encode(const struct stall *s);

/* Combines the encoded figures of two threads. */
uint8_t stall_worst(uint8_t a, uint8_t b);

/* Returns the fraction of time stalled, from 0 to 15 sixteenths. */
uint32_t stall_share(uint8_t byte);

/*
 * Returns an upper bound, within a factor of two, on the longest stall of the last few minutes, or
 * 0 if there was none. Stalls above one second count as one second.
 */
uint64_t stall_longest_ns(uint8_t byte);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * stall.h: how much a polling thread stands still although it has something to do: others have its
 * processor, a limit holds it back, or it was stopped, alone or with its machine. It notices by the
 * clock that it reads anyway, when its rounds come late; whatever the cause, other nodes wait for
 * it. What a node says of itself fits a byte: it is as late as its latest thread.
 */
#ifndef CAIRN_REPLICATION_MEMBERSHIP_STALL_H
#define CAIRN_REPLICATION_MEMBERSHIP_STALL_H

#include "replication/core/base.h"

struct stall {
	uint64_t sampled_ns; /* 0: never */
	uint64_t longest_ns; /* that it stood still, a second at most; halves every minute */
	uint64_t halved_ns;
	uint32_t share; /* of the time lately in which it stood still, of 1024 */
};

/* Shares of the time, in sixteenths, as stall_share has them. */
#define STALL_HIGH 8u
#define STALL_LOW  4u

/*
 * stall_sample: again and again; of the time since the last look the thread stood still for
 * stalled_ns. window_ns > 0: "lately" is about so long: one long pause is forgotten soon after, and
 * only who stands still again and again keeps a high share.
 */
void stall_sample(struct stall *s, uint64_t now_ns, uint64_t stalled_ns, uint64_t window_ns);

/* stall_encode: for others; usage.c takes it there. stall_worst: of two threads. 0: never late. */
uint8_t stall_encode(const struct stall *s);
uint8_t stall_worst(uint8_t a, uint8_t b);

/*
 * stall_share: 0 to 15. stall_longest_ns: above the longest pause of the last minutes, and at most
 * twice as long; 0: there was none. One of a second or more counts as one.
 */
uint32_t stall_share(uint8_t byte);
uint64_t stall_longest_ns(uint8_t byte);

#endif

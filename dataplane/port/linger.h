/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Decides when a worker that has run out of work yields and polls again instead of sleeping. Under
 * steady traffic, the next event often arrives sooner than an idle CPU can wake up.
 */
#ifndef CAIRN_DATAPLANE_PORT_LINGER_H
#define CAIRN_DATAPLANE_PORT_LINGER_H

#include "replication/core/base.h"
#include "replication/core/time_units.h"

#define LINGER_NS (50 * NSEC_PER_USEC)
/* Traffic is steady if work recurs within this time. */
#define LINGER_GAP_NS	     (500 * NSEC_PER_USEC)
#define LINGER_STREAK	     16u /* for this many consecutive times */
#define LINGER_SLOW_YIELD_NS NSEC_PER_MSEC
#define LINGER_PAUSE_FACTOR  50u
#define LINGER_PAUSE_MAX_NS  NSEC_PER_SEC

/* The initial state is all zeros. */
struct linger {
	bool worked; /* the caller sets this after a poll that found work */
	uint32_t streak;
	uint64_t idle_since_ns, resume_ns;
};

/* Call after a poll that found no work. Returns whether to yield instead of sleeping. */
static inline bool linger_wanted(struct linger *l, uint64_t now_ns)
{
	if (l->worked) {
		bool steady = now_ns - l->idle_since_ns < LINGER_GAP_NS;

		l->streak = steady ? min_u32(l->streak + 1, LINGER_STREAK) : 0;
		l->idle_since_ns = now_ns;
		l->worked = false;
	}
	return l->streak == LINGER_STREAK && now_ns - l->idle_since_ns < LINGER_NS &&
	       now_ns >= l->resume_ns;
}

/*
 * Yielding to a CPU-bound process costs a whole time slice, whereas a sleeping thread can preempt
 * it. A slow yield therefore suspends lingering for a multiple of the time lost.
 */
static inline void linger_yielded(struct linger *l, uint64_t start_ns, uint64_t end_ns)
{
	uint64_t lost_ns = end_ns - start_ns;

	if (lost_ns >= LINGER_SLOW_YIELD_NS)
		l->resume_ns = end_ns + min_u64(LINGER_PAUSE_FACTOR * lost_ns, LINGER_PAUSE_MAX_NS);
}

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Decides when a thread that polls on its own core yields to the disk. The kernel finishes a
 * durable write in a kernel thread that is bound to the core that took the disk's interrupt. That
 * thread does not preempt a running one, so on a polling core each write would wait for a scheduler
 * tick.
 */
#ifndef CAIRN_DATAPLANE_PORT_DISK_YIELD_H
#define CAIRN_DATAPLANE_PORT_DISK_YIELD_H

#include "replication/core/base.h"
#include "replication/core/time_units.h"

#define DISK_YIELD_NS		(10 * NSEC_PER_USEC)
#define DISK_YIELD_SLOW_NS	NSEC_PER_MSEC
#define DISK_YIELD_PAUSE_FACTOR 4u
#define DISK_YIELD_PAUSE_MAX_NS (50 * NSEC_PER_MSEC)

/* The initial state is all zeros. */
struct disk_yield {
	uint64_t check_ns;
	bool was_writing;
};

/* Returns whether it is time to call disk_yield_wanted. */
static inline bool disk_yield_due(const struct disk_yield *y, uint64_t now_ns)
{
	return now_ns >= y->check_ns;
}

/* Returns true if writes were in flight at this check and at the previous one. */
static inline bool disk_yield_wanted(struct disk_yield *y, uint64_t now_ns, bool writing)
{
	bool overdue = writing && y->was_writing;

	y->was_writing = writing;
	y->check_ns = now_ns + DISK_YIELD_NS;
	return overdue;
}

/* A slow yield went to a CPU-bound process. Pausing keeps that process from taking the core. */
static inline void disk_yield_done(struct disk_yield *y, uint64_t start_ns, uint64_t end_ns)
{
	uint64_t lost_ns = end_ns - start_ns;

	y->check_ns = end_ns + DISK_YIELD_NS;
	if (lost_ns >= DISK_YIELD_SLOW_NS)
		y->check_ns += min_u64(DISK_YIELD_PAUSE_FACTOR * lost_ns, DISK_YIELD_PAUSE_MAX_NS);
}

#endif

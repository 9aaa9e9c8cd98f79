/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Adaptive pacing of log writes. The log measures its disk, and dataplane/rx/gather.c applies the
 * resulting interval to the updates that this node receives from clients.
 *
 * Most disks need no pacing. Many virtual disks, however, allow a fixed number of writes per time
 * slice and then block until the slice ends, for example for 16 ms in every 100 ms. Fewer, larger
 * batches give the same throughput without those stalls. When writes stall, the interval between
 * batches therefore grows until the stalls stop, and then slowly shrinks. If pacing does not help,
 * it is disabled for a while.
 *
 * A load is exempt if waiting does not make its batches larger. That is true of a light load, and
 * of one that sends its next records only when the previous ones are durable, as the sequencer
 * does.
 */
#ifndef CAIRN_STORAGE_PACE_H
#define CAIRN_STORAGE_PACE_H

#include "replication/core/base.h"

#define PACE_FAST_NS	  100000u      /* a disk with a shorter typical write is never paced */
#define PACE_STALL_NS	  3000000u     /* a stall takes at least this long */
#define PACE_STALL_TIMES  8u	       /* and at least this multiple of a typical write */
#define PACE_APART_NS	  20000000u    /* stalls closer together count as one */
#define PACE_EASE_NS	  100000000u   /* the interval shrinks by 1/64 this often */
#define PACE_TIMES_MAX	  4u	       /* maximum interval, in typical write times */
#define PACE_FAILURES_MAX 16u	       /* stalls at that maximum before giving up */
#define PACE_REST_NS	  10000000000u /* how long pacing then stays disabled */
#define PACE_FEW	  4u	       /* batches with fewer records are not paced */
#define PACE_BURSTS	  3u	       /* a wait pays if the batch gathers this many bursts */
#define PACE_VAIN_MAX	  8u	       /* from half of this, the load is exempt */
#define PACE_SKIPS	  32u	       /* batches that are exempt before one waits again */

/* The initial state is all zeros. */
struct pace {
	uint64_t pause_ns;   /* adaptive interval between batch starts, or 0 */
	uint64_t usual_ns;   /* typical write time, excluding stalls */
	uint64_t began_ns;   /* start of the latest batch */
	uint64_t stalled_ns; /* time of the latest stall */
	uint64_t eased_ns;
	uint64_t rest_ns;  /* pacing is disabled until then */
	uint32_t failures; /* consecutive stalls despite the maximum interval */
	uint32_t records;  /* new records in the last durable batch */
	uint32_t gathered; /* updates that wait for the next batch */
	uint32_t bursts;   /* calls of pace_gather that have found more of them */
	uint32_t vain;	   /* counts up for each wait that has not paid, and down for the others */
	uint32_t skips;	   /* batches that are still exempt */
};

/* Records a completed write. `records` counts only those that an operation was waiting for. */
void pace_done(struct pace *p, uint64_t now_ns, uint64_t took_ns, uint32_t records);

/* Call this once per poll iteration, with the number of waiting updates. */
static inline void pace_gather(struct pace *p, uint32_t records)
{
	p->bursts += records > p->gathered;
	p->gathered = records;
}

/* Records the start of a batch. */
void pace_began(struct pace *p, uint64_t now_ns);

/* Returns the adaptive interval that applies to the next batch. */
static inline uint64_t pace_pause_ns(const struct pace *p)
{
	return p->records < PACE_FEW || p->skips != 0 ? 0 : p->pause_ns;
}

/* Returns the earliest time at which to start a batch that is not full. */
static inline uint64_t pace_next_ns(const struct pace *p)
{
	uint64_t interval_ns = pace_pause_ns(p);

	return interval_ns == 0 ? 0 : p->began_ns + interval_ns;
}

#endif

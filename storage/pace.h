/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Adaptive pacing of log writes. The log measures its disk and its rate of records, and
 * dataplane/rx/gather.c applies the resulting interval to the updates that clients send.
 *
 * Most disks need no pacing. Many virtual disks, however, allow a fixed number of writes per time
 * slice and then block until the slice ends, for example for 16 ms in every 100 ms. Fewer, larger
 * batches give the same throughput without those stalls. When stalls recur, the interval becomes
 * the time in which PACE_ROUND records arrive. It grows until the stalls stop, and then slowly
 * shrinks. If pacing does not help, it is disabled for a while.
 *
 * A load is exempt if waiting does not make its rounds larger. That is true of a low rate, and of
 * clients that send their next updates only when the previous ones are durable.
 */
#ifndef CAIRN_STORAGE_PACE_H
#define CAIRN_STORAGE_PACE_H

#include "replication/core/base.h"
#include "replication/core/time_units.h"

/* A disk with a shorter typical write is never paced. */
#define PACE_FAST_NS	  (100 * NSEC_PER_USEC)
#define PACE_STALL_NS	  (3 * NSEC_PER_MSEC)	 /* a stall takes at least this long */
#define PACE_STALL_TIMES  8u			 /* and at least this multiple of a typical write */
#define PACE_APART_NS	  (20 * NSEC_PER_MSEC)	 /* stalls closer together count as one */
#define PACE_RECUR_NS	  (1250 * NSEC_PER_MSEC) /* stalls further apart start no pacing */
#define PACE_EASE_NS	  (100 * NSEC_PER_MSEC)	 /* the interval shrinks by 1/64 this often */
#define PACE_INTERVAL_NS  NSEC_PER_MSEC		 /* maximum interval */
#define PACE_TIMES_MAX	  4u  /* or this many typical write times, if that is longer */
#define PACE_FAILURES_MAX 16u /* frequent stalls at that maximum before giving up */
#define PACE_REST_NS	  (10 * NSEC_PER_SEC) /* how long pacing then stays disabled */
#define PACE_FEW	  8u  /* a light load has fewer records per maximum interval */
#define PACE_MANY	  12u /* updates in a large round */
#define PACE_ROUND	  16u
#define PACE_BURSTS	  3u /* a wait must gather this many bursts to be useful */

/* The initial state is all zeros. */
struct pace {
	uint64_t pause_ns;   /* adaptive interval between rounds, or 0 */
	uint64_t usual_ns;   /* typical write time, excluding stalls */
	uint64_t stalled_ns; /* time of the latest stall */
	uint64_t eased_ns;
	uint64_t rest_ns;  /* pacing is disabled until then */
	uint32_t failures; /* consecutive stalls despite the maximum interval */

	uint64_t sample_ns; /* start of the current measurement of the rate */
	uint32_t records;   /* logged since then */
	uint64_t gap_ns;    /* mean time between records in the previous measurement */
	bool is_light;

	uint64_t began_ns;	    /* start of the latest round */
	uint32_t round;		    /* its updates */
	uint32_t gathered;	    /* updates that wait for the next round */
	uint32_t bursts;	    /* calls of pace_gather that have found more of them */
	uint64_t first_ns, last_ns; /* the times of those calls */
	uint32_t useless;	    /* grows with each wait that has not enlarged its round */
	uint64_t exempt_ns;	    /* rounds do not wait until then */
};

/* Records a completed write. `records` counts only those that an operation was waiting for. */
void pace_done(struct pace *p, uint64_t now_ns, uint64_t took_ns, uint32_t records);

/* Call this once per poll iteration, with the number of waiting updates. */
void pace_gather(struct pace *p, uint64_t now_ns, uint32_t updates);

/* Records the start of a round. */
void pace_began(struct pace *p, uint64_t now_ns);

/* Returns the interval between rounds, or 0 if updates need not be gathered. */
static inline uint64_t pace_pause_ns(const struct pace *p)
{
	return p->is_light ? 0 : p->pause_ns;
}

/* Returns the interval at which clients should send, or 0. */
static inline uint64_t pace_hint_ns(const struct pace *p)
{
	return p->round < PACE_MANY ? 0 : pace_pause_ns(p);
}

/* Returns the earliest time at which to start a round that is not full. */
static inline uint64_t pace_next_ns(const struct pace *p)
{
	return p->began_ns < p->exempt_ns ? 0 : p->began_ns + pace_pause_ns(p);
}

#endif

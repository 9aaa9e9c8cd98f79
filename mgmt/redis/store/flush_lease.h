/* SPDX-License-Identifier: Apache-2.0 */
/* Holds the marker of a flush (replication/core/flush_marker.h). */
#ifndef CAIRN_MGMT_REDIS_STORE_FLUSH_LEASE_H
#define CAIRN_MGMT_REDIS_STORE_FLUSH_LEASE_H

#include "mgmt/redis/store/queue.h"
#include "replication/core/flush_marker.h"
#include "replication/core/time_units.h"

/* How long a gateway relies on a read of the marker. */
#define FLUSH_CACHE_NS (200 * NSEC_PER_MSEC)
#define FLUSH_POLL_NS  (20 * NSEC_PER_MSEC) /* between reads while it waits for a flush */

struct flush_lease {
	/* Set these, and zero the rest. The marker needs its rules and a random, nonzero owner. */
	struct queues *queues;
	struct flush_marker marker;

	bool has_rival; /* another flush held the marker */

	/* Private. */
	void (*done)(struct flush_lease *l, enum outcome outcome);
	struct job job;
	struct alarm alarm;
	bool is_busy, is_outdated, is_ending;
	uint8_t value[FLUSH_BYTES_MAX];
};

/* Returns the marker in an item of FLUSH_MARKER_KEY, or zeros. */
struct flush_marker flush_lease_read(struct item *item);

/*
 * Writes the marker with this stage, calls `done`, and keeps renewing the marker. The outcome is
 * OUTCOME_BUSY if there is a rival. The call may be repeated once `done` has been called.
 */
void flush_lease_hold(struct flush_lease *l, enum flush_stage stage,
		      void (*done)(struct flush_lease *, enum outcome));

/* Call after a hold has ended, even in failure. `done` may free the lease. */
void flush_lease_release(struct flush_lease *l, void (*done)(struct flush_lease *, enum outcome));

#endif

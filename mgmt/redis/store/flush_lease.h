/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Holds the marker of a large flush (replication/core/flush_marker.h). Gateways learn of it first,
 * so that their clients wait instead of being refused by the nodes.
 */
#ifndef CAIRN_MGMT_REDIS_STORE_FLUSH_LEASE_H
#define CAIRN_MGMT_REDIS_STORE_FLUSH_LEASE_H

#include "mgmt/redis/store/queue.h"
#include "replication/core/flush_marker.h"

#define FLUSH_CACHE_NS                                                                          \
	(200 * ALARM_MS)	      /* a gateway relies on a read of the marker for this long \
				       */
#define FLUSH_POLL_NS (20 * ALARM_MS) /* between reads while it waits for a flush */

struct flush_lease {
	/* Set these, and zero the rest. The marker needs its rules and a random, nonzero owner. */
	struct queues *queues;
	struct flush_marker marker;

	bool has_rival; /* another flush held the marker */
	bool is_intact; /* the marker has been held without interruption */

	/* Private. */
	void (*done)(struct flush_lease *l, enum outcome outcome);
	struct job job;
	struct alarm alarm;
	bool is_busy, is_own, is_ending;
	uint8_t value[FLUSH_BYTES_MAX];
};

/* Returns the marker in an item of FLUSH_MARKER_KEY, or zeros. */
struct flush_marker flush_lease_read(struct item *item);

/*
 * Calls `done` with OUTCOME_OK once the edits of the covered keys have stopped, and keeps renewing
 * the marker. After OUTCOME_BUSY with a rival, the call may be repeated.
 */
void flush_lease_acquire(struct flush_lease *l, void (*done)(struct flush_lease *, enum outcome));

/* Call after an acquisition has ended, even in failure. `done` may free the lease. */
void flush_lease_release(struct flush_lease *l, void (*done)(struct flush_lease *, enum outcome));

#endif

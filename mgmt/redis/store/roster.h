/* SPDX-License-Identifier: Apache-2.0 */
/*
 * roster.h: heartbeats between the gateways that serve Sentinel clients.
 *
 * The key .redis/sentinels holds one u32 per gateway, which is 0 until that gateway has joined. A
 * member raises its own number twice per second, and sees the other numbers in the same update. It
 * reports a gateway as lost once that gateway's number has survived several such updates unchanged.
 * An outage of the whole cluster therefore loses no gateway. A cluster that becomes read-only has
 * probably lost a node, and cannot store heartbeats, so each member reports one loss.
 *
 * A number is odd if is_wanted() is true at its gateway. Members stop their heartbeats once that
 * has not been so anywhere for 30 seconds.
 *
 * The key has a fixed size and no TTL, so a full store accepts the updates. It does not exist in a
 * cluster where no client has used Sentinel mode.
 */
#ifndef CAIRN_MGMT_REDIS_STORE_ROSTER_H
#define CAIRN_MGMT_REDIS_STORE_ROSTER_H

#include "mgmt/redis/store/census.h"

struct roster {
	struct queues *queues;
	/* Returns true if a client of this gateway listens for losses. */
	bool (*is_wanted)(struct roster *r);
	void (*lost)(struct roster *r); /* called only if the cluster serves this gateway */

	bool may_create; /* roster_join() was called */
	bool is_member;	 /* a heartbeat was stored */
	bool is_busy, has_failed;
	bool has_listener;	      /* is_wanted(), as of the last heartbeat */
	bool is_read_only;	      /* reported, and no heartbeat has succeeded since */
	uint64_t failed_ns;	      /* end of the last heartbeat if it timed out, or 0 */
	uint64_t needed_ns;	      /* the last roster_join(), or sign of a listener anywhere */
	uint64_t began_ns, stored_ns; /* start of the last heartbeat, and of the last stored one */
	uint32_t own;
	uint32_t read[CENSUS_GATEWAYS], seen[CENSUS_GATEWAYS];
	uint8_t misses[CENSUS_GATEWAYS];
	struct list waiting;
	struct job job;
	struct alarm alarm;
};

/* Set `queues` and the callbacks, and zero the rest, first. */
void roster_init(struct roster *r);
void roster_free(struct roster *r);

/* Start heartbeats. While the key does not exist, they only read it. */
void roster_start(struct roster *r);

/*
 * Like roster_start(), but create the key. Calls w->done, possibly before returning, with
 * OUTCOME_OK once no other gateway can have reported this one as lost since its last heartbeat.
 */
void roster_join(struct roster *r, struct bus_waiter *w);

#endif

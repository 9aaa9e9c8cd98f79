/* SPDX-License-Identifier: Apache-2.0 */
/*
 * group.h: the gateways of one process, one per thread. For keys, users and messages they are as
 * independent as the gateways of different nodes. For connections, limits, settings and statistics
 * they appear as one server.
 *
 * A thread may access other members only between group_lock() and group_unlock(). While it waits in
 * either call, another thread may add, drain or kill its connections, but frees none of them.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_GROUP_H
#define CAIRN_MGMT_REDIS_GATEWAY_GROUP_H

#include "mgmt/redis/store/backend.h"

struct gateway;

struct group {
	struct gateway *member[BACKEND_THREADS_MAX + 1]; /* ends with NULL */
	uint32_t count;
	/* Pauses or resumes all other threads. NULL if there are none. */
	void (*pause_others)(struct group *group, bool pause);
	uint64_t last_id; /* of a connection */
	struct {	  /* INFO reports the command rate since the previous INFO */
		uint64_t ns, commands, per_second;
	} sample;
};

#define GROUP_FOREACH(m, g) \
	for (struct gateway *const *at_ = (g)->group->member, *m; (m = *at_); at_++)

/* Add an initialized gateway that has no connections. A zeroed group is empty. */
void group_join(struct group *group, struct gateway *g);

/* These calls do not nest. */
void group_lock(struct gateway *g);
void group_unlock(struct gateway *g);

/* Return the memory that the other members last reported. This needs no lock. */
size_t group_other_bytes(const struct gateway *g);

/*
 * Report g's memory and update its limit. A member may use what the others leave free, and always
 * an equal share. This needs no lock.
 */
void group_share_memory(struct gateway *g);

/*
 * Choose the member for a new connection, or return NULL to reject it. At the limit, this evicts
 * the oldest connection that has not yet sent an authenticated command. If there is none, the limit
 * may be exceeded by `extra`. The caller holds the lock.
 */
struct gateway *group_admit(struct gateway *g, uint32_t extra);

#endif

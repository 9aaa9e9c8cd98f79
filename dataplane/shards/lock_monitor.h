/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Finds abandoned locks and reports them to the resolver. The monitor starts to watch a
 * transaction when one of its locks refuses a request, or when the sweep finds the lock. Both
 * recur while the lock exists, so the monitor may ignore a lock when its table is full.
 */
#ifndef CAIRN_DATAPLANE_SHARDS_LOCK_MONITOR_H
#define CAIRN_DATAPLANE_SHARDS_LOCK_MONITOR_H

#include "replication/core/lock.h"

#define LOCK_SUSPECTS_MAX 256u

struct lock_suspect {
	uint64_t holder;
	const struct entry *entry; /* may have been unlocked or reused since */
	uint64_t due_ns;	   /* when to report it or, once abandoned, to forget it */
	bool abandoned;		   /* its other locks are reported immediately */
};

struct lock_monitor {
	uint32_t count;
	struct lock_suspect suspects[LOCK_SUSPECTS_MAX];
};

struct shards;

/* The sweep calls this for each locked key. */
void lock_monitor_visit(struct shards *s, const struct entry *e);

/* Collects the replicas' lock activity and reports the locks whose timeout has passed. */
void lock_monitor_housekeep(struct shards *s);

#endif

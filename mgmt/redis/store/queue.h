/* SPDX-License-Identifier: Apache-2.0 */
/*
 * queue.h: a queue of jobs for each key that is in use. A job is a function of the key's item.
 *
 * All jobs that wait are run together, in order, and what they leave is written once: they take
 * effect at that one moment, at which all of them are under way. So a hot key is fast, and only
 * gateways can collide.
 *
 *     run on guesses --> relied on nothing, or on existence --> write, guarded by that --> done
 *           |                                                    ^        | the guard says no
 *           +--> relied on more: read --> run again --> changed -+        +--> run again
 *
 * A write that ends UNKNOWN is never made again, and its jobs end so. It may take effect later,
 * all of them together: that is what their clients were told.
 */
#ifndef CAIRN_MGMT_REDIS_STORE_QUEUE_H
#define CAIRN_MGMT_REDIS_STORE_QUEUE_H

#include "mgmt/redis/store/alarm.h"
#include "mgmt/redis/store/backend.h"
#include "mgmt/redis/store/layout.h"
#include "mgmt/redis/store/outcome.h"

/* It belongs to the queue from queue_add until done is called. */
struct job {
	/* May be called often; the last call counts. Returns the bytes that it then holds. */
	size_t (*run)(struct job *j, struct item *item);
	void (*done)(struct job *j, enum outcome outcome);
	bool needs_version; /* it is run only on an item that is unchanged */
	bool adds;	    /* it is INCRBY delta, which the store can do without a read */
	int64_t delta;

	bool wrote; /* for done: it has changed the item, or has tried to */
	struct cairn_version
		version; /* likewise: that it has left, if no job wrote after it; zeros */
	struct text key;
	struct job *next;
};

struct queues {
	struct backend *backend;
	struct alarms *alarms;
	uint64_t timeout_ns; /* for a job whose turn it is */
	struct table by_name;
	struct list ready;
	struct list large; /* wait for room for a large value */
	uint32_t active;   /* have an operation under way */
	size_t large_bytes;
	void *spare_buffers; /* unused read buffers, linked through their first bytes */
	uint64_t failed_ns;  /* when the time of one ran out last */
	struct {
		uint64_t reads, writes, conflicts, changes, unknown;
	} count;
};

/* queue_init: with backend, alarms, timeout_ns and the table's seed set, all else zero. */
void queue_init(struct queues *all);

/* Frees all memory. No job may be queued. */
void queue_free(struct queues *all);

/* queue_add: the key's text stays until the job is done. queue_add_named: by its name. */
void queue_add(struct queues *all, struct key key, struct job *j);
void queue_add_named(struct queues *all, struct text name, struct job *j);

/* queue_run: begins with what was added; so what comes together goes together. */
void queue_run(struct queues *all);

#endif

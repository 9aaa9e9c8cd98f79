/* SPDX-License-Identifier: Apache-2.0 */
/*
 * queue.h: one job queue per key in use. A job is a function of the key's item (data/item.h).
 *
 * All waiting jobs run as a batch, in order, and their combined result is written once. That write
 * is the linearization point of every job in the batch. A hot key therefore needs few writes, and
 * conflicts arise only between gateways.
 *
 * A batch proceeds as follows:
 *   1. Run the jobs on a guessed item, unless the first is known to need the value.
 *   2. If they relied on more than the key's existence, read the key and run them again.
 *   3. Write any changes, conditional on what the jobs relied on.
 *   4. If the condition fails, run the jobs again. After repeated failures, run them in a
 *      transaction, for which the cluster queues the competing gateways.
 *
 * A write that ends as UNKNOWN is never retried. Its clients receive UNKNOWN, and the whole batch
 * may still take effect later.
 */
#ifndef CAIRN_MGMT_REDIS_STORE_QUEUE_H
#define CAIRN_MGMT_REDIS_STORE_QUEUE_H

#include "mgmt/redis/store/alarm.h"
#include "mgmt/redis/store/backend.h"
#include "mgmt/redis/store/budget.h"
#include "mgmt/redis/store/edited.h"
#include "mgmt/redis/store/layout.h"
#include "mgmt/redis/store/margin.h"
#include "mgmt/redis/store/outcome.h"

#define QUEUE_CONTENDED_SLOTS 256u
#define QUEUE_BATCH_JOBS_MAX  4096u
#define QUEUE_BATCH_BYTES_MAX (4u << 20) /* reply bytes, so that clients can read in between */
#define QUEUE_BATCH_WORK_MAX  (8u << 20) /* item.work, so that other keys are served in between */

/* The queue owns a job from queue_add() until it calls `done`. */
struct job {
	/*
	 * May be called repeatedly; only the last call counts. Returns the bytes that the job
	 * holds.
	 */
	size_t (*run)(struct job *j, struct item *item);
	/* It must not read directly, because the batch's item may be from the latest such read. */
	void (*done)(struct job *j, enum outcome outcome);
	/*
	 * Optional, for a job that only reads the value. At the front of a batch, this one call
	 * replaces `run` and `done`.
	 */
	size_t (*deliver)(struct job *j, const struct item *item);
	bool may_write;	    /* a hint that saves a read of a contended key */
	bool needs_version; /* run only on an unmodified item */
	bool is_periodic;   /* a read of the gateway's own, whose timeout fails no other job */
	/* For queue_add_named(): like a scan, it overtakes other jobs and accepts an undecided key.
	 */
	bool is_listing;
	bool adds; /* equivalent to INCRBY delta, which needs no read */
	int64_t delta;
	uint64_t barrier; /* that a direct read must follow (backend.h); 0 for the next one */
	/* May be NULL. The first run of a job that only deletes assumes it, and needs no read. */
	const struct cairn_version *likely_version;

	bool wrote; /* result: the job changed the item, or tried to */
	struct cairn_version
		version; /* result: the new version if this job wrote last; else zeros */
	struct text key;
	struct job *next;
};

struct queues {
	struct backend *backend;
	struct alarms *alarms;
	struct budget *budget;
	uint64_t timeout_ns; /* counted from when a job reaches the front of its queue */
	struct table by_name;
	struct list ready, urgent;
	struct list large; /* queues waiting for large-value capacity */
	uint32_t active;   /* number of queues with an operation in flight */
	size_t large_bytes;
	void *spare_buffers;   /* unused read buffers, linked through their first bytes */
	uint64_t small_reads;  /* consecutive reads whose value needed no buffer */
	uint64_t failed_ns;    /* time of the most recent timeout */
	uint64_t undecided_ns; /* when an undecided key last failed an operation, or 0 */
	uint64_t served_ns;    /* when a node last executed an operation */
	struct pool pool;      /* also used by the gateway's connections */
	struct margin margin;
	struct edited_values edited;
	struct queue_contended {
		uint64_t hash, until_ns;
		size_t buf_bytes;	    /* of the queue that found the conflicts */
	} contended[QUEUE_CONTENDED_SLOTS]; /* keys whose batches start as transactions */
	struct buffer values;		    /* the encoded writes of the last transaction's run */
	struct {
		uint64_t reads, writes, conflicts, changes, unknown;
	} count;
};

/* The caller first sets the first four fields and by_name.seed, and zeroes the rest. */
void queue_init_all(struct queues *all);

/* Frees all memory. No job may be queued. */
void queue_free_all(struct queues *all);

/*
 * Once an undecided key has outlasted a timeout, reads stop waiting for such keys. Each wait would
 * occupy an operation and delay the commands behind it, and any number of keys may be overdue.
 */
bool queue_expects_undecided(const struct queues *all);

/*
 * The key's text must remain valid until the job completes. queue_add_named() takes the key's name
 * in the cluster instead.
 */
void queue_add(struct queues *all, struct key key, struct job *j);
void queue_add_named(struct queues *all, struct text name, struct job *j);

/*
 * Like queue_add_named(), but the key's operations wait for no other key. At most
 * BACKEND_URGENT_MAX keys may be used this way.
 */
void queue_add_urgent(struct queues *all, struct text name, struct job *j);

/* Like queue_add_urgent(), for a read that must not wait for the key's other jobs. */
void queue_add_overtaking(struct queues *all, struct text name, struct job *j);

struct queue_hold {
	void (*held)(struct queue_hold *hold);
	struct queue *queue;
	bool is_granted;
};

/*
 * Pause a key's queue after at most one more batch, and call `held`, possibly before this returns.
 * queue_release() ends or cancels the hold, and may be repeated. A key has one hold at a time, and
 * a job must not request one.
 */
void queue_hold(struct queues *all, struct text name, struct queue_hold *hold);
void queue_release(struct queue_hold *hold);

/*
 * Start the ready queues, until the budget is spent. Deferring this step lets jobs that arrive
 * together share a batch.
 */
void queue_run(struct queues *all);

/* Returns whether queue_run() would start a queue. */
static inline bool queue_is_due(const struct queues *all)
{
	const bool has_free_operation = all->active < BACKEND_OPERATIONS_MAX;

	return !list_is_empty(&all->urgent) || (!list_is_empty(&all->ready) && has_free_operation);
}

#endif

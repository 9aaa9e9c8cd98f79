/* SPDX-License-Identifier: Apache-2.0 */
/* The state of one queue, which queue_schedule.c starts and whose batches queue.c runs. */
#ifndef CAIRN_MGMT_REDIS_STORE_QUEUE_PRIV_H
#define CAIRN_MGMT_REDIS_STORE_QUEUE_PRIV_H

#include "mgmt/redis/store/queue.h"

struct queue {
	struct table_entry entry;
	struct queues *all;
	struct job *first, **end;
	uint32_t count;
	uint32_t taken; /* number of leading jobs that the operation in flight covers */
	struct list link;
	struct queue_hold *hold; /* takes effect after the current batch */
	struct alarm pause;
	struct backend_waiter waiter;
	uint64_t since_ns; /* when the queue entered its current wait list */
	uint64_t began_ns; /* when the first job's first operation started; 0 if it has not */
	uint64_t barrier;  /* follows all jobs and all responses */

	/* The operation in flight. */
	enum item_knowledge relied;
	bool existed, new_value;
	int64_t delta;
	void *buf;
	size_t buf_bytes; /* size of the read buffer; grows if the value does not fit */
	size_t large_bytes, large_wanted;
	struct queue_txn *txn;
	struct edited_value *edited;
	bool reads_version; /* in place of the value, of which there is an edited copy */
	struct margin_claim claim;

	/* Fallback strategies, enabled after a failure. */
	bool contended, no_adding, no_txns, rewrites;
	uint32_t limit;	     /* on the jobs of the current batch, or 0 */
	uint32_t conflicts;  /* of the current batch */
	uint32_t one_by_one; /* number of jobs to run without batching */
	uint8_t name[];
};

/* Start a batch of the leading jobs, or start the current one again. */
void queue_begin_batch(struct queue *q);

/* Complete the current batch. Then pause or reschedule the queue, or free it if it is empty. */
void queue_finish(struct queue *q, enum outcome outcome);

/* Fail all jobs after a timeout, because the waiting ones would only time out in turn. */
void queue_give_up(struct queue *q, enum outcome outcome);

/* Release the queue's large-value capacity, and restart its batch after a short delay. */
void queue_pause(struct queue *q);

/* Reserve capacity for a large value. If that fails, the queue waits and restarts its batch. */
bool queue_reserve_large(struct queue *q, size_t bytes);

/* Like queue_reserve_large(), for a value that may need no further capacity. */
static inline bool queue_has_space(struct queue *q, size_t bytes)
{
	if (bytes <= BACKEND_SHORT_BYTES || bytes <= q->large_bytes || q->waiter.is_urgent)
		return true;
	return queue_reserve_large(q, bytes);
}

/* Read buffers of the initial size are reused. */
static inline void *queue_take_buffer(struct queues *all, size_t bytes)
{
	void **buffer = all->spare_buffers;

	if (!buffer || bytes != BACKEND_SHORT_BYTES)
		return buffer_alloc(NULL, bytes);
	all->spare_buffers = *buffer;
	return buffer;
}

static inline void queue_return_buffer(struct queues *all, void *buffer, size_t bytes)
{
	if (bytes != BACKEND_SHORT_BYTES) {
		buffer_release(NULL, buffer, 0);
		return;
	}
	*(void **)buffer = all->spare_buffers;
	all->spare_buffers = buffer;
}

/* Remove the first job. Completing it may add jobs, even to this queue. */
static inline struct job *queue_take_first(struct queue *q)
{
	struct job *j = q->first;

	q->first = j->next;
	if (!q->first)
		q->end = &q->first;
	q->count--;
	if (q->taken > 0)
		q->taken--;
	if (q->one_by_one > 0)
		q->one_by_one--;
	q->began_ns = 0;
	return j;
}

static inline void queue_finish_first(struct queue *q, enum outcome outcome)
{
	struct job *j = queue_take_first(q);

	j->done(j, outcome);
}

#endif

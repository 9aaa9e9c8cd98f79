/* SPDX-License-Identifier: Apache-2.0 */
/*
 * confirm.h: reads = "confirmed": how the workers of a node learn that what they have read was the
 * newest. Worker 0, which hosts the view service, asks the voters; questions are numbered. An
 * answer to a client may leave when a majority has granted a question that was made after the value
 * was read (confirmation_done). One question serves all that was read before it, by any worker.
 *
 * No locks: worker 0 writes asked and confirmed, each worker its own wish. In the simulator one
 * thread plays all workers.
 */
#ifndef CAIRN_DATAPLANE_TX_CONFIRM_H
#define CAIRN_DATAPLANE_TX_CONFIRM_H

#include <stdatomic.h>

#include "replication/core/types.h"

struct confirm_wish {
	/* Of a question that this worker waits for. */
	_Alignas(THREAD_LINE_BYTES) _Atomic uint64_t number;
};

struct confirm_board {
	/* Newest question made; not one frame of it may leave before. */
	_Alignas(THREAD_LINE_BYTES) _Atomic uint64_t asked;
	_Atomic uint64_t confirmed;
	struct confirm_wish wish[WORKERS_MAX];
};

/* confirm_tell: worker 0, after each step of the service and before anything of it is sent. */
static inline void confirm_tell(struct confirm_board *b, uint64_t asked, uint64_t confirmed)
{
	if (atomic_load_explicit(&b->asked, memory_order_relaxed) != asked) {
		atomic_store_explicit(&b->asked, asked, memory_order_relaxed);
		/* Who does not see this yet has read before whatever is sent now. */
		atomic_thread_fence(memory_order_seq_cst);
	}
	if (atomic_load_explicit(&b->confirmed, memory_order_relaxed) != confirmed)
		atomic_store_explicit(&b->confirmed, confirmed, memory_order_release);
}

/* confirm_next: the question that will speak for all that the calling worker has read so far. */
static inline uint64_t confirm_next(const struct confirm_board *b)
{
	atomic_thread_fence(memory_order_seq_cst);
	return atomic_load_explicit(&b->asked, memory_order_acquire) + 1;
}

static inline uint64_t confirm_done(const struct confirm_board *b)
{
	return atomic_load_explicit(&b->confirmed, memory_order_acquire);
}

static inline void confirm_want(struct confirm_board *b, uint16_t worker, uint64_t number)
{
	atomic_store_explicit(&b->wish[worker].number, number, memory_order_relaxed);
}

/* Returns the latest round that any worker has requested. */
static inline uint64_t confirm_wanted(const struct confirm_board *b, uint16_t worker_count)
{
	uint64_t round = 0;

	for (uint16_t i = 0; i < worker_count; i++)
		round = max_u64(round,
				atomic_load_explicit(&b->wish[i].number, memory_order_relaxed));
	return round;
}

#endif

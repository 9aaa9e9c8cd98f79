/* SPDX-License-Identifier: Apache-2.0 */
/*
 * contention.h: decides when the executor may start tasks that write.
 *
 * Overlapping transactions of different gateways each get some of their locks, and need many rounds
 * to sort that out. A gateway whose tasks keep meeting locks therefore waits for a turn (turn.h),
 * and then starts all waiting tasks together. Turns hide conflicts, so it stops taking them after a
 * while and measures again. It stops earlier if they take longer than the conflicts did.
 *
 * Turns only delay tasks, and only for a limited time. Atomicity and order do not depend on them.
 */
#ifndef CAIRN_MGMT_REDIS_STORE_CONTENTION_H
#define CAIRN_MGMT_REDIS_STORE_CONTENTION_H

#include "mgmt/redis/store/queue.h"

enum contention_state {
	CONTENTION_IDLE,
	CONTENTION_WAITING,  /* for a turn */
	CONTENTION_STARTING, /* the turn's transactions */
	CONTENTION_RUNNING,
};

struct contention {
	struct queues *queues;
	enum contention_state state;
	uint64_t turn;	  /* number of the latest turn, counted from 1 */
	uint32_t running; /* its transactions in flight */
	struct list waiter, granted;
	struct alarm turn_limit;
	double conflicts, latency_ns; /* moving averages per task, without turns */
	uint64_t until_ns;	      /* end of the period with turns */
	uint64_t retry_ns;	      /* no period starts before this time */
	uint64_t deferred_ns;	      /* since when a task has been waiting, or UINT64_MAX */
	double saved_ns;	      /* by the turns of this period */
};

void contention_init(struct contention *c, struct queues *queues);

/* The executor starts tasks only between begin and end, and also calls them if they are due. */
bool contention_is_due(const struct contention *c);
void contention_begin(struct contention *c);
void contention_end(struct contention *c);

/* Return false if a task that writes must wait. Offer it again once contention_may_admit(). */
bool contention_admits(struct contention *c);
bool contention_may_admit(const struct contention *c);

/*
 * Report the start and the end of a transaction. Pass the first call's result to the second.
 * Neither calls the backend.
 */
uint64_t contention_enter(struct contention *c);
void contention_leave(struct contention *c, uint64_t turn);

/* Report a transaction's lock conflicts, and the mean latency of its tasks. */
void contention_note(struct contention *c, uint32_t tasks, uint32_t conflicts, uint64_t latency_ns);

/*
 * Take no turns for a while, because a task found that an earlier read was stale. With turns, the
 * other gateways would write between every such read and its task.
 */
void contention_suspend(struct contention *c);

#endif

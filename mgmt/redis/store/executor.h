/* SPDX-License-Identifier: Apache-2.0 */
/*
 * executor.h: runs tasks with several keys as cluster transactions.
 *
 * A task that only overwrites its keys is blind. The cluster's sequencer orders such tasks, so they
 * start immediately, and those that arrive together share a request.
 *
 * Other tasks would invalidate each other's reads. They wait in order of arrival at one gate per
 * key, and tasks that had to wait for each other share a transaction. Such a transaction also holds
 * its keys' queues, so it alternates with the batches of single-key jobs. Only the cluster ensures
 * atomicity, so a slow transaction gives up its holds.
 *
 * A task enters all of its gates in one step, and queues never wait for gates, so there is no
 * deadlock.
 */
#ifndef CAIRN_MGMT_REDIS_STORE_EXECUTOR_H
#define CAIRN_MGMT_REDIS_STORE_EXECUTOR_H

#include "mgmt/redis/store/task.h"

struct executor_lane {
	struct list candidates; /* tasks that may be able to start */
	size_t load;		/* bounds the memory and the locks of the transactions in flight */
};

struct executor {
	struct queues *queues;
	struct table gates;
	struct table blind_gates;	   /* of the blind batch that is being formed */
	struct list blind;		   /* blind tasks that have yet to start */
	struct executor_lane small, large; /* so that bulk work does not delay small tasks */
	uint64_t old_until_ns;		   /* until then, assume that a node lacks transactions */
	struct account items;		   /* the values that the current run has built */
	struct {
		uint64_t transactions, snapshots;
	} count;
};

void executor_init(struct executor *e, struct queues *queues);

/* No task may be in flight. */
void executor_free(struct executor *e);

/* For task_start(). */
void executor_add(struct executor *e, struct task *t);

/* Start transactions. Deferring this step lets tasks that arrive together share one. */
void executor_run(struct executor *e);
bool executor_is_due(const struct executor *e);

#endif

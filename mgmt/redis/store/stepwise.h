/* SPDX-License-Identifier: Apache-2.0 */
/*
 * stepwise.h: runs a task without a transaction, when the cluster cannot commit one.
 *
 * The gateway reads all keys, runs the task, and writes the modified keys one at a time, each
 * conditional on the version read. Deletions come last, so that a gateway crash loses no value. On
 * a conflict it rolls back the earlier writes and retries. Of two clients that rename the same key
 * or take the same locks, only one succeeds.
 *
 * This is not atomic: other clients can see a partial result, and a crash can leave one.
 */
#ifndef CAIRN_MGMT_REDIS_STORE_STEPWISE_H
#define CAIRN_MGMT_REDIS_STORE_STEPWISE_H

#include "mgmt/redis/store/task.h"

/*
 * Like task_start(), but the task must have keys and may end with OUTCOME_PARTLY. With `is_full`, a
 * task that would add data or change several values fails with OUTCOME_FULL before its first write.
 */
void stepwise_start(struct task *t, bool is_full);

#endif

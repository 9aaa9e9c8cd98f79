/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sequence.h: runs an EXEC, a part of a pipeline or a single command in order, in as few atomic
 * chunks (chunk.h) as possible. If the cluster refuses a chunk, the sequence divides it:
 *
 *   refusal                  several commands    MGET, MSET, DEL, EXISTS   another command
 *   too large                halves              halves (fanout.h)         store/stepwise.h
 *   old node or full store   one key at a time   single keys (fanout.h)    store/stepwise.h
 *
 * A script that is too large fails instead, as does an EXEC or a command that would add data to a
 * full store. With WATCH or [redis] exec = "atomic", only pipelines are divided. A pipeline also
 * continues one key at a time if other gateways keep its keys locked.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_SEQUENCE_H
#define CAIRN_MGMT_REDIS_GATEWAY_SEQUENCE_H

#include "mgmt/redis/gateway/request.h"

/* Run and finish `count` linked data commands. After a timeout, the remaining ones fail. */
void sequence_begin(struct request *first, uint32_t count);

/* Run and clear the connection's transaction, and finish `exec`. The first failure ends it. */
void sequence_begin_exec(struct request *exec);

#endif

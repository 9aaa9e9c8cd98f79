/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sequence.h: runs an EXEC or a single command as one atomic chunk (chunk.h), or a part of a
 * pipeline as several, in order. If the cluster refuses a pipeline's chunk because it is too large,
 * the sequence halves it. After any other refusal, it continues one key at a time.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_SEQUENCE_H
#define CAIRN_MGMT_REDIS_GATEWAY_SEQUENCE_H

#include "mgmt/redis/gateway/request.h"

/* Run and finish `count` linked data commands. After a timeout, the remaining ones fail. */
void sequence_begin(struct request *first, uint32_t count);

/* Run and clear the connection's transaction, and finish `exec`. */
void sequence_begin_exec(struct request *exec);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* eval_keyspace.h: KEYS, SCAN, DBSIZE, RANDOMKEY, FLUSHDB and FLUSHALL inside a script. */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_EVAL_KEYSPACE_H
#define CAIRN_MGMT_REDIS_GATEWAY_EVAL_KEYSPACE_H

#include "mgmt/redis/gateway/execution/scope.h"

/* Write r's reply. Returns false if the scope lacks a listing or a key, which ends the run. */
bool eval_keyspace_run(struct scope *s, struct request *r, uint64_t random);

#endif

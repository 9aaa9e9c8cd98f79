/* SPDX-License-Identifier: Apache-2.0 */
/*
 * split.h: MGET, MSET, DEL and EXISTS of several keys: one command for each key, many at once, and
 * their replies joined.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_FANOUT_H
#define CAIRN_MGMT_REDIS_GATEWAY_FANOUT_H

#include "mgmt/redis/gateway/request.h"

/* So many are in their keys' queues when fanout_begin returns; the others follow. */
#define FANOUT_WINDOW 256u

request_function fanout_begin;

#endif

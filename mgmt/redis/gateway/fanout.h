/* SPDX-License-Identifier: Apache-2.0 */
/*
 * fanout.h: MGET, MSET, DEL and EXISTS with several keys. The command runs concurrently on each key
 * and the replies are merged. It is not atomic across keys.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_FANOUT_H
#define CAIRN_MGMT_REDIS_GATEWAY_FANOUT_H

#include "mgmt/redis/gateway/request.h"

/* Maximum number of keys in flight. fanout_begin() queues this many before it returns. */
#define FANOUT_WINDOW 256u

request_function fanout_begin;

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * fanout.h: an MGET, MSET, DEL or EXISTS that cannot be one transaction. The command runs on
 * consecutive ranges of its keys, each of them atomically, and the replies are merged.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_FANOUT_H
#define CAIRN_MGMT_REDIS_GATEWAY_FANOUT_H

#include "mgmt/redis/gateway/request.h"

/* Without transactions, this many single keys run concurrently. */
#define FANOUT_WINDOW 256u

/* Run and finish the request. Set `single_keys` if the cluster has refused transactions. */
void fanout_begin(struct request *r, bool single_keys);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* Serves reads from the local node's memory, without a request (docs/design/direct-reads.md). */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_EXECUTION_DIRECT_H
#define CAIRN_MGMT_REDIS_GATEWAY_EXECUTION_DIRECT_H

#include "mgmt/redis/gateway/request.h"

/* Return true if the admitted request has been finished, which may have freed it. */
bool direct_read(struct request *r);

/*
 * Call before starting r. If it is a GET that further GETs follow in the connection's input,
 * prefetch their keys so that the cache misses overlap. Returns the number of those further GETs.
 */
uint32_t direct_prefetch(const struct request *r);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sentinel.h: the discovery commands of Redis Sentinel. Every gateway that reaches its cluster
 * accepts writes, so it names itself as the master, at the address that the client connected to.
 * The replies reveal nothing else and therefore need no authentication.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_SENTINEL_H
#define CAIRN_MGMT_REDIS_GATEWAY_SENTINEL_H

#include "mgmt/redis/gateway/request.h"

request_function sentinel_address, sentinel_master, sentinel_masters, sentinel_none;

/* Return true for the channels and patterns that Sentinel clients subscribe to. Any user may. */
bool sentinel_is_event(struct text name);

#endif

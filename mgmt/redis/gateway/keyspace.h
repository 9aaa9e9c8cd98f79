/* SPDX-License-Identifier: Apache-2.0 */
/*
 * keyspace.h: commands that scan a database: SCAN, KEYS, RANDOMKEY, DBSIZE, FLUSHDB and FLUSHALL.
 * They do not block other clients, and list or delete only keys that the user may access.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_KEYSPACE_H
#define CAIRN_MGMT_REDIS_GATEWAY_KEYSPACE_H

#include "mgmt/redis/gateway/request.h"

request_function keyspace_scan, keyspace_keys, keyspace_random, keyspace_size, keyspace_flush;

#endif

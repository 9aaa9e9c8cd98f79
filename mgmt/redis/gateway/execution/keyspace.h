/* SPDX-License-Identifier: Apache-2.0 */
/*
 * keyspace.h: commands that scan a database: SCAN, KEYS, RANDOMKEY, DBSIZE, FLUSHDB and FLUSHALL.
 * They do not block other clients, and list or delete only keys that the user may access.
 *
 * A flush first records the version of every key, and then deletes the keys that still have those
 * versions. It therefore never deletes a write that follows its first visible effect.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_KEYSPACE_H
#define CAIRN_MGMT_REDIS_GATEWAY_KEYSPACE_H

#include "mgmt/redis/gateway/request.h"

request_function keyspace_scan, keyspace_keys, keyspace_random, keyspace_size, keyspace_flush;

struct keyspace_scan {
	int64_t cursor, count;
	struct text pattern, type; /* type.data is NULL without TYPE */
};

/* Parse the arguments of SCAN, or of FLUSHDB and FLUSHALL. Both return false with an error reply.
 */
bool keyspace_parse_scan(struct request *r, struct keyspace_scan *ret);
bool keyspace_parse_flush(struct request *r);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * keyspace.h: scans a database for SCAN, KEYS, RANDOMKEY and DBSIZE, and for flush.h. A scan does
 * not block other clients, and lists or deletes only keys that the user may access.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_KEYSPACE_H
#define CAIRN_MGMT_REDIS_GATEWAY_KEYSPACE_H

#include "mgmt/common/version_set.h"
#include "mgmt/redis/gateway/request.h"

request_function keyspace_scan, keyspace_keys, keyspace_random, keyspace_size;

struct keyspace_scan {
	int64_t cursor, count;
	struct text pattern, type; /* type.data is NULL without TYPE */
};

/* Parse the arguments of SCAN. Returns false with an error reply. */
bool keyspace_parse_scan(struct request *r, struct keyspace_scan *ret);

/* A scan for a flush. The caller initializes and frees `task` and `versions`. */
struct keyspace_pass {
	struct request *request;
	bool all_databases;
	void (*done)(struct keyspace_pass *p, enum outcome outcome);
	struct task task;
	struct version_set versions;
	bool has_kept; /* a key had a version that is not in `versions` */
};

/* Add all keys to the task, or end with OUTCOME_OVER_LIMIT. */
void keyspace_collect(struct keyspace_pass *p);

/* Record the versions of all keys, and then delete the keys that still have them. */
void keyspace_delete_unchanged(struct keyspace_pass *p);

#endif

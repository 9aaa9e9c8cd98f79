/* SPDX-License-Identifier: Apache-2.0 */
/*
 * keyspace.h: scans a database for SCAN, KEYS, RANDOMKEY and DBSIZE, and for flush.h. A scan does
 * not block other clients, and lists or deletes only keys that the user may access and that are
 * in the connection's share.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_KEYSPACE_H
#define CAIRN_MGMT_REDIS_GATEWAY_KEYSPACE_H

#include "mgmt/common/version_set.h"
#include "mgmt/redis/gateway/request.h"

request_function keyspace_scan, keyspace_keys, keyspace_random, keyspace_size;

/* CLUSTER COUNTKEYSINSLOT and CLUSTER GETKEYSINSLOT. */
request_function keyspace_slot;

struct keyspace_scan {
	int64_t cursor, count;
	struct text pattern, type; /* type.data is NULL without TYPE */
};

/* Parse the arguments of SCAN. Returns false with an error reply. */
bool keyspace_parse_scan(struct request *r, struct keyspace_scan *ret);

#define FLUSH_WINDOW 512u /* a flush's scan pauses while this many deletes are unfinished */

/* A scan for a flush. The caller initializes and frees `versions`. */
struct keyspace_pass {
	struct request *request;
	uint16_t databases; /* a bitmap, which includes the request's */
	void (*done)(struct keyspace_pass *p, enum outcome outcome);
	struct version_set versions;

	size_t keys_max; /* keyspace_record() ends with OUTCOME_OVER_LIMIT beyond either limit */
	uint64_t end_ns;
	bool ignores_locks; /* because nodes still grant them */

	const uint32_t *writers; /* by node, as in struct flush_probe */
	bool has_stray;		 /* a key was kept whose version is from none of those writers */

	/* Private. */
	uint32_t searches; /* that have not ended */
	enum outcome outcome;
};

/* Record the versions of all keys. Ends with OUTCOME_BUSY if a transaction has locked one. */
void keyspace_record(struct keyspace_pass *p);

/* Delete the keys that still have their recorded versions. */
void keyspace_delete_unchanged(struct keyspace_pass *p);

#endif

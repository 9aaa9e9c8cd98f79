/* SPDX-License-Identifier: Apache-2.0 */
/*
 * redis_scan.h: reads one database of a Redis source in batches, using only read commands. Sizes
 * are queried before values, which bounds the memory of both this process and the server.
 *
 * A key's value and TTL are not read atomically. The verification pass detects a change in between.
 */
#ifndef CAIRN_MGMT_KV_REDIS_SCAN_H
#define CAIRN_MGMT_KV_REDIS_SCAN_H

#include "mgmt/import/redis/redis_entry.h"
#include "mgmt/import/redis/redis_link.h"

struct redis_scan {
	struct redis_link *link;
	uint32_t target_db;
	bool has_field_ttls; /* INFO reports some in this database */
	/*
	 * Receives entries that are pending, gone or skipped. SCAN may return a key more than once.
	 * Returns false to stop the scan.
	 */
	bool (*consume)(void *user, struct redis_entry *entries, size_t count);
	void *user;
	bool no_memory_usage, no_field_ttls; /* the server turned out to lack these commands */
};

/* Scan the link's current database. Returns false if the link failed or `consume` stopped it. */
bool redis_scan_run(struct redis_scan *s);

#endif

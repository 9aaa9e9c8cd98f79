/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What nodes know about hosted databases (docs/design/hosted-space.md): the keys that may use
 * reserved space, and the catalog that states how much is reserved.
 */
#ifndef CAIRN_REPLICATION_CORE_SPACE_HOSTED_SPACE_H
#define CAIRN_REPLICATION_CORE_SPACE_HOSTED_SPACE_H

#include "replication/core/base.h"

#define HOSTED_CATALOG_KEY ".redis/hosted" /* also the prefix of the owner records */
#define HOSTED_LOG_PREFIX  "hosted."	   /* of the names of their logs */

/*
 * The catalog is an array of records. Each starts with the u64 bytes and the u64 keys that it
 * reserves on every node. mgmt/hosted/hosted_catalog.h defines the rest.
 */
#define HOSTED_MAX	    8u
#define HOSTED_RECORD_BYTES 96u
#define HOSTED_BUDGET_AT    56u /* the offset of the u64 memory budget */

/* Returns the part of a reservation that needs no memory if a spill file can hold it. */
static inline uint64_t hosted_snapshot_bytes(uint64_t reserved_bytes, uint64_t budget_bytes)
{
	return 2 * min_u64(budget_bytes, reserved_bytes / 2);
}

static inline bool hosted_owns_key(const uint8_t *key, uint32_t key_bytes)
{
	static const char records[] = HOSTED_CATALOG_KEY, logs[] = ".redis/log/" HOSTED_LOG_PREFIX;

	if (key_bytes < sizeof(records) - 1 || key[0] != '.')
		return false;
	return memcmp(key, records, sizeof(records) - 1) == 0 ||
	       (key_bytes >= sizeof(logs) - 1 && memcmp(key, logs, sizeof(logs) - 1) == 0);
}

#endif

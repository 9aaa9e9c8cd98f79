/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The backup of release 0.2.0 does not see hidden keys, so it would silently omit leases, logs and
 * hosted databases. Only backups use a lock watch (changes.h). A node that holds such data
 * therefore refuses a lock watch without CHANGES_HIDDEN, which makes that backup fail.
 */
#ifndef CAIRN_REPLICATION_CORE_HIDDEN_DATA_H
#define CAIRN_REPLICATION_CORE_HIDDEN_DATA_H

#include "replication/core/expiry/lease_record.h"
#include "replication/core/space/hosted_space.h"

/* With CHANGES_LOCKS: the client's backup includes hidden keys. Earlier releases reject it. */
#define CHANGES_HIDDEN 0x10u

/*
 * Returns whether the key is a lease's list, a log's head or the catalog of hosted databases. Other
 * hidden keys are useless without one of these, and may outlive it.
 */
static inline bool hidden_is_data(const uint8_t *key, uint32_t key_bytes)
{
	static const char head[] = "/head";
	const uint32_t head_bytes = sizeof(head) - 1;

	if (hidden_prefix_bytes(key, key_bytes) == 0)
		return false;
	if (hidden_match(key, key_bytes, HIDDEN_LOGS))
		return memcmp(key + key_bytes - head_bytes, head, head_bytes) == 0;
	return lease_record_of(key, key_bytes) == LEASE_RECORD_LIST ||
	       hidden_match(key, key_bytes, HOSTED_CATALOG_KEY) == key_bytes;
}

#endif

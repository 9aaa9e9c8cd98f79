/* SPDX-License-Identifier: Apache-2.0 */
/*
 * disposable_keys.h: internal keys that describe running processes or serve as a cache. They are
 * not data, so a backup omits them, a restore skips them, and a cluster that has no other keys
 * counts as empty.
 */
#ifndef CAIRN_MGMT_BACKUP_DISPOSABLE_KEYS_H
#define CAIRN_MGMT_BACKUP_DISPOSABLE_KEYS_H

#include <string.h>

#include "dataplane/client/include/cairn.h"
#include "replication/core/base.h"
#include "replication/core/expiry/lease_record.h"
#include "replication/core/hidden.h"

#define RESTORE_MARKER_PREFIX ".redis/restore/"
/* Exists only in encrypted backups, and holds the cluster's settings and secrets. */
#define RESTORE_DESCRIPTION_KEY RESTORE_MARKER_PREFIX "cluster"

static inline bool key_is_of_log(struct cairn_bytes key)
{
	return hidden_match(key.data, (uint32_t)key.bytes, HIDDEN_LOGS) != 0;
}

static inline bool key_is_description(struct cairn_bytes key)
{
	return hidden_match(key.data, (uint32_t)key.bytes, RESTORE_DESCRIPTION_KEY) == key.bytes;
}

static inline bool key_is_disposable(struct cairn_bytes key)
{
	static const char *const prefixes[] = {
		RESTORE_MARKER_PREFIX, ".redis/messages",     ".redis/scripts",
		".redis/sentinels",    ".redis/subscribers/", ".redis/turns/",
		".redis/hosted/",      ".redis/flush",	      ".redis/journal/",
	};
	uint8_t lease = lease_record_of(key.data, (uint32_t)key.bytes);

	if (lease != LEASE_RECORD_NONE) /* see restore_leases.h */
		return lease != LEASE_RECORD_LIST;
	if (!hidden_match(key.data, (uint32_t)key.bytes, ".redis/"))
		return false;
	for (size_t i = 0; i < ARRAY_LEN(prefixes); i++)
		if (key.bytes >= strlen(prefixes[i]) &&
		    memcmp(key.data, prefixes[i], strlen(prefixes[i])) == 0)
			return true;
	return false;
}

#endif

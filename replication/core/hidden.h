/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The prefixes of the records that libcairn keeps for its own features. A scan, count or prefix
 * watch sees such a record only if its own prefix starts with the record's hidden prefix.
 */
#ifndef CAIRN_REPLICATION_CORE_HIDDEN_H
#define CAIRN_REPLICATION_CORE_HIDDEN_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#define HIDDEN_LEASES ".redis/{lease}/"
#define HIDDEN_LOGS   ".redis/log/"
#define HIDDEN_HOSTED ".redis/hosted"
#define HIDDEN_CUTS   ".redis/restore/cuts/"

/* A flag of SCAN that selects hidden keys too, for backups. */
#define WIRE_HIDDEN 0x08u

static inline uint32_t hidden_match(const uint8_t *key, uint32_t key_bytes, const char *prefix)
{
	uint32_t bytes = (uint32_t)strlen(prefix);

	return key_bytes >= bytes && memcmp(key, prefix, bytes) == 0 ? bytes : 0;
}

/* Returns the length of the key's hidden prefix, or 0 if it has none. */
static inline uint32_t hidden_prefix_bytes(const uint8_t *key, uint32_t key_bytes)
{
	if (key_bytes == 0 || key[0] != '.')
		return 0;
	return hidden_match(key, key_bytes, HIDDEN_LEASES) +
	       hidden_match(key, key_bytes, HIDDEN_LOGS) +
	       hidden_match(key, key_bytes, HIDDEN_HOSTED) +
	       hidden_match(key, key_bytes, HIDDEN_CUTS);
}

#endif

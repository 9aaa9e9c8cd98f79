/* SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_REPLICATION_CORE_ABSENT_H
#define CAIRN_REPLICATION_CORE_ABSENT_H

#include "replication/core/entry.h"

/* Returns a read-only stand-in for a key without an entry, for a proof of absence of that key. */
static inline struct entry entry_absent(const uint8_t *key, uint16_t key_bytes)
{
	return (struct entry) { .blob = (uint8_t *)(uintptr_t)key, .key_bytes = key_bytes };
}

#endif

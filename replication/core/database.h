/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The key spaces whose sizes a node maintains, which are the Redis gateway's databases. Database 0
 * has the keys outside DATABASE_PREFIX, and database N has those under DATABASE_PREFIX "N/".
 */
#ifndef CAIRN_REPLICATION_CORE_DATABASE_H
#define CAIRN_REPLICATION_CORE_DATABASE_H

#include "replication/core/hidden.h"

#define DATABASE_PREFIX ".redis/"
#define DATABASE_COUNT	16u
#define DATABASE_NONE	DATABASE_COUNT

/* Returns the length of the prefix that the database's keys have, or lack in database 0. */
static inline uint32_t database_prefix_bytes(uint32_t database)
{
	return (uint32_t)strlen(DATABASE_PREFIX) + (database == 0 ? 0 : database < 10 ? 2 : 3);
}

static inline uint32_t database_of(const uint8_t *key, uint32_t key_bytes)
{
	uint32_t at = hidden_match(key, key_bytes, DATABASE_PREFIX), database = 0;

	if (at == 0)
		return 0;
	while (at < key_bytes && key[at] >= '0' && key[at] <= '9' && database < DATABASE_COUNT)
		database = 10 * database + (key[at++] - (uint32_t)'0');
	if (at == key_bytes || key[at] != '/' || at + 1 != database_prefix_bytes(database))
		return DATABASE_NONE;
	return database < DATABASE_COUNT ? database : DATABASE_NONE;
}

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * redis_settings.h: the settings of a migration's source that change what its applications see.
 */
#ifndef CAIRN_MGMT_IMPORT_REDIS_REDIS_SETTINGS_H
#define CAIRN_MGMT_IMPORT_REDIS_REDIS_SETTINGS_H

#include "mgmt/import/redis/redis_info.h"

#define REDIS_SETTINGS_BYTES 128u

/* The settings that a hosted database can take over. */
struct redis_settings {
	uint64_t maxmemory;
	char policy[REDIS_SETTINGS_BYTES]; /* empty if the source never evicts */
	char events[REDIS_SETTINGS_BYTES];
};

/*
 * Reads those settings, and prints a note for each other one that is not the default, or if the
 * source does not reveal them. A failure of the connection sets l->rc.
 */
struct redis_settings redis_settings_review(struct redis_link *l, const struct redis_info *info);

#endif

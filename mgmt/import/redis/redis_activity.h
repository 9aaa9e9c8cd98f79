/* SPDX-License-Identifier: Apache-2.0 */
/*
 * redis_activity.h: detects writes to a source by its count of unsaved changes. Unlike the
 * replication offset, that count ignores pings, published messages and expiring keys.
 */
#ifndef CAIRN_MGMT_IMPORT_REDIS_REDIS_ACTIVITY_H
#define CAIRN_MGMT_IMPORT_REDIS_REDIS_ACTIVITY_H

#include "mgmt/import/redis/redis_info.h"

#define REDIS_ACTIVITY_QUIET_MS 2000u /* without a write, for the writers to count as stopped */

struct redis_activity {
	uint64_t taken_ms; /* by clock_now_ms() */
	uint64_t changes;  /* since the start of the last completed save */
	uint64_t server;   /* changes if the server restarts, is replaced or gets another role */
	uint64_t saved_s;
	bool is_saving;
	bool has_backlog; /* every write advances the offset */
	uint64_t offset;  /* of the replication stream */
	uint64_t blocked; /* clients in commands such as BRPOP */
};

enum redis_activity_verdict {
	REDIS_ACTIVITY_QUIET,
	REDIS_ACTIVITY_WRITTEN,
	REDIS_ACTIVITY_UNKNOWN, /* a save has reset the count, or `server` has changed */
};

struct redis_activity redis_activity_of(const struct redis_info *info);
enum redis_activity_verdict redis_activity_between(const struct redis_activity *before,
						   const struct redis_activity *after);

#endif

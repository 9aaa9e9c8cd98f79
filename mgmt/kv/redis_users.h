/* SPDX-License-Identifier: Apache-2.0 */
/*
 * redis_users.h: reports the Redis users that a restore leaves out or replaces. The gateway stores
 * all users in one key, one per line, so a restore keeps either the cluster's list or the backup's.
 */
#ifndef CAIRN_MGMT_KV_REDIS_USERS_H
#define CAIRN_MGMT_KV_REDIS_USERS_H

#include <stdbool.h>

#include "dataplane/client/include/cairn.h"
#include "mgmt/common/feedback.h"

#define REDIS_USERS_KEY ".redis/users"

struct redis_users {
	bool known; /* the cluster's list could be read */
	size_t bytes;
	char text[CAIRN_LARGE_BYTES_MAX];
};

bool redis_users_is_key(struct cairn_bytes key);

/* Read the cluster's list. No other operation may be in flight on the client. */
void redis_users_read(struct redis_users *u, struct cairn *client);

/* Warn about the users of whichever list was discarded, unless the other list has them too. */
void redis_users_warn(const struct redis_users *cluster, struct cairn_bytes backup, bool restored,
		      struct feedback *o);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * logs.h: SLOWLOG and ACL LOG, over all gateways (journal.h). No entry contains a value or a
 * password. A reader sees another user's keys and channels only if it may use all keys.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_LOGS_H
#define CAIRN_MGMT_REDIS_GATEWAY_LOGS_H

#include "mgmt/redis/gateway/admin/settings.h"
#include "mgmt/redis/store/journal.h"

#define LOGS_SLOW_US 10000 /* the defaults, as in Redis */
#define LOGS_ENTRIES 128u

struct logs {
	struct journal slow, refused;
};

void logs_init(struct gateway *g);
void logs_free(struct logs *l);

/* Make a thread use the entries of its group's first member. */
void logs_join(struct logs *l, struct logs *first);

static inline bool logs_is_slow(const struct settings *s, uint64_t lasted_ns)
{
	return s->slow_us >= 0 && lasted_ns / NSEC_PER_USEC >= (uint64_t)s->slow_us;
}

void logs_add_slow(const struct connection *c, const struct command *command,
		   const struct text *argv, uint32_t argc, uint64_t lasted_ns);

/* `reason` is auth, command, key, channel or database. `user` is NULL if it is unknown. */
void logs_add_refusal(const struct request *r, const struct user *user, const char *reason,
		      struct text object);

request_function logs_slow_get, logs_slow_length, logs_slow_reset, logs_acl;

#endif

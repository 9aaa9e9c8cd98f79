/* SPDX-License-Identifier: Apache-2.0 */
/*
 * user.h: an ACL user, with passwords and Redis-style rules for commands, keys and channels. As in
 * Redis, passwords are stored as plain SHA-256 hashes, so they should be long and random.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_USER_H
#define CAIRN_MGMT_REDIS_GATEWAY_USER_H

#include "mgmt/redis/gateway/acl/user_line.h"
#include "mgmt/redis/gateway/command.h"
#include "mgmt/redis/resp/table.h"

#define USER_NO_HOME 0xffu

/* Each list holds the text of its rules as fields (buffer_add_field). */
enum user_list {
	USER_PASSWORDS,
	USER_HOSTED,	/* if there are any, the only databases that the user may use */
	USER_DATABASES, /* at most one rule, which confines the user to databases of the gateway */
	USER_KEYS,
	USER_CHANNELS,
	USER_COMMANDS,
	USER_LISTS,
};

struct user {
	struct table_entry entry; /* keyed by user name */
	uint32_t references;
	bool is_on;
	bool needs_no_password;
	bool has_all_keys;
	uint16_t databases; /* a bitmap of those that the user may use at the gateway */
	/*
	 * The first database in USER_DATABASES, or USER_NO_HOME without such a rule. The user's
	 * connections start in it, and its channels belong to it.
	 */
	uint8_t home;
	bool may[COMMANDS_MAX];
	struct buffer list[USER_LISTS];
	struct text line; /* in acl.lines, while the user is in that cache */
	uint8_t name[];
};

/* A new user is disabled and has no permissions. user_is_name() validates a name. */
struct user *user_new(struct text name);
void user_free(struct user *u);
bool user_is_name(struct text name);

/* Add a reference, which user_free() drops. Returns u. */
struct user *user_retain(struct user *u);

/* Apply one ACL rule. Returns NULL or an error message. */
const char *user_apply(struct user *u, struct text rule);

/*
 * Write or parse "user NAME RULE...", without a line end. user_read() returns NULL for a malformed
 * line, and disables a user that has an unknown rule.
 */
void user_write(const struct user *u, struct buffer *out);
struct user *user_read(struct text line);

/*
 * Remove the rights with which a confined user could affect other databases. A user of hosted
 * databases keeps only those of a Sentinel client. The result must not be stored.
 */
void user_confine(struct user *u);

/* Write the rules of one list, separated by spaces. */
void user_write_list(const struct user *u, enum user_list list, struct buffer *out);

bool user_has_password(const struct user *u, const uint8_t hash[USER_HASH_BYTES]);

static inline bool user_may_use_db(const struct user *u, uint8_t db)
{
	return u->databases >> db & 1;
}

bool user_may_use_hosted(const struct user *u, struct text name);
bool user_may_use(const struct user *u, struct text key, bool writes);

/* Store up to `max` prefixes that cover all keys that the user may write. Returns their number. */
uint32_t user_write_prefixes(const struct user *u, struct text *prefixes, uint32_t max);

/* Check the right to subscribe or publish. A pattern must equal one of the user's patterns. */
bool user_may_use_channel(const struct user *u, struct text channel, bool is_pattern);

#endif

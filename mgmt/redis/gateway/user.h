/* SPDX-License-Identifier: Apache-2.0 */
/*
 * user.h: a user: passwords, and rights by command, key and channel, in the rules of Redis' ACL.
 * Passwords are kept as SHA-256, as there: they are to be long and random.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_USER_H
#define CAIRN_MGMT_REDIS_GATEWAY_USER_H

#include "mgmt/redis/gateway/command.h"
#include "mgmt/redis/resp/table.h"

#define USER_HASH_BYTES 65u /* '#', and SHA-256 in hex */

/* The lists are fields (buffer_add_field) that hold rules, as they are written down. */
enum user_list { USER_PASSWORDS, USER_KEYS, USER_CHANNELS, USER_COMMANDS, USER_LISTS };

struct user {
	struct table_entry entry; /* has its name */
	bool is_on;
	bool needs_no_password;
	bool has_all_keys;
	bool may[COMMANDS_MAX];
	struct buffer list[USER_LISTS];
	uint8_t name[];
};

/* user_new: one that is off, and may nothing. user_is_name: it can be written down. */
struct user *user_new(struct text name);
void user_free(struct user *u);
bool user_is_name(struct text name);

/* user_apply: one rule. NULL, or what is wrong with it. */
const char *user_apply(struct user *u, struct text rule);

/*
 * user_write: "user NAME RULE...", without a line end. user_read: such a line; NULL: it is none.
 * With a rule that this release does not know the user is off.
 */
void user_write(const struct user *u, struct buffer *out);
struct user *user_read(struct text line);

/* user_write_list: its rules, with blanks between. */
void user_write_list(const struct user *u, enum user_list list, struct buffer *out);

/* user_hash: of a password, as its rule, in room. */
struct text user_hash(struct text password, uint8_t room[USER_HASH_BYTES]);
bool user_has_password(const struct user *u, const uint8_t hash[USER_HASH_BYTES]);

bool user_may_use(const struct user *u, struct text key, bool writes);

/* user_may_hear: and publish. A pattern must be one of its own, letter by letter. */
bool user_may_hear(const struct user *u, struct text channel, bool is_pattern);

#endif

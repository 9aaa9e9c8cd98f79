/* SPDX-License-Identifier: Apache-2.0 */
/*
 * users.h: translates the gateway's users (redis/gateway/acl/acl.h) into ACL commands for the
 * server. Every user also loses the commands that reconfigure, stop, pause, debug or replicate from
 * the server. A user with restricted keys loses those that list or delete all keys. The server
 * enforces that in scripts and transactions too.
 */
#ifndef CAIRN_MGMT_HOSTED_HOST_USERS_H
#define CAIRN_MGMT_HOSTED_HOST_USERS_H

#include "mgmt/redis/resp/buffer.h"

#define USERS_KEY ".redis/users"
#define USERS_INTERNAL                                                             \
	"cairn-host" /* the host's own user; a stored user of this name is ignored \
		      */

/* Zero it first. Each list consists of fields (buffer_add_field). */
struct users {
	const char *database;	  /* disable the users that are limited to others */
	bool needs_password;	  /* disable the users that have none */
	bool needed_password;	  /* needs_password when the server's users were last changed */
	struct buffer commands;	  /* the server's command names */
	struct buffer categories; /* the server's ACL categories */
	struct buffer writes;	  /* the names of those that change data */
	struct buffer denials;	  /* the rules that end every user's list */
};

/*
 * Derive the denials from the server's replies to COMMAND LIST and ACL CAT admin. An administrative
 * command is denied unless it is known to be harmless, so a newer server is safe by default.
 * Returns false unless both are arrays of strings.
 */
bool users_init(struct users *u, struct text commands, struct text administrative);

/* Store the reply to ACL CAT or ACL CAT write. Returns false unless it is an array of strings. */
bool users_set_categories(struct users *u, struct text categories);
bool users_set_writes(struct users *u, struct text writes);
bool users_is_write(const struct users *u, struct text command);
void users_free(struct users *u);

/*
 * Append the commands that change the server's users from the stored value *before to `after`, and
 * disconnect the clients whose credentials may have been revoked. `before` is NULL for a new
 * server. For each command, `names` receives the name of its user as a field.
 */
void users_change(const struct users *u, const struct text *before, struct text after,
		  struct buffer *out, struct buffer *names);

/* Append the commands that disable a user and disconnect its clients. Returns their number. */
uint32_t users_disable(struct text name, struct buffer *out);

/* Return true if any enabled user in the stored value has a password. */
bool users_have_password(struct text stored);

#endif

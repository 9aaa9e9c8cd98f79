/* SPDX-License-Identifier: Apache-2.0 */
/*
 * user_line.h: reads the stored form of the users, which has a line "user NAME RULE..." for each.
 * The gateway, the hosts of hosted databases and cairnctl share these functions.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_ACL_USER_LINE_H
#define CAIRN_MGMT_REDIS_GATEWAY_ACL_USER_LINE_H

#include "mgmt/redis/resp/text.h"

#define USER_HASH_BYTES	  65u	     /* '#' followed by the SHA-256 in hexadecimal */
#define USER_DB_RULE	  "db="	     /* with numbers and commas, limits a user to those databases */
#define USER_NO_DB_RULE	  "resetdbs" /* limits a user to no database */
#define USER_DEFAULT_LINE "user default on nopass ~* &* +@all" /* unless another is stored */

#define USER_LINE_FOREACH(rule, line)                         \
	for (struct text rest_ = user_line_rules(line), rule; \
	     (rule = text_split(&rest_, ' ')).bytes > 0;)

/* The name is empty if the line describes no user. */
struct text user_line_name(struct text line);
struct text user_line_rules(struct text line);
bool user_line_has(struct text line, struct text rule);

/* Return true for the rules that confine a user to some databases of the gateway or hosted ones. */
bool user_line_is_limit(struct text rule);

/* Hash a password into buf, in the form of a rule. */
struct text user_line_hash(struct text password, uint8_t buf[USER_HASH_BYTES]);

/*
 * Return the name under which a client logs in if it sends this password with no name, or with the
 * name "default". That is the confined user that has the password, unless the default user has it
 * too. If several confined users have it, the name is empty, so the login fails.
 */
struct text user_line_identify(struct text lines, struct text password);

struct user_databases {
	uint16_t bitmap;
	uint8_t first; /* in the rule */
};

/* Parse the list after USER_DB_RULE. Returns NULL or an error message. */
const char *user_line_parse_databases(struct text list, struct user_databases *ret_databases);

#endif

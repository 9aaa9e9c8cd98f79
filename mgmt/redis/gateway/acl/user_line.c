/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/acl/user_line.h"

#include <openssl/sha.h>

#include "mgmt/hosted/hosted_catalog.h"
#include "replication/core/database.h"

_Static_assert(DATABASE_COUNT == 16, "a bitmap has 16 bits, and a message names the range");

struct text user_line_name(struct text line)
{
	return text_is(text_split(&line, ' '), "user") ? text_split(&line, ' ') : text_of("");
}

struct text user_line_rules(struct text line)
{
	text_split(&line, ' ');
	text_split(&line, ' ');
	return line;
}

bool user_line_has(struct text line, struct text rule)
{
	USER_LINE_FOREACH (other, line)
		if (text_equal(other, rule))
			return true;
	return false;
}

bool user_line_is_limit(struct text rule)
{
	return text_begins(rule, text_of(HOSTED_USER_RULE)) ||
	       text_begins(rule, text_of(USER_DB_RULE)) || text_is(rule, USER_NO_DB_RULE);
}

struct text user_line_hash(struct text password, uint8_t buf[USER_HASH_BYTES])
{
	uint8_t digest[SHA256_DIGEST_LENGTH];

	buf[0] = '#';
	text_of_hex(SHA256(password.data, password.bytes, digest), sizeof(digest), buf + 1);
	return (struct text) { buf, USER_HASH_BYTES };
}

static bool is_confined(struct text line)
{
	USER_LINE_FOREACH (rule, line)
		if (user_line_is_limit(rule))
			return true;
	return false;
}

struct text user_line_identify(struct text lines, struct text password)
{
	const struct text usual = text_of("default");
	uint8_t buf[USER_HASH_BYTES];
	struct text hash = user_line_hash(password, buf), found = usual;
	uint32_t count = 0;

	while (lines.bytes > 0) {
		struct text line = text_split(&lines, '\n');

		if (!user_line_has(line, hash))
			continue;
		if (text_equal(user_line_name(line), usual))
			return usual;
		if (is_confined(line))
			found = count++ == 0 ? user_line_name(line) : text_of("");
	}
	return found;
}

const char *user_line_parse_databases(struct text list, struct user_databases *ret_databases)
{
	struct user_databases databases = { 0 };

	if (list.bytes == 0 || list.data[list.bytes - 1] == ',')
		return "Syntax error";
	while (list.bytes > 0) {
		int64_t db;

		if (!text_integer(text_split(&list, ','), &db))
			return "Syntax error";
		if (db < 0 || db >= DATABASE_COUNT)
			return "The provided database ID is out of range; use 0 to 15";
		if (databases.bitmap == 0)
			databases.first = (uint8_t)db;
		databases.bitmap |= (uint16_t)(1u << db);
	}
	*ret_databases = databases;
	return NULL;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/data/keys.h"

#include "replication/core/time_units.h"

#define SAME_OBJECT    "ERR source and destination objects are the same"
#define ATTACHED       "ERR the source key is attached to a lease; detach it with PERSIST first"
#define ENTRY_BYTES    84 /* the store's overhead per key */
#define EMBEDDED_BYTES 44u

enum { ONLY_NONE = 1, ONLY_SOME = 2, ONLY_LATER = 4, ONLY_EARLIER = 8 };

void keys_del(struct call *c)
{
	int64_t count = 0;

	for (uint32_t i = 0; i < c->key_count; i++) {
		if (!item_exists(call_item(c, i), true))
			continue;
		item_delete(call_item(c, i));
		count++;
	}
	reply_integer(c->reply, count);
}

void keys_exists(struct call *c)
{
	int64_t count = 0;

	for (uint32_t i = 0; i < c->key_count; i++)
		count += item_exists(call_item(c, i), true);
	reply_integer(c->reply, count);
}

const char *keys_type_name(enum item_type type)
{
	return type == ITEM_NONE ? "none" : type == ITEM_HASH ? "hash" : "string";
}

void keys_type(struct call *c)
{
	reply_status(c->reply, keys_type_name(item_type(call_item(c, 0))));
}

/* Tools expect a Redis encoding name, so report the one that Redis would choose. */
void keys_encoding(struct call *c)
{
	struct item *i = call_item(c, 0);
	int64_t number;

	if (item_type(i) == ITEM_NONE)
		reply_null(c->reply);
	else if (i->type == ITEM_HASH)
		reply_string(c->reply, "listpack");
	else if (text_integer(i->value, &number))
		reply_string(c->reply, "int");
	else
		reply_string(c->reply, i->value.bytes <= EMBEDDED_BYTES ? "embstr" : "raw");
}

void keys_refcount(struct call *c)
{
	if (item_exists(call_item(c, 0), true))
		reply_integer(c->reply, 1);
	else
		reply_null(c->reply);
}

void keys_usage(struct call *c)
{
	struct item *i = call_item(c, 0);

	if (c->argc != 3 && (c->argc != 5 || !text_is(c->argv[3], "samples")))
		reply_error(c->reply, REPLY_SYNTAX);
	else if (item_type(i) == ITEM_NONE)
		reply_null(c->reply);
	else
		reply_integer(c->reply, ENTRY_BYTES + (int64_t)(c->argv[2].bytes + i->value.bytes));
}

/* ---- expiry ---- */

static bool expire_options(struct call *c, uint32_t *ret_only)
{
	static const char *const words[] = { "nx", "xx", "gt", "lt" };
	uint32_t only = 0;

	for (uint32_t i = 3; i < c->argc; i++) {
		uint32_t w = 0;

		while (w < ARRAY_LEN(words) && !text_is(c->argv[i], words[w]))
			w++;
		if (w == ARRAY_LEN(words))
			return reply_error(c->reply, "ERR Unsupported option %.*s",
					   TEXT_SHOWN(c->argv[i]));
		only |= 1u << w;
	}
	if ((only & ONLY_NONE) && only != ONLY_NONE)
		return reply_error(c->reply,
				   "ERR NX and XX, GT or LT options at the same time are"
				   " not compatible");
	if ((only & ONLY_LATER) && (only & ONLY_EARLIER))
		return reply_error(c->reply,
				   "ERR GT and LT options at the same time are not compatible");
	*ret_only = only;
	return true;
}

/* Evaluate NX, XX, GT and LT. A key without a TTL counts as having an infinite one. */
static bool may_expire(struct call *c, uint32_t only, struct item_expiry d)
{
	int64_t left_ms = item_left_ms(call_item(c, 0), call_now_ms(c));
	int64_t ms = d.expiry == CAIRN_EXPIRY_AT ? d.ms - call_now_ms(c) : d.ms;

	if (left_ms == 0)
		return !(only & (ONLY_SOME | ONLY_LATER));
	return !(only & ONLY_NONE) && (!(only & ONLY_LATER) || ms > left_ms) &&
	       (!(only & ONLY_EARLIER) || ms < left_ms);
}

void keys_expire(struct call *c)
{
	bool at = call_is(c, "expireat") || call_is(c, "pexpireat");
	struct item_expiry deadline, unit = { at ? CAIRN_EXPIRY_AT : CAIRN_EXPIRY_IN,
					      c->name[0] == 'p' ? 1 : MSEC_PER_SEC };
	struct item *i = call_item(c, 0);
	uint32_t only = 0;

	if (!expire_options(c, &only) || !call_expiry(c, 2, unit, true, &deadline))
		return;
	bool expires = item_exists(i, true) && (only == 0 || may_expire(c, only, deadline));

	if (expires)
		item_expire(i, deadline);
	reply_integer(c->reply, expires);
}

bool keys_is_volatile(struct call *c, struct item *i)
{
	return item_left_ms(i, call_now_ms(c)) != 0 ||
	       (i->deadline.expiry == CAIRN_EXPIRY_KEEP && i->left_ms != 0);
}

void keys_persist(struct call *c)
{
	bool timed = keys_is_volatile(c, call_item(c, 0));

	if (timed)
		item_expire(call_item(c, 0), ITEM_CLEAR);
	reply_integer(c->reply, timed);
}

int64_t keys_left_ms(struct call *c, struct item *i)
{
	int64_t left_ms = item_left_ms(i, call_now_ms(c));

	return left_ms > 0 ? left_ms : item_exists(i, true) ? -1 : -2;
}

void keys_ttl(struct call *c)
{
	int64_t ms = keys_left_ms(c, call_item(c, 0));

	if (ms > 0 && strstr(c->name, "time"))
		ms += call_now_ms(c);
	reply_integer(c->reply, ms < 0 || c->name[0] == 'p' ? ms : (ms + 500) / MSEC_PER_SEC);
}

/* ---- RENAME, MOVE and COPY ---- */

/* The gateway cannot attach a key to a lease, so the destination would outlive it. */
static bool copy(struct call *c)
{
	struct item *from = call_item(c, 0);

	if (keys_is_volatile(c, from) && item_left_ms(from, call_now_ms(c)) == 0)
		return reply_error(c->reply, ATTACHED);
	item_assign(call_item(c, 1), from, call_now_ms(c));
	return true;
}

static bool move(struct call *c)
{
	if (!copy(c))
		return false;
	item_delete(call_item(c, 0));
	return true;
}

void keys_rename(struct call *c)
{
	bool replaces = call_is(c, "rename");

	if (!item_exists(call_item(c, 0), true)) {
		reply_error(c->reply, "ERR no such key");
		return;
	}
	bool moves = call_item(c, 0) != call_item(c, 1) &&
		     (replaces || !item_exists(call_item(c, 1), false));

	if (moves && !move(c))
		return;
	if (replaces)
		reply_ok(c->reply);
	else
		reply_integer(c->reply, moves);
}

uint8_t keys_target(const struct text *argv, uint32_t argc, uint8_t db)
{
	bool moves = text_is(argv[0], "move");
	int64_t number;

	for (uint32_t i = 2; i < argc; i++)
		if ((moves || (i > 3 && text_is(argv[i - 1], "db"))) &&
		    text_integer(argv[i], &number) && number >= 0 && number < CALL_DATABASES)
			db = (uint8_t)number;
	return db;
}

static bool is_database(struct call *c, uint32_t argument)
{
	int64_t number;

	return call_integer(c, argument, &number) &&
	       ((number >= 0 && number < CALL_DATABASES) || reply_error(c->reply, REPLY_NO_DB));
}

static bool are_two(struct call *c)
{
	return call_item(c, 0) != call_item(c, 1) || reply_error(c->reply, SAME_OBJECT);
}

void keys_move(struct call *c)
{
	if (c->has_one_database) {
		reply_error(c->reply, "ERR MOVE is not allowed in cluster mode");
		return;
	}
	if (!is_database(c, 2) || !are_two(c))
		return;
	bool moves = item_exists(call_item(c, 0), true) && !item_exists(call_item(c, 1), false);

	if (moves && !move(c))
		return;
	reply_integer(c->reply, moves);
}

static bool copy_options(struct call *c, bool *replaces)
{
	for (uint32_t i = 3; i < c->argc; i++) {
		if (text_is(c->argv[i], "replace"))
			*replaces = true;
		else if (!text_is(c->argv[i], "db") || i + 1 == c->argc)
			return reply_error(c->reply, REPLY_SYNTAX);
		else if (!is_database(c, ++i))
			return false;
		else if (c->has_one_database && !text_is(c->argv[i], "0"))
			return reply_error(
				c->reply,
				"ERR Copying to another database is not allowed in cluster mode");
	}
	return true;
}

void keys_copy(struct call *c)
{
	bool replaces = false;

	if (!copy_options(c, &replaces) || !are_two(c))
		return;
	bool copies = item_exists(call_item(c, 0), true) &&
		      (replaces || !item_exists(call_item(c, 1), false));

	if (copies && !copy(c))
		return;
	reply_integer(c->reply, copies);
}

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * command.h: the table of commands. The parser, the rights of users, COMMAND, HELP and the manual's
 * list are all made from it.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_COMMAND_H
#define CAIRN_MGMT_REDIS_GATEWAY_COMMAND_H

#include "mgmt/redis/data/call.h"

#define COMMANDS_MAX 256u

/* Redis' categories for rights; those from COMMAND_LIST on have no commands here. */
/* clang-format off */
#define COMMAND_CATEGORIES(X) \
	X(KEYSPACE, "keyspace") X(READ, "read") X(WRITE, "write") \
	X(STRING, "string") X(HASH, "hash") X(BITMAP, "bitmap") \
	X(PUBSUB, "pubsub") X(ADMIN, "admin") X(FAST, "fast") \
	X(SLOW, "slow") X(DANGEROUS, "dangerous") X(CONNECTION, "connection") \
	X(TRANSACTION, "transaction") X(SCRIPTING, "scripting") X(LIST, "list") \
	X(SET, "set") X(SORTEDSET, "sortedset") X(STREAM, "stream") \
	X(GEO, "geo") X(HYPERLOGLOG, "hyperloglog") X(BLOCKING, "blocking")
/* clang-format on */

enum command_category {
#define COMMAND_CATEGORY(name, word) COMMAND_##name,
	COMMAND_CATEGORIES(COMMAND_CATEGORY)
#undef COMMAND_CATEGORY
		COMMAND_CATEGORY_COUNT
};

enum command_flag {
	COMMAND_GROWS = 1 << 0,	      /* refused above maxmemory */
	COMMAND_SPLITS = 1 << 1,      /* it is the same command for each of its keys: split.h */
	COMMAND_ADDS = 1 << 2,	      /* strings_delta */
	COMMAND_TO_DB = 1 << 3,	      /* its second key is in the database of keys_target */
	COMMAND_COUNTS = 1 << 4,      /* an argument says how many keys it has */
	COMMAND_ALL_KEYS = 1 << 5,    /* it goes through a database */
	COMMAND_LATER = 1 << 6,	      /* `serve` calls request_finish, at once or later */
	COMMAND_NO_AUTH = 1 << 7,     /* for who has not logged in, too */
	COMMAND_OFFLINE = 1 << 8,     /* also while the cluster cannot tell the users */
	COMMAND_NO_MULTI = 1 << 9,    /* refused behind MULTI */
	COMMAND_UNQUEUED = 1 << 10,   /* done at once behind MULTI */
	COMMAND_SUBSCRIBER = 1 << 11, /* for subscribers with RESP2, too */
	COMMAND_PUSHES = 1 << 12,     /* its replies are sent whatever CLIENT REPLY says */
	COMMAND_CHANNELS = 1 << 13,   /* its arguments are channels; with PUBLISH the first */
};

struct request;

struct command {
	const char *name;    /* "get", "client|list" */
	int8_t arity;	     /* words with its name; below 0: at least so many */
	uint32_t categories; /* bitmap; without COMMAND_FAST it is COMMAND_SLOW */
	uint16_t flags;
	int8_t first_key, last_key, key_step; /* arguments; last_key -1: up to the end */
	call_function *run;		      /* on keys; or */
	void (*serve)(struct request *r);     /* on the gateway. Neither: it only has subcommands */
	const char *summary;
};

/* command_at: in the order of the manual; NULL behind the last one. */
const struct command *command_at(size_t index);
size_t command_index(const struct command *c);

/* command_named: "get", "CLIENT|list"; NULL: none. command_find: with its subcommand, if it is one.
 */
const struct command *command_named(struct text name);
const struct command *command_find(const struct text *argv, uint32_t argc);

/* command_is_below: c is a subcommand of parent. */
bool command_is_below(const struct command *c, const struct command *parent);

bool command_is(const struct command *c, enum command_category category);
bool command_writes(const struct command *c);
bool command_takes(const struct command *c, uint32_t argc);

/* command_key_count, command_key_at: of words that it takes; the latter is a place in argv. */
uint32_t command_key_count(const struct command *c, const struct text *argv, uint32_t argc);
uint32_t command_key_at(const struct command *c, uint32_t key);

/* command_category_named: COMMAND_CATEGORY_COUNT: there is none. */
const char *command_category_name(enum command_category category);
enum command_category command_category_named(struct text name);

/* Commands of Redis that Cairn does not have: their names, with blanks between, and why. */
struct command_refusal {
	const char *names, *reason;
};

/* command_refusal_at: NULL behind the last one. command_refusal: NULL: nobody knows that name. */
const struct command_refusal *command_refusal_at(size_t index);
const char *command_refusal(struct text name);

#endif

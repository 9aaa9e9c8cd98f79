/* SPDX-License-Identifier: Apache-2.0 */
/*
 * command.h: the command table. It drives dispatch, ACL rules, COMMAND, HELP and the command list
 * in the manual.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_COMMAND_H
#define CAIRN_MGMT_REDIS_GATEWAY_COMMAND_H

#include "mgmt/redis/data/call.h"

#define COMMANDS_MAX 256u

/* Redis's ACL categories. Cairn has no commands in COMMAND_LIST and those after it. */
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
	COMMAND_ADDS = 1 << 2,	      /* an increment (strings_delta) */
	COMMAND_TO_DB = 1 << 3,	      /* keys_target() gives the second key's database */
	COMMAND_NUMKEYS = 1 << 4,     /* has a numkeys argument */
	COMMAND_ALL_KEYS = 1 << 5,    /* scans a database */
	COMMAND_ASYNC = 1 << 6,	      /* `serve` calls request_finish() itself */
	COMMAND_NO_AUTH = 1 << 7,     /* allowed before authentication */
	COMMAND_OFFLINE = 1 << 8,     /* may be authorized by a stale ACL */
	COMMAND_NO_MULTI = 1 << 9,    /* refused inside MULTI */
	COMMAND_UNQUEUED = 1 << 10,   /* runs immediately inside MULTI */
	COMMAND_SUBSCRIBER = 1 << 11, /* allowed in RESP2 subscriber mode */
	COMMAND_PUSHES = 1 << 12,     /* replies regardless of CLIENT REPLY */
	COMMAND_CHANNELS = 1 << 13,   /* takes channel names, which the ACL checks */
	COMMAND_MAY_WRITE = 1 << 14,  /* may write, although it is not in @write */
	COMMAND_SHARDED = 1 << 15,    /* its channels are sharded, so they belong to slots */
};

struct request;

struct command {
	const char *name;    /* "get", "client|list" */
	int8_t arity;	     /* argument count including the name; -N means at least N */
	uint32_t categories; /* bitmap; COMMAND_SLOW is implied unless COMMAND_FAST is set */
	uint16_t flags;
	int8_t first_key, last_key, key_step; /* argv indexes; last_key -1 is the last argument */
	call_function *run;		      /* set for data commands */
	void (*serve)(struct request *r); /* set for gateway commands; containers have neither */
	const char *summary;
};

/* Iterate over the commands in the manual's order. Returns NULL past the end. */
const struct command *command_at(size_t index);
size_t command_index(const struct command *c);

/*
 * Look up a command, ignoring case; both return NULL if it is unknown. command_named() takes a name
 * such as "client|list". command_find() resolves a subcommand from argv.
 */
const struct command *command_named(struct text name);
const struct command *command_find(const struct text *argv, uint32_t argc);

bool command_is_subcommand(const struct command *c, const struct command *parent);

bool command_is(const struct command *c, enum command_category category);
bool command_writes(const struct command *c);
bool command_takes(const struct command *c, uint32_t argc);

/* Return the number of keys, and a key's index in argv. The arity must have been checked. */
uint32_t command_key_count(const struct command *c, const struct text *argv, uint32_t argc);
uint32_t command_key_at(const struct command *c, uint32_t key);

/* command_category_named() returns COMMAND_CATEGORY_COUNT for an unknown name. */
const char *command_category_name(enum command_category category);
enum command_category command_category_named(struct text name);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * call.h: one execution of a data command. The command parses its arguments, reads and modifies
 * items, and writes one reply. It must have no other effect, because it may run several times and
 * speculatively (item.h). A command that replies with an error must leave its items unchanged.
 */
#ifndef CAIRN_MGMT_REDIS_DATA_CALL_H
#define CAIRN_MGMT_REDIS_DATA_CALL_H

#include "mgmt/redis/data/item.h"
#include "mgmt/redis/resp/reply.h"
#include "replication/core/time_units.h"

#define CALL_DATABASES 16u

struct call {
	const char *name; /* the command name in lower case */
	const struct text *argv;
	uint32_t argc;	    /* includes the name; already checked against the arity */
	struct item **item; /* one per key argument; if NULL, every key refers to `only` */
	struct item *only;
	uint32_t key_count;
	bool has_one_database; /* the client is on a cluster port */
	struct reply *reply;
	int64_t now_us; /* Unix time */
	uint64_t random;
	struct scope *scope; /* for scripts (gateway/scope.h); otherwise NULL */
};

typedef void call_function(struct call *c);

/* A key that appears twice in the command yields the same item. */
static inline struct item *call_item(const struct call *c, uint32_t key)
{
	return c->item ? c->item[key] : c->only;
}

static inline int64_t call_now_ms(const struct call *c)
{
	return c->now_us / USEC_PER_MSEC;
}

static inline bool call_is(const struct call *c, const char *name)
{
	return strcmp(c->name, name) == 0;
}

/* Unless noted otherwise, these functions write an error reply when they return false. */
bool call_integer(struct call *c, uint32_t argument, int64_t *ret_number);

/* Get a key's value after checking its type. An absent key has an empty value. */
bool call_value(struct call *c, uint32_t key, enum item_type type, struct text *ret_value);

/* Check the size limit for strings. */
bool call_fits(struct call *c, uint64_t bytes);

/* Check the size limit for patterns and channel names. */
bool call_is_pattern(struct reply *reply, struct text pattern);

/* Parse EX, PX, EXAT or PXAT into an expiry of one unit. Writes no reply for other words. */
bool call_unit(struct text word, struct item_expiry *ret_unit);

/* Parse an argument as an expiry in the given unit. `past` permits zero and negative values. */
bool call_expiry(struct call *c, uint32_t argument, struct item_expiry unit, bool past,
		 struct item_expiry *ret);

/* Reply with the item's value if it is a string, and with null otherwise. */
void call_reply_value(struct call *c, struct item *i);

/* Add delta to `old`, parsed as the store parses numbers. Reply with `error` if it is invalid. */
bool call_add(struct call *c, struct text old, int64_t delta, const char *error, int64_t *ret_sum);

#endif

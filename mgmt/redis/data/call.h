/* SPDX-License-Identifier: Apache-2.0 */
/*
 * call.h: a command on keys, about to be run. It reads its arguments, looks at items, changes them
 * and writes one reply. It may be run many times, on guesses too (item.h), so it does nothing else.
 * One that replies with an error has changed nothing.
 */
#ifndef CAIRN_MGMT_REDIS_DATA_CALL_H
#define CAIRN_MGMT_REDIS_DATA_CALL_H

#include "mgmt/redis/data/item.h"
#include "mgmt/redis/resp/reply.h"

#define CALL_DATABASES 16u

struct call {
	const char *name; /* of the command, in lower case */
	const struct text *argv;
	uint32_t argc;	    /* with the name; as many as the command's arity asks for */
	struct item **item; /* of each key that it names; NULL: all are `only` */
	struct item *only;
	uint32_t key_count;
	struct reply *reply;
	int64_t now_us; /* since 1970 */
	uint64_t random;
};

typedef void call_function(struct call *c);

/* call_item: a key that is named twice is the same item. */
static inline struct item *call_item(const struct call *c, uint32_t key)
{
	return c->item ? c->item[key] : c->only;
}

static inline int64_t call_now_ms(const struct call *c)
{
	return c->now_us / 1000;
}

static inline bool call_is(const struct call *c, const char *name)
{
	return strcmp(c->name, name) == 0;
}

/* Those that return false have replied with Redis' error. */
bool call_integer(struct call *c, uint32_t argument, int64_t *ret_number);

/* call_value: of a key that is of this type, or does not exist. */
bool call_value(struct call *c, uint32_t key, enum item_type type, struct text *ret_value);

/* call_fits: a string may have so many bytes. */
bool call_fits(struct call *c, uint64_t bytes);

/* call_is_pattern: it is not too long. */
bool call_is_pattern(struct reply *reply, struct text pattern);

/* call_unit: EX, PX, EXAT or PXAT: ms is that of one unit. false, and no reply: another word. */
bool call_unit(struct text word, struct item_deadline *ret_unit);

/* call_deadline: the argument, in that unit. past: it may be 0, or below. */
bool call_deadline(struct call *c, uint32_t argument, struct item_deadline unit, bool past,
		   struct item_deadline *ret);

/* call_reply_value: that of a string, or null. */
void call_reply_value(struct call *c, struct item *i);

/* call_add: to a number as the store reads them; `error`: when it is none. */
bool call_add(struct call *c, struct text old, int64_t delta, const char *error, int64_t *ret_sum);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * item.h: one key as commands see it: whether it exists, its value, its deadline. Commands are
 * functions of items, and do no I/O.
 *
 * An item may not have been read yet. It then answers with a guess, and notes in `relied` what it
 * should have known. Whoever ran the command compares that with `known`: reads the key and runs the
 * command again, or writes under a guard for just what was relied on (store/queue.h). So SET reads
 * nothing, SET NX and DEL are one guarded write, and EXPIRE never fetches a value.
 */
#ifndef CAIRN_MGMT_REDIS_DATA_ITEM_H
#define CAIRN_MGMT_REDIS_DATA_ITEM_H

#include "dataplane/client/cairn.h"
#include "mgmt/redis/resp/buffer.h"

#define ITEM_BYTES_MAX CAIRN_LARGE_BYTES_MAX

/* Each includes those before it. */
enum item_knowledge { ITEM_NOTHING, ITEM_EXISTENCE, ITEM_DEADLINE, ITEM_VALUE };

/* Stored in values: store/layout.h. */
enum item_type { ITEM_NONE = 0, ITEM_STRING = 's', ITEM_HASH = 'h' };

/* What becomes of the deadline. ms: of CAIRN_EXPIRY_IN from now, of _AT since 1970; above 0. */
struct item_deadline {
	enum cairn_expiry expiry; /* KEEP, CLEAR, IN or AT */
	int64_t ms;
};

#define ITEM_KEEP  ((struct item_deadline) { CAIRN_EXPIRY_KEEP, 0 })
#define ITEM_CLEAR ((struct item_deadline) { CAIRN_EXPIRY_CLEAR, 0 })

struct item {
	/* As it was read, or guessed. */
	enum item_knowledge known, relied;
	bool existed;
	struct cairn_version version;
	int64_t left_ms; /* 0: no deadline */
	struct text key; /* if it is known: a long one lies in the value. Else its data are NULL */

	/* As it is now. */
	uint32_t changes;
	bool exists;
	bool new_value;
	enum item_type type;
	struct text value; /* in `own`, or in memory that outlives the item */
	struct item_deadline deadline;
	struct buffer own;

	size_t work; /* what commands that go through all of it have taken: nanoseconds, roughly */
};

/* item_init: one of which nothing is known. It is freed with item_free. */
static inline void item_init(struct item *i)
{
	*i = (struct item) { .type = ITEM_STRING, .value = text_of("") };
}

static inline void item_free(struct item *i)
{
	if (i->own.data)
		buffer_free(&i->own);
}

/* item_exists: likely: the guess. */
bool item_exists(struct item *i, bool likely);

/* item_type: ITEM_NONE: it does not exist. item_value: empty then. */
enum item_type item_type(struct item *i);
struct text item_value(struct item *i);

/* item_left_ms: until its deadline; 0: it has none, or does not exist. now_ms: since 1970. */
int64_t item_left_ms(struct item *i, int64_t now_ms);

/*
 * item_version: of one that is unchanged; {0,0,0}: it does not exist. item_has_version: it is
 * unchanged, and has that one.
 */
struct cairn_version item_version(struct item *i);
bool item_has_version(struct item *i, struct cairn_version version);

/* item_set: value outlives the item. item_copy: it need not, but does not lie in this item. */
void item_set(struct item *i, enum item_type type, struct text value, struct item_deadline d);
void item_copy(struct item *i, enum item_type type, struct text value, struct item_deadline d);

/* item_edit: its string, with zeros up to so many bytes at least, to be written to. */
uint8_t *item_edit(struct item *i, size_t bytes);

/* item_expire: of one that exists; a time that is not above 0 deletes it. */
void item_expire(struct item *i, struct item_deadline d);
void item_delete(struct item *i);

/* item_assign: `to` becomes as `from` is, which is another one. */
void item_assign(struct item *to, struct item *from, int64_t now_ms);

/* item_differs: something is to be written. */
bool item_differs(const struct item *i);

/* item_in: a deadline so many ms from now. */
static inline struct item_deadline item_in(int64_t ms)
{
	return (struct item_deadline) { CAIRN_EXPIRY_IN, ms };
}

#endif

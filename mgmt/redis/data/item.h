/* SPDX-License-Identifier: Apache-2.0 */
/*
 * item.h: a key as commands see it, with its existence, value and TTL. Commands operate on items
 * and perform no I/O.
 *
 * An item that has not been read returns a guess and records in `relied` what the command depended
 * on. The caller (store/queue.h) compares that with `known`. It then either reads the key and runs
 * the command again, or makes the write conditional on the guess. As a result SET needs no read,
 * SET NX and DEL are one conditional write, and EXPIRE never fetches the value.
 */
#ifndef CAIRN_MGMT_REDIS_DATA_ITEM_H
#define CAIRN_MGMT_REDIS_DATA_ITEM_H

#include "dataplane/client/include/cairn.h"
#include "mgmt/redis/resp/buffer.h"
#include "replication/core/transfer/splice.h"

#define ITEM_BYTES_MAX CAIRN_LARGE_BYTES_MAX

/* Each level includes the previous ones. */
enum item_knowledge { ITEM_NOTHING, ITEM_EXISTENCE, ITEM_EXPIRY, ITEM_VALUE };

/* These codes are stored in values (store/layout.h). */
enum item_type { ITEM_NONE = 0, ITEM_STRING = 's', ITEM_HASH = 'h' };

/* A change of expiry. ms is positive: a duration for CAIRN_EXPIRY_IN, Unix time for _AT. */
struct item_expiry {
	enum cairn_expiry expiry; /* KEEP, CLEAR, IN or AT */
	int64_t ms;
};

#define ITEM_KEEP  ((struct item_expiry) { CAIRN_EXPIRY_KEEP, 0 })
#define ITEM_CLEAR ((struct item_expiry) { CAIRN_EXPIRY_CLEAR, 0 })

struct item {
	/* The original state, read or guessed. */
	enum item_knowledge known, relied;
	bool existed;
	struct cairn_version version;
	int64_t left_ms;     /* remaining TTL, or the mark of a lease; 0 if there is neither */
	struct text key;     /* data is NULL until known; a long key is stored in the value */
	uint32_t head_bytes; /* that precede the stored value (store/layout.h) */

	/* The current state. */
	uint32_t changes;
	bool exists;
	bool new_value;
	enum item_type type;
	struct text value; /* points into `own`, or to memory that outlives the item */
	struct item_expiry deadline;
	struct buffer own;
	struct splice_changes *splices; /* receives changes in place; NULL after any other */

	/* If the value is a hash, it may have an index (hash_item.h). */
	const struct field_index *fields; /* one that outlives the item */
	struct field_index *own_fields;
	uint32_t scans; /* the lookups without an index */

	size_t work; /* estimated CPU time, in ns, of commands that scanned the value */
};

/* Initialize an item about which nothing is known. Release it with item_free(). */
static inline void item_init(struct item *i)
{
	*i = (struct item) { .type = ITEM_STRING, .value = text_of("") };
}

void item_drop_index(struct item *i);

static inline void item_free(struct item *i)
{
	if (i->own.data)
		buffer_free(&i->own);
	if (i->own_fields)
		item_drop_index(i);
}

/* `likely` is the guess to return if the key has not been read. */
bool item_exists(struct item *i, bool likely);

/* An absent key has type ITEM_NONE and an empty value. */
enum item_type item_type(struct item *i);
struct text item_value(struct item *i);

/* Return the remaining TTL, or 0 if the key has none or is absent. now_ms is Unix time. */
int64_t item_left_ms(struct item *i, int64_t now_ms);

/*
 * item_version() requires an unmodified item, and returns zeros for an absent key.
 * item_has_version() returns false for a modified item.
 */
struct cairn_version item_version(struct item *i);
bool item_has_version(struct item *i, struct cairn_version version);

/*
 * item_set() borrows the value, which must outlive the item. item_copy() copies the value, which
 * must not point into this item.
 */
void item_set(struct item *i, enum item_type type, struct text value, struct item_expiry d);
void item_copy(struct item *i, enum item_type type, struct text value, struct item_expiry d);

/*
 * Return the string, in which the caller may change the bytes from `at` to before `end`. It is
 * padded with zeros to that end.
 */
uint8_t *item_edit(struct item *i, size_t at, size_t end);

/* Replace `removed` bytes of the value at `at` with `added` undefined ones, and return those. */
uint8_t *item_splice(struct item *i, enum item_type type, size_t at, size_t removed, size_t added);

/* Set the expiry of an existing key. A time of zero or less deletes the key. */
void item_expire(struct item *i, struct item_expiry d);
void item_delete(struct item *i);

/* Copy the value and TTL, or the absence, of one item to a different item. */
void item_assign(struct item *to, struct item *from, int64_t now_ms);

/* Copy a borrowed value into the item. */
void item_own(struct item *i);

/*
 * item_save() creates a savepoint without copying the value. End it with item_restore(), which
 * undoes the changes since then, or with item_keep(). Savepoints nest. The item must not be a
 * guess.
 */
void item_save(struct item *i, struct item *ret_saved);
void item_restore(struct item *i, const struct item *saved);
void item_keep(struct item *i, struct item *saved);

/* Return true if a command has set an absolute expiry time that has passed on the local clock. */
static inline bool item_seems_expired(const struct item *i, int64_t now_ms)
{
	return i->deadline.expiry == CAIRN_EXPIRY_AT && i->deadline.ms <= now_ms;
}

/* Return true if the item has changes that must be written. */
bool item_differs(const struct item *i);

/* Return an expiry that lies ms milliseconds from now. */
static inline struct item_expiry item_in(int64_t ms)
{
	return (struct item_expiry) { CAIRN_EXPIRY_IN, ms };
}

#endif

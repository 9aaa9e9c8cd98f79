/* SPDX-License-Identifier: Apache-2.0 */
/*
 * layout.h: how Redis keys and values are stored in the cluster (docs/guides/redis.md). Strings in
 * database 0 are stored unchanged, so cairnctl and libcairn clients share them.
 *
 * A key's name in the cluster is one of:
 *   KEY                 database 0, unless the key is empty or starts with .redis/
 *   .redis/DB/KEY       any other key
 *   HEAD.redis#SHA256   a name that is too long, cut to 512 bytes; the value holds the full key
 *   .redis/users, ...   the gateways' internal keys
 *
 * A value is either the plain string or has this envelope:
 *    0  magic, 7 bytes   7  u8 enum item_type   8  u32 key length   12  u32 value length
 *   16  the long key, the value, and any zero padding (see layout_encode)
 */
#ifndef CAIRN_MGMT_REDIS_STORE_LAYOUT_H
#define CAIRN_MGMT_REDIS_STORE_LAYOUT_H

#include "mgmt/redis/data/item.h"

#define LAYOUT_OWN	     ".redis/"
#define LAYOUT_NAME_BYTES    CAIRN_KEY_BYTES_MAX
#define LAYOUT_KEY_BYTES_MAX 65536u

/* A key as a Redis client specifies it. */
struct key {
	struct text text;
	uint8_t db;
};

static inline bool layout_same_key(struct key a, struct key b)
{
	return a.db == b.db && text_equal(a.text, b.text);
}

/* Return the key's name in the cluster. The result points to the key's text or into buf. */
struct text layout_name(struct key key, uint8_t buf[LAYOUT_NAME_BYTES]);

/* Return true if the name is hashed, so that the key must be read from the value. */
bool layout_is_long(struct text name);

/* Decode a name; a hashed one yields only the database. Returns false for internal keys. */
bool layout_key(struct text name, struct key *ret_key);

/* Return a name prefix that covers every key starting with `beginning`, and possibly others. */
struct text layout_prefix(struct key beginning, uint8_t buf[LAYOUT_NAME_BYTES]);

/* Return the stored form, in buf if it needs an envelope. Set `timed` if it may have a TTL. */
struct text layout_encode(const struct item *i, struct text name, bool timed, struct buffer *buf);

/* Set the item's type, value and long key. They point into `stored`. */
void layout_decode(struct item *i, struct text stored);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * layout.h: how Redis' keys and values lie in the cluster (docs/clients/redis.md). A string of
 * database 0 is a key of the cluster as it is, so that cairnctl and C programs share it. All else
 * is marked.
 *
 * Names:  KEY                     database 0, unless it is empty or begins with .redis/
 *         .redis/DB/KEY           others
 *         HEAD.redis#SHA256       one of those that is too long: 512 bytes, the key is in the value
 *         .redis/users, ...       the gateways' own
 * Values: the string itself, or
 *         0  the mark, 7 bytes   7  u8 enum item_type   8  u32 bytes of the key   12  u32 of the
 * value 16  a long key, the value, and zeros that make it a large one (layout_encode)
 */
#ifndef CAIRN_MGMT_REDIS_STORE_LAYOUT_H
#define CAIRN_MGMT_REDIS_STORE_LAYOUT_H

#include "mgmt/redis/data/item.h"

#define LAYOUT_OWN	     ".redis/"
#define LAYOUT_NAME_BYTES    CAIRN_KEY_BYTES_MAX
#define LAYOUT_KEY_BYTES_MAX 65536u

/* A key as Redis' clients name it. */
struct key {
	struct text text;
	uint8_t db;
};

static inline bool layout_same_key(struct key a, struct key b)
{
	return a.db == b.db && text_equal(a.text, b.text);
}

/* layout_name: in the cluster: the key's own text, or one in room. */
struct text layout_name(struct key key, uint8_t room[LAYOUT_NAME_BYTES]);

/* layout_is_long: the name does not tell the key. */
bool layout_is_long(struct text name);

/* layout_key: of a name; false: it is no client's. Of a long one only the database is right. */
bool layout_key(struct text name, struct key *ret_key);

/* layout_prefix: the names of all keys that begin so begin with it; in database 0 others, too. */
struct text layout_prefix(struct key beginning, uint8_t room[LAYOUT_NAME_BYTES]);

/* layout_encode: the item's own value, or one in room. timed: it may have a deadline. */
struct text layout_encode(const struct item *i, struct text name, bool timed, struct buffer *room);

/* layout_decode: type, value and a long key, which lie in `stored`. */
void layout_decode(struct item *i, struct text stored);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* keys.h: commands for keys of any type, such as DEL, EXISTS, EXPIRE, TTL and RENAME. */
#ifndef CAIRN_MGMT_REDIS_DATA_KEYS_H
#define CAIRN_MGMT_REDIS_DATA_KEYS_H

#include "mgmt/redis/data/call.h"

call_function keys_del, keys_exists, keys_type, keys_expire, keys_persist, keys_ttl, keys_rename,
	keys_copy, keys_move, keys_encoding, keys_refcount, keys_usage;

/* Return the name that TYPE reports. */
const char *keys_type_name(enum item_type type);

/* Return the destination database of MOVE or COPY, or `db` if it is omitted or invalid. */
uint8_t keys_target(const struct text *argv, uint32_t argc, uint8_t db);

/* Return true if the key has a TTL or is attached to a lease. */
bool keys_is_volatile(struct call *c, struct item *i);

/* Return the value that PTTL reports. */
int64_t keys_left_ms(struct call *c, struct item *i);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* keys.h: Redis' commands on keys of any type, and on their deadlines. */
#ifndef CAIRN_MGMT_REDIS_DATA_KEYS_H
#define CAIRN_MGMT_REDIS_DATA_KEYS_H

#include "mgmt/redis/data/call.h"

call_function keys_del, keys_exists, keys_type, keys_expire, keys_persist, keys_ttl, keys_rename,
	keys_copy, keys_move, keys_encoding, keys_refcount, keys_usage;

/* keys_type_name: as TYPE says it. */
const char *keys_type_name(enum item_type type);

/* keys_target: the database that MOVE or COPY writes to; db: the client's, also for a wrong one. */
uint8_t keys_target(const struct text *argv, uint32_t argc, uint8_t db);

/* keys_left_ms: as PTTL says it. */
int64_t keys_left_ms(struct call *c, struct item *i);

#endif

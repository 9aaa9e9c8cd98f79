/* SPDX-License-Identifier: Apache-2.0 */
/* What a store maintains so that listing and counting keys need not visit every entry. */
#ifndef CAIRN_STORAGE_STORE_ORDER_H
#define CAIRN_STORAGE_STORE_ORDER_H

#include "storage/key_order.h"
#include "storage/store.h"

/* Returns the ordered index. The store adds and removes entries, and the caller links them. */
struct key_order *store_order(struct store *s);

struct store_tally {
	uint32_t keys;	 /* with a value, even if that has expired */
	uint32_t locked; /* not in `keys`, because a transaction may have created or deleted them */
};

/* Counts a shard's logged entries in one Redis database (replication/core/database.h). */
struct store_tally store_tally(const struct store *s, uint16_t shard, uint32_t database);

#endif

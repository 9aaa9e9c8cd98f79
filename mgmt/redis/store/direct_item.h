/* SPDX-License-Identifier: Apache-2.0 */
/* direct_item.h: fills an item from the local node's memory (docs/design/direct-reads.md). */
#ifndef CAIRN_MGMT_REDIS_STORE_DIRECT_ITEM_H
#define CAIRN_MGMT_REDIS_STORE_DIRECT_ITEM_H

#include "mgmt/redis/data/item.h"
#include "mgmt/redis/store/backend.h"

/*
 * Initialize an item with a value from the latest direct read, but without its version and TTL.
 * The item is valid until the next direct read. Its `work` is the cost of the copy.
 */
void direct_item_decode(const struct backend *b, struct text stored, struct item *ret);

/* Like direct_item_decode(), after a read of everything that is `wanted`. */
enum backend_direct direct_item_read(struct backend *b, uint64_t barrier, struct text name,
				     enum item_knowledge wanted, struct item *ret);

#endif

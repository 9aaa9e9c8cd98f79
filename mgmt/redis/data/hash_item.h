/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Reads and changes single fields of an item that is a hash (hashes.h) or is absent. An item that
 * serves many lookups gets an index, so that a batch of commands does not scan the hash for each.
 */
#ifndef CAIRN_MGMT_REDIS_DATA_HASH_ITEM_H
#define CAIRN_MGMT_REDIS_DATA_HASH_ITEM_H

#include "mgmt/redis/data/item.h"

/* Returns false if the field is absent. Clients must not know the seed. */
bool hash_item_find(struct item *i, uint64_t seed, struct text name, struct text *ret_value);

uint32_t hash_item_count(struct item *i);

/* Returns true if the field is new. The name and the value must not point into the item. */
bool hash_item_put(struct item *i, uint64_t seed, struct text name, struct text value);

/* Returns true if the field existed. Removing the last field deletes the item. */
bool hash_item_remove(struct item *i, uint64_t seed, struct text name);

/* Returns the rest of a hash that is not empty, starting at a random field. */
struct text hash_item_pick(struct item *i, uint64_t seed);

#endif

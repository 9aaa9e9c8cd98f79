/* SPDX-License-Identifier: Apache-2.0 */
/*
 * edited.h: writes a small change to a large value as a splice, and keeps the result for the key's
 * next change (docs/design/redis-gateway.md#small-changes-to-large-values). A copy belongs to one
 * version of its key and is used only after a read has returned that version.
 */
#ifndef CAIRN_MGMT_REDIS_STORE_EDITED_H
#define CAIRN_MGMT_REDIS_STORE_EDITED_H

#include "mgmt/redis/data/item.h"
#include "mgmt/redis/resp/table.h"
#include "mgmt/redis/store/alarm.h"
#include "mgmt/redis/store/backend.h"

struct edited_value;

/* One thread's copies. Set the table's seed, and zero the rest before edited_init(). */
struct edited_values {
	struct table table;
	struct list by_use; /* the least recently used first */
	uint64_t bytes;
	struct backend *backend;
	struct alarms *alarms;
	struct alarm expiry; /* pending while there are copies */
};

void edited_init(struct edited_values *all, struct backend *backend, struct alarms *alarms);
void edited_free_all(struct edited_values *all);

/* `key` is the key's entry in a table with the same seed. */
bool edited_has(const struct edited_values *all, const struct table_entry *key);

/*
 * Takes an item of which only the version and the TTL are known. If the key's copy has that
 * version, moves it into the item and returns true. Otherwise discards the copy.
 */
bool edited_load(struct edited_values *all, const struct table_entry *key, struct item *item);

/* Lets an item that has been read record its changes, if a splice would be worthwhile. */
void edited_track(struct item *item, struct splice_changes *changes);

/* Returns whether the item's new value is large, and all its changes have been recorded. */
bool edited_is_spliceable(const struct item *item);

/*
 * Takes the value of such an item. Sets op->value to its stored form, which stays
 * valid until edited_end(), and *ret_splice_bytes to the length of the splice that follows it.
 */
struct edited_value *edited_begin(const struct table_entry *key, struct item *item,
				  struct cairn_op *op, uint16_t *ret_splice_bytes);

/* Keeps the value under the version that it was written with, or frees it if that is NULL. */
void edited_end(struct edited_values *all, struct edited_value *v,
		const struct cairn_version *version);

#endif

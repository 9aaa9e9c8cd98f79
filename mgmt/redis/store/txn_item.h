/* SPDX-License-Identifier: Apache-2.0 */
/* Converts between items and the keys of a cluster transaction. */
#ifndef CAIRN_MGMT_REDIS_STORE_TXN_ITEM_H
#define CAIRN_MGMT_REDIS_STORE_TXN_ITEM_H

#include "dataplane/client/core/txn/txn.h"
#include "mgmt/redis/data/item.h"

/* Returns the TXN_* access that a key needs for this use. */
uint8_t txn_item_access(struct text name, enum item_knowledge needs, bool writes);

/* Gives an initialized item the state that the transaction has read. */
void txn_item_load(struct item *item, const struct txn_key *k);

/*
 * Sets the key's write, and appends its value to `values`, which must not be changed otherwise
 * until `decide` returns. Returns false if the values would exceed bytes_max, which must be the
 * same for all keys.
 */
bool txn_item_store(const struct item *item, struct txn_key *k, struct buffer *values,
		    size_t bytes_max);

static inline struct cairn_version txn_item_version(struct op_ts version)
{
	return (struct cairn_version) { version.version, writer_node(version.writer),
					writer_incarnation(version.writer) };
}

#endif

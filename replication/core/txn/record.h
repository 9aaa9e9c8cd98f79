/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The values of a committed transaction's records. The main record starts with:
 *
 *   0  u8 enum txn_record_format   1  u8 number of records of values   2  u16 count
 *
 * The records of values hold the concatenation of all values, cut into parts of BODY_BYTES_MAX.
 * An item describes one write:
 *
 *   0  u8 enum txn_change   1  u8 enum edit_timing   2  u16 key bytes   4  u32 value bytes
 *   8  u64 ms
 *
 * With TXN_RECORD_ITEMS, `count` items follow in the main record. Each is followed by its key, and
 * by its value unless there are records of values.
 *
 * With TXN_RECORD_LISTS, `count` further records are lists. Each has a u32 number of entries, its
 * own size as a u32, the entries in key order, and their keys. An entry is an item, the u32 offset
 * of its key in the list, and the u32 offset of its value in the concatenation.
 */
#ifndef CAIRN_REPLICATION_CORE_TXN_RECORD_H
#define CAIRN_REPLICATION_CORE_TXN_RECORD_H

#include "replication/core/txn/lock.h"

enum txn_record_format { TXN_RECORD_ITEMS = 1, TXN_RECORD_LISTS = 2 };

#define TXN_RECORD_HEAD_BYTES 4u
#define TXN_RECORD_ITEM_BYTES 16u
#define TXN_RECORD_ITEMS_MAX  2048u /* in a main record */

#define TXN_LIST_HEAD_BYTES  8u
#define TXN_LIST_SIZE_AT     4u
#define TXN_LIST_ENTRY_BYTES 24u
#define TXN_LIST_KEY_AT	     16u
#define TXN_LIST_VALUE_AT    20u

/* Returns the offset of an entry in its list. The keys start where a further entry would. */
static inline uint64_t txn_list_entry_at(uint32_t index)
{
	return TXN_LIST_HEAD_BYTES + (uint64_t)index * TXN_LIST_ENTRY_BYTES;
}

#endif

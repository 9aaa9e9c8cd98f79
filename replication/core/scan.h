/* SPDX-License-Identifier: Apache-2.0 */
/*
 * scan.h: how a client finds out which keys a shard has: questions (SCAN) and their answers.
 *
 * The first question is for a cursor. The node gives one when it is sure to hold all that was
 * committed before it was asked, as for a read. With a cursor it looks through its store from there
 * on, some keys at a time, and needs no proof any more: it never goes back behind what it held, and
 * a key stays in its place until it is deleted. So whatever is there all the time is met.
 *
 * A cursor is a version and a writer: in the version how often the shard was emptied in this life
 * of the node (upper half) and a place in its store (lower half), in the writer whose it is. To
 * other nodes and lives it is as good as none: they answer with one of their own, and the client
 * begins this shard anew.
 *
 * The value of an answer: nothing: here is a cursor; or u64, likewise, and the versions of the
 * cluster's keys begin above that number (view.h). Else
 *    0  u32 keys met   4  u32 bytes of these keys   8  u64 bytes of their values
 * and for each key that is named
 *    0  u8 1: perhaps deleted: a GET tells; not counted above   1  u16 key bytes
 *    3  u32 value bytes   7  u64 version   15  u32 writer   19  u32 place behind it
 *   23  u32 CRC32C of the value, if wanted (WIRE_SUMS), else 0   27  the key
 */
#ifndef CAIRN_REPLICATION_CORE_SCAN_H
#define CAIRN_REPLICATION_CORE_SCAN_H

#include "replication/core/entry.h"

#define SCAN_BYTES_MAX	848u
#define SCAN_HEAD_BYTES 16u
#define SCAN_ITEM_BYTES 27u
#define SCAN_SUMS_MAX	65536u /* bytes of values; one question makes no more checksums than that */
#define SCAN_END	UINT32_MAX /* the place behind the last key */
#define SCAN_ITEMS_MAX	((SCAN_BYTES_MAX - SCAN_HEAD_BYTES) / (SCAN_ITEM_BYTES + 1u))

struct scan_answer {
	uint32_t place; /* where the next question goes on */
	uint32_t bytes, bytes_max;
	uint32_t summed; /* bytes of values */
	uint8_t flags;	 /* of the question: WIRE_COUNT, WIRE_SUMS */
	uint8_t value[SCAN_BYTES_MAX];
};

struct scan_item {
	const uint8_t *key;
	struct op_ts ts;
	uint64_t value_bytes;
	uint32_t place;
	uint32_t crc;
	uint16_t key_bytes;
	bool unsure; /* perhaps deleted; the other fields but key and place say nothing */
};

static inline uint32_t scan_place(struct op_ts cursor)
{
	return (uint32_t)cursor.version;
}

/* scan_begin: bytes_max: what gets to the client; one key is named in any case. */
void scan_begin(struct scan_answer *a, uint8_t flags, uint32_t bytes_max);

/*
 * scan_add: an entry, and the place behind it; overdue: a GET may have it deleted. false: the next
 * answer has to take it.
 */
bool scan_add(struct scan_answer *a, const struct entry *e, uint32_t place, bool overdue);

/* scan_item_read: the item at *offset (the first: SCAN_HEAD_BYTES), which moves; false: no more. */
bool scan_item_read(const uint8_t *value, uint32_t bytes, uint32_t *offset,
		    struct scan_item *ret_item);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The multi-get: one request that reads several keys of one worker at one instant
 * (docs/design/transactions.md, Snapshot reads).
 *
 * WIRE_GET_MANY
 *   key      any key of the frame's shard. It only routes the request.
 *   head     struct wire_get_many
 *   value    for each key: u16 length, plus GET_MANY_NO_VALUE to omit its value; the key
 *
 * A refusal is a WIRE_RESULT. Any other response is sent in order as WIRE_VALUES messages
 * (struct wire_values).
 *
 * The response starts with a u64 bitmap of the worker's shards that cannot read locally, and the u8
 * number of workers. One item per key follows, as many as fit. An item starts with its kind:
 *   GET_MANY_SKIPPED  nothing more. Like a key without an item, it must be read with a GET.
 *   GET_MANY_ABSENT   struct absence (lock.h)
 *   GET_MANY_PLAIN    u64 version, u32 writer, u16 length, the value
 *   GET_MANY_TIMED    the same, with the u64 remaining TTL in milliseconds before the value
 *
 * With the flag GET_MANY_MERGED, the keys are independent GETs and form no snapshot. The request's
 * key and size limit are unused. Each VALUES message is complete in itself: it has the head above
 * and whole items, and `durability` is that of a GET's result. Every key gets an item, and an
 * absent one has this kind:
 *   GET_MANY_NOT_FOUND  like PLAIN, with a length of 0
 */
#ifndef CAIRN_REPLICATION_CORE_TXN_GET_MANY_H
#define CAIRN_REPLICATION_CORE_TXN_GET_MANY_H

#include "replication/core/types.h"

#define GET_MANY_MERGED		  0x01u
#define GET_MANY_MERGED_KEY_BYTES 1u /* too short for an excerpt, whose permissions differ */
#define GET_MANY_NO_VALUE	  0x8000u
#define GET_MANY_LENGTH_BYTES	  2u
#define GET_MANY_KEYS_MAX	  128u
#define GET_MANY_BYTES_MAX	  (8u * PIECE_BYTES) /* of a response */
#define GET_MANY_HEAD_BYTES	  9u
#define GET_MANY_PLAIN_BYTES	  15u /* of an item, without its value */
#define GET_MANY_TIMED_BYTES	  23u

enum get_many_kind {
	GET_MANY_SKIPPED,
	GET_MANY_ABSENT,
	GET_MANY_PLAIN,
	GET_MANY_TIMED,
	GET_MANY_NOT_FOUND
};

struct get_many_key {
	const uint8_t *data;
	uint16_t bytes;
	bool wants_value;
};

/* Returns the key at *at in a request's value and advances *at. */
static inline struct get_many_key get_many_next_key(const uint8_t *list, uint32_t *at)
{
	uint16_t length = load_u16(list + *at);
	struct get_many_key key = { list + *at + GET_MANY_LENGTH_BYTES,
				    (uint16_t)(length & ~GET_MANY_NO_VALUE),
				    !(length & GET_MANY_NO_VALUE) };

	*at += GET_MANY_LENGTH_BYTES + key.bytes;
	return key;
}

/* Returns the length of a merged response's item, or 0 if it is invalid. `left` is at least 1. */
static inline uint32_t get_many_merged_item_bytes(const uint8_t *item, uint32_t left)
{
	uint32_t head = item[0] == GET_MANY_TIMED ? GET_MANY_TIMED_BYTES : GET_MANY_PLAIN_BYTES;
	uint32_t value_max = item[0] == GET_MANY_NOT_FOUND ? 0 : VALUE_BYTES_MAX;

	if (item[0] == GET_MANY_SKIPPED)
		return 1;
	if (item[0] == GET_MANY_ABSENT || item[0] > GET_MANY_NOT_FOUND || left < head ||
	    load_u16(item + 13) > min_u32(left - head, value_max))
		return 0;
	return head + load_u16(item + 13);
}

/* Validates a request's value. wire_message_decode calls it. */
static inline bool get_many_keys_ok(const uint8_t *list, uint32_t bytes)
{
	uint32_t at = 0;

	for (uint32_t i = 0; i < GET_MANY_KEYS_MAX && at + GET_MANY_LENGTH_BYTES < bytes; i++) {
		struct get_many_key key = get_many_next_key(list, &at);

		if (key.bytes == 0 || key.bytes > KEY_BYTES_MAX)
			return false;
	}
	return at == bytes;
}

#endif

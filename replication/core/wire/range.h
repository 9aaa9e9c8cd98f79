/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The forms of SCAN (scan.h) that use a node's ordered index.
 *
 * WIRE_BY_KEY lets the node list the keys in byte order. If it does, the cursor's position is
 * SCAN_BY_KEY, and the next request's value is the last key of the response, without the prefix
 * (scan_resume). With WIRE_EXCEPT, it is the whole key.
 *
 * WIRE_TALLY, with WIRE_COUNT, requests only the number of keys. For a large Redis database
 * (database.h), the node returns its counter, which includes expired keys until they are deleted.
 * Without WIRE_COUNT, that flag is WIRE_SETTLED: a key with an update in flight is listed as
 * unsure.
 *
 * WIRE_RANGE requests one page of a range, and is valid at any node. Its value is:
 *
 *    0  u16 largest response, or 0 for one datagram   2  u16 maximum number of keys
 *    4  u8 RANGE_REVERSE and other flags              5  u16 length of the lower bound
 *    7  the inclusive lower bound, then the exclusive upper bound
 *
 * The bounds omit the prefix, and are empty if absent. The response is that of a scan followed by
 * a u8 that is 1 at the end of the range. It travels in WIRE_VALUES messages (get_many.h). A node
 * without a read lease responds with a cursor instead, with which the client repeats the request.
 * BUSY means that the index is incomplete. An item with a value has its TTL as its position.
 */
#ifndef CAIRN_REPLICATION_CORE_WIRE_RANGE_H
#define CAIRN_REPLICATION_CORE_WIRE_RANGE_H

#include "replication/core/types.h"

#define WIRE_BY_KEY  0x10u
#define WIRE_TALLY   0x20u
#define WIRE_SETTLED WIRE_TALLY
#define WIRE_RANGE   0x40u
#define RANGE_FLAGS  (WIRE_BY_KEY | WIRE_TALLY | WIRE_RANGE)

#define RANGE_REVERSE 0x01u
#define RANGE_VALUES  0x02u
#define RANGE_LATEST  0x04u /* like a scan, list the updates in flight in a read-only view */

#define RANGE_HEAD_BYTES	7u
#define RANGE_BOUND_BYTES_MAX	(KEY_BYTES_MAX + 1u) /* the successor of the longest key */
#define RANGE_REQUEST_BYTES_MAX (RANGE_HEAD_BYTES + 2 * RANGE_BOUND_BYTES_MAX)
#define RANGE_PAGE_BYTES_MAX	(8u * PIECE_BYTES)

/* A whole key, including the prefix. A bound that equals the prefix excludes nothing. */
struct range_bound {
	uint16_t bytes;
	uint8_t key[RANGE_BOUND_BYTES_MAX];
};

/* The keys with a prefix from `low` up to, but excluding, `high`. */
struct range {
	uint16_t prefix_bytes;
	bool reverse, values, latest;
	struct range_bound low, high;
};

/* Compares two keys in byte order, like memcmp. */
int range_compare(const uint8_t *a, uint32_t a_bytes, const uint8_t *b, uint32_t b_bytes);

/* Selects all keys with the prefix, in ascending order and without values. */
void range_init(struct range *r, const uint8_t *prefix, uint32_t prefix_bytes);

bool range_contains(const struct range *r, const uint8_t *key, uint32_t key_bytes);

/* Removes a key of the range and all that come before it. Returns false if no key can remain. */
bool range_advance(struct range *r, const uint8_t *key, uint32_t key_bytes);

/* Writes a request's value, of at most RANGE_REQUEST_BYTES_MAX, and returns its length. */
uint32_t range_encode(uint8_t *out, const struct range *r, uint16_t page_bytes, uint16_t keys_max);

struct wire_message;

/* Returns whether a SCAN's value and flags are consistent. */
bool range_request_ok(const struct wire_message *m);

/* Decodes the keys that remain for a valid SCAN of any form. */
void range_decode(const struct wire_message *m, struct range *ret_range);

#endif

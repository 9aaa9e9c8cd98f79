/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The IDs, marks and record names of client leases (docs/design/leases.md).
 *
 * A lease ID is never 0. Its fields, from the most significant bit, are:
 *
 *   16 bits  owner: the client's credential, or 0 without one
 *   22 bits  random; with the owner, they form the slot, which no other existing lease has
 *   26 bits  random
 *
 * A record's key is HIDDEN_LEASES and a letter, followed by hexadecimal numbers and a name. The
 * hash tag in the prefix puts all records in one shard.
 */
#ifndef CAIRN_REPLICATION_CORE_EXPIRY_LEASE_RECORD_H
#define CAIRN_REPLICATION_CORE_EXPIRY_LEASE_RECORD_H

#include "replication/core/hidden.h"
#include "replication/core/value_meta.h"

enum lease_record {
	LEASE_RECORD_NONE = 0,
	LEASE_RECORD_TIMER = 't',   /* then the ID */
	LEASE_RECORD_LIST = 'l',    /* then the ID without its last field */
	LEASE_RECORD_WAITER = 'w',  /* then the ID, a 16-bit index and the lock's name */
	LEASE_RECORD_QUEUE = 'q',   /* then the lock's name */
	LEASE_RECORD_EXPIRER = 'x', /* nothing follows */
};

#define LEASE_OWNER_SHIFT  48u
#define LEASE_SLOT_SHIFT   26u
#define LEASE_HEAD_BYTES   ((uint32_t)sizeof(HIDDEN_LEASES)) /* with the letter */
#define LEASE_OWNER_DIGITS 4u
#define LEASE_ID_DIGITS	   16u
#define LEASE_INDEX_DIGITS 4u
#define LEASE_KEY_BYTES	   (LEASE_HEAD_BYTES + LEASE_ID_DIGITS)	  /* of a timer or a list */
#define LEASE_NAME_AT	   (LEASE_KEY_BYTES + LEASE_INDEX_DIGITS) /* in a waiter's key */

/* A timer's TTL, which each renewal sets again. The part that has elapsed is the lease's age. */
#define LEASE_METER_MS 3153600000000ull /* 100 years */

/*
 * An attached key has its lease's mark as its expiry date. Marks are the dates after the year 2239,
 * which no client can otherwise set. They never pass, and reads return them in place of a TTL.
 */
#define LEASE_MARK_MIN (DEADLINE_MS_MAX - (1ull << (64 - LEASE_SLOT_SHIFT)))

static inline uint64_t lease_mark(uint64_t id)
{
	return LEASE_MARK_MIN + (id >> LEASE_SLOT_SHIFT);
}

static inline bool lease_is_mark(uint64_t ms)
{
	return ms >= LEASE_MARK_MIN && ms < DEADLINE_MS_MAX;
}

/* Converts the TTL that a read has returned to the one that applications see. */
static inline uint64_t lease_visible_ttl(uint64_t ms)
{
	return lease_is_mark(ms) ? 0 : ms;
}

static inline uint64_t lease_slot(uint64_t id)
{
	return id >> LEASE_SLOT_SHIFT << LEASE_SLOT_SHIFT;
}

/* Returns the record's letter, which may be none of those above, or LEASE_RECORD_NONE. */
static inline uint8_t lease_record_of(const uint8_t *key, uint32_t key_bytes)
{
	if (key_bytes < LEASE_HEAD_BYTES || key[0] != '.' ||
	    !hidden_match(key, key_bytes, HIDDEN_LEASES))
		return LEASE_RECORD_NONE;
	return key[LEASE_HEAD_BYTES - 1];
}

static inline void lease_put_digits(uint8_t *out, uint64_t number, uint32_t digits)
{
	for (; digits-- > 0; number >>= 4)
		out[digits] = (uint8_t) "0123456789abcdef"[number & 15];
}

/* Parses the first digits of the ID in a record's key. Returns false if it has none. */
static inline bool lease_get_digits(const uint8_t *key, uint32_t key_bytes, uint32_t digits,
				    uint64_t *ret)
{
	uint64_t number = 0;

	if (key_bytes < LEASE_HEAD_BYTES + digits)
		return false;
	for (const uint8_t *in = key + LEASE_HEAD_BYTES; digits-- > 0; in++) {
		if ((*in < '0' || *in > '9') && (*in < 'a' || *in > 'f'))
			return false;
		number = number << 4 | (uint64_t)(*in <= '9' ? *in - '0' : *in - 'a' + 10);
	}
	*ret = number;
	return true;
}

/* Writes LEASE_KEY_BYTES. A kind without an ID uses only the first LEASE_HEAD_BYTES. */
static inline void lease_record_key(uint8_t *out, enum lease_record kind, uint64_t id)
{
	memcpy(out, HIDDEN_LEASES, LEASE_HEAD_BYTES);
	out[LEASE_HEAD_BYTES - 1] = (uint8_t)kind;
	lease_put_digits(out + LEASE_HEAD_BYTES, kind == LEASE_RECORD_LIST ? lease_slot(id) : id,
			 LEASE_ID_DIGITS);
}

#endif

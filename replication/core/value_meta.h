/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Metadata that precedes a value (ENTRY_META). A value too large for one message is stored and sent
 * separately as a "body" (docs/design/large-values.md), and the entry then holds only metadata
 * that refers to it. The engines treat metadata as part of the value.
 *
 *   0  u8 length of the metadata   1  u8 bitmap of the fields that follow, in this order
 *      0x01  body reference: u32 bytes, u32 CRC32C, u32 writer, u64 number
 *      0x02  expiry time: u64 ms, as Unix time or on the clock below; to clients, ms remaining
 *      0x04  node clock (clocks.h): u32 clock ID, u64 its reading in ms at the start of the TTL
 *   2  u8 1 if the expiry time applies (releases without TTLs reject this), otherwise 0
 *   3  u8 lock bitmap, whose fields end the metadata
 *      0x01  the key is locked: u64 transaction ID (lock.h)
 *      0x02  the lock permits a write
 *      0x04  placeholder: the locked key is absent
 *      0x08  the version that clients see, which a lock must not change: u64 version, u32 writer
 *
 * The value follows the metadata unless it is a body.
 */
#ifndef CAIRN_REPLICATION_CORE_VALUE_META_H
#define CAIRN_REPLICATION_CORE_VALUE_META_H

#include "replication/core/entry.h"

#define META_HEAD_BYTES	     4u
#define META_BODY	     0x01u
#define META_DEADLINE	     0x02u
#define META_CLOCK	     0x04u
#define META_BODY_BYTES	     20u
#define META_DEADLINE_BYTES  8u
#define META_REFERENCE_BYTES (META_HEAD_BYTES + META_BODY_BYTES)
#define META_CLOCK_BYTES     12u
#define META_TIMED_BYTES     (META_HEAD_BYTES + META_DEADLINE_BYTES + META_CLOCK_BYTES)

#define META_LOCK_AT	   3u
#define META_HELD	   0x01u
#define META_WRITABLE	   0x02u
#define META_ABSENT	   0x04u
#define META_VERSION	   0x08u
#define META_HELD_BYTES	   8u
#define META_VERSION_BYTES 12u
#define META_LOCKED_BYTES  (META_HEAD_BYTES + META_HELD_BYTES + META_VERSION_BYTES)

#define DEADLINE_MS_MAX ((1ull << 43) - 1) /* 278 years; fits 63 bits in nanoseconds */

/* A value as stored in an entry or message. `flags` are ENTRY_*. */
struct value {
	const uint8_t *data;
	uint16_t bytes;
	uint8_t flags;
};

static inline struct value value_of_entry(const struct entry *e)
{
	return (struct value) { entry_value(e), e->value_bytes, e->flags };
}

struct deadline {
	uint64_t due_ms;   /* at most DEADLINE_MS_MAX */
	uint64_t began_ms; /* on a node's clock; at most due_ms */
	uint32_t clock;	   /* 0 for the wall clock */
};

/*
 * A reference to a body. `name` consists of a writer and a number and is never reused for other
 * content. In a client's request the writer is 0, because nodes assign the names.
 */
struct reference {
	struct op_ts name;
	uint32_t bytes; /* 1..BODY_BYTES_MAX */
	uint32_t crc;
};

/* Called for each body of a search. Returning true ends the search. */
typedef bool body_visitor(struct op_ts name, void *context);

/* Writes META_REFERENCE_BYTES of metadata that contain only this reference. */
void reference_encode(uint8_t *out, const struct reference *r);

/* Sets the name in an encoded reference and leaves other metadata unchanged. */
void reference_set_name(uint8_t *value, struct op_ts name);

/* The metadata must have passed value_meta_ok. Returns false if it has no reference. */
bool reference_decode(const uint8_t *value, struct reference *ret);

/* Validates the metadata of a value flagged with ENTRY_META. */
bool value_meta_ok(const uint8_t *value, uint32_t bytes);

/* Both return false if the value has no expiry time. */
bool value_deadline(struct value v, struct deadline *ret);

static inline bool value_is_timed(uint8_t flags, const uint8_t *value)
{
	return (flags & ENTRY_META) && value[2] != 0;
}

/* Returns whether an inline value needs FEATURE_LONG_VALUES. */
static inline bool value_is_long(struct value v)
{
	return v.bytes > VALUE_BYTES_MAX + (v.flags & ENTRY_META ? v.data[0] : 0u);
}

/* Strips the metadata and flags. A body reference is returned unchanged. */
struct value value_plain(struct value v);

/*
 * Returns the value without a lock and with this expiry time, or with none if it is NULL. The
 * result may be built in `room`, a buffer of FIELD_BYTES_MAX bytes. A plain input value may already
 * be in that buffer at offset META_TIMED_BYTES.
 */
struct value value_with(struct value v, const struct deadline *deadline, uint8_t *room);

struct lock {
	uint64_t holder;      /* transaction ID, or 0 if the key is not locked */
	struct op_ts version; /* the saved version, or {0, 0} */
	bool writable, absent;
};

/* Returns the lock bitmap, which is 0 unless the key has been locked since its last write. */
static inline uint8_t value_lock_bits(uint8_t flags, const uint8_t *value)
{
	return flags & ENTRY_META ? value[META_LOCK_AT] : 0;
}

/* Only a transaction's record is locked and has a value, but has no saved version. */
static inline bool value_is_record(uint8_t flags, const uint8_t *value)
{
	return value_lock_bits(flags, value) == (META_HELD | META_WRITABLE);
}

static inline bool entry_is_locked(const struct entry *e)
{
	return (e->flags & ENTRY_META) && (entry_value(e)[META_LOCK_AT] & META_HELD);
}

struct lock value_lock(struct value v);

/* Builds the value with this lock in `room`, a separate buffer of FIELD_BYTES_MAX bytes. */
struct value value_with_lock(struct value v, const struct lock *lock, uint8_t *room);

/* Returns the version that clients see. */
struct op_ts entry_visible_ts(const struct entry *e);

/* Length and checksum of the value as the client wrote it. `flags` are ENTRY_*. */
uint32_t value_length(uint8_t flags, const uint8_t *value, uint32_t bytes);
uint32_t value_crc(uint8_t flags, const uint8_t *value, uint32_t bytes);

#endif

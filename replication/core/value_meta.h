/* SPDX-License-Identifier: Apache-2.0 */
/*
 * value_meta.h: metadata in front of a value (ENTRY_META): what is known of it, and where it is. A
 * value too large for a message is a body, kept and sent by itself
 * (docs/internals/large-values.md); then the metadata is all there is, and names it. Engines take
 * metadata for a part of the value.
 *
 *   0  u8 bytes of all metadata   1  u8 which fields follow, in this order
 *   2  u16 1: the deadline is in force, and earlier releases refuse the value; else 0
 *      0x01  reference to the body: u32 bytes, u32 CRC32C, u32 writer, u64 number
 *      0x02  deadline: u64 ms since 1970, or by the clock that follows. To a client: ms left
 *      0x04  a node's clock (clocks.h): u32 which, u64 ms that it showed when the time began
 * Behind the metadata comes the value, unless it is a body.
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

#define DEADLINE_MS_MAX ((1ull << 43) - 1) /* 278 years: as nanoseconds it fits 63 bits */

/* value: as an entry or a message has it; flags: ENTRY_*. */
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
	uint64_t due_ms;   /* up to DEADLINE_MS_MAX */
	uint64_t began_ms; /* of a node's clock; not above due_ms */
	uint32_t clock;	   /* 0: the wall clock */
};

/*
 * reference: to a body. name: its writer and a number, never used for another content. A client's
 * request says writer 0: nobody has named it yet.
 */
struct reference {
	struct op_ts name;
	uint32_t bytes; /* 1..BODY_BYTES_MAX */
	uint32_t crc;
};

/* reference_encode: META_REFERENCE_BYTES of metadata with nothing but this reference. */
void reference_encode(uint8_t *out, const struct reference *r);

/* reference_set_name: of a value that refers to a body, whatever else its metadata say. */
void reference_set_name(uint8_t *value, struct op_ts name);

/* reference_decode: of a value with metadata that value_meta_ok let through; false: no body. */
bool reference_decode(const uint8_t *value, struct reference *ret);

/* value_meta_ok: a value that is said to begin with metadata does. */
bool value_meta_ok(const uint8_t *value, uint32_t bytes);

/* value_deadline: false: it has none. value_is_timed: it has. */
bool value_deadline(struct value v, struct deadline *ret);

static inline bool value_is_timed(uint8_t flags, const uint8_t *value)
{
	return (flags & ENTRY_META) && value[2] != 0;
}

/* value_plain: what the user wrote, without flags; a body's reference stays as it is. */
struct value value_plain(struct value v);

/*
 * value_with: the same value with this deadline, NULL: with none. It may be made in `room`, which
 * has FIELD_BYTES_MAX bytes; a plain value may lie there already, from META_TIMED_BYTES on.
 */
struct value value_with(struct value v, const struct deadline *deadline, uint8_t *room);

/* value_length, value_crc: of the value that the user wrote; flags: ENTRY_*. */
uint32_t value_length(uint8_t flags, const uint8_t *value, uint32_t bytes);
uint32_t value_crc(uint8_t flags, const uint8_t *value, uint32_t bytes);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * value_meta.h: metadata in front of a value (ENTRY_META): what is known of it, and where it is. A
 * value too large for a message is a body, kept and sent by itself (docs/large-values.md); then the
 * metadata is all there is, and names it. Engines take metadata for a part of the value.
 *
 *   0  u8 bytes of all metadata   1  u8 which fields follow, in this order   2  u16 zero
 *      0x01  reference to the body: u32 bytes, u32 CRC32C, u32 writer, u64 number
 *      0x02  deadline: u64 ms since 1970: kept for a later release; this one passes it on
 * Behind the metadata comes the value, unless it is a body.
 */
#ifndef CAIRN_REPLICATION_CORE_VALUE_META_H
#define CAIRN_REPLICATION_CORE_VALUE_META_H

#include "replication/core/types.h"

#define META_HEAD_BYTES	     4u
#define META_BODY	     0x01u
#define META_DEADLINE	     0x02u
#define META_BODY_BYTES	     20u
#define META_DEADLINE_BYTES  8u
#define META_REFERENCE_BYTES (META_HEAD_BYTES + META_BODY_BYTES)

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

/* value_length, value_crc: of the value that the user wrote; flags: ENTRY_*. */
uint32_t value_length(uint8_t flags, const uint8_t *value, uint32_t bytes);
uint32_t value_crc(uint8_t flags, const uint8_t *value, uint32_t bytes);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A splice describes a large value as another one, its base, with some ranges replaced
 * (docs/design/large-values.md#splices). It has the same encoding on the wire and in the log:
 *
 *    0  u64 number and u32 writer of the base's name; from a client, the key's version
 *   12  u32 length of the base   16  u32 CRC32C of the base; 0 from a client
 *   20  the changes in ascending order, each with
 *          0  u32 bytes of the base that are kept before it   4  u32 bytes removed
 *          8  u32 bytes inserted, with SPLICE_OMITTED if they do not follow
 *
 * The rest of the base is kept. Omitted bytes are transferred as ordinary fragments.
 */
#ifndef CAIRN_REPLICATION_CORE_TRANSFER_SPLICE_H
#define CAIRN_REPLICATION_CORE_TRANSFER_SPLICE_H

#include "replication/core/value_meta.h"

#define SPLICE_BYTES_MAX    1200u /* leaves space for a short request in the same datagram */
#define SPLICE_HEAD_BYTES   20u
#define SPLICE_CHANGE_BYTES 12u
#define SPLICE_CHANGES_MAX  ((SPLICE_BYTES_MAX - SPLICE_HEAD_BYTES) / SPLICE_CHANGE_BYTES)
#define SPLICE_OMITTED	    0x80000000u

/* A shorter value is sent and logged about as quickly as its splice. */
#define SPLICE_VALUE_BYTES_MIN (2 * PIECE_BYTES)

/* The ID of a PIECE message that carries a splice instead of a fragment. */
#define SPLICE_PIECE_ID (1ull << 32)

/* An encoded splice that splice_is_valid has accepted. */
struct splice {
	const uint8_t *data;
	uint32_t bytes;
};

/* Returns whether the splice is well formed and produces a value of `result_bytes`. */
bool splice_is_valid(struct splice s, uint32_t result_bytes);

struct reference splice_base(struct splice s);
void splice_set_base(uint8_t *encoded, const struct reference *base);

/* ---- reading --------------------------------------------------------------------------------- */

enum splice_source { SPLICE_FROM_BASE, SPLICE_FROM_DATA, SPLICE_FROM_FRAGMENTS };

/* A part of the result. The spans of a splice are not empty, and cover the result in order. */
struct splice_span {
	enum splice_source source;
	uint32_t at, bytes;
	uint32_t base_at;    /* SPLICE_FROM_BASE */
	const uint8_t *data; /* SPLICE_FROM_DATA */
};

struct splice_reader {
	struct splice splice;
	uint32_t offset; /* of the next change */
	uint32_t at, base_at;
	bool is_in_change; /* the bytes that are kept before that change have been read */
};

static inline struct splice_reader splice_read(struct splice s)
{
	return (struct splice_reader) { .splice = s, .offset = SPLICE_HEAD_BYTES };
}

/* Returns false after the last span. */
bool splice_next(struct splice_reader *r, struct splice_span *ret);

/* ---- writing --------------------------------------------------------------------------------- */

/* The ranges in which a value differs from its base, in ascending order. It starts zeroed. */
struct splice_changes {
	uint32_t count;
	struct splice_change {
		uint32_t at; /* in the changed value */
		uint32_t removed, inserted;
	} change[SPLICE_CHANGES_MAX];
};

/* Records a further change of the changed value. If the list is full, it merges two changes. */
void splice_changes_add(struct splice_changes *c, struct splice_change change);

/* Encodes the splice that produces `value`, and returns its length. */
uint32_t splice_encode(uint8_t out[SPLICE_BYTES_MAX], const struct reference *base,
		       const struct splice_changes *c, const uint8_t *value);

#endif

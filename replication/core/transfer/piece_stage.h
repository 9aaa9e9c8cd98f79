/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A staging buffer for pushed fragments, which arrive just before the message that refers to their
 * value (docs/design/large-values.md). It is only a cache: new fragments displace the oldest
 * ones, and a receiver that does not find the complete value requests it from the sender.
 */
#ifndef CAIRN_REPLICATION_CORE_TRANSFER_PIECE_STAGE_H
#define CAIRN_REPLICATION_CORE_TRANSFER_PIECE_STAGE_H

#include "replication/core/transfer/pieces.h"
#include "replication/core/value_meta.h"
#include "replication/core/wire/wire.h"

#define STAGE_SLOTS_MAX 256u

/* Only the sequence record is pushed beyond PUSH_BYTES_MAX, because just one is in flight. */
#define STAGE_BYTES_MAX (48u * PIECE_BYTES)

struct stage_key {
	uint64_t sender; /* any number that distinguishes the receiver's sources */
	struct op_ts name;
	uint16_t shard;
};

struct piece_stage {
	uint8_t (*data)[PIECE_BYTES];
	uint32_t mask;	     /* slot count - 1 */
	uint32_t head, tail; /* free running */
	struct stage_slot {
		struct stage_key key;
		uint16_t offset, bytes; /* bytes is 0 once the fragment has been taken */
	} slot[STAGE_SLOTS_MAX];
};

/* A complete value, in units of PIECE_PART_BYTES. Valid until the next piece_stage_add. */
struct staged_value {
	uint32_t bytes;
	const uint8_t *part[STAGE_BYTES_MAX / PIECE_PART_BYTES];
};

/* `slots` is a power of two. The caller owns `data`, which need not be zeroed. */
void piece_stage_init(struct piece_stage *s, uint8_t (*data)[PIECE_BYTES], uint32_t slots);

/* Copies a PIECE message, unless it cannot be part of a pushed value. */
void piece_stage_add(struct piece_stage *s, const struct stage_key *key,
		     const struct wire_message *m);

/*
 * Removes the fragments of a value. Returns true if they are complete and match the length and
 * checksum of the reference.
 */
bool piece_stage_take(struct piece_stage *s, const struct stage_key *key, const struct reference *r,
		      struct staged_value *ret);

/* Copies one fragment of the value to `out`. */
void staged_value_copy(const struct staged_value *v, uint32_t piece, uint8_t *out);

#endif

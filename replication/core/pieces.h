/* SPDX-License-Identifier: Apache-2.0 */
/*
 * pieces.h: a body on its way to who asked for it: which pieces have come, which are under way, and
 * which to ask for next (docs/internals/large-values.md). The caller sends the questions, keeps the
 * bytes, and says when nothing has come for too long.
 *
 * Pieces come in the order in which they were asked for. So one that PIECES_OVERTAKEN later ones
 * have overtaken is lost, and is asked for again, alone. On a narrow path a piece comes in halves
 * or quarters.
 */
#ifndef CAIRN_REPLICATION_CORE_PIECES_H
#define CAIRN_REPLICATION_CORE_PIECES_H

#include "replication/core/types.h"

#define PIECES_MAX	 ((BODY_BYTES_MAX + PIECE_BYTES - 1) / PIECE_BYTES)
#define PIECES_WINDOW	 32u /* under way at once */
#define PIECES_AT_ONCE	 8u  /* one question asks for so many, or for all that are left */
#define PIECES_OVERTAKEN 8u
#define PIECE_PARTS	 4u
#define PIECE_PART_BYTES (PIECE_BYTES / PIECE_PARTS)

_Static_assert(PIECE_PART_BYTES *PIECE_PARTS == PIECE_BYTES, "parts are equal");

struct pieces {
	uint32_t bytes; /* of the body */
	uint32_t count, missing;
	uint32_t next; /* no piece from here on was asked for yet */
	uint32_t lost_count;
	uint32_t asked_count;
	struct {
		uint16_t piece;
		uint16_t overtaken; /* by so many */
	} asked[PIECES_WINDOW];	    /* in this order */
	uint64_t lost[(PIECES_MAX + 63) / 64];
	uint8_t parts[PIECES_MAX]; /* bitmap of those that have come */
};

/* pieces_begin: of a body of 1..BODY_BYTES_MAX bytes. */
void pieces_begin(struct pieces *p, uint32_t bytes);

/*
 * pieces_ask: the next question: the pieces *ret_first + i for each bit i of the result; 0: none
 * now.
 */
uint64_t pieces_ask(struct pieces *p, uint32_t *ret_first);

/*
 * pieces_take: these bytes have come; false: they were here already, or are no part of a piece.
 * pieces_has: all of that piece is here.
 */
bool pieces_take(struct pieces *p, uint32_t offset, uint32_t bytes);
bool pieces_has(const struct pieces *p, uint32_t piece);

/* pieces_late: nothing has come for too long: what is under way is lost. */
void pieces_late(struct pieces *p);

static inline uint32_t pieces_of(uint32_t bytes)
{
	return (bytes + PIECE_BYTES - 1) / PIECE_BYTES;
}

/* piece_length: of that piece of a body of so many bytes. */
static inline uint32_t piece_length(uint32_t bytes, uint32_t piece)
{
	return min_u32(bytes - piece * PIECE_BYTES, PIECE_BYTES);
}

/* piece_part_bytes: how a piece is cut for messages with room for so many bytes; 0: too few. */
static inline uint32_t piece_part_bytes(uint32_t room)
{
	for (uint32_t bytes = PIECE_BYTES; bytes >= PIECE_PART_BYTES; bytes /= 2)
		if (bytes <= room)
			return bytes;
	return 0;
}

#endif

/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/core/transfer/pieces.h"

void pieces_begin(struct pieces *p, uint32_t bytes)
{
	must(bytes >= 1 && bytes <= BODY_BYTES_MAX);
	memset(p, 0, sizeof(*p));
	p->bytes = bytes;
	p->count = p->missing = pieces_of(bytes);
}

/* Returns the bitmap of the parts that cover the first `end` bytes of a fragment. */
static uint32_t parts_until(uint32_t end)
{
	return (1u << (end + PIECE_PART_BYTES - 1) / PIECE_PART_BYTES) - 1;
}

bool pieces_has(const struct pieces *p, uint32_t piece)
{
	return p->parts[piece] == parts_until(piece_length(p->bytes, piece));
}

/* ---- requests -------------------------------------------------------------------------------- */

static bool is_lost(const struct pieces *p, uint32_t piece)
{
	return (p->lost[piece / 64] >> piece % 64 & 1) != 0;
}

static void lose(struct pieces *p, uint32_t piece)
{
	p->lost[piece / 64] |= 1ull << piece % 64;
	p->lost_count++;
}

static void find(struct pieces *p, uint32_t piece)
{
	p->lost[piece / 64] &= ~(1ull << piece % 64);
	p->lost_count--;
}

static uint32_t first_lost(const struct pieces *p)
{
	uint32_t word = 0;

	while (p->lost[word] == 0)
		word++;
	return word * 64 + (uint32_t)__builtin_ctzll(p->lost[word]);
}

/* Requests among the 64 fragments from `first`, within the window. Returns 0 if none is needed. */
static uint64_t ask_from(struct pieces *p, uint32_t first)
{
	uint64_t wanted = 0;

	for (uint32_t i = first; i < p->count && i < first + 64; i++) {
		if (p->asked_count == PIECES_WINDOW)
			break;
		if (is_lost(p, i))
			find(p, i);
		else if (i == p->next)
			p->next++;
		else
			continue;
		if (pieces_has(p, i))
			continue;
		wanted |= 1ull << (i - first);
		p->asked[p->asked_count].piece = (uint16_t)i;
		p->asked[p->asked_count++].overtaken = 0;
	}
	return wanted;
}

uint64_t pieces_request(struct pieces *p, uint32_t *ret_first)
{
	uint64_t wanted = 0;

	if (PIECES_WINDOW - p->asked_count < PIECES_AT_ONCE)
		return 0;
	while (wanted == 0 && (p->lost_count != 0 || p->next != p->count)) {
		*ret_first = p->lost_count != 0 ? first_lost(p) : p->next;
		wanted = ask_from(p, *ret_first);
	}
	return wanted;
}

void pieces_timeout(struct pieces *p)
{
	for (uint32_t i = 0; i < p->asked_count; i++)
		lose(p, p->asked[i].piece);
	p->asked_count = 0;
}

/* ---- responses ------------------------------------------------------------------------------- */

/* Handles a completed fragment. Any fragment requested before it should already have arrived. */
static void arrived(struct pieces *p, uint32_t piece)
{
	uint32_t at = 0, kept = 0;

	while (at < p->asked_count && p->asked[at].piece != piece)
		at++;
	if (at == p->asked_count) { /* already presumed lost */
		if (is_lost(p, piece))
			find(p, piece);
		return;
	}
	for (uint32_t i = 0; i < p->asked_count; i++) {
		if (i == at)
			continue;
		if (i < at && ++p->asked[i].overtaken == PIECES_OVERTAKEN)
			lose(p, p->asked[i].piece);
		else
			p->asked[kept++] = p->asked[i];
	}
	p->asked_count = kept;
}

bool pieces_take(struct pieces *p, uint32_t offset, uint32_t bytes)
{
	uint32_t piece = offset / PIECE_BYTES, from = offset % PIECE_BYTES, end = from + bytes;
	uint32_t length, parts;

	if (offset >= p->bytes || bytes == 0 || bytes > PIECE_BYTES)
		return false;
	length = piece_length(p->bytes, piece);
	if (from % PIECE_PART_BYTES != 0 || end > length ||
	    (end != length && end % PIECE_PART_BYTES != 0))
		return false;
	parts = parts_until(end) & ~((1u << from / PIECE_PART_BYTES) - 1);
	if ((parts & ~(uint32_t)p->parts[piece]) == 0)
		return false;
	p->parts[piece] |= (uint8_t)parts;
	if (!pieces_has(p, piece))
		return true;
	p->missing--;
	arrived(p, piece);
	return true;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/core/transfer/pieces.h"

#include "replication/core/time_units.h"

#define PIECES_WINDOW_MIN 4u
#define PIECES_GROWTH	  13u	/* per prompt fragment: one round trip can open the whole window */
#define PIECES_PROMPT_US  2500u /* times the growth, this bounds the queue after an overshoot */
#define PIECES_RTT_US_MAX 150000u

void pieces_begin(struct pieces *p, uint32_t bytes)
{
	must(bytes >= 1 && bytes <= BODY_BYTES_MAX);
	memset(p, 0, offsetof(struct pieces, asked));
	p->window = p->window_max = p->rack_window = PIECES_WINDOW;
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

/* ---- the window ------------------------------------------------------------------------------ */

void pieces_adapt(struct pieces *p, uint64_t queue_ns, uint32_t window_max)
{
	if (queue_ns == 0)
		return;
	p->queue_us = (uint32_t)(queue_ns / NSEC_PER_USEC + 1);
	p->window_max = max_u32(window_max, PIECES_WINDOW_MIN);
	p->window = min_u32(p->window, p->window_max);
}

void pieces_for_client(struct pieces *p, uint32_t window)
{
	p->rack_window = PIECES_WINDOW_CLIENT;
	p->window = max_u32(p->window, min_u32(window, p->window_max));
}

/* A whole window at once is harmless only on a path that delivers it promptly. */
uint32_t pieces_next_window(const struct pieces *p)
{
	return p->rtt_us <= PIECES_PROMPT_US ? min_u32(p->window, PIECES_WINDOW_CLIENT) : 0;
}

uint64_t pieces_timeout_ns(const struct pieces *p, uint64_t least_ns)
{
	return max_u64(least_ns, 2000ull * min_u32(p->rtt_us, PIECES_RTT_US_MAX));
}

/*
 * A transfer lasts too few round trips for congestion.h. The fragments of a burst queue behind each
 * other, however, so the number that arrive promptly shows the path's bandwidth immediately.
 */
static void adapt_window(struct pieces *p, uint32_t rtt_us)
{
	uint32_t queued_us;

	p->rtt_us = max_u32(rtt_us, 1);
	if (p->base_us == 0 || p->rtt_us < p->base_us)
		p->base_us = p->rtt_us;
	queued_us = p->rtt_us - p->base_us;
	if (queued_us <= min_u32(p->base_us / 4, PIECES_PROMPT_US))
		p->window += PIECES_GROWTH;
	else if (queued_us > p->queue_us)
		p->window -= p->window > PIECES_WINDOW_MIN;
	else if (queued_us < p->queue_us / 4)
		p->window++;
	p->window = min_u32(p->window,
			    max_u32(pieces_window_for(p->base_us / USEC_PER_MSEC), p->rack_window));
	p->window = min_u32(p->window, p->window_max);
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
	if (p->window > PIECES_WINDOW) /* a buffer on the path may be too small for the burst */
		p->window_max = --p->window;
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
static uint64_t ask_from(struct pieces *p, uint32_t first, uint32_t now_us)
{
	uint64_t wanted = 0;

	for (uint32_t i = first; i < p->count && i < first + 64; i++) {
		bool is_repeated = is_lost(p, i);

		if (p->asked_count >= p->window)
			break;
		if (is_repeated)
			find(p, i);
		else if (i == p->next)
			p->next++;
		else
			continue;
		if (pieces_has(p, i))
			continue;
		wanted |= 1ull << (i - first);
		p->asked[p->asked_count++] =
			(struct piece_asked) { now_us, (uint16_t)i, 0, is_repeated };
	}
	return wanted;
}

/* If the last fragment arrives first, the earlier ones or their request were lost. */
static uint32_t ask_probe(struct pieces *p)
{
	for (uint32_t i = 0; i < p->asked_count; i++)
		p->asked[i].overtaken = PIECES_OVERTAKEN - 1;
	p->is_probing = false;
	p->asked[p->asked_count - 1].is_repeated = true;
	return p->asked[p->asked_count - 1].piece;
}

uint64_t pieces_request(struct pieces *p, uint32_t *ret_first, uint64_t now_ns)
{
	uint64_t wanted = 0;

	if (p->is_probing) {
		*ret_first = ask_probe(p);
		return 1;
	}
	/* Wait for enough space in the window to be worth a request. */
	if (p->asked_count + min_u32(p->window / 4, PIECES_WINDOW_CLIENT / 4) > p->window)
		return 0;
	while (wanted == 0 && (p->lost_count != 0 || p->next != p->count)) {
		*ret_first = p->lost_count != 0 ? first_lost(p) : p->next;
		wanted = ask_from(p, *ret_first, (uint32_t)(now_ns / NSEC_PER_USEC));
	}
	return wanted;
}

void pieces_timeout(struct pieces *p)
{
	p->is_probing = p->queue_us != 0 && p->missing == p->count && p->asked_count != 0;
	if (p->is_probing)
		return;
	for (uint32_t i = 0; i < p->asked_count; i++)
		lose(p, p->asked[i].piece);
	p->asked_count = 0;
}

/* ---- responses ------------------------------------------------------------------------------- */

/* Handles a completed fragment. Any fragment requested before it should already have arrived. */
static void arrived(struct pieces *p, uint32_t piece, uint32_t now_us)
{
	uint32_t at = 0, kept = 0;

	while (at < p->asked_count && p->asked[at].piece != piece)
		at++;
	if (at == p->asked_count) { /* already presumed lost */
		if (is_lost(p, piece))
			find(p, piece);
		return;
	}
	if (p->queue_us != 0 && !p->asked[at].is_repeated)
		adapt_window(p, now_us - p->asked[at].at_us);
	for (uint32_t i = 0; i < at; i++) {
		if (++p->asked[i].overtaken == PIECES_OVERTAKEN)
			lose(p, p->asked[i].piece);
		else
			p->asked[kept++] = p->asked[i];
	}
	memmove(p->asked + kept, p->asked + at + 1, (p->asked_count - at - 1) * sizeof(*p->asked));
	p->asked_count -= at + 1 - kept;
}

bool pieces_take(struct pieces *p, uint32_t offset, uint32_t bytes, uint64_t now_ns)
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
	p->is_probing = false;
	arrived(p, piece, (uint32_t)(now_ns / NSEC_PER_USEC));
	return true;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/body_splice.h"

#include "replication/core/crc_long.h"
#include "storage/body_priv.h"

uint32_t body_splice_base(const struct bodies *b, uint16_t shard, struct splice s)
{
	const struct reference wanted = splice_base(s);
	const uint32_t base = body_find(b, wanted.name);

	if (base == BODY_NONE)
		return BODY_NONE;
	const struct body *at = body_at(b, base);
	const bool is_same = at->shard == shard && at->reference.bytes == wanted.bytes &&
			     at->reference.crc == wanted.crc;

	return is_same && body_is_whole(b, base) && !at->is_spilled ? base : BODY_NONE;
}

/* What a splice does to each fragment of its result. */
struct plan {
	bool is_unchanged[PIECES_MAX];
	bool is_omitted[PIECES_MAX];
};

static void plan_span(struct plan *p, const struct splice_span *span, bool ends_both)
{
	const uint32_t end = span->at + span->bytes;
	const uint32_t first = pieces_of(span->at);
	const uint32_t after = ends_both ? pieces_of(end) : end / PIECE_BYTES;
	const uint32_t touched = span->at / PIECE_BYTES;

	if (span->source == SPLICE_FROM_FRAGMENTS)
		memset(p->is_omitted + touched, true, pieces_of(end) - touched);
	if (span->source == SPLICE_FROM_BASE && span->base_at == span->at && first < after)
		memset(p->is_unchanged + first, true, after - first);
}

static void plan_splice(struct plan *p, struct splice s, uint32_t bytes)
{
	struct splice_reader reader = splice_read(s);
	struct splice_span span;

	memset(p->is_unchanged, false, pieces_of(bytes));
	memset(p->is_omitted, false, pieces_of(bytes));
	while (splice_next(&reader, &span))
		plan_span(p, &span, span.at + span.bytes == bytes && bytes == splice_base(s).bytes);
}

/* Returns the bytes copied. Shared fragments are present already, and need no copy. */
static uint32_t copy_span(struct bodies *b, uint32_t body, uint32_t base,
			  const struct splice_span *span)
{
	uint32_t copied = 0, bytes;

	for (uint32_t done = 0; done < span->bytes; done += bytes) {
		const uint32_t to = span->at + done, from = span->base_at + done;
		const uint8_t *source;

		bytes = min_u32(span->bytes - done, PIECE_BYTES - to % PIECE_BYTES);
		if (body_has(b, body, to / PIECE_BYTES))
			continue;
		if (span->source == SPLICE_FROM_BASE) {
			bytes = min_u32(bytes, PIECE_BYTES - from % PIECE_BYTES);
			source = body_piece(b, base, from / PIECE_BYTES) + from % PIECE_BYTES;
		} else {
			source = span->data + done;
		}
		memcpy(body_piece(b, body, to / PIECE_BYTES) + to % PIECE_BYTES, source, bytes);
		copied += bytes;
	}
	return copied;
}

uint32_t body_splice(struct bodies *b, const struct reference *reference, uint32_t base,
		     struct splice s, uint64_t *copied_bytes)
{
	struct splice_reader reader = splice_read(s);
	struct splice_span span;
	struct plan plan;
	uint32_t body;

	plan_splice(&plan, s, reference->bytes);
	body = body_make_sharing(b, reference, base, plan.is_unchanged);
	if (body == BODY_NONE)
		return BODY_NONE;
	body_at(b, body)->shard = body_at(b, base)->shard;
	while (splice_next(&reader, &span))
		if (span.source != SPLICE_FROM_FRAGMENTS)
			*copied_bytes += copy_span(b, body, base, &span);
	for (uint32_t i = 0; i < pieces_of(reference->bytes); i++)
		if (!plan.is_omitted[i] && !body_has(b, body, i))
			body_mark_present(b, body, i);
	return body;
}

/*
 * A CRC is linear. Its difference from the CRC of the body with zeros in place of the shared
 * fragments therefore depends only on those fragments, and on the number of bytes after them.
 * Returns that difference as if the body had `bytes`.
 */
static uint32_t crc_of_shared(const struct bodies *b, uint32_t body, const bool *is_shared,
			      uint32_t bytes)
{
	const struct reference *r = &body_at(b, body)->reference;
	uint32_t crc = ~0u, zeros = 0;

	for (uint32_t i = 0; i < pieces_of(r->bytes); i++) {
		const uint32_t length = piece_length(r->bytes, i);

		if (is_shared[i]) {
			zeros += length;
			continue;
		}
		crc = crc32c_update_long(crc32c_zeros(crc, zeros), body_piece(b, body, i), length);
		zeros = 0;
	}
	return crc32c_zeros(crc32c_zeros(crc, zeros) ^ ~r->crc, bytes - r->bytes);
}

bool body_splice_is_intact(const struct bodies *b, uint32_t body, uint32_t base)
{
	const uint32_t new_bytes = body_at(b, body)->reference.bytes;
	const uint32_t old_bytes = body_at(b, base)->reference.bytes;
	const uint32_t bytes = max_u32(new_bytes, old_bytes);
	bool is_shared[PIECES_MAX] = { false };

	for (uint32_t i = 0; i < pieces_of(min_u32(new_bytes, old_bytes)); i++)
		is_shared[i] = body_piece(b, body, i) == body_piece(b, base, i);
	return crc_of_shared(b, body, is_shared, bytes) == crc_of_shared(b, base, is_shared, bytes);
}

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Reconstructs during recovery which segment each body belongs to: the oldest segment that holds
 * the latest copy of one of its fragments. The result must match what the running node knew. An
 * answer that is too old would make compaction need space that may already have been used.
 *
 * Fragments can be out of order, duplicated and interleaved with those of other bodies. Recovery
 * therefore tracks the latest segment of each fragment for the most recently seen bodies.
 */
#include "dataplane/log/log_priv.h"

#include "replication/core/transfer/pieces.h"

/*
 * Returns the oldest segment of the first `pieces` fragments, counting the log's first segment as
 * 1. Returns 0 if a fragment has not been seen.
 */
static uint32_t oldest(const struct body_copy *copy, uint32_t pieces)
{
	uint32_t least = UINT32_MAX;

	for (uint32_t i = 0; i < pieces; i++)
		least = min_u32(least, copy->segment[i]);
	return least;
}

static uint32_t body_of(const struct log *l, const struct body_copy *copy)
{
	return copy->seen == 0 ? BODY_NONE : body_find(l->bodies, copy->name);
}

/* Stores the tracked location in the body, if all of its fragments have been seen. */
static void settle(struct log *l, const struct body_copy *copy)
{
	uint32_t body = body_of(l, copy), at;

	if (body == BODY_NONE)
		return;
	at = oldest(copy, pieces_of(body_at(l->bodies, body)->reference.bytes));
	if (at != 0)
		body_set_segment(l->bodies, body, wal_first(l->wal) + at - 1);
}

/* Looks the body up among those seen recently. Returns NULL if it is not tracked. */
static struct body_copy *find(struct log *l, struct op_ts name)
{
	struct body_copy *copies = l->copies;
	uint32_t i = l->copy;

	if (copies[i].seen != 0 && op_ts_compare(copies[i].name, name) == 0)
		return &copies[i];
	for (i = 0; i < ARRAY_LEN(l->copies); i++)
		if (copies[i].seen != 0 && op_ts_compare(copies[i].name, name) == 0)
			return &copies[l->copy = i];
	return NULL;
}

/* Starts tracking a body, evicting the least recently seen one. */
static struct body_copy *make(struct log *l, struct op_ts name)
{
	struct body_copy *copies = l->copies;
	uint32_t last = 0;

	for (uint32_t i = 1; i < ARRAY_LEN(l->copies); i++)
		if (copies[i].seen < copies[last].seen)
			last = i;
	settle(l, &copies[last]);
	copies[last] = (struct body_copy) { .name = name };
	return &copies[l->copy = last];
}

void log_body_place(struct log *l, uint32_t body, uint32_t piece)
{
	const struct body *at = body_at(l->bodies, body);
	struct body_copy *copy;

	if (at->reference.bytes <= PIECE_BYTES) { /* a single fragment needs no tracking */
		body_set_segment(l->bodies, body, wal_segment(l->wal));
		return;
	}
	copy = find(l, at->reference.name);
	copy = copy ? copy : make(l, at->reference.name);
	if (at->segment == 0) { /* new, or dropped and fetched again */
		body_set_segment(l->bodies, body, wal_segment(l->wal));
		memset(copy->segment, 0, sizeof(copy->segment));
	}
	copy->seen = ++l->seen;
	copy->segment[piece] = (uint16_t)(wal_segment(l->wal) - wal_first(l->wal) + 1);
}

void log_body_settle(struct log *l, uint32_t body)
{
	const struct reference *r = &body_at(l->bodies, body)->reference;
	const struct body_copy *copy = r->bytes > PIECE_BYTES ? find(l, r->name) : NULL;

	if (copy)
		settle(l, copy);
}

void log_body_place_with(struct log *l, uint32_t body, uint32_t base)
{
	struct body_copy *earlier = find(l, body_at(l->bodies, body)->reference.name);

	if (earlier)
		memset(earlier->segment, 0, sizeof(earlier->segment));
	log_body_settle(l, base);
	body_set_segment(l->bodies, body, body_at(l->bodies, base)->segment);
}

void log_body_placed(struct log *l)
{
	for (uint32_t i = 0; i < ARRAY_LEN(l->copies); i++)
		settle(l, &l->copies[i]);
}

/*
 * Returns how many leading fragments were already relocated. Only copies in the newer half of the
 * log count, because older ones would soon have to move again.
 */
static uint32_t moved(const struct log *l, const struct body_copy *copy, uint32_t body)
{
	uint32_t pieces = pieces_of(body_at(l->bodies, body)->reference.bytes), i = 0;
	uint32_t at = body_at(l->bodies, body)->segment - wal_first(l->wal) + 1;
	uint32_t middle = (wal_segment(l->wal) - wal_first(l->wal)) / 2 + 1;

	while (i < pieces && copy->segment[i] > max_u32(at, middle))
		i++;
	return i;
}

/*
 * If several bodies are partly relocated, resume the one in the oldest segment. Compaction reaches
 * it first, and starting on any other body discards the saved progress.
 */
void log_body_resume(struct log *l)
{
	uint32_t first = UINT32_MAX;

	for (uint32_t i = 0; i < ARRAY_LEN(l->copies); i++) {
		const struct body_copy *copy = &l->copies[i];
		uint32_t body = body_of(l, copy), pieces, segment;

		if (body == BODY_NONE || !body_is_whole(l->bodies, body))
			continue;
		pieces = moved(l, copy, body);
		segment = body_at(l->bodies, body)->segment;
		if (pieces == 0 || segment > first || (segment == first && pieces <= l->move.piece))
			continue;
		first = segment;
		l->move = (struct body_move) {
			.name = copy->name,
			.piece = pieces,
			.segment = wal_first(l->wal) + oldest(copy, pieces) - 1,
		};
	}
}

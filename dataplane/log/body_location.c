/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Where bodies lie in the log that a start reads. The running node knew: a
 * body counts in the oldest segment that has a piece which was not written again since. What a
 * start takes for older than it is keeps a part of the log that others may have filled by now.
 *
 * Pieces come in any order, some twice, and those of other bodies stand between them. So of the
 * bodies met last it is known where each piece was met last.
 */
#include "dataplane/log/log_priv.h"

#include "replication/core/pieces.h"

/* oldest: of the first `pieces` pieces, relative to the log's first segment, from 1; 0: unknown. */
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

/* settle: all that is known of this body is in its place. */
static void settle(struct log *l, const struct body_copy *copy)
{
	uint32_t body = body_of(l, copy), at;

	if (body == BODY_NONE)
		return;
	at = oldest(copy, pieces_of(body_at(l->bodies, body)->reference.bytes));
	if (at != 0)
		body_set_segment(l->bodies, body, wal_first(l->wal) + at - 1);
}

/* find: among the bodies met last; NULL: it is none of them. */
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

/* make: the one met longest ago makes room. */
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
	struct body_copy *copy = find(l, at->reference.name);

	copy = copy ? copy : make(l, at->reference.name);
	if (at->segment == 0) { /* also one that had gone, and came again */
		body_set_segment(l->bodies, body, wal_segment(l->wal));
		memset(copy->segment, 0, sizeof(copy->segment));
	}
	copy->seen = ++l->seen;
	copy->segment[piece] = (uint16_t)(wal_segment(l->wal) - wal_first(l->wal) + 1);
}

void log_body_settle(struct log *l, uint32_t body)
{
	const struct body_copy *copy = find(l, body_at(l->bodies, body)->reference.name);

	if (copy)
		settle(l, copy);
}

void log_body_placed(struct log *l)
{
	for (uint32_t i = 0; i < ARRAY_LEN(l->copies); i++)
		settle(l, &l->copies[i]);
}

/*
 * moved: pieces from the first one on that were written again since the oldest one, and not so long
 * ago that all would have to be written once more soon.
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
 * log_body_resume: of several it is the one that lies in the oldest segment: its turn comes
 * first, and whoever begins with another one forgets how far this one got.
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

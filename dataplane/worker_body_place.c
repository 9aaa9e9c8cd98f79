/* SPDX-License-Identifier: Apache-2.0 */
/*
 * worker_body_place.c: where bodies lie in the log that a start reads. The running node knew: a
 * body counts in the oldest segment that has a piece which was not written again since. What a
 * start takes for older than it is keeps a part of the log that others may have filled by now.
 *
 * Pieces come in any order, some twice, and those of other bodies stand between them. So of the
 * bodies met last it is known where each piece was met last.
 */
#include "dataplane/worker_priv.h"

#include "replication/core/pieces.h"

static struct bodies *bodies(const struct worker *w)
{
	return store_bodies(w->store);
}

/* oldest: of the first `pieces` pieces, relative to the log's first segment, from 1; 0: unknown. */
static uint32_t oldest(const struct worker_body_copy *copy, uint32_t pieces)
{
	uint32_t least = UINT32_MAX;

	for (uint32_t i = 0; i < pieces; i++)
		least = min_u32(least, copy->segment[i]);
	return least;
}

static uint32_t body_of(const struct worker *w, const struct worker_body_copy *copy)
{
	return copy->met == 0 ? BODY_NONE : body_find(bodies(w), copy->name);
}

/* settle: all that is known of this body is in its place. */
static void settle(struct worker *w, const struct worker_body_copy *copy)
{
	uint32_t body = body_of(w, copy), at;

	if (body == BODY_NONE)
		return;
	at = oldest(copy, pieces_of(body_at(bodies(w), body)->reference.bytes));
	if (at != 0)
		body_set_segment(bodies(w), body, wal_first(w->wal) + at - 1);
}

/* find: among the bodies met last; NULL: it is none of them. */
static struct worker_body_copy *find(struct worker *w, struct op_ts name)
{
	struct worker_body_copy *copies = w->body.copies;
	uint32_t i = w->body.copy;

	if (copies[i].met != 0 && op_ts_compare(copies[i].name, name) == 0)
		return &copies[i];
	for (i = 0; i < ARRAY_LEN(w->body.copies); i++)
		if (copies[i].met != 0 && op_ts_compare(copies[i].name, name) == 0)
			return &copies[w->body.copy = i];
	return NULL;
}

/* make: the one met longest ago makes room. */
static struct worker_body_copy *make(struct worker *w, struct op_ts name)
{
	struct worker_body_copy *copies = w->body.copies;
	uint32_t last = 0;

	for (uint32_t i = 1; i < ARRAY_LEN(w->body.copies); i++)
		if (copies[i].met < copies[last].met)
			last = i;
	settle(w, &copies[last]);
	copies[last] = (struct worker_body_copy) { .name = name };
	return &copies[w->body.copy = last];
}

void worker_body_place(struct worker *w, uint32_t body, uint32_t piece)
{
	const struct body *at = body_at(bodies(w), body);
	struct worker_body_copy *copy = find(w, at->reference.name);

	copy = copy ? copy : make(w, at->reference.name);
	if (at->segment == 0) { /* also one that had gone, and came again */
		body_set_segment(bodies(w), body, wal_segment(w->wal));
		memset(copy->segment, 0, sizeof(copy->segment));
	}
	copy->met = ++w->body.met;
	copy->segment[piece] = (uint16_t)(wal_segment(w->wal) - wal_first(w->wal) + 1);
}

void worker_body_settle(struct worker *w, uint32_t body)
{
	const struct worker_body_copy *copy = find(w, body_at(bodies(w), body)->reference.name);

	if (copy)
		settle(w, copy);
}

void worker_body_placed(struct worker *w)
{
	for (uint32_t i = 0; i < ARRAY_LEN(w->body.copies); i++)
		settle(w, &w->body.copies[i]);
}

/*
 * moved: pieces from the first one on that were written again since the oldest one, and not so long
 * ago that all would have to be written once more soon.
 */
static uint32_t moved(const struct worker *w, const struct worker_body_copy *copy, uint32_t body)
{
	uint32_t pieces = pieces_of(body_at(bodies(w), body)->reference.bytes), i = 0;
	uint32_t at = body_at(bodies(w), body)->segment - wal_first(w->wal) + 1;
	uint32_t middle = (wal_segment(w->wal) - wal_first(w->wal)) / 2 + 1;

	while (i < pieces && copy->segment[i] > max_u32(at, middle))
		i++;
	return i;
}

/*
 * worker_body_resume: of several it is the one that lies in the oldest segment: its turn comes
 * first, and whoever begins with another one forgets how far this one got.
 */
void worker_body_resume(struct worker *w)
{
	uint32_t first = UINT32_MAX;

	for (uint32_t i = 0; i < ARRAY_LEN(w->body.copies); i++) {
		const struct worker_body_copy *copy = &w->body.copies[i];
		uint32_t body = body_of(w, copy), pieces, segment;

		if (body == BODY_NONE || !body_is_whole(bodies(w), body))
			continue;
		pieces = moved(w, copy, body);
		segment = body_at(bodies(w), body)->segment;
		if (pieces == 0 || segment > first ||
		    (segment == first && pieces <= w->body.move.piece))
			continue;
		first = segment;
		w->body.move = (struct worker_body_move) {
			.name = copy->name,
			.piece = pieces,
			.segment = wal_first(w->wal) + oldest(copy, pieces) - 1,
		};
	}
}

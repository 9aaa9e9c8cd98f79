/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/kv/log/log_segments.h"

#include <stdlib.h>

#define NO_END	 UINT64_MAX
#define NO_TOKEN 1u /* tokens have their highest bit set */

/* What is known about the entries of one writer. */
struct log_candidate {
	uint64_t id, first;
	uint64_t end;	   /* known only if a successor links to it, which proves it committed */
	uint64_t previous; /* from its own link, or 0 */
};

static bool push(struct log_segments *s, struct log_candidate candidate)
{
	struct log_candidate *all = s->candidates;

	if ((s->candidate_count & (s->candidate_count - 1)) == 0) /* grow at each power of two */
		all = reallocarray(all, 2 * s->candidate_count + 1, sizeof(*all));
	if (!all)
		return false;
	s->candidates = all;
	all[s->candidate_count++] = candidate;
	return true;
}

bool log_segments_add(struct log_segments *s, struct clog_key key)
{
	return key.kind != CLOG_KEY_ENTRY || key.number < s->snapshot.place.entry ||
	       push(s, (struct log_candidate) { key.token, key.number, .end = NO_END });
}

static int by_id(const void *left, const void *right)
{
	const struct log_candidate *a = left, *b = right;

	return (a->id > b->id) - (a->id < b->id);
}

static int by_first(const void *left, const void *right)
{
	const struct log_candidate *a = left, *b = right;

	return (a->first > b->first) - (a->first < b->first);
}

static void sort(struct log_segments *s, int (*order)(const void *, const void *))
{
	if (s->candidate_count != 0)
		qsort(s->candidates, s->candidate_count, sizeof(*s->candidates), order);
}

/* Leaves one candidate for each writer. */
static void merge(struct log_segments *s)
{
	struct log_candidate *all = s->candidates;
	size_t count = 0;

	sort(s, by_id);
	for (size_t i = 0; i < s->candidate_count; i++) {
		if (count == 0 || all[count - 1].id != all[i].id)
			all[count++] = all[i];
		all[count - 1].first = min_u64(all[count - 1].first, all[i].first);
		all[count - 1].end = min_u64(all[count - 1].end, all[i].end);
		all[count - 1].previous |= all[i].previous;
	}
	s->candidate_count = count;
}

/* ---- links ----------------------------------------------------------------------------------- */

/* Returns whether the lengths in a group's first entry are correct if it has no link. */
static bool starts_with_record(const struct log_segments *s, struct clog_key key,
			       struct cairn_bytes entry)
{
	const uint8_t *data = (const uint8_t *)entry.data + sizeof(struct clog_part);
	uint64_t bytes = entry.bytes - sizeof(struct clog_part), at = 0;
	struct clog_part part;

	memcpy(&part, entry.data, sizeof(part));
	if (!part.more) {
		while (at + CLOG_LENGTH_BYTES < bytes && load_u32(data + at) != 0)
			at += CLOG_LENGTH_BYTES + (uint64_t)load_u32(data + at);
		return at == bytes;
	}
	/* The record fills all entries of its group but the last. */
	part.number = (uint32_t)((CLOG_LENGTH_BYTES + (uint64_t)load_u32(data) - 1) / bytes);
	part.more = 0;
	key.number += part.number;
	entry = s->read(s->context, key);
	return entry.bytes > sizeof(part) && memcmp(entry.data, &part, sizeof(part)) == 0;
}

/* No flag marks the first entry of a segment, so only the content shows whether it has a link. */
static bool read_link(const struct log_segments *s, const struct log_candidate *c,
		      struct clog_segment *link)
{
	const struct clog_key key = { CLOG_KEY_ENTRY, .token = c->id, .number = c->first };
	struct cairn_bytes entry = s->read(s->context, key);
	struct clog_part part;

	if (entry.bytes <= sizeof(part) + sizeof(*link))
		return false;
	memcpy(&part, entry.data, sizeof(part));
	memcpy(link, (const uint8_t *)entry.data + sizeof(part), sizeof(*link));
	if (part.number != 0 ||
	    (link->id != 0 ? link->id >> 63 == 0 || link->first >= c->first : link->first != 0))
		return false;
	return !starts_with_record(s, key, entry);
}

static bool add_links(struct log_segments *s)
{
	for (size_t i = 0, count = s->candidate_count; i < count; i++) {
		struct log_candidate *c = &s->candidates[i];
		struct clog_segment link;

		if (!read_link(s, c, &link)) { /* the segment starts at some earlier entry */
			c->first -= c->first != 0;
			continue;
		}
		c->previous = link.id;
		if (link.id != 0 &&
		    !push(s, (struct log_candidate) { link.id, link.first, .end = c->first }))
			return false;
	}
	return true;
}

/* ---- the chain ------------------------------------------------------------------------------- */

static bool may_continue(const struct log_segments *s, const struct log_candidate *c,
			 uint64_t entry)
{
	if (s->count != 0)
		return c->first == entry;
	if (c->end != NO_END)
		return c->end > entry;
	if (c->id == s->snapshot.token || s->snapshot.bytes == 0)
		return true;
	/* Another writer may have been fenced, so the snapshot must cover none of its records. */
	return c->first == entry && s->snapshot.position == s->snapshot.place.position;
}

/*
 * L10: a repair keeps the entries of a writer that a successor links to, or else those of the only
 * candidate. Advances *next beyond the candidates that start at or before the entry.
 */
static const struct log_candidate *choose(const struct log_segments *s, uint64_t entry,
					  size_t *next)
{
	const struct log_candidate *chosen = NULL;
	size_t linked = 0, count = 0;

	for (; *next < s->candidate_count && s->candidates[*next].first <= entry; ++*next) {
		const struct log_candidate *c = &s->candidates[*next];

		if (!may_continue(s, c, entry))
			continue;
		count++;
		linked += c->end != NO_END;
		if (!chosen || c->end != NO_END)
			chosen = c;
	}
	return linked == 1 || count == 1 ? chosen : NULL;
}

bool log_segments_find(struct log_segments *s)
{
	uint64_t entry = s->snapshot.place.entry;
	const struct log_candidate *c;
	size_t next = 0;

	merge(s);
	if (!add_links(s))
		return false;
	merge(s);
	sort(s, by_first);
	s->found = calloc(s->candidate_count + 1, sizeof(*s->found));
	if (!s->found)
		return false;
	while ((c = choose(s, entry, &next)) &&
	       (s->count == 0 || c->previous == s->found[s->count - 1].id)) {
		s->found[s->count++] = (struct clog_segment) { c->id, c->first };
		entry = c->end;
		/* Without a link to it, a segment ends where any later writer has started. */
		if (entry == NO_END && next < s->candidate_count)
			entry = s->candidates[next].first;
	}
	s->found[s->count++] = (struct clog_segment) { NO_TOKEN, entry };
	return true;
}

void log_segments_free(struct log_segments *s)
{
	free(s->candidates);
	free(s->found);
}

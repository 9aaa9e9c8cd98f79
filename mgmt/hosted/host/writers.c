/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/hosted/host/writers.h"

#include "replication/core/base.h"

#define SPAN_BYTES   20u
#define VERSION_MASK 0xffffffu
#define FORK	     0x0702u /* the major and minor version at which Valkey left Redis */

/* ---- releases ---- */

static bool is_valkey(uint32_t release)
{
	return release & WRITERS_VALKEY;
}

/* Patch releases add neither commands nor formats. */
static uint32_t series_of(uint32_t release)
{
	return (release & VERSION_MASK) >> 8;
}

static bool knows(uint32_t reader, uint32_t writer)
{
	return writer != WRITERS_UNKNOWN && series_of(reader) >= series_of(writer) &&
	       (is_valkey(reader) == is_valkey(writer) || series_of(writer) <= FORK);
}

/* The upper half is the Redis version, which Valkey reports as that of the fork. */
uint32_t writers_release_of(uint64_t published)
{
	return (uint32_t)published != 0 ? WRITERS_VALKEY | ((uint32_t)published & VERSION_MASK)
					: (uint32_t)(published >> 32) & VERSION_MASK;
}

/* Valkey 8 keeps the format of the fork. Later Redis releases and Valkey 9 have their own. */
uint64_t writers_rank(uint32_t release)
{
	uint64_t format = series_of(release) <= FORK	? 0
			  : !is_valkey(release)		? 2
			  : series_of(release) < 0x0900 ? 1
							: 3;

	return format << 32 | release;
}

/* ---- the note ---- */

struct writers writers_decode(struct text note)
{
	struct writers w = { 0 };

	if (note.bytes < sizeof(w.newest))
		return w;
	w.newest[0] = load_u32(note.data);
	w.newest[1] = load_u32(note.data + 4);
	for (size_t at = sizeof(w.newest); at + SPAN_BYTES <= note.bytes && w.count < WRITERS_MAX;
	     at += SPAN_BYTES)
		w.span[w.count++] = (struct writers_span) { load_u32(note.data + at),
							    load_u64(note.data + at + 4),
							    load_u64(note.data + at + 12) };
	for (uint32_t family = 0; family < 2 && note.bytes == sizeof(w.newest); family++)
		if (w.newest[family] != 0)
			writers_open(&w, family * WRITERS_VALKEY | w.newest[family], 0);
	return w;
}

size_t writers_encode(const struct writers *w, uint8_t out[WRITERS_NOTE_BYTES])
{
	size_t at = sizeof(w->newest);

	store_u32(out, w->newest[0]);
	store_u32(out + 4, w->newest[1]);
	for (uint32_t i = 0; i < w->count; i++, at += SPAN_BYTES) {
		store_u32(out + at, w->span[i].release);
		store_u64(out + at + 4, w->span[i].first);
		store_u64(out + at + 12, w->span[i].end);
	}
	return at;
}

/* ---- spans ---- */

static struct writers_span take(struct writers *w, uint32_t index)
{
	struct writers_span taken = w->span[index];

	memmove(w->span + index, w->span + index + 1, (--w->count - index) * sizeof(taken));
	return taken;
}

/* The spans are in the order in which they were last opened. */
void writers_open(struct writers *w, uint32_t release, uint64_t first)
{
	uint32_t *newest = &w->newest[is_valkey(release)];

	*newest = max_u32(*newest, release & VERSION_MASK);
	for (uint32_t i = 0; i < w->count; i++)
		if (w->span[i].release == release)
			first = min_u64(take(w, i).first, first);
	if (w->count == WRITERS_MAX) {
		struct writers_span oldest = take(w, 0);

		w->span[0] = (struct writers_span) { WRITERS_UNKNOWN,
						     min_u64(oldest.first, w->span[0].first),
						     max_u64(oldest.end, w->span[0].end) };
	}
	w->span[w->count++] = (struct writers_span) { release, first, UINT64_MAX };
}

void writers_close_others(struct writers *w, uint32_t release, uint64_t end)
{
	for (uint32_t i = 0; i < w->count; i++)
		if (w->span[i].release != release)
			w->span[i].end = min_u64(w->span[i].end, end);
}

bool writers_are_known(const struct writers *w, uint32_t reader, uint64_t first, uint64_t last)
{
	for (const struct writers_span *s = w->span; s < w->span + w->count; s++)
		if (s->first <= last && s->end > first && !knows(reader, s->release))
			return false;
	return true;
}

bool writers_own_snapshot(const struct writers *w, uint32_t reader, uint64_t position)
{
	bool is_own = false;

	for (const struct writers_span *s = w->span; s < w->span + w->count; s++) {
		if (s->first > position || s->end < position)
			continue;
		if (s->release != reader)
			return false;
		is_own = true;
	}
	return is_own;
}

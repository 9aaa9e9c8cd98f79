/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/check/check_edit.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define SEEN_BITS 16u /* a cache: what falls out of it is searched again */
#define MS	  1000000u

struct state {
	uint64_t done[CHECK_EDIT_OPS_MAX / 64];
	uint64_t now_ns;     /* the last thing happened no earlier */
	uint64_t changed_ns; /* the last update was sent no earlier */
	uint64_t earliest_ns, longest_ms;
	struct op_ts ts;     /* {0, 0}: nobody was told it yet */
	struct op_ts newest; /* that was told */
	uint32_t bytes;
	bool exists, timed;
	uint8_t data[VALUE_BYTES_MAX];
};

struct search {
	const struct check_edit *ops;
	uint32_t count, deepest;
	const struct check_edit *stuck;
	uint64_t seen[1u << SEEN_BITS];
};

static bool is_open(const struct check_edit *o)
{
	return !o->reads && (o->outcome == STATUS_UNKNOWN || o->outcome == STATUS_EVICTED);
}

/* tells: its outcome says what the key was like. */
static bool tells(const struct check_edit *o)
{
	return o->outcome == STATUS_OK || o->outcome == STATUS_NOT_FOUND ||
	       o->outcome == STATUS_CONFLICT || o->outcome == STATUS_NOT_A_NUMBER ||
	       o->outcome == STATUS_OVERFLOW;
}

/* ---- the model ------------------------------------------------------------------------------- */

static bool holds(const struct state *s, struct check_text t)
{
	return s->bytes == t.bytes &&
	       memcmp(s->data, t.data, min_u32(t.bytes, VALUE_BYTES_MAX)) == 0;
}

static bool lets(const struct state *s, const struct check_edit *o)
{
	switch (o->guard) {
	case EDIT_IF_ABSENT:
		return !s->exists;
	case EDIT_IF_PRESENT:
		return s->exists;
	case EDIT_IF_VERSION:
		if (s->exists && s->ts.writer == 0) /* nobody was told it, but it may be guessed */
			return o->outcome == STATUS_CONFLICT
				       ? op_ts_same(o->ts, o->expected)
				       : op_ts_compare(o->expected, s->newest) > 0;
		return s->exists && op_ts_same(s->ts, o->expected);
	case EDIT_IF_VALUE:
		return s->exists && s->bytes <= VALUE_BYTES_MAX && holds(s, o->compare);
	default:
		return true;
	}
}

static enum status add(struct state *s, int64_t delta, int64_t *ret_sum)
{
	char text[32] = "0", *end;

	if (s->bytes > 20 || (s->exists && s->bytes == 0))
		return STATUS_NOT_A_NUMBER;
	if (s->exists) {
		memcpy(text, s->data, s->bytes);
		text[s->bytes] = 0;
	}
	errno = 0;
	*ret_sum = strtoll(text, &end, 10);
	if (errno != 0 || (s->exists && end != text + s->bytes))
		return STATUS_NOT_A_NUMBER;
	if (__builtin_add_overflow(*ret_sum, delta, ret_sum))
		return STATUS_OVERFLOW;
	s->bytes =
		(uint32_t)snprintf((char *)s->data, sizeof(s->data), "%lld", (long long)*ret_sum);
	return STATUS_OK;
}

static enum status splice(struct state *s, const struct check_edit *o, int64_t *ret_bytes)
{
	uint64_t at = o->number == EDIT_AT_END ? s->bytes : (uint64_t)o->number;

	if (s->bytes > VALUE_BYTES_MAX || at + o->value.bytes > VALUE_BYTES_MAX)
		return STATUS_TOO_LARGE;
	while (s->bytes < at + o->value.bytes)
		s->data[s->bytes++] = 0;
	memcpy(s->data + at, o->value.data, o->value.bytes);
	*ret_bytes = s->bytes;
	return STATUS_OK;
}

static void vanish(struct state *s)
{
	s->exists = s->timed = false;
	s->bytes = 0;
	s->earliest_ns = s->longest_ms = 0;
	s->ts = (struct op_ts) { 0, 0 };
}

static void set_deadline(struct state *s, const struct check_edit *o)
{
	if (o->timing == EDIT_CLEAR) {
		s->timed = false;
		s->earliest_ns = s->longest_ms = 0;
	} else if (o->timing == EDIT_LATER && s->timed) {
		/* 0: its date lies before the history, by who knows how much. */
		s->earliest_ns += s->earliest_ns != 0 ? o->earliest_ns : 0;
		s->longest_ms += o->longest_ms;
	} else if (o->timing == EDIT_IN || o->timing == EDIT_AT ||
		   (o->timing == EDIT_FIRST && !s->timed)) {
		s->timed = true;
		s->earliest_ns = o->earliest_ns;
		/* A renewal that comes late does not shorten the lease of a newer one. */
		if (o->timing != EDIT_AT)
			s->earliest_ns += s->changed_ns - o->start_ns;
		s->longest_ms = o->longest_ms;
	}
}

/* edit: what it does, and answers. If that is not OK, s is as it was. */
static enum status edit(struct state *s, const struct check_edit *o, int64_t *ret_number)
{
	enum status status = STATUS_OK;

	if (!lets(s, o))
		return STATUS_CONFLICT;
	if (!s->exists && (o->change == EDIT_NONE || o->change == EDIT_DELETE))
		return STATUS_NOT_FOUND;
	if (o->change == EDIT_DELETE) {
		s->changed_ns = max_u64(s->changed_ns, o->start_ns);
		vanish(s);
		return STATUS_OK;
	}
	if (o->change == EDIT_PUT) {
		s->bytes = o->value.bytes;
		memcpy(s->data, o->value.data, min_u32(s->bytes, VALUE_BYTES_MAX));
	} else if (o->change == EDIT_ADD) {
		status = add(s, o->number, ret_number);
	} else if (o->change == EDIT_SPLICE) {
		status = splice(s, o, ret_number);
	}
	if (status != STATUS_OK)
		return status;
	s->changed_ns = max_u64(s->changed_ns, o->start_ns);
	s->exists = true;
	s->ts = (struct op_ts) { 0, 0 };
	set_deadline(s, o);
	return STATUS_OK;
}

/* has_version: an answer names the key's; the first one that does makes it known. */
static bool has_version(struct state *s, struct op_ts ts)
{
	if (s->ts.writer != 0)
		return op_ts_same(s->ts, ts);
	if (op_ts_compare(ts, s->newest) <= 0)
		return false;
	s->ts = s->newest = ts;
	return true;
}

/* has_left: a time that is told is no shorter than the key stays, nor longer than was asked for. */
static bool has_left(const struct state *s, const struct check_edit *o)
{
	uint64_t left_ms = (uint64_t)o->result;

	if (!s->timed || left_ms == 0)
		return !s->timed && left_ms == 0;
	return s->longest_ms >= UINT32_MAX ||
	       (left_ms <= s->longest_ms &&
		o->end_ns + left_ms * MS + left_ms * MS / 1000 >= s->earliest_ns);
}

/* happens: the operation comes next, and has its outcome. */
static bool happens(struct state *s, const struct check_edit *o)
{
	int64_t number = 0;
	enum status status;

	s->now_ns = max_u64(s->now_ns, o->start_ns);
	if (is_open(o))
		return edit(s, o, &number) == STATUS_OK;
	if (s->now_ns > o->end_ns)
		return false;
	if (o->reads)
		status = s->exists ? STATUS_OK : STATUS_NOT_FOUND;
	else
		status = edit(s, o, &number);
	if (status != o->outcome)
		return false;
	if (!s->exists)
		return true;
	if (o->reads ? !holds(s, o->value) || !has_left(s, o)
		     : status == STATUS_OK && number != o->result)
		return false;
	return has_version(s, o->ts);
}

/* ---- the search ------------------------------------------------------------------------------ */

static uint64_t mix(uint64_t hash, uint64_t word)
{
	hash = (hash ^ word) * 0xd6e8feb86659fd93ull;
	return hash ^ hash >> 32;
}

static bool was_seen(struct search *search, const struct state *s)
{
	const uint64_t words[] = { s->done[0],	 s->done[1],	    s->done[2],	      s->done[3],
				   s->now_ns,	 s->earliest_ns,    s->longest_ms,    s->ts.version,
				   s->ts.writer, s->newest.version, s->newest.writer, s->bytes,
				   s->exists,	 s->timed,	    s->changed_ns };
	uint64_t hash = 0x9e3779b97f4a7c15ull, *place;

	for (uint32_t i = 0; i < ARRAY_LEN(words); i++)
		hash = mix(hash, words[i]);
	for (uint32_t i = 0; i < min_u32(s->bytes, VALUE_BYTES_MAX); i++)
		hash = mix(hash, s->data[i]);
	place = &search->seen[hash >> (64 - SEEN_BITS)];
	if (*place == hash)
		return true;
	*place = hash;
	return false;
}

static bool is_done(const struct state *s, uint32_t i)
{
	return s->done[i / 64] >> i % 64 & 1;
}

/* NOLINTNEXTLINE(misc-no-recursion): two levels for each operation, at most */
static bool goes_on(struct search *search, const struct state *s, uint32_t depth)
{
	const struct check_edit *ops = search->ops, *first = NULL; /* to end */
	struct state next;

	for (uint32_t i = 0; i < search->count; i++)
		if (!is_done(s, i) && tells(&ops[i]) && (!first || ops[i].end_ns < first->end_ns))
			first = &ops[i];
	if (!first)
		return true;
	if (s->now_ns > first->end_ns || was_seen(search, s))
		return false;
	if (depth >= search->deepest) {
		search->deepest = depth;
		search->stuck = first;
	}
	/* What nobody was answered comes last: most of it never happened. */
	for (uint32_t i = 0; i < 2 * search->count; i++) {
		uint32_t at = i % search->count;
		const struct check_edit *o = &ops[at];

		if (is_done(s, at) || o->start_ns > first->end_ns ||
		    !(i == at ? tells(o) : is_open(o)))
			continue;
		next = *s;
		next.done[at / 64] |= 1ull << at % 64;
		if (happens(&next, o) && goes_on(search, &next, depth + tells(o)))
			return true;
	}
	if (!s->timed)
		return false;
	next = *s;
	next.now_ns = max_u64(s->now_ns, s->earliest_ns);
	vanish(&next);
	return goes_on(search, &next, depth);
}

const struct check_edit *check_edits(const struct check_edit *ops, uint32_t count)
{
	static struct search search;
	const struct state empty = { .exists = false };

	must(count <= CHECK_EDIT_OPS_MAX);
	memset(&search, 0, sizeof(search));
	search.ops = ops;
	search.count = count;
	return goes_on(&search, &empty, 0) ? NULL : search.stuck;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/file/deltas.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "replication/core/base.h"

#define START	      "%Y-%m-%dT%H%M%S."
#define DATE_ERROR_MS 3000u /* between nodes whose clocks count as right */

const char *backup_delta_name(const struct backup_delta *d, char out[BACKUP_COPY_NAME_BYTES])
{
	time_t seconds = (time_t)(d->time_ms / 1000);
	struct tm tm = { 0 };

	gmtime_r(&seconds, &tm);
	size_t at = strftime(out, BACKUP_COPY_NAME_BYTES, START, &tm);

	snprintf(out + at, BACKUP_COPY_NAME_BYTES - at,
		 "%03" PRIu64 "Z-%" PRIx64 "-%" PRIu64 "-%" PRIu64 "-%" PRIu64 "%s",
		 d->time_ms % 1000, d->history, d->from, d->to, d->from ? d->bytes : d->copy_s,
		 d->from ? "bytes.age" : ".anchor");
	return out;
}

bool backup_delta_parse(const char *name, uint64_t file_bytes, struct backup_delta *ret_delta)
{
	char canonical[BACKUP_COPY_NAME_BYTES];
	struct backup_delta d = { 0 };
	struct tm tm = { 0 };
	const char *at = strptime(name, START, &tm);

	if (!at || tm.tm_year < 70)
		return false;
	d.time_ms = (uint64_t)timegm(&tm) * 1000 + backup_name_number(&at, 10);
	d.history = backup_name_number(&at, 16);
	d.from = backup_name_number(&at, 10);
	d.to = backup_name_number(&at, 10);
	*(d.from ? &d.bytes : &d.copy_s) = backup_name_number(&at, 10);
	d.complete = d.from != 0 && d.bytes == file_bytes;
	if (d.from >= d.to || strcmp(name, backup_delta_name(&d, canonical)) != 0)
		return false;
	*ret_delta = d;
	return true;
}

static int by_cut(const void *left, const void *right)
{
	const struct backup_delta *a = left, *b = right;

	if (a->history != b->history)
		return a->history < b->history ? -1 : 1;
	return (a->to > b->to) - (a->to < b->to);
}

void backup_deltas_sort(struct backup_deltas *l)
{
	if (l->count != 0)
		qsort(l->all, l->count, sizeof(*l->all), by_cut);
}

const struct backup_delta *backup_deltas_anchor(const struct backup_deltas *l,
						const struct backup_copy *c)
{
	for (size_t i = 0; c->complete && c->cluster == l->cluster && i < l->count; i++)
		if (l->all[i].from == 0 && l->all[i].copy_s == c->time_s)
			return &l->all[i];
	return NULL;
}

static const struct backup_delta *successor(const struct backup_deltas *l,
					    const struct backup_delta *d)
{
	return d + 1 < l->all + l->count && d[1].history == d->history ? d + 1
								       : NULL; /* X-HISTORY */
}

const struct backup_delta *backup_deltas_next(const struct backup_deltas *l,
					      const struct backup_delta *at, uint64_t until_ms)
{
	for (const struct backup_delta *d = successor(l, at); d; d = successor(l, d))
		if (d->complete && d->from <= at->to && at->to < d->to) /* X-COVER */
			return d->time_ms <= until_ms ? d : NULL;
	return NULL;
}

const struct backup_delta *backup_deltas_end(const struct backup_deltas *l,
					     const struct backup_delta *at, uint64_t until_ms)
{
	const struct backup_delta *next;

	while ((next = backup_deltas_next(l, at, until_ms)) != NULL)
		at = next;
	return at;
}

const struct backup_delta *backup_deltas_stranded(const struct backup_deltas *l,
						  const struct backup_delta *at)
{
	const struct backup_delta *last = NULL;

	if (backup_deltas_next(l, at, UINT64_MAX))
		return NULL;
	for (const struct backup_delta *d = successor(l, at); d; d = successor(l, d))
		last = d->from != 0 && d->to > at->to ? d : last;
	return last;
}

const struct backup_copy *backup_deltas_base(const struct backup_deltas *l,
					     const struct backup_copies *copies, uint64_t until_ms,
					     uint64_t *ret_ms)
{
	const struct backup_copy *best = NULL;

	for (size_t i = 0; i < copies->count; i++) {
		const struct backup_copy *c = &copies->all[i];
		const struct backup_delta *anchor = backup_deltas_anchor(l, c);
		uint64_t ms =
			anchor ? backup_deltas_end(l, anchor, until_ms)->time_ms : c->time_s * 1000;

		if (!c->complete || c->cluster != l->cluster || ms > until_ms ||
		    (best && (ms < *ret_ms || (ms == *ret_ms && c->time_s < best->time_s))))
			continue;
		best = c;
		*ret_ms = ms;
	}
	return best;
}

static bool is_dated_after(const struct backup_delta *a, const struct backup_delta *b)
{
	return a->time_ms > b->time_ms + DATE_ERROR_MS;
}

/* Returns the cut with the highest number below `below` that is dated up to that time, or NULL. */
static const struct backup_delta *highest(const struct backup_deltas *l, uint64_t below,
					  uint64_t until_ms)
{
	const struct backup_delta *best = NULL;

	for (size_t i = 0; i < l->count; i++)
		if (l->all[i].to < below && l->all[i].time_ms <= until_ms &&
		    (!best || l->all[i].to > best->to))
			best = &l->all[i];
	return best;
}

struct backup_choice backup_deltas_choose(const struct backup_deltas *l, uint64_t until_ms)
{
	const struct backup_delta *last = highest(l, UINT64_MAX, until_ms), *latest = last;
	uint64_t beyond = UINT64_MAX; /* the first cut that is dated after until_ms */
	bool is_disordered = false;

	for (size_t i = 0; last && i < l->count; i++) {
		const struct backup_delta *d = &l->all[i];

		is_disordered |= d->to < last->to && is_dated_after(d, last); /* X-DATE */
		if (d->time_ms > until_ms)
			beyond = min_u64(beyond, d->to);
		else if (d->time_ms > latest->time_ms)
			latest = d;
	}
	if (last && latest->time_ms == until_ms && (latest != last || beyond < last->to))
		return (struct backup_choice) { .cut = latest };
	if (!is_disordered)
		return (struct backup_choice) { 0 };
	if (until_ms == UINT64_MAX && latest->history == last->history)
		return (struct backup_choice) { .cut = last };
	return (struct backup_choice) { last,
					latest != last ? latest : highest(l, beyond, until_ms) };
}

bool backup_deltas_go_back(const struct backup_deltas *l)
{
	for (size_t i = 0; i < l->count; i++)
		if (successor(l, &l->all[i]) && is_dated_after(&l->all[i], &l->all[i + 1]))
			return true;
	return false;
}

void backup_deltas_end_at(struct backup_deltas *l, struct backup_copies *copies,
			  struct backup_delta cut)
{
	const struct backup_copy *base = NULL;
	size_t count = 0;
	uint64_t reach = 0;

	for (size_t i = 0; i < l->count; i++)
		if (l->all[i].history == cut.history && l->all[i].to <= cut.to)
			l->all[count++] = l->all[i];
	l->count = count;
	for (size_t i = 0; i < copies->count; i++) {
		const struct backup_delta *anchor = backup_deltas_anchor(l, &copies->all[i]);

		if (anchor && anchor->to > reach) {
			reach = anchor->to;
			base = &copies->all[i];
		}
	}
	for (size_t i = 0; i < copies->count; i++) {
		const struct backup_delta *anchor = backup_deltas_anchor(l, &copies->all[i]);

		copies->all[i].complete =
			&copies->all[i] == base ||
			(anchor && backup_deltas_end(l, anchor, UINT64_MAX)->to == cut.to);
	}
}

bool backup_deltas_retain(const struct backup_deltas *l, const struct backup_copies *copies,
			  const struct backup_copy *c, uint64_t newest_s)
{
	const struct backup_delta *own = backup_deltas_anchor(l, c);

	for (size_t i = 0; own && i < copies->count; i++) {
		const struct backup_delta *other = backup_deltas_anchor(l, &copies->all[i]);

		if (other && other->to > own->to && other->copy_s <= newest_s)
			return false;
	}
	return own != NULL;
}

/* A copy that remains only because of its key count or a future date may do so for ever. */
static bool keeps_all_later(const struct backup_deltas *l, const struct backup_copies *copies,
			    const struct backup_copy *c, const struct backup_copy *oldest_kept,
			    uint64_t until_s)
{
	return (c->time_s >= oldest_kept->time_s && c->time_s <= until_s) ||
	       backup_copies_is_obsolete(copies, c, oldest_kept, 1) ||
	       backup_deltas_retain(l, copies, c, until_s);
}

size_t backup_deltas_obsolete(const struct backup_deltas *l, const struct backup_copies *copies,
			      uint64_t keep, uint64_t until_s, const struct backup_delta **out)
{
	const struct backup_copy *c =
		keep != 0 ? backup_copies_newest(copies, l->cluster, until_s) : NULL;
	bool is_needed = false, is_recent = false;
	size_t count = 0;

	while (c && --keep != 0)
		c = backup_copies_newest(copies, l->cluster, c->time_s - 1);
	for (size_t i = 0; c && i < l->count; i++) {
		const struct backup_delta *d = &l->all[i];

		if (d->from == 0) {
			const struct backup_copy *own =
				backup_copies_newest(copies, l->cluster, d->copy_s);

			is_needed = is_recent || (own && own->time_s == d->copy_s);
			is_recent |= is_needed && !is_recent &&
				     keeps_all_later(l, copies, own, c, until_s);
		}
		if (!is_needed && d->time_ms < c->time_s * 1000) /* X-RETAIN */
			out[count++] = d;
		is_needed &= successor(l, d) != NULL;
		is_recent &= is_needed;
	}
	return count;
}

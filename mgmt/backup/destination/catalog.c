/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/destination/catalog.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "replication/core/base.h"
#include "replication/core/time_units.h"

#define FULL	"cairn-"
#define SEGMENT "deltas-"
#define DATE	"%Y-%m-%dT%H%M%S"

#define COMPARE(a, b, field)          \
	if ((a)->field != (b)->field) \
	return (a)->field < (b)->field ? -1 : 1

/* ---- names ----------------------------------------------------------------------------------- */

const char *backup_segment_name(const struct backup_segment *s, char out[BACKUP_NAME_BYTES])
{
	int at = snprintf(out, BACKUP_NAME_BYTES, SEGMENT "%016" PRIx64, s->cluster);

	if (s->history != 0)
		snprintf(out + at, BACKUP_NAME_BYTES - (size_t)at, "-%" PRIx64 "-%" PRIu64,
			 s->history, s->first);
	return out;
}

const char *backup_file_name(const struct backup_file *f, char out[BACKUP_NAME_BYTES])
{
	const struct backup_segment segment = { f->cluster, f->is_legacy ? 0 : f->history,
						.first = f->segment };
	bool has_seconds = f->kind == BACKUP_FULL && f->is_legacy;
	time_t seconds = (time_t)(has_seconds ? f->named_s : f->time_ms / MSEC_PER_SEC);
	char date[24] = "", directory[BACKUP_NAME_BYTES];
	unsigned ms = (unsigned)(f->time_ms % MSEC_PER_SEC);
	struct tm tm = { 0 };

	gmtime_r(&seconds, &tm);
	strftime(date, sizeof(date), DATE, &tm);
	if (has_seconds)
		snprintf(out, BACKUP_NAME_BYTES,
			 FULL "%sZ-%016" PRIx64 "-%" PRIu64 "keys-%" PRIu64 "bytes.age", date,
			 f->cluster, f->keys, f->bytes);
	else if (f->kind == BACKUP_FULL)
		snprintf(out, BACKUP_NAME_BYTES,
			 FULL "%s.%03uZ-%016" PRIx64 "-%" PRIx64 "-%" PRIu64 "-%" PRIu64
			      "-%ssnapshot-%" PRIu64 "keys-%" PRIu64 "bytes.age",
			 date, ms, f->cluster, f->history, f->cut, f->lead_ms,
			 f->is_snapshot ? "" : "no", f->keys, f->bytes);
	else
		snprintf(out, BACKUP_NAME_BYTES,
			 "%.64s/%s.%03uZ-%" PRIx64 "-%" PRIu64 "-%" PRIu64 "-%" PRIu64 "%s",
			 backup_segment_name(&segment, directory), date, ms, f->history, f->from,
			 f->cut, f->kind == BACKUP_DELTA ? f->bytes : f->named_s,
			 f->kind == BACKUP_DELTA ? "bytes.age" : ".anchor");
	return out;
}

/* Reads a number, and moves *at past the next hyphen within this part of the path. */
static uint64_t take_number(const char **at, int base)
{
	uint64_t number = strtoull(*at, NULL, base);

	*at += strcspn(*at, "-/");
	*at += **at == '-';
	return number;
}

/* Returns the rest of the name. */
static const char *take_segment(const char *at, struct backup_segment *ret)
{
	at += strlen(SEGMENT);
	*ret = (struct backup_segment) { .cluster = take_number(&at, 16) };
	ret->history = take_number(&at, 16);
	ret->first = take_number(&at, 10);
	return at;
}

bool backup_segment_parse(const char *name, struct backup_segment *ret)
{
	char canonical[BACKUP_NAME_BYTES];

	return strncmp(name, SEGMENT, strlen(SEGMENT)) == 0 && take_segment(name, ret) &&
	       strcmp(name, backup_segment_name(ret, canonical)) == 0;
}

static void parse_full(const char *at, struct backup_file *f)
{
	f->cluster = take_number(&at, 16);
	if (f->is_legacy) {
		f->named_s = f->time_ms / MSEC_PER_SEC;
	} else {
		f->history = take_number(&at, 16);
		f->cut = take_number(&at, 10);
		f->lead_ms = min_u64(take_number(&at, 10), INT64_MAX);
		f->is_snapshot = *at == 's';
		take_number(&at, 10);
	}
	f->keys = take_number(&at, 10);
	f->bytes = take_number(&at, 10);
}

static void parse_delta(const char *at, const struct backup_segment *s, struct backup_file *f)
{
	f->cluster = s->cluster;
	f->segment = s->first;
	f->is_legacy = s->history == 0;
	f->history = take_number(&at, 16);
	f->from = take_number(&at, 10);
	f->cut = take_number(&at, 10);
	f->kind = f->from != 0 ? BACKUP_DELTA : BACKUP_ANCHOR;
	*(f->from != 0 ? &f->bytes : &f->named_s) = take_number(&at, 10);
}

bool backup_file_parse(const char *name, uint64_t file_bytes, struct backup_file *ret)
{
	bool is_full = strncmp(name, SEGMENT, strlen(SEGMENT)) != 0;
	struct backup_file f = { name, .kind = BACKUP_FULL };
	char canonical[BACKUP_NAME_BYTES];
	struct backup_segment segment;
	struct tm tm = { 0 };
	const char *at = is_full ? strptime(name, FULL DATE, &tm)
				 : strptime(take_segment(name, &segment), "/" DATE, &tm);

	if (!at || !*at || tm.tm_year < 70)
		return false;
	f.is_legacy = *at++ != '.';
	uint64_t ms = take_number(&at, 10);

	f.time_ms = (uint64_t)timegm(&tm) * MSEC_PER_SEC + (f.is_legacy ? 0 : ms);
	if (is_full)
		parse_full(at, &f);
	else
		parse_delta(at, &segment, &f);
	f.is_complete = f.kind != BACKUP_ANCHOR && f.bytes == file_bytes;
	if ((!is_full && (f.from >= f.cut || f.history == 0)) ||
	    strcmp(name, backup_file_name(&f, canonical)) != 0)
		return false;
	*ret = f;
	return true;
}

bool backup_file_is_base(const struct backup_file *f)
{
	return f->kind == BACKUP_FULL && f->is_complete && f->is_snapshot && f->history != 0;
}

bool backup_file_is_no_snapshot(const struct backup_file *f)
{
	return f->kind == BACKUP_FULL && !f->is_legacy && !f->is_snapshot;
}

/* ---- the order ------------------------------------------------------------------------------- */

static int by_cut(const struct backup_file *a, const struct backup_file *b)
{
	COMPARE(a, b, cut);
	COMPARE(a, b, kind);
	COMPARE(a, b, time_ms);
	return strcmp(a->name, b->name);
}

static int by_history(const void *left, const void *right)
{
	const struct backup_file *a = left, *b = right;

	COMPARE(a, b, cluster);
	COMPARE(a, b, history);
	return by_cut(a, b);
}

static int by_order(const void *left, const void *right)
{
	const struct backup_file *a = left, *b = right;

	COMPARE(a, b, order);
	return by_cut(a, b);
}

/*
 * Several backups may share a second. Until a restore has opened one, it must assume the best cut
 * that the file may have, whereas a node must assume the worst.
 */
static bool is_preferred(const struct backup_catalog *c, const struct backup_file *anchor,
			 const struct backup_file *f)
{
	if (anchor->time_ms <= c->restored_ms)
		return anchor->cut > f->cut || f->time_ms > c->restored_ms;
	return anchor->cut < f->cut;
}

static void apply_anchor(struct backup_catalog *c, const struct backup_file *anchor)
{
	for (struct backup_file *f = c->files; f < c->files + c->count; f++) {
		if (f->kind != BACKUP_FULL || !f->is_legacy || f->is_opened ||
		    f->cluster != anchor->cluster || f->named_s != anchor->named_s ||
		    (f->cut != 0 && !is_preferred(c, anchor, f)))
			continue;
		f->is_snapshot = true;
		f->history = anchor->history;
		f->cut = anchor->cut;
		f->time_ms = anchor->time_ms;
	}
}

/* Without anchors, any other backup from the second of an opened one may have a later state. */
static void apply_opened(struct backup_catalog *c, const struct backup_file *opened)
{
	for (struct backup_file *f = c->files; f < c->files + c->count; f++)
		if (f->is_legacy && f->history == 0 && !f->is_opened && !f->is_unreadable &&
		    f->cluster == opened->cluster && f->named_s == opened->named_s)
			f->time_ms = max_u64(f->time_ms, opened->time_ms + 1);
}

/* Files without a history are unrelated, so each forms a group of its own. */
static struct backup_file *end_of_history(const struct backup_catalog *c, struct backup_file *first)
{
	struct backup_file *f = first + 1;

	while (f < c->files + c->count && f->history == first->history && f->history != 0 &&
	       f->cluster == first->cluster) /* X-HISTORY */
		f++;
	return f;
}

/* Within a history, numbers override dates. */
static void follow_history(struct backup_file *f, const struct backup_file *end)
{
	struct {
		uint64_t held, readable;
	} reached = { 0 }, below = { 0 }; /* the highest cuts, and those below the file's own */
	uint64_t floor = 0, order = 0;

	for (uint64_t cut = 0; f < end; cut = f++->cut) {
		bool is_full = f->kind == BACKUP_FULL;

		if (f->cut != cut)
			below = reached;
		order = max_u64(is_full ? floor : order, f->time_ms + f->lead_ms); /* X-ORDER */
		floor = is_full ? order : floor;
		f->order = order;
		f->is_held = f->is_complete && (is_full || below.held >= f->from); /* X-COVER */
		f->is_readable =
			f->is_held && !f->is_unreadable && (is_full || below.readable >= f->from);
		if (is_full && !backup_file_is_base(f))
			continue;
		reached.held = f->is_held ? f->cut : reached.held;
		reached.readable = f->is_readable ? f->cut : reached.readable;
	}
}

/* A delta precedes every full backup that was taken after its cut, however it is dated. */
static void limit_deltas(const struct backup_catalog *c, const struct backup_file *first,
			 struct backup_file *end)
{
	uint64_t floor = 0, ceiling = UINT64_MAX;

	for (const struct backup_file *f = first; f < end; f++)
		floor = f->kind == BACKUP_FULL ? f->order : floor;
	for (const struct backup_file *f = c->files; f < c->files + c->count; f++)
		if (f->kind == BACKUP_FULL && f->cluster == first->cluster && f->order > floor &&
		    f->cut >= end[-1].cut)
			ceiling = min_u64(ceiling, f->order);
	for (struct backup_file *f = end; f > first;) {
		f--;
		if (f->kind == BACKUP_FULL)
			ceiling = f->order;
		f->order = min_u64(f->order, ceiling);
	}
}

void backup_catalog_sort(struct backup_catalog *c)
{
	if (c->count == 0)
		return;
	struct backup_file *end = c->files + c->count;

	for (struct backup_file *f = c->files; f < end; f++)
		if (f->kind == BACKUP_ANCHOR)
			apply_anchor(c, f);
		else if (f->is_opened && f->is_legacy && f->history == 0 &&
			 f->time_ms < c->restored_ms)
			apply_opened(c, f);
	qsort(c->files, c->count, sizeof(*c->files), by_history);
	for (struct backup_file *f = c->files; f < end; f = end_of_history(c, f))
		follow_history(f, end_of_history(c, f));
	for (struct backup_file *f = c->files; f < end; f = end_of_history(c, f))
		if (f->history != 0)
			limit_deltas(c, f, end_of_history(c, f));
	qsort(c->files, c->count, sizeof(*c->files), by_order);
}

static bool is_full_of(const struct backup_file *f, uint64_t cluster)
{
	return f->kind == BACKUP_FULL && f->is_complete && (cluster == 0 || f->cluster == cluster);
}

const struct backup_file *backup_catalog_last(const struct backup_catalog *c, uint64_t cluster)
{
	for (size_t i = c->count; i-- > 0;)
		if (is_full_of(&c->files[i], cluster))
			return &c->files[i];
	return NULL;
}

uint64_t backup_catalog_count(const struct backup_catalog *c, uint64_t cluster)
{
	uint64_t count = 0;

	for (size_t i = 0; i < c->count; i++)
		count += is_full_of(&c->files[i], cluster);
	return count;
}

void backup_catalog_place(const struct backup_catalog *c, struct backup_file *full)
{
	for (const struct backup_file *f = c->files; f < c->files + c->count; f++)
		if (f->kind == BACKUP_FULL && f->order >= full->time_ms + full->lead_ms)
			full->lead_ms = f->order + 1 - full->time_ms;
}

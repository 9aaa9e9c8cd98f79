/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Simulates years of a destination without I/O: schedules, manual and rival backups, rival
 * recorders, new keys, clock jumps, and lost or truncated files. The production code sees only
 * names and sizes. An oracle that knows the true time and contents of each file checks its answers.
 * CAIRN_YEARS and CAIRN_SEED select the run.
 */
#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "mgmt/backup/destination/plan.h"
#include "mgmt/backup/destination/policy.h"
#include "replication/core/base.h"

#define HOUR_MS	  3600000ull
#define DAY_MS	  (24 * HOUR_MS)
#define START_MS  1800000000000ull
#define FILES_MAX 1024u
#define BYTES	  100u
#define STEPS	  4u /* in one interval of the schedule */

#ifdef CAIRN_MUTANTS
#define YEARS 100u /* rival backups in the same second are rare */
#else
#define YEARS 12u
#endif

#define EXPECT(w, condition) \
	if (!(condition))    \
	report(w, __func__, #condition)

struct stored {
	char name[BACKUP_NAME_BYTES]; /* first, so that a catalogue's name leads here */
	struct backup_file contents;
	uint64_t true_ms, bytes;
	uint32_t key;
	bool is_state, is_doomed; /* is_state: set by find_states */
};

struct world {
	uint64_t seed, random;
	uint64_t true_ms, error_ms; /* the clocks show their sum, modulo 2^64 */
	uint64_t jumped_ms;	    /* the true time of the last jump, or 0 */
	uint64_t legacy_until_ms, full_ms;
	bool has_jumps, has_losses, has_wrong_legacy;
	struct backup_policy policy;
	uint64_t history, cut, recorded, segment;
	uint32_t key; /* that new files are encrypted to */

	struct stored stored[FILES_MAX]; /* in the order of their true times */
	size_t count;
	struct backup_file files[FILES_MAX];
	struct backup_catalog catalog;
};

static void report(const struct world *w, const char *check, const char *condition)
{
	for (size_t i = 0; i < w->catalog.count; i++) {
		const struct stored *s = (const void *)w->files[i].name;

		print_error("%s true=%" PRIu64 " bytes=%" PRIu64 " key=%u held=%d obsolete=%d\n",
			    s->name, s->true_ms, s->bytes, s->key, w->files[i].is_held,
			    w->files[i].is_obsolete);
	}
	fail_msg("CAIRN_SEED=%" PRIu64 " at %" PRIu64 ", keep %" PRIu64 " every %" PRIu64
		 ": %s: %s",
		 w->seed, w->true_ms, w->policy.keep, w->policy.every_s, check, condition);
}

static uint64_t draw(struct world *w, uint64_t bound)
{
	w->random = w->random * 6364136223846793005ull + 1442695040888963407ull;
	return (w->random >> 24) % bound;
}

static const struct stored *truth(const struct backup_file *f)
{
	return (const void *)f->name;
}

/* ---- the destination ------------------------------------------------------------------------- */

/* Parses each name once, because that would otherwise take most of the time. */
static void list(struct world *w)
{
	static struct parsed {
		char name[BACKUP_NAME_BYTES];
		struct backup_file file;
	} cache[FILES_MAX];

	for (size_t i = 0; i < w->count; i++) {
		const struct stored *s = &w->stored[i];
		struct parsed *p = &cache[s->true_ms % FILES_MAX];

		if (strcmp(p->name, s->name) != 0) {
			if (!backup_file_parse(s->name, BYTES, &p->file))
				fail_msg("%s", s->name);
			memcpy(p->name, s->name, sizeof(p->name));
		}
		w->files[i] = p->file;
		w->files[i].name = s->name;
		w->files[i].is_complete &= s->bytes == BYTES;
	}
	w->catalog = (struct backup_catalog) { w->files, .count = w->count };
	w->policy.now_ms = w->true_ms + w->error_ms;
	backup_catalog_sort(&w->catalog);
}

static void put(struct world *w, struct backup_file f)
{
	EXPECT(w, w->count < FILES_MAX);
	struct stored *s = &w->stored[w->count++];

	*s = (struct stored) { .contents = f, w->true_ms, BYTES, w->key };
	backup_file_name(&f, s->name);
}

static void remove_doomed(struct world *w)
{
	size_t kept = 0;

	for (size_t i = 0; i < w->count; i++)
		if (!w->stored[i].is_doomed && kept++ != i)
			w->stored[kept - 1] = w->stored[i];
	w->count = kept;
}

static struct backup_file start_file(struct world *w, enum backup_file_kind kind)
{
	w->true_ms += 1 + draw(w, 200);
	w->cut += w->policy.is_continuous;
	w->has_wrong_legacy |= w->true_ms < w->legacy_until_ms && w->jumped_ms != 0;
	return (struct backup_file) { .kind = kind,
				      .is_legacy = w->true_ms < w->legacy_until_ms,
				      .is_snapshot = true,
				      .cluster = 1,
				      .history = w->history,
				      .cut = w->cut,
				      .time_ms = w->true_ms + w->error_ms,
				      .keys = 1000000 + w->true_ms % 9973,
				      .bytes = BYTES };
}

static void put_delta(struct world *w, uint64_t from)
{
	struct backup_file f = start_file(w, BACKUP_DELTA);

	w->segment = draw(w, 5) == 0 ? from : w->segment;
	f.from = from;
	f.segment = w->segment;
	put(w, f);
	w->recorded = f.cut;
}

/* Nodes gave a legacy backup the first second that no listed backup of a plausible date had. */
static void place_legacy(const struct backup_catalog *c, struct backup_file *full)
{
	full->named_s = full->time_ms / 1000;
	for (const struct backup_file *f = c->files; f < c->files + c->count; f++)
		if (f->kind == BACKUP_FULL &&
		    f->named_s * 1000 < full->time_ms + BACKUP_DATE_ERROR_MS)
			full->named_s = max_u64(full->named_s, f->named_s + 1);
}

/* Rivals have the same listing, and recorders may store a delta between their cuts. */
static void take(struct world *w, uint64_t rivals)
{
	list(w);
	for (uint64_t i = 0; i < rivals; i++) {
		struct backup_file f = start_file(w, BACKUP_FULL);

		f.is_snapshot = f.is_legacy || draw(w, 50) != 0;
		if (f.is_legacy)
			place_legacy(&w->catalog, &f);
		else
			backup_catalog_place(&w->catalog, &f);
		put(w, f);
		f.kind = BACKUP_ANCHOR;
		if (f.is_legacy && f.history != 0)
			put(w, f);
		if (w->policy.is_continuous && draw(w, 2) == 0)
			put_delta(w, w->recorded);
	}
	w->full_ms = w->true_ms;
}

/* ---- the oracle ------------------------------------------------------------------------------ */

/* Marks what can be restored with all keys, or only with those below `keys`. */
static void find_states(struct world *w, uint32_t keys)
{
	uint64_t history = 0, reached = 0;

	for (struct stored *s = w->stored; s < w->stored + w->count; s++) {
		const struct backup_file *f = &s->contents;

		s->is_state =
			s->bytes == BYTES && s->key < keys &&
			(f->kind == BACKUP_FULL ||
			 (f->kind == BACKUP_DELTA && f->history == history && f->from <= reached));
		if (s->is_state && f->is_snapshot) {
			history = f->history;
			reached = f->cut;
		}
	}
}

static const struct stored *last_state(const struct world *w, uint64_t true_ms)
{
	for (size_t i = w->count; i-- > 0;)
		if (w->stored[i].is_state && w->stored[i].true_ms <= true_ms)
			return &w->stored[i];
	return NULL;
}

/* Follows a plan as source.c does. Returns false if a file differs from what its name suggested. */
static bool follow(struct world *w, const struct backup_plan *p, uint32_t keys)
{
	struct backup_file *base = w->files + (p->base - w->files);
	const struct backup_file *contents = &truth(base)->contents, *at = base;

	if (!base->is_opened) {
		base->is_opened = true;
		base->is_unreadable = truth(base)->key >= keys;
		base->cut = contents->cut;
		base->time_ms = contents->time_ms;
		return false;
	}
	for (uint64_t cut = contents->cut; at != p->state; cut = truth(at)->contents.cut) {
		at = backup_plan_next(p, at);
		assert_non_null(at);
		EXPECT(w, at->history == contents->history && at->from <= cut && cut < at->cut);
		if (truth(at)->key >= keys) {
			w->files[at - w->files].is_unreadable = true;
			return false;
		}
	}
	return true;
}

static struct backup_plan restore(struct world *w, uint64_t until_ms, uint32_t keys)
{
	const struct backup_request r = { until_ms, w->true_ms, .is_explicit = true };

	list(w);
	for (w->catalog.restored_ms = until_ms;;) {
		backup_catalog_sort(&w->catalog);
		const struct backup_plan p = backup_plan_make(&w->catalog, &r);

		if (!p.state || follow(w, &p, keys))
			return p;
	}
}

/* ---- the checks ------------------------------------------------------------------------------ */

static void check_latest(struct world *w)
{
	uint32_t keys = w->key + (draw(w, 4) != 0);
	const struct backup_plan p = restore(w, BACKUP_LATEST, keys);

	find_states(w, UINT32_MAX);
	const struct stored *wanted = last_state(w, UINT64_MAX), *last = &w->stored[w->count - 1];

	find_states(w, keys);
	if (!wanted || w->has_wrong_legacy) /* those names do not record the order */
		return;
	if (!wanted->is_state) {
		EXPECT(w, p.verdict == BACKUP_UNREADABLE);
		return;
	}
	EXPECT(w, p.verdict == BACKUP_PLANNED && truth(p.state) == wanted);
	EXPECT(w, last->true_ms == wanted->true_ms || p.unused || w->jumped_ms != 0);
}

static void check_listed_time(struct world *w)
{
	list(w);
	const struct backup_file *f = &w->files[draw(w, w->count)];
	const struct stored *wanted = truth(f);

	if (!f->is_held || f->is_legacy)
		return;
	const struct backup_plan p = restore(w, backup_plan_time_ms(&w->catalog, f), UINT32_MAX);

	EXPECT(w, p.verdict == BACKUP_PLANNED && truth(p.state) == wanted);
}

static void check_instant(struct world *w)
{
	uint64_t ms = w->true_ms - draw(w, w->policy.period_s * 1000 + 1);
	const struct backup_plan p = restore(w, ms, UINT32_MAX);

	find_states(w, UINT32_MAX);
	const struct stored *wanted = last_state(w, ms);

	for (size_t i = 0; i < w->count; i++) /* wrong dates, and times that name a state */
		if (w->stored[i].contents.time_ms != w->stored[i].true_ms ||
		    (w->stored[i].contents.is_legacy &&
		     ms / 2000 - w->stored[i].true_ms / 2000 + 2 <= 4))
			return;
	EXPECT(w, wanted ? p.verdict == BACKUP_PLANNED && truth(p.state) == wanted
			 : p.verdict == BACKUP_TOO_EARLY);
}

/* Every instant of the period keeps its state. Jumps of the clocks still leave `keep` backups. */
static void prune(struct world *w)
{
	const struct backup_policy *p = &w->policy;
	uint64_t start_ms = w->true_ms - p->period_s * 1000, before[FILES_MAX];
	size_t count = 0;

	list(w);
	uint64_t kept = min_u64(backup_catalog_count(&w->catalog, 1), p->keep);

	if (!backup_policy_mark_obsolete(&w->catalog, p))
		return;
	find_states(w, UINT32_MAX);
	const struct stored *first = last_state(w, start_ms), *last = last_state(w, UINT64_MAX);

	if (w->jumped_ms + 2 * p->every_s * 1000 > start_ms)
		first = last;
	for (const struct stored *s = first ? first : w->stored; s <= last; s++)
		if (s->is_state && !w->has_wrong_legacy)
			before[count++] = s->true_ms;
	for (size_t i = 0; i < w->count; i++)
		w->stored[truth(&w->files[i]) - w->stored].is_doomed = w->files[i].is_obsolete;
	for (size_t i = 0; i < w->count; i++) /* leaves the listing intact for a report */
		w->stored[i].bytes += w->stored[i].is_doomed;
	find_states(w, UINT32_MAX);
	while (count-- > 0)
		EXPECT(w, last_state(w, before[count]) &&
				  last_state(w, before[count])->true_ms == before[count]);
	remove_doomed(w);
	list(w);
	EXPECT(w, backup_catalog_count(&w->catalog, 1) >= kept);
}

/* ---- a year ---------------------------------------------------------------------------------- */

static void jump(struct world *w)
{
	static const uint64_t scales_ms[] = { 60000, 3 * HOUR_MS, 5 * DAY_MS, 400 * DAY_MS };
	uint64_t scale_ms = scales_ms[draw(w, ARRAY_LEN(scales_ms))];

	w->error_ms = w->error_ms != 0 ? 0 : draw(w, 2 * scale_ms) - scale_ms;
	w->jumped_ms = w->full_ms = w->true_ms;
}

static void disturb(struct world *w)
{
	struct stored *victim = &w->stored[draw(w, w->count)];

	if (w->has_jumps && draw(w, w->error_ms != 0 ? 8 : 200) == 0)
		jump(w);
	if (w->has_losses && victim->contents.kind != BACKUP_ANCHOR && draw(w, 60) == 0) {
		victim->is_doomed = draw(w, 2) == 0;
		victim->bytes = BYTES / 2;
		remove_doomed(w);
	}
	w->key += draw(w, 100) == 0;
	for (uint64_t manual = draw(w, 100) == 0 ? 1 + draw(w, 9) : 0; manual != 0; manual--) {
		w->true_ms += 1000;
		take(w, 1);
		prune(w);
	}
	if (w->policy.is_continuous && draw(w, 100) == 0) { /* all recorders have ended */
		w->history = 1 + draw(w, UINT32_MAX);
		w->recorded = ++w->cut;
	}
}

static void step(struct world *w)
{
	uint64_t every_ms = w->policy.every_s * 1000, from = w->recorded;

	w->true_ms += every_ms / STEPS / 2 + draw(w, every_ms / STEPS);
	for (uint64_t i = draw(w, 20) == 0 ? 2 : 1; w->policy.is_continuous && i != 0; i--)
		put_delta(w, from); /* the second is from a rival recorder */
	list(w);
	const struct backup_file *base = backup_policy_base(&w->catalog, 1);
	bool is_broken = w->policy.is_continuous &&
			 (!base || backup_policy_reach(&w->catalog, base)->cut < w->recorded);

	if (backup_policy_is_due(&w->catalog, &w->policy) ||
	    (is_broken && backup_policy_may_repair(&w->catalog, &w->policy, w->history)))
		take(w, draw(w, 10) == 0 ? 3 : 1);
	EXPECT(w, w->true_ms - w->full_ms <= (w->jumped_ms != 0 ? 3 : 1) * every_ms ||
			  w->has_wrong_legacy);
	prune(w);
	check_latest(w);
	(draw(w, 2) == 0 ? check_listed_time : check_instant)(w);
	disturb(w);
}

static void simulate_year(uint64_t seed)
{
	static struct world w;
	static const uint64_t intervals_s[] = { 43200, 86400, 86400, 86400 };

	w = (struct world) { seed, seed * 0x9e3779b97f4a7c15ull, .true_ms = START_MS };
	w.policy = (struct backup_policy) { .cluster = 1 };
	w.policy.every_s = intervals_s[draw(&w, ARRAY_LEN(intervals_s))];
	w.policy.at_s = draw(&w, 86400);
	w.policy.keep = 1 + draw(&w, 7);
	w.policy.period_s = (w.policy.keep - 1) * w.policy.every_s;
	w.policy.is_continuous = draw(&w, 4) != 0;
	w.history = w.cut = w.recorded = w.policy.is_continuous;
	w.has_jumps = draw(&w, 2) == 0;
	w.has_losses = draw(&w, 2) == 0;
	w.legacy_until_ms = draw(&w, 2) == 0 ? START_MS + draw(&w, 100 * DAY_MS) : 0;
	while (w.true_ms < START_MS + 365 * DAY_MS)
		step(&w);
}

static uint64_t setting(const char *name, uint64_t usual)
{
	const char *text = getenv(name);

	return text ? strtoull(text, NULL, 10) : usual;
}

static void every_promise_is_kept(void **state)
{
	(void)state;
	for (uint64_t year = 0; year < setting("CAIRN_YEARS", YEARS); year++)
		simulate_year(setting("CAIRN_SEED", 1) + year);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(every_promise_is_kept) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}

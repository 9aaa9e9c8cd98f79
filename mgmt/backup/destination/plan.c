/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/destination/plan.h"

#include "replication/core/base.h"
#include "replication/core/time_units.h"

/* A schedule stores a state at least daily, so a longer step is taken for a jump of the clocks. */
#define STEP_MAX_MS (36 * 3600000ull)

static bool share_history(const struct backup_file *a, const struct backup_file *b)
{
	return a->cluster == b->cluster && a->history == b->history && a->history != 0;
}

/* Returns the cluster's first state after `f`, or its very first if `f` is NULL. */
static const struct backup_file *next_state(const struct backup_catalog *c,
					    const struct backup_file *f, uint64_t cluster)
{
	for (size_t i = f ? (size_t)(f - c->files) + 1 : 0; i < c->count; i++)
		if (c->files[i].is_held && (cluster == 0 || c->files[i].cluster == cluster))
			return &c->files[i];
	return NULL;
}

/* ---- times ----------------------------------------------------------------------------------- */

/* Rounding up keeps the state from being later than its time. A legacy name has only the start. */
static uint64_t listed_ms(const struct backup_file *f)
{
	return f->is_legacy && f->kind == BACKUP_FULL && f->history == 0
		       ? f->named_s * MSEC_PER_SEC
		       : (f->time_ms + MSEC_PER_SEC - 1) / MSEC_PER_SEC * MSEC_PER_SEC;
}

static const struct backup_file *find_exact(const struct backup_catalog *c, uint64_t cluster,
					    uint64_t ms)
{
	const struct backup_file *exact = NULL, *listed = NULL;

	for (const struct backup_file *f = NULL; (f = next_state(c, f, cluster)) != NULL;) {
		exact = f->time_ms == ms ? f : exact;
		listed = f->kind == BACKUP_FULL && listed_ms(f) == ms ? f : listed;
	}
	return exact ? exact : listed;
}

/* A backup that is no snapshot sorts at its start, and yields to the cuts taken before its end. */
static const struct backup_file *next_dated(const struct backup_catalog *c,
					    const struct backup_file *f, uint64_t cluster)
{
	const struct backup_file *after;

	while ((f = next_state(c, f, cluster)) != NULL && backup_file_is_no_snapshot(f) &&
	       (after = next_state(c, f, cluster)) != NULL && share_history(f, after) &&
	       after->time_ms < f->time_ms)
		continue;
	return f;
}

/* Each place at which the dates pass the time is a candidate. The closest wins (X-DATE). */
static void find_by_date(const struct backup_catalog *c, uint64_t cluster, uint64_t ms,
			 struct backup_plan *p)
{
	const struct backup_file *f = next_dated(c, NULL, cluster), *next;
	bool is_plausible = false; /* of p->wanted */
	uint64_t peak_ms = 0;	   /* since the last candidate */

	for (; f; f = next) {
		next = next_dated(c, f, cluster);
		peak_ms = max_u64(peak_ms, f->time_ms);
		p->has_wrong_dates |= next && next->time_ms + BACKUP_DATE_ERROR_MS < f->time_ms;
		if (f->time_ms > ms || (next && next->time_ms <= ms) ||
		    (p->wanted && peak_ms <= ms + BACKUP_DATE_ERROR_MS))
			continue;
		bool is_close = (next ? next->time_ms : ms) - f->time_ms <= STEP_MAX_MS;

		peak_ms = 0;
		if (p->wanted && f->time_ms < p->wanted->time_ms) {
			p->rival = is_close ? f : p->rival;
			continue;
		}
		p->rival = is_plausible ? p->wanted : p->rival;
		p->wanted = f;
		is_plausible = is_close;
	}
}

/* Legacy names do not show whether a backup that is dated in the future precedes the others. */
static void find_latest(const struct backup_catalog *c, uint64_t cluster, uint64_t now_ms,
			struct backup_plan *p)
{
	const struct backup_file *plausible = NULL;

	for (const struct backup_file *f = NULL; (f = next_state(c, f, cluster)) != NULL;) {
		p->wanted = f;
		if (f->time_ms <= now_ms + BACKUP_SKEW_MS &&
		    (!plausible || f->time_ms >= plausible->time_ms))
			plausible = f;
	}
	if (plausible && p->wanted->order > now_ms + BACKUP_SKEW_MS && plausible != p->wanted &&
	    !share_history(plausible, p->wanted) && backup_catalog_last(c, cluster)->is_legacy)
		p->rival = plausible;
}

static struct backup_plan find_state(const struct backup_catalog *c, uint64_t cluster,
				     const struct backup_request *r)
{
	struct backup_plan p = { .wanted = find_exact(c, cluster, r->until_ms) };

	if (r->until_ms == BACKUP_LATEST)
		find_latest(c, cluster, r->now_ms, &p);
	else if (!p.wanted)
		find_by_date(c, cluster, r->until_ms, &p);
	return p;
}

uint64_t backup_plan_time_ms(const struct backup_catalog *c, const struct backup_file *state)
{
	const struct backup_plan p = find_state(
		c, state->cluster, &(struct backup_request) { .until_ms = listed_ms(state) });

	return !state->is_held || (p.wanted == state && !p.rival) ? listed_ms(state)
								  : state->time_ms;
}

/* ---- clusters -------------------------------------------------------------------------------- */

static bool is_first_of_cluster(const struct backup_catalog *c, const struct backup_file *f)
{
	return f->kind == BACKUP_FULL && next_state(c, NULL, f->cluster) == f;
}

/* Chooses the cluster whose state is the latest, and sets *ret_other to the runner-up's state. */
static struct backup_plan choose_cluster(const struct backup_catalog *c,
					 const struct backup_request *r,
					 const struct backup_file **ret_other)
{
	struct backup_plan best = { 0 };

	for (const struct backup_file *f = NULL; (f = next_state(c, f, r->cluster)) != NULL;) {
		if (!is_first_of_cluster(c, f))
			continue;
		struct backup_plan p = find_state(c, f->cluster, r);

		if (p.wanted && (!best.wanted || p.wanted > best.wanted)) {
			*ret_other = best.wanted;
			best = p;
		} else if (p.wanted && (!*ret_other || p.wanted > *ret_other)) {
			*ret_other = p.wanted;
		}
	}
	return best;
}

/* Returns a backup which suggests that the data had been lost when the base was taken. */
static const struct backup_file *find_larger(const struct backup_catalog *c,
					     const struct backup_request *r,
					     const struct backup_file *base)
{
	const struct backup_file *found = NULL;

	for (const struct backup_file *f = NULL; (f = next_state(c, f, r->cluster)) && f < base;)
		if (f->keys > 2 * base->keys && !(r->is_explicit && f->cluster == base->cluster))
			found = f;
	return found;
}

static enum backup_verdict judge(const struct backup_catalog *c, const struct backup_request *r,
				 const struct backup_file *other, struct backup_plan *p)
{
	const struct backup_file *own = r->target ? backup_catalog_last(c, r->target) : NULL;

	if (p->rival)
		return BACKUP_AMBIGUOUS;
	if (other && other > next_state(c, NULL, p->wanted->cluster)) {
		p->rival = other;
		return BACKUP_CONCURRENT;
	}
	if (own && own->cluster != p->wanted->cluster && r->cluster == 0 &&
	    find_state(c, own->cluster, r).wanted) {
		p->rival = own;
		return BACKUP_FOREIGN;
	}
	if (!p->state || (p->state != p->wanted &&
			  !(share_history(p->state, p->wanted) && p->state->cut == p->wanted->cut)))
		return BACKUP_UNREADABLE;
	p->rival = find_larger(c, r, p->base);
	return p->rival ? BACKUP_SHRUNK : BACKUP_PLANNED;
}

/* ---- files ----------------------------------------------------------------------------------- */

static void find_files(const struct backup_catalog *c, uint64_t until_ms, struct backup_plan *p)
{
	for (const struct backup_file *f = c->files; f <= p->wanted; f++)
		if (f->is_readable && f->cluster == p->wanted->cluster &&
		    (f == p->wanted || f->time_ms <= until_ms))
			p->state = f;
	p->base = p->state;
	while (p->state && p->state->kind == BACKUP_DELTA &&
	       !(backup_file_is_base(p->base) && p->base->is_readable &&
		 share_history(p->base, p->state))) {
		must(p->base > c->files);
		p->base--;
	}
}

static void find_unused(const struct backup_catalog *c, uint64_t until_ms, struct backup_plan *p)
{
	const struct backup_file *next = next_state(c, p->wanted, p->wanted->cluster);
	bool is_bridged = next && next->kind == BACKUP_DELTA && share_history(next, p->wanted);

	for (const struct backup_file *f = p->wanted + 1; f < (next ? next : c->files + c->count);
	     f++) {
		bool continues = f->kind == BACKUP_DELTA && share_history(f, p->wanted);

		if (f->cluster != p->wanted->cluster || f->kind == BACKUP_ANCHOR ||
		    (continues ? is_bridged || f->cut == p->wanted->cut : f->time_ms > until_ms))
			continue;
		p->is_broken |= continues && (p->unused || next || f->is_complete || f->is_opened);
		p->unused = p->unused ? p->unused : f;
	}
	p->is_interrupted = next && p->wanted->history != 0 && !share_history(next, p->wanted);
}

struct backup_plan backup_plan_make(const struct backup_catalog *c, const struct backup_request *r)
{
	const struct backup_file *other = NULL;
	struct backup_plan p = choose_cluster(c, r, &other);
	bool is_exact = p.wanted && find_exact(c, p.wanted->cluster, r->until_ms);

	if (!next_state(c, NULL, r->cluster))
		return (struct backup_plan) { .verdict = BACKUP_EMPTY };
	if (!p.wanted)
		return (struct backup_plan) { .verdict = BACKUP_TOO_EARLY };
	if (r->until_ms != BACKUP_LATEST && r->until_ms > r->now_ms + BACKUP_FUTURE_MS &&
	    r->until_ms > listed_ms(p.wanted) && !is_exact)
		return (struct backup_plan) { .verdict = BACKUP_IN_FUTURE };
	find_files(c, r->until_ms, &p);
	p.is_exact = is_exact;
	if (!is_exact)
		find_unused(c, r->until_ms, &p);
	p.verdict = judge(c, r, other, &p);
	must(p.verdict != BACKUP_PLANNED || (p.base && p.base->is_readable));
	must(!p.state || (p.base <= p.state && p.state <= p.wanted));
	must(!p.state || p.base->cluster == p.wanted->cluster);
	return p;
}

const struct backup_file *backup_plan_next(const struct backup_plan *p,
					   const struct backup_file *at)
{
	for (const struct backup_file *f = at + 1; f <= p->state; f++)
		if (f->kind == BACKUP_DELTA && f->is_readable && share_history(f, at) &&
		    f->from <= at->cut && at->cut < f->cut &&
		    (f == p->state || f->cut < p->state->cut))
			return f;
	return NULL;
}

bool backup_plan_period(const struct backup_catalog *c, const struct backup_file *from,
			struct backup_period *ret)
{
	if (!backup_file_is_base(from))
		return false;
	for (const struct backup_file *f = from; f > c->files;) {
		f--;
		if (share_history(f, from) && (f->kind == BACKUP_DELTA || backup_file_is_base(f))) {
			if (f->is_held)
				return false;
			break;
		}
	}
	*ret = (struct backup_period) { from, .to = from };
	for (const struct backup_file *f = from + 1; f < c->files + c->count; f++) {
		if (!share_history(f, from) || (f->kind != BACKUP_DELTA && !backup_file_is_base(f)))
			continue;
		if (f->kind == BACKUP_FULL && ret->is_broken)
			break;
		ret->to = f->is_held ? f : ret->to;
		ret->is_broken = !f->is_held;
	}
	return true;
}

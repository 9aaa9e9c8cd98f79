/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/destination/policy.h"

#include "replication/core/base.h"
#include "replication/core/time_units.h"

#define REPAIR_MS 5000u

static bool is_own_full(const struct backup_file *f, const struct backup_policy *p)
{
	return f->kind == BACKUP_FULL && f->is_complete && f->cluster == p->cluster;
}

static bool is_past(uint64_t ms, const struct backup_policy *p)
{
	return ms <= p->now_ms + BACKUP_DATE_ERROR_MS;
}

const struct backup_file *backup_policy_newest(const struct backup_catalog *c,
					       const struct backup_policy *p)
{
	for (size_t i = c->count; i-- > 0;)
		if (is_own_full(&c->files[i], p) && is_past(c->files[i].time_ms, p))
			return &c->files[i];
	return NULL;
}

/*
 * Old backups would seem to satisfy the schedule again. One successor may be from a single node
 * whose clock is ahead, with which the others must not take turns for ever.
 */
static bool has_clock_gone_back(const struct backup_catalog *c, const struct backup_policy *p,
				const struct backup_file *newest)
{
	size_t successors = 0;

	for (const struct backup_file *f = newest + 1; f < c->files + c->count; f++)
		successors += is_own_full(f, p) && !f->is_legacy;
	return successors > 1;
}

bool backup_policy_is_due(const struct backup_catalog *c, const struct backup_policy *p)
{
	const struct backup_file *newest = backup_policy_newest(c, p);
	uint64_t now_s = p->now_ms / MSEC_PER_SEC, every_s = max_u64(p->every_s, 1);
	uint64_t due_s = now_s - min_u64((now_s + every_s - p->at_s % every_s) % every_s, now_s);

	if (is_past(p->requested_s * MSEC_PER_SEC, p))
		due_s = max_u64(due_s, p->requested_s);
	return !newest || newest->time_ms < due_s * MSEC_PER_SEC ||
	       has_clock_gone_back(c, p, newest);
}

bool backup_policy_may_repair(const struct backup_catalog *c, const struct backup_policy *p,
			      uint64_t history)
{
	uint64_t wait_ms = REPAIR_MS, last_ms = 0, previous = 0;

	for (const struct backup_file *f = c->files; f < c->files + c->count; f++) {
		if (!is_own_full(f, p))
			continue;
		bool is_repeated = backup_file_is_base(f) && f->history == previous;

		previous = backup_file_is_base(f) ? f->history : previous;
		if ((is_repeated && f->history != history) || !is_past(f->time_ms, p) ||
		    f->time_ms + p->every_s * MSEC_PER_SEC < p->now_ms)
			continue;
		wait_ms = min_u64(2 * wait_ms, p->every_s * MSEC_PER_SEC / 8);
		last_ms = max_u64(last_ms, f->time_ms);
	}
	return p->now_ms >= last_ms + wait_ms;
}

const struct backup_file *backup_policy_base(const struct backup_catalog *c, uint64_t cluster)
{
	for (size_t i = c->count; i-- > 0;)
		if (backup_file_is_base(&c->files[i]) && c->files[i].cluster == cluster)
			return &c->files[i];
	return NULL;
}

const struct backup_file *backup_policy_reach(const struct backup_catalog *c,
					      const struct backup_file *base)
{
	const struct backup_file *f = c->files + c->count - 1;

	while (f > base && !(f->kind == BACKUP_DELTA && f->is_held && f->cluster == base->cluster &&
			     f->history == base->history))
		f--;
	return f;
}

/* ---- retention ------------------------------------------------------------------------------- */

/*
 * Returns the latest full backup that is a period old and has keep - 1 successors. Dates that are
 * out of order add no age, and a step adds at most one and a half intervals, because the clocks may
 * have jumped.
 */
static struct backup_file *find_boundary(const struct backup_catalog *c,
					 const struct backup_policy *p)
{
	uint64_t later_ms = p->now_ms, age_ms = 0, count = 0;

	for (size_t i = c->count; i-- > 0;) {
		struct backup_file *f = &c->files[i];

		if (!is_own_full(f, p) || (f->is_legacy && f->time_ms > p->now_ms + BACKUP_SKEW_MS))
			continue;
		age_ms += min_u64(later_ms - min_u64(later_ms, f->time_ms), p->every_s * 1500);
		later_ms = min_u64(later_ms, f->time_ms);
		if (++count >= p->keep && age_ms >= p->period_s * MSEC_PER_SEC) /* X-PERIOD */
			return f;
	}
	return NULL;
}

/* Returns the last file up to the boundary from which the deltas after it can continue. */
static const struct backup_file *find_oldest(const struct backup_catalog *c,
					     const struct backup_policy *p,
					     const struct backup_file *boundary)
{
	const struct backup_catalog earlier = { c->files,
						.count = (size_t)(boundary - c->files) + 1 };
	const struct backup_file *base = backup_policy_base(&earlier, p->cluster);

	return p->is_continuous && base ? base : boundary;
}

/* The names of legacy backups from the same second do not show which has which cut. */
static bool may_be(const struct backup_file *f, const struct backup_file *other)
{
	return f == other || (f->is_legacy && other->is_legacy && f->named_s == other->named_s);
}

/* Returns whether most keys disappeared after this backup, and have not come back. */
static bool precedes_loss(const struct backup_file *f, const struct backup_file *boundary,
			  const struct backup_policy *p)
{
	const struct backup_file *next = f + 1;

	while (!is_own_full(next, p))
		next++;
	return f->keys > 2 * max_u64(next->keys, boundary->keys);
}

const struct backup_file *backup_policy_mark_obsolete(struct backup_catalog *c,
						      const struct backup_policy *p)
{
	const struct backup_file *boundary = p->keep != 0 ? find_boundary(c, p) : NULL;
	const struct backup_file *oldest = boundary ? find_oldest(c, p, boundary) : NULL;
	bool is_in_loss = false, keeps_deltas = false, has_obsolete = false;

	for (struct backup_file *f = c->files; f < c->files + c->count; f++) {
		f->is_obsolete = false;
		if (!boundary || f >= boundary || f->cluster != p->cluster)
			continue;
		if (is_own_full(f, p)) {
			/* The backup after a loss remains too, and marks the end of the deltas. */
			bool follows_loss = is_in_loss;
			bool is_recent = f->time_ms <= p->now_ms &&
					 f->time_ms + p->period_s * MSEC_PER_SEC > p->now_ms;

			is_in_loss = precedes_loss(f, boundary, p);
			keeps_deltas = is_in_loss || is_recent || f >= oldest;
			f->is_obsolete =
				!is_in_loss && !follows_loss && !is_recent && !may_be(f, oldest);
		} else {
			f->is_obsolete = f->kind == BACKUP_FULL || !keeps_deltas; /* X-RETAIN */
		}
		has_obsolete |= f->is_obsolete && f->kind == BACKUP_FULL;
	}
	must(!boundary || !boundary->is_obsolete); /* the whole period stays restorable */
	return has_obsolete ? boundary : NULL;
}

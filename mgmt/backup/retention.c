/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/retention.h"

#include <errno.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "mgmt/backup/output.h"

struct pruning {
	const char *directory, *latest;
	struct backup_chain all;  /* every complete backup in the directory */
	struct backup_link **own; /* the scheduled backups of this cluster, oldest first */
	uint32_t count;
	struct backup_retention *report;
};

static int by_path(const void *a, const void *b)
{
	const struct backup_link *const *x = a, *const *y = b;

	return strcmp((*x)->path, (*y)->path);
}

static int list_own(struct pruning *p)
{
	const struct backup_link *latest = NULL;

	for (uint32_t i = 0; i < p->all.link_count; i++)
		if (strcmp(p->all.link[i].path, p->latest) == 0)
			latest = &p->all.link[i];
	p->all.path = p->latest;
	if (!latest)
		return -ESTALE;
	p->own = calloc(p->all.link_count, sizeof(struct backup_link *));
	if (!p->own)
		return -ENOMEM;
	for (uint32_t i = 0; i < p->all.link_count; i++) {
		struct backup_link *link = &p->all.link[i];

		if (link->head.cluster != latest->head.cluster)
			p->report->foreign++;
		else if (fnmatch(BACKUP_SCHEDULED_NAMES, strrchr(link->path, '/') + 1, 0) == 0)
			p->own[p->count++] = link;
	}
	qsort(p->own, p->count, sizeof(struct backup_link *), by_path);
	return 0;
}

/*
 * Return true if the next backup has fewer than half as many keys. If versions went backwards, as
 * in a recreated cluster, newly written keys do not count.
 */
static bool precedes_loss(const struct pruning *p, uint32_t i)
{
	const struct backup_end *old = &p->own[i]->end, *next = &p->own[i + 1]->end;
	uint64_t written = next->version_max < old->version_max ? 0 : next->values;

	return 2 * (next->unchanged + written) < old->values + old->unchanged;
}

/* Verify a backup. If it is incremental, atomically replace it with the equivalent full backup. */
static int make_full(struct pruning *p, struct backup_link *link)
{
	const char *path = link->path;
	struct backup_output o = { 0 };
	struct backup_chain c = { 0 };
	char joined[PATH_MAX];
	int rc = backup_chain_open(&c, &path, 1, -1);

	if (!rc)
		rc = backup_chain_check(&c);
	snprintf(joined, sizeof(joined), "%s/cairn-joined", p->directory);
	if (!rc && link->head.base != 0) {
		c.path = joined;
		rc = backup_output_open(&o, joined);
		if (!rc)
			rc = backup_chain_join(&c, o.file);
		if (!rc)
			rc = backup_output_replace(&o, path);
	}
	if (!c.path)
		c.path = joined;
	if (rc)
		backup_chain_reason(&c, rc, p->report->error);
	else
		link->head.base = 0;
	backup_output_close(&o);
	backup_chain_close(&c);
	return rc;
}

/* Exempt a backup from retention for good: the successor that shows the loss will be deleted. */
static int set_aside(struct pruning *p, struct backup_link *link)
{
	char *kept = p->report->before_loss;
	int rc = make_full(p, link);

	if (rc)
		return rc;
	if (snprintf(kept, PATH_MAX, "%s" BACKUP_KEPT_SUFFIX, link->path) >= PATH_MAX)
		rc = -ENAMETOOLONG;
	else
		rc = backup_output_rename(link->path, kept);
	p->all.path = kept;
	if (rc)
		backup_chain_reason(&p->all, rc, p->report->error);
	return rc;
}

static bool is_base_of_another(const struct pruning *p, const struct backup_link *link)
{
	for (uint32_t i = 0; i < p->all.link_count; i++)
		if (p->all.link[i].head.base == link->head.id)
			return true;
	return false;
}

/* Deletion runs from newest to oldest, so an interruption leaves no backup without its base. */
static int delete_oldest(struct pruning *p, uint32_t count)
{
	int rc = 0;

	for (uint32_t i = 0; !rc && i < count; i++)
		if (precedes_loss(p, i) && strcmp(p->own[i]->path, p->latest) != 0)
			rc = set_aside(p, p->own[i]);
	if (!rc)
		rc = make_full(p, p->own[count]);
	while (!rc && count-- > 0) {
		struct backup_link *link = p->own[count];

		if (precedes_loss(p, count) || strcmp(link->path, p->latest) == 0 ||
		    is_base_of_another(p, link))
			continue;
		if (unlink(link->path) == 0)
			link->head.base = 0;
	}
	return rc;
}

int backup_prune(const char *directory, const char *latest, uint64_t keep,
		 struct backup_retention *report)
{
	struct pruning p = { .directory = directory, .latest = latest, .report = report };
	int rc = backup_chain_open(&p.all, &directory, 1, -1);
	uint32_t expired = 0;

	memset(report, 0, sizeof(*report));
	if (!rc)
		rc = list_own(&p);
	if (rc) {
		backup_chain_reason(&p.all, rc, report->error);
	} else if (p.count >= 2 * keep) {
		expired = p.count - (uint32_t)keep;
		rc = delete_oldest(&p, expired);
	}
	for (uint32_t i = expired; !rc && i + 1 < p.count; i++)
		if (precedes_loss(&p, i))
			snprintf(report->before_loss, PATH_MAX, "%s", p.own[i]->path);
	free(p.own);
	backup_chain_close(&p.all);
	return rc;
}

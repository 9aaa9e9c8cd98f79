/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/destination/retention.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mgmt/backup/file/output.h"
#include "replication/core/hidden.h"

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

static bool has_name(const struct backup_link *link, const char *pattern)
{
	const char *slash = strrchr(link->path, '/');

	return fnmatch(pattern, slash ? slash + 1 : link->path, 0) == 0;
}

static bool is_kept(const struct backup_link *link)
{
	return has_name(link, BACKUP_SCHEDULED_NAMES BACKUP_KEPT_SUFFIX);
}

static uint64_t key_count(const struct backup_link *link)
{
	uint64_t records = link->end.values + link->end.unchanged;

	return records > link->end.corrected ? records - link->end.corrected : 0;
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
		else if (has_name(link, BACKUP_SCHEDULED_NAMES) || is_kept(link))
			p->own[p->count++] = link;
	}
	qsort(p->own, p->count, sizeof(struct backup_link *), by_path);
	return 0;
}

/* Return the backup taken after own[i], or NULL. Links take precedence over the dates in names. */
static struct backup_link *successor(const struct pruning *p, uint32_t i)
{
	if (strcmp(p->own[i]->path, p->latest) == 0)
		return NULL;
	for (uint32_t j = 0; j < p->count; j++)
		if (p->own[j]->head.base == p->own[i]->head.id)
			return p->own[j];
	return i + 1 < p->count ? p->own[i + 1] : NULL;
}

/* Map each key of a backup to its version. Even an incremental backup lists all keys. */
static int load_versions(const char *path, struct backup_set *versions)
{
	struct backup_reader r = { 0 };
	struct backup_record record;
	int fd = open(path, O_RDONLY | O_CLOEXEC), rc = fd < 0 ? -errno : backup_open(&r, fd);
	uint64_t *mark;

	while (!rc && (rc = backup_next(&r, &record)) == 1) {
		rc = backup_set_add(versions, &record, &mark);
		if (!rc)
			*mark = record.version; /* 0 for a deleted key */
	}
	backup_reader_free(&r);
	if (fd >= 0)
		close(fd);
	return rc;
}

static bool is_part_of_log(const struct backup_record *r)
{
	static const char head[] = "/head";

	return hidden_match(r->key, r->key_bytes, HIDDEN_LOGS) != 0 &&
	       memcmp(r->key + r->key_bytes - strlen(head), head, strlen(head)) != 0;
}

/*
 * Return true if `next` has lost most of the keys in `old`. A key is lost if it is absent, or has a
 * lower version, as it can only in a recreated cluster. Keys that were due to expire do not count.
 * A replicated log replaces its keys all the time, so only its head counts.
 */
static bool lost_most_keys(const struct backup_link *old, const struct backup_link *next)
{
	const char *path = old->path;
	struct backup_set versions = { 0 };
	struct backup_chain c = { 0 };
	struct backup_record r;
	uint64_t keys = 0, lost = 0;
	int rc = backup_set_init(&versions);

	if (!rc)
		rc = load_versions(next->path, &versions);
	if (!rc)
		rc = backup_chain_open(&c, &path, 1, -1);
	if (!rc)
		rc = backup_chain_check(&c);
	while (rc >= 0 && (rc = backup_chain_next(&c, &r)) == 1) {
		const uint64_t *version = backup_set_find(&versions, r.key, r.key_bytes);

		if ((r.expires_ms != 0 && r.expires_ms <= next->end.ended_ms) || is_part_of_log(&r))
			continue;
		keys++;
		lost += !version || *version < r.version;
	}
	backup_chain_close(&c);
	backup_set_free(&versions);
	if (rc < 0) /* only the totals are known */
		return 2 * key_count(next) < key_count(old) ||
		       2 * next->end.deleted > key_count(old);
	return 2 * lost > keys;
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

/* If own[i] precedes a loss of keys, rename it, which exempts it from retention for good. */
static int keep_if_before_loss(struct pruning *p, uint32_t i)
{
	struct backup_link *link = p->own[i], *next = successor(p, i);
	char *kept = NULL;
	int rc = -ENOMEM;

	if (is_kept(link) || !next || !lost_most_keys(link, next))
		return 0;
	if (asprintf(&kept, "%s" BACKUP_KEPT_SUFFIX, link->path) < 0)
		kept = NULL;
	else
		rc = backup_output_rename(link->path, kept);
	if (rc) {
		p->all.path = link->path;
		backup_chain_reason(&p->all, rc, p->report->error);
		free(kept);
		return rc;
	}
	free(link->path);
	link->path = kept;
	/* Detach it from the chain on both sides, so that the operator can move or delete it. */
	rc = make_full(p, next);
	return rc ? rc : make_full(p, link);
}

static bool is_base_of_another(const struct pruning *p, const struct backup_link *link)
{
	for (uint32_t i = 0; i < p->all.link_count; i++)
		if (p->all.link[i].head.base == link->head.id)
			return true;
	return false;
}

/* Deletion runs from newest to oldest, so an interruption leaves no backup without its base. */
static int delete_oldest(struct pruning *p, uint64_t keep)
{
	uint32_t first = 0, count = 0; /* own[first] is the oldest backup to retain */
	int rc = 0;

	for (uint32_t i = p->count; i-- > 0;)
		if (!is_kept(p->own[i]) && ++count == keep)
			first = i;
	if (count < 2 * keep)
		return 0;
	/* Check again: an interrupted run, or release f2941333, may have taken the successor. */
	for (uint32_t i = 0; !rc && i < first; i++)
		rc = keep_if_before_loss(p, i);
	if (!rc)
		rc = make_full(p, p->own[first]);
	while (!rc && first-- > 0) {
		struct backup_link *link = p->own[first];

		if (is_kept(link) || strcmp(link->path, p->latest) == 0 ||
		    is_base_of_another(p, link))
			continue;
		if (unlink(link->path) == 0)
			link->head.base = 0;
	}
	return rc;
}

static void report_kept(const struct pruning *p)
{
	struct stat st;

	for (uint32_t i = 0; i < p->count; i++) {
		if (!is_kept(p->own[i]) || stat(p->own[i]->path, &st) < 0)
			continue;
		p->report->kept++;
		p->report->kept_bytes += (uint64_t)st.st_size;
		snprintf(p->report->before_loss, PATH_MAX, "%s", p->own[i]->path);
	}
}

int backup_prune(const char *directory, const char *latest, uint64_t keep,
		 struct backup_retention *report)
{
	struct pruning p = { .directory = directory, .latest = latest, .report = report };
	int rc = backup_chain_open(&p.all, &directory, 1, -1);

	memset(report, 0, sizeof(*report));
	if (!rc)
		rc = list_own(&p);
	if (rc)
		backup_chain_reason(&p.all, rc, report->error);
	for (uint32_t i = 0; !rc && i < p.count; i++) {
		const struct backup_link *next = successor(&p, i);

		if (next && strcmp(next->path, latest) == 0)
			rc = keep_if_before_loss(&p, i);
	}
	if (!rc)
		rc = delete_oldest(&p, keep);
	report_kept(&p);
	free(p.own);
	backup_chain_close(&p.all);
	return rc;
}

const char *backup_before_loss(const struct backup_chain *c)
{
	const struct backup_link *newest = backup_chain_newest(c), *found = NULL;

	for (uint32_t i = 0; c->directory && i < c->link_count; i++) {
		const struct backup_link *link = &c->link[i];
		bool suspect = is_kept(link) || link->head.cluster != newest->head.cluster ||
			       key_count(newest) == 0;

		if (suspect && key_count(link) > 2 * key_count(newest) &&
		    (!found || link->head.begun_ms > found->head.begun_ms))
			found = link;
	}
	return found ? found->path : NULL;
}

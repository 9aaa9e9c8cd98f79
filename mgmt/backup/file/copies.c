/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/file/copies.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "replication/core/base.h"

#define START "cairn-%Y-%m-%dT%H%M%SZ-"

const char *backup_copy_name(const struct backup_copy *c, char out[BACKUP_COPY_NAME_BYTES])
{
	time_t seconds = (time_t)c->time_s;
	struct tm tm = { 0 };

	gmtime_r(&seconds, &tm);
	size_t at = strftime(out, BACKUP_COPY_NAME_BYTES, START, &tm);

	snprintf(out + at, BACKUP_COPY_NAME_BYTES - at,
		 "%016" PRIx64 "-%" PRIu64 "keys-%" PRIu64 "bytes.age", c->cluster, c->keys,
		 c->bytes);
	return out;
}

uint64_t backup_name_number(const char **at, int base)
{
	uint64_t number = strtoull(*at, NULL, base);

	*at += strcspn(*at, "-");
	*at += **at == '-';
	return number;
}

bool backup_copy_parse(const char *name, uint64_t file_bytes, struct backup_copy *ret_copy)
{
	char canonical[BACKUP_COPY_NAME_BYTES];
	struct backup_copy c = { 0 };
	struct tm tm = { 0 };
	const char *at = strptime(name, START, &tm);

	if (!at || tm.tm_year < 70)
		return false;
	c.time_s = (uint64_t)timegm(&tm);
	c.cluster = backup_name_number(&at, 16);
	c.keys = backup_name_number(&at, 10);
	c.bytes = backup_name_number(&at, 10);
	c.complete = c.bytes == file_bytes;
	if (strcmp(name, backup_copy_name(&c, canonical)) != 0)
		return false;
	*ret_copy = c;
	return true;
}

uint64_t backup_copies_count(const struct backup_copies *l, uint64_t cluster)
{
	uint64_t count = 0;

	for (size_t i = 0; i < l->count; i++)
		count += l->all[i].complete && l->all[i].cluster == cluster;
	return count;
}

const struct backup_copy *backup_copies_newest(const struct backup_copies *l, uint64_t cluster,
					       uint64_t until_s)
{
	const struct backup_copy *newest = NULL;

	for (size_t i = 0; i < l->count; i++) {
		const struct backup_copy *c = &l->all[i];

		if (c->complete && (cluster == 0 || c->cluster == cluster) &&
		    c->time_s <= until_s && (!newest || c->time_s > newest->time_s))
			newest = c;
	}
	return newest;
}

bool backup_copies_is_obsolete(const struct backup_copies *l, const struct backup_copy *c,
			       const struct backup_copy *newest, uint64_t keep)
{
	const struct backup_copy *next = newest;
	uint64_t later = 0;

	if (keep == 0 || !newest || c->cluster != newest->cluster)
		return false;
	for (size_t i = 0; i < l->count; i++) {
		const struct backup_copy *other = &l->all[i];

		if (!other->complete || other->cluster != c->cluster ||
		    other->time_s <= c->time_s || other->time_s > newest->time_s)
			continue;
		later++;
		next = other->time_s < next->time_s ? other : next;
	}
	return c->complete ? later >= keep && c->keys <= 2 * next->keys : later > 0;
}

uint64_t backup_copies_age_s(const struct backup_copies *l, const struct backup_copy *c,
			     uint64_t now_s, uint64_t every_s)
{
	uint64_t age_s = 0;

	while (now_s > c->time_s) {
		const struct backup_copy *before = backup_copies_newest(l, c->cluster, now_s - 1);

		age_s += min_u64(now_s - before->time_s, every_s + every_s / 2);
		now_s = before->time_s;
	}
	return age_s;
}

const struct backup_copy *backup_copies_alternative(const struct backup_copies *l,
						    const struct backup_copy *newest)
{
	const struct backup_copy *found = NULL;

	for (size_t i = 0; i < l->count; i++) {
		const struct backup_copy *c = &l->all[i];
		bool is_concurrent = c->cluster != newest->cluster &&
				     backup_copies_newest(l, newest->cluster, c->time_s);

		if (c->complete && (is_concurrent || c->keys > 2 * newest->keys) &&
		    (!found || c->time_s > found->time_s))
			found = c;
	}
	return found;
}

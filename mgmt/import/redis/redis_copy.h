/* SPDX-License-Identifier: Apache-2.0 */
/*
 * redis_copy.h: the passes of an import from Redis. The first copies the source's keys. The second
 * scans the source again and compares it with the cluster. The third scans the cluster for keys
 * that the source does not have. With --prune, a fourth deletes the keys that the third listed.
 * A dry run makes only the first pass, without the cluster.
 */
#ifndef CAIRN_MGMT_KV_REDIS_COPY_H
#define CAIRN_MGMT_KV_REDIS_COPY_H

#include "mgmt/backup/file/key_set.h"
#include "mgmt/import/redis/redis_info.h"
#include "mgmt/import/redis/redis_target.h"

/* docs/reference/import.md defines these. */
struct redis_counts {
	uint64_t keys, bytes, copied, unchanged, expired, unknown, failed;
	uint64_t skipped, skipped_for[REDIS_STATUS_COUNT];
	uint64_t verified, different, extra, pruned, unlisted, unchecked;
};

struct redis_copy {
	/* Set by the caller, which zeroes the other fields. */
	struct redis_link link; /* open */
	struct redis_info info; /* fetched */
	struct redis_target target;
	uint32_t into_db; /* the destination of link.url.db */
	bool dry_run, prune;
	uint64_t prune_max;
	FILE *skipped; /* receives the skipped keys; NULL for standard error */

	struct redis_counts counts;

	/* Private. */
	struct backup_set seen;
	struct backup_set prunable; /* each mark is a hash of the listed version */
	uint32_t filled_dbs;	    /* a bit for each target database that has source keys */
	struct cairn_scan *scan;
	bool verifying, progress_visible;
	uint64_t visited, visited_with_ttl, expected; /* keys in this pass */
	int64_t progress_ms;
};

/*
 * Returns true if every pass ran to its end. Otherwise the reason is a caught signal, link.rc,
 * target.rc or target.failure.
 */
bool redis_copy_run(struct redis_copy *c);

#endif

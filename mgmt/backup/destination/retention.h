/* SPDX-License-Identifier: Apache-2.0 */
/*
 * retention.h: which backups `cairnctl backups export --keep N` deletes.
 *
 * A scheduled backup may run against a cluster that was lost and recreated empty. Its backups must
 * not displace the only copies of the data, so two kinds of backup are never deleted: those of
 * another cluster ID, and the last one before most of the keys disappeared. The second rule is
 * needed because a recreated cluster usually keeps its configuration, and with it its ID.
 */
#ifndef CAIRN_MGMT_BACKUP_RETENTION_H
#define CAIRN_MGMT_BACKUP_RETENTION_H

#include <limits.h>

#include "mgmt/backup/file/chain.h"

/* Retention applies only to files whose names match this pattern. */
#define BACKUP_SCHEDULED_NAMES "cairn-[0-9]*T[0-9]*Z"
#define BACKUP_KEPT_SUFFIX     ".kept"

struct backup_retention {
	uint32_t foreign; /* number of backups of other clusters */
	uint32_t kept;	  /* number of backups that precede a loss of keys */
	uint64_t kept_bytes;
	char before_loss[PATH_MAX];	       /* the newest of them */
	char error[BACKUP_CHAIN_REASON_BYTES]; /* set on failure */
};

/*
 * Once the directory holds 2 * keep backups of the cluster, convert the oldest of the last `keep`
 * into a full backup and delete the earlier ones. One that precedes a loss of keys is renamed with
 * BACKUP_KEPT_SUFFIX as soon as the loss is seen.
 *
 * `latest` is the backup just taken, as "directory/name". It identifies the cluster and is kept
 * whatever its date. The caller locks the directory. Returns 0, or a negative errno, in which case
 * no backup was deleted.
 */
int backup_prune(const char *directory, const char *latest, uint64_t keep,
		 struct backup_retention *report);

/*
 * For a chain opened from a directory, return a much larger backup there that suggests that the
 * newest one was taken after the data had been lost. Returns NULL if there is none.
 */
const char *backup_before_loss(const struct backup_chain *c);

#endif

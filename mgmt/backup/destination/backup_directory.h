/* SPDX-License-Identifier: Apache-2.0 */
/*
 * backup_directory.h: scheduled backups (`cairnctl backups export --keep`). Each is named after its
 * time and is incremental to the newest one in the directory. The functions return
 * an exit code.
 */
#ifndef CAIRN_MGMT_KV_BACKUP_DIRECTORY_H
#define CAIRN_MGMT_KV_BACKUP_DIRECTORY_H

#include <limits.h>
#include <stdint.h>

#include "mgmt/common/feedback.h"

/*
 * Lock the directory until the process exits, and choose the new backup's path and base. `since` is
 * empty if the directory holds no restorable backup.
 */
int backup_directory_next(const char *directory, char path[PATH_MAX], char since[PATH_MAX],
			  struct feedback *o);

/* Applies destination/retention.h. `made` is the backup just taken. */
int backup_directory_prune(const char *directory, const char *made, uint64_t keep,
			   struct feedback *o);

#endif

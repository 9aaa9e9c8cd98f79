/* SPDX-License-Identifier: Apache-2.0 */
/*
 * backup_directory.h: backups that are made regularly, into one folder. Each is named by its time,
 * and builds on the newest one that is there. The oldest ones are joined now and then; files of
 * other names stay.
 */
#ifndef CAIRN_MGMT_KV_BACKUP_DIRECTORY_H
#define CAIRN_MGMT_KV_BACKUP_DIRECTORY_H

#include <limits.h>
#include <stdint.h>

/*
 * backup_directory_next: path: a new name there; since: the backup to build on, empty: none, or
 * what is there cannot be restored. The folder is this process's from now on. CTL_EXIT_OK, or the
 * exit code of its error.
 */
int backup_directory_next(const char *folder, char path[PATH_MAX], char since[PATH_MAX]);

/*
 * backup_directory_prune: the last `keep` stay, and up to as many before them: when those are
 * complete, they are joined. made: the newest one, whatever the clock says. Result as above.
 */
int backup_directory_prune(const char *folder, const char *made, uint64_t keep);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* backup_file.h: backups that a command names. */
#ifndef CAIRN_MGMT_CLI_BACKUP_FILE_H
#define CAIRN_MGMT_CLI_BACKUP_FILE_H

#include "mgmt/backup/format.h"
#include "mgmt/cli/args.h"

/* backup_file_fail: prints why one cannot be read (backup_open, backup_next); the exit code. */
int backup_file_fail(const char *path, const struct backup_reader *r, int rc);

/*
 * backup_file_above: --for-backup FILE: what the versions of a new cluster must begin above to take
 * that backup; 0 without the option. *ret_cluster, unless NULL: the id of the cluster that it is
 * of; unchanged without the option. CTL_EXIT_OK, or the exit code of its error.
 */
int backup_file_above(const struct ctl_call *call, uint64_t *ret_above, uint64_t *ret_cluster);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* Helpers for backup files named on the command line. */
#ifndef CAIRN_MGMT_CLI_BACKUP_FILE_H
#define CAIRN_MGMT_CLI_BACKUP_FILE_H

#include "mgmt/backup/file/format.h"
#include "mgmt/cli/args.h"

/* Print an error from backup_open or backup_next, and return the exit code. */
int backup_file_fail(const char *path, const struct backup_reader *r, int rc);

/*
 * Read the file given with --for-backup. Sets *ret_above to the version above which the new cluster
 * must start and, unless NULL, *ret_cluster to the ID of the backed-up cluster. Without the option,
 * *ret_above is 0 and *ret_cluster is unchanged. Returns an exit code.
 */
int backup_file_above(const struct ctl_call *call, uint64_t *ret_above, uint64_t *ret_cluster);

#endif

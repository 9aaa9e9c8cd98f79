/* SPDX-License-Identifier: Apache-2.0 */
/* Helpers for backup files named on the command line. */
#ifndef CAIRN_MGMT_CLI_BACKUP_FILE_H
#define CAIRN_MGMT_CLI_BACKUP_FILE_H

#include "mgmt/backup/file/needs.h"
#include "mgmt/cli/args.h"

/* Print an error from backup_open or backup_next, and return the exit code. */
int backup_file_fail(const char *path, const struct backup_reader *r, int rc);

/*
 * Read the file given with --for-backup. Sets *ret_above to the version above which the new cluster
 * must start and, unless NULL, *ret_cluster to the ID of the backed-up cluster. Without the option,
 * *ret_above is 0 and *ret_cluster is unchanged. Returns an exit code.
 */
int backup_file_above(const struct ctl_call *call, uint64_t *ret_above, uint64_t *ret_cluster);

/* Returns the version above which a cluster for this backup must start, or 0 if there is none. */
uint64_t backup_file_floor(const struct backup_head *head, const struct backup_end *end);

/* Measures a backup. The result is zero for a pipe, and for a chain whose bases are missing. */
void backup_file_needs(const char *source, struct backup_needs *ret_needs);

#endif

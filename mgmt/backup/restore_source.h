/* SPDX-License-Identifier: Apache-2.0 */
/* Opens the backup that a user names. The functions print any error and return an exit code. */
#ifndef CAIRN_MGMT_BACKUP_RESTORE_SOURCE_H
#define CAIRN_MGMT_BACKUP_RESTORE_SOURCE_H

#include "mgmt/backup/file/chain.h"

/*
 * Opens a zeroed chain from files, a directory, a remote or a pipe, and decrypts it if necessary.
 * With `spool`, a pipe is copied to a temporary file. Close the chain after a failure too.
 */
int restore_source_open(struct backup_chain *c, const char *const *names, uint32_t count,
			bool spool);

/* Reports an error of the functions in chain.h. */
int restore_source_fail(const struct backup_chain *c, int rc);

#endif

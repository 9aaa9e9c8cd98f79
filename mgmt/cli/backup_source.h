/* SPDX-License-Identifier: Apache-2.0 */
/* Finds, downloads and decrypts the encrypted backup that a command line names. */
#ifndef CAIRN_MGMT_CLI_BACKUP_SOURCE_H
#define CAIRN_MGMT_CLI_BACKUP_SOURCE_H

#include <stdbool.h>
#include <stdint.h>

#include "mgmt/cli/args.h"

/* Returns true for an encrypted file, a directory of encrypted backups, or REMOTE:PATH. */
bool backup_source_is_encrypted(const char *source);

/* Sets the ID of the cluster that will receive the backup, or 0 if it is unknown. */
void backup_source_set_target(uint64_t cluster);

/* Applies --until, if the call has it. Returns an exit code, and has printed any error. */
int backup_source_read_until(const struct ctl_call *call);

/* Uses only the backups of this cluster, up to --until or else the latest instant. */
void backup_source_set_cluster(uint64_t cluster);

/* Returns true if backup_source_decrypt has found a missing or damaged delta. */
bool backup_source_is_broken(void);

/*
 * Opens the decrypted backup at its start. A directory stands for its latest instant up to --until.
 * A file stands for itself or, with --until, for itself and the deltas after it. A process has
 * one source, which only the first call fetches. Returns an exit code, and has printed any error.
 */
int backup_source_decrypt(const char *source, int *ret_fd);

#endif

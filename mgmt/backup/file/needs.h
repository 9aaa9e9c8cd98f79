/* SPDX-License-Identifier: Apache-2.0 */
/* The capacity that a node needs to hold the contents of a backup. */
#ifndef CAIRN_MGMT_BACKUP_NEEDS_H
#define CAIRN_MGMT_BACKUP_NEEDS_H

#include "mgmt/backup/file/format.h"

/* No smaller store can hold the backup. The figures include what hosted databases reserve. */
struct backup_needs {
	uint64_t keys, bytes;
	uint64_t snapshot_bytes; /* the part of `bytes` that spill files can hold */
};

/* Adds a record to the struct backup_needs in `context`. It suits backup_chain.visit. */
void backup_needs_add(void *context, const struct backup_record *r);

/* Return a [memory] keys_max and value_bytes that cover all overhead and leave space to grow. */
uint64_t backup_needs_keys_max(const struct backup_needs *n);
uint64_t backup_needs_value_bytes(const struct backup_needs *n);

#endif

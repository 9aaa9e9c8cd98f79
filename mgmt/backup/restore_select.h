/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The part of a backup that --prefix and --hosted select. It is extracted into a backup of its own,
 * so no later stage of the restore can touch anything else. Functions that return an int print any
 * error and return an exit code.
 */
#ifndef CAIRN_MGMT_BACKUP_RESTORE_SELECT_H
#define CAIRN_MGMT_BACKUP_RESTORE_SELECT_H

#include "mgmt/kv/kv_pipe.h"

bool restore_select_is_partial(const struct ctl_call *call);

/*
 * Verifies the backup that the arguments name, and writes the selection to a temporary file. Fails
 * if an option matches nothing. Extracting from the result yields the same records.
 */
int restore_select_extract(const struct ctl_call *call, int *ret_fd);

/*
 * Visits the cluster's keys under each --prefix, or all keys without a selection. A key may be
 * visited twice, and has a checksum with --dry-run. `visit` returns 0 or -ENOMEM.
 */
int restore_select_scan(const struct ctl_call *call, const struct kv_pipe *pipe,
			int (*visit)(void *context, const struct cairn_found *found),
			void *context);

#endif

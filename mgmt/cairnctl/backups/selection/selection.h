/* SPDX-License-Identifier: Apache-2.0 */
/* A restore's --prefix, --db and --hosted, which a workstation applies before it sends. */
#ifndef CAIRN_MGMT_CAIRNCTL_BACKUPS_SELECTION_SELECTION_H
#define CAIRN_MGMT_CAIRNCTL_BACKUPS_SELECTION_SELECTION_H

#include "mgmt/backup/restore/restore_select.h"
#include "mgmt/cli/args.h"

bool selection_is_partial(const struct ctl_call *call);

/* Fills a zeroed selection, and writes the selected keys to a temporary full backup. */
int selection_extract(const struct ctl_call *call, struct restore_selection *l, int *ret_fd);

#endif

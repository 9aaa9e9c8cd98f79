/* SPDX-License-Identifier: Apache-2.0 */
/* `cairnctl backups`: encrypted backups of the whole cluster (docs/design/backups.md). */
#ifndef CAIRN_MGMT_CAIRNCTL_BACKUPS_BACKUPS_H
#define CAIRN_MGMT_CAIRNCTL_BACKUPS_BACKUPS_H

#include "mgmt/cli/args.h"

/* Handlers of the command table. */
int backups_schedule(const struct ctl_call *call);
int backups_take(const struct ctl_call *call);
int backups_show(const struct ctl_call *call);
int backups_list(const struct ctl_call *call);
int backups_verify(const struct ctl_call *call);
int backups_stop(const struct ctl_call *call);
int backups_run(const struct ctl_call *call);
int backups_export(const struct ctl_call *call);
int backups_restore(const struct ctl_call *call);

/* Returns whether a call of `backups list` or `backups verify` names its source. */
bool backups_is_offline(const struct ctl_call *call);

#endif

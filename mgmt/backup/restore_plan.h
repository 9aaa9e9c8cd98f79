/* SPDX-License-Identifier: Apache-2.0 */
/* `backups restore --dry-run`. */
#ifndef CAIRN_MGMT_BACKUP_RESTORE_PLAN_H
#define CAIRN_MGMT_BACKUP_RESTORE_PLAN_H

#include "mgmt/backup/restore_leftovers.h"
#include "mgmt/backup/restore_logs.h"

/* Call it for each record while the chain is checked. `leases` is initially zero. */
void restore_plan_note(struct backup_set *leases, const struct backup_record *r);

/* Reads a checked chain, and prints what a restore would change. Returns an exit code. */
int restore_plan_print(const struct ctl_call *call, struct backup_chain *c,
		       const struct restore_logs *logs, const struct backup_set *leases,
		       const struct restore_leftovers *leftovers);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* `lab up --from-backup`. The functions return an exit code, and have printed its error. */
#ifndef CAIRN_MGMT_LAB_LAB_BACKUP_H
#define CAIRN_MGMT_LAB_LAB_BACKUP_H

#include "mgmt/cli/backup_load.h"
#include "mgmt/lab/lab_state.h"

/* Formats all nodes of a new lab, with the backup's keys if they certainly fit. */
int lab_backup_format(const struct lab *lab, struct backup_load *load);

/* Restores what the running lab still lacks, and opens it to clients. */
int lab_backup_finish(const struct lab *lab, struct backup_load *load);

#endif

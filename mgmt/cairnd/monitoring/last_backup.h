/* SPDX-License-Identifier: Apache-2.0 */
/* The time of the newest backup that this node knows, kept in the data directory across reboots. */
#ifndef CAIRN_MGMT_CAIRND_MONITORING_LAST_BACKUP_H
#define CAIRN_MGMT_CAIRND_MONITORING_LAST_BACKUP_H

#include "mgmt/common/config.h"

/* Return the Unix time, or 0 if no backup of this cluster has been recorded. */
uint64_t last_backup_load(const struct config *c);

/*
 * Returns 0 or a negative errno, even if the disk hangs. After -EBUSY, this write or an earlier one
 * continues in the background. The file is not synced, so a power failure can lose the record.
 */
int last_backup_save(const struct config *c, uint64_t unix_s);

#endif

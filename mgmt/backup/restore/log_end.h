/* SPDX-License-Identifier: Apache-2.0 */
/* A snapshot has each log as a crash of its writer would leave it. This finds the log's end. */
#ifndef CAIRN_MGMT_BACKUP_LOG_END_H
#define CAIRN_MGMT_BACKUP_LOG_END_H

#include "dataplane/client/core/log/clog_format.h"

/* Returns the backup's value of an entry, which is empty if the backup lacks it. */
typedef struct cairn_bytes log_end_load(void *context, struct clog_key key);

/* Closes the head at the last complete group before the first gap, as a takeover would. */
void log_end_close(struct clog_head *head, log_end_load *load, void *context);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* kv_backup.h: definitions shared by `cairnctl backups export` and `cairnctl backups restore`. */
#ifndef CAIRN_MGMT_KV_KV_BACKUP_H
#define CAIRN_MGMT_KV_KV_BACKUP_H

/* The default timeout per key, long enough to survive a restart of the whole cluster. */
#define KV_BACKUP_PATIENCE_NS 600000000000ull

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* kv_backup.h: definitions shared by `cairnctl backup` and `cairnctl restore`. */
#ifndef CAIRN_MGMT_KV_KV_BACKUP_H
#define CAIRN_MGMT_KV_KV_BACKUP_H

#include <stdint.h>

/* The default timeout per key, long enough to survive a restart of the whole cluster. */
#define KV_BACKUP_PATIENCE_NS 600000000000ull

/* Update the progress line on the terminal, at most twice per second. */
void kv_backup_show(uint64_t done, uint64_t all, uint64_t bytes, uint64_t *shown_ns);

#endif

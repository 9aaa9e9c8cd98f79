/* SPDX-License-Identifier: Apache-2.0 */
/* kv_backup.h: what cairnctl backup and restore share. */
#ifndef CAIRN_MGMT_KV_KV_BACKUP_H
#define CAIRN_MGMT_KV_KV_BACKUP_H

#include <stdint.h>

/* For one key, while no node serves: a restart of all nodes is no reason to begin anew. */
#define KV_BACKUP_PATIENCE_NS 600000000000ull

/* kv_backup_show: how far it is, on the terminal, now and then. */
void kv_backup_show(uint64_t done, uint64_t all, uint64_t bytes, uint64_t *shown_ns);

#endif

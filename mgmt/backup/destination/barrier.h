/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Release 0.5.0 ignores files with later names, so it would take the state from before an upgrade
 * for the latest. A barrier is a short text with the name of one of its full backups. That release
 * chooses the barrier, cannot decrypt it, and fails (docs/design/backups.md).
 */
#ifndef CAIRN_MGMT_BACKUP_DESTINATION_BARRIER_H
#define CAIRN_MGMT_BACKUP_DESTINATION_BARRIER_H

#include "mgmt/backup/destination/store.h"

/*
 * Stores or deletes the cluster's barrier, as the store's latest listing requires. `next_ms` is
 * the time of a file with a later name that is about to be stored, or 0. Failures are ignored,
 * because they must not stop the backups, and the next call tries again.
 */
void backup_barrier_update(const struct backup_store *listed, uint64_t cluster, uint64_t next_ms);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the recorders' record (recording.h) from a cluster. */
#ifndef CAIRN_MGMT_BACKUP_TAKE_RECORDING_CLIENT_H
#define CAIRN_MGMT_BACKUP_TAKE_RECORDING_CLIENT_H

#include "dataplane/client/include/cairn.h"
#include "mgmt/backup/take/recording.h"

/* An absent key is no failure. `ret_version` may be NULL. */
enum cairn_status recording_read(struct cairn *client, struct recording *ret,
				 struct cairn_version *ret_version);

/* Waits until a recorder is seen to continue a history, and returns that. Returns 0 after 20 s. */
uint64_t recording_await(struct cairn *client);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* Connects the full backups of a schedule to the deltas of its recorders. */
#ifndef CAIRN_MGMT_CAIRNCTL_BACKUPS_CONTINUITY_H
#define CAIRN_MGMT_CAIRNCTL_BACKUPS_CONTINUITY_H

#include "mgmt/backup/recording.h"
#include "mgmt/cairnctl/backups/backups_priv.h"
#include "mgmt/kv/kv.h"

/* Connects only to this node, after backups_describe_node. Returns an exit code. */
int continuity_connect(const struct ctl_call *call, const struct config *node,
		       struct cairn **ret_client);

/* An absent key is no failure. */
enum cairn_status continuity_read(struct cairn *client, struct recording *ret,
				  struct cairn_version *ret_version);

/* Waits until a recorder is seen to continue a history, and returns that. Returns 0 after 20 s. */
uint64_t continuity_await(struct cairn *client);

/* Returns whether a full backup and its deltas reach the last cut of a record read before them. */
bool continuity_holds(const struct backup_store *s, const struct recording *r);

/* Limits the full backups that broken chains cause: each one in a period doubles the wait. */
bool continuity_may_repair(const struct backup_store *s, uint64_t every_s, uint64_t now_s);

/* Uploads the anchor, and lists the deltas again. Returns an exit code. */
int continuity_anchor(struct backup_store *s, const struct backup_delta *anchor);

#endif

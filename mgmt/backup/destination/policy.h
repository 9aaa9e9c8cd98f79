/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What a schedule promises: when a full backup is due, how far the deltas reach, and which files
 * may be deleted. The destination is the only state, so any node can take over from any other. This
 * code does no I/O.
 */
#ifndef CAIRN_MGMT_BACKUP_DESTINATION_POLICY_H
#define CAIRN_MGMT_BACKUP_DESTINATION_POLICY_H

#include "mgmt/backup/destination/catalog.h"

struct backup_policy {
	uint64_t cluster, now_ms;
	uint64_t every_s, at_s, requested_s; /* as in mgmt/common/backup_schedule.h */
	uint64_t keep;			     /* full backups; 0 retains all */
	uint64_t period_s;		     /* for which the past must stay restorable */
	bool is_continuous;
};

/* Returns the cluster's last complete full backup that is not dated in the future, or NULL. */
const struct backup_file *backup_policy_newest(const struct backup_catalog *c,
					       const struct backup_policy *p);

bool backup_policy_is_due(const struct backup_catalog *c, const struct backup_policy *p);

/*
 * Limits the full backups that broken chains cause. Each one in a period doubles the wait, but
 * those of an earlier history than the recorders' count once.
 */
bool backup_policy_may_repair(const struct backup_catalog *c, const struct backup_policy *p,
			      uint64_t history);

/* Returns the cluster's last base, or NULL. */
const struct backup_file *backup_policy_base(const struct backup_catalog *c, uint64_t cluster);

/* Returns the last state that a base and its deltas reach. */
const struct backup_file *backup_policy_reach(const struct backup_catalog *c,
					      const struct backup_file *base);

/*
 * Sets is_obsolete in each file. Returns the oldest full backup that the promise needs if an
 * earlier one is obsolete, and otherwise NULL. Only files before that one are ever obsolete.
 */
const struct backup_file *backup_policy_mark_obsolete(struct backup_catalog *c,
						      const struct backup_policy *p);

#endif

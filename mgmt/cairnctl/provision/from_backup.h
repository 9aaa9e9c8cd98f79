/* SPDX-License-Identifier: Apache-2.0 */
/*
 * `cluster create --from-backup`: plans the cluster for a backup and restores it. Without that
 * option the functions do nothing. Those that return an exit code have printed its error.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_PROVISION_FROM_BACKUP_H
#define CAIRN_MGMT_CAIRNCTL_PROVISION_FROM_BACKUP_H

#include "mgmt/cairnctl/provision/fleet.h"
#include "mgmt/cli/backup_load.h"

struct from_backup {
	struct backup_load load; /* its source is NULL without the option */
	bool has_redis_users;
};

/* Fetches and verifies the backup. Takes a zeroed structure. */
int from_backup_open(const struct ctl_call *call, struct from_backup *b);

/* Adds the original cluster's settings, and sizes that hold the data, to those of the user. */
int from_backup_plan(const struct from_backup *b, json_t *settings, struct fleet_host *hosts,
		     size_t count);

/* Replaces *settings with a copy that has the original listeners and TLS files, for this host. */
int from_backup_adapt(const struct from_backup *b, const struct fleet_host *host,
		      json_t **settings);

/* Chooses whether the configured hosts write the backup directly to their logs. */
void from_backup_plan_load(const struct from_backup *b, struct fleet_host *hosts, size_t count);

/* Formats and starts the nodes whose plan is to write the backup to their logs. */
int from_backup_load(struct from_backup *b, struct fleet_host *hosts, size_t count,
		     const char *cluster);

/* Installs the TLS files on hosts that have staged the plan. */
int from_backup_put_files(const struct from_backup *b, struct fleet_host *hosts, size_t count,
			  const char *cluster);

/*
 * The lower half of the new cluster's ID identifies the backup, so that a second run cannot
 * continue with another one. from_backup_check fails unless the cluster was planned for this
 * backup, or for an earlier instant of it, which it then opens instead. The host knows that instant
 * from its purpose (step.h), which is NULL for a single file.
 */
uint64_t from_backup_cluster_id(const struct from_backup *b, uint64_t random);
const char *from_backup_purpose(const struct from_backup *b);
int from_backup_check(const struct ctl_call *call, struct from_backup *b,
		      const struct fleet_host *host);

/* Waits for the cluster to form, and restores what it lacks unless it is already open. */
int from_backup_restore(struct from_backup *b, const struct fleet_host *host, uint64_t wait_ms);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What the files of `cairnctl backups` share. A schedule is the object that
 * mgmt/common/backup_schedule.h describes. Functions return an exit code, and have printed its
 * error.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_BACKUPS_BACKUPS_PRIV_H
#define CAIRN_MGMT_CAIRNCTL_BACKUPS_BACKUPS_PRIV_H

#include "mgmt/cairnctl/backups/backups.h"
#include "mgmt/cairnctl/provision/fleet.h"
#include "mgmt/cli/backup_store.h"

/*
 * Takes a full backup on the host (NULL: here), adds the description of the cluster and encrypts
 * the result into a temporary file. `copy` has its time and cluster set, and receives its totals.
 */
int backups_seal(const char *host, const json_t *schedule, const json_t *description,
		 struct backup_copy *copy, int *ret_fd);

/*
 * Takes one backup from this machine, prints its path and applies "keep". It reads the node that
 * has the configuration file `config` or, if that is NULL, the host.
 */
int backups_run_once(const json_t *schedule, const char *config, struct fleet_host *host);

/* Waits until one of the daemons reports a backup that started at requested_s or later. */
int backups_await(const json_t *sockets, uint64_t requested_s, uint64_t wait_ms);

#endif

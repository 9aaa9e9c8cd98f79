/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What the files of `cairnctl backups` share. A schedule is the object that
 * mgmt/common/backup_schedule.h describes. Functions return an exit code, and have printed its
 * error.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_BACKUPS_BACKUPS_PRIV_H
#define CAIRN_MGMT_CAIRNCTL_BACKUPS_BACKUPS_PRIV_H

#include "mgmt/backup/file/merge.h"
#include "mgmt/cairnctl/backups/backups.h"
#include "mgmt/cairnctl/provision/fleet.h"
#include "mgmt/cli/backup_store.h"
#include "mgmt/common/backup_schedule.h"
#include "mgmt/common/config.h"

void backups_set_number(json_t *schedule, const char *name, uint64_t value);
const char *backups_interval_text(uint64_t seconds);
int backups_fail_unscheduled(void);

/* Fills `schedule` from `previous`, which may be NULL, and the options other than recipients. */
int backups_read_options(const struct ctl_call *call, const json_t *previous, json_t *schedule);

/* Sets "rclone" to this machine's definition of the destination. */
int backups_read_rclone(json_t *schedule);

/* Warns and returns true if backups will be deleted at a lower age than before. */
bool backups_warn_of_retention(const json_t *previous, const json_t *schedule);

/*
 * Prints the new schedule and what it deletes, which a user at a terminal must confirm. `existing`
 * is the number of the cluster's backups at the destination.
 */
int backups_review(const struct ctl_call *call, const json_t *sockets, const json_t *previous,
		   const json_t *schedule, uint64_t existing);

/* Applies --recipient and --remove-recipient to the stored list or, with `replaces`, to none. */
int backups_edit_recipients(const struct ctl_call *call, bool replaces, json_t *schedule);

/*
 * Makes this machine's backup key the recipient. If the destination has `existing` backups of the
 * cluster, the key must decrypt the newest. Otherwise a missing key is created.
 */
int backups_use_own_key(json_t *schedule, uint64_t cluster, uint64_t existing);

/* Warns unless this machine's backup key is among the recipients. */
void backups_warn_of_key(const json_t *recipients);

/*
 * Takes a full backup on the host (NULL: here), adds the description of the cluster and encrypts
 * the result into a temporary file. `copy` has its time and cluster set, and receives its totals.
 * If `anchor` has a history, it receives the instant and, if possible, the number of the cut.
 */
int backups_seal(const char *host, const json_t *schedule, const json_t *description,
		 struct backup_copy *copy, struct backup_delta *anchor, int *ret_fd);

/* Likewise encrypts finished changes as a delta. `description` may be NULL. */
int backups_seal_delta(const json_t *schedule, const json_t *description,
		       const struct backup_head *head, struct backup_merge *changes, int *ret_fd);

/* Describes the node with this configuration file, and directs later commands to it. */
int backups_describe_node(const char *config, const json_t **ret_description,
			  const struct config **ret_node);

/* Runs the node's recorder until it fails or is killed. */
int backups_record(const struct ctl_call *call, const char *config);

/*
 * Takes one backup from this machine, prints its path and applies "keep". It reads the node that
 * has the configuration file `config` or, if that is NULL, the host. Without "recipients", it uses
 * this machine's backup key. With "has_deltas", it keeps the base of a continuous backup.
 */
int backups_run_once(const struct ctl_call *call, json_t *schedule, const char *config,
		     struct fleet_host *host);

/*
 * Checks that the node with this configuration file has this schedule and has missed no change.
 * Returns CTL_EXIT_CONFLICT if the schedule is outdated, or CTL_EXIT_FAILED if that is unknown.
 */
int backups_confirm_schedule(const char *config, const json_t *schedule);

/* Waits until one of the daemons reports a backup that started at requested_s or later. */
int backups_await(const json_t *sockets, uint64_t requested_s, uint64_t wait_ms);

/* Returns true if this machine can try to list a destination that a node has reported. */
bool backups_is_readable_here(const char *destination);

/* Counts the cluster's backups at the destination. If it cannot, it warns and returns 0. */
uint64_t backups_count_from_here(const json_t *schedule, uint64_t cluster);

#endif

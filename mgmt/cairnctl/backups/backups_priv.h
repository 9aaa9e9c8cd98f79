/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What the files of `cairnctl backups` share. A schedule is the object that
 * mgmt/common/backup_schedule.h describes. Functions return an exit code, and have printed its
 * error.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_BACKUPS_BACKUPS_PRIV_H
#define CAIRN_MGMT_CAIRNCTL_BACKUPS_BACKUPS_PRIV_H

#include "mgmt/backup/schedule/run.h"
#include "mgmt/cairnctl/backups/backups.h"
#include "mgmt/cairnctl/provision/fleet.h"
#include "mgmt/cli/backup_promise.h"
#include "mgmt/cli/pool.h"
#include "mgmt/common/backup_schedule.h"
#include "mgmt/common/config.h"

void backups_set_number(json_t *schedule, const char *name, uint64_t value);
int backups_fail_unscheduled(void);

/* Fills `schedule` from `previous`, which may be NULL, and the options other than recipients. */
int backups_read_options(const struct ctl_call *call, const json_t *previous, json_t *schedule);

/* Sets "rclone" to this machine's definition of the destination. */
int backups_read_rclone(json_t *schedule);

/* Warns and returns true if backups will be deleted at a lower age than before. */
bool backups_warn_of_retention(const json_t *previous, const json_t *schedule);

/*
 * Prints the new schedule and what it deletes, which a user at a terminal must confirm. The cluster
 * has `existing` backups at the destination, of which the schedule makes some `obsolete`.
 */
int backups_review(const struct ctl_call *call, const json_t *sockets, const json_t *previous,
		   const json_t *schedule, uint64_t existing, uint64_t obsolete);

/* Applies --recipient and --remove-recipient to the stored list or, with `replaces`, to none. */
int backups_edit_recipients(const struct ctl_call *call, bool replaces, json_t *schedule);

/*
 * Makes this machine's backup key the recipient. If the destination has `existing` backups of the
 * cluster, the key must decrypt the newest. Otherwise a missing key is created.
 */
int backups_use_own_key(json_t *schedule, uint64_t cluster, uint64_t existing);

/* Warns unless this machine's backup key is among the recipients. */
void backups_warn_of_key(const json_t *recipients);

/* Both set up an origin: the node with this configuration file, or run->origin for a host. */
int backups_open_node(const char *config, struct backup_origin *ret);
int backups_open_host(struct fleet_host *host, const struct backup_run_options *run);

/* See backup_origin.confirm. */
int backups_confirm_schedule(const char *config, const json_t *schedule, struct feedback *o);

/*
 * A terminal gets one line that is updated in place. Otherwise, a line follows after 5 seconds and
 * then at growing intervals of up to a minute.
 */
void backups_show_progress(const struct backup_progress *p, bool has_ended);

/* Returns whether two schedules, which may be NULL, name the same place. */
bool backups_share_destination(const json_t *a, const json_t *b);

/* Waits until one of the daemons reports a backup that started at requested_s or later. */
int backups_await(const json_t *sockets, uint64_t requested_s, uint64_t wait_ms);

/* Prints that a stored backup is not a snapshot, and returns the exit code. */
int backups_fail_no_snapshot(const char *name);

#endif

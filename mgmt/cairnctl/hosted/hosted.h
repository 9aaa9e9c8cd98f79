/* SPDX-License-Identifier: Apache-2.0 */
/* `cairnctl hosted`: the commands that manage hosted databases. Each returns an exit code. */
#ifndef CAIRN_MGMT_CAIRNCTL_HOSTED_HOSTED_H
#define CAIRN_MGMT_CAIRNCTL_HOSTED_HOSTED_H

#include <jansson.h>

#include "mgmt/cli/args.h"
#include "mgmt/status/status_set.h"

int hosted_command_create(const struct ctl_call *call);
int hosted_command_list(const struct ctl_call *call);
int hosted_command_status(const struct ctl_call *call);
int hosted_command_set(const struct ctl_call *call);
int hosted_command_handover(const struct ctl_call *call);
int hosted_command_snapshot(const struct ctl_call *call);
int hosted_command_export(const struct ctl_call *call);
int hosted_command_delete(const struct ctl_call *call);

/* Returns whether a call of `hosted export` reads a backup instead of the cluster. */
bool hosted_export_is_offline(const struct ctl_call *call);

/* Prints the table of `cairnctl status` from the daemons' statuses, if there is a database. */
void hosted_print_summary(const struct ctl_call *call, const struct status_set *answers);

/*
 * Has each database compare its standbys with its owner, until clock_now_ms() reaches end_ms at the
 * latest. Returns a new array with the databases that have more than one data node.
 */
json_t *hosted_verify(const struct ctl_call *call, uint64_t end_ms);

#endif

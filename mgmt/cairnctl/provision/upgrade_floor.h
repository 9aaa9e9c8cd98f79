/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Refuses an upgrade that involves a release below the floor (mgmt/common/floor.h). Each function
 * returns an exit code, and has printed its error.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_PROVISION_UPGRADE_FLOOR_H
#define CAIRN_MGMT_CAIRNCTL_PROVISION_UPGRADE_FLOOR_H

#include "mgmt/cairnctl/provision/installer.h"
#include "mgmt/status/node_status.h"

/* `status` is the host's element in the result of ask_statuses. */
int upgrade_floor_check_host(const char *host, const struct node_status *status);

/* Call after installer_inspect. `best` is the best-informed node's status, or NULL. */
int upgrade_floor_check_plan(const struct installer *i, const struct node_status *best);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Refuses an upgrade that involves a release below the floor (mgmt/common/floor.h). Each function
 * returns an exit code, and has printed its error.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_PROVISION_UPGRADE_FLOOR_H
#define CAIRN_MGMT_CAIRNCTL_PROVISION_UPGRADE_FLOOR_H

#include "mgmt/cairnctl/provision/installer.h"

/* `status` is the host's element in the result of ask_all. */
int upgrade_floor_check_host(const char *host, const json_t *status);

/* Call after installer_inspect. `best` is the result of ask_best, and may be NULL. */
int upgrade_floor_check_plan(const struct installer *i, const json_t *best);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* Stops nodes, and deletes their data, secrets and configuration. */
#ifndef CAIRN_MGMT_CAIRNCTL_PROVISION_WIPE_H
#define CAIRN_MGMT_CAIRNCTL_PROVISION_WIPE_H

#include "mgmt/cairnctl/provision/fleet.h"

/* Wipes the hosts if they belong to the cluster. Prints any error and returns an exit code. */
int wipe_hosts(struct fleet_host *hosts, size_t count, const char *cluster);

/*
 * Offers to wipe the host of a node that was just removed: as a question on a terminal, and
 * otherwise as a command. `member` is the host of a remaining node.
 */
void wipe_offer(const struct ctl_call *call, const char *host, const char *member);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The checks that every command passes before it gives a node a device or an address. They return
 * an exit code, and have printed its error. Whether a node is large enough to become a member is
 * decided by the cluster (mgmt/cli/fit.h).
 */
#ifndef CAIRN_MGMT_CAIRNCTL_PROVISION_ADMIT_H
#define CAIRN_MGMT_CAIRNCTL_PROVISION_ADMIT_H

#include "mgmt/cairnctl/provision/fleet.h"
#include "mgmt/status/node_status.h"

/* Refuses a device that would cut the host off from its network. `device` may be NULL. */
int admit_device(const struct fleet_host *host, const char *device);

/* Refuses an address of a member in `status`, except of those in the bitmap `exempt`. */
int admit_address(const struct node_status *status, uint32_t exempt, const char *ip,
		  const char *fix);

#endif

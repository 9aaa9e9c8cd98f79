/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses cores beside the NIC for the workers of a node that bypasses the kernel. */
#ifndef CAIRN_MGMT_CAIRNCTL_PROVISION_PINNING_H
#define CAIRN_MGMT_CAIRNCTL_PROVISION_PINNING_H

#include "mgmt/cairnctl/provision/fleet.h"

/* Returns the number of workers that suits the host and its device, which is a power of two. */
uint32_t pinning_workers(const struct fleet_host *host);

/* Returns the value for cpu.cores, or NULL if the workers are to stay unpinned. */
const char *pinning_cores(const struct fleet_host *host, uint64_t workers);

/* Returns the value for cpu.io_core that goes with pinning_cores, or NULL if no core is spare. */
const char *pinning_io_core(const struct fleet_host *host, uint64_t workers);

#endif

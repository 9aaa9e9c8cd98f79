/* SPDX-License-Identifier: Apache-2.0 */
/* The pools of frame buffers. Internal to the netdev sources. */
#ifndef CAIRN_DATAPLANE_PORT_NETDEV_POOL_H
#define CAIRN_DATAPLANE_PORT_NETDEV_POOL_H

#include "dataplane/port/netdev_device.h"

/*
 * Fills netdev_process.pool with one pool of `buffers` for each NUMA node that has a worker and
 * enough memory. `node` is indexed by worker, or NULL for any node. Returns false if not even one
 * pool fits.
 */
bool netdev_pool_create(uint32_t buffers, const int *node, uint16_t workers);

/*
 * Checks that vfio-pci can map `pages` normal pages for a NIC. Returns 0, or -ENOTSUP with *error
 * set.
 */
int netdev_pool_check_mappings(uint64_t pages, struct netdev_error *error);

#endif

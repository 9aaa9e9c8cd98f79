/* SPDX-License-Identifier: Apache-2.0 */
/* What the kernel's driver of an interface reports about itself and its receive queues. */
#ifndef CAIRN_DATAPLANE_PORT_NETDEV_ETHTOOL_H
#define CAIRN_DATAPLANE_PORT_NETDEV_ETHTOOL_H

#include "dataplane/port/netdev_device.h"

/*
 * Returns the number of receive queues that an af_xdp: port must poll, at least 1. If there are
 * more than QUEUE_PAIRS_MAX, those after the last one in the RSS table do not count.
 */
uint16_t netdev_ethtool_queues(const char *name);

/*
 * Makes only the first `count` queues receive, until the next boot. It changes the RSS table if it
 * can, and otherwise the number of queues. Returns 0, or -ENOTSUP with the kernel's reasons.
 */
int netdev_ethtool_confine(const char *name, uint16_t count, struct netdev_error *error);

/* Returns the number of descriptors in each receive ring, or UINT32_MAX if it is unknown. */
uint32_t netdev_ethtool_ring_size(const char *name);

/* Returns whether the NIC removes VLAN tags before XDP runs. */
bool netdev_ethtool_strips_tags(const char *name);

/* Returns -ENOTSUP with *error set if AF_XDP sockets on this interface would receive nothing. */
int netdev_ethtool_check_xdp(const char *name, struct netdev_error *error);

/* Returns the number of queues through which a socket can send, or UINT16_MAX if it is unknown. */
uint16_t netdev_ethtool_transmit_queues(const char *name);

#endif

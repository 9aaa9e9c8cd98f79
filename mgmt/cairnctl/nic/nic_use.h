/* SPDX-License-Identifier: Apache-2.0 */
/* Finds uses of a network interface that neither sysfs nor /proc/net shows. */
#ifndef CAIRN_MGMT_CAIRNCTL_NIC_NIC_USE_H
#define CAIRN_MGMT_CAIRNCTL_NIC_NIC_USE_H

/*
 * Returns a static description of one use, or NULL: an IPv4 address or route in any routing table,
 * or an interface on top of this one in another network namespace. Only root can see the latter.
 */
const char *nic_use_find(const char *interface);

#endif

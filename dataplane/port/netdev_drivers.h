/* SPDX-License-Identifier: Apache-2.0 */
/*
 * netdev_drivers.h: what the linked DPDK drivers want before DPDK starts. Internal to
 * netdev_dpdk.c.
 */
#ifndef CAIRN_DATAPLANE_PORT_NETDEV_DRIVERS_H
#define CAIRN_DATAPLANE_PORT_NETDEV_DRIVERS_H

/*
 * netdev_drivers_prepare: once, before DPDK looks at any device. NULL in a program that is linked
 * without the drivers of NICs.
 */
void netdev_drivers_prepare(void) __attribute__((weak));

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * netdev_device.h: device strings (netdev_dpdk.h lists them) and what can be found out about a
 * device before DPDK is asked, by programs without DPDK, too.
 */
#ifndef CAIRN_DATAPLANE_PORT_NETDEV_DEVICE_H
#define CAIRN_DATAPLANE_PORT_NETDEV_DEVICE_H

#include "dataplane/port/netdev_dpdk.h"

#define QUEUE_PAIRS_MAX 16u /* device queues of one port */

enum netdev_kind {
	NETDEV_MEMIF,
	NETDEV_MEMIF_SERVER,
	NETDEV_AF_PACKET_IF,
	NETDEV_AF_XDP_IF,
	NETDEV_PCI_NIC,
	NETDEV_VMBUS_NIC, /* of Hyper-V */
	NETDEV_UDP,
};

struct netdev_device {
	enum netdev_kind kind;
	char name[NETDEV_DEVICE_BYTES]; /* socket, interface, PCI address or UUID */
	uint32_t id;			/* of a memif link, or the port of a PCI function, from 1 */
};

/* netdev_fail: fills *error with code and the text of the format; returns code. */
int netdev_fail(struct netdev_error *error, int code, const char *format, ...)
	__attribute__((format(printf, 3, 4)));

/* netdev_device_parse: 0, or -EINVAL with *error filled. */
int netdev_device_parse(const char *text, struct netdev_device *ret_device,
			struct netdev_error *error);

/*
 * netdev_device_find: 0; -ENODEV: there is no such interface or NIC now, or a NIC has no driver for
 * us; -EINVAL as above. Cheap enough to be asked all the time.
 */
int netdev_device_find(const char *text, struct netdev_error *ret_error);

/*
 * Looks for an IPv4 address among the host's own. Returns 0 and sets the MTU and state of its
 * interface in *ret_link (unless NULL), or returns -ENODEV with *error set.
 */
int netdev_address_find(uint32_t ip, struct netdev_link *ret_link, struct netdev_error *error);

/* Like netdev_device_find for a node's main port. A udp: device also needs the address `ip`. */
int netdev_main_find(const char *text, uint32_t ip, struct netdev_error *ret_error);

/* Names the way that a device's packets take, such as "bypass" or "kernel". */
const char *netdev_device_path(const char *text, enum port_xdp xdp);

/* netdev_nic_check: -ENODEV with *error filled: no such NIC, or not bound to a driver for us. */
int netdev_nic_check(const struct netdev_device *nic, struct netdev_error *error);

/* netdev_interface_check: -ENODEV, -ENOTSUP or -EPERM with *error filled. */
int netdev_interface_check(const struct netdev_device *device, struct netdev_error *error);

/* Returns -ELOOP with *error set if the host would forward what an af_packet: node receives. */
int netdev_forwarding_check(const char *text, uint32_t ip, struct netdev_error *error);

/*
 * netdev_interface_read: what the kernel says of an interface now; `at` as for ioctl(2): any
 * socket. The MTU may be a jumbo size. The kernel's index of it, above 0, or -ENODEV: there is none
 * of that name.
 */
int netdev_interface_read(int at, const char *name, struct netdev_link *ret_link);

/*
 * Sets the interface administratively up. `at` is any socket. Without CAP_NET_ADMIN the interface
 * stays down, which the port's status then shows.
 */
void netdev_interface_raise(int at, const char *name);

/*
 * netdev_socket_after: the next descriptor of this process above fd that is a socket of that family
 * and, if interface is not 0, bound to it; -1: there is none. fd -1: the first one.
 */
int netdev_socket_after(int fd, int family, unsigned interface);

/* netdev_nic_interrupts: it is bound to the one driver that gives each queue an interrupt. */
bool netdev_nic_interrupts(const struct netdev_device *nic);

/* Returns whether DPDK reaches this PCI NIC through libibverbs and the kernel's driver. */
bool netdev_nic_uses_verbs(const struct netdev_device *nic);

/*
 * netdev_nic_needs_huge: no IOMMU translates for this NIC: it is told physical addresses, which
 * only huge pages keep.
 */
bool netdev_nic_needs_huge(const struct netdev_device *nic);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * netdev_eal.h: the command line that DPDK is started with: which NICs, which memory, which CPUs.
 * Internal to netdev_dpdk.c.
 */
#ifndef CAIRN_DATAPLANE_PORT_NETDEV_EAL_H
#define CAIRN_DATAPLANE_PORT_NETDEV_EAL_H

#include "dataplane/port/netdev_plan.h"

#define NETDEV_EAL_ARGS (20u + 2u * NETDEV_PORTS_MAX)

struct netdev_eal {
	char *argv[NETDEV_EAL_ARGS]; /* ends with a NULL */
	int argc;
	uint32_t buffers; /* frame buffers to make */
	uint16_t workers;
	bool huge;	     /* they lie on huge pages */
	bool hyperv, vfio;   /* a NIC is on Hyper-V's bus, or bound to vfio-pci */
	bool xdp;	     /* a port is af_xdp: */
	uint64_t vfio_pages; /* normal pages that vfio-pci must map */
	char text[NETDEV_PORTS_MAX][NETDEV_ARGS_BYTES];
	const char *driver_args;
	char cores[NETDEV_CORES_BYTES];
	char megabytes[16];
	uint32_t text_count;
	uint32_t nic_count;	   /* PCI NICs that DPDK may open */
	uint32_t driver_megabytes; /* that their drivers take for themselves */
};

/*
 * netdev_eal_fill: 0, or with *error filled: -EINVAL, -ENODEV a device that is not there or has no
 * driver for us, -ENOMEM too few huge pages, -ENOTSUP a NIC that needs them cannot have them.
 */
int netdev_eal_fill(struct netdev_eal *eal, const struct netdev_dpdk_options *options,
		    struct netdev_error *error);

/* Returns the name of the device's DPDK driver, as `cairnctl nic list` shows it, or NULL. */
const char *netdev_eal_driver(const struct netdev_device *device);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * nic_ids.h: which NICs the linked DPDK drivers know, for programs without DPDK. The table is made
 * from the drivers themselves when Cairn is built (nic_ids.py).
 */
#ifndef CAIRN_DATAPLANE_PORT_NIC_IDS_H
#define CAIRN_DATAPLANE_PORT_NIC_IDS_H

#include <stdbool.h>
#include <stdint.h>

struct nic_id {
	uint16_t vendor, device; /* of PCI */
	const char *driver;	 /* DPDK's, without its "net_" */
	const char *kernel;	 /* the kernel driver it works beside, e.g. mlx5_core; NULL: none */
	bool uio;		 /* it can do without an IOMMU, on uio_pci_generic */
};

extern const struct nic_id nic_ids[]; /* ends with driver NULL */

/* nic_ids_find: the entry of a NIC, or the last one. */
const struct nic_id *nic_ids_find(uint16_t vendor, uint16_t device);

#endif

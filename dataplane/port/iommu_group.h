/* SPDX-License-Identifier: Apache-2.0 */
/* vfio-pci opens a NIC only if no kernel driver has another device of its IOMMU group. */
#ifndef CAIRN_DATAPLANE_PORT_IOMMU_GROUP_H
#define CAIRN_DATAPLANE_PORT_IOMMU_GROUP_H

#include <stdbool.h>

#define IOMMU_GROUP_TEXT_BYTES 64u

/*
 * Returns true if there is such a device, and describes it as "ADDRESS (DRIVER)". `root` is the
 * directory that contains sys/, normally "".
 */
bool iommu_group_is_shared(const char *root, const char *address,
			   char ret_other[IOMMU_GROUP_TEXT_BYTES]);

#endif

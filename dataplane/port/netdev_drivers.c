/* SPDX-License-Identifier: Apache-2.0 */
#define RDMA_STATIC_PROVIDERS mana, mlx4, mlx5 /* makes verbs.h declare them */
#include "dataplane/port/netdev_drivers.h"

#include <stddef.h>

#include <infiniband/verbs.h>

/*
 * The drivers of NVIDIA's NICs and of MANA reach the hardware through libibverbs, which is linked
 * static, too, and so loads no provider by itself.
 */
void netdev_drivers_prepare(void)
{
#ifndef CAIRN_SHARED_VERBS
	ibv_static_providers(NULL, &verbs_provider_mana, &verbs_provider_mlx4, &verbs_provider_mlx5,
			     NULL);
#endif
}

/*
 * DPDK takes every NIC of Hyper-V's bus that has a user-space driver, named to it or not, also one
 * that another node of this machine polls. The linker gives us the call that takes it (--wrap, see
 * meson.build): a positive result leaves the NIC alone.
 */
struct rte_vmbus_device;
struct rte_devargs *vmbus_devargs_lookup(struct rte_vmbus_device *nic);
int __real_rte_vmbus_map_device(struct rte_vmbus_device *nic);
int __wrap_rte_vmbus_map_device(struct rte_vmbus_device *nic);

int __wrap_rte_vmbus_map_device(struct rte_vmbus_device *nic)
{
	return vmbus_devargs_lookup(nic) ? __real_rte_vmbus_map_device(nic) : 1;
}

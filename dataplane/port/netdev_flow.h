/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rte_flow rules that deliver each shard's UDP port to the queue of the shard's worker. The rules
 * are only an optimisation. Workers still hand off any frame that arrives on another queue.
 */
#ifndef CAIRN_DATAPLANE_PORT_NETDEV_FLOW_H
#define CAIRN_DATAPLANE_PORT_NETDEV_FLOW_H

#include "dataplane/port/netdev_dpdk.h"

struct netdev_flow {
	const char *driver; /* DPDK's name, such as "net_ice" */
	uint8_t mac[6];
	uint16_t port_base, shards, workers, queues;
};

/*
 * Installs one rule per shard on a started device. Returns 0, or -ENOTSUP with the reason in
 * *error, in which case the device has no rules.
 */
int netdev_flow_install(uint16_t device, const struct netdev_flow *flow,
			struct netdev_error *error);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Places memory on the NUMA node of the CPU that uses it. These functions do nothing on a machine
 * with one NUMA node or a kernel without NUMA support.
 */
#ifndef CAIRN_DATAPLANE_NUMA_PLACEMENT_H
#define CAIRN_DATAPLANE_NUMA_PLACEMENT_H

#include "replication/core/base.h"

/* Returns the core's NUMA node, or -1 if there is only one node or `core` is negative. */
int numa_node_of_core(int core);

/*
 * Makes `node` the preferred node for pages, including huge pages, that the calling thread touches
 * first. Other nodes are used when it is full. Does nothing for -1.
 */
void numa_prefer_node(int node);

/* Estimates the percentage of the memory on other nodes, rounded up. Returns 0 for node -1. */
uint32_t numa_remote_percent(const void *mem, uint64_t bytes, int node);

#endif

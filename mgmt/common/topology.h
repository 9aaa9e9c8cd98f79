/* SPDX-License-Identifier: Apache-2.0 */
/* Locates CPUs and network devices in the machine. `root` is as in machine.h. */
#ifndef CAIRN_MGMT_COMMON_TOPOLOGY_H
#define CAIRN_MGMT_COMMON_TOPOLOGY_H

#include <stdbool.h>
#include <stdint.h>

#define TOPOLOGY_NODES_MAX 64

/* Return the NUMA node of a CPU or of a [net] device, or -1 if it is unknown. */
int topology_node_of_cpu(const char *root, uint32_t cpu);
int topology_node_of_device(const char *root, const char *device);

/* Returns false for the second and further hardware threads of a physical core. */
bool topology_is_first_thread(const char *root, uint32_t cpu);

/* Returns false for the slower cores of a CPU that has two kinds. */
bool topology_is_fast(const char *root, uint32_t cpu);

#endif

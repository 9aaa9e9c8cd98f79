/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/common/topology.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "mgmt/os/file.h"

#define CPU_PATH      "%s/sys/devices/system/cpu/cpu%u/"
#define FAST_CAPACITY 800 /* the fastest core has 1024 */

static long first_number(const char *path, long other)
{
	char line[32];

	return file_read_line(path, line, sizeof(line)) && line[0] ? strtol(line, NULL, 10) : other;
}

int topology_node_of_cpu(const char *root, uint32_t cpu)
{
	char path[PATH_MAX];

	for (int node = 0; node < TOPOLOGY_NODES_MAX; node++) {
		snprintf(path, sizeof(path), CPU_PATH "node%d", root, cpu, node);
		if (access(path, F_OK) == 0)
			return node;
	}
	return -1;
}

int topology_node_of_device(const char *root, const char *device)
{
	char path[PATH_MAX], kind[16], name[64];

	if (sscanf(device, "%15[^:]:%63[^@]", kind, name) != 2)
		return -1;
	if (strncmp(kind, "af_", 3) == 0)
		snprintf(path, sizeof(path), "%s/sys/class/net/%s/device/numa_node", root, name);
	else
		snprintf(path, sizeof(path), "%s/sys/bus/%s/devices/%s/numa_node", root, kind,
			 name);
	long node = first_number(path, -1);

	return node >= 0 && node < TOPOLOGY_NODES_MAX ? (int)node : -1;
}

bool topology_is_first_thread(const char *root, uint32_t cpu)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), CPU_PATH "topology/thread_siblings_list", root, cpu);
	return first_number(path, cpu) == cpu;
}

/* Intel numbers its efficiency cores last, and Arm reports a capacity. */
bool topology_is_fast(const char *root, uint32_t cpu)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/sys/devices/cpu_atom/cpus", root);
	if (first_number(path, LONG_MAX) <= cpu)
		return false;
	snprintf(path, sizeof(path), CPU_PATH "cpu_capacity", root, cpu);
	return first_number(path, FAST_CAPACITY) >= FAST_CAPACITY;
}

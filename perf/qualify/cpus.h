/* SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_PERF_QUALIFY_CPUS_H
#define CAIRN_PERF_QUALIFY_CPUS_H

#include "perf/qualify/qualify.h"

/* Check that the workers run on a device's NUMA node, which is -1 if unknown. */
void cpus_check_numa(struct qualify *q, const char *device, int node);

#endif

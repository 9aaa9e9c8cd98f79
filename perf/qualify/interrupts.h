/* SPDX-License-Identifier: Apache-2.0 */
/* Whether a disk's interrupts reach the cores of pinned workers. */
#ifndef CAIRN_PERF_QUALIFY_INTERRUPTS_H
#define CAIRN_PERF_QUALIFY_INTERRUPTS_H

#include "perf/qualify/cpus.h"

/* `controller` is the sysfs directory of the disk's PCI function, or "" if it has none. */
void interrupts_check(struct qualify *q, const char *disk, const char *controller);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * core_wait.h: how long the polling threads of a dataplane have waited for a processor, ready to
 * go on, as the kernel counts it.
 */
#ifndef CAIRN_MGMT_CAIRND_CORE_WAIT_H
#define CAIRN_MGMT_CAIRND_CORE_WAIT_H

#include <stdbool.h>
#include <stdint.h>

/* Sums over all polling threads, since they began. */
struct core_wait {
	uint64_t waited_us;
	uint64_t times; /* that they got a processor */
};

/* core_wait_read: false: there is no such process, or this kernel does not count. */
bool core_wait_read(int pid, struct core_wait *ret_wait);

#endif

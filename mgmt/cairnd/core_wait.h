/* SPDX-License-Identifier: Apache-2.0 */
/*
 * core_wait.h: how long the polling threads of a dataplane have waited for a processor, ready to
 * go on, as the kernel counts it.
 */
#ifndef CAIRN_MGMT_CAIRND_CORE_WAIT_H
#define CAIRN_MGMT_CAIRND_CORE_WAIT_H

#include "replication/core/types.h"

/* Sums over all polling threads, since they began. */
struct core_wait {
	uint64_t waited_us;
	uint64_t times; /* that they got a processor */
};

/* core_wait_read: false: there is no such process, or this kernel does not count. */
bool core_wait_read(int pid, struct core_wait *ret_wait);

/*
 * For many looks. core_wait_open: a file for each worker, the caller's to close; -1: there is none.
 * core_wait_add: adds what one says now; false: nothing.
 */
void core_wait_open(int pid, int ret_fd[WORKERS_MAX]);
bool core_wait_add(int fd, struct core_wait *sum);

#endif

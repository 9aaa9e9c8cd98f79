/* SPDX-License-Identifier: Apache-2.0 */
/* Reads from schedstat how long a dataplane's polling threads have waited for a CPU. */
#ifndef CAIRN_MGMT_CAIRND_MONITORING_CORE_WAIT_H
#define CAIRN_MGMT_CAIRND_MONITORING_CORE_WAIT_H

#include "replication/core/types.h"

/* Totals for all polling threads since they started. */
struct core_wait {
	uint64_t waited_us;
	uint64_t times; /* number of times a thread was scheduled */
};

/* Returns false if the process does not exist or the kernel provides no schedstat. */
bool core_wait_read(int pid, struct core_wait *ret_wait);

/*
 * For repeated sampling. core_wait_open returns one descriptor per worker, or -1; the caller closes
 * them. core_wait_add adds one worker's current totals to *sum, and returns false on failure.
 */
void core_wait_open(int pid, int ret_fd[WORKERS_MAX]);
bool core_wait_add(int fd, struct core_wait *sum);

#endif

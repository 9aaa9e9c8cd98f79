/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A library for LD_PRELOAD that makes an unmodified server poll instead of sleeping in epoll_wait.
 * The benchmarks use it to compare a polling node with a Redis that waits in the same way.
 */
#include <sys/epoll.h>

#include "mgmt/os/clock.h"
#include "replication/core/time_units.h"

__attribute__((visibility("default"))) int epoll_wait(int fd, struct epoll_event *events, int max,
						      int timeout_ms)
{
	int count = epoll_pwait(fd, events, max, 0, NULL);

	if (count != 0 || timeout_ms == 0)
		return count;
	/* The coarse clock adds almost nothing to a poll, and is exact enough for a timeout. */
	uint64_t end_ns = UINT64_MAX;

	if (timeout_ms > 0)
		end_ns = clock_read_ns(CLOCK_MONOTONIC_COARSE) +
			 (uint64_t)timeout_ms * NSEC_PER_MSEC;
	while (count == 0 && clock_read_ns(CLOCK_MONOTONIC_COARSE) < end_ns)
		count = epoll_pwait(fd, events, max, 0, NULL);
	return count;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* The system's clocks, for management code. Workers use idle_clock_ns instead. */
#ifndef CAIRN_MGMT_OS_CLOCK_H
#define CAIRN_MGMT_OS_CLOCK_H

#include <stdint.h>
#include <sys/types.h>
#include <time.h>

#include "replication/core/time_units.h"

/* Returns 0 if the clock cannot be read, or shows a time before its epoch. */
static inline uint64_t clock_read_ns(clockid_t clock)
{
	struct timespec t;

	if (clock_gettime(clock, &t) < 0 || t.tv_sec < 0)
		return 0;
	return (uint64_t)t.tv_sec * NSEC_PER_SEC + (uint64_t)t.tv_nsec;
}

/* Monotonic time, which stops while the machine is suspended. */
static inline uint64_t clock_now_ns(void)
{
	return clock_read_ns(CLOCK_MONOTONIC);
}

static inline uint64_t clock_now_ms(void)
{
	return clock_now_ns() / NSEC_PER_MSEC;
}

/* Wall-clock time since 1970, which can jump in either direction. */
static inline uint64_t clock_unix_ns(void)
{
	return clock_read_ns(CLOCK_REALTIME);
}

static inline uint64_t clock_unix_ms(void)
{
	return clock_unix_ns() / NSEC_PER_MSEC;
}

/* Sleeps once, or until a signal is handled. A loop that polls uses waiter.h instead. */
static inline void clock_sleep_ms(uint64_t ms)
{
	struct timespec t = { .tv_sec = (time_t)(ms / MSEC_PER_SEC),
			      .tv_nsec = (long)(ms % MSEC_PER_SEC) * NSEC_PER_MSEC };

	nanosleep(&t, NULL);
}

/* The CPU time that a process has used, or 0 if there is no such process. */
static inline uint64_t clock_cpu_ns(pid_t pid)
{
	clockid_t clock;

	return clock_getcpuclockid(pid, &clock) == 0 ? clock_read_ns(clock) : 0;
}

#endif

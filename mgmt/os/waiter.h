/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Paces a loop that polls for a condition:
 *
 *	struct waiter waiter = waiter_start(timeout_ms, WAITER_BACKOFF);
 *
 *	while (!is_done())
 *		if (!waiter_pause(&waiter))
 *			return -ETIMEDOUT;
 */
#ifndef CAIRN_MGMT_OS_WAITER_H
#define CAIRN_MGMT_OS_WAITER_H

#include <stdbool.h>
#include <stdint.h>

#include "mgmt/os/clock.h"

#define WAITER_FOREVER UINT64_MAX /* as a timeout or deadline */

/* As an interval: 10 ms at first, then 1/32 of the time waited so far, up to 250 ms. */
#define WAITER_BACKOFF 0u

struct waiter {
	uint64_t started_ms, end_ms; /* by clock_now_ms; the caller may move the deadline */
	uint64_t interval_ms;
	bool interruptible; /* set this to end the wait once waiter_interrupt has been called */
};

struct waiter waiter_start(uint64_t timeout_ms, uint64_t interval_ms);
struct waiter waiter_until(uint64_t end_ms, uint64_t interval_ms);

/*
 * Sleeps for one interval, but not beyond the deadline, so that the caller checks its condition a
 * last time there. Returns false if the deadline had already passed or the wait is interrupted.
 */
bool waiter_pause(const struct waiter *w);

/* Ends this process's interruptible waits, now and later. A signal handler may call it. */
void waiter_interrupt(int signal);

/* Returns the signal that was passed to waiter_interrupt, or 0. */
int waiter_signal(void);

#endif

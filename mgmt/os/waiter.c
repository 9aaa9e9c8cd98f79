/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/os/waiter.h"

#include <stdatomic.h>

#include "replication/core/base.h"

#define PAUSE_MIN_MS 10u
#define PAUSE_MAX_MS 250u /* also limits the delay after a signal that does not end the sleep */
#define PAUSE_SHARE  32u

static atomic_int caught;

struct waiter waiter_until(uint64_t end_ms, uint64_t interval_ms)
{
	return (struct waiter) { .started_ms = clock_now_ms(),
				 .end_ms = end_ms,
				 .interval_ms = interval_ms };
}

struct waiter waiter_start(uint64_t timeout_ms, uint64_t interval_ms)
{
	struct waiter w = waiter_until(0, interval_ms);

	w.end_ms = w.started_ms + min_u64(timeout_ms, WAITER_FOREVER - w.started_ms);
	return w;
}

static bool is_interrupted(const struct waiter *w)
{
	return w->interruptible && caught != 0;
}

bool waiter_pause(const struct waiter *w)
{
	uint64_t now_ms = clock_now_ms(), pause_ms = w->interval_ms;

	if (now_ms >= w->end_ms)
		return false;
	if (pause_ms == WAITER_BACKOFF)
		pause_ms = min_u64(max_u64((now_ms - w->started_ms) / PAUSE_SHARE, PAUSE_MIN_MS),
				   PAUSE_MAX_MS);
	uint64_t wake_ms = now_ms + min_u64(pause_ms, w->end_ms - now_ms);

	for (; now_ms < wake_ms && !is_interrupted(w); now_ms = clock_now_ms())
		clock_sleep_ms(min_u64(wake_ms - now_ms, PAUSE_MAX_MS));
	return !is_interrupted(w);
}

void waiter_interrupt(int signal)
{
	caught = signal;
}

int waiter_signal(void)
{
	return caught;
}

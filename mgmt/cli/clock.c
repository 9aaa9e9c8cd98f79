/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cli/clock.h"

#include <time.h>

#include "replication/core/base.h"

#define PAUSE_MS     10u
#define PAUSE_MAX_MS 250u
#define PAUSE_SHARE  32u

void clock_sleep_ms(uint64_t ms)
{
	struct timespec t = { .tv_sec = (time_t)(ms / 1000),
			      .tv_nsec = (long)(ms % 1000) * 1000000 };

	nanosleep(&t, NULL);
}

void clock_pause(uint64_t since_ms)
{
	uint64_t ms = (clock_now_ms() - since_ms) / PAUSE_SHARE;

	clock_sleep_ms(min_u64(max_u64(ms, PAUSE_MS), PAUSE_MAX_MS));
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Times steps that do no work. Their maximum shows what the machine adds to any timed maximum. */
#include "mgmt/os/clock.h"
#include "perf/paced/drive.h"

void drive_control(const struct drive *d, struct schedule *s)
{
	bool counts_cpu_time = strcmp(d->address, "cpu") == 0;
	clockid_t clock = counts_cpu_time ? CLOCK_THREAD_CPUTIME_ID : CLOCK_MONOTONIC_RAW;
	struct schedule_request request;

	if (!counts_cpu_time && strcmp(d->address, "wall") != 0)
		outcome_fail("'%s' is not a clock; use cpu or wall", d->address);
	for (schedule_start(s); schedule_advance(s);) {
		if (!schedule_take(s, SCHEDULE_READ, &request))
			continue;
		uint64_t start_ns = clock_read_ns(clock);
		uint64_t step_ns = clock_read_ns(clock) - start_ns;

		schedule_finish(s, SCHEDULE_READ, request.arrival_ns, request.arrival_ns + step_ns);
	}
}

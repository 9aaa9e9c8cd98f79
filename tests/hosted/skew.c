/* SPDX-License-Identifier: Apache-2.0 */
/* skew.c: an LD_PRELOAD library that advances the wall clock of cairn-host by a minute. */
#include <errno.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *t)
{
	int rc = (int)syscall(SYS_clock_gettime, clock, t);

	if (rc == 0 && clock == CLOCK_REALTIME &&
	    strcmp(program_invocation_short_name, "cairn-host") == 0)
		t->tv_sec += 60;
	return rc;
}

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * stopped.c: an LD_PRELOAD library that hides pauses from cairn-host, as a hypervisor does. It sets
 * the clocks back by the nanoseconds in STOPPED_FILE, an int64_t.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define SECOND_NS 1000000000

static const volatile int64_t *stopped_ns;

static __attribute__((constructor)) void map_stopped(void)
{
	const char *path = getenv("STOPPED_FILE");

	if (!path || strcmp(program_invocation_short_name, "cairn-host") != 0)
		return;
	int fd = open(path, O_RDONLY | O_CLOEXEC);

	stopped_ns = mmap(NULL, sizeof(*stopped_ns), PROT_READ, MAP_SHARED, fd, 0);
	close(fd);
}

int clock_gettime(clockid_t clock, struct timespec *t)
{
	int rc = (int)syscall(SYS_clock_gettime, clock, t);
	int is_steady = clock == CLOCK_MONOTONIC || clock == CLOCK_MONOTONIC_COARSE ||
			clock == CLOCK_BOOTTIME;

	if (rc == 0 && is_steady && stopped_ns) {
		int64_t ns = (int64_t)t->tv_sec * SECOND_NS + t->tv_nsec - *stopped_ns;

		*t = (struct timespec) { ns / SECOND_NS, ns % SECOND_NS };
	}
	return rc;
}

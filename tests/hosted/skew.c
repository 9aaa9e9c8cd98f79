/* SPDX-License-Identifier: Apache-2.0 */
/*
 * skew.c: an LD_PRELOAD library that advances the wall clock of cairn-host by a minute. With
 * SKEW_FILE, it instead shifts that of every program by the seconds in that file, an int64_t.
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

static const volatile int64_t *skew_s;

static __attribute__((constructor)) void map_skew(void)
{
	const char *path = getenv("SKEW_FILE");
	int fd = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;

	if (fd < 0)
		return;
	skew_s = mmap(NULL, sizeof(*skew_s), PROT_READ, MAP_SHARED, fd, 0);
	close(fd);
}

int clock_gettime(clockid_t clock, struct timespec *t)
{
	int rc = (int)syscall(SYS_clock_gettime, clock, t);

	if (rc == 0 && clock == CLOCK_REALTIME && skew_s)
		t->tv_sec += *skew_s;
	else if (rc == 0 && clock == CLOCK_REALTIME &&
		 strcmp(program_invocation_short_name, "cairn-host") == 0)
		t->tv_sec += 60;
	return rc;
}

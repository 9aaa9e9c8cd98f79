/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A preloaded library that refuses io_uring, and holds every log write for as long as the directory
 * named by PAUSED_DISK exists. A held write leaves an entry there, named after its process.
 */
#include <dlfcn.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

struct io_uring;
struct io_uring_params;
int io_uring_queue_init_params(unsigned entries, struct io_uring *ring, struct io_uring_params *p);

int io_uring_queue_init_params(unsigned entries, struct io_uring *ring, struct io_uring_params *p)
{
	(void)entries;
	(void)ring;
	(void)p;
	return -EPERM;
}

static void hold(void)
{
	const char *directory = getenv("PAUSED_DISK");
	char path[4096];

	if (!directory)
		return;
	snprintf(path, sizeof(path), "%s/%d", directory, (int)getpid());
	while (mkdir(path, 0700) == 0 || errno == EEXIST)
		usleep(10000);
}

ssize_t pwritev64v2(int fd, const struct iovec *parts, int count, off64_t offset, int flags)
{
	__typeof__(pwritev64v2) *next;

	*(void **)&next = dlsym(RTLD_NEXT, "pwritev64v2");
	hold();
	return next(fd, parts, count, offset, flags);
}

ssize_t pwritev64(int fd, const struct iovec *parts, int count, off64_t offset)
{
	return pwritev64v2(fd, parts, count, offset, 0);
}

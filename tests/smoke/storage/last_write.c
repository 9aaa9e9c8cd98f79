/* SPDX-License-Identifier: Apache-2.0 */
/*
 * last_write.c: loaded before a program's libraries: after LAST_WRITE durable writes to files whose
 * name ends with .wal or .wal.next the program is killed; or, with DISK_FULL, all further ones find
 * no room. The program does without io_uring then.
 */
#include <dlfcn.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

struct io_uring;
struct io_uring_params;
int io_uring_queue_init_params(unsigned entries, struct io_uring *ring, struct io_uring_params *p);
ssize_t pwritev64v2(int fd, const struct iovec *part, int count, off64_t offset, int flags);

int io_uring_queue_init_params(unsigned entries, struct io_uring *ring, struct io_uring_params *p)
{
	(void)entries;
	(void)ring;
	(void)p;
	return -ENOSYS;
}

static int is_log(int fd)
{
	char link[32], path[4096];
	ssize_t bytes;

	snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
	bytes = readlink(link, path, sizeof(path));
	if (bytes > 5 && memcmp(path + bytes - 5, ".next", 5) == 0)
		bytes -= 5;
	return bytes > 4 && memcmp(path + bytes - 4, ".wal", 4) == 0;
}

ssize_t pwritev64v2(int fd, const struct iovec *part, int count, off64_t offset, int flags)
{
	static ssize_t (*next)(int, const struct iovec *, int, off64_t, int);
	static long writes;
	const char *text = getenv("LAST_WRITE");
	long last = text ? strtol(text, NULL, 10) : -1;
	ssize_t done;

	if (!next)
		*(void **)&next = dlsym(RTLD_NEXT, "pwritev64v2");
	if (last < 0 || !is_log(fd))
		return next(fd, part, count, offset, flags);
	if (writes == last && getenv("DISK_FULL")) {
		errno = ENOSPC;
		return -1;
	}
	done = next(fd, part, count, offset, flags);
	writes++;
	if (writes == last && !getenv("DISK_FULL"))
		(void)raise(SIGKILL);
	return done;
}

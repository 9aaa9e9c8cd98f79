/* SPDX-License-Identifier: Apache-2.0 */
/*
 * unreadable.c: loaded before a program's libraries: the disk cannot read one block. UNREADABLE is
 * its offset, in files whose name ends with .wal. The program does without io_uring then.
 */
#include <dlfcn.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define BLOCK 4096

struct io_uring;
struct io_uring_params;
int io_uring_queue_init_params(unsigned entries, struct io_uring *ring, struct io_uring_params *p);
ssize_t pread64(int fd, void *data, size_t bytes, off64_t offset);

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
	return bytes > 4 && memcmp(path + bytes - 4, ".wal", 4) == 0;
}

ssize_t pread64(int fd, void *data, size_t bytes, off64_t offset)
{
	static ssize_t (*next)(int fd, void *data, size_t bytes, off64_t offset);
	const char *text = getenv("UNREADABLE");
	off64_t bad = text ? strtoll(text, NULL, 10) : -BLOCK;

	if (!next)
		*(void **)&next = dlsym(RTLD_NEXT, "pread64");
	if (offset < bad + BLOCK && offset + (off64_t)bytes > bad && is_log(fd)) {
		errno = EIO;
		return -1;
	}
	return next(fd, data, bytes, offset);
}

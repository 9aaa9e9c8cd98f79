/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_blockdev_file.c: the real disk side, in a temporary folder: both backends, locks, refusals.
 */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

#include "storage/blockdev_file.h"

#define FILE_BYTES (64u * BLOCK_BYTES)

static char folder[200];
static char path[256];
static _Alignas(BLOCK_BYTES) uint8_t out[4 * BLOCK_BYTES], in[4 * BLOCK_BYTES];
static struct blockdev_file_options backend;

/* The disk as the I/O thread sees it. While `gated`, each write call waits for `resume`. */
static struct {
	atomic_bool gated;
	sem_t entered, resume;
	pthread_t owner;
	bool owner_wrote;
	int parts, error, policy;
	cpu_set_t cores;
} disk;

ssize_t pwritev2(int fd, const struct iovec *parts, int count, off_t offset, int flags)
{
	if (disk.gated && pthread_equal(pthread_self(), disk.owner)) {
		disk.owner_wrote = true;
	} else if (disk.gated) {
		disk.parts = count;
		disk.policy = sched_getscheduler(0);
		sched_getaffinity(0, sizeof(disk.cores), &disk.cores);
		sem_post(&disk.entered);
		sem_wait(&disk.resume);
		errno = disk.error;
		if (errno != 0)
			return -1;
	}
	ssize_t bytes = syscall(SYS_pwritev2, fd, parts, count, offset, 0, flags);

	if (bytes < 0 && errno == ENOSYS) /* in QEMU's user-mode emulation */
		bytes = syscall(SYS_pwritev, fd, parts, count, offset, 0);
	return bytes;
}

ssize_t pwritev(int fd, const struct iovec *parts, int count, off_t offset)
{
	return pwritev2(fd, parts, count, offset, 0);
}

static int set_up(void **state)
{
	/* Not /tmp, which may be in memory and then has no direct I/O. */
	const char *base = getenv("TMPDIR");

	(void)state;
	snprintf(folder, sizeof(folder), "%s/blockdev-test-XXXXXX", base ? base : "/var/tmp");
	if (mkdtemp(folder) == NULL)
		return -1;
	snprintf(path, sizeof(path), "%s/file", folder);
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	unlink(path);
	return rmdir(folder);
}

static int32_t finish(struct blockdev *dev, uint64_t token)
{
	struct blockdev_completion c;

	while (blockdev_poll(dev, &c, 1) == 0)
		blockdev_wait(dev);
	assert_int_equal(c.token, token);
	return c.result;
}

static void round_trip(struct blockdev *dev, uint8_t fill)
{
	struct blockdev_completion c;

	memset(out, fill, sizeof(out));
	memset(in, 0, sizeof(in));
	assert_int_equal(blockdev_poll(dev, &c, 1), 0);
	assert_int_equal(blockdev_write(dev, 7, out, sizeof(out), 8 * BLOCK_BYTES), 0);
	assert_int_equal(finish(dev, 7), sizeof(out));
	assert_int_equal(blockdev_read(dev, 8, in, sizeof(in), 8 * BLOCK_BYTES), 0);
	assert_int_equal(finish(dev, 8), sizeof(in));
	assert_memory_equal(in, out, sizeof(in));
	assert_int_equal(blockdev_poll(dev, &c, 1), 0);
}

static void create_refuses(void **state)
{
	struct stat st;

	(void)state;
	assert_int_equal(blockdev_file_create(path, 0), -EINVAL);
	assert_int_equal(blockdev_file_create(path, 5000), -EINVAL);
	assert_int_equal(blockdev_file_create("/nonexistent/folder/file", FILE_BYTES), -ENOENT);
	assert_true(blockdev_file_create(path, 1ull << 60) < 0); /* -ENOSPC or -EFBIG */
	assert_int_equal(stat(path, &st), -1);
	assert_int_equal(blockdev_file_create(path, FILE_BYTES), 0);
	assert_int_equal(stat(path, &st), 0);
	assert_int_equal(st.st_size, FILE_BYTES);
	assert_int_equal(blockdev_file_create(path, FILE_BYTES), -EEXIST);
}

static void filling_keeps_what_was_written(void **state)
{
	struct blockdev *dev;

	(void)state;
	unlink(path);
	assert_int_equal(blockdev_file_allocate(path, FILE_BYTES), 0);
	assert_int_equal(blockdev_file_open(path, &backend, &dev), 0);
	memset(in, 0x5a, BLOCK_BYTES);
	for (uint64_t block = 3; block > 1; block--) {
		assert_int_equal(blockdev_write(dev, block, in, BLOCK_BYTES, block * BLOCK_BYTES),
				 0);
		assert_int_equal(finish(dev, block), BLOCK_BYTES);
	}
	const uint64_t written_end = blockdev_file_written_end(dev);

	blockdev_file_close(dev);
	assert_int_equal(written_end, 4 * BLOCK_BYTES);
	assert_int_equal(blockdev_file_fill(path, written_end), 0);
	assert_int_equal(blockdev_file_open(path, &backend, &dev), 0);
	assert_int_equal(blockdev_bytes(dev), FILE_BYTES);
	for (uint64_t block = 3; block < 5; block++) {
		assert_int_equal(blockdev_read(dev, block, in, BLOCK_BYTES, block * BLOCK_BYTES),
				 0);
		assert_int_equal(finish(dev, block), BLOCK_BYTES);
		assert_int_equal(in[BLOCK_BYTES - 1], block == 3 ? 0x5a : 0);
	}
	blockdev_file_close(dev);
}

static void open_refuses(void **state)
{
	struct blockdev *dev = NULL, *second = NULL;

	(void)state;
	assert_int_equal(blockdev_file_open("/nonexistent/file", NULL, &dev), -ENOENT);
	assert_int_equal(blockdev_file_open("/dev/null", NULL, &dev), -ENOTBLK);
	assert_null(dev);
	assert_int_equal(blockdev_file_open(path, &backend, &dev), 0);
	assert_int_equal(blockdev_file_open(path, NULL, &second), -EBUSY);
	assert_null(second);
	round_trip(dev, 1);
	blockdev_file_close(dev);
	assert_int_equal(blockdev_file_open(path, &backend, &dev), 0); /* at once */
	blockdev_file_close(dev);
}

static void both_backends(void **state)
{
	struct blockdev_file_options options = { 0 };

	(void)state;
	for (int i = 0; i < 2; i++) {
		struct blockdev *dev;

		options.uring_disabled = i == 1;
		assert_int_equal(blockdev_file_open(path, &options, &dev), 0);
		assert_int_equal(blockdev_bytes(dev), FILE_BYTES);
		round_trip(dev, (uint8_t)(2 + i));
		if (i == 1)
			assert_string_equal(blockdev_file_backend(dev), "pwritev2");
		blockdev_file_close(dev);
	}
}

static void many_in_flight(void **state)
{
	struct blockdev_completion c[BLOCKDEV_DEPTH];
	struct blockdev *dev;
	uint32_t seen = 0;

	(void)state;
	assert_int_equal(blockdev_file_open(path, &backend, &dev), 0);
	for (uint64_t round = 0; round < 10; round++) {
		for (uint64_t i = 0; i < BLOCKDEV_DEPTH; i++)
			assert_int_equal(blockdev_write(dev, i, out, BLOCK_BYTES, i * BLOCK_BYTES),
					 0);
		for (seen = 0; seen != (1u << BLOCKDEV_DEPTH) - 1;) {
			uint32_t n = blockdev_poll(dev, c, 3);

			for (uint32_t i = 0; i < n; i++) {
				assert_int_equal(c[i].result, BLOCK_BYTES);
				assert_false(seen & 1u << c[i].token); /* W-CQE-ONCE */
				seen |= 1u << c[i].token;
			}
			if (n == 0)
				blockdev_wait(dev);
		}
	}
	blockdev_file_close(dev);
}

/* told: a transfer makes the event readable, and it stays so until it is emptied. */
static void told(struct blockdev *dev, uint8_t fill)
{
	struct pollfd event = { .fd = blockdev_file_event(dev), .events = POLLIN };
	uint64_t count;

	assert_true(event.fd >= 0);
	(void)!read(event.fd, &count, sizeof(count));
	if (strcmp(blockdev_file_backend(dev), "io_uring") == 0) /* a thread may signal late */
		assert_int_equal(poll(&event, 1, 0), 0);
	assert_int_equal(blockdev_write(dev, 1, out, BLOCK_BYTES, 0), 0);
	assert_int_equal(poll(&event, 1, 10000), 1);
	assert_int_equal(finish(dev, 1), BLOCK_BYTES);
	round_trip(dev, fill);
}

static void *told_thread(void *dev)
{
	told(dev, 9);
	return NULL;
}

/* The ring is one thread's, and made anew for the next. */
static void events(void **state)
{
	(void)state;
	for (int i = 0; i < 4; i++) {
		struct blockdev_file_options options = { .uring_disabled = i >= 2 };
		struct blockdev *dev;
		pthread_t thread;

		assert_int_equal(blockdev_file_open(path, &options, &dev), 0);
		if (i % 2 == 1)
			round_trip(dev, 8);
		else
			told(dev, 8);
		assert_int_equal(pthread_create(&thread, NULL, told_thread, dev), 0);
		assert_int_equal(pthread_join(thread, NULL), 0);
		told(dev, 10);
		blockdev_file_close(dev);
	}
}

static void *other_thread(void *dev)
{
	round_trip(dev, 9);
	return NULL;
}

/* Opened and used here, then by another thread, then here again. */
static void handed_over(void **state)
{
	struct blockdev *dev;
	pthread_t thread;

	(void)state;
	assert_int_equal(blockdev_file_open(path, &backend, &dev), 0);
	round_trip(dev, 8);
	assert_int_equal(pthread_create(&thread, NULL, other_thread, dev), 0);
	assert_int_equal(pthread_join(thread, NULL), 0);
	round_trip(dev, 10);
	blockdev_file_close(dev);
}

/*
 * R29: the kernel has no io_uring to give any more (limits, sysctl), at the first transfer, or when
 * the device is handed over to another thread: transfers go another way, none is lost.
 */
static void without_io_uring(void **state)
{
	struct rlimit before, none;
	struct blockdev *dev;
	pthread_t thread;

	(void)state;
	assert_int_equal(getrlimit(RLIMIT_NOFILE, &before), 0);
	for (int handed = 0; handed < 2; handed++) {
		assert_int_equal(blockdev_file_open(path, NULL, &dev), 0);
		if (handed)
			round_trip(dev, 11);
		none = (struct rlimit) { .rlim_cur = 0, .rlim_max = before.rlim_max };
		assert_int_equal(setrlimit(RLIMIT_NOFILE, &none), 0); /* no new descriptors */
		if (handed) {
			assert_int_equal(pthread_create(&thread, NULL, other_thread, dev), 0);
			assert_int_equal(pthread_join(thread, NULL), 0);
		}
		round_trip(dev, 12);
		assert_string_equal(blockdev_file_backend(dev), "pwritev2");
		assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
		blockdev_file_close(dev);
	}
}

/* Who shares the disk reads the same, and has paused. */
static void shared(void **state)
{
	struct blockdev_file_options options = { .shared = true,
						 .uring_disabled = backend.uring_disabled };
	struct timespec began, ended;
	struct blockdev *dev;

	(void)state;
	unlink(path);
	assert_int_equal(blockdev_file_create(path, FILE_BYTES), 0);
	assert_int_equal(blockdev_file_open(path, &options, &dev), 0);
	clock_gettime(CLOCK_MONOTONIC, &began);
	assert_int_equal(blockdev_read(dev, 2, in, BLOCK_BYTES, 0), 0);
	clock_gettime(CLOCK_MONOTONIC, &ended);
	assert_int_equal(finish(dev, 2), BLOCK_BYTES);
	round_trip(dev, 0x5c);
	assert_true((ended.tv_sec - began.tv_sec) * 1000000000l + ended.tv_nsec - began.tv_nsec >=
		    1000000); /* the first read pauses for the longest time there is */
	blockdev_file_close(dev);
}

static void read_only(void **state)
{
	struct blockdev_file_options options = { .read_only = true,
						 .uring_disabled = backend.uring_disabled };
	struct blockdev *dev, *second = NULL;

	(void)state;
	assert_int_equal(blockdev_file_open(path, &options, &dev), 0);
	assert_int_equal(blockdev_file_open(path, NULL, &second), -EBUSY);
	assert_int_equal(blockdev_file_open(path, &options, &second), 0);
	blockdev_file_close(second);
	assert_int_equal(blockdev_write(dev, 1, out, BLOCK_BYTES, 0), -EROFS);
	assert_int_equal(blockdev_read(dev, 2, in, BLOCK_BYTES, 0), 0);
	assert_int_equal(finish(dev, 2), BLOCK_BYTES);
	blockdev_file_close(dev);
}

/* A copy that was put back has holes: once it failed when others had filled the file system. */
static void holes(void **state)
{
	struct blockdev *dev;
	char copy[sizeof(path) + 8];
	struct stat st;
	int fd;

	(void)state;
	snprintf(copy, sizeof(copy), "%s.copy", path);
	fd = open(copy, O_CREAT | O_EXCL | O_RDWR | O_CLOEXEC, 0600);
	assert_true(fd >= 0);
	assert_int_equal(ftruncate(fd, FILE_BYTES), 0);
	assert_int_equal(fstat(fd, &st), 0);
	assert_true(st.st_blocks * 512 < (int64_t)FILE_BYTES);
	assert_int_equal(blockdev_file_open(copy, &backend, &dev), 0);
	assert_int_equal(fstat(fd, &st), 0);
	assert_true(st.st_blocks * 512 >= (int64_t)FILE_BYTES);
	round_trip(dev, 7);
	blockdev_file_close(dev);
	close(fd);
	unlink(copy);
}

/* A file system without direct I/O is served through the page cache, and says so. */
static void without_direct_io(void **state)
{
	char name[64];
	struct blockdev *dev;

	(void)state;
	snprintf(name, sizeof(name), "/dev/shm/blockdev-test-%d", (int)getpid());
	assert_int_equal(blockdev_file_create(name, FILE_BYTES), 0);
	assert_int_equal(blockdev_file_open(name, NULL, &dev), 0);
	round_trip(dev, 3);
	if (!blockdev_file_direct(dev))
		assert_string_equal(blockdev_file_backend(dev), "pwritev2");
	blockdev_file_close(dev);
	unlink(name);
}

/* ---- the I/O thread -------------------------------------------------------------------------- */

static void write_block(struct blockdev *dev, uint64_t token, uint64_t block)
{
	assert_int_equal(blockdev_write(dev, token, out + token % 4 * BLOCK_BYTES, BLOCK_BYTES,
					block * BLOCK_BYTES),
			 0);
}

/* Returns a device whose thread is held in a write with token 0. */
static struct blockdev *open_paused(const cpu_set_t *avoided)
{
	struct blockdev_file_options options = { .uring_disabled = true,
						 .avoided_cores = *avoided };
	struct blockdev *dev;

	sem_init(&disk.entered, 0, 0);
	sem_init(&disk.resume, 0, 0);
	disk.owner = pthread_self();
	disk.error = 0;
	disk.gated = true;
	assert_int_equal(blockdev_file_open(path, &options, &dev), 0);
	write_block(dev, 0, 0);
	assert_false(disk.owner_wrote);
	sem_wait(&disk.entered);
	return dev;
}

/* Lets the held call return, and waits for the next. Returns how many writes that one has. */
static int next_call(void)
{
	sem_post(&disk.resume);
	sem_wait(&disk.entered);
	return disk.parts;
}

static void resume(void)
{
	disk.gated = false;
	sem_post(&disk.resume);
}

/* The owner never waits for a paused disk. Queued writes share a call only if they are adjacent. */
static void paused_disk(void **state)
{
	static const uint64_t blocks[] = { 0, 1, 2, 4 };
	struct blockdev_completion c;
	struct blockdev *dev;

	(void)state;
	for (uint32_t i = 0; i < sizeof(out); i++)
		out[i] = (uint8_t)(0x40 + i / BLOCK_BYTES);
	dev = open_paused(&(cpu_set_t) { 0 });
	for (uint64_t i = 1; i < 4; i++)
		write_block(dev, i, blocks[i]);
	assert_int_equal(blockdev_poll(dev, &c, 1), 0);
	assert_int_equal(next_call(), 2);
	assert_int_equal(finish(dev, 0), BLOCK_BYTES);
	assert_int_equal(blockdev_poll(dev, &c, 1), 0);
	assert_int_equal(next_call(), 1);
	resume();
	for (uint64_t i = 1; i < 4; i++)
		assert_int_equal(finish(dev, i), BLOCK_BYTES);
	for (uint64_t i = 0; i < 4; i++) {
		assert_int_equal(blockdev_read(dev, i, in, BLOCK_BYTES, blocks[i] * BLOCK_BYTES),
				 0);
		assert_int_equal(finish(dev, i), BLOCK_BYTES);
		assert_memory_equal(in, out + i * BLOCK_BYTES, BLOCK_BYTES);
	}
	blockdev_file_close(dev);
}

/* A failed call fails all its writes, and those behind them, although the disk takes these. */
static void failure_is_final(void **state)
{
	struct blockdev *dev = open_paused(&(cpu_set_t) { 0 });

	(void)state;
	write_block(dev, 1, 1);
	write_block(dev, 2, 2);
	write_block(dev, 3, 4);
	assert_int_equal(next_call(), 2);
	disk.error = ENOSPC;
	resume();
	assert_int_equal(finish(dev, 0), BLOCK_BYTES);
	for (uint64_t i = 1; i < 4; i++)
		assert_int_equal(finish(dev, i), -ENOSPC);
	blockdev_file_close(dev);
}

/* An owner that sleeps on the event is woken for every completion. */
static void no_wakeup_is_lost(void **state)
{
	struct blockdev_completion c;
	struct pollfd event = { .events = POLLIN };
	struct blockdev *dev;
	uint64_t count;

	(void)state;
	assert_int_equal(blockdev_file_open(path, &backend, &dev), 0);
	event.fd = blockdev_file_event(dev);
	for (uint32_t i = 0; i < 500; i++) {
		assert_int_equal(blockdev_read(dev, i, in, BLOCK_BYTES, 0), 0);
		while (blockdev_poll(dev, &c, 1) == 0) {
			assert_int_equal(poll(&event, 1, 60000), 1);
			(void)!read(event.fd, &count, sizeof(count));
		}
		assert_int_equal(c.token, i);
	}
	blockdev_file_close(dev);
}

static void *open_from_polling_thread(void *core)
{
	assert_int_equal(sched_setaffinity(0, sizeof(cpu_set_t), core), 0);
	assert_int_equal(sched_setscheduler(0, SCHED_BATCH, &(struct sched_param) { 0 }), 0);
	return open_paused(core);
}

static void thread_leaves_the_polling_core(void **state)
{
	cpu_set_t expected, polling = { 0 };
	pthread_t thread;
	void *dev;

	(void)state;
	assert_int_equal(sched_getaffinity(0, sizeof(expected), &expected), 0);
	CPU_SET(sched_getcpu(), &polling);
	if (CPU_COUNT(&expected) > 1)
		CPU_XOR(&expected, &expected, &polling);
	assert_int_equal(pthread_create(&thread, NULL, open_from_polling_thread, &polling), 0);
	assert_int_equal(pthread_join(thread, &dev), 0);
	resume();
	blockdev_file_close(dev); /* waits for the write */
	assert_true(CPU_EQUAL(&disk.cores, &expected));
	assert_int_equal(disk.policy, SCHED_OTHER);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(create_refuses), cmocka_unit_test(open_refuses),
		cmocka_unit_test(both_backends),  cmocka_unit_test(many_in_flight),
		cmocka_unit_test(handed_over),	  cmocka_unit_test(without_io_uring),
		cmocka_unit_test(read_only),	  cmocka_unit_test(without_direct_io),
		cmocka_unit_test(shared),	  cmocka_unit_test(events),
		cmocka_unit_test(holes),	  cmocka_unit_test(no_wakeup_is_lost),
	};
	const struct CMUnitTest thread_tests[] = {
		cmocka_unit_test(create_refuses),
		cmocka_unit_test(open_refuses),
		cmocka_unit_test(many_in_flight),
		cmocka_unit_test(handed_over),
		cmocka_unit_test(read_only),
		cmocka_unit_test(shared),
		cmocka_unit_test(holes),
		cmocka_unit_test(no_wakeup_is_lost),
		cmocka_unit_test(filling_keeps_what_was_written),
		cmocka_unit_test(paused_disk),
		cmocka_unit_test(failure_is_final),
		cmocka_unit_test(thread_leaves_the_polling_core),
	};
	int failed = cmocka_run_group_tests(tests, set_up, tear_down);

	backend.uring_disabled = true;
	return failed + cmocka_run_group_tests(thread_tests, set_up, tear_down);
}

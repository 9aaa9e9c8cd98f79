/* SPDX-License-Identifier: Apache-2.0 */
/* Both backends submit a transfer again after a transient result, and only then. */
#include <liburing.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cmocka.h>

#include "storage/blockdev_file.h"
#include "storage/io_transfer.h"

#define BYTES (4 * BLOCK_BYTES)

static char path[256];
static _Alignas(BLOCK_BYTES) uint8_t out[BYTES], in[BYTES];
static struct blockdev_file_options options;

/* The next `count` attempts end with this errno, or transfer at most this number of bytes. */
static struct {
	int32_t result;
	uint32_t count;
} fault;

static int32_t distort(int32_t result)
{
	if (fault.count == 0)
		return result;
	fault.count--;
	return (int32_t)min_i64(result, fault.result);
}

__typeof__(io_uring_peek_batch_cqe) __real_io_uring_peek_batch_cqe, __wrap_io_uring_peek_batch_cqe;

unsigned __wrap_io_uring_peek_batch_cqe(struct io_uring *ring, struct io_uring_cqe **cqes,
					unsigned count)
{
	count = __real_io_uring_peek_batch_cqe(ring, cqes, count);
	for (unsigned i = 0; i < count; i++)
		cqes[i]->res = distort(cqes[i]->res);
	return count;
}

/* Really transfers only whole blocks of what it reports. */
static ssize_t transfer(long call, int fd, void *data, size_t bytes, off_t offset)
{
	int32_t result = distort((int32_t)bytes);

	if (result < 0) {
		errno = -result;
		return -1;
	}
	return syscall(call, fd, data, result / BLOCK_BYTES * BLOCK_BYTES, offset) < 0 ? -1
										       : result;
}

ssize_t pwritev(int fd, const struct iovec *parts, int count, off_t offset)
{
	(void)count;
	return transfer(SYS_pwrite64, fd, parts->iov_base, parts->iov_len, offset);
}

ssize_t pwritev2(int fd, const struct iovec *parts, int count, off_t offset, int flags)
{
	(void)flags;
	return pwritev(fd, parts, count, offset);
}

ssize_t pread(int fd, void *data, size_t bytes, off_t offset)
{
	return transfer(SYS_pread64, fd, data, bytes, offset);
}

static int32_t run(struct blockdev *dev, bool write, int32_t result, uint32_t count)
{
	struct blockdev_completion c;

	fault.result = result;
	fault.count = count;
	assert_int_equal(write ? blockdev_write(dev, 1, out, BYTES, BYTES)
			       : blockdev_read(dev, 1, in, BYTES, BYTES),
			 0);
	while (blockdev_poll(dev, &c, 1) == 0)
		blockdev_wait(dev);
	fault.count = 0;
	return c.result;
}

static int open_device(void **state)
{
	const char *base = getenv("TMPDIR");

	snprintf(path, sizeof(path), "%s/io-transfer-test-%d-XXXXXX", base ? base : "/var/tmp",
		 getpid());
	int fd = mkstemp(path), rc = fd < 0 ? -1 : ftruncate(fd, 2 * BYTES);

	close(fd);
	if (rc == 0)
		rc = blockdev_file_open(path, &options, (struct blockdev **)state);
	unlink(path);
	return rc;
}

static int close_device(void **state)
{
	blockdev_file_close(*state);
	return 0;
}

static void transient_results_are_retried(void **state)
{
	static const int32_t results[] = {
		-EAGAIN, -EINTR, 0, 512, BLOCK_BYTES, BLOCK_BYTES + 512
	};

	for (size_t i = 0; i < ARRAY_LEN(results); i++) {
		for (size_t at = 0; at < BYTES; at++)
			out[at] = (uint8_t)(at / 512 + i);
		assert_int_equal(run(*state, true, results[i], 3), BYTES);
		assert_int_equal(run(*state, false, results[i], 3), BYTES);
		assert_memory_equal(in, out, BYTES);
	}
}

static void retries_are_bounded(void **state)
{
	assert_int_equal(run(*state, false, 0, IO_TRANSFER_RETRIES_MAX), BYTES);
	assert_int_equal(run(*state, false, 0, IO_TRANSFER_RETRIES_MAX + 1), -EIO);
}

static void errors_are_final(void **state)
{
	assert_int_equal(run(*state, true, -EIO, 1), -EIO);
	assert_int_equal(run(*state, true, 0, 0), -EIO);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(transient_results_are_retried, open_device,
						close_device),
		cmocka_unit_test_setup_teardown(retries_are_bounded, open_device, close_device),
		cmocka_unit_test_setup_teardown(errors_are_final, open_device, close_device),
	};
	int failed = cmocka_run_group_tests_name("io_uring", tests, NULL, NULL);

	options.uring_disabled = true;
	return failed + cmocka_run_group_tests_name("thread", tests, NULL, NULL);
}

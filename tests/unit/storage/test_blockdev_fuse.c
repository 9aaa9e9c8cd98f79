/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_blockdev_fuse.c: on a file system that is served by a process a write is durable when its
 * completion says so, whichever way it went. It needs a mount: exit code 77 where that is refused.
 */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "storage/blockdev_file.h"
#include "tests/unit/storage/fuse_rig.h"

#define CANNOT_BE_TRIED 77

static struct fuse_rig *rig;
static _Alignas(BLOCK_BYTES) uint8_t data[4 * BLOCK_BYTES];

static struct blockdev *open_file(bool uring_disabled)
{
	struct blockdev_file_options options = { .uring_disabled = uring_disabled };
	struct blockdev *dev = NULL;

	assert_int_equal(blockdev_file_open(rig->path, &options, &dev), 0);
	return dev;
}

static struct blockdev_completion next(struct blockdev *dev)
{
	struct blockdev_completion c;

	while (blockdev_poll(dev, &c, 1) == 0)
		blockdev_wait(dev);
	return c;
}

/* Also of several under way at once, each when its own completion comes. */
static void complete_is_durable(void **state)
{
	(void)state;
	for (int i = 0; i < 2; i++) {
		struct blockdev *dev = open_file(i == 1);

		assert_string_equal(blockdev_file_medium(dev)->type, "fuse");
		assert_int_equal(blockdev_file_medium(dev)->sync, MEDIUM_FLUSH);
		assert_true(blockdev_cached(dev));
		for (uint8_t round = 1; round <= 20; round++) {
			memset(data, 100 * i + round, sizeof(data));
			for (uint64_t w = 0; w < 4; w++)
				assert_int_equal(blockdev_write(dev, w, data + w * BLOCK_BYTES,
								BLOCK_BYTES, w * BLOCK_BYTES),
						 0);
			for (uint64_t w = 0; w < 4; w++) {
				struct blockdev_completion c = next(dev);

				assert_int_equal(c.result, BLOCK_BYTES);
				assert_memory_equal(rig->durable + c.token * BLOCK_BYTES, data,
						    BLOCK_BYTES);
			}
		}
		blockdev_file_close(dev);
	}
}

/* What a flush could not do has failed, and all after it: the next flush would not tell. */
static void failed_flush_is_final(void **state)
{
	(void)state;
	for (int i = 0; i < 2; i++) {
		struct blockdev *dev = open_file(i == 1);

		rig->flush_error = EIO;
		assert_int_equal(blockdev_write(dev, 1, data, BLOCK_BYTES, 0), 0);
		assert_int_equal(next(dev).result, -EIO);
		rig->flush_error = 0;
		assert_int_equal(blockdev_write(dev, 2, data, BLOCK_BYTES, 0), 0);
		assert_int_equal(next(dev).result, -EIO);
		blockdev_file_close(dev);
	}
}

/* It takes O_DIRECT, and reads with it, and refuses the first write. */
static void direct_writes_refused(void **state)
{
	(void)state;
	rig->direct_error = EINVAL;
	for (int i = 0; i < 2; i++) {
		struct blockdev *dev = open_file(i == 1);

		memset(data, 0x30 + i, sizeof(data));
		assert_int_equal(blockdev_write(dev, 1, data, sizeof(data), BLOCK_BYTES), 0);
		if (i == 1) { /* the I/O thread repeats every write that was refused */
			assert_int_equal(
				blockdev_write(dev, 3, data, sizeof(data), 8 * BLOCK_BYTES), 0);
			assert_int_equal(next(dev).result, sizeof(data));
		}
		assert_int_equal(next(dev).result, sizeof(data));
		assert_memory_equal(rig->durable + BLOCK_BYTES, data, sizeof(data));
		assert_false(blockdev_file_direct(dev));
		assert_int_equal(blockdev_write(dev, 2, data, BLOCK_BYTES, 0), 0);
		assert_int_equal(next(dev).result, BLOCK_BYTES);
		blockdev_file_close(dev);
	}
	rig->direct_error = 0;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(complete_is_durable),
		cmocka_unit_test(failed_flush_is_final),
		cmocka_unit_test(direct_writes_refused),
	};
	int rc;

	rig = fuse_rig_start();
	if (rig == NULL)
		return CANNOT_BE_TRIED;
	rc = cmocka_run_group_tests(tests, NULL, NULL);
	fuse_rig_stop(rig);
	return rc;
}

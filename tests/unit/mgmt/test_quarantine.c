/* SPDX-License-Identifier: Apache-2.0 */
/* test_quarantine.c: a damaged log is never overwritten, and only its own replacement ends it. */
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "mgmt/common/quarantine.h"

#define LOG "./stream-0.wal"

static char name[STREAMS_PATH_BYTES];

static struct superblock write_log(const char *path, uint32_t incarnation)
{
	const struct superblock sb = { .format = SUPERBLOCK_FORMAT,
				       .generation = 2,
				       .cluster = 7,
				       .disk_id = 9,
				       .device_bytes = 8u << 20,
				       .segment_bytes = 1u << 20,
				       .incarnation = incarnation,
				       .shard_count = 1,
				       .stream_count = 1,
				       .node_count = 1 };
	uint8_t block[BLOCK_BYTES];
	int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

	superblock_encode(block, &sb);
	assert_int_equal(write(fd, block, sizeof(block)), sizeof(block));
	assert_int_equal(ftruncate(fd, (off_t)sb.device_bytes), 0);
	close(fd);
	return sb;
}

/* Removes the quarantined logs, which must be of incarnations 1 to `count`. */
static void expect_kept(uint32_t count)
{
	struct superblock sb;
	uint32_t found = 0;

	for (name[0] = 0; quarantine_next(".", name); unlink(name)) {
		assert_true(streams_superblock(name, &sb));
		assert_int_equal(sb.incarnation, ++found);
	}
	assert_int_equal(found, count);
}

static void repeated_damage(void **state)
{
	(void)state;
	for (uint32_t i = 1; i <= 3; i++) {
		(void)write_log(LOG, i);
		assert_int_equal(quarantine_add(".", LOG, name), 0);
		assert_int_equal(quarantine_add(".", LOG, name), 0); /* after a crash */
		assert_int_equal(unlink(LOG), 0);
	}
	expect_kept(3);
}

/* A device is reused in place, so a second name would preserve nothing. */
static void device_is_copied(void **state)
{
	(void)state;
	(void)write_log("device", 1);
	assert_int_equal(symlink("device", LOG), 0);
	assert_int_equal(mkdir(LOG ".quarantine.tmp", 0700), 0);
	assert_int_equal(quarantine_add(".", LOG, name), -EISDIR);
	expect_kept(0);
	assert_int_equal(rmdir(LOG ".quarantine.tmp"), 0);
	assert_int_equal(quarantine_add(".", LOG, name), 0);
	assert_int_equal(quarantine_add(".", LOG, name), 0); /* after a crash */
	(void)write_log("device", 2);
	expect_kept(1);
	assert_int_equal(truncate("device", LOG_OFFSET), 0); /* the rest is unreadable */
	assert_int_equal(quarantine_add(".", LOG, name), -EIO);
	expect_kept(0);
	assert_int_equal(unlink(LOG) | unlink("device"), 0);
}

static void only_its_replacement_counts(void **state)
{
	struct superblock sb = write_log(LOG, 4), reformatted, recovered;

	(void)state;
	assert_false(quarantine_is_replaced_by(LOG, &sb));
	sb.incarnation++;
	assert_true(quarantine_is_replaced_by(LOG, &sb));
	reformatted = recovered = sb;
	reformatted.disk_id++;
	recovered.cluster++;
	assert_false(quarantine_is_replaced_by(LOG, &reformatted));
	assert_false(quarantine_is_replaced_by(LOG, &recovered));
	assert_int_equal(unlink(LOG), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(repeated_damage),
		cmocka_unit_test(device_is_copied),
		cmocka_unit_test(only_its_replacement_counts),
	};
	char directory[] = "/tmp/cairn-quarantine-XXXXXX";
	int failed;

	if (!mkdtemp(directory) || chdir(directory) < 0)
		return 1;
	failed = cmocka_run_group_tests(tests, NULL, NULL);
	return failed + (rmdir(directory) < 0);
}

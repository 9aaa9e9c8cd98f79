/* SPDX-License-Identifier: Apache-2.0 */
/* test_medium.c: how a write becomes durable, by what is known of the file system. */
#include <linux/fs.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "storage/medium.h"

#define YES MEDIUM_YES
#define NO  MEDIUM_NO
#define MUM MEDIUM_SILENT

static const struct {
	const char *type; /* "": told by number alone, as `name` */
	uint64_t magic;
	const char *options;
	uint32_t attributes;
	enum medium_answer dio;
	bool accepts_direct;
	enum medium_sync sync;
	enum medium_note note;
	bool direct;
	const char *name;
} cases[] = {
	/* Direct I/O is real there, says statx, or is since ever. */
	{ "ext4", 0xef53, "rw", 0, YES, true, MEDIUM_FLAG, MEDIUM_FINE, true, "ext4" },
	{ "ext4", 0xef53, "rw", 0, MUM, true, MEDIUM_FLAG, MEDIUM_FINE, true, "ext4" },
	{ "xfs", 0x58465342, "rw", 0, YES, true, MEDIUM_FLAG, MEDIUM_FINE, true, "xfs" },
	{ "xfs", 0x58465342, "rw", 0, MUM, true, MEDIUM_FLAG, MEDIUM_FINE, true, "xfs" },
	{ "f2fs", 0xf2f52010, "rw", 0, YES, true, MEDIUM_FLAG, MEDIUM_FINE, true, "f2fs" },
	{ "f2fs", 0xf2f52010, "rw", 0, MUM, true, MEDIUM_FLUSH, MEDIUM_FINE, true, "f2fs" },
	/* O_DIRECT is taken, and the page cache used. */
	{ "ext4", 0xef53, "rw", 0, NO, true, MEDIUM_FLUSH, MEDIUM_FINE, false, "ext4" },
	{ "ext4", 0xef53, "rw,data=journal", 0, MUM, true, MEDIUM_FLUSH, MEDIUM_FINE, false,
	  "ext4" },
	{ "ext4", 0xef53, "rw", FS_JOURNAL_DATA_FL, MUM, true, MEDIUM_FLUSH, MEDIUM_FINE, false,
	  "ext4" },
	{ "ext4", 0xef53, "rw", FS_ENCRYPT_FL, MUM, true, MEDIUM_FLUSH, MEDIUM_FINE, false,
	  "ext4" },
	{ "btrfs", 0x9123683e, "rw", 0, MUM, true, MEDIUM_FLUSH, MEDIUM_COPIES, false, "btrfs" },
	{ "btrfs", 0x9123683e, "rw", 0, YES, true, MEDIUM_FLUSH, MEDIUM_COPIES, false, "btrfs" },
	{ "btrfs", 0x9123683e, "rw", FS_NOCOW_FL, MUM, true, MEDIUM_FLAG, MEDIUM_FINE, true,
	  "btrfs" },
	/* Another file system is below, which may be any. */
	{ "overlay", 0x794c7630, "rw", 0, YES, true, MEDIUM_FLAG, MEDIUM_FINE, true, "overlay" },
	{ "overlay", 0x794c7630, "rw", 0, MUM, true, MEDIUM_FLUSH, MEDIUM_FINE, true, "overlay" },
	{ "ecryptfs", 0xf15f, "rw", 0, MUM, false, MEDIUM_FLUSH, MEDIUM_FINE, false, "ecryptfs" },
	/* A server, a process, or another way of keeping data: whatever statx says. */
	{ "nfs4", 0x6969, "rw", 0, MUM, true, MEDIUM_FLUSH, MEDIUM_FINE, true, "nfs4" },
	{ "cifs", 0xff534d42, "rw", 0, YES, true, MEDIUM_FLUSH, MEDIUM_FINE, true, "cifs" },
	{ "cifs", 0xfe534d42, "rw", 0, MUM, true, MEDIUM_FLUSH, MEDIUM_FINE, true, "cifs" },
	{ "9p", 0x1021997, "rw", 0, MUM, false, MEDIUM_FLUSH, MEDIUM_FINE, false, "9p" },
	{ "virtiofs", 0x65735546, "rw", 0, YES, true, MEDIUM_FLUSH, MEDIUM_FINE, true, "virtiofs" },
	{ "fuse.sshfs", 0x65735546, "rw", 0, MUM, true, MEDIUM_FLUSH, MEDIUM_FINE, true,
	  "fuse.sshfs" },
	{ "zfs", 0x2fc12fc1, "rw", 0, YES, true, MEDIUM_FLUSH, MEDIUM_FINE, true, "zfs" },
	{ "bcachefs", 0xca451a4e, "rw", 0, YES, true, MEDIUM_FLUSH, MEDIUM_FINE, true, "bcachefs" },
	{ "ceph", 0xc36400, "rw", 0, MUM, true, MEDIUM_FLUSH, MEDIUM_FINE, true, "ceph" },
	{ "", 0x12345678, "", 0, YES, true, MEDIUM_FLUSH, MEDIUM_FINE, true, "0x12345678" },
	{ "", 0x58465342, "", 0, YES, true, MEDIUM_FLAG, MEDIUM_FINE, true, "xfs" },
	/* Memory. */
	{ "tmpfs", 0x1021994, "rw", 0, MUM, true, MEDIUM_MEMORY, MEDIUM_FORGETS, true, "tmpfs" },
	{ "ramfs", 0x858458f6, "rw", 0, MUM, false, MEDIUM_MEMORY, MEDIUM_FORGETS, false, "ramfs" },
	/* Told not to wait for the disk. */
	{ "overlay", 0x794c7630, "rw,lowerdir=a,upperdir=b,workdir=c,volatile", 0, YES, true,
	  MEDIUM_FLAG, MEDIUM_UNSAFE, true, "overlay" },
	{ "overlay", 0x794c7630, "rw,fsync=volatile", 0, YES, true, MEDIUM_FLAG, MEDIUM_UNSAFE,
	  true, "overlay" },
	{ "ext4", 0xef53, "rw,nobarrier,data=ordered", 0, YES, true, MEDIUM_FLAG, MEDIUM_UNSAFE,
	  true, "ext4" },
	{ "f2fs", 0xf2f52010, "rw,alloc_mode=default,fsync_mode=nobarrier", 0, YES, true,
	  MEDIUM_FLAG, MEDIUM_UNSAFE, true, "f2fs" },
	{ "f2fs", 0xf2f52010, "rw,checkpoint=disable:0,fsync_mode=posix", 0, YES, true, MEDIUM_FLAG,
	  MEDIUM_UNSAFE, true, "f2fs" },
	{ "f2fs", 0xf2f52010, "rw,checkpoint_merge,fsync_mode=strict", 0, YES, true, MEDIUM_FLAG,
	  MEDIUM_FINE, true, "f2fs" },
	{ "ext4", 0xef53, "rw,errors=nobarriers,xnobarrier", 0, YES, true, MEDIUM_FLAG, MEDIUM_FINE,
	  true, "ext4" },
};

static void file_systems(void **state)
{
	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		struct medium_facts facts = { .magic = cases[i].magic,
					      .type = cases[i].type,
					      .options = cases[i].options,
					      .attributes = cases[i].attributes,
					      .dio = cases[i].dio,
					      .accepts_direct = cases[i].accepts_direct,
					      .kernel = MEDIUM_KERNEL(6, 1) };
		struct medium m;

		print_message("%s %s\n", cases[i].name, cases[i].options);
		medium_judge(&facts, &m);
		assert_int_equal(m.sync, cases[i].sync);
		assert_int_equal(m.note, cases[i].note);
		assert_int_equal(m.direct, cases[i].direct);
		assert_string_equal(m.type, cases[i].name);
		assert_int_equal(m.option[0] != 0, m.note == MEDIUM_UNSAFE);
	}
}

/* btrfs of Linux 5.16 to 6.0 calls a flagged write done before its flush. */
static void kernels_that_skip_the_flush(void **state)
{
	static const struct {
		uint64_t magic;
		uint32_t kernel;
		enum medium_sync sync;
	} kernels[] = {
		{ 0x9123683e, 0, MEDIUM_FLUSH }, /* not known */
		{ 0x9123683e, MEDIUM_KERNEL(5, 16), MEDIUM_FLUSH },
		{ 0x9123683e, MEDIUM_KERNEL(6, 0), MEDIUM_FLUSH },
		{ 0x9123683e, MEDIUM_KERNEL(6, 1), MEDIUM_FLAG },
		{ 0x9123683e, MEDIUM_KERNEL(7, 0), MEDIUM_FLAG },
		{ 0xef53, MEDIUM_KERNEL(5, 16), MEDIUM_FLAG },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(kernels); i++) {
		struct medium_facts facts = { .magic = kernels[i].magic,
					      .type = "",
					      .options = "rw",
					      .attributes = FS_NOCOW_FL,
					      .dio = MEDIUM_SILENT,
					      .accepts_direct = true,
					      .kernel = kernels[i].kernel };
		struct medium m;

		medium_judge(&facts, &m);
		assert_int_equal(m.sync, kernels[i].sync);
		assert_int_equal(m.note, MEDIUM_FINE);
		assert_true(m.direct);
	}
}

/* A mirror needs checksums, and is never advised to give them up. */
static void btrfs_mirrors(void **state)
{
	static const struct {
		const char *options;
		uint32_t attributes;
		enum medium_note note;
	} mirrors[] = {
		{ "rw", 0, MEDIUM_FINE },
		{ "rw", FS_NOCOW_FL, MEDIUM_UNCHECKED_MIRROR },
		{ "rw,nodatasum", 0, MEDIUM_UNCHECKED_MIRROR },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(mirrors); i++) {
		struct medium_facts facts = { .magic = 0x9123683e,
					      .type = "",
					      .options = mirrors[i].options,
					      .attributes = mirrors[i].attributes,
					      .dio = MEDIUM_SILENT,
					      .accepts_direct = true,
					      .mirrored = true };
		struct medium m;

		medium_judge(&facts, &m);
		assert_int_equal(m.note, mirrors[i].note);
		assert_int_equal(m.direct, mirrors[i].attributes == FS_NOCOW_FL);
	}
}

static void block_devices(void **state)
{
	/* The file system is that of the device's name, not of the device. */
	struct medium_facts facts = { .magic = 0x1021994,
				      .type = "devtmpfs",
				      .options = "rw",
				      .dio = MEDIUM_SILENT,
				      .accepts_direct = true,
				      .block_device = true };
	struct medium m;

	(void)state;
	medium_judge(&facts, &m);
	assert_int_equal(m.sync, MEDIUM_FLAG);
	assert_int_equal(m.note, MEDIUM_FINE);
	assert_string_equal(m.type, "block device");
}

/* Of a file of this machine: something is found, and memory is told from a disk. */
static void found(void **state)
{
	FILE *disk = tmpfile(), *memory = fopen("/dev/shm/cairn-medium", "w");
	struct medium m;

	(void)state;
	assert_true(disk && memory);
	unlink("/dev/shm/cairn-medium");
	medium_find(fileno(memory), false, &m);
	assert_int_equal(m.note, MEDIUM_FORGETS);
	assert_string_equal(m.type, "tmpfs");
	medium_find(fileno(disk), false, &m);
	assert_true(m.type[0] != 0 && m.sync != MEDIUM_FLAG); /* no direct I/O: never by the flag */
	fclose(disk);
	fclose(memory);
}

static void sd_cards(void **state)
{
	static const char *const devices[] = { "sd", "sd/p1", "dm", "emmc", "emmc/p1", "none" };
	struct medium_facts facts = { .magic = 0xef53, .type = "ext4", .options = "rw" };
	char root[] = "/tmp/cairn-medium-XXXXXX", text[256];
	struct medium m;

	(void)state;
	assert_non_null(mkdtemp(root));
	snprintf(text, sizeof(text),
		 "cd %s && mkdir -p sd/device sd/p1 emmc/device emmc/p1 dm/slaves && echo SD > "
		 "sd/device/type && echo MMC > emmc/device/type && ln -s ../../sd/p1 dm/slaves",
		 root);
	assert_int_equal(system(text), 0);
	for (size_t i = 0; i < ARRAY_LEN(devices); i++) {
		snprintf(text, sizeof(text), "%s/%s", root, devices[i]);
		facts.sd_card = medium_is_sd_card(text);
		medium_judge(&facts, &m);
		assert_int_equal(m.note, i < 3 ? MEDIUM_SD_CARD : MEDIUM_FINE);
	}
	snprintf(text, sizeof(text), "rm -r %s", root);
	assert_int_equal(system(text), 0);
}

static void a_journal_needs_lazytime(void **state)
{
	struct medium_facts facts = { .magic = 0xef53, .type = "ext4", .journal = true };
	const char *options[] = { "rw,noatime", "rw,lazytime", "rw,nobarrier" };
	const enum medium_note notes[] = { MEDIUM_JOURNAL, MEDIUM_FINE, MEDIUM_UNSAFE };
	struct medium m;

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(options); i++) {
		facts.options = options[i];
		medium_judge(&facts, &m);
		assert_int_equal(m.note, notes[i]);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_journal_needs_lazytime),
		cmocka_unit_test(sd_cards),
		cmocka_unit_test(file_systems),
		cmocka_unit_test(kernels_that_skip_the_flush),
		cmocka_unit_test(btrfs_mirrors),
		cmocka_unit_test(block_devices),
		cmocka_unit_test(found),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

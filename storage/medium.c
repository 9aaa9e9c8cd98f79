/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/medium.h"

#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <linux/btrfs.h>
#include <linux/btrfs_tree.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/utsname.h>
#include <sys/vfs.h>

#define BTRFS_SYNCS	 MEDIUM_KERNEL(6, 1) /* before it some skip the flag's flush */
#define BTRFS_SPACES_MAX 64u		     /* combinations of a block group type and a profile */
#define MOUNT_LINE_BYTES 16384u /* options of an overlay may have a page, and paths two */

/* What is known of a file system: by trying it, or by its source. */
enum habit {
	FLUSHES, /* only a flush is sure to reach the disk, or the server */
	FLAGS,	 /* RWF_DSYNC is kept where direct I/O is real, which statx says */
	DIRECT,	 /* the same; and where statx does not say, it mostly is */
	FORGETS, /* memory */
};

/* One that is not here is flushed after each write: that is right everywhere. */
static const struct known {
	uint32_t magic;
	enum habit habit;
	const char *type;
} table[] = {
	{ 0x0000ef53, DIRECT, "ext4" },
	{ 0x58465342, DIRECT, "xfs" },
	{ BTRFS_SUPER_MAGIC, FLAGS, "btrfs" },
	{ 0xf2f52010, FLAGS, "f2fs" },
	/* statx answers for the file system below: only those that keep the flag say yes. */
	{ 0x794c7630, FLAGS, "overlay" },
	{ 0xca451a4e, FLUSHES, "bcachefs" },
	{ 0x2fc12fc1, FLUSHES, "zfs" },
	{ 0x0000f15f, FLUSHES, "ecryptfs" },
	{ 0x00006969, FLUSHES, "nfs" },
	{ 0xff534d42, FLUSHES, "cifs" },
	{ 0xfe534d42, FLUSHES, "smb2" },
	{ 0x01021997, FLUSHES, "9p" },
	{ 0x65735546, FLUSHES, "fuse" }, /* virtiofs, too */
	{ 0x00c36400, FLUSHES, "ceph" },
	{ 0x01021994, FORGETS, "tmpfs" },
	{ 0x858458f6, FORGETS, "ramfs" },
	{ 0x958458f6, FORGETS, "hugetlbfs" },
};

/* With these a file system answers a flush without waiting for the disk, or forgets all later. */
static const char *const unsafe[] = { "volatile",
				      "fsync=volatile",
				      "nobarrier",
				      "barrier=0",
				      "fsync_mode=nobarrier",
				      "nostrictsync",
				      "journal_flush_disabled",
				      "checkpoint=disable" };

static const struct known *find(uint64_t magic)
{
	static const struct known unknown = { 0, FLUSHES, "" };

	for (size_t i = 0; i < ARRAY_LEN(table); i++)
		if (table[i].magic == (uint32_t)magic)
			return &table[i];
	return &unknown;
}

/* has_option: a number may follow it, behind a colon. */
static bool has_option(const char *options, const char *option)
{
	size_t n = strlen(option);

	for (const char *at = options; *at; at += strcspn(at, ",")) {
		at += *at == ',';
		if (strncmp(at, option, n) == 0 && (at[n] == ',' || at[n] == ':' || at[n] == 0))
			return true;
	}
	return false;
}

/* is_direct: surely past the page cache; reads, too. */
static bool is_direct(const struct medium_facts *f, const struct known *k)
{
	if (!f->accepts_direct || f->dio == MEDIUM_NO)
		return false;
	if (k->magic ==
	    BTRFS_SUPER_MAGIC) /* with checksums direct writes go through the page cache */
		return (f->attributes & FS_NOCOW_FL) != 0;
	if (f->dio == MEDIUM_YES)
		return true;
	return k->habit == DIRECT && !has_option(f->options, "data=journal") &&
	       (f->attributes & (FS_JOURNAL_DATA_FL | FS_ENCRYPT_FL)) == 0;
}

static bool copies_on_write(const struct medium_facts *f)
{
	return (uint32_t)f->magic == BTRFS_SUPER_MAGIC && (f->attributes & FS_NOCOW_FL) == 0;
}

static void note(const struct medium_facts *f, const struct known *k, struct medium *m)
{
	const bool has_checksums = copies_on_write(f) && !has_option(f->options, "nodatasum");

	if (f->journal && m->note == MEDIUM_FINE && !has_option(f->options, "lazytime"))
		m->note = MEDIUM_JOURNAL;
	if (copies_on_write(f) && !f->mirrored)
		m->note = MEDIUM_COPIES;
	if (f->mirrored && !has_checksums)
		m->note = MEDIUM_UNCHECKED_MIRROR;
	for (size_t i = 0; i < ARRAY_LEN(unsafe); i++) {
		if (!has_option(f->options, unsafe[i]))
			continue;
		m->note = MEDIUM_UNSAFE;
		snprintf(m->option, sizeof(m->option), "%s", unsafe[i]);
	}
	if (k->habit == FORGETS)
		m->note = MEDIUM_FORGETS;
}

void medium_judge(const struct medium_facts *f, struct medium *ret_medium)
{
	const struct known *k = find(f->magic);
	struct medium m = { .sync = MEDIUM_FLUSH, .direct = f->accepts_direct };

	if (f->sd_card)
		m.note = MEDIUM_SD_CARD;
	if (f->block_device) {
		m.sync = f->accepts_direct ? MEDIUM_FLAG : MEDIUM_FLUSH;
		snprintf(m.type, sizeof(m.type), "block device");
		*ret_medium = m;
		return;
	}
	const bool may_skip_flush = k->magic == BTRFS_SUPER_MAGIC && f->kernel < BTRFS_SYNCS;

	if (k->habit == FORGETS)
		m.sync = MEDIUM_MEMORY;
	else if (k->habit != FLUSHES && is_direct(f, k) && !may_skip_flush)
		m.sync = MEDIUM_FLAG;
	note(f, k, &m);
	if (f->dio == MEDIUM_NO || (k->habit == DIRECT && !is_direct(f, k)) || copies_on_write(f))
		m.direct = false;
	if (f->type[0] || k->type[0])
		snprintf(m.type, sizeof(m.type), "%s", f->type[0] ? f->type : k->type);
	else
		snprintf(m.type, sizeof(m.type), "0x%llx", (unsigned long long)f->magic);
	*ret_medium = m;
}

static int mount_of(int fd)
{
	char path[40], line[128];
	int id = -1;

	snprintf(path, sizeof(path), "/proc/self/fdinfo/%d", fd);
	FILE *f = fopen(path, "re");
	while (f && id < 0 && fgets(line, sizeof(line), f))
		if (sscanf(line, "mnt_id: %d", &id) != 1)
			id = -1;
	if (f)
		fclose(f);
	return id;
}

/*
 * read_mount: of a line "ID PARENT MAJOR:MINOR ROOT POINT OPTIONS [FIELDS] - TYPE SOURCE OPTIONS",
 * whose blanks inside a field are escaped. The last options are the file system's.
 */
static void read_mount(char *line, const char **ret_type, const char **ret_options)
{
	char *end, *type = strstr(line, " - ");

	if (!type)
		return;
	type += 3;
	end = strchr(type, ' ');
	if (!end)
		return;
	*end = 0;
	*ret_type = type;
	end = strchr(end + 1, ' ');
	if (!end)
		return;
	end[strcspn(end, "\n")] = 0;
	*ret_options = end + 1;
}

/* find_mount: its line; *ret_type and *ret_options stay where it is not found. */
static void find_mount(int fd, char *line, const char **ret_type, const char **ret_options)
{
	int id = mount_of(fd), found;
	bool begins = true, ours = false;

	FILE *f = fopen("/proc/self/mountinfo", "re");
	while (f && !ours && fgets(line, MOUNT_LINE_BYTES, f)) {
		ours = begins && sscanf(line, "%d", &found) == 1 && found == id;
		begins = strchr(line, '\n') != NULL;
	}
	if (ours)
		read_mount(line, ret_type, ret_options);
	if (f)
		fclose(f);
}

static enum medium_answer ask_direct(int fd)
{
	struct statx st = { 0 };

	if (statx(fd, "", AT_EMPTY_PATH, STATX_DIOALIGN, &st) < 0 ||
	    (st.stx_mask & STATX_DIOALIGN) == 0)
		return MEDIUM_SILENT;
	return st.stx_dio_offset_align != 0 ? MEDIUM_YES : MEDIUM_NO;
}

static uint32_t attributes_of(int fd)
{
	unsigned long attributes = 0; /* the kernel writes an int, into the lower half or all */
	int value = 0;

	if (ioctl(fd, FS_IOC_GETFLAGS, &attributes) < 0)
		return 0;
	memcpy(&value, &attributes, sizeof(value));
	return (uint32_t)value;
}

static uint32_t kernel_of(void)
{
	unsigned major, minor;
	struct utsname name;

	if (uname(&name) != 0 || sscanf(name.release, "%u.%u", &major, &minor) != 2)
		return 0;
	return MEDIUM_KERNEL(major, minor);
}

bool medium_is_sd_card(const char *directory)
{
	char pattern[256], type[8];
	bool card = false;
	glob_t found;

	snprintf(pattern, sizeof(pattern), "%s/{.,slaves/*}/{.,..}/device/type", directory);
	if (glob(pattern, GLOB_BRACE, NULL, &found) != 0)
		return false;
	for (size_t i = 0; i < found.gl_pathc; i++) {
		FILE *f = fopen(found.gl_pathv[i], "re");

		if (!f)
			continue;
		/* Soldered eMMC storage reports "MMC". */
		card |= fgets(type, sizeof(type), f) && strncmp(type, "SD", 2) == 0;
		fclose(f);
	}
	globfree(&found);
	return card;
}

static bool on_sd_card(dev_t device)
{
	char directory[48];

	snprintf(directory, sizeof(directory), "/sys/dev/block/%u:%u", major(device),
		 minor(device));
	return medium_is_sd_card(directory);
}

/* ext4 reports the process ID of its journal thread, or "<none>". */
static bool has_journal(dev_t device)
{
	char path[PATH_MAX], target[PATH_MAX];
	FILE *f;
	int first;

	snprintf(path, sizeof(path), "/sys/dev/block/%u:%u", major(device), minor(device));
	if (!realpath(path, target))
		return false;
	snprintf(path, sizeof(path), "/sys/fs/ext4%.255s/journal_task", strrchr(target, '/'));
	f = fopen(path, "re");
	if (!f)
		return false;
	first = fgetc(f);
	fclose(f);
	return first >= '0' && first <= '9';
}

/* If btrfs does not answer, the safe assumption is a mirror. */
static bool is_btrfs_mirror(int fd)
{
	const uint64_t redundant = BTRFS_BLOCK_GROUP_PROFILE_MASK & ~BTRFS_BLOCK_GROUP_RAID0;
	union {
		struct btrfs_ioctl_space_args args;
		uint8_t bytes[sizeof(struct btrfs_ioctl_space_args) +
			      BTRFS_SPACES_MAX * sizeof(struct btrfs_ioctl_space_info)];
	} query = { .args.space_slots = BTRFS_SPACES_MAX };

	if (ioctl(fd, BTRFS_IOC_SPACE_INFO, &query) < 0)
		return true;
	for (uint64_t i = 0; i < query.args.total_spaces; i++) {
		const uint64_t flags = query.args.spaces[i].flags;

		if ((flags & BTRFS_BLOCK_GROUP_DATA) && (flags & redundant))
			return true;
	}
	return false;
}

void medium_find(int fd, bool accepts_direct, struct medium *ret_medium)
{
	struct medium_facts facts = { .type = "", .options = "", .accepts_direct = accepts_direct };
	char line[MOUNT_LINE_BYTES];
	struct statfs fs = { 0 };
	struct stat st = { 0 };

	(void)fstatfs(fd, &fs);
	(void)fstat(fd, &st);
	facts.magic = (uint32_t)fs.f_type;
	facts.block_device = S_ISBLK(st.st_mode);
	facts.sd_card = on_sd_card(facts.block_device ? st.st_rdev : st.st_dev);
	facts.journal = !facts.block_device && has_journal(st.st_dev);
	facts.mirrored =
		facts.magic == BTRFS_SUPER_MAGIC && !facts.block_device && is_btrfs_mirror(fd);
	facts.attributes = attributes_of(fd);
	facts.dio = ask_direct(fd);
	facts.kernel = kernel_of();
	find_mount(fd, line, &facts.type, &facts.options);
	medium_judge(&facts, ret_medium);
}

void medium_prepare(int fd)
{
	struct statfs fs;
	int attributes = (int)attributes_of(fd) | FS_NOCOW_FL;

	if (fstatfs(fd, &fs) < 0 || (uint32_t)fs.f_type != BTRFS_SUPER_MAGIC)
		return;
	if (is_btrfs_mirror(fd)) /* the file may have inherited the attribute */
		attributes &= ~FS_NOCOW_FL;
	(void)ioctl(fd, FS_IOC_SETFLAGS, &attributes);
}

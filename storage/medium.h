/* SPDX-License-Identifier: Apache-2.0 */
/*
 * medium.h: what a file system makes of a durable write. The flag RWF_DSYNC is a promise of the
 * disk only where a write really goes past every cache: elsewhere a write may complete, through
 * io_uring above all, without any flush reaching the disk, the server or the process behind it.
 */
#ifndef CAIRN_STORAGE_MEDIUM_H
#define CAIRN_STORAGE_MEDIUM_H

#include "replication/core/base.h"

#define MEDIUM_TEXT_BYTES 24u

/* How a write becomes durable. */
enum medium_sync {
	MEDIUM_FLAG,   /* by RWF_DSYNC; what is read is what the disk has */
	MEDIUM_FLUSH,  /* by an fdatasync after it; reads may come from a cache that has more */
	MEDIUM_MEMORY, /* not at all: nothing there outlives the machine's next start */
};

/* What an operator should know of it. */
enum medium_note {
	MEDIUM_FINE,
	MEDIUM_FORGETS, /* MEDIUM_MEMORY */
	MEDIUM_UNSAFE,	/* `option`, a mount option, keeps durable writes from the disk */
	MEDIUM_COPIES,	/* btrfs, a file without the attribute C: each write is a copy, and slow */
	MEDIUM_SD_CARD,
	MEDIUM_JOURNAL, /* updating the file's mtime can wait for a commit of the journal */
	MEDIUM_UNCHECKED_MIRROR, /* btrfs has several copies, but no checksums to tell a stale one
				  */
};

struct medium {
	enum medium_sync sync;
	enum medium_note note;
	bool direct;			/* false: it surely uses the page cache */
	char type[MEDIUM_TEXT_BYTES];	/* "ext4", "fuse.sshfs", "block device", "0x1234" */
	char option[MEDIUM_TEXT_BYTES]; /* "" if none is to blame */
};

/* Whether the file system says that it does direct I/O on a file (statx, Linux 6.1). */
enum medium_answer {
	MEDIUM_NO,
	MEDIUM_YES,
	MEDIUM_SILENT,
};

#define MEDIUM_KERNEL(major, minor) ((uint32_t)(major) << 16 | (uint32_t)(minor))

struct medium_facts {
	uint64_t magic;	     /* of statfs */
	const char *type;    /* of the mount, "" if not known */
	const char *options; /* of the mount and its file system, with commas between; "" */
	uint32_t attributes; /* FS_*_FL of the file */
	uint32_t kernel;     /* MEDIUM_KERNEL of the one that runs; 0: not known */
	enum medium_answer dio;
	bool accepts_direct; /* O_DIRECT was accepted */
	bool block_device;
	bool sd_card;
	bool journal;  /* ext4 with a journal */
	bool mirrored; /* btrfs keeps redundant copies of data */
};

/* medium_judge: what the facts mean. Pure. */
void medium_judge(const struct medium_facts *facts, struct medium *ret_medium);

/*
 * Returns whether the block device with this sysfs directory is an SD card, a partition of one, or
 * a mapped device directly on top of either. A card in a USB reader is not recognised.
 */
bool medium_is_sd_card(const char *directory);

/* medium_find: of an open file or block device. accepts_direct: opened with O_DIRECT. */
void medium_find(int fd, bool accepts_direct, struct medium *ret_medium);

/*
 * Prepares a new, empty file for a log. On btrfs, the attribute C makes writes faster but removes
 * the checksums that repair a mirror, so the file has it only if data has a single copy.
 */
void medium_prepare(int fd);

#endif

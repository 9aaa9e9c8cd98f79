/* SPDX-License-Identifier: Apache-2.0 */
/*
 * chain.h: reads an incremental backup and its bases as if they were one full backup. The newest
 * file lists the keys; values in earlier files are matched by version and checksum. Bases that the
 * user did not specify are searched for in the same directories.
 */
#ifndef CAIRN_MGMT_BACKUP_CHAIN_H
#define CAIRN_MGMT_BACKUP_CHAIN_H

#include "mgmt/backup/file/format.h"
#include "mgmt/backup/file/key_set.h"

struct backup_link {
	char *path;
	int fd; /* -1 if the file is opened on demand */
	bool named;
	bool older; /* a known backup succeeds this one */
	struct backup_head head;
	struct backup_end end; /* zero for a pipe */
};

/* The location of a value that is read ahead of its turn. */
struct backup_large {
	struct backup_record record; /* key and value are not set */
	uint64_t offset;	     /* of the key, in the file of link[link] */
	uint32_t link, key_crc;
};

struct backup_chain {
	struct backup_link *link; /* the `count` files of the chain, oldest first, then others */
	uint32_t count, link_count;
	bool directory;	   /* the user specified a directory */
	char skipped[256]; /* the newest backup in that directory that is truncated or unreadable */
	uint64_t skipped_ms; /* when it began, or UINT64_MAX if that is unknown */
	bool piped;	     /* the only backup is a pipe, which can be read once */
	uint32_t at;	     /* index of the file being read */
	struct backup_reader reader;
	const char *path;	   /* the file that an error refers to */
	struct backup_set wanted;  /* keys whose value is in an earlier file */
	struct backup_set deleted; /* the position of each key's last DELETED in the newest file */
	/* Totals computed by backup_chain_check(). `missing` counts values found in no file. */
	uint64_t values, key_bytes, value_bytes, missing;
	/* If set, backup_chain_check() calls it for each record that counts towards `values`. */
	void (*visit)(void *context, const struct backup_record *r);
	void *context;
	/*
	 * If the caller sets largest_first before backup_chain_check(), backup_chain_next() starts
	 * with the values of 16 KiB or more, in descending order of size.
	 */
	bool largest_first;
	struct backup_large *large; /* not yet returned, in ascending order */
	size_t large_count;
	uint8_t *large_buffer;
};

/*
 * backup_chain_open() takes a zeroed chain and the names of the newest backup and any others, in
 * any order. A directory stands for the newest backup in it. fd is a borrowed descriptor for
 * names[0], or -1. A named file is decrypted if necessary. Returns 0, an error of backup_open() or
 * backup_crypt_open(), or:
 *   -ENOLINK    the base of c->path is missing
 *   -ENOTUNIQ   c->path and another specified backup are unrelated
 *   -ENOENT     the file does not exist, or the directory has no complete backup
 *   -ESPIPE     a piped backup is incremental or is not the only one
 *
 * backup_chain_check() verifies every file, and cannot be used on a pipe. Returns 0, an error of
 * backup_next(), or -ENXIO if values are missing.
 *
 * backup_chain_next() works like backup_next() but returns only BACKUP_VALUE records. A key that
 * changed during the backup may appear twice; unless largest_first is set, the older value is
 * first. A pipe cannot be read ahead, so it also yields BACKUP_DELETED and the records cancelled.
 */
int backup_chain_open(struct backup_chain *c, const char *const *names, uint32_t count, int fd);
int backup_chain_check(struct backup_chain *c);
int backup_chain_next(struct backup_chain *c, struct backup_record *ret_record);
void backup_chain_close(struct backup_chain *c);

/* With largest_first, return the size of the next value, or 0 if only small values remain. */
uint32_t backup_chain_peek_large(const struct backup_chain *c);

/* Valid after backup_chain_open() has succeeded. */
const struct backup_link *backup_chain_newest(const struct backup_chain *c);

/* Format an error message that includes the file name. */
#define BACKUP_CHAIN_REASON_BYTES 4400u
void backup_chain_reason(const struct backup_chain *c, int rc,
			 char text[BACKUP_CHAIN_REASON_BYTES]);

/*
 * Write a checked chain as one full backup with the ID of its newest file. Returns 0 or a negative
 * errno. c->path is NULL after a write error.
 */
int backup_chain_join(struct backup_chain *c, FILE *out);

/*
 * Like backup_chain_join(), but write `count` backups. part_of returns the index of the one that
 * gets a record. The first backup is completed last.
 */
#define BACKUP_CHAIN_PARTS_MAX 2u
int backup_chain_split(struct backup_chain *c, FILE *const *out, uint32_t count,
		       uint32_t (*part_of)(void *context, const struct backup_record *r),
		       void *context);

#endif

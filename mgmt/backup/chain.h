/* SPDX-License-Identifier: Apache-2.0 */
/*
 * backup_chain.h: a backup and those that it builds on, read as one: the keys that the newest one
 * has, each with its value, wherever that is. Files that are not named are looked for beside those
 * that are. A value is known to be the right one by its version and checksum.
 */
#ifndef CAIRN_MGMT_BACKUP_CHAIN_H
#define CAIRN_MGMT_BACKUP_CHAIN_H

#include "mgmt/backup/format.h"
#include "mgmt/backup/key_set.h"

struct backup_link {
	char *path;
	int fd; /* -1: it is opened when it is read */
	bool named;
	bool older; /* another one that is there came after it */
	struct backup_head head;
	struct backup_end end; /* once it was checked */
};

/* The location of a value that is read ahead of its turn. */
struct backup_large {
	struct backup_record record; /* key and value are not set */
	uint64_t offset;	     /* of the key, in the file of link[link] */
	uint32_t link, key_crc;
};

struct backup_chain {
	struct backup_link *link; /* oldest first; others that were looked at behind them */
	uint32_t count, link_count;
	bool folder; /* one was named */
	bool piped;  /* the only one comes through a pipe, and can be read once */
	uint32_t at; /* the file that is read */
	struct backup_reader reader;
	const char *path;	  /* which one a result below 0 is about */
	struct backup_set wanted; /* keys whose value is in an earlier file */
	/* Once checked: what backup_chain_next gives, and how many values are nowhere. */
	uint64_t values, key_bytes, value_bytes, missing;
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
 * backup_chain_open: *c from zero. names: the newest one, and as many others as one likes, in any
 * order; a folder stands for what is in it, the newest one counts. fd: where names[0] is open
 * already, which stays the caller's; -1: nowhere. 0, or a negative errno, also of backup_open:
 *   -ENOLINK    c->path builds on a backup that is not there
 *   -ENOTUNIQ   c->path is not the newest: another one that was named does not build on it either
 *   -ENOENT     no such file, or no whole backup in that folder
 *   -ESPIPE     what comes through a pipe is not alone, or builds on others
 *
 * backup_chain_check: reads all of them. 0, or as backup_next; -ENXIO: c->missing values are in
 * none. Not for what is piped.
 *
 * backup_chain_next: as backup_next, over all files; each record is a BACKUP_VALUE. A key that
 * changed while the backup was made may come twice, the older value first.
 */
int backup_chain_open(struct backup_chain *c, const char *const *names, uint32_t count, int fd);
int backup_chain_check(struct backup_chain *c);
int backup_chain_next(struct backup_chain *c, struct backup_record *ret_record);
void backup_chain_close(struct backup_chain *c);

/* With largest_first, return the size of the next value, or 0 if only small values remain. */
uint32_t backup_chain_peek_large(const struct backup_chain *c);

/* backup_chain_newest: after backup_chain_open. */
const struct backup_link *backup_chain_newest(const struct backup_chain *c);

/* backup_chain_reason: why it cannot be read, for people, with the file's name. */
#define BACKUP_CHAIN_REASON_BYTES 4400u
void backup_chain_reason(const struct backup_chain *c, int rc,
			 char text[BACKUP_CHAIN_REASON_BYTES]);

/*
 * backup_chain_join: after a check: writes it all as one backup that builds on no other, and takes
 * the place of the newest one. 0, or a negative errno; of reading if c->path is not NULL.
 */
int backup_chain_join(struct backup_chain *c, FILE *out);

#endif

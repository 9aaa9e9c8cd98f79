/* SPDX-License-Identifier: Apache-2.0 */
/*
 * backup_spool.h: a temporary file that holds the latest record of each key until a backup is ready
 * to write it. The spool never grows beyond a limit that leaves space and memory for others.
 */
#ifndef CAIRN_MGMT_BACKUP_SPOOL_H
#define CAIRN_MGMT_BACKUP_SPOOL_H

#include <limits.h>

#include "mgmt/backup/file/key_set.h"

/* The flags of a key. */
#define SPOOL_CORRECTION 1u /* the record replaces all earlier ones */
#define SPOOL_WRITTEN	 2u /* the backup already holds an earlier one */

struct backup_spool {
	char directory[PATH_MAX];
	int fd;			   /* -1 if no file can be created; the limit is then 0 */
	uint64_t bytes, bytes_max; /* of the file */
	uint64_t keys_max;
	uint64_t next, freed; /* offsets of backup_spool_next(), and of the space released so far */
	struct backup_set index;
	uint8_t *buffer;
};

/*
 * Takes a zeroed spool. Its directory is $TMPDIR if that is writable, and otherwise the first of
 * the usual ones and `other`, which may be NULL, that has space for wanted_bytes. If the directory
 * has too little space and more memory is available, the file is in memory. Returns 0 or -ENOMEM.
 */
int backup_spool_open(struct backup_spool *s, const char *other, uint64_t wanted_bytes);
void backup_spool_close(struct backup_spool *s);

/* Create an unnamed file in the spool's directory. Returns a descriptor or a negative errno. */
int backup_spool_temporary(const struct backup_spool *s);

/*
 * Replace the key's record. Returns false if there is no space, in which case the key's previous
 * record may be gone as well.
 */
bool backup_spool_put(struct backup_spool *s, const struct backup_record *r, uint32_t flags);

/* Add SPOOL_WRITTEN to the key's flags, if the spool has the key. */
void backup_spool_note_written(struct backup_spool *s, const struct backup_record *r);

/*
 * Take the next record, which is valid until the next call. Returns 1, 0 once the spool is empty
 * and can be filled again, or a negative errno.
 */
int backup_spool_next(struct backup_spool *s, struct backup_record *ret_record,
		      uint32_t *ret_flags);

#endif

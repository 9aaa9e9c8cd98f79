/* SPDX-License-Identifier: Apache-2.0 */
/*
 * backup_journal.h: a temporary list of the name and version of each record of a backup, because a
 * pipe cannot be read back. A failure is only remembered, since most backups never read the list.
 */
#ifndef CAIRN_MGMT_BACKUP_JOURNAL_H
#define CAIRN_MGMT_BACKUP_JOURNAL_H

#include "mgmt/backup/file/format.h"

struct backup_journal {
	FILE *file;
	int error; /* 0 or a negative errno; once it is set, the functions do nothing */
};

/* Takes over an empty file. A negative `fd` is the error in creating it. */
void backup_journal_open(struct backup_journal *j, int fd);
void backup_journal_close(struct backup_journal *j);

/* Append a record. `written` means that it has gone to the output instead of the spool. */
void backup_journal_note(struct backup_journal *j, const struct backup_record *r, bool written);

/*
 * Read the records from the start until backup_journal_next() returns false, and then check
 * j->error. A record has only a version, and a key that is valid until the next call.
 */
void backup_journal_rewind(struct backup_journal *j);
bool backup_journal_next(struct backup_journal *j, struct backup_record *ret_record,
			 bool *ret_written);

#endif

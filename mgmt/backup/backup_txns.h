/* SPDX-License-Identifier: Apache-2.0 */
/*
 * backup_txns.h: keeps a backup from holding half a transaction (docs/internals/watches.md). A lock
 * watch collects the keys that transactions write during the scan. Afterwards they are read again
 * and appended as corrections, until no transaction has interfered.
 */
#ifndef CAIRN_MGMT_KV_BACKUP_TXNS_H
#define CAIRN_MGMT_KV_BACKUP_TXNS_H

#include "dataplane/client/include/cairn.h"
#include "mgmt/backup/file/format.h"

struct backup_txns {
	/* Set by the caller. */
	struct cairn *client;
	struct backup_writer *file;
	uint64_t patience_ns;

	int file_error;	   /* from writing the backup */
	int journal_error; /* matters only if the journal is needed */
	struct cairn_watcher *watcher;
	uint32_t gaps; /* of the watch, at the start of the last scan */
	uint32_t journal_reads;
	FILE *journal; /* the name and version of each record, since a pipe cannot be read back */
};

/*
 * Call backup_txns_begin() before the scan, backup_txns_note() for each record written, and
 * backup_txns_finish() after the last one. Two of them print any error and return an exit code. The
 * caller must also check file_error.
 */
int backup_txns_begin(struct backup_txns *t);
void backup_txns_note(struct backup_txns *t, const struct backup_record *r);
int backup_txns_finish(struct backup_txns *t);
void backup_txns_free(struct backup_txns *t);

/* Return the BACKUP_VALUE record of a value that has just been read. */
struct backup_record backup_txns_record(const struct cairn_event *state);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Makes a backup consistent (docs/design/backups.md). A cut watch collects the keys that change
 * during the scan. Afterwards they are read into a spool until a round is quiet, and only then
 * written to the output. If no cut is possible, a lock watch does the same for the keys of
 * transactions alone.
 */
#ifndef CAIRN_MGMT_KV_BACKUP_TXNS_H
#define CAIRN_MGMT_KV_BACKUP_TXNS_H

#include "mgmt/backup/take/backup_journal.h"
#include "mgmt/backup/take/backup_spool.h"
#include "mgmt/backup/take/backup_watch.h"
#include "mgmt/common/feedback.h"

struct backup_txns {
	/* Set by the caller, like watch.client and watch.progress. */
	struct cairn *client; /* for scans */
	struct feedback *feedback;
	struct backup_writer *file;
	const char *directory; /* of the output, or NULL */
	uint64_t data_bytes;   /* the expected size of a full backup */
	uint64_t keys;
	uint64_t patience_ns;
	bool wants_cut;
	bool numbered; /* give the cut a number, which is the version of WATCH_CUT_COUNTER */

	bool is_cut; /* otherwise the caller must copy the logs with backup_logs.h */
	uint64_t cut, cut_ms, paused_ns; /* `cut` is 0 without a number */
	int file_error;			 /* from writing the backup */
	uint64_t reread;		 /* reads after the scan */

	struct backup_watch watch;
	struct backup_spool spool;
	struct backup_journal journal;
	uint32_t gaps; /* of the watch, at the start of the last scan */
	uint64_t scanned_bytes, deferred_bytes;
	uint32_t flushes;
	bool pausing;		 /* the current round asks the nodes to delay new transactions */
	uint64_t overflow_bytes; /* written early because the spool was full */
	uint64_t blocked_ns;	 /* the time that this has taken in the current round */
};

/*
 * Call backup_txns_begin() before the scan, backup_txns_add() for each of its records, and
 * backup_txns_finish() after the last one. If is_cut is set, backup_txns_cut() precedes that, and
 * may clear it. Those that return an exit code have reported its error. The caller must also check
 * file_error.
 */
int backup_txns_begin(struct backup_txns *t);
void backup_txns_add(struct backup_txns *t, const struct backup_record *r);
int backup_txns_cut(struct backup_txns *t);
int backup_txns_finish(struct backup_txns *t);
void backup_txns_free(struct backup_txns *t);

/* Return true if backup_txns_finish() will read this key, so that the scan can skip it. */
bool backup_txns_defer(struct backup_txns *t, struct cairn_bytes key, uint64_t value_bytes);

/* Return the BACKUP_VALUE record of a value that has just been read. */
struct backup_record backup_txns_record(const struct cairn_event *state);

#endif

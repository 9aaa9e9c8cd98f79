/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Restores a backup. The whole chain is verified before the first write. A piped backup is verified
 * as it is read, unless it may replace a log.
 *
 * Clients may write during a restore. Each key is therefore written with a compare-and-set against
 * its state at the start of the restore, so that a client's newer value is never overwritten.
 */
#ifndef CAIRN_MGMT_BACKUP_RESTORE_RESTORE_H
#define CAIRN_MGMT_BACKUP_RESTORE_RESTORE_H

#include "mgmt/backup/file/progress.h"
#include "mgmt/backup/restore/restore_preview.h"

#define RESTORE_WINDOW 1024u

struct restore_options {
	/* Connected, and with its window and patience. Its feedback receives all reports. */
	struct kv_pipe pipe;
	struct backup_chain *chain; /* open, and already reduced to the selection */
	const struct restore_selection *selection;
	bool force, missing;
	struct restore_preview *preview; /* if it is not NULL, nothing is changed */
	const json_t *sockets;		 /* of the daemons on this machine */
	void (*show_progress)(const struct backup_progress *p, bool has_ended); /* or NULL */
};

/* Adds the number of keys in the cluster's logs to *keys. Returns an exit code. */
int restore_count_logs(const struct kv_pipe *pipe, uint64_t *keys);

/*
 * Returns an exit code. Sets *ret_may_open if the cluster was created for the backup and now has
 * all of it. A signal (kv_signal.h) ends the restore with a failure.
 */
int restore_run(const struct restore_options *options, bool *ret_may_open);

#endif

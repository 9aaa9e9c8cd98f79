/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Takes a backup. A scan lists the keys and linearizable reads fetch their values, so the backup
 * reflects every write acknowledged before it started. backup_txns.h takes care of the keys that
 * change meanwhile.
 */
#ifndef CAIRN_MGMT_BACKUP_TAKE_BACKUP_TAKE_H
#define CAIRN_MGMT_BACKUP_TAKE_BACKUP_TAKE_H

#include "mgmt/backup/file/format.h"
#include "mgmt/backup/file/progress.h"
#include "mgmt/kv/kv_pipe.h"

#define BACKUP_TAKE_WINDOW    64u
#define BACKUP_TAKE_WATCH_OPS 512u
#define BACKUP_TAKE_RATE      (16u << 20) /* bytes per second */

struct backup_take_options {
	struct kv_target
		target;	     /* for `window` + 8 operations; its feedback receives all reports */
	struct cairn *watch; /* a second handle, for BACKUP_TAKE_WATCH_OPS */
	uint32_t window;
	uint64_t patience_ns;
	uint64_t rate; /* 0 for unlimited */

	FILE *out;
	const char *name;      /* of the output, for messages */
	const char *directory; /* of the output, where it may put temporary files; or NULL */
	const char *since;     /* the base of an incremental backup, or NULL */
	bool wants_cut;
	bool numbered; /* let the deltas of a continuous backup continue from it */

	void (*show_progress)(const struct backup_progress *p, bool has_ended); /* or NULL */
	/* May add records that must be from the instant of the cut. Returns an exit code. */
	int (*at_cut)(void *context, struct backup_writer *w);
	void *context;
};

struct backup_take_result {
	struct backup_end end; /* with the label and the instant */
	uint64_t keys;	       /* as in backup_writer */
	uint64_t copied, unchanged, deleted, bytes;
	uint64_t reread; /* reads after the scan */
	uint64_t paused_ns;
	uint64_t spool_bytes; /* the temporary space, if that was too little; otherwise 0 */
};

/* Returns an exit code. */
int backup_take(const struct backup_take_options *options, struct backup_take_result *ret);

#endif

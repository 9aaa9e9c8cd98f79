/* SPDX-License-Identifier: Apache-2.0 */
/* Takes encrypted backups, stores them and deletes obsolete ones. Functions return an exit code. */
#ifndef CAIRN_MGMT_BACKUP_SCHEDULE_RUN_H
#define CAIRN_MGMT_BACKUP_SCHEDULE_RUN_H

#include "mgmt/backup/schedule/seal.h"

struct backup_run_options {
	struct backup_origin *origin;
	const json_t *schedule;
	uint64_t period_s;  /* as in backup_policy */
	bool is_continuous; /* the cluster has a continuous backup */
	bool is_thorough;   /* list all deltas since the last base, instead of a sample */
	void (*show_progress)(const struct backup_progress *p, bool has_ended); /* or NULL */

	/*
	 * Receives the state of the destination after each listing: "newest", "newest_s",
	 * "snapshot" and "busy", which requests another check soon. A continuous backup adds
	 * "restorable_ms", "broken" and "history", which is 0 unless the files reach the recorders'
	 * last delta.
	 */
	void (*report)(json_t *state);
};

/* Returns the period that a schedule promises. */
uint64_t backup_run_period_s(const json_t *schedule);

/* Checks a node's destination, and does whatever its schedule requires unless another node does. */
int backup_run_check(const struct backup_run_options *options, struct feedback *o);

/* Takes one backup now, and applies the retention. Sets ret_path once the backup is stored. */
int backup_run_take(const struct backup_run_options *options, char ret_path[PATH_MAX],
		    struct feedback *o);

/* Runs the node's recorder until it fails or is killed. `report` receives its state regularly. */
int backup_run_recorder(struct backup_origin *origin, void (*report)(json_t *state),
			struct feedback *o);

#endif

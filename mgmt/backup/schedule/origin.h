/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Where the data of an encrypted backup comes from: a node on this machine, or a command on another
 * host. A schedule is the object that mgmt/common/backup_schedule.h describes.
 */
#ifndef CAIRN_MGMT_BACKUP_SCHEDULE_ORIGIN_H
#define CAIRN_MGMT_BACKUP_SCHEDULE_ORIGIN_H

#include "mgmt/backup/destination/store.h"
#include "mgmt/common/config.h"
#include "mgmt/kv/kv.h"
#include "mgmt/os/process.h"

struct backup_origin {
	uint64_t cluster;

	const struct config *node; /* NULL for another host */
	const char *config;	   /* the path of that node's configuration file */
	const char *endpoints, *credential;
	const char *const *export; /* for another host: a command that prints a backup */
	struct process_options export_options;

	/* Returns the cluster's settings and secrets as of now, or NULL after a failure. */
	const json_t *(*describe)(const struct backup_origin *origin, struct feedback *o);
	/*
	 * Checks that the node has this schedule, and has missed no change. Returns
	 * CTL_EXIT_CONFLICT if the schedule is outdated, or CTL_EXIT_FAILED if that is unknown.
	 */
	int (*confirm)(const char *config, const json_t *schedule, struct feedback *o);
	void *context;
};

/* Returns the caller's reference to the status of the node's daemon, or NULL. */
json_t *backup_origin_query(const struct backup_origin *origin, struct feedback *o);

/* Opens a client. With `is_pinned`, it uses only the node itself. Returns an exit code. */
int backup_origin_connect(const struct backup_origin *origin, uint32_t operations_max,
			  bool is_pinned, struct kv_target *ret, struct feedback *o);

/* Returns the caller's reference to the schedule next to a configuration file, or NULL. */
json_t *backup_origin_schedule(const char *config);

/* Returns the store of a schedule, from which it borrows. */
struct backup_store backup_origin_store(const json_t *schedule, bool is_scheduled,
					struct feedback *o);

/* Returns the name that marks the destination as the one that was scheduled. */
const char *backup_origin_marker(const char *destination, uint64_t random,
				 char out[BACKUP_NAME_BYTES]);

#endif

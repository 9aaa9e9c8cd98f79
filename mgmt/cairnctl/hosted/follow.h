/* SPDX-License-Identifier: Apache-2.0 */
/*
 * follow.h: `hosted create --follow` appends the replication stream of the source to the new
 * database's log, until the operator requests the cutover with a line of input. The cutover
 * requires that the source then has no write for REDIS_ACTIVITY_QUIET_MS.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_HOSTED_FOLLOW_H
#define CAIRN_MGMT_CAIRNCTL_HOSTED_FOLLOW_H

#include "mgmt/cairnctl/hosted/manager.h"
#include "mgmt/import/redis/rdb_source.h"

/* Set the first five fields, and zero the rest. */
struct follow {
	struct manager *m;
	const struct hosted_definition *definition;
	struct cairn_log *log; /* of which this process is the writer */
	struct rdb_source *source;
	int input; /* a descriptor */

	bool has_prompted, is_cutting_over;
	bool is_quiet;		   /* the writers have stopped */
	struct redis_activity end; /* the latest sample during the cutover */
	bool is_complete;	   /* the log has everything up to end.offset */
};

/*
 * Call this after storing the source's snapshot. Returns an exit code, and has printed any error.
 * Unless it sets is_complete, the log is full and needs another snapshot.
 */
int follow_source(struct follow *f);

#endif

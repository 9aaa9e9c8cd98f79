/* SPDX-License-Identifier: Apache-2.0 */
/* What the commands that work with replicated logs share. */
#ifndef CAIRN_MGMT_KV_LOG_LOG_ACCESS_H
#define CAIRN_MGMT_KV_LOG_LOG_ACCESS_H

#include "dataplane/client/handle/direct_log.h"
#include "mgmt/kv/kv.h"
#include "replication/core/time_units.h"

#define LOG_STEP_NS    (100 * NSEC_PER_MSEC) /* between checks of a wait's end */
#define LOG_SILENCE_NS NSEC_PER_SEC	     /* after which a writer counts as gone */

struct log_summary {
	char name[CLOG_NAME_BYTES];
	bool has_head;
	uint64_t keys, bytes; /* without pins */
};

/* Zero-initialise it, and free `logs`. */
struct log_summaries {
	struct log_summary *logs; /* sorted by name */
	size_t count;
};

/* Lists the log with this name, or all logs if it is NULL. Includes the remains of deleted logs. */
enum cairn_status log_access_list(struct cairn *client, const char *name, uint64_t patience_ns,
				  struct log_summaries *ret);

/* Opens a scan of one log's keys, or of all if `name` is NULL. Exits without memory. */
struct cairn_scan *log_access_scan(struct cairn *client, const char *name, bool checksums);

/* One open log. The functions that return int report any error and return an exit code. */
struct log_access {
	struct cairn *client;
	const char *name;
	uint64_t patience_ns;	   /* for a cluster that does not respond or makes no progress */
	struct feedback *feedback; /* NULL prints the errors */
	struct cairn_log *log;
	uint64_t stalled_ns, checked_ns;
};

int log_access_check_name(const char *name);

/* Closes any previous log, opens this one and waits for its status. Sets options.name. */
int log_access_open(struct log_access *a, struct cairn_log_options options,
		    enum clog_purpose purpose);
void log_access_close(struct log_access *a);

/* Call it between steps of a wait. Returns false once requests have failed for patience_ns. */
bool log_access_is_patient(struct log_access *a);

/*
 * Deletes the log. It must have been opened with CAIRN_LOG_FROM_NOWHERE. A log that was created
 * meanwhile remains, which is an error without `allow_newer`.
 */
int log_access_delete(struct log_access *a, bool allow_newer);

/* Reports why the log has stopped or makes no progress. */
int log_access_fail(const struct log_access *a);

/* Fails unless the log exists and is not being restored. */
int log_access_require(const struct log_access *a);

#endif

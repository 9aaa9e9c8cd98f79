/* SPDX-License-Identifier: Apache-2.0 */
/* status.h: the runtime files in which the host reports to cairnd (hosted/report.h). */
#ifndef CAIRN_MGMT_HOSTED_HOST_STATUS_H
#define CAIRN_MGMT_HOSTED_HOST_STATUS_H

#include "mgmt/common/problem.h"
#include "mgmt/hosted/report.h"

struct host;

struct host_status {
	struct hosted_report_region *region;
	int error_file; /* -1 until the host holds its lock */
	struct problem reported;
	enum hosted_role role;		       /* as last logged */
	uint64_t failing_ns;		       /* since when the log has been refused space, or 0 */
	uint64_t evicted_keys, refused_writes; /* when the server last had or made space */
};

/* Take the lock and create the files. Returns 0, or -EINVAL with *p set. */
int status_open(struct host *h, struct problem *p);

/* Publish the report and the most urgent problem, and log a new role. */
void status_publish(struct host *h);

/* Log a problem if it is new, and publish it. Its text is prefixed with the database's name. */
void status_report(struct host *h, const struct problem *p);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * log_copy.h: copies the latest snapshot of a database, followed by the later records, into a file.
 * That is the format of a server's append-only file. The functions return an exit code, and have
 * printed any error.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_HOSTED_LOG_COPY_H
#define CAIRN_MGMT_CAIRNCTL_HOSTED_LOG_COPY_H

#include "mgmt/cairnctl/hosted/manager.h"
#include "mgmt/hosted/host/writers.h"

struct log_copy {
	FILE *file; /* set by the caller; empty and seekable */
	struct writers writers;
	uint64_t first, end; /* the positions of the records */
};

/* Includes every write that was acknowledged before the call. */
int log_copy_from_cluster(struct log_copy *c, struct manager *m);
int log_copy_from_backup(struct log_copy *c, const char *path, const char *database);

#endif

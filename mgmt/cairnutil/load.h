/* SPDX-License-Identifier: Apache-2.0 */
/* Writes a backup's keys to the logs of a node that has never run. */
#ifndef CAIRN_MGMT_CAIRNUTIL_LOAD_H
#define CAIRN_MGMT_CAIRNUTIL_LOAD_H

#include "mgmt/backup/file/format.h"
#include "replication/core/types.h"
#include "storage/blockdev.h"

/* Except for the logs, all initial members of the cluster must use the same values. */
struct load {
	uint64_t cluster, versions_above;
	uint64_t as_of_ms; /* keys that have expired at this Unix time are omitted */
	uint16_t shard_count;
	uint8_t nodes, witnesses; /* bitmaps of the initial members */
	bool is_raft;
	uint16_t log_count;
	struct blockdev *log[WORKERS_MAX]; /* formatted and empty */
};

/* Negative errnos, or 0. After an error the logs are incomplete and must be deleted. */
struct load_result {
	int read_error; /* of backup_next */
	int write_error;
};

/* The reader is open, and has the part that backup_load_split writes for the logs. */
struct load_result load_logs(const struct load *l, struct backup_reader *reader);

#endif

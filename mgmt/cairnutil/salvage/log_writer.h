/* SPDX-License-Identifier: Apache-2.0 */
/* Fills a newly formatted log with records, without a worker. All functions may block. */
#ifndef CAIRN_MGMT_CAIRNUTIL_SALVAGE_LOG_WRITER_H
#define CAIRN_MGMT_CAIRNUTIL_SALVAGE_LOG_WRITER_H

#include "storage/wal.h"

struct log_writer {
	struct blockdev *dev;
	struct wal *wal;
	void *memory;
	int error; /* the first one; nothing is written after it */
};

/*
 * Opens the empty log on `dev`, which stays the caller's. The records are written under this
 * incarnation, so the node's first start has a higher one. Always call log_writer_close.
 */
void log_writer_open(struct log_writer *w, struct blockdev *dev, uint32_t incarnation);

void log_writer_append(struct log_writer *w, const struct record *record);
void log_writer_append_raft(struct log_writer *w, uint16_t shard, const struct raft_record *raft);

/* Makes all records durable. Returns 0, -ENOSPC if the log is full, or another negative errno. */
int log_writer_close(struct log_writer *w);

#endif

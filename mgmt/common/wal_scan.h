/* SPDX-License-Identifier: Apache-2.0 */
/*
 * wal_scan.h: reads the intact records of a log that may be corrupt, truncated or partly
 * unreadable.
 *
 * Normal recovery (storage/wal.h) follows the chain of batches and stops at the first fault. The
 * scanner instead locates every batch header, sorts the batches by sequence number and reports each
 * range that it cannot decode as a gap. Like normal recovery, it ignores freed segments and a torn
 * tail. It never writes and takes no lock.
 */
#ifndef CAIRN_MGMT_COMMON_WAL_SCAN_H
#define CAIRN_MGMT_COMMON_WAL_SCAN_H

#include "storage/record.h"
#include "storage/superblock.h"

enum wal_scan_kind {
	WAL_SCAN_RECORD,
	/* A record with a valid checksum, found by searching a gap. It may be obsolete data. */
	WAL_SCAN_ORPHAN,
	/* Records may be missing. A gap is reported after the orphans that were found in it. */
	WAL_SCAN_GAP,
};

struct wal_scan_item {
	enum wal_scan_kind kind;
	uint64_t offset;
	uint64_t bytes; /* 0 for a gap of unknown length */
	/* NULL for a gap, unless it is a single record. The visitor may repair that in place. */
	uint8_t *data;
	struct record record; /* not set for a gap */
	bool compacted;	      /* a segment is known to have been freed since it was written */
};

struct wal_scan {
	int fd;
	struct superblock sb;
	uint64_t extent; /* no batch was found at or after this offset */
	uint64_t digest; /* of the live batch headers */

	/* private */
	struct wal_scan_batch *batch;
	size_t count, capacity;
	uint64_t proven;   /* every batch up to this sequence number was durable */
	uint32_t first;	   /* number of the oldest live segment */
	uint64_t first_at; /* its offset */
	uint64_t next_at;  /* slot after the newest segment; the last block if that is unknown */
	uint8_t *buffer;
};

/*
 * wal_scan_open: indexes the log. Returns 0, -EBADMSG if neither superblock copy is usable, or
 * another negative errno. Call wal_scan_close only after success.
 */
int wal_scan_open(struct wal_scan *scan, const char *path);
void wal_scan_close(struct wal_scan *scan);

/* wal_scan_walk: visits records and gaps in log order. An item is valid only during the call. */
void wal_scan_walk(const struct wal_scan *scan,
		   void (*visit)(void *context, const struct wal_scan_item *item), void *context);

/* wal_scan_read: fills unreadable blocks with zeros. Returns false if there were any. */
bool wal_scan_read(const struct wal_scan *scan, uint8_t *out, uint32_t bytes, uint64_t offset);

#endif

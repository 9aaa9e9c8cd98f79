/* SPDX-License-Identifier: Apache-2.0 */
/*
 * fuse_rig.h: a real FUSE file system with one file, served by a process of its own, which knows
 * what an fsync has made durable. Seen in this process alone: it gets mounts of its own.
 */
#ifndef CAIRN_TESTS_UNIT_STORAGE_FUSE_RIG_H
#define CAIRN_TESTS_UNIT_STORAGE_FUSE_RIG_H

#include "storage/blockdev.h"

#define FUSE_RIG_BYTES (64u * BLOCK_BYTES)

/* Shared with the server. */
struct fuse_rig {
	uint32_t writes, flushes;
	int32_t flush_error;		 /* 0, or the errno that every fsync gets */
	int32_t direct_error;		 /* likewise every write of an open with O_DIRECT */
	uint8_t file[FUSE_RIG_BYTES];	 /* as it is read */
	uint8_t durable[FUSE_RIG_BYTES]; /* as it was at the last fsync that did not fail */
	char path[128];
};

/* fuse_rig_start: NULL: this machine or this user may not; a line on standard error says why. */
struct fuse_rig *fuse_rig_start(void);
void fuse_rig_stop(struct fuse_rig *rig);

#endif

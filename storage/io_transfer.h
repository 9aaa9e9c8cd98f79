/* SPDX-License-Identifier: Apache-2.0 */
/*
 * One read or write of a file, and the rule for submitting it again.
 *
 * EAGAIN, EINTR and a short count do not mean that the disk has failed. For example, io_uring
 * reports EAGAIN if a striped volume splits a transfer and one of its disks has a full queue.
 */
#ifndef CAIRN_STORAGE_IO_TRANSFER_H
#define CAIRN_STORAGE_IO_TRANSFER_H

#include <errno.h>

#include "storage/blockdev.h"

/* Further attempts without progress. They may block, so only a broken file needs more than one. */
#define IO_TRANSFER_RETRIES_MAX 100u

struct io_transfer {
	uint64_t token;
	void *data;
	uint64_t offset;
	uint32_t bytes;
	uint32_t done_bytes; /* whole blocks; the next attempt starts after them */
	int32_t result;	     /* as in blockdev_completion */
	uint8_t retries;     /* since the last progress */
	bool write;
	bool direct;	  /* the file had O_DIRECT at submission */
	bool needs_flush; /* RWF_DSYNC does not make a write durable here (medium.h) */
};

/*
 * Takes the result of an attempt to transfer everything after done_bytes. Returns true if another
 * attempt is needed. Otherwise t->result is t->bytes or a negative errno.
 */
static inline bool io_transfer_advance(struct io_transfer *t, int32_t result)
{
	const bool is_transient = result >= 0 || result == -EAGAIN || result == -EINTR;

	if (result == (int32_t)(t->bytes - t->done_bytes)) {
		t->result = (int32_t)t->bytes;
		return false;
	}
	if (result >= (int32_t)BLOCK_BYTES) {
		t->done_bytes += (uint32_t)result / BLOCK_BYTES * BLOCK_BYTES;
		t->retries = 0;
	}
	t->result = result < 0 ? result : -EIO;
	return is_transient && t->retries++ < IO_TRANSFER_RETRIES_MAX;
}

#endif

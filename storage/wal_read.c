/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Reads the device during recovery through a sliding window, with one read ahead. A failed read
 * does not identify the bad sector, so the needed part of its range is reread block by block. Data
 * next to a bad sector thus remains usable.
 */
#include <errno.h>

#include "storage/wal_priv.h"

#define LARGE_LOG_BYTES (512u << 20)

int wal_priv_settle(struct wal *w)
{
	struct wal_reader *r = &w->recovery.reader;
	struct blockdev_completion done;

	if (r->pending_bytes == 0)
		return 0;
	while (blockdev_poll(w->dev, &done, 1) == 0)
		blockdev_wait(w->dev);
	if (done.result != (int32_t)r->pending_bytes) {
		r->singly = r->base + r->have + r->pending_bytes;
		r->pending_bytes = 0;
		return done.result < 0 ? done.result : -EIO;
	}
	r->have += r->pending_bytes;
	r->pending_bytes = 0;
	return 0;
}

void wal_priv_seek(struct wal *w, uint64_t offset, uint64_t end)
{
	struct wal_reader *r = &w->recovery.reader;

	(void)wal_priv_settle(w); /* the pending read is no longer needed */
	r->base = offset;
	r->end = end;
	r->have = 0;
	r->singly = 0;
}

/* Long reads recover a large log faster, but delay the other users of the disk. */
static uint32_t read_step(const struct wal *w)
{
	return w->sb.device_bytes < LARGE_LOG_BYTES ? WAL_READ_STEP : BLOCKDEV_TRANSFER_MAX;
}

/* Starts the next read if data remains and the window has space. */
static int read_ahead(struct wal *w)
{
	struct wal_reader *r = &w->recovery.reader;
	uint64_t from = r->base + r->have;
	uint32_t step = from < r->singly ? BLOCK_BYTES : read_step(w);
	uint32_t bytes = (uint32_t)min_u64(step, r->end - from);
	int rc;

	if (bytes == 0 || r->have + bytes > WAL_READ_BYTES)
		return 0;
	rc = blockdev_read(w->dev, 0, r->data + r->have, bytes, from);
	if (rc == 0)
		r->pending_bytes = bytes;
	return rc;
}

/* Slides the window forward to `offset` if it is exhausted or nearly full. */
static void slide_window(struct wal_reader *r, uint64_t offset)
{
	if (offset >= r->base + r->have) {
		r->base = offset;
		r->have = 0;
	} else if (r->have > WAL_READ_BYTES - BLOCKDEV_TRANSFER_MAX) {
		r->have -= (uint32_t)(offset - r->base);
		memmove(r->data, r->data + (offset - r->base), r->have);
		r->base = offset;
	}
}

int wal_priv_need(struct wal *w, uint64_t offset, uint32_t bytes, const uint8_t **ret)
{
	struct wal_reader *r = &w->recovery.reader;
	int rc = 0;

	must(offset >= r->base && offset + bytes <= r->end);
	must(bytes <= BLOCKDEV_TRANSFER_MAX);
	while (offset + bytes > r->base + r->have) {
		bool needed = r->pending_bytes == BLOCK_BYTES && offset <= r->base + r->have;

		rc = wal_priv_settle(w);
		if (rc < 0 && (rc != -EIO || needed))
			return rc;
		if (offset + bytes <= r->base + r->have)
			break;
		slide_window(r, offset);
		rc = read_ahead(w);
		if (rc < 0)
			return rc;
	}
	if (r->pending_bytes == 0)
		rc = read_ahead(w);
	if (rc < 0)
		return rc;
	*ret = r->data + (offset - r->base);
	return 0;
}

int wal_priv_transfer(struct wal *w, uint64_t offset, uint32_t bytes, bool write)
{
	struct wal_reader *r = &w->recovery.reader;
	struct blockdev_completion done;
	int rc;

	must(r->pending_bytes == 0);
	r->have = 0;
	rc = write ? blockdev_write(w->dev, 0, r->data, bytes, offset)
		   : blockdev_read(w->dev, 0, r->data, bytes, offset);
	if (rc < 0)
		return rc;
	while (blockdev_poll(w->dev, &done, 1) == 0)
		blockdev_wait(w->dev);
	if (done.result != (int32_t)bytes)
		return done.result < 0 ? done.result : -EIO;
	return 0;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnutil/salvage/log_writer.h"

#include <errno.h>
#include <stdlib.h>

static const struct wal_config wal_config = { .batch_bytes_max = BLOCKDEV_TRANSFER_MAX,
					      .batches_in_flight_max = 1 };

void log_writer_open(struct log_writer *w, struct blockdev *dev, uint32_t incarnation)
{
	_Alignas(BLOCK_BYTES) uint8_t scratch[BLOCK_BYTES];
	struct superblock sb;
	struct record none;
	uint64_t offset;

	*w = (struct log_writer) { .dev = dev };
	w->memory = aligned_alloc(BLOCK_BYTES, round_up(wal_size(&wal_config), BLOCK_BYTES));
	w->error = w->memory ? superblock_read(dev, scratch, &sb) : -ENOMEM;
	if (w->error == 0)
		w->error = superblock_advance(dev, scratch, &sb, incarnation);
	if (w->error != 0)
		return;
	w->wal = wal_init(w->memory, &wal_config, dev, &sb);
	w->error = wal_recover_next(w->wal, &none, &offset);
	must(w->error <= 0);
}

/* Waits for one write, and starts the next, so that the disk works while the caller appends. */
static void await_write(struct log_writer *w)
{
	if (wal_flush(w->wal, 0) == 0) {
		blockdev_wait(w->dev);
		(void)wal_poll(w->wal);
		(void)wal_flush(w->wal, 0);
	}
	w->error = w->error ? w->error : wal_failed(w->wal);
}

void log_writer_append(struct log_writer *w, const struct record *record)
{
	while (w->error == 0 && !wal_can_append(w->wal, 1)) {
		if (!wal_segment_fits(w->wal, 1) && wal_can_begin(w->wal, wal_first(w->wal)))
			wal_begin(w->wal, wal_first(w->wal));
		else if (wal_busy(w->wal))
			await_write(w);
		else
			w->error = -ENOSPC;
	}
	if (w->error == 0)
		(void)wal_append(w->wal, record);
}

void log_writer_append_raft(struct log_writer *w, uint16_t shard, const struct raft_record *raft)
{
	struct record record;

	record_of_raft(&record, shard, raft);
	log_writer_append(w, &record);
}

int log_writer_close(struct log_writer *w)
{
	while (w->wal && wal_failed(w->wal) == 0 && wal_busy(w->wal))
		await_write(w);
	free(w->memory);
	return w->error;
}

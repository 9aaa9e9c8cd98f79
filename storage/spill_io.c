/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the queued transfers of a spill file, and checks their results. */
#include "storage/spill_priv.h"

#include <errno.h>

/* Returns the buffer in the non-empty bitmap that was queued first. */
static uint32_t oldest_of(const struct spill *s, uint64_t buffers)
{
	uint32_t oldest = (uint32_t)__builtin_ctzll(buffers);

	for (; buffers != 0; buffers &= buffers - 1)
		if (s->buffers[__builtin_ctzll(buffers)].queued_at < s->buffers[oldest].queued_at)
			oldest = (uint32_t)__builtin_ctzll(buffers);
	return oldest;
}

static void fail(struct spill *s, uint32_t buffer, int error)
{
	if (s->error == 0)
		s->error = error;
	evict(s, buffer);
}

static void submit(struct spill *s, uint32_t buffer)
{
	uint32_t slot = s->buffers[buffer].slot;
	uint32_t bytes = (uint32_t)round_up(s->slots[slot].bytes, BLOCK_BYTES);
	uint64_t offset = (uint64_t)slot * SPILL_SLOT_BYTES, token = (uint64_t)bytes << 32 | buffer;
	uint8_t *data = data_of(s, buffer);
	int rc = s->writing >> buffer & 1
			 ? blockdev_write(s->config.disk, token, data, bytes, offset)
			 : blockdev_read(s->config.disk, token, data, bytes, offset);

	s->queued &= ~(1ull << buffer);
	if (rc < 0)
		fail(s, buffer, rc);
	else
		s->running |= 1ull << buffer;
}

static void complete(struct spill *s, const struct blockdev_completion *done)
{
	uint32_t buffer = (uint32_t)done->token, slot = s->buffers[buffer].slot;
	uint64_t bit = 1ull << buffer;

	must(s->running & bit);
	must(s->slots[slot].buffer == buffer + 1); /* neither is reused during the transfer */
	s->running &= ~bit;
	if (done->result != (int32_t)(done->token >> 32))
		fail(s, buffer, done->result < 0 ? done->result : -EIO);
	else if (s->slots[slot].bytes == 0)
		spill_release(s, slot);
	else
		s->unchecked |= bit & ~s->writing;
	s->writing &= ~bit;
}

static void check(struct spill *s, uint32_t buffer)
{
	const struct spill_slot *slot = &s->slots[s->buffers[buffer].slot];

	s->unchecked &= ~(1ull << buffer);
	if (crc_of(s, slot) != slot->crc)
		fail(s, buffer, -EBADMSG);
}

bool spill_poll(struct spill *s)
{
	struct blockdev_completion done[BLOCKDEV_DEPTH];
	uint32_t count = blockdev_poll(s->config.disk, done, BLOCKDEV_DEPTH);

	for (uint32_t i = 0; i < count; i++)
		complete(s, &done[i]);
	while (s->queued != 0 && (uint32_t)__builtin_popcountll(s->running) < BLOCKDEV_DEPTH)
		submit(s, oldest_of(s, s->queued));
	if (s->unchecked == 0)
		return count != 0;
	check(s, oldest_of(s, s->unchecked));
	return true;
}

void spill_wait(struct spill *s)
{
	while (!spill_poll(s) && s->running != 0)
		blockdev_wait(s->config.disk);
}

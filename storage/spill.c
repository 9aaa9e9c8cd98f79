/* SPDX-License-Identifier: Apache-2.0 */
/* The slots and the cache. A store links this file, so it must not call the block device. */
#include "storage/spill_priv.h"

#define NO_BUFFER UINT32_MAX

_Static_assert(SPILL_BUFFERS <= 64 / SPILL_USERS, "a bitmap covers all buffers");

static uint64_t buffers_bytes(const struct spill_config *config)
{
	return (uint64_t)SPILL_USERS * config->buffers * SPILL_SLOT_BYTES;
}

uint64_t spill_size(const struct spill_config *config)
{
	uint64_t bytes = sizeof(struct spill) + config->slots * sizeof(struct spill_slot);

	return config->slots == 0 ? 0 : buffers_bytes(config) + round_up(bytes, BLOCK_BYTES);
}

struct spill *spill_init(void *mem, const struct spill_config *config)
{
	struct spill *s;

	if (config->slots == 0)
		return NULL;
	must(config->buffers >= 1 && config->buffers <= SPILL_BUFFERS);
	s = (void *)((uint8_t *)mem + buffers_bytes(config));
	*s = (struct spill) { .config = *config, .data = mem, .slots = (void *)(s + 1) };
	return s;
}

/* ---- the cache ------------------------------------------------------------------------------- */

static bool is_pending(const struct spill *s, uint32_t buffer)
{
	return ((s->queued | s->running | s->unchecked) >> buffer & 1) != 0;
}

/* Returns the user's least recently used buffer, unless that has a transfer pending. */
static uint32_t choose_buffer(const struct spill *s, enum spill_user user)
{
	uint32_t first = user * s->config.buffers, oldest = first;

	for (uint32_t i = first; i < first + s->config.buffers; i++)
		if (s->buffers[i].used_at < s->buffers[oldest].used_at)
			oldest = i;
	return is_pending(s, oldest) ? NO_BUFFER : oldest;
}

static void assign(struct spill *s, uint32_t buffer, uint32_t slot)
{
	must(!is_pending(s, buffer));
	evict(s, buffer);
	s->clock++;
	s->buffers[buffer] = (struct spill_buffer) { s->clock, s->clock, slot };
	s->slots[slot].buffer = (uint8_t)(buffer + 1);
}

uint8_t *spill_data(const struct spill *s, uint32_t slot)
{
	uint32_t buffer = s->slots[slot].buffer - 1u;

	if (buffer == NO_BUFFER || (is_pending(s, buffer) && !(s->writing >> buffer & 1)))
		return NULL;
	return data_of(s, buffer);
}

bool spill_load(struct spill *s, uint32_t slot, enum spill_user user)
{
	uint32_t buffer = s->slots[slot].buffer - 1u;

	must(slot < s->slot_end && s->slots[slot].bytes != 0);
	if (buffer == NO_BUFFER) {
		buffer = choose_buffer(s, user);
		if (buffer == NO_BUFFER)
			return false;
		assign(s, buffer, slot);
		s->queued |= 1ull << buffer;
	} else if (buffer / s->config.buffers == user) {
		s->buffers[buffer].used_at = ++s->clock;
	}
	return spill_data(s, slot) != NULL;
}

/* ---- slots ----------------------------------------------------------------------------------- */

bool spill_allocate(struct spill *s, uint32_t bytes, uint32_t *ret_slot)
{
	uint32_t buffer = choose_buffer(s, SPILL_WRITER), slot = s->slot_free;

	must(bytes != 0 && bytes <= SPILL_SLOT_BYTES);
	if (s->used == s->config.slots || buffer == NO_BUFFER)
		return false;
	if (s->used++ == s->slot_end)
		slot = s->slot_end++;
	else
		s->slot_free = s->slots[slot].next_free;
	s->slots[slot] = (struct spill_slot) { .bytes = bytes };
	assign(s, buffer, slot);
	*ret_slot = slot;
	return true;
}

void spill_write(struct spill *s, uint32_t slot)
{
	struct spill_slot *at = &s->slots[slot];

	must(at->buffer != 0 && !is_pending(s, at->buffer - 1u));
	s->queued |= 1ull << (at->buffer - 1);
	s->writing |= 1ull << (at->buffer - 1);
	at->digest_seed = at->digest = 0;
	at->crc = crc_of(s, at);
}

/* A write that is still running could overtake the next write to the same slot. */
void spill_release(struct spill *s, uint32_t slot)
{
	uint32_t buffer = s->slots[slot].buffer - 1u;

	must(slot < s->slot_end && s->used != 0);
	s->slots[slot].bytes = 0;
	if (buffer != NO_BUFFER) {
		if (s->running >> buffer & 1)
			return;
		s->queued &= ~(1ull << buffer);
		s->writing &= ~(1ull << buffer);
		s->unchecked &= ~(1ull << buffer);
		evict(s, buffer);
	}
	s->slots[slot].next_free = s->slot_free;
	s->slot_free = slot;
	s->used--;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Shared by spill.c and spill_io.c. */
#ifndef CAIRN_STORAGE_SPILL_PRIV_H
#define CAIRN_STORAGE_SPILL_PRIV_H

#include "replication/core/crc_long.h"
#include "storage/spill.h"

static inline uint8_t *data_of(const struct spill *s, uint32_t buffer)
{
	return s->data + (size_t)buffer * SPILL_SLOT_BYTES;
}

static inline void evict(struct spill *s, uint32_t buffer)
{
	if (s->buffers[buffer].used_at != 0)
		s->slots[s->buffers[buffer].slot].buffer = 0;
	s->buffers[buffer].used_at = 0;
}

static inline uint32_t crc_of(const struct spill *s, const struct spill_slot *slot)
{
	return ~crc32c_update_long(~0u, data_of(s, slot->buffer - 1u), slot->bytes);
}

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A worker's spill file and its cache (docs/design/hosted-space.md#spilling). The file is an
 * array of slots that replace memory. It has no stored index, and every start begins with all slots
 * free. One thread owns it, and only spill_wait blocks.
 */
#ifndef CAIRN_STORAGE_SPILL_H
#define CAIRN_STORAGE_SPILL_H

#include "storage/blockdev.h"

#define SPILL_SLOT_BYTES (64u << 10)
#define SPILL_BUFFERS	 16u /* per user, at most */

/* Each user has its own buffers, so that none can evict what another is waiting for. */
enum spill_user { SPILL_WRITER, SPILL_READER, SPILL_COMPACTION, SPILL_CHECKER, SPILL_USERS };

struct spill_config {
	struct blockdev *disk;
	uint32_t slots;	  /* 0: the worker has no spill file */
	uint32_t buffers; /* per user: 1..SPILL_BUFFERS */
};

struct spill_slot {
	uint64_t digest_seed, digest; /* for the slot's user; 0 after a write */
	uint32_t bytes;		      /* 0 once it is released */
	uint32_t crc;
	uint32_t next_free;
	uint8_t buffer; /* 1 + the index of the buffer that caches it, or 0 */
};

struct spill {
	struct spill_config config;
	uint8_t *data; /* of the buffers */
	struct spill_slot *slots;
	uint32_t slot_end;  /* slots from here on have never been used */
	uint32_t slot_free; /* head of the free list, if used < slot_end */
	uint32_t used;
	/* Bitmaps of buffers. A transfer is queued, then running, and a read is then unchecked. */
	uint64_t queued, running, unchecked;
	uint64_t writing; /* the queued or running transfers that are writes */
	uint64_t clock;
	struct spill_buffer {
		uint64_t used_at; /* on `clock`; 0 if it caches no slot */
		uint64_t queued_at;
		uint32_t slot;
	} buffers[SPILL_USERS * SPILL_BUFFERS];
	int error; /* the first failure, which is final. -EBADMSG: a read returned other data. */
};

/* The memory is aligned to BLOCK_BYTES, as is its size. spill_init returns NULL without slots. */
uint64_t spill_size(const struct spill_config *config);
struct spill *spill_init(void *mem, const struct spill_config *config);

/* Allocates a slot, to be filled and written immediately. Returns false if that must wait. */
bool spill_allocate(struct spill *s, uint32_t bytes, uint32_t *ret_slot);

/* Writes the slot's spill_data. The slot must have no transfer pending. */
void spill_write(struct spill *s, uint32_t slot);

/* Frees the slot as soon as it has no transfer pending. */
void spill_release(struct spill *s, uint32_t slot);

/* Returns the slot's cached contents, or NULL. They last until the next load or allocation. */
uint8_t *spill_data(const struct spill *s, uint32_t slot);

/*
 * Returns whether the slot is cached. Otherwise it tries to queue a read, and the caller must
 * retry. A user may load config.buffers slots before the first one is evicted.
 */
bool spill_load(struct spill *s, uint32_t slot, enum spill_user user);

/* Advances the transfers, and checks at most one read. Returns whether any has advanced. */
bool spill_poll(struct spill *s);

/* The same, but it blocks until one has advanced. Requires spill_is_busy. */
void spill_wait(struct spill *s);

static inline bool spill_is_busy(const struct spill *s)
{
	return (s->queued | s->running | s->unchecked) != 0;
}

#endif

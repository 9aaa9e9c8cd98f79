/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A ring of datagrams between two processes, with one producer and one consumer. A record is a u32
 * length and the payload, padded to SHM_RECORD_ALIGN. A record that starts near the end of the ring
 * extends into the spare bytes after it, so no record is split.
 *
 * Either process may overwrite the memory at any time. Each side therefore keeps its position in a
 * private cursor, reads each shared value once, and copies a payload out before parsing it.
 */
#ifndef CAIRN_DATAPLANE_SHM_RING_H
#define CAIRN_DATAPLANE_SHM_RING_H

#include <stdatomic.h>

#include "replication/core/base.h"

/* Changing this layout requires a new SHM_VERSION (handshake.h). */
#define SHM_RING_BYTES	 (512u << 10)
#define SHM_PAYLOAD_MAX	 1472u
#define SHM_RECORD_ALIGN 64u
#define SHM_RECORD_MAX	 1536u
#define SHM_LINE_BYTES	 128u
#define SHM_RING_CORRUPT (-1)

struct shm_ring {
	_Alignas(SHM_LINE_BYTES) _Atomic uint32_t tail;	  /* bytes produced, modulo 2^32 */
	_Alignas(SHM_LINE_BYTES) _Atomic uint32_t head;	  /* bytes consumed */
	_Alignas(SHM_LINE_BYTES) _Atomic uint32_t asleep; /* the consumer requests a wakeup */
	_Alignas(SHM_LINE_BYTES) uint8_t data[SHM_RING_BYTES + SHM_RECORD_MAX];
};

/* The rings between one client and one worker. */
struct shm_pair {
	struct shm_ring requests, replies;
};

_Static_assert(sizeof(struct shm_pair) == 1052416, "shared between releases");
_Static_assert(sizeof(uint32_t) + SHM_PAYLOAD_MAX <= SHM_RECORD_MAX, "a record fits");

/* One side's private state. Both positions start at 0. */
struct shm_cursor {
	struct shm_ring *ring;
	uint32_t position;
	uint32_t peer; /* the other side's position when it was last read */
};

static inline uint32_t shm_record_bytes(uint32_t payload_bytes)
{
	return (uint32_t)round_up(sizeof(uint32_t) + payload_bytes, SHM_RECORD_ALIGN);
}

static inline uint8_t *shm_record(const struct shm_cursor *c)
{
	return c->ring->data + c->position % SHM_RING_BYTES;
}

/* ---- producer ---- */

/* Appends a datagram. Returns false if it does not fit. */
static inline bool shm_ring_put(struct shm_cursor *c, const uint8_t *payload, uint32_t bytes)
{
	const uint32_t used_max = SHM_RING_BYTES - SHM_RECORD_MAX;

	if (c->position - c->peer > used_max)
		c->peer = atomic_load_explicit(&c->ring->head, memory_order_acquire);
	if (c->position - c->peer > used_max || bytes > SHM_PAYLOAD_MAX)
		return false;
	store_u32(shm_record(c), bytes);
	memcpy(shm_record(c) + sizeof(uint32_t), payload, bytes);
	c->position += shm_record_bytes(bytes);
	return true;
}

/* Makes the appended datagrams visible. Returns true if the caller must wake the consumer. */
static inline bool shm_ring_publish(struct shm_cursor *c)
{
	atomic_store_explicit(&c->ring->tail, c->position, memory_order_release);
	atomic_thread_fence(memory_order_seq_cst);
	if (atomic_load_explicit(&c->ring->asleep, memory_order_relaxed) == 0)
		return false;
	/* No exchange: on some CPUs, the other process could make it retry indefinitely. */
	atomic_store(&c->ring->asleep, 0);
	return true;
}

/* ---- consumer ---- */

/* Reads the producer's position. Returns whether shm_ring_take has anything to report. */
static inline bool shm_ring_poll(struct shm_cursor *c)
{
	c->peer = atomic_load_explicit(&c->ring->tail, memory_order_acquire);
	return c->peer != c->position;
}

/*
 * Copies the next datagram that shm_ring_poll found into `payload`, which holds SHM_PAYLOAD_MAX
 * bytes. Returns its length, 0 if there is none, or SHM_RING_CORRUPT.
 */
static inline int32_t shm_ring_take(struct shm_cursor *c, uint8_t *payload)
{
	uint32_t available = c->peer - c->position, bytes;

	if (available == 0)
		return 0;
	bytes = *(const volatile uint32_t *)(const void *)shm_record(c);
	if (bytes == 0 || bytes > SHM_PAYLOAD_MAX)
		return SHM_RING_CORRUPT;
	if (available > SHM_RING_BYTES || available < shm_record_bytes(bytes))
		return SHM_RING_CORRUPT;
	memcpy(payload, shm_record(c) + sizeof(uint32_t), bytes);
	c->position += shm_record_bytes(bytes);
	atomic_store_explicit(&c->ring->head, c->position, memory_order_release);
	return (int32_t)bytes;
}

/* Requests or cancels one wakeup. Before sleeping, issue a full fence and poll again. */
static inline void shm_ring_arm(struct shm_cursor *c, bool on)
{
	if (atomic_load_explicit(&c->ring->asleep, memory_order_relaxed) != on)
		atomic_store_explicit(&c->ring->asleep, on, memory_order_relaxed);
}

#endif

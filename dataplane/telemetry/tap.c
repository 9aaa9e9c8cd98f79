/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/telemetry/tap.h"

_Static_assert(sizeof(struct tap_record) == 24, "records follow each other at multiples of 8");
_Static_assert(sizeof(struct tap_update) + KEY_BYTES_MAX <= TAP_DATA_MAX, "one record");

static uint64_t size_of(const struct tap_record *r)
{
	return sizeof(*r) + round_up(r->bytes, 8);
}

/* Returns the position of the next record. */
static uint64_t write_at(struct tap_ring *ring, uint64_t head, const struct tap_record *r,
			 const void *data)
{
	uint8_t *to = ring->data + head % TAP_RING_BYTES;

	memcpy(to, r, sizeof(*r));
	if (data)
		memcpy(to + sizeof(*r), data, r->bytes);
	return head + size_of(r);
}

bool tap_put(struct tap_ring *ring, const struct tap_record *r, const void *data)
{
	uint64_t head = atomic_load_explicit(&ring->head, memory_order_relaxed);
	uint64_t used = head - atomic_load_explicit(&ring->tail, memory_order_acquire);
	bool full = atomic_load_explicit(&ring->full, memory_order_relaxed);

	must(r->bytes <= TAP_DATA_MAX);
	if (full ? used != 0 : used > TAP_RING_BYTES - size_of(r)) {
		atomic_store_explicit(&ring->full, true, memory_order_relaxed);
		return false;
	}
	if (full)
		head = write_at(ring, head,
				&(struct tap_record) { .at_ns = r->at_ns, .kind = TAP_GAP }, NULL);
	atomic_store_explicit(&ring->full, false, memory_order_relaxed);
	atomic_store_explicit(&ring->head, write_at(ring, head, r, data), memory_order_release);
	return true;
}

const struct tap_record *tap_first(const struct tap_ring *ring)
{
	uint64_t tail = atomic_load_explicit(&ring->tail, memory_order_relaxed);

	if (tail == atomic_load_explicit(&ring->head, memory_order_acquire))
		return NULL;
	return (const void *)(ring->data + tail % TAP_RING_BYTES);
}

void tap_drop(struct tap_ring *ring, const struct tap_record *first)
{
	uint64_t tail = atomic_load_explicit(&ring->tail, memory_order_relaxed);

	atomic_store_explicit(&ring->tail, tail + size_of(first), memory_order_release);
}

void tap_clear(struct tap_ring *ring)
{
	atomic_store_explicit(&ring->tail, atomic_load_explicit(&ring->head, memory_order_acquire),
			      memory_order_release);
}

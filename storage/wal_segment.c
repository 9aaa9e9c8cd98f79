/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The ring of segments. The file is divided into slots ("places"). When a segment is opened, it
 * picks a free slot for its successor and records it. Recovery follows these links, and growing the
 * log simply adds slots.
 *
 * A slot is reused only after a durable segment has declared its contents obsolete. This holds
 * because a segment's first batch is submitted only when all earlier batches are durable
 * (wal_submit), and it goes to the slot that the previous segment recorded as free.
 */
#include "storage/wal_priv.h"

uint64_t wal_priv_offset(const struct wal *w, uint32_t place)
{
	return LOG_OFFSET + (uint64_t)place * w->sb.segment_bytes;
}

void wal_priv_enter(struct wal *w, uint32_t place)
{
	w->ring.place = place;
	w->offset_next = wal_priv_offset(w, place);
	w->offset_end = w->offset_next + w->sb.segment_bytes;
}

void wal_priv_ring(struct wal *w)
{
	w->offset_next = LOG_OFFSET;
	w->offset_end = w->sb.device_bytes;
	if (w->sb.format == SUPERBLOCK_FORMAT_GROW)
		return;
	w->ring.count = superblock_segments(&w->sb);
	w->ring.first = 1;
	/* Nothing can be written until a segment is opened. */
	w->offset_end = w->offset_next;
}

/* Returns a slot that holds no needed segment and is not the current one. */
static uint32_t free_place(const struct wal_ring *ring)
{
	uint32_t place = 0;

	while (place == ring->place || ring->number[place] >= ring->first)
		place++;
	must(place < ring->count);
	return place;
}

uint32_t wal_segment(const struct wal *w)
{
	return w->mode == WAL_RECOVERING ? w->recovery.segment : w->ring.last;
}

uint32_t wal_first(const struct wal *w)
{
	return w->ring.first;
}

bool wal_recover_is_compacted(const struct wal *w)
{
	return w->ring.count != 0 && w->recovery.first < w->ring.first;
}

uint32_t wal_segments(const struct wal *w)
{
	return w->ring.count;
}

uint64_t wal_used_bytes(const struct wal *w)
{
	uint32_t segment = wal_segment(w);

	if (w->ring.count == 0)
		return w->offset_next - LOG_OFFSET;
	if (segment == 0)
		return 0;
	return w->offset_next - wal_priv_offset(w, w->ring.place) +
	       (uint64_t)(segment - w->ring.first) * w->sb.segment_bytes;
}

uint32_t wal_segment_of(const struct wal *w, uint64_t seq)
{
	uint32_t segment = w->ring.first;

	for (uint32_t i = 0; i < w->ring.count; i++)
		if (w->ring.number[i] > segment && w->ring.record[i] != 0 &&
		    w->ring.record[i] <= seq)
			segment = w->ring.number[i];
	return segment;
}

/* Returns the slots left after opening the next segment, which needs one for its successor. */
static uint32_t places_left(const struct wal *w, uint32_t first)
{
	uint32_t needed = w->ring.last + 1 - first + 1;

	return w->ring.count - min_u32(w->ring.count, needed);
}

uint32_t wal_spare_segments(const struct wal *w)
{
	return places_left(w, w->ring.first);
}

bool wal_can_begin(const struct wal *w, uint32_t first)
{
	if (w->failed != 0 || w->mode != WAL_WRITABLE || places_left(w, first) == 0)
		return false;
	return wal_priv_can_close(w);
}

void wal_begin(struct wal *w, uint32_t first)
{
	struct wal_ring *ring = &w->ring;
	struct record record;

	must(first >= ring->first && first <= ring->last + 1);
	must(wal_can_begin(w, first));
	wal_priv_close(w);
	ring->first = first;
	ring->last++;
	wal_priv_enter(w, ring->next_place);
	ring->number[ring->place] = ring->last;
	ring->record[ring->place] = w->front.record_next;
	ring->began = w->open;
	ring->next_place = free_place(ring);
	w->batch->first = true;
	w->counters.segments++;
	record = wal_priv_segment(w);
	wal_append(w, &record);
}

struct record wal_priv_segment(const struct wal *w)
{
	const struct wal_ring *ring = &w->ring;
	uint32_t first_place = 0;

	while (ring->number[first_place] != ring->first)
		first_place++;
	must(first_place < ring->count);
	return (struct record) {
		.kind = RECORD_SEGMENT,
		.ts = { ring->last, 0 },
		.request_id = { ring->first, (uint64_t)ring->next_place << 32 | first_place },
	};
}

bool wal_priv_segment_read(const struct wal *w, const uint8_t *body, uint32_t bytes,
			   struct wal_segment_info *ret_info)
{
	uint32_t offset = 0;
	struct record r;

	if (record_decode(body, bytes, &offset, &r) != RECORD_OK || r.kind != RECORD_SEGMENT)
		return false;
	*ret_info = (struct wal_segment_info) {
		.number = (uint32_t)r.ts.version,
		.first = (uint32_t)r.request_id.client,
		.first_place = (uint32_t)r.request_id.request,
		.next_place = (uint32_t)(r.request_id.request >> 32),
	};
	return ret_info->first_place < w->ring.count && ret_info->next_place < w->ring.count;
}

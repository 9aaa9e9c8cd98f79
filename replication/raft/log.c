/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The log in memory: a ring of entries, a ring of their bytes, and how far it is durable. An entry
 * is known by the sequence of its own record, not by its index: what was durable and then
 * overwritten is not durable until the new record is.
 */
#include "replication/core/crc.h"
#include "replication/raft/raft_priv.h"

#define RECORD_ROOM 64u /* in the log on disk, beside the data of an entry */
#define CRC_BYTES   4u	/* for each slot, stored after the ring of bytes */

uint64_t raft_log_size(const struct raft_config *config)
{
	return (uint64_t)config->entries_max * (sizeof(struct raft_slot) + CRC_BYTES) +
	       config->bytes_max;
}

struct raft_extent raft_log_extent(const struct raft *r, uint64_t index)
{
	const bool has_term = index >= r->base && index <= r->last;

	return (struct raft_extent) { r->base, r->last, has_term ? raft_log_term(r, index) : 0 };
}

uint64_t raft_log_below(const struct raft *r, uint64_t index, uint32_t term)
{
	uint64_t low = r->base, high = min_u64(index, r->last);

	if (high < low || r->base_term > term)
		return r->base == 0 ? 0 : r->base - 1;
	while (low < high) { /* terms never fall along a log */
		uint64_t middle = high - (high - low) / 2;

		if (raft_log_term(r, middle) <= term)
			low = middle;
		else
			high = middle - 1;
	}
	return low;
}

/*
 * The bytes are a ring, too; offsets run free. A division for each entry would tell where one lies:
 * instead data_lap is kept, the offset at which the round of data_tail began. What is here begins
 * in this round or in the one before.
 */
static uint8_t *raft_log_data(const struct raft *r, uint64_t offset)
{
	uint64_t lap = offset >= r->data_lap ? r->data_lap : r->data_lap - r->config.bytes_max;

	return r->data + (offset - lap);
}

static uint8_t *raft_log_crc_at(const struct raft *r, const struct raft_slot *s)
{
	return r->data + r->config.bytes_max + (size_t)(s - r->slots) * CRC_BYTES;
}

static uint32_t raft_log_crc(const struct raft_slot *s, const uint8_t *data)
{
	uint64_t head = (uint64_t)s->term << 16 | (uint64_t)s->kind << 8 | s->flags;

	return crc32c_update(crc32c_u64(~0u, head), data, s->bytes);
}

/* raft_log_end: data_tail moves, by less than a round. */
static void raft_log_end(struct raft *r, uint64_t tail)
{
	r->data_tail = tail;
	if (tail < r->data_lap)
		r->data_lap -= r->config.bytes_max;
	else if (tail - r->data_lap >= r->config.bytes_max)
		r->data_lap += r->config.bytes_max;
}

/* raft_log_place: where `bytes` in one piece would go. */
static uint64_t raft_log_place(const struct raft *r, uint32_t bytes)
{
	uint64_t next_lap = r->data_lap + r->config.bytes_max;

	return r->data_tail + bytes <= next_lap ? r->data_tail : next_lap;
}

bool raft_log_room(const struct raft *r, uint32_t bytes)
{
	if (r->held || r->last - r->base >= r->config.entries_max)
		return false;
	return raft_log_place(r, bytes) + bytes - r->data_head <= r->config.bytes_max;
}

static void raft_log_conf_of(const struct raft *r, uint64_t index, struct raft_conf *ret_conf)
{
	const struct raft_slot *s = raft_log_slot(r, index);

	must(raft_conf_decode(raft_log_data(r, s->offset), ret_conf));
}

void raft_log_append(struct raft *r, const struct raft_entry *e, struct raft_actions *a)
{
	struct raft_slot *s = raft_log_slot(r, r->last + 1);
	uint64_t offset = raft_log_place(r, e->bytes);
	struct raft_conf conf;
	uint8_t *data;

	must(e->index == r->last + 1);
	must(e->term >= raft_log_term(r, r->last));
	must_dbg(raft_log_room(r, e->bytes));
	*s = (struct raft_slot) { .term = e->term,
				  .bytes = e->bytes,
				  .kind = e->kind,
				  .flags = e->flags,
				  .offset = offset };
	raft_log_end(r, offset + e->bytes);
	data = raft_log_data(r, offset);
	if (e->bytes)
		memcpy(data, e->data, e->bytes);
	store_u32(raft_log_crc_at(r, s), raft_log_crc(s, data));
	r->last++;
	if (e->flags & RAFT_STRIPPED)
		r->stripped++;
	if (a) {
		struct raft_record *record = raft_persist(r, a, RAFT_RECORD_ENTRY);

		record->entry = *e;
		record->entry.data = data;
		s->seq = r->persist_next - 1;
	}
	if (e->kind == RAFT_ENTRY_CONF) {
		raft_log_conf_of(r, r->last, &conf);
		raft_conf_set(r, &conf, r->last);
	}
}

void raft_log_add(struct raft *r, enum raft_entry_kind kind, const uint8_t *data, uint32_t bytes,
		  struct raft_actions *a)
{
	struct raft_entry e = { .index = r->last + 1,
				.term = r->term,
				.kind = (uint8_t)kind,
				.bytes = (uint16_t)bytes,
				.data = data };

	raft_log_append(r, &e, a);
}

uint64_t raft_log_conf_at(const struct raft *r, uint64_t index, struct raft_conf *ret_conf)
{
	while (index > r->base && raft_log_slot(r, index)->kind != RAFT_ENTRY_CONF)
		index--;
	if (index > r->base) {
		raft_log_conf_of(r, index, ret_conf);
		return index;
	}
	*ret_conf = r->base_conf;
	return r->base_conf_index;
}

void raft_log_truncate(struct raft *r, uint64_t last)
{
	bool conf = false;

	must(last >= r->commit);
	must(last >= r->base);
	for (; r->last > last; r->last--) {
		struct raft_slot *s = raft_log_slot(r, r->last);

		raft_log_end(r, s->offset);
		conf = conf || s->kind == RAFT_ENTRY_CONF;
		if (s->flags & RAFT_STRIPPED)
			r->stripped--;
		r->counters.entries_truncated++;
	}
	r->durable = min_u64(r->durable, r->last);
	r->matched = min_u64(r->matched, r->last);
	if (conf) { /* the one before takes force again */
		struct raft_conf before;
		uint64_t index = raft_log_conf_at(r, r->last, &before);

		raft_conf_set(r, &before, index);
	}
}

void raft_log_compact(struct raft *r, uint64_t index)
{
	/* Most often all that counts is in the last one. */
	bool plain = r->conf_index <= r->base && r->stripped == 0;

	must(index > r->base);
	must(index <= r->last);
	for (uint64_t i = plain ? index : r->base + 1; i <= index; i++) {
		const struct raft_slot *s = raft_log_slot(r, i);

		if (s->kind == RAFT_ENTRY_CONF) {
			raft_log_conf_of(r, i, &r->base_conf);
			r->base_conf_index = i;
		}
		if (s->flags & RAFT_STRIPPED)
			r->stripped--;
		r->base_term = s->term;
		r->data_head = s->offset + s->bytes;
	}
	r->base = index;
	if (r->base == r->last)
		r->data_head = r->data_tail;
}

void raft_log_reset(struct raft *r, uint64_t index, uint32_t term)
{
	r->base = r->last = index;
	r->base_term = term;
	r->data_head = r->data_tail;
	r->stripped = 0;
	r->durable = min_u64(r->durable, index - 1);
}

void raft_log_durable(struct raft *r)
{
	if (r->durable < r->base) {
		if (r->base_seq > r->durable_seq)
			return;
		r->durable = r->base;
	}
	while (r->durable < r->last && raft_log_slot(r, r->durable + 1)->seq <= r->durable_seq)
		r->durable++;
}

void raft_peek(const struct raft *r, uint64_t index, struct raft_entry *ret_entry)
{
	const struct raft_slot *s = raft_log_slot(r, index);

	must(index > r->base);
	must(index <= r->last);
	*ret_entry = (struct raft_entry) { .index = index,
					   .term = s->term,
					   .kind = s->kind,
					   .flags = s->flags,
					   .bytes = s->bytes,
					   .data = raft_log_data(r, s->offset) };
}

/* An entry may stay here for days before a returning follower needs it, so it has a checksum. */
void raft_verify_entry(const struct raft *r, const struct raft_entry *peeked)
{
	const struct raft_slot *s = raft_log_slot(r, peeked->index);
	bool memory_is_intact = raft_log_crc(s, peeked->data) == load_u32(raft_log_crc_at(r, s));

	must(memory_is_intact); /* the dataplane reports this expression as damaged memory */
}

void raft_entry(const struct raft *r, uint64_t index, struct raft_entry *ret_entry)
{
	raft_peek(r, index, ret_entry);
	raft_verify_entry(r, ret_entry);
}

void raft_hold_log(struct raft *r, bool hold)
{
	r->held = hold;
}

uint64_t raft_bytes_after(const struct raft *r, uint64_t index)
{
	uint64_t first = max_u64(index, r->base) + 1;

	if (first > r->last)
		return 0;
	return r->data_tail - raft_log_slot(r, first)->offset + (r->last + 1 - first) * RECORD_ROOM;
}

uint64_t raft_entry_seq(const struct raft *r, uint64_t index)
{
	must(index > r->base && index <= r->last);
	return raft_log_slot(r, index)->seq;
}

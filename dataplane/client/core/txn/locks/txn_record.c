/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The value of a committed transaction's main record:
 *
 *   0  u8 format (1)   1  u8 number of separate records of values   2  u16 number of writes
 *
 * One item follows for each write:
 *
 *   0  u8 enum txn_change   1  u8 enum edit_timing   2  u16 key bytes   4  u32 value bytes
 *   8  u64 ms   16  the key, and the value unless there are records of values
 *
 * The records of values hold their concatenation, cut into parts of BODY_BYTES_MAX.
 */
#include <stdlib.h>

#include "dataplane/client/core/txn/txn_priv.h"
#include "replication/core/txn/excerpt.h"

#define FORMAT	     1u
#define HEADER_BYTES TXN_RECORD_HEAD_BYTES
#define ITEM_BYTES   TXN_RECORD_ITEM_BYTES

_Static_assert(TXN_ITEMS_MAX <= TXN_RECORD_ITEMS_MAX, "a node finds every item");

uint32_t txn_record_bytes(uint32_t writes, uint32_t key_bytes, uint32_t value_bytes)
{
	uint32_t bytes = HEADER_BYTES + writes * ITEM_BYTES + key_bytes;

	return value_bytes > TXN_SPLIT_BYTES ? max_u32(bytes, value_bytes) : bytes + value_bytes;
}

uint32_t txn_unlock_bytes(const struct txn_item *item)
{
	const struct txn_write *w = &item->write;
	uint32_t header = w->change == TXN_PUT && w->timing == EDIT_CLEAR ? 0 : EDIT_HEAD_BYTES;

	return item->key_bytes + header +
	       (w->value_bytes > VALUE_BYTES_MAX ? META_REFERENCE_BYTES : w->value_bytes);
}

/* A committed write must not fail, so everything that a node would refuse is checked here. */
static enum status check_write(const struct txn_item *item)
{
	const struct txn_write *w = &item->write;

	if (w->change > TXN_TOUCH || w->timing >= EDIT_TIMING_COUNT || w->ms > DEADLINE_MS_MAX ||
	    (w->change != TXN_PUT && w->value_bytes != 0) || item->key_bytes == 0 ||
	    lock_is_record(item->key, item->key_bytes))
		return STATUS_BAD_REQUEST;
	if (item->key_bytes > KEY_BYTES_MAX || txn_unlock_bytes(item) > UPDATE_BYTES_MAX)
		return STATUS_TOO_LARGE;
	return STATUS_OK;
}

static void encode_items(struct txn_job *j)
{
	uint8_t *header = j->record[LOCK_RECORD_MAIN].data, *out = header + HEADER_BYTES;
	uint8_t *values = j->record[LOCK_RECORD_VALUES].data;
	uint8_t **value = j->split ? &values : &out;
	uint16_t count = 0;

	for (struct txn_item *item = j->items; item < j->items + j->count; item++) {
		struct txn_write *w = &item->write;

		if (w->change == TXN_UNCHANGED)
			continue;
		out[0] = w->change;
		out[1] = w->timing;
		store_u16(out + 2, item->key_bytes);
		store_u32(out + 4, w->value_bytes);
		store_u64(out + 8, w->ms);
		memcpy(out + ITEM_BYTES, item->key, item->key_bytes);
		out += ITEM_BYTES + item->key_bytes;
		if (w->value_bytes != 0)
			w->value = memcpy(*value, w->value, w->value_bytes);
		*value += w->value_bytes;
		count++;
	}
	header[0] = FORMAT;
	header[1] = j->split;
	store_u16(header + 2, count);
}

enum status txn_record_encode(struct txn_job *j)
{
	uint64_t bytes = HEADER_BYTES, values = 0;

	for (const struct txn_item *item = j->items; item < j->items + j->count; item++) {
		enum status status = check_write(item);

		if (status != STATUS_OK)
			return status;
		bytes += item->write.change != TXN_UNCHANGED ? ITEM_BYTES + item->key_bytes : 0;
		values += item->write.value_bytes;
	}
	if (values > TXN_VALUES_BYTES_MAX)
		return STATUS_TOO_LARGE;
	j->split = values > j->client->config.split_bytes
			   ? (uint8_t)((values - 1) / BODY_BYTES_MAX + 1)
			   : 0;
	if (j->split && !txn_buffer_resize(&j->record[LOCK_RECORD_VALUES], (uint32_t)values))
		return STATUS_BUSY;
	if (!txn_buffer_resize(&j->record[LOCK_RECORD_MAIN],
			       (uint32_t)(j->split ? bytes : bytes + values)))
		return STATUS_BUSY;
	encode_items(j);
	return STATUS_OK;
}

uint8_t txn_record_split(const struct txn_buffer *record)
{
	uint32_t split = record->bytes >= HEADER_BYTES ? record->data[1] : 0;

	return (uint8_t)min_u32(split, TXN_VALUES_BYTES_MAX / BODY_BYTES_MAX);
}

/* Removes `bytes` from the start of `in` and returns them, or NULL if there are too few. */
static const uint8_t *consume(struct txn_buffer *in, uint32_t bytes)
{
	if (in->bytes < bytes)
		return NULL;
	in->data += bytes;
	in->bytes -= bytes;
	return in->data - bytes;
}

enum status txn_record_decode(struct txn_job *j)
{
	struct txn_buffer in = j->record[LOCK_RECORD_MAIN], values = j->record[LOCK_RECORD_VALUES];
	const uint8_t *header = consume(&in, HEADER_BYTES);
	uint32_t count = header && header[0] == FORMAT ? load_u16(header + 2) : 0;

	if (count == 0 || count > TXN_ITEMS_MAX)
		return STATUS_BAD_REQUEST;
	j->items = calloc(count, sizeof(*j->items));
	if (!j->items)
		return STATUS_BUSY;
	j->count = count;
	for (struct txn_item *item = j->items; item < j->items + count; item++) {
		const uint8_t *at = consume(&in, ITEM_BYTES);

		if (!at)
			return STATUS_BAD_REQUEST;
		item->lock = ITEM_UNSURE;
		item->key_bytes = load_u16(at + 2);
		item->key = consume(&in, item->key_bytes);
		item->write = (struct txn_write) { .change = at[0],
						   .timing = at[1],
						   .value_bytes = load_u32(at + 4),
						   .ms = load_u64(at + 8) };
		item->write.value = consume(j->split ? &values : &in, item->write.value_bytes);
		if (!item->key || !item->write.value || check_write(item) != STATUS_OK)
			return STATUS_BAD_REQUEST;
	}
	return STATUS_OK;
}

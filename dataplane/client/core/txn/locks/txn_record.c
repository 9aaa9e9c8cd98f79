/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes and decodes a committed transaction's records (replication/core/txn/record.h). */
#include <stdlib.h>

#include "dataplane/client/core/txn/txn_priv.h"
#include "replication/core/txn/record.h"

#define HEADER_BYTES TXN_RECORD_HEAD_BYTES
#define ITEM_BYTES   TXN_RECORD_ITEM_BYTES

#define SPLIT_MAX 8u /* records of values with TXN_RECORD_ITEMS */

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
enum status txn_record_check(const struct txn_item *item)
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

void txn_record_put_item(const struct txn_item *item, uint8_t *out)
{
	out[0] = item->write.change;
	out[1] = item->write.timing;
	store_u16(out + 2, item->key_bytes);
	store_u32(out + 4, item->write.value_bytes);
	store_u64(out + 8, item->write.ms);
}

struct txn_item txn_record_get_item(const uint8_t *in)
{
	return (struct txn_item) { .lock = ITEM_UNSURE,
				   .key_bytes = load_u16(in + 2),
				   .write = { .change = in[0],
					      .timing = in[1],
					      .value_bytes = load_u32(in + 4),
					      .ms = load_u64(in + 8) } };
}

/* Copies the values into the records, and the items too unless there are lists. */
static void encode_items(struct txn_job *j)
{
	uint8_t *out = j->record[LOCK_RECORD_MAIN].data + HEADER_BYTES;
	uint8_t *values = j->record[LOCK_RECORD_VALUES].data;
	uint8_t **value = j->split ? &values : &out;

	for (struct txn_item *item = j->items; item < j->items + j->count; item++) {
		struct txn_write *w = &item->write;

		if (w->change == TXN_UNCHANGED)
			continue;
		if (j->list_count == 0) {
			txn_record_put_item(item, out);
			memcpy(out + ITEM_BYTES, item->key, item->key_bytes);
			out += ITEM_BYTES + item->key_bytes;
		}
		if (w->value_bytes != 0)
			w->value = memcpy(*value, w->value, w->value_bytes);
		*value += w->value_bytes;
	}
}

enum status txn_record_encode(struct txn_job *j)
{
	const struct txn_client_config *config = &j->client->config;
	struct txn_buffer *main = &j->record[LOCK_RECORD_MAIN];
	uint64_t items = 0, values = 0;
	uint32_t writes = 0;

	for (const struct txn_item *item = j->items; item < j->items + j->count; item++) {
		enum status status = txn_record_check(item);

		if (status != STATUS_OK)
			return status;
		if (item->write.change == TXN_UNCHANGED)
			continue;
		writes++;
		items += ITEM_BYTES + item->key_bytes;
		values += item->write.value_bytes;
	}
	if (values > TXN_BULK_BYTES_MAX)
		return STATUS_TOO_LARGE;
	const bool has_lists = writes > (config->list_items ? config->list_items : TXN_ITEMS_MAX) ||
			       values > SPLIT_MAX * BODY_BYTES_MAX;
	const bool is_split = values > (has_lists ? 0 : config->split_bytes);
	const uint64_t bytes = HEADER_BYTES + (has_lists ? 0 : items) + (is_split ? 0 : values);

	j->split = is_split ? (uint8_t)((values - 1) / BODY_BYTES_MAX + 1) : 0;
	j->list_count = 0;
	if (is_split && !txn_buffer_resize(&j->record[LOCK_RECORD_VALUES], (uint32_t)values))
		return STATUS_BUSY;
	if (!txn_buffer_resize(main, (uint32_t)bytes) || (has_lists && !txn_lists_encode(j)))
		return STATUS_BUSY;
	main->data[0] = has_lists ? TXN_RECORD_LISTS : TXN_RECORD_ITEMS;
	main->data[1] = j->split;
	store_u16(main->data + 2, has_lists ? j->list_count : (uint16_t)writes);
	encode_items(j);
	return STATUS_OK;
}

struct txn_buffer txn_record_contents(const struct txn_job *j, uint32_t index,
				      uint32_t *ret_earlier)
{
	const uint32_t value_bytes = j->split ? j->record[LOCK_RECORD_VALUES].bytes : 0;
	struct txn_buffer list;

	if (index == LOCK_RECORD_MAIN) {
		*ret_earlier = value_bytes + (j->list_count ? j->lists.bytes : 0);
		return j->record[LOCK_RECORD_MAIN];
	}
	if (index <= j->split) {
		*ret_earlier = (index - LOCK_RECORD_VALUES) * BODY_BYTES_MAX;
		return (struct txn_buffer) { j->record[LOCK_RECORD_VALUES].data + *ret_earlier,
					     min_u32(value_bytes - *ret_earlier, BODY_BYTES_MAX) };
	}
	list = txn_lists_get(j, index - j->split - 1);
	*ret_earlier = value_bytes + (uint32_t)(list.data - j->lists.data);
	return list;
}

void txn_record_count(struct txn_job *j)
{
	const struct txn_buffer *main = &j->record[LOCK_RECORD_MAIN];

	j->split = j->list_count = 0;
	if (main->bytes < HEADER_BYTES)
		return;
	j->split = (uint8_t)min_u32(main->data[1], LOCK_VALUE_RECORDS_MAX);
	if (main->data[0] == TXN_RECORD_LISTS)
		j->list_count = (uint8_t)min_u32(load_u16(main->data + 2), LOCK_LISTS_MAX);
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
	uint32_t count = header && header[0] == TXN_RECORD_ITEMS ? load_u16(header + 2) : 0;

	if (j->list_count != 0)
		return txn_lists_decode(j);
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
		*item = txn_record_get_item(at);
		item->key = consume(&in, item->key_bytes);
		item->write.value = consume(j->split ? &values : &in, item->write.value_bytes);
		if (!item->key || !item->write.value || txn_record_check(item) != STATUS_OK)
			return STATUS_BAD_REQUEST;
	}
	return STATUS_OK;
}

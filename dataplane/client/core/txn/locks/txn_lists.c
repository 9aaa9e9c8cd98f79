/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes and decodes the lists of a large transaction (replication/core/txn/record.h). */
#include <stdlib.h>

#include "dataplane/client/core/txn/txn_priv.h"
#include "replication/core/txn/record.h"

#define ENTRY_AND_KEY_MAX (TXN_LIST_ENTRY_BYTES + KEY_BYTES_MAX)

_Static_assert((BODY_BYTES_MAX - TXN_LIST_HEAD_BYTES) / ENTRY_AND_KEY_MAX * LOCK_LISTS_MAX >=
		       TXN_BULK_KEYS_MAX,
	       "the lists hold every transaction");

/* The items from..end - 1, of which `count` are written and form a list of `bytes`. */
struct span {
	uint32_t from, end, count, bytes;
};

/* Returns the longest list that starts at this item. Its count is 0 if no write remains. */
static struct span span_from(const struct txn_job *j, uint32_t from)
{
	const uint32_t count_max = j->client->config.list_items;
	struct span s = { from, from, 0, TXN_LIST_HEAD_BYTES };

	for (; s.end < j->count && (count_max == 0 || s.count < count_max); s.end++) {
		const struct txn_item *item = &j->items[s.end];
		const uint32_t bytes = TXN_LIST_ENTRY_BYTES + item->key_bytes;

		if (item->write.change == TXN_UNCHANGED)
			continue;
		if (s.bytes + bytes > BODY_BYTES_MAX)
			break;
		s.count++;
		s.bytes += bytes;
	}
	return s;
}

static void encode_list(const struct txn_job *j, struct span s, uint8_t *list, uint32_t *value_at)
{
	uint32_t key_at = (uint32_t)txn_list_entry_at(s.count);
	uint8_t *entry = list + TXN_LIST_HEAD_BYTES;

	store_u32(list, s.count);
	store_u32(list + TXN_LIST_SIZE_AT, s.bytes);
	for (const struct txn_item *item = j->items + s.from; item < j->items + s.end; item++) {
		if (item->write.change == TXN_UNCHANGED)
			continue;
		txn_record_put_item(item, entry);
		store_u32(entry + TXN_LIST_KEY_AT, key_at);
		store_u32(entry + TXN_LIST_VALUE_AT, *value_at);
		memcpy(list + key_at, item->key, item->key_bytes);
		entry += TXN_LIST_ENTRY_BYTES;
		key_at += item->key_bytes;
		*value_at += item->write.value_bytes;
	}
}

bool txn_lists_encode(struct txn_job *j)
{
	uint32_t bytes = 0, at = 0, value_at = 0;

	for (struct span s = span_from(j, 0); s.count != 0; s = span_from(j, s.end))
		bytes += s.bytes;
	if (!txn_buffer_resize(&j->lists, bytes))
		return false;
	for (struct span s = span_from(j, 0); s.count != 0; s = span_from(j, s.end)) {
		must(j->list_count < LOCK_LISTS_MAX);
		encode_list(j, s, j->lists.data + at, &value_at);
		at += s.bytes;
		j->list_count++;
	}
	return true;
}

/* Removes the first list from *rest. Returns an empty buffer if there is none, or it is invalid. */
static struct txn_buffer take_list(struct txn_buffer *rest)
{
	struct txn_buffer list = { rest->data, 0 };

	if (rest->bytes < TXN_LIST_HEAD_BYTES)
		return list;
	const uint32_t bytes = load_u32(list.data + TXN_LIST_SIZE_AT);

	if (bytes > rest->bytes || txn_list_entry_at(load_u32(list.data)) > bytes)
		return list;
	list.bytes = bytes;
	*rest = (struct txn_buffer) { rest->data + bytes, rest->bytes - bytes };
	return list;
}

struct txn_buffer txn_lists_get(const struct txn_job *j, uint32_t index)
{
	struct txn_buffer rest = j->lists;

	while (index-- > 0)
		(void)take_list(&rest);
	return take_list(&rest);
}

static bool contains(struct txn_buffer buffer, uint32_t at, uint32_t bytes)
{
	return (uint64_t)at + bytes <= buffer.bytes;
}

/* Appends the list's items to the job. Returns false if one is invalid. */
static bool decode_list(struct txn_job *j, struct txn_buffer list)
{
	const struct txn_buffer values = j->record[LOCK_RECORD_VALUES];

	for (uint32_t i = 0; i < load_u32(list.data); i++) {
		const uint8_t *entry = list.data + txn_list_entry_at(i);
		const uint32_t key_at = load_u32(entry + TXN_LIST_KEY_AT);
		const uint32_t value_at = load_u32(entry + TXN_LIST_VALUE_AT);
		struct txn_item item = txn_record_get_item(entry);

		if (!contains(list, key_at, item.key_bytes) ||
		    !contains(values, value_at, item.write.value_bytes))
			return false;
		item.key = list.data + key_at;
		item.write.value = item.write.value_bytes != 0 ? values.data + value_at : item.key;
		if (txn_record_check(&item) != STATUS_OK)
			return false;
		j->items[j->count++] = item;
	}
	return true;
}

enum status txn_lists_decode(struct txn_job *j)
{
	struct txn_buffer rest = j->lists, list;
	uint64_t count = 0;

	while ((list = take_list(&rest)).bytes != 0)
		count += load_u32(list.data);
	if (rest.bytes != 0 || count == 0 || count > TXN_BULK_KEYS_MAX)
		return STATUS_BAD_REQUEST;
	j->items = calloc(count, sizeof(*j->items));
	if (!j->items)
		return STATUS_BUSY;
	for (rest = j->lists; (list = take_list(&rest)).bytes != 0;)
		if (!decode_list(j, list))
			return STATUS_BAD_REQUEST;
	return STATUS_OK;
}

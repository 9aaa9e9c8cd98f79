/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/store/txn_item.h"

#include "mgmt/redis/store/alarm.h"
#include "mgmt/redis/store/layout.h"
#include "replication/core/time_units.h"

/* With a TTL, the value of such a key may have to be padded (layout_encode). */
static bool may_need_padding(struct text name)
{
	return name.bytes + CAIRN_VALUE_BYTES_MAX > CAIRN_EDIT_BYTES_MAX;
}

uint8_t txn_item_access(struct text name, enum item_knowledge needs, bool writes)
{
	uint8_t access = writes ? TXN_WRITE : 0;

	if (needs == ITEM_NOTHING)
		return access;
	if (needs == ITEM_VALUE || (writes && may_need_padding(name)))
		return access | TXN_READ;
	return access | TXN_STAT;
}

void txn_item_load(struct item *item, const struct txn_key *k)
{
	if (!(k->access & (TXN_STAT | TXN_READ)))
		return;
	item->known = k->access & TXN_READ ? ITEM_VALUE : ITEM_EXPIRY;
	item->exists = item->existed = k->exists;
	if (!k->exists)
		return;
	item->version = txn_item_version(k->version);
	item->left_ms = (int64_t)k->ttl_ms;
	if (item->known == ITEM_VALUE && k->value_bytes > 0)
		layout_decode(item, (struct text) { k->value, k->value_bytes });
}

bool txn_item_store(const struct item *item, struct txn_key *k, struct buffer *values,
		    size_t bytes_max)
{
	struct text name = { k->key, k->key_bytes };
	bool rewrites = may_need_padding(name);
	struct buffer buf = { 0 };

	must(item->relied <= item->known);
	/* WATCH must notice a key that was created and deleted, so that needs a tombstone. */
	if (!item_differs(item) && !item->new_value)
		return true;
	k->write.change = !item->exists			? TXN_DELETE
			  : item->new_value || rewrites ? TXN_PUT
							: TXN_TOUCH;
	k->was_put = item->new_value;
	k->write.timing = (uint8_t)item->deadline.expiry;
	k->write.ms = min_u64((uint64_t)item->deadline.ms, CAIRN_TIME_MAX / NSEC_PER_MSEC);
	if (k->write.change != TXN_PUT)
		return true;
	if (k->write.timing == EDIT_KEEP && item->left_ms == 0)
		k->write.timing = EDIT_CLEAR;
	struct text value = layout_encode(item, name, k->write.timing != EDIT_CLEAR, &buf);
	bool fits = values->bytes + value.bytes <= bytes_max;

	if (fits) {
		/* Reserving the maximum keeps the earlier values in place. */
		k->write.value = buffer_reserve(values, bytes_max - values->bytes);
		k->write.value_bytes = (uint32_t)value.bytes;
		buffer_add(values, value);
	}
	buffer_free(&buf);
	return fits;
}

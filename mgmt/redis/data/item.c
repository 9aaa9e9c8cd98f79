/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/data/item.h"

#include <stdlib.h>

#include "replication/core/expiry/lease_record.h"

static void rely(struct item *i, enum item_knowledge on)
{
	if (on > i->relied)
		i->relied = on;
}

bool item_exists(struct item *i, bool likely)
{
	if (i->changes > 0)
		return i->exists;
	if (i->known == ITEM_NOTHING && i->relied == ITEM_NOTHING)
		i->exists = i->existed = likely;
	rely(i, ITEM_EXISTENCE);
	return i->exists;
}

enum item_type item_type(struct item *i)
{
	if (!item_exists(i, true))
		return ITEM_NONE;
	if (!i->new_value)
		rely(i, ITEM_VALUE);
	return i->type;
}

struct text item_value(struct item *i)
{
	return item_type(i) == ITEM_NONE ? text_of("") : i->value;
}

int64_t item_left_ms(struct item *i, int64_t now_ms)
{
	if (!item_exists(i, true) || i->deadline.expiry == CAIRN_EXPIRY_CLEAR)
		return 0;
	if (i->deadline.expiry == CAIRN_EXPIRY_IN)
		return i->deadline.ms;
	/* Only the cluster decides that an expiry time has passed; the local clock does not. */
	if (i->deadline.expiry == CAIRN_EXPIRY_AT)
		return max_i64(i->deadline.ms - now_ms, 1);
	rely(i, ITEM_EXPIRY);
	return (int64_t)lease_visible_ttl((uint64_t)i->left_ms);
}

struct cairn_version item_version(struct item *i)
{
	must(i->changes == 0);
	if (!item_exists(i, true))
		return (struct cairn_version) { 0 };
	rely(i, ITEM_EXPIRY);
	return i->version;
}

bool item_has_version(struct item *i, struct cairn_version version)
{
	return i->changes == 0 && cairn_version_compare(item_version(i), version) == 0;
}

void item_drop_index(struct item *i)
{
	free(i->own_fields);
	i->fields = i->own_fields = NULL;
	i->scans = 0;
}

void item_set(struct item *i, enum item_type type, struct text value, struct item_expiry d)
{
	item_drop_index(i);
	i->changes++;
	i->splices = NULL;
	i->exists = i->new_value = true;
	i->type = type;
	i->value = value;
	if (d.expiry != CAIRN_EXPIRY_KEEP)
		i->deadline = d;
}

void item_copy(struct item *i, enum item_type type, struct text value, struct item_expiry d)
{
	i->own.bytes = 0;
	buffer_add(&i->own, value);
	item_set(i, type, buffer_text(&i->own), d);
}

uint8_t *item_splice(struct item *i, enum item_type type, size_t at, size_t removed, size_t added)
{
	const struct text old = item_value(i);
	struct splice_changes *splices = i->splices;

	if (old.data != i->own.data) {
		i->own.bytes = 0;
		buffer_add(&i->own, old);
	}
	buffer_reserve(&i->own, added > removed ? added - removed : 0);
	uint8_t *place = i->own.data + at;

	if (added != removed)
		memmove(place + added, place + removed, old.bytes - at - removed);
	i->own.bytes = old.bytes + added - removed;
	item_set(i, type, (struct text) { i->own.data, i->own.bytes }, ITEM_KEEP);
	i->splices = splices;
	if (splices)
		splice_changes_add(splices,
				   (struct splice_change) { (uint32_t)at, (uint32_t)removed,
							    (uint32_t)added });
	return place;
}

uint8_t *item_edit(struct item *i, size_t at, size_t end)
{
	const size_t bytes = item_value(i).bytes, from = min_u64(at, bytes);
	const size_t kept = min_u64(end, bytes) - from;

	memset(item_splice(i, ITEM_STRING, from, kept, end - from) + kept, 0, end - from - kept);
	return i->own.data;
}

void item_expire(struct item *i, struct item_expiry d)
{
	if (d.expiry != CAIRN_EXPIRY_CLEAR && d.ms <= 0) {
		item_delete(i);
		return;
	}
	i->changes++;
	i->deadline = d;
}

void item_delete(struct item *i)
{
	item_drop_index(i);
	i->changes++;
	i->splices = NULL;
	i->exists = false;
	i->deadline = ITEM_CLEAR;
}

void item_assign(struct item *to, struct item *from, int64_t now_ms)
{
	int64_t left_ms = item_left_ms(from, now_ms);

	if (item_type(from) == ITEM_NONE)
		item_delete(to);
	else
		item_copy(to, from->type, from->value, left_ms ? item_in(left_ms) : ITEM_CLEAR);
}

bool item_differs(const struct item *i)
{
	bool was_absent = (i->known != ITEM_NOTHING || i->relied != ITEM_NOTHING) && !i->existed;

	return i->changes > 0 && (i->exists || !was_absent);
}

void item_own(struct item *i)
{
	if (!i->exists)
		i->value = text_of("");
	if (!i->exists || !i->new_value || i->value.data == i->own.data)
		return;
	i->own.bytes = 0;
	buffer_add(&i->own, i->value);
	i->value = buffer_text(&i->own);
}

void item_save(struct item *i, struct item *ret_saved)
{
	*ret_saved = *i;
	ret_saved->own_fields = NULL;
	i->own = (struct buffer) { .account = i->own.account };
}

void item_restore(struct item *i, const struct item *saved)
{
	enum item_knowledge relied = i->relied;
	size_t work = i->work;

	item_free(i);
	*i = *saved;
	i->relied = relied;
	i->work = work;
	i->splices = NULL;
}

void item_keep(struct item *i, struct item *saved)
{
	if (i->own.data)
		item_free(saved);
	else
		i->own = saved->own;
}

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The values of a large transaction are in other records than their keys, and so possibly at
 * another worker. A signed ticket shows that worker which bytes belong to the key.
 */
#include "dataplane/shards/locks/excerpt.h"

#include "dataplane/auth/guard.h"
#include "dataplane/log/integrity.h"
#include "replication/core/txn/excerpt.h"

/* The value of a record in this worker's store. */
struct source {
	struct log *log;
	const uint8_t *data; /* NULL if the value is large */
	uint32_t body, bytes;
};

static bool open_record(struct shards *s, const struct wire_message *m, struct source *ret)
{
	const struct bodies *bodies = s->log->bodies;
	uint64_t hash = store_hash(s->store, m->key, m->key_bytes);
	const struct entry *e = integrity_check_found(
		s->log, hash, store_find(s->store, hash, m->key, m->key_bytes));
	struct reference r;
	struct value v;

	if (!e || !entry_exists(e) || !value_is_record(e->flags, entry_value(e)))
		return false;
	v = value_plain(value_of_entry(e));
	*ret = (struct source) { .log = s->log, .data = v.data, .bytes = v.bytes };
	if (v.flags == 0)
		return true;
	if (!reference_decode(entry_value(e), &r))
		return false;
	*ret = (struct source) { s->log, NULL, body_find(bodies, r.name), r.bytes };
	return ret->body != BODY_NONE && body_is_whole(bodies, ret->body) &&
	       !body_at(bodies, ret->body)->is_corrupt && !body_at(bodies, ret->body)->is_spilled;
}

/* Returns false if the range exceeds the value. */
static bool copy(const struct source *from, uint64_t offset, uint8_t *out, uint32_t bytes)
{
	if (offset + bytes > from->bytes)
		return false;
	if (from->data) {
		memcpy(out, from->data + offset, bytes);
		return true;
	}
	for (uint32_t done = 0, step; done < bytes; done += step) {
		uint32_t piece = (uint32_t)((offset + done) / PIECE_BYTES);
		uint32_t skip = (uint32_t)((offset + done) % PIECE_BYTES);

		step = min_u32(bytes - done, PIECE_BYTES - skip);
		integrity_check_piece(from->log, from->body, piece);
		memcpy(out + done, body_piece(from->log->bodies, from->body, piece) + skip, step);
	}
	return true;
}

static void sign(const struct shards *s, uint64_t id, struct get_many_key key,
		 struct excerpt_ticket *t)
{
	uint8_t text[20 + KEY_BYTES_MAX];

	if (!s->base->guard || !s->base->guard->keys) /* every client may read the whole record */
		return;
	store_u64(text, id);
	store_u32(text + 8, t->start);
	store_u32(text + 12, t->end);
	store_u32(text + 16, t->is_split);
	memcpy(text + 20, key.data, key.bytes);
	crypto_derive(s->base->guard->keys->node.credential.secret[0], "cairn excerpt", text,
		      20u + key.bytes, t->signature, sizeof(t->signature));
}

/* Leaves zeros if the record has no valid item for the key. */
static void find_item(const struct source *main, struct get_many_key key, uint8_t *item,
		      struct excerpt_ticket *t)
{
	uint8_t head[TXN_RECORD_HEAD_BYTES] = { 0 }, name[KEY_BYTES_MAX];
	uint64_t at = sizeof(head), values = 0;

	(void)copy(main, 0, head, sizeof(head));
	for (uint32_t left = min_u32(load_u16(head + 2), TXN_RECORD_ITEMS_MAX);
	     left != 0 && copy(main, at, item, TXN_RECORD_ITEM_BYTES); left--) {
		const uint64_t key_at = at + TXN_RECORD_ITEM_BYTES;
		const uint32_t bytes = load_u32(item + 4);

		at = key_at + load_u16(item + 2);
		t->is_split = head[1] != 0;
		t->start = t->offset = (uint32_t)(t->is_split ? values : at);
		t->end = t->start + bytes;
		if (load_u16(item + 2) == key.bytes && copy(main, key_at, name, key.bytes) &&
		    memcmp(name, key.data, key.bytes) == 0)
			return;
		*(t->is_split ? &values : &at) += bytes;
	}
	memset(item, 0, TXN_RECORD_ITEM_BYTES);
	*t = (struct excerpt_ticket) { 0 };
}

/* Returns the order of the list's entry relative to the key. An invalid entry is higher. */
static int compare_entry(const struct source *list, uint32_t index, struct get_many_key key,
			 uint8_t entry[TXN_LIST_ENTRY_BYTES])
{
	uint8_t name[KEY_BYTES_MAX];
	uint32_t bytes;
	int order;

	if (!copy(list, txn_list_entry_at(index), entry, TXN_LIST_ENTRY_BYTES))
		return 1;
	bytes = load_u16(entry + 2);
	if (bytes > sizeof(name) || !copy(list, load_u32(entry + TXN_LIST_KEY_AT), name, bytes))
		return 1;
	order = memcmp(name, key.data, min_u32(bytes, key.bytes));
	return order != 0 ? order : (int)bytes - (int)key.bytes;
}

/* Like find_item, for a list. */
static void find_entry(const struct source *list, struct get_many_key key, uint8_t *item,
		       struct excerpt_ticket *t)
{
	uint8_t head[TXN_LIST_HEAD_BYTES] = { 0 }, entry[TXN_LIST_ENTRY_BYTES];

	(void)copy(list, 0, head, sizeof(head));
	memset(item, 0, TXN_RECORD_ITEM_BYTES);
	for (uint32_t low = 0, end = load_u32(head); low < end;) {
		const uint32_t middle = low + (end - low) / 2;
		const int order = compare_entry(list, middle, key, entry);

		if (order == 0) {
			memcpy(item, entry, TXN_RECORD_ITEM_BYTES);
			t->is_split = true;
			t->start = t->offset = load_u32(entry + TXN_LIST_VALUE_AT);
			t->end = t->start + load_u32(entry + 4);
			return;
		}
		if (order < 0)
			low = middle + 1;
		else
			end = middle;
	}
}

/* Returns the number of lists that a main record names. */
static uint8_t count_lists(const struct source *main)
{
	uint8_t head[TXN_RECORD_HEAD_BYTES];

	return copy(main, 0, head, sizeof(head)) && head[0] == TXN_RECORD_LISTS ? head[2] : 0;
}

uint32_t excerpt_serve(struct shards *s, const struct wire_message *m, uint8_t *out,
		       uint32_t bytes_max)
{
	const uint8_t record = m->key[LOCK_RECORD_KEY_BYTES - 1];
	const uint64_t id = lock_record_id(m->key);
	struct excerpt_ticket t = { 0 }, shown;
	struct source source;
	uint32_t at = 0, offset, bytes;
	struct get_many_key key = get_many_next_key(m->value, &at), ticket;

	if (!open_record(s, m, &source))
		return 0;
	if (at == m->value_bytes && record == LOCK_RECORD_MAIN && count_lists(&source) != 0) {
		out[0] = count_lists(&source);
		return EXCERPT_LISTS_BYTES;
	}
	if (at == m->value_bytes && (record == LOCK_RECORD_MAIN || record >= LOCK_RECORD_LISTS)) {
		(record == LOCK_RECORD_MAIN ? find_item : find_entry)(&source, key, out, &t);
		sign(s, id, key, &t);
		memcpy(out + TXN_RECORD_ITEM_BYTES, &t, sizeof(t));
		return TXN_RECORD_ITEM_BYTES + sizeof(t);
	}
	if (at == m->value_bytes || (ticket = get_many_next_key(m->value, &at)).bytes != sizeof(t))
		return 0;
	memcpy(&shown, ticket.data, sizeof(shown));
	t = shown;
	sign(s, id, key, &t);
	if (!crypto_tags_equal(t.signature, shown.signature) || t.offset < t.start ||
	    t.offset >= t.end || excerpt_record(&t) != record) /* C-EXCERPT */
		return 0;
	offset = t.is_split ? t.offset % BODY_BYTES_MAX : t.offset;
	bytes = min_u32(min_u32(t.end - t.offset, bytes_max), BODY_BYTES_MAX - offset);
	return copy(&source, offset, out, bytes) ? bytes : 0;
}

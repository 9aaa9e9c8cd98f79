/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A lease's list names every key that is attached to it (L-LISTED), and possibly others:
 *
 *   0  u64 ID   8  u64 TTL in ms   16  u16 number of names   18  for each: u16 length, the name
 *
 * A large list is padded to the size of the record of the transaction that deletes its keys. A
 * cluster that has accepted the list therefore accepts that transaction.
 */
#include <stdlib.h>

#include "dataplane/client/core/lease/lease_priv.h"
#include "replication/core/time_units.h"

#define HEAD_BYTES 18u

bool lease_list_decode(const uint8_t *value, uint32_t bytes, struct lease_list *ret)
{
	uint32_t at = HEAD_BYTES;
	struct lease_list l;

	*ret = (struct lease_list) { 0 };
	if (bytes < HEAD_BYTES)
		return false;
	l = (struct lease_list) { load_u64(value), load_u64(value + 8), load_u16(value + 16),
				  .at = value + HEAD_BYTES };
	if (l.count > CAIRN_LEASE_KEYS_MAX || l.ttl_ms > CAIRN_LEASE_TTL_MAX_NS / NSEC_PER_MSEC)
		return false;
	for (uint32_t i = 0; i < l.count; i++) {
		uint32_t name = bytes - at >= 2 ? load_u16(value + at) : 0;

		if (name == 0 || name > KEY_BYTES_MAX || name > bytes - at - 2)
			return false;
		at += 2 + name;
		l.name_bytes += name;
	}
	*ret = l;
	return true;
}

bool lease_list_next(struct lease_list *l, struct cairn_bytes *ret_name)
{
	if (l->count == 0)
		return false;
	*ret_name = (struct cairn_bytes) { l->at + 2, load_u16(l->at) };
	l->at += 2 + ret_name->bytes;
	l->count--;
	l->name_bytes -= (uint32_t)ret_name->bytes;
	return true;
}

enum status lease_list_save(struct lease_task *t, const struct txn_key *k)
{
	if (!k->exists)
		return STATUS_NOT_FOUND;
	if (!lease_buffer_reset(&t->list, k->value_bytes))
		return STATUS_BUSY;
	if (k->value_bytes != 0)
		memcpy(t->list.data, k->value, k->value_bytes);
	return STATUS_OK;
}

void lease_list_keys(struct lease_task *t, uint8_t access)
{
	struct cairn_bytes name;
	struct lease_list l;

	(void)lease_list_decode(t->list.data, t->list.bytes, &l);
	lease_keys_begin(t, l.count + 2, l.name_bytes + 2 * LEASE_KEY_BYTES);
	while (lease_list_next(&l, &name))
		lease_keys_add(t, name.data, (uint32_t)name.bytes, access);
}

/* ---- building -------------------------------------------------------------------------------- */

struct builder {
	uint8_t *data;
	uint32_t count, name_bytes;
};

/* `limits` has the header, and upper bounds on the names. b->data is NULL without memory. */
static struct builder begin(struct lease_task *t, const struct lease_list *limits)
{
	struct lease_buffer *list = &t->client->new_list;

	if (!lease_buffer_reset(
		    list, HEAD_BYTES + txn_record_bytes(limits->count, limits->name_bytes, 0)))
		return (struct builder) { 0 };
	store_u64(list->data, limits->id);
	store_u64(list->data + 8, limits->ttl_ms);
	return (struct builder) { .data = list->data };
}

static uint32_t bytes_of(const struct builder *b)
{
	return HEAD_BYTES + 2 * b->count + b->name_bytes;
}

static void add(struct builder *b, struct cairn_bytes name)
{
	store_u16(b->data + bytes_of(b), (uint16_t)name.bytes);
	memcpy(b->data + bytes_of(b) + 2, name.data, name.bytes);
	b->count++;
	b->name_bytes += (uint32_t)name.bytes;
}

/* The list has the lease's mark too, so that the sweep visits it. */
static enum status end(const struct builder *b, struct txn_key *k)
{
	uint32_t bytes = bytes_of(b);

	if (b->count > CAIRN_LEASE_KEYS_MAX)
		return STATUS_TOO_LARGE;
	if (bytes > VALUE_BYTES_MAX)
		bytes = max_u32(bytes, txn_record_bytes(b->count, b->name_bytes, 0));
	store_u16(b->data + 16, (uint16_t)b->count);
	k->write = (struct txn_write) { TXN_PUT, EDIT_AT, bytes, b->data,
					lease_mark(load_u64(b->data)) };
	return STATUS_OK;
}

enum status lease_list_create(struct lease_task *t, struct txn_key *k, uint64_t id, uint64_t ttl_ms)
{
	const struct builder b = begin(t, &(struct lease_list) { .id = id, .ttl_ms = ttl_ms });

	return b.data ? end(&b, k) : STATUS_BUSY;
}

/* ---- attaching ------------------------------------------------------------------------------- */

void lease_keys_add_lease(struct lease_task *t, uint64_t id)
{
	lease_keys_add_record(t, LEASE_RECORD_TIMER, id, TXN_STAT | TXN_COMMON);
	lease_keys_add_record(t, LEASE_RECORD_LIST, id, TXN_READ | TXN_WRITE | TXN_COMMON);
}

static struct cairn_bytes name_of(const struct txn_key *k)
{
	return (struct cairn_bytes) { k->key, k->key_bytes };
}

static bool has_name(const struct txn_key *k, struct cairn_bytes name)
{
	return k->key_bytes == name.bytes && memcmp(k->key, name.data, name.bytes) == 0;
}

static bool attaches(const struct txn_key *k)
{
	return k->write.change != TXN_UNCHANGED && k->write.timing == EDIT_AT;
}

static bool is_listed(struct lease_list l, const struct txn_key *k)
{
	struct cairn_bytes name;

	while (lease_list_next(&l, &name))
		if (has_name(k, name))
			return true;
	return false;
}

/* Returns whether the transaction attaches or detaches this key. */
static bool is_settled(const struct txn *txn, struct cairn_bytes name)
{
	for (const struct txn_key *k = txn->keys; k < txn->keys + txn->key_count - 2; k++)
		if (k->write.change != TXN_UNCHANGED && k->write.timing != EDIT_KEEP &&
		    has_name(k, name))
			return true;
	return false;
}

static enum status extend(struct lease_task *t, struct lease_list l, lease_name_test *is_obsolete)
{
	struct txn_key *keys = t->txn.keys;
	uint32_t count = t->txn.key_count - 2;
	struct lease_list limits = l;
	struct cairn_bytes name;
	struct builder b;

	limits.count += count;
	for (uint32_t i = 0; i < count; i++)
		limits.name_bytes += keys[i].key_bytes;
	b = begin(t, &limits);
	if (!b.data)
		return STATUS_BUSY;
	while (lease_list_next(&l, &name))
		if (!is_settled(&t->txn, name) && !(is_obsolete && is_obsolete(t, name)))
			add(&b, name);
	for (uint32_t i = 0; i < count; i++)
		if (attaches(&keys[i]))
			add(&b, name_of(&keys[i]));
	return end(&b, &keys[count + 1]);
}

enum status lease_attach(struct lease_task *t, uint64_t id, lease_name_test *is_obsolete)
{
	struct txn_key *timer = &t->txn.keys[t->txn.key_count - 2], *list = timer + 1;
	bool complete = !is_obsolete;
	struct lease_list l;

	if (!timer->exists) /* L-ALIVE */
		return STATUS_NOT_FOUND;
	if (!lease_list_decode(list->value, list->value_bytes, &l) || l.id != id)
		return STATUS_NOT_FOUND;
	for (struct txn_key *k = t->txn.keys; k < timer; k++) {
		if (!attaches(k))
			continue;
		k->write.ms = lease_mark(id);
		complete = complete && is_listed(l, k);
	}
	if (complete) /* L-LISTED */
		return STATUS_OK;
	if (list->is_tentative) /* once for the transactions that commit together is enough */
		is_obsolete = NULL;
	return lease_list_save(t, list) == STATUS_OK ? extend(t, l, is_obsolete) : STATUS_BUSY;
}

/* ---- pruning --------------------------------------------------------------------------------- */

/* Names that were added since t->list was read stay. */
static bool is_detached(const struct txn *txn, struct cairn_bytes name, uint64_t id)
{
	for (const struct txn_key *k = txn->keys; k < txn->keys + txn->key_count - 1; k++)
		if (has_name(k, name))
			return !lease_is_attached(k, id);
	return false;
}

static enum status decide_prune(struct lease_task *t)
{
	struct txn_key *list = &t->txn.keys[t->txn.key_count - 1];
	struct cairn_bytes name;
	struct lease_list l;
	struct builder b;
	uint32_t count;

	if (!lease_list_decode(list->value, list->value_bytes, &l))
		return STATUS_OK;
	count = l.count;
	b = begin(t, &l);
	if (!b.data)
		return STATUS_BUSY;
	while (lease_list_next(&l, &name))
		if (!is_detached(&t->txn, name, l.id))
			add(&b, name);
	return b.count < count ? end(&b, list) : STATUS_OK;
}

static void finish_listed(struct lease_task *t)
{
	free(t->list.data);
	t->list = (struct lease_buffer) { 0 };
	t->finish(t);
}

/* The caller's own transaction has not taken effect, so its outcome is never unknown. */
static void resume(struct lease_task *t)
{
	t->pruned = t->status == STATUS_OK;
	if (lease_is_unknown(t->status))
		t->status = STATUS_NOT_SERVING;
	(t->pruned ? t->start : finish_listed)(t);
}

static void on_pruned(struct lease_task *t)
{
	struct lease_task *other;

	LIST_FOREACH (other, &t->client->all, all) {
		if (other->awaits_prune != t->prunes)
			continue;
		other->awaits_prune = 0;
		other->status = t->status;
		lease_wake(other);
	}
	t->prunes = 0;
	resume(t);
}

static void await_prune(struct lease_task *t)
{
	uint64_t end_ns = t->deadline_ns != 0 ? t->deadline_ns : LEASE_NEVER - 1;

	if (t->awaits_prune != 0 && lease_now(t) < end_ns) {
		lease_sleep(t, end_ns, await_prune);
		return;
	}
	if (t->awaits_prune != 0)
		t->status = STATUS_BUSY;
	t->awaits_prune = 0;
	resume(t);
}

static bool is_being_pruned(const struct lease_client *c, uint64_t id)
{
	const struct lease_task *t;

	LIST_FOREACH (t, &c->all, all)
		if (t->prunes == id)
			return true;
	return false;
}

static void on_listed(struct lease_task *t)
{
	bool pruned = t->pruned;
	struct lease_list l;

	t->pruned = false;
	if (t->status != STATUS_TOO_LARGE || pruned ||
	    !lease_list_decode(t->list.data, t->list.bytes, &l) || l.count == 0 || l.id == 0) {
		finish_listed(t);
	} else if (is_being_pruned(t->client, l.id)) {
		t->awaits_prune = l.id;
		await_prune(t);
	} else {
		t->prunes = l.id;
		lease_list_keys(t, TXN_STAT);
		lease_keys_add_record(t, LEASE_RECORD_LIST, l.id, TXN_READ | TXN_WRITE);
		lease_transact(t, decide_prune, on_pruned);
	}
}

void lease_transact_listed(struct lease_task *t, lease_step *start, lease_decide *decide,
			   lease_step *next)
{
	t->start = start;
	t->finish = next;
	lease_transact(t, decide, on_listed);
}

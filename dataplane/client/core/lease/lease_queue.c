/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/client/core/lease/lease_queue.h"

#include <stdlib.h>

#define SAMPLES_MAX 10u /* at distances from the end that double */

_Static_assert(LEASE_NAME_AT + CAIRN_LOCK_NAME_BYTES_MAX <= KEY_BYTES_MAX, "a waiter's key");
_Static_assert(KEY_BYTES_MAX + 2 * LEASE_WAITER_HEAD_BYTES + CAIRN_LOCK_VALUE_BYTES_MAX <=
		       EDIT_BYTES_MAX,
	       "a release");
_Static_assert(CAIRN_LOCK_WAITERS_MAX <= TXN_KEYS_MAX, "a survey");

static struct lease_queue *queue_of(struct lease_task *t)
{
	return (struct lease_queue *)t;
}

void lease_queue_cleanup(struct lease_task *t)
{
	free(queue_of(t)->entries);
	free(queue_of(t)->encoded.data);
}

void *lease_queue_create(struct lease_client *c, size_t bytes, struct cairn_bytes name,
			 lease_step *first)
{
	struct lease_queue *q = lease_task_create(c, bytes, first);

	if (!q)
		return NULL;
	must(name.bytes <= CAIRN_LOCK_NAME_BYTES_MAX);
	q->task.cleanup = lease_queue_cleanup;
	lease_record_key(q->key, LEASE_RECORD_QUEUE, 0);
	memcpy(q->key + LEASE_HEAD_BYTES, name.data, name.bytes);
	q->key_bytes = LEASE_HEAD_BYTES + (uint32_t)name.bytes;
	return q;
}

uint32_t lease_queue_waiter(const struct lease_queue *q, const struct lease_entry *e, uint8_t *out)
{
	lease_record_key(out, LEASE_RECORD_WAITER, e->lease);
	lease_put_digits(out + LEASE_KEY_BYTES, e->index, LEASE_INDEX_DIGITS);
	memcpy(out + LEASE_NAME_AT, q->key + LEASE_HEAD_BYTES, q->key_bytes - LEASE_HEAD_BYTES);
	return LEASE_NAME_AT + q->key_bytes - LEASE_HEAD_BYTES;
}

/* ---- encoding -------------------------------------------------------------------------------- */

enum status lease_queue_load(struct lease_queue *q, const struct txn_key *k)
{
	uint32_t count = min_u32(k->value_bytes / LEASE_ENTRY_BYTES, CAIRN_LOCK_WAITERS_MAX);

	free(q->entries);
	q->entries = calloc(count + 1, sizeof(*q->entries));
	q->count = 0;
	q->version = k->version;
	/* A token is a version number, so it must come from a version that the record has had. */
	if (!q->entries || k->is_tentative || k->version.writer == LOCK_PROVISIONAL_WRITER)
		return STATUS_BUSY;
	for (const uint8_t *in = k->value; q->count < count; in += LEASE_ENTRY_BYTES) {
		struct lease_entry *e = &q->entries[q->count++];

		*e = (struct lease_entry) { .lease = load_u64(in),
					    .token = load_u64(in + 8),
					    .serial = load_u32(in + 16),
					    .index = load_u16(in + 20) };
		if (e->token == 0) /* K-TOKEN */
			e->token = k->version.version;
	}
	return STATUS_OK;
}

enum status lease_queue_store(struct lease_queue *q, struct txn_key *k)
{
	uint32_t bytes = 0;

	if (!lease_buffer_reset(&q->encoded, q->count * LEASE_ENTRY_BYTES))
		return STATUS_BUSY;
	for (const struct lease_entry *e = q->entries; e < q->entries + q->count; e++) {
		if (e->is_dead)
			continue;
		store_u64(q->encoded.data + bytes, e->lease);
		store_u64(q->encoded.data + bytes + 8, e->token);
		store_u32(q->encoded.data + bytes + 16, e->serial);
		store_u16(q->encoded.data + bytes + 20, e->index);
		bytes += LEASE_ENTRY_BYTES;
	}
	k->write = (struct txn_write) { bytes != 0 ? TXN_PUT : TXN_DELETE, EDIT_CLEAR, bytes,
					.value = q->encoded.data };
	return STATUS_OK;
}

/* ---- surveys --------------------------------------------------------------------------------- */

static void note_first(struct lease_queue *q, const struct lease_entry *e, const struct txn_key *k)
{
	q->first.token = e->token;
	q->first.lease = e->lease;
	q->first.value_bytes =
		min_u32(k->value_bytes - LEASE_WAITER_HEAD_BYTES, CAIRN_LOCK_VALUE_BYTES_MAX);
	memcpy(q->first.value, k->value + LEASE_WAITER_HEAD_BYTES, q->first.value_bytes);
}

static enum status decide_survey(struct lease_task *t)
{
	struct lease_queue *q = queue_of(t);
	const struct txn_key *k = t->txn.keys;

	if (t->txn.is_tentative)
		return STATUS_BUSY;
	q->has_changed = !op_ts_same(k++->version, q->version);
	memset(&q->first, 0, sizeof(q->first));
	for (struct lease_entry *e = q->entries; e < q->entries + q->count; e++) {
		if (!e->is_surveyed)
			continue;
		e->is_dead = !lease_entry_is_live(e, k->value, k->value_bytes);
		if (!e->is_dead && q->first.lease == 0)
			note_first(q, e, k);
		k++;
	}
	return STATUS_OK;
}

void lease_queue_survey(struct lease_queue *q, lease_step *next)
{
	uint8_t key[KEY_BYTES_MAX];

	lease_keys_begin(&q->task, q->count + 1, (q->count + 1) * (q->key_bytes + LEASE_NAME_AT));
	lease_keys_add(&q->task, q->key, q->key_bytes, TXN_STAT);
	for (struct lease_entry *e = q->entries; e < q->entries + q->count; e++) {
		e->is_surveyed = !e->is_dead;
		if (e->is_surveyed)
			lease_keys_add(&q->task, key, lease_queue_waiter(q, e, key), TXN_READ);
	}
	lease_transact(&q->task, decide_survey, next);
}

/* Returns the entry of sample `i`, or NULL. */
static const struct lease_entry *sampled(const struct lease_queue *q, uint32_t i)
{
	return i < SAMPLES_MAX && 2u << i <= q->count ? &q->entries[q->count - (2u << i)] : NULL;
}

static enum status decide_sample(struct lease_task *t)
{
	struct lease_queue *q = queue_of(t);

	if (t->txn.is_tentative)
		return STATUS_BUSY;
	for (uint32_t i = t->txn.key_count; i-- > 0;)
		if (lease_entry_has_held(sampled(q, i), t->txn.keys[i].value,
					 t->txn.keys[i].value_bytes)) /* K-FIRST */
			q->passed = *sampled(q, i);
	return STATUS_OK;
}

void lease_queue_sample(struct lease_queue *q, lease_step *next)
{
	uint8_t key[KEY_BYTES_MAX];

	lease_keys_begin(&q->task, SAMPLES_MAX, SAMPLES_MAX * (q->key_bytes + LEASE_NAME_AT));
	for (uint32_t i = 0; sampled(q, i); i++)
		lease_keys_add(&q->task, key, lease_queue_waiter(q, sampled(q, i), key), TXN_READ);
	lease_transact(&q->task, decide_sample, next);
}

static enum status decide_read(struct lease_task *t)
{
	return lease_queue_load(queue_of(t), &t->txn.keys[0]);
}

static void on_read(struct lease_task *t)
{
	if (t->status == STATUS_OK)
		lease_queue_survey(queue_of(t), queue_of(t)->after_read);
	else
		queue_of(t)->after_read(t);
}

void lease_queue_read(struct lease_queue *q, lease_step *next)
{
	q->after_read = next;
	lease_keys_begin(&q->task, 1, q->key_bytes);
	lease_keys_add(&q->task, q->key, q->key_bytes, TXN_READ);
	lease_transact(&q->task, decide_read, on_read);
}

/* ---- tidying --------------------------------------------------------------------------------- */

static bool was_dead(const struct lease_entry *e, const struct lease_entry *known, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		if (known[i].is_dead && lease_entry_same(&known[i], e))
			return true;
	return false;
}

/* The entries of the survey are kept, because `decide` may run again. */
static enum status decide_tidy(struct lease_task *t)
{
	struct lease_queue *q = queue_of(t);
	struct lease_entry *known = q->entries;
	uint32_t count = q->count;
	bool shrinks = false;
	enum status status;

	q->entries = NULL;
	status = lease_queue_load(q, &t->txn.keys[0]);
	for (uint32_t i = 0; i < q->count; i++) {
		q->entries[i].is_dead = was_dead(&q->entries[i], known, count);
		shrinks |= q->entries[i].is_dead;
	}
	if (shrinks)
		status = lease_queue_store(q, &t->txn.keys[0]);
	free(q->entries);
	q->entries = known;
	q->count = count;
	return status;
}

static void on_surveyed(struct lease_task *t)
{
	struct lease_queue *q = queue_of(t);
	uint32_t dead = 0;

	for (uint32_t i = 0; i < q->count; i++)
		dead += q->entries[i].is_dead;
	if (t->status != STATUS_OK || dead == 0 ||
	    (dead < q->count && q->count <= LEASE_SMALL_ENTRIES)) {
		q->after_tidy(t);
		return;
	}
	lease_keys_begin(t, 1, q->key_bytes);
	lease_keys_add(t, q->key, q->key_bytes, TXN_READ | TXN_WRITE);
	lease_transact(t, decide_tidy, q->after_tidy);
}

void lease_queue_tidy(struct lease_queue *q, lease_step *next)
{
	q->after_tidy = next;
	lease_queue_read(q, on_surveyed);
}

static void tidy_alone(struct lease_task *t);

static void on_tidied_alone(struct lease_task *t)
{
	if (lease_may_retry(t->status))
		lease_sleep(t, lease_now(t) + lease_timers(t)->timeout_ns, tidy_alone);
	else
		lease_task_end(t);
}

static void tidy_alone(struct lease_task *t)
{
	lease_queue_tidy(queue_of(t), on_tidied_alone);
}

void lease_queue_tidy_after(struct lease_client *c, const uint8_t *waiter, uint32_t bytes,
			    bool uses_reserve)
{
	struct lease_queue *q;

	if (bytes <= LEASE_NAME_AT || bytes - LEASE_NAME_AT > CAIRN_LOCK_NAME_BYTES_MAX)
		return;
	q = lease_queue_create(
		c, sizeof(*q),
		(struct cairn_bytes) { waiter + LEASE_NAME_AT, bytes - LEASE_NAME_AT }, tidy_alone);
	if (q)
		q->task.uses_reserve = uses_reserve;
}

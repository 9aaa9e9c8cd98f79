/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Determines the result of a GET that a write lock has refused, without any update
 * (docs/design/transactions.md). A job makes these reads, in order:
 *
 *   1. the key's lock, which names the holder
 *   2. the lock of the holder's record, which shows whether the transaction has committed
 *   3. the key's write in the records, if it has committed and the cluster is read-only
 *   4. the value under the lock
 */
#include <stdlib.h>

#include "dataplane/client/core/core_priv.h"
#include "dataplane/client/core/locked_reads.h"
#include "dataplane/client/core/txn/txn_priv.h"
#include "replication/core/expiry/expiry_later.h"
#include "replication/core/expiry/lease_record.h"
#include "replication/core/txn/excerpt.h"

struct txn_consult {
	/* The reader is request `index` of another job's phase, or else a GET of the core. */
	struct txn_job *parent;
	uint32_t index;
	uint8_t *parent_body;
	struct locked_read read;

	uint32_t body_bytes; /* capacity of the reader's buffer for a large value */
	bool only_left;
	uint8_t undecided; /* enum client_undecided, for its own requests */
	bool is_undecided; /* one of them has ended for that reason */
	bool awaits_decision;
	uint64_t lock_version; /* 0 unless the cluster is read-only */
	struct client_completion result;
	struct txn_buffer value;
	struct absence absence; /* of a placeholder */
	const uint8_t *body;	/* the result's value if it is large */
	struct client_many excerpt;
	struct excerpt_ticket ticket;
	uint8_t list; /* counted from 1: the list that it searches for the key; else 0 */
	uint16_t key_bytes;
	uint8_t key[KEY_BYTES_MAX];
};

/* ---- results --------------------------------------------------------------------------------- */

static void fail(struct txn_job *j, enum status status)
{
	j->consult->result.status = status == STATUS_DENIED ? STATUS_DENIED : STATUS_BUSY;
	j->consult->result.number = j->consult->is_undecided ? CLIENT_UNDECIDED : 0;
	txn_job_end(j);
}

static void set_value(struct txn_consult *q, const uint8_t *value, uint32_t bytes)
{
	struct client_completion *result = &q->result;

	result->status = STATUS_OK;
	result->value_bytes = q->only_left ? 0 : bytes;
	if (result->value_bytes <= VALUE_BYTES_MAX) {
		if (result->value_bytes != 0)
			memcpy(result->value, value, bytes);
	} else if (bytes <= q->body_bytes) {
		result->is_body = true;
		q->body = value;
	} else {
		result->status = STATUS_TOO_LARGE;
		result->number = bytes;
		result->value_bytes = 0;
	}
}

/*
 * A key that a committed record deletes stays absent for as long as it has that lock. Otherwise the
 * node's proof applies, because a pending transaction may release a key and lock it again.
 */
static void set_absent(struct txn_job *j, bool by_record)
{
	struct client_completion *result = &j->consult->result;
	const struct absence absence =
		by_record ? (struct absence) { .origin = j->id } : j->consult->absence;

	result->status = STATUS_NOT_FOUND;
	result->ts = (struct op_ts) { 0, 0 };
	result->number = 0;
	result->value_bytes = sizeof(absence);
	memcpy(result->value, &absence, sizeof(absence));
}

/* Returns the TTL that the write will set, or 0 for none. A locked key does not expire. */
static uint64_t ttl_after(const struct txn_job *j, const struct txn_write *w, uint64_t old_ms)
{
	const struct txn_client_config *config = &j->client->config;
	uint64_t now_ms = config->unix_ms ? config->unix_ms() : 0;

	switch (w->timing) {
	case EDIT_CLEAR:
		return 0;
	case EDIT_IN:
		return max_u64(w->ms, 1);
	case EDIT_AT:
		if (lease_is_mark(w->ms))
			return w->ms;
		return w->ms > now_ms ? w->ms - now_ms : 1;
	case EDIT_LATER:
		return old_ms != 0 ? expiry_later(old_ms, w->ms) : 0;
	case EDIT_FIRST:
		return old_ms != 0 ? old_ms : max_u64(w->ms, 1);
	default:
		return old_ms;
	}
}

static const struct txn_write *committed_write(const struct txn_job *j)
{
	const struct txn_consult *q = j->consult;

	for (uint32_t i = 0; i < j->count; i++) {
		const struct txn_item *item = &j->items[i];

		if (item->key_bytes == q->key_bytes && memcmp(item->key, q->key, q->key_bytes) == 0)
			return item->write.change != TXN_UNCHANGED ? &item->write : NULL;
	}
	return NULL;
}

enum client_undecided txn_consult_undecided(const struct txn_job *j)
{
	return (enum client_undecided)j->consult->undecided;
}

void txn_consult_note_undecided(struct txn_job *j)
{
	j->consult->is_undecided = true;
}

void txn_consult_end(struct txn_job *j)
{
	struct txn_consult *q = j->consult;

	if (!q->parent) {
		locked_reads_end(j->client->config.core, q->read, &q->result, q->body);
		return;
	}
	if (q->result.is_body)
		memcpy(q->parent_body, q->body, q->result.value_bytes);
	if (q->result.status == STATUS_DENIED)
		q->result.status = STATUS_BUSY;
	txn_deliver(q->parent, q->index, &q->result);
}

bool txn_consult_has_parent(const struct txn_job *j)
{
	return j->consult->parent != NULL;
}

void txn_consult_free(struct txn_job *j)
{
	if (j->consult)
		free(j->consult->value.data);
	free(j->consult);
	j->consult = NULL;
}

/* ---- reading the value under the lock -------------------------------------------------------- */

static bool needs_old_value(const struct txn_job *j)
{
	const struct txn_write *w = committed_write(j);

	return !j->consult->only_left && (!w || w->change == TXN_TOUCH);
}

/* This read fails if the lock has ended, as when an absent record has been applied. */
static bool value_request(struct txn_job *j, uint32_t index, struct client_op *op)
{
	const struct txn_consult *q = j->consult;

	(void)index;
	op->type = WIRE_GET;
	op->key = q->key;
	op->key_bytes = q->key_bytes;
	op->expected = (struct op_ts) { j->id, WIRE_READ_HELD };
	op->only_left = !needs_old_value(j);
	op->body = q->value.data;
	op->body_bytes = q->value.bytes;
	return true;
}

static void value_result(struct txn_job *j, uint32_t index, const struct client_completion *done)
{
	struct txn_consult *q = j->consult;

	j->conflict = done->status == STATUS_TOO_LARGE && done->number != 0;
	if ((done->status == STATUS_OK || j->conflict) && !txn_buffer_take(&q->value, done))
		j->error = STATUS_BUSY;
	else if (!j->conflict)
		txn_note(j, index, done);
	if (done->status == STATUS_NOT_FOUND && done->value_bytes == sizeof(q->absence))
		memcpy(&q->absence, done->value, sizeof(q->absence));
	q->result.ts = done->ts;
	q->result.number = done->number;
	q->result.durability = done->durability;
}

static void value_finish(struct txn_job *j)
{
	const struct txn_write *w = committed_write(j);
	struct txn_consult *q = j->consult;

	if (j->error != STATUS_OK && j->error != STATUS_NOT_FOUND) {
		fail(j, j->error);
		return;
	}
	if (j->conflict) { /* the buffer has grown */
		txn_run(j, j->phase, 0, 1);
		return;
	}
	if (w) {
		q->result.ts = (struct op_ts) { q->lock_version, LOCK_PROVISIONAL_WRITER };
		q->result.number = (int64_t)ttl_after(j, w, (uint64_t)q->result.number);
	}
	if (w && w->change == TXN_PUT)
		set_value(q, w->value, w->value_bytes);
	else if (j->error == STATUS_NOT_FOUND || (w && w->change == TXN_DELETE))
		set_absent(j, j->error != STATUS_NOT_FOUND);
	else
		set_value(q, q->value.data, q->value.bytes);
	txn_job_end(j);
}

static const struct txn_phase value_phase = { value_request, value_result, value_finish, false };

static void read_value(struct txn_job *j)
{
	txn_run(j, &value_phase, 0, 1);
}

/* ---- reading an excerpt of the records ------------------------------------------------------- */

static uint32_t add_to_list(uint8_t *list, uint32_t at, const void *data, uint16_t bytes)
{
	store_u16(list + at, bytes);
	memcpy(list + at + GET_MANY_LENGTH_BYTES, data, bytes);
	return at + GET_MANY_LENGTH_BYTES + bytes;
}

/* The job gets its only item with the first response. */
static bool excerpt_request(struct txn_job *j, uint32_t index, struct client_op *op)
{
	struct txn_consult *q = j->consult;
	uint8_t *list = j->client->key_list;

	(void)index;
	if (j->count == 0 && q->list != 0)
		txn_op_record(j, LOCK_RECORD_LISTS + q->list - 1u, op);
	else
		txn_op_record(j, excerpt_record(&q->ticket), op);
	q->excerpt = (struct client_many) { .data = j->part.data, .bytes_max = j->part.bytes };
	op->type = WIRE_GET;
	op->many = &q->excerpt;
	op->value = list;
	op->value_bytes = add_to_list(list, 0, q->key, q->key_bytes);
	if (j->count != 0)
		op->value_bytes = add_to_list(list, op->value_bytes, &q->ticket, sizeof(q->ticket));
	return true;
}

static bool take_item(struct txn_job *j, const uint8_t *in, uint32_t bytes)
{
	struct txn_buffer *value = &j->record[LOCK_RECORD_VALUES];
	struct txn_consult *q = j->consult;

	if (bytes != TXN_RECORD_ITEM_BYTES + sizeof(q->ticket))
		return false;
	memcpy(&q->ticket, in + TXN_RECORD_ITEM_BYTES, sizeof(q->ticket));
	bytes = q->ticket.end - q->ticket.start;
	j->items = calloc(1, sizeof(*j->items));
	if (!j->items || bytes > BODY_BYTES_MAX || !txn_buffer_resize(value, bytes))
		return false;
	j->items[j->count++] = (struct txn_item) {
		.key = q->key,
		.key_bytes = q->key_bytes,
		.write = { in[0], in[1], bytes, value->data, load_u64(in + 8) },
	};
	/* A reader that has no space for the value needs only its length. */
	q->ticket.offset = q->only_left || bytes > max_u32(q->body_bytes, VALUE_BYTES_MAX)
				   ? q->ticket.end
				   : q->ticket.start;
	return true;
}

static bool take_bytes(struct txn_job *j, const uint8_t *in, uint32_t bytes)
{
	struct excerpt_ticket *t = &j->consult->ticket;

	if (bytes == 0 || bytes > t->end - t->offset)
		return false;
	memcpy(j->record[LOCK_RECORD_VALUES].data + (t->offset - t->start), in, bytes);
	t->offset += bytes;
	return true;
}

/* Returns true if the response shows that the key's item can only be in a later list. */
static bool is_in_later_list(struct txn_job *j, const uint8_t *in, uint32_t bytes)
{
	const struct txn_consult *q = j->consult;

	if (q->list == 0 && bytes == EXCERPT_LISTS_BYTES) {
		j->list_count = (uint8_t)min_u32(in[0], LOCK_LISTS_MAX);
		return j->list_count != 0;
	}
	const bool is_missing =
		bytes == TXN_RECORD_ITEM_BYTES + sizeof(q->ticket) && in[0] == TXN_UNCHANGED;

	return q->list != 0 && q->list < j->list_count && is_missing;
}

static void excerpt_finish(struct txn_job *j)
{
	struct txn_consult *q = j->consult;
	const uint8_t *in = q->excerpt.data + GET_MANY_HEAD_BYTES;
	uint32_t bytes = q->excerpt.bytes - min_u32(q->excerpt.bytes, GET_MANY_HEAD_BYTES);

	if (j->error == STATUS_OK && j->count == 0 && is_in_later_list(j, in, bytes)) {
		q->list++;
		txn_run(j, j->phase, 0, 1);
	} else if (j->error != STATUS_OK ||
		   !(j->count == 0 ? take_item : take_bytes)(j, in, bytes)) {
		fail(j, j->error);
	} else if (q->ticket.offset != q->ticket.end) {
		txn_run(j, j->phase, 0, 1);
	} else {
		read_value(j);
	}
}

static const struct txn_phase excerpt_phase = { excerpt_request, txn_note, excerpt_finish, false };

/* ---- reading the record ---------------------------------------------------------------------- */

static void read_excerpt(struct txn_job *j)
{
	if (txn_buffer_resize(&j->part, GET_MANY_BYTES_MAX))
		txn_run(j, &excerpt_phase, 0, 1);
	else
		fail(j, STATUS_BUSY);
}

static void fetched(struct txn_job *j, enum status status)
{
	if (status == STATUS_OK)
		read_value(j);
	else if (status == STATUS_TOO_LARGE)
		read_excerpt(j);
	else
		fail(j, status);
}

/* A named client may read only its own records. */
static void read_write(struct txn_job *j)
{
	uint16_t principal = client_core_principal(j->client->config.core);

	if (principal == 0 || principal == lock_owner(j->id))
		txn_fetch_records(j, fetched);
	else
		read_excerpt(j);
}

/* Returns the lock that a query has found. Its holder is 0 if there is none. */
static struct lock lock_of(const struct client_completion *done)
{
	if (done->status != STATUS_OK || !value_meta_ok(done->value, done->value_bytes))
		return (struct lock) { 0 };
	return value_lock((struct value) { done->value, (uint16_t)done->value_bytes, ENTRY_META });
}

static void query(struct client_op *op)
{
	op->type = WIRE_GET;
	op->expected = (struct op_ts) { 0, WIRE_READ_HELD };
}

static bool decision_request(struct txn_job *j, uint32_t index, struct client_op *op)
{
	(void)index;
	txn_op_record(j, LOCK_RECORD_MAIN, op);
	query(op);
	return true;
}

static void decision_result(struct txn_job *j, uint32_t index, const struct client_completion *done)
{
	struct lock lock = lock_of(done);

	j->committed = lock.holder != 0 && !lock.absent;
	j->conflict = lock.absent; /* pending */
	if (done->status == STATUS_OK && lock.holder != j->id)
		j->error = STATUS_BUSY;
	else if (done->status != STATUS_NOT_FOUND)
		txn_note(j, index, done);
}

/* In a writable cluster, the query has made the node apply a committed transaction's writes. */
static void decision_finish(struct txn_job *j)
{
	const struct txn_consult *q = j->consult;
	bool read_only = q->lock_version != 0;

	if (j->error != STATUS_OK)
		fail(j, j->error);
	else if (j->committed && read_only)
		read_write(j);
	else if (j->committed) /* C-COMMITTED */
		fail(j, STATUS_BUSY);
	else if (j->conflict && q->awaits_decision && !read_only) /* C-AWAIT */
		fail(j, STATUS_BUSY);
	else
		read_value(j);
}

static const struct txn_phase decision_phase = { decision_request, decision_result, decision_finish,
						 false };

/* ---- finding the holder ---------------------------------------------------------------------- */

static bool holder_request(struct txn_job *j, uint32_t index, struct client_op *op)
{
	(void)index;
	op->key = j->consult->key;
	op->key_bytes = j->consult->key_bytes;
	query(op);
	return true;
}

static void holder_result(struct txn_job *j, uint32_t index, const struct client_completion *done)
{
	j->id = lock_of(done).holder;
	j->consult->lock_version = done->ts.version;
	txn_note(j, index, done);
}

static void holder_finish(struct txn_job *j)
{
	if (j->id == 0)
		fail(j, j->error);
	else
		txn_run(j, &decision_phase, 0, 1);
}

static const struct txn_phase holder_phase = { holder_request, holder_result, holder_finish,
					       false };

/* Returns NULL without memory. */
static struct txn_consult *start(struct txn_client *c, const struct client_op *get)
{
	struct txn_consult *q = calloc(1, sizeof(*q));
	struct txn_job *j = q ? txn_job_create(c, JOB_CONSULT, get->server, get->timeout_ns) : NULL;

	if (!j) {
		free(q);
		return NULL;
	}
	q->body_bytes = get->body_bytes;
	q->only_left = get->only_left;
	q->undecided = get->undecided;
	q->awaits_decision = get->watch;
	q->result.status = STATUS_BUSY;
	q->key_bytes = (uint16_t)get->key_bytes;
	memcpy(q->key, get->key, get->key_bytes);
	j->consult = q;
	j->grace_ns = 0;
	txn_run(j, &holder_phase, 0, 1);
	return q;
}

bool txn_consult_for_job(struct txn_job *j, uint32_t index, const struct client_op *get)
{
	struct txn_consult *q = start(j->client, get);

	if (!q)
		return false;
	q->parent = j;
	q->index = index;
	q->parent_body = get->body;
	return true;
}

void txn_consult_for_core(struct txn_client *c)
{
	static const struct client_completion busy = { .status = STATUS_BUSY };
	struct locked_read read;
	struct client_op get;

	while (locked_reads_take(c->config.core, &read, &get)) {
		struct txn_consult *q = start(c, &get);

		if (q)
			q->read = read;
		else
			locked_reads_end(c->config.core, read, &busy, NULL);
	}
}

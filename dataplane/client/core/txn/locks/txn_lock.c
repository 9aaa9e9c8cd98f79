/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Opens a transaction's record and locks its keys. The coordinator first requests all locks at
 * once. After a conflict it keeps only the locks below the lowest missing key, and waits for that
 * key. Waiting in key order cannot deadlock, and the locked prefix only grows.
 */
#include "dataplane/client/core/core_priv.h"
#include "dataplane/client/core/txn/txn_priv.h"
#include "replication/core/time_units.h"

/* Open records in advance if attempts are this frequent. */
#define SPARE_INTERVAL_NS (100 * NSEC_PER_MSEC)
#define SPARE_AGE_NS	  NSEC_PER_SEC /* well before the cluster deletes an idle record */
#define WINDOW_GROWTH	  8u

static void lock_next(struct txn_job *j);

/* ---- yielding the locks above a conflict ----------------------------------------------------- */

static bool yield_request(struct txn_job *j, uint32_t index, struct client_op *op)
{
	txn_op_item(&j->items[index], op);
	txn_op_edit(j, EDIT_IF_HOLDER, EDIT_RELEASE, op);
	return j->items[index].lock == ITEM_HELD;
}

static void yield_result(struct txn_job *j, uint32_t index, const struct client_completion *done)
{
	if (done->status == STATUS_OK)
		j->items[index].lock = ITEM_FREE;
	txn_note(j, index, done);
}

/* A release that may still be executed could remove the next lock, so any failure aborts. */
static void yield_finish(struct txn_job *j)
{
	if (j->error != STATUS_OK) {
		txn_abort(j, j->error);
		return;
	}
	if (j->txn->lock_wait_ns != 0 && j->client->now_ns - j->started_ns > j->txn->lock_wait_ns)
		j->deadline_ns = j->client->now_ns;
	j->window = 1;
	txn_back_off(j);
	lock_next(j);
}

static const struct txn_phase yield_phase = { yield_request, yield_result, yield_finish, false };

/* ---- locking --------------------------------------------------------------------------------- */

/* Lets the node refuse the lock if the record would exceed the cluster's maximum value size. */
static void declare_record(const struct txn_job *j, struct client_op *op)
{
	if (j->txn && j->txn->record_bytes > ENTRY_BYTES_MAX)
		op->expected.version = min_u32(j->txn->record_bytes, BODY_BYTES_MAX);
}

static bool lock_request(struct txn_job *j, uint32_t index, struct client_op *op)
{
	const struct txn_item *item = &j->items[index];

	must_dbg(j->id != 0);		   /* T-OPEN-FIRST: the record exists */
	must_dbg(item->lock == ITEM_FREE); /* T-LOCK-ONCE: no earlier request can still lock it */
	txn_op_item(item, op);
	txn_op_edit(j, EDIT_IF_ANY,
		    item->user->access & TXN_WRITE ? EDIT_LOCK_WRITE : EDIT_LOCK_READ, op);
	declare_record(j, op);
	return !j->conflict && j->error == STATUS_OK;
}

static void lock_result(struct txn_job *j, uint32_t index, const struct client_completion *done)
{
	if (done->status == STATUS_BUSY) {
		j->conflict = true;
		txn_extend(j);
		return;
	}
	j->items[index].lock_version = done->ts.version;
	if (done->status == STATUS_OK)
		j->items[index].lock = ITEM_HELD;
	else if (txn_is_unknown(done->status)) /* T-LOCK-ONCE: the attempt aborts */
		j->items[index].lock = ITEM_UNSURE;
	txn_note(j, index, done);
}

static void lock_finish(struct txn_job *j)
{
	while (j->locked < j->end && j->items[j->locked].lock == ITEM_HELD) {
		j->locked++;
		j->tries = 0;
	}
	if (j->error != STATUS_OK) {
		txn_abort(j, j->error);
	} else if (j->locked == j->count) {
		txn_read(j);
	} else if (j->locked < j->end) {
		j->txn->conflicts++;
		txn_run(j, &yield_phase, j->locked, j->end);
	} else {
		j->window *= WINDOW_GROWTH;
		lock_next(j);
	}
}

static const struct txn_phase lock_phase = { lock_request, lock_result, lock_finish, false };

static void lock_next(struct txn_job *j)
{
	if (txn_is_late(j))
		txn_abort(j, STATUS_BUSY);
	else
		txn_run(j, &lock_phase, j->locked, min_u32(j->locked + j->window, j->count));
}

/* ---- opening the record ---------------------------------------------------------------------- */

static bool open_request(struct txn_job *j, uint32_t index, struct client_op *op)
{
	(void)index;
	txn_op_record(j, LOCK_RECORD_MAIN, op);
	txn_op_edit(j, EDIT_IF_ANY, EDIT_LOCK_WRITE, op);
	declare_record(j, op);
	return true;
}

static void open_finish(struct txn_job *j)
{
	if (j->error == STATUS_OK) { /* T-OPEN-FIRST */
		lock_next(j);
		return;
	}
	j->id = 0; /* if the record exists nevertheless, the cluster deletes it */
	txn_abort(j, j->error);
}

static void spare_finish(struct txn_job *j)
{
	struct txn_spares *spares = &j->client->spares[j->level];

	if (j->error == STATUS_OK && spares->tail - spares->head == TXN_SPARES_MAX) {
		txn_delete_records(j);
		return;
	}
	if (j->error == STATUS_OK)
		spares->ring[spares->tail++ % TXN_SPARES_MAX] =
			(struct txn_spare) { j->id, j->started_ns };
	txn_job_end(j);
}

static const struct txn_phase open_phase = { open_request, txn_note, open_finish, false };
static const struct txn_phase spare_phase = { open_request, txn_note, spare_finish, false };

static void open_record(struct txn_job *j, const struct txn_phase *phase)
{
	struct client_core *core = j->client->config.core;
	uint64_t owner =
		j->txn && j->txn->uses_reserve ? RESERVE_TXN_OWNER : client_core_principal(core);

	do
		j->id = core_random(core) & LOCK_NONCE_MASK & ~(uint64_t)LOCK_LEVEL_MAX;
	while (j->id == 0);
	j->id |= owner << LOCK_OWNER_SHIFT | j->level;
	txn_run(j, phase, 0, 1);
}

static void delete_spare(struct txn_client *c, uint64_t id, uint8_t server)
{
	struct txn_job *j = txn_job_create(c, JOB_SPARE, server, 0);

	if (!j)
		return;
	j->id = id;
	txn_delete_records(j);
}

/* Returns the ID of a record that is already open, or 0. A busy client opens a replacement. */
static uint64_t take_spare(struct txn_client *c, uint8_t server, uint8_t level)
{
	struct txn_spares *spares = &c->spares[level];
	bool busy = c->locked_ns != 0 && c->now_ns - c->locked_ns < SPARE_INTERVAL_NS;
	struct txn_job *replacement = busy ? txn_job_create(c, JOB_SPARE, server, 0) : NULL;

	c->locked_ns = c->now_ns;
	if (replacement) {
		replacement->level = level;
		open_record(replacement, &spare_phase);
	}
	while (spares->head != spares->tail) {
		const struct txn_spare *spare = &spares->ring[spares->head++ % TXN_SPARES_MAX];

		if (c->now_ns - spare->opened_ns < SPARE_AGE_NS)
			return spare->id;
		delete_spare(c, spare->id, server);
	}
	return 0;
}

void txn_open(struct txn_job *j)
{
	j->window = j->count;
	j->id = j->level < TXN_SPARE_LEVELS && !j->txn->uses_reserve && !j->keeps_charge
			? take_spare(j->client, j->server, j->level)
			: 0;
	if (j->id != 0)
		txn_run(j, &lock_phase, 0, j->count);
	else
		open_record(j, &open_phase);
}

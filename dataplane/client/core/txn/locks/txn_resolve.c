/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Resolves abandoned locks. The resolver aborts the holder's record if it is still pending, and
 * applies its writes if it is committed. It then releases the reported keys. Every step is
 * conditional, so any number of resolvers may race with each other and with the coordinator.
 */
#include <stdlib.h>

#include "dataplane/client/core/core_priv.h"
#include "dataplane/client/core/txn/txn_priv.h"

#define JOBS_MAX 1024u

/* The sweep reports the locks of a large transaction in one burst, and again only seconds later. */
#define BURST_JOBS_MAX	4u
#define BURST_LOCKS_MAX 32768u

/* ---- releasing the reported keys ------------------------------------------------------------- */

/* The main record may have been absent only because its creation was still in flight. */
static bool release_request(struct txn_job *j, uint32_t index, struct client_op *op)
{
	const struct abandoned_lock *lock = &j->resolving.locks[index];

	op->key = lock->key;
	op->key_bytes = lock->key_bytes;
	txn_op_edit(j, EDIT_IF_HOLDER, EDIT_RELEASE, op);
	return !lock_is_record(lock->key, lock->key_bytes) ||
	       lock->key[LOCK_RECORD_KEY_BYTES - 1] != LOCK_RECORD_MAIN;
}

static void release_result(struct txn_job *j, uint32_t index, const struct client_completion *done)
{
	const struct abandoned_lock *lock = &j->resolving.locks[index];

	j->client->resolved +=
		done->status == STATUS_OK && !lock_is_record(lock->key, lock->key_bytes);
}

static void examine(struct txn_job *j);

static void release_finish(struct txn_job *j)
{
	j->resolving.count -= j->resolving.examined;
	memmove(j->resolving.locks, j->resolving.locks + j->resolving.examined,
		j->resolving.count * sizeof(*j->resolving.locks));
	if (j->resolving.count == 0 || j->committed)
		txn_job_end(j);
	else
		examine(j);
}

static const struct txn_phase release_phase = { release_request, release_result, release_finish,
						true };

void txn_release_reported(struct txn_job *j)
{
	txn_run(j, &release_phase, 0, j->resolving.examined);
}

/* ---- reading a committed transaction's records ----------------------------------------------- */

static bool fetch_request(struct txn_job *j, uint32_t index, struct client_op *op)
{
	txn_op_record(j, txn_record_at(j, index), op);
	op->type = WIRE_GET;
	op->expected = (struct op_ts) { j->id, WIRE_READ_HELD };
	op->body = j->part.data;
	op->body_bytes = j->part.bytes;
	return true;
}

/* Moves the fetched part to the end of the buffer. Returns false without memory. */
static bool append_part(struct txn_job *j, struct txn_buffer *to)
{
	uint8_t *grown = realloc(to->data, max_u32(to->bytes + j->part.bytes, 1));

	if (!grown)
		return false;
	memcpy(grown + to->bytes, j->part.data, j->part.bytes);
	*to = (struct txn_buffer) { grown, to->bytes + j->part.bytes };
	return true;
}

static struct txn_buffer *buffer_of(struct txn_job *j, uint32_t index)
{
	return index > j->split ? &j->lists : &j->record[index != LOCK_RECORD_MAIN];
}

static void fetch_result(struct txn_job *j, uint32_t index, const struct client_completion *done)
{
	j->conflict = done->status == STATUS_TOO_LARGE && done->number != 0;
	if (done->status != STATUS_OK && !j->conflict)
		txn_note(j, index, done);
	else if (!txn_buffer_take(&j->part, done) ||
		 (!j->conflict && !append_part(j, buffer_of(j, index))))
		j->error = STATUS_BUSY;
}

static void fetch_finish(struct txn_job *j)
{
	txn_record_count(j);
	if (j->error == STATUS_CONFLICT || j->error == STATUS_NOT_FOUND)
		j->fetched(j, STATUS_NOT_FOUND);
	else if (j->error != STATUS_OK)
		j->fetched(j, j->error == STATUS_DENIED ? STATUS_DENIED : STATUS_BUSY);
	else if (j->conflict) /* the buffer has grown */
		txn_run(j, j->phase, j->end - 1, j->end);
	else if (j->kind == JOB_CONSULT && j->list_count != 0)
		j->fetched(j, STATUS_TOO_LARGE);
	else if (j->end < txn_record_end(j))
		txn_run(j, j->phase, j->end, j->end + 1);
	else
		j->fetched(j, txn_record_decode(j));
}

static const struct txn_phase fetch_phase = { fetch_request, fetch_result, fetch_finish, true };

void txn_fetch_records(struct txn_job *j, txn_fetched *fetched)
{
	j->fetched = fetched;
	txn_run(j, &fetch_phase, LOCK_RECORD_MAIN, LOCK_RECORD_MAIN + 1);
}

/* A record is deleted only after all writes. An invalid one is no coordinator's, and has none. */
static void apply(struct txn_job *j, enum status status)
{
	if (status == STATUS_OK)
		txn_unlock(j);
	else if (status == STATUS_NOT_FOUND || status == STATUS_BAD_REQUEST)
		txn_delete_records(j);
	else
		txn_job_end(j);
}

/* ---- aborting -------------------------------------------------------------------------------- */

/* Nodes count only EDIT_RELEASE as an abort. A record without locks is merely unused. */
static bool abort_request(struct txn_job *j, uint32_t index, struct client_op *op)
{
	bool unused = lock_is_record(j->resolving.locks->key, j->resolving.locks->key_bytes);

	(void)index;
	/* An absent record proves the end of a transaction only for locks that existed before. */
	j->resolving.examined = j->resolving.count;
	txn_op_record(j, LOCK_RECORD_MAIN, op);
	txn_op_edit(j, EDIT_IF_PENDING, unused ? EDIT_DELETE : EDIT_RELEASE, op);
	return true;
}

static void abort_finish(struct txn_job *j)
{
	if (j->committed)
		txn_fetch_records(j, apply);
	else if (j->error == STATUS_OK || j->error == STATUS_CONFLICT) /* T-RELEASE */
		txn_release_reported(j);
	else
		txn_job_end(j);
}

static const struct txn_phase abort_phase = { abort_request, txn_abort_result, abort_finish, true };

static void examine(struct txn_job *j)
{
	txn_run(j, &abort_phase, 0, 1);
}

/* ---- reports --------------------------------------------------------------------------------- */

static bool is_reported(const struct txn_job *j, const struct abandoned_lock *lock)
{
	for (uint32_t i = 0; i < j->resolving.count; i++)
		if (j->resolving.locks[i].key_bytes == lock->key_bytes &&
		    memcmp(j->resolving.locks[i].key, lock->key, lock->key_bytes) == 0)
			return true;
	return false;
}

/* `newer` is the number of jobs that have started after this one. */
static void add_report(struct txn_job *j, const struct abandoned_lock *lock, uint64_t newer)
{
	const bool takes_burst = newer < BURST_JOBS_MAX && j->resolving.count < BURST_LOCKS_MAX;
	struct abandoned_lock *grown;

	if (j->committed && j->count > TXN_ITEMS_MAX) /* it unlocks the written keys anyway */
		return;
	if (j->resolving.count < TXN_KEYS_MAX ? is_reported(j, lock) : !takes_burst)
		return;
	grown = realloc(j->resolving.locks, (j->resolving.count + 1) * sizeof(*grown));
	if (!grown)
		return;
	j->resolving.locks = grown;
	j->resolving.locks[j->resolving.count++] = *lock;
}

void txn_resolve(struct txn_client *c, const struct abandoned_lock *lock, uint8_t server,
		 uint64_t now_ns)
{
	uint64_t jobs = 0, timeout_ns;
	struct txn_job *j;

	c->now_ns = now_ns;
	for (j = LIST_FIRST(&c->jobs); j; j = LIST_NEXT(j, all), jobs++) {
		if (j->kind == JOB_RESOLVER && j->id == lock->holder) {
			add_report(j, lock, jobs);
			return;
		}
	}
	/* With a fixed timeout, a long backlog would make every job fail and start again. */
	timeout_ns = (jobs + 1) * c->config.core->config.timeout_ns;
	j = jobs < JOBS_MAX ? txn_job_create(c, JOB_RESOLVER, server, timeout_ns) : NULL;
	if (!j)
		return;
	j->id = lock->holder;
	add_report(j, lock, 0);
	if (j->resolving.locks)
		examine(j);
	else
		txn_job_end(j);
}

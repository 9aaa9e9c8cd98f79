/* SPDX-License-Identifier: Apache-2.0 */
/* Schedules the requests of all jobs on the operations reserved for them. */
#include <stdlib.h>

#include "dataplane/client/core/core_priv.h"
#include "dataplane/client/core/txn/txn_priv.h"
#include "replication/core/space/reserve.h"
#include "replication/core/time_units.h"

#define GRACE_NS	   NSEC_PER_SEC
#define TIMEOUT_MAX_NS	   (UINT64_MAX / 4)
#define BACK_OFF_NS	   (400 * NSEC_PER_USEC)
#define BACK_OFF_DOUBLINGS 4u
#define LEVEL_KEYS	   32u	 /* the lock timeout doubles here, and with each factor of 4 */
#define LEVEL_KEY_BYTES	   2048u /* beyond TXN_BYTES_MAX, this many bytes count as a key */

struct txn_client *txn_client_create(const struct txn_client_config *config)
{
	struct txn_client *c = calloc(1, sizeof(*c) + config->ops_max * sizeof(c->slots[0]));

	if (!c)
		return NULL;
	c->config = *config;
	if (config->split_bytes == 0)
		c->config.split_bytes = TXN_SPLIT_BYTES;
	if (config->core->config.failover_ns == 0) /* a wrong guess would fail a transaction */
		memset(c->sequencer, SERVER_NONE, sizeof(c->sequencer));
	LIST_INIT(&c->jobs);
	TAILQ_INIT(&c->runnable);
	for (uint32_t i = 0; i < config->ops_max; i++)
		c->slots[i].index = i + 1;
	return c;
}

void txn_client_destroy(struct txn_client *c)
{
	struct txn_job *j;

	if (!c)
		return;
	/* A carrier is newer than its members, so it comes first and may end them. */
	while ((j = LIST_FIRST(&c->jobs)) != NULL) {
		if (j->kind == JOB_CONSULT)
			txn_consult_free(j);
		txn_job_end(j);
	}
	free(c->claims);
	free(c);
}

uint64_t txn_client_resolved(const struct txn_client *c)
{
	return c->resolved;
}

uint64_t txn_client_routed(const struct txn_client *c, enum txn_reason reason)
{
	return c ? c->routed[reason] : 0;
}

/* ---- jobs ------------------------------------------------------------------------------------ */

/* After fork(), the parent still owns the jobs and the records that were opened in advance. */
static void check_identity(struct txn_client *c)
{
	if (c->identity != c->config.core->identity)
		memset(c->spares, 0, sizeof(c->spares));
	c->identity = c->config.core->identity;
}

struct txn_job *txn_job_create(struct txn_client *c, enum txn_job_kind kind, uint8_t server,
			       uint64_t timeout_ns)
{
	struct txn_job *j = calloc(1, sizeof(*j));

	if (!j)
		return NULL;
	check_identity(c);
	if (timeout_ns == 0)
		timeout_ns = c->config.core->config.timeout_ns;
	j->client = c;
	j->kind = kind;
	j->identity = c->identity;
	j->server = server;
	j->started_ns = c->now_ns;
	j->deadline_ns = c->now_ns + min_u64(timeout_ns, TIMEOUT_MAX_NS);
	j->grace_ns = min_u64(timeout_ns, GRACE_NS);
	LIST_INSERT_HEAD(&c->jobs, j, all);
	return j;
}

void txn_report(struct txn_job *j, enum status status)
{
	const struct txn_client_config *config = &j->client->config;
	struct txn *t = j->txn;

	if (!t)
		return;
	j->txn = NULL;
	t->status = status;
	if (!txn_combine_report(j, t))
		config->done(config->context, t, j->tag);
}

static void end_kind(struct txn_job *j)
{
	switch (j->kind) {
	case JOB_COORDINATOR:
		txn_report(j, STATUS_UNKNOWN);
		txn_combine_release(j);
		txn_many_free(j);
		free(j->sequencing.program.data);
		break;
	case JOB_RESOLVER:
		free(j->resolving.locks);
		break;
	case JOB_CONSULT:
		if (j->consult)
			txn_consult_end(j);
		txn_consult_free(j);
		break;
	case JOB_SPARE:
		break;
	}
}

void txn_job_end(struct txn_job *j)
{
	end_kind(j);
	LIST_REMOVE(j, all);
	free(j->part.data);
	for (uint32_t i = 0; i < j->count; i++)
		free(j->items[i].value.data);
	free(j->items);
	free(j->record[LOCK_RECORD_MAIN].data);
	free(j->record[LOCK_RECORD_VALUES].data);
	free(j->lists.data);
	free(j);
}

static int compare_items(const void *left, const void *right)
{
	const struct txn_item *a = left, *b = right;
	int order = memcmp(a->key, b->key, min_u32(a->key_bytes, b->key_bytes));

	return order != 0 ? order : a->key_bytes - b->key_bytes;
}

static uint32_t keys_max(const struct txn *t)
{
	return t->is_bulk ? TXN_BULK_KEYS_MAX : t->has_lease ? TXN_ITEMS_MAX : TXN_KEYS_MAX;
}

static enum status add_items(struct txn_job *j, const struct txn *t)
{
	if (t->key_count == 0 || t->key_count > keys_max(t))
		return t->key_count == 0 ? STATUS_BAD_REQUEST : STATUS_TOO_LARGE;
	j->items = calloc(t->key_count, sizeof(*j->items));
	if (!j->items)
		return STATUS_BUSY;
	j->read_only = true;
	for (struct txn_key *k = t->keys; k < t->keys + t->key_count; k++) {
		if (k->key_bytes > KEY_BYTES_MAX)
			return STATUS_TOO_LARGE;
		if (k->key_bytes == 0 || lock_is_record(k->key, k->key_bytes))
			return STATUS_BAD_REQUEST;
		j->items[j->count++] =
			(struct txn_item) { .user = k, .key = k->key, .key_bytes = k->key_bytes };
		j->read_only &= !(k->access & TXN_WRITE);
		k->written = (struct op_ts) { 0, 0 };
		k->absence = (struct absence) { 0 };
		k->is_tentative = false;
	}
	qsort(j->items, j->count, sizeof(*j->items), compare_items);
	for (uint32_t i = 1; i < j->count; i++)
		if (compare_items(&j->items[i - 1], &j->items[i]) == 0)
			return STATUS_BAD_REQUEST;
	return STATUS_OK;
}

/* Returns the timeout level of a first attempt. */
static uint32_t level_of(const struct txn *t)
{
	uint32_t keys = t->key_count, level = 0;

	if (t->record_bytes > TXN_BYTES_MAX)
		keys = max_u32(keys, t->record_bytes / LEVEL_KEY_BYTES);
	for (; keys >= LEVEL_KEYS; keys /= 4)
		level++;
	return level;
}

enum status txn_job_of(struct txn_client *c, struct txn *t, uint8_t server, struct txn_job **ret)
{
	struct txn_job *j = txn_job_create(c, JOB_COORDINATOR, server, t->timeout_ns);
	enum status status;

	if (!j)
		return STATUS_BUSY;
	status = add_items(j, t);
	if (status != STATUS_OK) {
		txn_job_end(j);
		return status;
	}
	t->node = CLIENT_NODE_UNKNOWN;
	t->aborts = t->earlier_aborts;
	t->conflicts = 0;
	t->is_tentative = t->is_undecided = false;
	j->txn = t;
	j->routing.counted = TXN_REASONS;
	j->level = (uint8_t)min_u32(level_of(t) + t->aborts, LOCK_LEVEL_MAX);
	*ret = j;
	return STATUS_OK;
}

enum status txn_start(struct txn_client *c, struct txn *t, uint64_t tag, uint8_t server,
		      uint64_t now_ns)
{
	enum status status;
	struct txn_job *j;

	c->now_ns = now_ns;
	status = txn_job_of(c, t, server, &j);
	if (status != STATUS_OK)
		return status;
	j->tag = tag;
	txn_attempt(j);
	return STATUS_OK;
}

/* ---- requests -------------------------------------------------------------------------------- */

void txn_op_item(const struct txn_item *item, struct client_op *op)
{
	op->key = item->key;
	op->key_bytes = item->key_bytes;
}

void txn_op_record(struct txn_job *j, enum lock_record record, struct client_op *op)
{
	lock_record_key(j->client->record_key, j->id, record);
	op->key = j->client->record_key;
	op->key_bytes = LOCK_RECORD_KEY_BYTES;
}

void txn_op_edit(const struct txn_job *j, enum edit_guard guard, enum edit_change change,
		 struct client_op *op)
{
	op->type = WIRE_EDIT;
	op->edit = (struct edit) { .guard = (uint8_t)guard,
				   .change = (uint8_t)change,
				   .timing = EDIT_CLEAR,
				   .number = (int64_t)j->id };
	if (j->keeps_charge && (edit_locks(&op->edit) || change == EDIT_RECORD))
		op->edit.deadline.due_ms = RESERVE_NEUTRAL_MARK;
}

void txn_op_value(const uint8_t *value, uint32_t bytes, struct client_op *op)
{
	if (bytes <= VALUE_BYTES_MAX) {
		op->value = value;
		op->value_bytes = bytes;
	} else {
		op->body = (uint8_t *)(uintptr_t)value; /* an update only reads it */
		op->body_bytes = bytes;
	}
}

bool txn_buffer_resize(struct txn_buffer *buffer, uint32_t bytes)
{
	free(buffer->data);
	buffer->data = malloc(max_u32(bytes, 1));
	buffer->bytes = buffer->data ? bytes : 0;
	return buffer->data != NULL;
}

bool txn_buffer_take(struct txn_buffer *buffer, const struct client_completion *done)
{
	if (done->status == STATUS_TOO_LARGE)
		return txn_buffer_resize(buffer, (uint32_t)done->number);
	if (done->is_body) {
		buffer->bytes = done->value_bytes;
		return true;
	}
	if (!txn_buffer_resize(buffer, done->value_bytes))
		return false;
	memcpy(buffer->data, done->value, done->value_bytes);
	return true;
}

void txn_note(struct txn_job *j, uint32_t index, const struct client_completion *done)
{
	(void)index;
	if (j->error == STATUS_OK)
		j->error = done->status;
	if (done->status == STATUS_OLD_RELEASE && j->txn)
		j->txn->node = done->node;
}

/* ---- phases ---------------------------------------------------------------------------------- */

void txn_run(struct txn_job *j, const struct txn_phase *phase, uint32_t from, uint32_t to)
{
	must(from < to && j->pending == 0);
	j->phase = phase;
	j->next = from;
	j->end = to;
	j->error = STATUS_OK;
	j->conflict = false;
	/* Jobs that hold locks go first, because other jobs may be waiting for them. */
	if (j->kind == JOB_COORDINATOR && j->locked != 0 && j->delay_ns == 0)
		TAILQ_INSERT_HEAD(&j->client->runnable, j, runnable);
	else
		TAILQ_INSERT_TAIL(&j->client->runnable, j, runnable);
}

void txn_delay(struct txn_job *j, uint64_t ns)
{
	struct client_core *core = j->client->config.core;

	ns = min_u64(ns, 2 * core->config.retransmit_ns);
	j->delay_ns = ns - core_random(core) % (ns / 2);
}

void txn_back_off(struct txn_job *j)
{
	txn_delay(j, BACK_OFF_NS << min_u32(j->tries++, BACK_OFF_DOUBLINGS));
}

static void finish_if_complete(struct txn_job *j)
{
	if (j->pending != 0 || j->next != j->end)
		return;
	j->delay_ns = 0;
	if (j->identity == j->client->identity)
		j->phase->finish(j);
	else
		txn_job_end(j);
}

static enum client_undecided undecided_mode(const struct txn_job *j)
{
	if (j->kind == JOB_CONSULT)
		return txn_consult_undecided(j);
	return j->txn && j->txn->reports_undecided ? UNDECIDED_REPORT : UNDECIDED_WAIT;
}

static void note_undecided(struct txn_job *j)
{
	if (j->kind == JOB_CONSULT)
		txn_consult_note_undecided(j);
	if (!j->txn)
		return;
	j->txn->is_undecided = true;
	if (j->txn->reports_undecided)
		j->deadline_ns = min_u64(j->deadline_ns, j->client->now_ns);
}

static void submit(struct txn_job *j, uint32_t index)
{
	static const struct client_completion too_late = { .status = STATUS_NOT_SERVING };
	struct txn_client *c = j->client;
	struct txn_slot *slot = &c->slots[c->slot_free];
	uint64_t end_ns = j->deadline_ns + (j->phase->cleans_up ? j->grace_ns : j->grace_ns / 4);
	struct client_op op = { .server = j->server,
				.any = true,
				.txn = true,
				.tag = c->slot_free,
				.delay_ns = j->delay_ns };

	if (j->identity != c->identity || !j->phase->request(j, index, &op))
		return;
	if (c->now_ns + j->delay_ns >= end_ns) {
		j->phase->result(j, index, &too_late);
		return;
	}
	op.timeout_ns = end_ns - c->now_ns;
	op.undecided = (uint8_t)undecided_mode(j);
	must(client_core_submit(c->config.core, &op, c->now_ns) == STATUS_OK);
	c->slot_free = slot->index;
	*slot = (struct txn_slot) { j, index,
				    op.type == WIRE_GET && !op.many &&
					    op.expected.writer == WIRE_READ_SNAPSHOT };
	j->pending++;
}

void txn_deliver(struct txn_job *j, uint32_t index, const struct client_completion *done)
{
	j->pending--;
	if (client_is_undecided(done->status, done->number))
		note_undecided(j);
	j->phase->result(j, index, done);
	finish_if_complete(j);
}

/* Returns true if another job will deliver the result of this refused GET. */
static bool consult(struct txn_job *j, uint32_t index, uint8_t server)
{
	const struct locked_reads *reads = &j->client->config.core->locked_reads;
	struct client_op get = { .server = server, .watch = reads->for_backup };

	if (!reads->consults || j->identity != j->client->identity || txn_is_late(j))
		return false;
	get.timeout_ns = j->deadline_ns - j->client->now_ns;
	txn_read_describe(j, index, &get);
	get.undecided = (uint8_t)undecided_mode(j);
	return txn_consult_for_job(j, index, &get);
}

static void on_completion(struct txn_client *c, const struct client_completion *done)
{
	struct txn_slot slot = c->slots[done->tag];

	c->slots[done->tag].index = c->slot_free;
	c->slot_free = (uint32_t)done->tag;
	if (done->status == STATUS_OK)
		slot.job->server = done->server;
	/* A transaction that writes must wait for the lock anyway. */
	if (!slot.consults || done->status != STATUS_BUSY || !slot.job->read_only ||
	    !consult(slot.job, slot.index, done->server))
		txn_deliver(slot.job, slot.index, done);
}

static void submit_runnable(struct txn_client *c)
{
	struct txn_job *j;

	while (c->slot_free != c->config.ops_max && (j = TAILQ_FIRST(&c->runnable)) != NULL) {
		submit(j, j->next++);
		if (j->next != j->end)
			continue;
		TAILQ_REMOVE(&c->runnable, j, runnable);
		finish_if_complete(j);
	}
}

void txn_client_poll(struct txn_client *c, uint64_t now_ns)
{
	struct client_completion done;

	c->now_ns = now_ns;
	check_identity(c);
	while (core_complete(c->config.core, &c->config.core->txn_done, &done))
		on_completion(c, &done);
	txn_consult_for_core(c);
	do {
		txn_combine_poll(c);
		submit_runnable(c);
	} while (txn_combine_is_due(c));
}

bool txn_client_is_idle(const struct txn_client *c)
{
	return LIST_EMPTY(&c->jobs);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* The operations of cairn_submit_lease. */
#include <stdlib.h>

#include "dataplane/client/core/lease/lease_priv.h"
#include "dataplane/client/core/txn/txn_program.h"
#include "replication/core/time_units.h"

#define REVOKE_POLLS_PER_RETRANSMIT 16u /* at first */

struct lease_op {
	struct lease_task task;
	struct cairn_lease_op op;
	lease_done *done;
	void *context;
	struct txn *program; /* TXN */
	bool unsure;	     /* REVOKE: an attempt may have deleted the timer */
	uint64_t poll_ns;    /* REVOKE: the next pause */
};

static struct lease_op *op_of(struct lease_task *t)
{
	return (struct lease_op *)t;
}

static void finish_program(struct lease_task *t)
{
	struct txn *program = op_of(t)->program;

	for (uint32_t i = 0; i < program->key_count && t->status == STATUS_OK; i++)
		program->keys[i].written = t->txn.keys[i].written;
	program->status = t->status;
	program->node = t->txn.node;
	txn_program_finish(program);
	op_of(t)->program = NULL;
}

static void abandon(struct lease_task *t)
{
	t->status = STATUS_UNKNOWN;
	if (op_of(t)->program)
		finish_program(t);
}

static void report(struct lease_task *t)
{
	struct lease_op *o = op_of(t);

	if (o->program)
		finish_program(t);
	if (o->op.kind == CAIRN_LEASE_INSPECT && t->status != STATUS_OK)
		cairn_lease_info_free(o->op.info);
	o->done(o->context,
		&(struct lease_outcome) { o->op.tag, t->status, o->op.id, t->txn.node });
	lease_task_end(t);
}

static void report_status(struct lease_task *t, enum status status)
{
	t->status = status;
	report(t);
}

/* Makes another attempt if there is time for one, and otherwise reports `status`. */
static void retry_or_report(struct lease_task *t, lease_step *step, enum status status)
{
	if (lease_now(t) + lease_timers(t)->retransmit_ns < t->deadline_ns)
		lease_retry(t, step);
	else
		report_status(t, status);
}

static enum status save_list(struct lease_task *t)
{
	const struct txn_key *k = &t->txn.keys[0];
	struct lease_list l;

	if (!lease_list_decode(k->value, k->value_bytes, &l) || l.id != op_of(t)->op.id)
		return STATUS_NOT_FOUND;
	return lease_list_save(t, k);
}

/* Copies the lease's list to t->list. The status is NOT_FOUND if another lease has the slot. */
static void read_list(struct lease_task *t, lease_step *next)
{
	lease_keys_begin(t, 1, LEASE_KEY_BYTES);
	lease_keys_add_record(t, LEASE_RECORD_LIST, op_of(t)->op.id, TXN_READ);
	lease_transact(t, save_list, next);
}

/* ---- grant ----------------------------------------------------------------------------------- */

static enum status decide_grant(struct lease_task *t)
{
	struct txn_key *timer = &t->txn.keys[0], *list = &t->txn.keys[1];

	if (list->exists)
		return STATUS_CONFLICT;
	timer->write = (struct txn_write) { TXN_PUT, EDIT_IN, .ms = LEASE_METER_MS };
	return lease_list_create(t, list, t->number, t->head);
}

/* L-FRESH: a late attempt with the same ID could bring back a lease that has ended. */
void lease_grant(struct lease_task *t, uint64_t ttl_ms, lease_step *next)
{
	struct client_core *core = t->client->config.core;

	t->number = (uint64_t)client_core_principal(core) << LEASE_OWNER_SHIFT |
		    core_random(core) >> (64 - LEASE_OWNER_SHIFT) | 1;
	t->head = ttl_ms;
	lease_keys_begin(t, 2, 2 * LEASE_KEY_BYTES);
	lease_keys_add_record(t, LEASE_RECORD_TIMER, t->number, TXN_WRITE);
	lease_keys_add_record(t, LEASE_RECORD_LIST, t->number, TXN_STAT | TXN_WRITE);
	lease_transact(t, decide_grant, next);
}

static void grant(struct lease_task *t);

static void on_grant(struct lease_task *t)
{
	op_of(t)->op.id = t->status == STATUS_OK ? t->number : 0;
	if (t->status == STATUS_CONFLICT || lease_is_unknown(t->status))
		retry_or_report(t, grant, STATUS_NOT_SERVING);
	else
		report(t);
}

static void grant(struct lease_task *t)
{
	lease_grant(t, (op_of(t)->op.ttl_ns + NSEC_PER_MSEC - 1) / NSEC_PER_MSEC, on_grant);
}

/* ---- renew ----------------------------------------------------------------------------------- */

static void renew(struct lease_task *t)
{
	lease_renew(t, op_of(t)->op.id, report);
}

/* ---- revoke ---------------------------------------------------------------------------------- */

static void poll_list(struct lease_task *t);
static void nudge(struct lease_task *t);
static void revoke(struct lease_task *t);

static void on_list(struct lease_task *t)
{
	struct lease_op *o = op_of(t);

	if (t->status == STATUS_NOT_FOUND) {
		report_status(t, STATUS_OK);
	} else if (t->status != STATUS_OK) {
		retry_or_report(t, nudge, STATUS_UNKNOWN);
	} else {
		lease_sleep(t, lease_now(t) + o->poll_ns, poll_list);
		o->poll_ns = min_u64(2 * o->poll_ns, 2 * lease_timers(t)->retransmit_ns);
	}
}

static void poll_list(struct lease_task *t)
{
	lease_op_record(t, LEASE_RECORD_LIST, op_of(t)->op.id);
	t->op.only_left = true;
	lease_request(t, on_list);
}

/* The expirer watches the lists, but not the timers. */
static void nudge(struct lease_task *t)
{
	lease_op_record(t, LEASE_RECORD_LIST, op_of(t)->op.id);
	lease_op_edit(t, EDIT_IF_ANY, EDIT_NONE);
	lease_request(t, on_list);
}

/* The timer was already gone. While the list exists, so may the keys. */
static void on_ending(struct lease_task *t)
{
	if (t->status == STATUS_OK)
		nudge(t);
	else if (lease_may_retry(t->status))
		retry_or_report(t, revoke, t->status);
	else
		report(t);
}

static void on_revoke(struct lease_task *t)
{
	struct lease_op *o = op_of(t);

	o->unsure |= lease_is_unknown(t->status);
	if (t->status == STATUS_OK || (t->status == STATUS_NOT_FOUND && o->unsure))
		nudge(t);
	else if (t->status == STATUS_NOT_FOUND)
		read_list(t, on_ending);
	else if (lease_may_retry(t->status))
		retry_or_report(t, revoke, o->unsure ? STATUS_UNKNOWN : t->status);
	else
		report_status(t, o->unsure ? STATUS_UNKNOWN : t->status);
}

static void revoke(struct lease_task *t)
{
	op_of(t)->poll_ns = lease_timers(t)->retransmit_ns / REVOKE_POLLS_PER_RETRANSMIT + 1;
	lease_op_record(t, LEASE_RECORD_TIMER, op_of(t)->op.id);
	lease_op_edit(t, EDIT_IF_ANY, EDIT_DELETE);
	lease_request(t, on_revoke);
}

/* ---- inspect --------------------------------------------------------------------------------- */

void cairn_lease_info_free(struct cairn_lease_info *info)
{
	free(info->keys);
	*info = (struct cairn_lease_info) { 0 };
}

static enum status decide_inspect(struct lease_task *t)
{
	struct cairn_lease_info *info = op_of(t)->op.info;
	const struct txn_key *timer = &t->txn.keys[t->txn.key_count - 1];
	uint64_t age_ms = LEASE_METER_MS - min_u64(timer->ttl_ms, LEASE_METER_MS);
	struct lease_list l;
	uint8_t *name;

	cairn_lease_info_free(info);
	if (!timer->exists || !lease_list_decode(t->list.data, t->list.bytes, &l))
		return STATUS_NOT_FOUND;
	info->id = l.id;
	info->ttl_ns = l.ttl_ms * NSEC_PER_MSEC;
	info->remaining_ns = (l.ttl_ms - min_u64(age_ms, l.ttl_ms)) * NSEC_PER_MSEC;
	info->keys = calloc(1, l.count * (sizeof(*info->keys) + 1) + l.name_bytes + 1);
	if (!info->keys)
		return STATUS_BUSY;
	name = (uint8_t *)(info->keys + l.count);
	for (const struct txn_key *k = t->txn.keys; k < timer; k++) {
		if (!lease_is_attached(k, l.id))
			continue;
		if (lease_record_of(k->key, k->key_bytes) == LEASE_RECORD_WAITER) {
			info->lock_count++;
			continue;
		}
		info->keys[info->key_count++] =
			(struct cairn_bytes) { memcpy(name, k->key, k->key_bytes), k->key_bytes };
		name += k->key_bytes + 1;
	}
	return STATUS_OK;
}

static void inspect_keys(struct lease_task *t)
{
	if (t->status != STATUS_OK) {
		report(t);
		return;
	}
	lease_list_keys(t, TXN_STAT);
	lease_keys_add_record(t, LEASE_RECORD_TIMER, op_of(t)->op.id, TXN_STAT);
	lease_transact(t, decide_inspect, report);
}

static void inspect(struct lease_task *t)
{
	read_list(t, inspect_keys);
}

/* ---- transactions ---------------------------------------------------------------------------- */

static enum status decide_attach(struct lease_task *t)
{
	struct txn *program = op_of(t)->program;
	size_t bytes = program->key_count * sizeof(*program->keys);
	enum status status;

	if (!t->txn.keys[program->key_count].exists)
		return STATUS_NOT_FOUND;
	memcpy(program->keys, t->txn.keys, bytes);
	status = program->decide(program);
	memcpy(t->txn.keys, program->keys, bytes);
	return status == STATUS_OK ? lease_attach(t, op_of(t)->op.id, NULL) : status;
}

/* The program's keys keep their names, which the program owns. */
static void attach(struct lease_task *t)
{
	const struct txn *program = op_of(t)->program;

	lease_keys_begin(t, program->key_count + 2, 2 * LEASE_KEY_BYTES);
	for (uint32_t i = 0; i < program->key_count && t->keys.data; i++)
		t->txn.keys[t->txn.key_count++] = program->keys[i];
	lease_keys_add_lease(t, op_of(t)->op.id);
	t->txn.read_bytes_max = program->read_bytes_max;
	t->txn.record_bytes = program->record_bytes;
	lease_transact_listed(t, attach, decide_attach, report);
}

/* Returns NULL if op->result has the reason. */
static struct txn *create_program(const struct cairn_lease_op *op)
{
	struct txn *program = txn_program_create_leased(op->request, op->result);

	if (!program)
		return NULL;
	program->status = program->key_count == 0 ? STATUS_BAD_REQUEST : STATUS_OK;
	for (const struct txn_key *k = program->keys; k < program->keys + program->key_count; k++)
		if (lease_record_of(k->key, k->key_bytes) != LEASE_RECORD_NONE)
			program->status = STATUS_BAD_REQUEST;
	if (program->key_count > TXN_KEYS_MAX)
		program->status = STATUS_TOO_LARGE;
	if (program->status == STATUS_OK)
		return program;
	txn_program_finish(program);
	return NULL;
}

/* ---- submitting ------------------------------------------------------------------------------ */

static lease_step *first_step(const struct cairn_lease_op *op)
{
	switch (op->kind) {
	case CAIRN_LEASE_GRANT:
		return op->ttl_ns != 0 && op->ttl_ns <= CAIRN_LEASE_TTL_MAX_NS ? grant : NULL;
	case CAIRN_LEASE_RENEW:
		return renew;
	case CAIRN_LEASE_REVOKE:
		return revoke;
	case CAIRN_LEASE_INSPECT:
		return op->info ? inspect : NULL;
	case CAIRN_LEASE_TXN:
		return op->request && op->result ? attach : NULL;
	}
	return NULL;
}

enum status lease_submit(struct lease_client *c, const struct cairn_lease_op *op, lease_done *done,
			 void *context, uint64_t now_ns)
{
	uint64_t timeout_ns = op->timeout_ns;
	struct lease_op *o;

	if (!first_step(op))
		return STATUS_BAD_REQUEST;
	if (op->kind == CAIRN_LEASE_INSPECT)
		*op->info = (struct cairn_lease_info) { 0 };
	o = lease_task_create(c, sizeof(*o), first_step(op));
	if (!o)
		return STATUS_BUSY;
	if (op->kind == CAIRN_LEASE_TXN) {
		timeout_ns = timeout_ns != 0 ? timeout_ns : op->request->timeout_ns;
		o->program = create_program(op);
	}
	if (op->kind == CAIRN_LEASE_TXN && !o->program) {
		lease_task_end(&o->task);
		return (enum status)op->result->status;
	}
	timeout_ns = timeout_ns != 0 ? timeout_ns : c->config.core->config.timeout_ns;
	o->task.deadline_ns = now_ns + min_u64(timeout_ns, UINT64_MAX / 4);
	o->task.kind = LEASE_TASK_OPERATION;
	o->task.cleanup = abandon;
	o->op = *op;
	o->done = done;
	o->context = context;
	return STATUS_OK;
}

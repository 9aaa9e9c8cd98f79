/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/transaction.h"

#include "mgmt/redis/gateway/basics.h"
#include "mgmt/redis/gateway/gateway.h"

#define DISCARDED "EXECABORT Transaction discarded because of"

static struct transaction *transaction_of(struct request *r)
{
	return &r->connection->transaction;
}

void transaction_clear(struct transaction *t)
{
	if (t->step)
		request_free(t->step);
	buffer_free(&t->queued);
	buffer_free(&t->results.out);
	buffer_free(&t->watched);
	*t = (struct transaction) { 0 };
}

void transaction_multi(struct request *r)
{
	struct transaction *t = transaction_of(r);

	if (t->is_open) {
		reply_error(&r->reply, "ERR MULTI calls can not be nested");
		return;
	}
	t->is_open = true;
	t->db = r->db;
	t->queued.account = &r->connection->account;
	reply_ok(&r->reply);
}

void transaction_discard(struct request *r)
{
	if (!transaction_of(r)->is_open) {
		reply_error(&r->reply, "ERR DISCARD without MULTI");
		return;
	}
	transaction_clear(transaction_of(r));
	reply_ok(&r->reply);
}

bool transaction_add(struct request *r)
{
	struct transaction *t = transaction_of(r);
	size_t bytes_max = r->gateway->settings.query_bytes;
	int64_t db;

	if (t->bytes + r->query_bytes > bytes_max)
		return reply_error(&r->reply,
				   "ERR the transaction exceeds %zu bytes; queue fewer commands or "
				   "raise [redis] query_bytes",
				   bytes_max);
	if (r->command->serve == basics_select && text_integer(r->argv[1], &db) && db >= 0 &&
	    db < CALL_DATABASES)
		t->db = (uint8_t)db;
	request_pack(r, &t->queued);
	t->count++;
	t->bytes += r->query_bytes;
	return true;
}

void transaction_refused(struct request *r)
{
	struct transaction *t = transaction_of(r);
	request_function *serve = r->command ? r->command->serve : NULL;

	t->is_refused |= t->is_open;
	if (serve == transaction_exec)
		transaction_clear(t);
	if (serve == transaction_watch)
		t->watch = TRANSACTION_LOST;
}

/* ---- WATCH ---- */

static struct key watched_key(const struct transaction *t)
{
	return (struct key) { buffer_text(&t->watched), t->watched_db };
}

static size_t watch_run(struct job *j, struct item *item)
{
	transaction_of(CONTAINER(j, struct request, job))->version = item_version(item);
	return 0;
}

static void watch_done(struct job *j, enum outcome outcome)
{
	struct request *r = CONTAINER(j, struct request, job);

	transaction_of(r)->watch = outcome == OUTCOME_OK ? TRANSACTION_WATCHED : TRANSACTION_LOST;
	request_finish(r, outcome);
}

static void refuse_watch(struct request *r)
{
	reply_error(&r->reply,
		    "ERR WATCH takes one key, because Cairn has no multi-key transactions. Store "
		    "related data in one hash");
}

/* Accept a second WATCH only if the first key has changed, since EXEC will then fail anyway. */
static size_t second_run(struct job *j, struct item *item)
{
	struct request *r = CONTAINER(j, struct request, job);

	reply_clear(&r->reply);
	if (item_has_version(item, transaction_of(r)->version))
		refuse_watch(r);
	else
		reply_ok(&r->reply);
	return 0;
}

static void second_done(struct job *j, enum outcome outcome)
{
	request_finish(CONTAINER(j, struct request, job), outcome);
}

void transaction_watch(struct request *r)
{
	struct transaction *t = transaction_of(r);
	struct key key = request_key(r, 0);

	if (t->is_open) {
		reply_error(&r->reply, "ERR WATCH inside MULTI is not allowed");
	} else if (!r->one_key) {
		t->watch = TRANSACTION_LOST;
		refuse_watch(r);
	} else if (t->watch == TRANSACTION_WATCHED && !layout_same_key(key, watched_key(t))) {
		t->watch = TRANSACTION_LOST;
		r->job = (struct job) { .run = second_run, .done = second_done };
		queue_add(&r->gateway->queues, watched_key(t), &r->job);
		return;
	} else {
		reply_ok(&r->reply);
	}
	if (reply_is_error(&r->reply) || t->watch != TRANSACTION_UNWATCHED) {
		request_finish(r, OUTCOME_OK);
		return;
	}
	t->watched = (struct buffer) { .account = &r->connection->account };
	t->watched_db = key.db;
	buffer_add(&t->watched, key.text);
	r->job = (struct job) { .run = watch_run, .done = watch_done, .needs_version = true };
	queue_add(&r->gateway->queues, key, &r->job);
}

void transaction_unwatch(struct request *r)
{
	struct transaction *t = transaction_of(r);

	t->watch = TRANSACTION_UNWATCHED;
	buffer_free(&t->watched);
	reply_ok(&r->reply);
}

/* ---- EXEC ---- */

static void finish(struct transaction *t, enum outcome outcome)
{
	struct request *exec = t->exec;

	transaction_clear(t);
	request_finish(exec, outcome_after(outcome, exec->changed));
}

static void resume(struct transaction *t);

static void step_ended(struct request *r)
{
	struct transaction *t = transaction_of(r);

	/* Gateway commands do not report their effects, so assume that they had one. */
	t->exec->changed |= r->changed || (r->command->serve && r->outcome == OUTCOME_OK);
	t->waits = false;
	resume(t);
}

/* Free `previous`, if not NULL, and unpack the next command. Returns NULL after the last one. */
static struct request *next_in(const struct transaction *t, struct text *rest,
			       struct request *previous)
{
	if (previous)
		request_free(previous);
	return rest->bytes > 0 ? request_unpack(t->exec->connection, rest) : NULL;
}

/*
 * Append a field with the reply, and a byte that is 1 if the key exists. The field is empty once
 * the replies are too long for EXEC.
 */
static void keep_result(struct reply *results, const struct request *r, size_t total_bytes)
{
	const struct reply *reply = &r->reply;
	uint8_t found = r->keys_found > 0;

	results->too_long |= reply->too_long || total_bytes > REPLY_BYTES_MAX ||
			     !buffer_may_grow(results->out.account, reply->out.bytes);
	buffer_add_field(&results->out, results->too_long ? text_of("") : buffer_text(&reply->out));
	buffer_add(&results->out, (struct text) { &found, 1 });
}

static size_t group_run(struct job *j, struct item *item)
{
	struct transaction *t = CONTAINER(j, struct transaction, job);
	struct text rest = t->group;
	size_t bytes = 0;

	reply_clear(&t->results);
	t->is_outdated = t->is_guarded && !item_has_version(item, t->version);
	for (struct request *r = NULL; !t->is_outdated && (r = next_in(t, &rest, r));) {
		if (!r->one_key)
			continue;
		/* The cluster cannot be consulted within a batch, so the local clock decides. */
		if (item->deadline.expiry == CAIRN_EXPIRY_AT &&
		    item->deadline.ms <= r->gateway->alarms.unix_us / 1000)
			item_delete(item);
		bytes += request_run(r, item, NULL);
		keep_result(&t->results, r, bytes);
	}
	return bytes;
}

static void group_done(struct job *j, enum outcome outcome)
{
	struct transaction *t = CONTAINER(j, struct transaction, job);

	if (outcome != OUTCOME_OK || t->is_outdated) {
		reply_clear(&t->exec->reply);
		reply_null_array(&t->exec->reply);
		finish(t, outcome);
		return;
	}
	t->exec->changed |= j->wrote;
	t->exec->reply.too_long |= t->results.too_long;
	t->unreported = buffer_text(&t->results.out);
	t->is_guarded = t->waits = false;
	resume(t);
}

/* Run the data commands in `group`, a prefix of t->rest, as one job. */
static void begin_group(struct transaction *t, struct key key, struct text group)
{
	t->group = group;
	t->waits = true;
	t->job = (struct job) { .run = group_run, .done = group_done };
	queue_add(&t->exec->gateway->queues, key, &t->job);
}

/* Return the leading commands of t->rest that use only this key. */
static struct text adjacent(const struct transaction *t, struct key key)
{
	struct text rest = t->rest, group = { rest.data, 0 };

	for (struct request *r = NULL; (r = next_in(t, &rest, r));) {
		if (!r->one_key || !layout_same_key(key, request_key(r, 0))) {
			request_free(r);
			break;
		}
		group.bytes = t->rest.bytes - rest.bytes;
	}
	return group;
}

/* A single-key command comes here twice: to start its group, and to collect its result. */
static void begin_step(struct transaction *t)
{
	struct text rest = t->rest, result = text_of("");
	struct request *r = request_unpack(t->exec->connection, &rest);

	if (r->one_key && !buffer_take_field(&t->unreported, &result)) {
		begin_group(t, request_key(r, 0), adjacent(t, request_key(r, 0)));
		request_free(r);
		return;
	}
	t->rest = rest;
	t->step = r;
	t->waits = true;
	r->ended = step_ended;
	if (r->one_key) {
		r->keys_found = t->unreported.data[0] ? r->key_count : 0;
		t->unreported = text_from(t->unreported, 1);
		reply_raw(&r->reply, result);
		request_finish(r, OUTCOME_OK);
	} else {
		request_begin(r);
	}
}

/*
 * Run the remaining steps. Steps that finish synchronously re-enter here; `runs` stops recursion.
 */
static void resume(struct transaction *t)
{
	if (t->runs)
		return;
	t->runs = true;
	while (!t->waits && (t->step ? t->step->outcome == OUTCOME_OK : t->rest.bytes > 0)) {
		if (t->step) {
			reply_take(&t->exec->reply, &t->step->reply);
			request_free(t->step);
			t->step = NULL;
		} else {
			begin_step(t);
		}
	}
	t->runs = false;
	if (!t->waits)
		finish(t, t->step ? t->step->outcome : OUTCOME_OK);
}

/*
 * Return true if the transaction uses at most one key, and store it in *key. On entry *key is the
 * watched key, or has NULL data.
 */
static bool has_one_key(const struct transaction *t, struct key *key)
{
	struct text rest = t->rest;

	for (struct request *r = NULL; (r = next_in(t, &rest, r));) {
		if ((r->command->flags & COMMAND_ALL_KEYS) || (r->key_count > 0 && !r->one_key) ||
		    (r->one_key && key->text.data && !layout_same_key(*key, request_key(r, 0)))) {
			request_free(r);
			return false;
		}
		if (r->one_key)
			*key = request_key(r, 0);
	}
	return true;
}

/* Check the queued commands again, because the ACL may have changed since they were queued. */
static bool may_run(struct transaction *t, struct reply *reply, bool single_key)
{
	struct text rest = t->rest;

	if (t->is_refused)
		return reply_error(reply, DISCARDED " previous errors.");
	for (struct request *r = NULL; (r = next_in(t, &rest, r));) {
		if (request_is_allowed(r))
			continue;
		reply_error(reply, DISCARDED ": %.*s", (int)r->reply.out.bytes - 3,
			    (const char *)r->reply.out.data + 1);
		request_free(r);
		return false;
	}
	if (!single_key && t->watch == TRANSACTION_WATCHED)
		return reply_error(reply, DISCARDED
				   ": with WATCH, all commands must use the watched key, because "
				   "Cairn has no multi-key transactions");
	if (!single_key && t->exec->gateway->settings.one_key)
		return reply_error(
			reply, DISCARDED
			": it uses several keys, which [redis] exec = \"one-key\" forbids");
	if (t->watch == TRANSACTION_LOST)
		reply_null_array(reply);
	return t->watch != TRANSACTION_LOST;
}

void transaction_exec(struct request *r)
{
	struct transaction *t = transaction_of(r);
	struct key key = { { NULL, 0 }, 0 };

	if (!t->is_open) {
		reply_error(&r->reply, "ERR EXEC without MULTI");
		request_finish(r, OUTCOME_OK);
		return;
	}
	t->exec = r;
	t->rest = buffer_text(&t->queued);
	t->results = reply_temporary(&r->reply);
	t->is_guarded = t->watch == TRANSACTION_WATCHED;
	if (t->is_guarded)
		key = watched_key(t);
	bool single_key = has_one_key(t, &key);

	if (!may_run(t, &r->reply, single_key)) {
		finish(t, OUTCOME_OK);
		return;
	}
	reply_array(&r->reply, t->count);
	if (single_key && key.text.data)
		begin_group(t, key, t->rest);
	else
		resume(t);
}

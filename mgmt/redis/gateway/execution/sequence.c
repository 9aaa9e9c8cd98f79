/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/execution/sequence.h"

#include "mgmt/redis/gateway/execution/chunk.h"
#include "mgmt/redis/gateway/gateway.h"

#define PUBLISH_WINDOW 256u

struct sequence {
	struct commands rest;	 /* not yet reported */
	struct request *exec;	 /* NULL for linked requests */
	request_function *ended; /* the linked requests' own callback */
	struct chunk chunk;
	uint32_t limit;	      /* on the commands in the next chunk */
	bool one_key;	      /* the cluster has refused a transaction regardless of its size */
	uint32_t unreported;  /* commands of the last chunk */
	enum outcome outcome; /* of the last chunk */
	enum outcome failure; /* if not OK, no further chunk starts */
	uint32_t pending;     /* chunks and commands in flight */
	bool runs;

	/* A script that has committed and is publishing its messages. */
	struct request *script;
	struct text messages;
};

static void resume(struct sequence *s);

/* ---- reporting ---- */

static void command_ended(struct request *r)
{
	struct sequence *s = r->owner;

	if (s->exec) {
		/* Gateway commands do not report their effects, so assume that they had one. */
		s->exec->changed |= r->changed || (r->command->serve && r->outcome == OUTCOME_OK);
		s->failure = r->outcome;
		reply_take(&s->exec->reply, &r->reply);
		request_free(r);
	} else {
		/* After a failed write, the later writes must not overtake the client's retry. */
		bool is_confined = outcome_is_undecided(r->outcome) && !command_writes(r->command);

		if (outcome_is_timeout(r->outcome) && !is_confined)
			s->failure = OUTCOME_SKIPPED;
		s->ended(r);
	}
	s->pending--;
	resume(s);
}

/* Return the next command, which the caller starts or finishes. */
static struct request *take(struct sequence *s)
{
	struct request *r = chunk_take_command(&s->rest);

	r->owner = s;
	r->ended = command_ended;
	s->pending++;
	return r;
}

static void published(struct request *r)
{
	struct sequence *s = r->owner;

	if (r->outcome != OUTCOME_OK)
		s->script->outcome = OUTCOME_PARTLY;
	request_free(r);
	s->pending--;
	resume(s);
}

/* Take the command name, the channel and the payload of the next message. */
static bool take_message(struct text *messages, struct text argv[3])
{
	return buffer_take_field(messages, &argv[0]) && buffer_take_field(messages, &argv[1]) &&
	       buffer_take_field(messages, &argv[2]);
}

/* Publish the script's next messages, or finish the script. */
static void publish(struct sequence *s)
{
	struct text argv[3];
	struct request *script = s->script;

	while (s->pending < PUBLISH_WINDOW && script->outcome == OUTCOME_OK &&
	       take_message(&s->messages, argv)) {
		struct request *r = request_from_argv(script->connection, script->db, argv, 3);

		r->owner = s;
		r->ended = published;
		script->changed = true;
		s->pending++;
		request_begin(r);
	}
	if (s->pending > 0)
		return;
	s->script = NULL;
	s->pending++;
	request_finish(script, script->outcome);
}

static void report(struct sequence *s)
{
	struct request *r = take(s);

	s->unreported--;
	if (s->outcome != OUTCOME_OK) {
		request_finish(r, s->outcome == OUTCOME_UNKNOWN && !command_writes(r->command)
					  ? OUTCOME_BUSY
					  : s->outcome);
	} else if (r->command->serve) {
		request_begin(r);
	} else if ((s->messages = chunk_take_result(&s->chunk, r)).bytes > 0) {
		s->script = r;
		s->pending--;
	} else {
		request_finish(r, OUTCOME_OK);
	}
}

/* ---- chunks ---- */

static void fail(struct sequence *s, enum outcome outcome)
{
	s->outcome = outcome;
	s->unreported = max_u32(s->chunk.commands.count, 1);
	if (s->exec)
		s->failure = outcome;
}

/* Make the next chunk smaller than the one that was refused. */
static void shrink(struct sequence *s, enum outcome refusal)
{
	if (refusal == OUTCOME_OVER_LIMIT || s->one_key || task_key_count(&s->chunk.task) <= 1)
		s->limit = s->chunk.commands.count / 2;
	else
		s->one_key = true;
}

static void refused(struct sequence *s, enum outcome refusal)
{
	const struct task *t = &s->chunk.task;

	if (refusal == OUTCOME_TOO_LARGE && task_key_count(t) > 1)
		refusal = OUTCOME_OVER_LIMIT;
	if (!s->exec && s->chunk.commands.count > 1) /* a pipeline need not be atomic */
		shrink(s, refusal);
	else
		fail(s,
		     refusal == OUTCOME_FULL && task_is_bulk(t) ? OUTCOME_FULL_FOR_BULK : refusal);
}

static void committed(struct sequence *s)
{
	const struct chunk *c = &s->chunk;

	s->outcome = OUTCOME_OK;
	s->unreported = c->ran;
	if (c->ran < c->commands.count)
		s->limit = 2 * max_u32(c->ran, 1);
	else if (c->ran == s->limit) /* slowly, because a larger chunk was refused */
		s->limit += s->limit / 8 + 1;
	if (!s->exec)
		return;
	s->exec->changed |= c->task.wrote;
	s->exec->reply.too_long |= c->results.too_long;
	if (c->is_outdated) {
		reply_clear(&s->exec->reply);
		reply_null_array(&s->exec->reply);
		s->rest.count = 0;
	}
}

static void chunk_done(struct chunk *c, enum outcome outcome)
{
	struct sequence *s = CONTAINER(c, struct sequence, chunk);

	if (outcome == OUTCOME_OK)
		committed(s);
	else if (outcome_is_undecided(outcome) && !s->exec && c->commands.count > 1)
		s->limit = c->commands.count / 2; /* to find the commands that use the key */
	else if (outcome_is_timeout(outcome) || outcome == OUTCOME_TOO_SLOW)
		fail(s, outcome);
	else
		refused(s, outcome);
	s->pending--;
	resume(s);
}

static void begin_chunk(struct sequence *s)
{
	struct commands next = s->rest;

	next.count = min_u32(next.count, s->limit);
	if (!chunk_plan(&s->chunk, next, s->one_key)) {
		fail(s, OUTCOME_OVER_LIMIT);
		return;
	}
	s->pending++;
	chunk_start(&s->chunk);
}

/* ---- the sequence ---- */

static void finish(struct sequence *s)
{
	struct connection *c = s->rest.connection;
	struct request *exec = s->exec;
	enum outcome failure = s->failure;

	chunk_clear(&s->chunk);
	buffer_release(&c->account, s, sizeof(*s));
	if (!exec)
		return;
	transaction_clear(&c->transaction);
	request_finish(exec, outcome_after(failure, exec->changed));
}

/* Steps that finish synchronously re-enter here; `runs` stops the recursion. */
static void resume(struct sequence *s)
{
	if (s->runs)
		return;
	s->runs = true;
	while (s->pending == 0) {
		if (s->script) {
			publish(s);
		} else if (s->rest.count == 0 || (s->exec && s->failure != OUTCOME_OK)) {
			finish(s);
			return;
		} else if (s->unreported > 0) {
			report(s);
		} else if (s->failure != OUTCOME_OK) {
			request_finish(take(s), s->failure);
		} else {
			begin_chunk(s);
		}
	}
	s->runs = false;
}

static void begin(struct request *r, struct commands all)
{
	struct sequence *s = buffer_alloc(&r->connection->account, sizeof(*s));

	*s = (struct sequence) { .rest = all,
				 .exec = all.is_exec ? r : NULL,
				 .ended = r->ended,
				 .limit = UINT32_MAX,
				 .runs = true };
	chunk_init(&s->chunk, r->connection);
	s->chunk.done = chunk_done;
	begin_chunk(s); /* even an empty EXEC checks its watched keys */
	s->runs = false;
	resume(s);
}

void sequence_begin(struct request *first, uint32_t count)
{
	begin(first, (struct commands) { first->connection, .request = first, .count = count });
}

void sequence_begin_exec(struct request *exec)
{
	const struct transaction *t = &exec->connection->transaction;

	reply_array(&exec->reply, t->count);
	begin(exec,
	      (struct commands) { exec->connection, .is_exec = true, .user = exec->user,
				  .packed = buffer_text(&t->queued), .count = (uint32_t)t->count });
}

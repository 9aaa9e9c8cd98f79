/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/request.h"

#include "mgmt/redis/data/keys.h"
#include "mgmt/redis/data/server_commands.h"
#include "mgmt/redis/data/strings.h"
#include "mgmt/redis/gateway/execution/direct.h"
#include "mgmt/redis/gateway/execution/eval.h"
#include "mgmt/redis/gateway/execution/scope.h"
#include "mgmt/redis/gateway/execution/sequence.h"
#include "mgmt/redis/gateway/gateway.h"

#define WORDS_SHOWN 3u

struct request *request_new(struct connection *c, const struct query *q, const uint8_t *input)
{
	size_t head = sizeof(struct request) + q->count * sizeof(struct text);
	struct request *r = buffer_alloc(&c->account, head + q->bytes);

	*r = (struct request) {
		.gateway = c->gateway,
		.connection = c,
		.reply.out.account = &c->account,
		.began_ns = c->received_ns,
		.query_bytes = q->bytes,
		.bytes = head + q->bytes,
		.argc = q->count,
	};
	query_split(q, input, (uint8_t *)r + head, r->argv);
	r->command = command_find(r->argv, r->argc);
	return r;
}

const struct user *request_user(const struct request *r)
{
	return r->user ? r->user : r->connection->user;
}

void request_free(struct request *r)
{
	if (r->user)
		user_free(r->user);
	buffer_free(&r->reply.out);
	buffer_release(&r->connection->account, r, r->bytes);
}

/* The packed form is u8 database, u32 argc, u32 query_bytes, u8 command, and the arguments as
 * fields. */
#define PACKED_HEAD_BYTES 10u

_Static_assert(COMMANDS_MAX <= UINT8_MAX + 1, "a packed command");

void request_pack(const struct request *r, struct buffer *out)
{
	uint8_t head[PACKED_HEAD_BYTES] = { r->db };

	store_u32(head + 1, r->argc);
	store_u32(head + 5, (uint32_t)r->query_bytes);
	head[9] = (uint8_t)command_index(r->command);
	buffer_add(out, (struct text) { head, sizeof(head) });
	for (uint32_t i = 0; i < r->argc; i++)
		buffer_add_field(out, r->argv[i]);
}

static struct request *allocate(struct connection *c, uint32_t argc)
{
	size_t bytes = sizeof(struct request) + argc * sizeof(struct text);
	struct request *r = buffer_alloc(&c->account, bytes);

	*r = (struct request) {
		.gateway = c->gateway,
		.connection = c,
		.reply = { .out.account = &c->account, .resp3 = c->resp3 },
		.bytes = bytes,
		.argc = argc,
	};
	return r;
}

struct request *request_from_argv(struct connection *c, uint8_t db, const struct text *argv,
				  uint32_t argc)
{
	struct request *r = allocate(c, argc);

	memcpy(r->argv, argv, argc * sizeof(*argv));
	r->command = command_find(argv, argc);
	request_locate(r, db);
	return r;
}

struct request *request_unpack(struct connection *c, struct text *rest)
{
	const uint8_t *head = rest->data;
	struct request *r = allocate(c, load_u32(head + 1));

	r->query_bytes = load_u32(head + 5);
	*rest = text_from(*rest, PACKED_HEAD_BYTES);
	for (uint32_t i = 0; i < r->argc; i++)
		buffer_take_field(rest, &r->argv[i]);
	r->command = command_at(head[9]);
	request_locate(r, head[0]);
	return r;
}

struct key request_key(const struct request *r, uint32_t index)
{
	const struct command *c = r->command;

	if (index == 1 && (c->flags & COMMAND_TO_DB))
		return (struct key) { r->argv[c->last_key], r->target_db };
	return (struct key) { r->argv[command_key_at(c, index)], r->db };
}

void request_locate(struct request *r, uint8_t db)
{
	const struct command *c = r->command;

	r->db = db;
	if (!c || !command_takes(c, r->argc))
		return;
	r->key_count = command_key_count(c, r->argv, r->argc);
	if (c->flags & COMMAND_TO_DB) {
		r->key_count = 2;
		r->target_db = share_is_partial(&r->connection->share)
				       ? db
				       : keys_target(r->argv, r->argc, db);
	}
	r->one_key = r->key_count > 0;
	for (uint32_t i = 1; i < r->key_count && r->one_key; i++)
		r->one_key = layout_same_key(request_key(r, 0), request_key(r, i));
}

/* Return the argument that replaces the key's value regardless of its state, or 0 if none does. */
static uint32_t blind_value_at(const struct request *r, uint32_t index)
{
	call_function *run = r->command->run;
	struct item_expiry unit;

	if (run == strings_set)
		return r->argc == 3 || (r->argc == 5 && call_unit(r->argv[3], &unit)) ? 2 : 0;
	return run == strings_mset ? 2 + 2 * index : run == strings_setex ? 3 : 0;
}

static bool needs_value(const struct request *r, uint32_t index)
{
	call_function *run = r->command->run;

	if (run == strings_set) {
		for (uint32_t i = 3; i < r->argc; i++)
			if (text_is(r->argv[i], "get") || text_is(r->argv[i], "ifeq") ||
			    text_is(r->argv[i], "ifne"))
				return true;
		return false;
	}
	if (run == keys_rename || run == keys_copy || run == keys_move)
		return index == 0;
	return run != keys_del && run != keys_exists && run != keys_ttl && run != keys_expire &&
	       run != keys_persist && run != strings_msetnx;
}

struct task_use request_use(const struct request *r, uint32_t index)
{
	struct task_use use = { needs_value(r, index) ? ITEM_VALUE : ITEM_EXPIRY,
				command_writes(r->command), 0 };
	uint32_t at = blind_value_at(r, index);

	if (at != 0)
		use.needs = ITEM_NOTHING;
	if (at != 0 && r->argv[at].bytes <= ITEM_BYTES_MAX)
		use.value_bytes = (uint32_t)r->argv[at].bytes;
	return use;
}

/* ---- validation ---- */

static bool unknown_command(struct request *r)
{
	const char *reason = server_commands_refusal(r->argv[0]);
	struct buffer words = { 0 };

	if (reason)
		return reply_error(&r->reply, "%s unknown command '%.*s': %s",
				   server_commands_error_code(r->argv[0]), TEXT_SHOWN(r->argv[0]),
				   reason);
	for (uint32_t i = 1; i < r->argc && i <= WORDS_SHOWN; i++)
		buffer_printf(&words, "'%.*s' ", TEXT_SHOWN(r->argv[i]));
	reply_error(&r->reply, "ERR unknown command '%.*s', with args beginning with: %.*s",
		    TEXT_SHOWN(r->argv[0]), TEXT_SHOWN(buffer_text(&words)));
	buffer_free(&words);
	return false;
}

void request_unknown_subcommand(struct request *r)
{
	reply_error(&r->reply, "ERR unknown subcommand '%.*s'. Try %s HELP%s.",
		    TEXT_SHOWN(r->argv[1]), r->command->name,
		    server_commands_offers(r->command->name, r->argv[1])
			    ? ", or use a hosted database"
			    : "");
}

bool request_has_valid_keys(struct request *r)
{
	for (uint32_t i = 0; i < r->key_count; i++)
		if (request_key(r, i).text.bytes > LAYOUT_KEY_BYTES_MAX)
			return reply_error(&r->reply, "ERR a key has %zu bytes; the maximum is %u",
					   request_key(r, i).text.bytes, LAYOUT_KEY_BYTES_MAX);
	return true;
}

static bool is_well_formed(struct request *r)
{
	const struct command *c = r->command;

	if (!c)
		return unknown_command(r);
	if (!command_takes(c, r->argc))
		return reply_error(&r->reply, REPLY_ARITY, c->name);
	if (!c->run && !c->serve) {
		request_unknown_subcommand(r);
		return false;
	}
	return r->query_bytes <= LAYOUT_KEY_BYTES_MAX || request_has_valid_keys(r);
}

static bool is_allowed_in_state(struct request *r)
{
	const struct connection *link = r->connection;
	const struct settings *s = &r->gateway->settings;
	const struct command *c = r->command;

	if (!link->resp3 && !(c->flags & COMMAND_SUBSCRIBER) && pubsub_count(link) > 0)
		return reply_error(
			&r->reply,
			"ERR Can't execute '%s': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING /"
			" QUIT / RESET are allowed in this context",
			c->name);
	if (link->transaction.is_open && (c->flags & COMMAND_NO_MULTI))
		return reply_error(&r->reply, "ERR Command not allowed inside a transaction");
	if (s->maxmemory != 0 && (c->flags & COMMAND_GROWS) &&
	    gateway_used_bytes(r->gateway) > s->maxmemory)
		return reply_error(&r->reply, REPLY_OOM);
	return true;
}

bool request_is_allowed(struct request *r)
{
	if (!is_well_formed(r) || !acl_allows(r))
		return false;
	bool is_in_share = !share_is_partial(&r->connection->share) || share_admits(r);

	return is_in_share && is_allowed_in_state(r);
}

/* ---- execution ---- */

struct call request_call(struct request *r, struct item *only, struct item **items)
{
	return (struct call) {
		.name = r->command->name,
		.argv = r->argv,
		.argc = r->argc,
		.item = items,
		.only = only,
		.key_count = r->key_count,
		.has_one_database = share_is_partial(&r->connection->share),
		.reply = &r->reply,
		.now_us = r->gateway->alarms.unix_us,
		.random = r->gateway->random++,
	};
}

size_t request_run(struct request *r, struct item *only)
{
	struct call call = request_call(r, only, NULL);

	reply_clear(&r->reply);
	r->command->run(&call);
	r->keys_found = only && only->exists ? r->key_count : 0;
	return r->reply.out.bytes;
}

static void reply_over_limit(struct request *r)
{
	reply_clear(&r->reply);
	reply_error(&r->reply,
		    "ERR the command does not fit in one transaction, which has at most %u keys "
		    "(%u that scripts have not declared), reads %u MiB and writes %zu MiB, or less "
		    "with a small store or log; nothing was changed. Divide it" REPLY_USE_HOSTED,
		    TASK_KEYS_MAX, SCOPE_UNDECLARED_MAX, TASK_READ_BYTES_MAX >> 20,
		    r->gateway->executor.write_bytes_max >> 20);
}

void request_finish(struct request *r, enum outcome outcome)
{
	struct gateway_calls *calls = &r->gateway->count.command[command_index(r->command)];

	if (r->command->run == eval_load && library_store(r, outcome))
		return;
	r->outcome = outcome;
	r->done = true;
	if (outcome == OUTCOME_OVER_LIMIT)
		reply_over_limit(r);
	else if (outcome != OUTCOME_OK)
		outcome_reply(&r->reply, outcome);
	if (r->reply.too_long) {
		reply_clear(&r->reply);
		reply_error(&r->reply,
			    "ERR the command was executed, but its reply exceeds %u MiB; request "
			    "less data per command",
			    REPLY_BYTES_MAX >> 20);
	}
	calls->done++;
	calls->failed += reply_is_error(&r->reply);
	if (command_is(r->command, COMMAND_READ) && !reply_is_error(&r->reply)) {
		r->gateway->count.hits += r->keys_found;
		r->gateway->count.misses += r->key_count - r->keys_found;
	}
	r->ended(r);
}

static size_t job_run(struct job *j, struct item *item)
{
	return request_run(CONTAINER(j, struct request, job), item);
}

static void job_done(struct job *j, enum outcome outcome)
{
	struct request *r = CONTAINER(j, struct request, job);

	r->changed = j->wrote && outcome == OUTCOME_OK;
	request_finish(r, outcome);
}

static size_t deliver_get(struct job *j, const struct item *item)
{
	struct request *r = CONTAINER(j, struct request, job);
	bool is_unread = r->connection->output_closed;

	reply_clear(&r->reply);
	if (!item->exists || is_unread)
		reply_null(&r->reply);
	else if (item->type == ITEM_STRING)
		connection_reply_bulk(r, item->value);
	else
		reply_error(&r->reply, REPLY_WRONG_TYPE);
	r->keys_found = item->exists;
	request_finish(r, OUTCOME_OK);
	return is_unread ? 0 : item->value.bytes;
}

void request_begin(struct request *r)
{
	const struct command *c = r->command;

	if (direct_read(r))
		return;
	if (c->serve) {
		c->serve(r);
		if (!(c->flags & COMMAND_ASYNC))
			request_finish(r, OUTCOME_OK);
	} else if (request_is_script(r) || (r->key_count > 0 && !r->one_key)) {
		sequence_begin(r, 1);
	} else if (r->key_count == 0) {
		request_run(r, NULL);
		request_finish(r, OUTCOME_OK);
	} else {
		r->job.run = job_run;
		r->job.done = job_done;
		r->job.barrier = r->connection->barrier;
		r->job.may_write = command_writes(c);
		r->job.deliver = c->run == strings_get ? deliver_get : NULL;
		r->job.adds =
			(c->flags & COMMAND_ADDS) && strings_delta(r->argv, r->argc, &r->job.delta);
		queue_add(&r->gateway->queues, request_key(r, 0), &r->job);
	}
}

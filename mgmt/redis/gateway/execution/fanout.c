/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/execution/fanout.h"

#include "mgmt/redis/data/strings.h"
#include "mgmt/redis/gateway/gateway.h"

/* A range of the command's keys. */
struct part {
	struct task task;
	struct fanout *parent;
	struct part *next;
	struct reply reply;
	uint32_t first, count, found;
	bool is_done;
	enum outcome outcome;
};

struct fanout {
	struct request *request;
	struct part *parts; /* the current round */
	uint32_t next_key;
	uint32_t width; /* maximum number of keys in a part */
	int64_t sum;
	enum outcome outcome;
};

static void begin_round(struct fanout *s);

static size_t part_run(struct task *t)
{
	struct part *p = CONTAINER(t, struct part, task);
	struct request *r = p->parent->request;
	struct item *items[TASK_KEYS_MAX];
	struct call call = request_call(r, NULL, items);

	for (uint32_t i = 0; i < p->count; i++)
		items[i] = task_find(t, request_key(r, p->first + i))->item;
	call.argv += (size_t)p->first * (uint8_t)r->command->key_step;
	call.argc = 1 + p->count * (uint8_t)r->command->key_step;
	call.key_count = p->count;
	call.reply = &p->reply;
	reply_clear(&p->reply);
	r->command->run(&call);
	p->found = 0;
	for (uint32_t i = 0; i < p->count; i++)
		p->found += items[i]->exists;
	return p->reply.out.bytes;
}

/* Merge a part's reply, which is an integer, "+OK" or an array. */
static void merge(struct fanout *s, const struct part *p)
{
	struct request *r = s->request;
	struct text rest = buffer_text(&p->reply.out), head = text_split(&rest, '\n');
	int64_t number;

	r->reply.too_long |= p->reply.too_long;
	r->keys_found += p->found;
	r->changed |= p->task.wrote;
	r->pieces++;
	if (text_begins(head, text_of(":")) &&
	    text_integer((struct text) { head.data + 1, head.bytes - 2 }, &number))
		s->sum += number;
	reply_raw(&r->reply, rest);
}

static void part_failed(struct fanout *s, const struct part *p)
{
	bool needs_space =
		p->outcome == OUTCOME_FULL && (s->request->command->flags & COMMAND_GROWS);

	if (p->count > 1 && !outcome_is_timeout(p->outcome) && !needs_space) {
		s->width = p->outcome == OUTCOME_TOO_LARGE ? p->count / 2 : 1;
		s->next_key = p->first;
		return;
	}
	s->request->changed |= p->outcome == OUTCOME_UNKNOWN;
	s->outcome = p->outcome;
}

static void finish(struct fanout *s)
{
	struct request *r = s->request;
	enum outcome outcome = outcome_after(s->outcome, r->changed);

	if (r->command->run == strings_mset)
		reply_ok(&r->reply);
	else if (r->command->run != strings_mget)
		reply_integer(&r->reply, s->sum);
	buffer_release(&r->connection->account, s, sizeof(*s));
	request_finish(r, outcome);
}

static void part_done(struct task *t, enum outcome outcome)
{
	struct part *p = CONTAINER(t, struct part, task);
	struct fanout *s = p->parent;
	struct request *r = s->request;

	p->outcome = outcome;
	p->is_done = true;
	while ((p = s->parts) && p->is_done) {
		s->parts = p->next;
		(p->outcome == OUTCOME_OK ? merge : part_failed)(s, p);
		task_clear(&p->task);
		buffer_free(&p->reply.out);
		buffer_release(&r->connection->account, p, sizeof(*p));
	}
	if (s->parts)
		return;
	if (s->next_key < r->key_count && s->outcome == OUTCOME_OK &&
	    (!r->reply.too_long || command_writes(r->command)))
		begin_round(s);
	else
		finish(s);
}

static struct part *begin_part(struct fanout *s)
{
	struct request *r = s->request;
	struct part *p = buffer_alloc(&r->connection->account, sizeof(*p));

	*p = (struct part) { .parent = s,
			     .reply = reply_temporary(&r->reply),
			     .first = s->next_key };
	task_init(&p->task, &r->gateway->executor, &r->connection->account);
	p->task.run = part_run;
	p->task.done = part_done;
	for (; p->count < s->width && s->next_key < r->key_count; p->count++) {
		struct task_use use = request_use(r, s->next_key);

		if (p->task.value_bytes + use.value_bytes > TASK_BYTES_MAX)
			break;
		task_add(&p->task, request_key(r, s->next_key++), use);
	}
	task_start(&p->task);
	return p;
}

static void begin_round(struct fanout *s)
{
	uint32_t count = s->width == 1 ? FANOUT_WINDOW : 1;

	for (struct part **end = &s->parts; count > 0 && s->next_key < s->request->key_count;
	     count--, end = &(*end)->next)
		*end = begin_part(s);
}

/* Run the command on a scratch item, to find invalid arguments before any key changes. */
static bool is_wrong(struct request *r)
{
	struct item item;

	item_init(&item);
	request_run(r, &item);
	item_free(&item);
	return reply_is_error(&r->reply);
}

void fanout_begin(struct request *r, bool single_keys)
{
	if (command_writes(r->command) && is_wrong(r)) {
		request_finish(r, OUTCOME_OK);
		return;
	}
	struct fanout *s = buffer_alloc(&r->connection->account, sizeof(*s));

	*s = (struct fanout) { .request = r, .width = single_keys ? 1 : TASK_KEYS_MAX };
	reply_clear(&r->reply);
	r->keys_found = 0;
	if (r->command->run == strings_mget)
		reply_array(&r->reply, r->key_count);
	begin_round(s);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/fanout.h"

#include "mgmt/redis/data/strings.h"
#include "mgmt/redis/gateway/gateway.h"

#define VALUE_BYTES_GUESS 80u /* reply space reserved per MGET key, to save regrowing */

struct part {
	struct job job;
	struct fanout *parent;
	struct reply reply;
	uint32_t key;
	bool done, found;
};

struct fanout {
	struct request *request;
	size_t bytes;
	uint32_t begun, joined; /* keys started, and keys whose replies have been merged */
	int64_t sum;
	enum outcome outcome;
	struct part part[]; /* key i uses slot i % FANOUT_WINDOW */
};

static size_t part_run(struct job *j, struct item *item)
{
	struct part *p = CONTAINER(j, struct part, job);
	struct request *r = p->parent->request;
	struct call call = request_call(r, item, NULL);

	call.argv += p->key * (uint32_t)r->command->key_step;
	call.argc = 1u + (uint32_t)r->command->key_step;
	call.key_count = 1;
	call.reply = &p->reply;
	reply_clear(&p->reply);
	r->command->run(&call);
	p->found = item->exists;
	return p->reply.out.bytes;
}

/* Merge one key's reply, which is ":0", ":1", "+OK" or an array of one element. */
static void join(struct fanout *s, struct part *p)
{
	struct text encoded = buffer_text(&p->reply.out), array = text_of("*1\r\n");

	s->request->reply.too_long |= p->reply.too_long;
	s->request->keys_found += p->found;
	s->sum += text_begins(encoded, text_of(":1"));
	if (text_begins(encoded, array))
		reply_raw(&s->request->reply, text_from(encoded, array.bytes));
	buffer_free(&p->reply.out);
}

static void finish(struct fanout *s)
{
	struct request *r = s->request;
	enum outcome outcome = outcome_after(s->outcome, r->changed);

	if (r->command->run == strings_mset)
		reply_ok(&r->reply);
	else if (r->command->run != strings_mget)
		reply_integer(&r->reply, s->sum);
	buffer_release(&r->connection->account, s, s->bytes);
	request_finish(r, outcome);
}

static void part_done(struct job *j, enum outcome outcome);
static void part_deliver(struct job *j, const struct item *item);

static void resume(struct fanout *s)
{
	struct request *r = s->request;

	while (s->joined < s->begun && s->part[s->joined % FANOUT_WINDOW].done)
		join(s, &s->part[s->joined++ % FANOUT_WINDOW]);
	while (s->begun < min_u32(r->key_count, s->joined + FANOUT_WINDOW) &&
	       s->outcome == OUTCOME_OK && (!r->reply.too_long || command_writes(r->command))) {
		struct part *p = &s->part[s->begun % FANOUT_WINDOW];

		*p = (struct part) { .job = { .run = part_run, .done = part_done },
				     .parent = s,
				     .reply = reply_temporary(&r->reply),
				     .key = s->begun++ };
		if (r->command->run == strings_mget)
			p->job.deliver = part_deliver;
		queue_add(&r->gateway->queues, request_key(r, p->key), &p->job);
	}
	if (s->joined == s->begun)
		finish(s);
}

static void part_done(struct job *j, enum outcome outcome)
{
	struct part *p = CONTAINER(j, struct part, job);
	struct fanout *s = p->parent;

	p->done = true;
	s->request->changed |= (j->wrote && outcome == OUTCOME_OK) || outcome == OUTCOME_UNKNOWN;
	if (s->outcome == OUTCOME_OK)
		s->outcome = outcome;
	resume(s);
}

/* An MGET value that arrives in order goes straight into the command's reply. */
static void part_deliver(struct job *j, const struct item *item)
{
	struct part *p = CONTAINER(j, struct part, job);
	struct fanout *s = p->parent;
	struct reply *reply = &p->reply;

	if (p->key == s->joined && !reply->out.data) {
		reply = &s->request->reply;
		s->request->keys_found += item->exists;
		s->joined++;
	} else {
		reply_clear(reply);
		reply_array(reply, 1);
		p->found = item->exists;
		p->done = true;
	}
	if (item->exists && item->type == ITEM_STRING)
		reply_bulk(reply, item->value);
	else
		reply_null(reply);
	resume(s);
}

/* Run the command on a scratch item, to find invalid arguments before any key changes. */
static bool is_wrong(struct request *r)
{
	struct item item;

	item_init(&item);
	request_run(r, &item, NULL);
	item_free(&item);
	if (reply_is_error(&r->reply))
		return true;
	reply_clear(&r->reply);
	return false;
}

void fanout_begin(struct request *r)
{
	size_t bytes =
		sizeof(struct fanout) + min_u32(r->key_count, FANOUT_WINDOW) * sizeof(struct part);

	if (command_writes(r->command) && is_wrong(r)) {
		request_finish(r, OUTCOME_OK);
		return;
	}
	struct fanout *s = buffer_alloc(&r->connection->account, bytes);

	*s = (struct fanout) { .request = r, .bytes = bytes };
	if (r->command->run == strings_mget) {
		buffer_reserve(&r->reply.out,
			       min_u64(r->key_count, FANOUT_WINDOW) * VALUE_BYTES_GUESS);
		reply_array(&r->reply, r->key_count);
	}
	resume(s);
}

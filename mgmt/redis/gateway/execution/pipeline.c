/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/execution/pipeline.h"

#include "mgmt/redis/gateway/execution/direct.h"
#include "mgmt/redis/gateway/execution/sequence.h"
#include "mgmt/redis/gateway/gateway.h"

/* A transaction may need a read and a commit, so it saves nothing for this many writes. */
#define STEPS_MAX 2u
/* A key that is read inside a transaction must be guarded, so more reads than this end a group. */
#define READ_KEYS_MAX 16u

static bool is_queued(const struct request *r)
{
	return r->one_key && !request_is_script(r);
}

static bool is_read(const struct request *r)
{
	return command_is(r->command, COMMAND_READ) && !request_is_script(r);
}

static bool share_queue(const struct request *a, const struct request *b)
{
	return is_queued(a) && is_queued(b) &&
	       layout_same_key(request_key(a, 0), request_key(b, 0));
}

static size_t unread_bytes(const struct connection *c)
{
	return c->owner && c->unread_bytes ? c->unread_bytes(c->owner) : 0;
}

static bool may_write(const struct request *r)
{
	return r->command && (command_writes(r->command) || r->command->serve == transaction_exec);
}

void pipeline_note_failure(const struct request *r)
{
	struct connection *c = r->connection;
	const struct gateway *g = c->gateway;

	if (!outcome_is_timeout(r->outcome) || !may_write(r)) /* the order is intact */
		return;
	/* A write that was refused because of the break must not prolong it. */
	if (r->outcome == OUTCOME_SKIPPED && c->pipeline.is_broken)
		return;
	c->pipeline.is_broken = true;
	c->pipeline.skips_waiting = c->pipeline.waiting != NULL;
	c->pipeline.broken_bytes = c->received_bytes + unread_bytes(c);
	c->pipeline.broken_ns = g->alarms.now_ns;
}

/* While there is a backlog, more of the failed pipeline may still be in transit. */
static bool has_recovered(const struct connection *c)
{
	const struct gateway *g = c->gateway;
	size_t backlog = c->in.bytes - c->in_at + (c->next ? c->next->query_bytes : 0);
	bool is_past_break = c->received_bytes - backlog >= c->pipeline.broken_bytes;

	if (backlog == 0 && unread_bytes(c) == 0)
		return true;
	return is_past_break && g->alarms.now_ns - c->pipeline.broken_ns > g->queues.timeout_ns;
}

bool pipeline_skips(const struct request *r)
{
	return r->connection->pipeline.is_broken &&
	       (command_writes(r->command) || r->command->serve == pubsub_publish);
}

void pipeline_add(struct request *r)
{
	struct pipeline *p = &r->connection->pipeline;

	if (!p->waiting && !direct_read(r))
		p->waiting = r;
}

/* Return the first of `count` waiting requests. Rejected requests are already done. */
static struct request *take(struct pipeline *p, uint32_t count)
{
	struct request *first = p->waiting;

	must_dbg(first != NULL);
	for (uint32_t i = 0; p->waiting && (i < count || p->waiting->done); i++)
		p->waiting = p->waiting->next;
	return first;
}

/* Return how many reads should run as a snapshot, or 0 if one key's queue can order them. */
static uint32_t snapshot_size(const struct request *first)
{
	uint32_t count = 1;
	bool has_one_queue = true;

	for (const struct request *r = first->next; r && !r->done && is_read(r); r = r->next) {
		has_one_queue &= share_queue(first, r);
		count++;
	}
	return has_one_queue ? 0 : count;
}

/* Return how many requests should run as a sequence, or 0 if the key queues are faster. */
static uint32_t group_size(const struct request *first)
{
	uint32_t count = 1, size = 0, read_keys = 0, steps = is_queued(first) ? 1 : STEPS_MAX + 1;

	if (is_read(first))
		return snapshot_size(first);
	for (const struct request *last = first, *r = first->next;
	     r && !r->done && read_keys <= READ_KEYS_MAX; r = r->next) {
		count++;
		if (is_read(r)) {
			read_keys += r->key_count;
			if (!share_queue(last, r))
				steps++;
		} else {
			read_keys = 0;
			if (!is_queued(r))
				steps += STEPS_MAX;
			else if (!share_queue(last, r))
				steps++;
			size = steps > STEPS_MAX ? count : 0;
		}
		last = r;
	}
	return size;
}

static void start_group(struct pipeline *p)
{
	uint32_t size = group_size(p->waiting);

	if (size > 0) {
		sequence_begin(take(p, size), size);
		return;
	}
	for (bool more = true; more;) {
		struct request *r = take(p, 1);

		more = p->waiting && share_queue(r, p->waiting);
		request_begin(r);
	}
}

/* Returns false if the first waiting request cannot be read directly. */
static bool read_directly(struct pipeline *p)
{
	struct request *r = take(p, 1);

	if (direct_read(r))
		return true;
	p->waiting = r;
	return false;
}

void pipeline_run(struct connection *c)
{
	struct pipeline *p = &c->pipeline;

	/* Reads fail too, because they would time out one after another. */
	while (p->is_broken && p->skips_waiting && p->waiting)
		request_finish(take(p, 1), OUTCOME_SKIPPED);
	p->skips_waiting = false;
	if (p->is_broken && has_recovered(c))
		p->is_broken = false;
	const uint64_t effort_max = direct_effort_ns(c) + BUDGET_TURN_NS;

	/* connection_advance() grants another turn if a command has ended. */
	while (p->waiting && p->waiting == c->first && direct_effort_ns(c) < effort_max)
		if (!read_directly(p))
			start_group(p);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/execution/pipeline.h"

#include "mgmt/redis/gateway/execution/fanout.h"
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

static enum pipeline_lane lane_of(const struct request *r)
{
	bool reads = is_read(r);

	if (is_queued(r))
		return reads || r->gateway->settings.by_key ? PIPELINE_QUEUES : PIPELINE_ALONE;
	return reads && r->key_count <= FANOUT_WINDOW ? PIPELINE_SNAPSHOTS : PIPELINE_ALONE;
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

	/* Only a missing write breaks the order, and "by-key" promises no order between keys. */
	if (!outcome_is_timeout(r->outcome) || !may_write(r) || g->settings.by_key)
		return;
	/* A write that was refused because of the break must not prolong it. */
	if (r->outcome == OUTCOME_SKIPPED && c->pipeline.is_broken)
		return;
	c->pipeline.is_broken = true;
	c->pipeline.skips_waiting = true;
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

/* Return true if r is the oldest request, or can overlap with those that have started. */
static bool enters_lane(const struct request *r, enum pipeline_lane lane)
{
	struct connection *c = r->connection;

	if (c->first != r && (lane == PIPELINE_ALONE || lane != c->pipeline.lane))
		return false;
	c->pipeline.lane = lane;
	return true;
}

void pipeline_add(struct request *r)
{
	struct connection *c = r->connection;
	struct pipeline *p = &c->pipeline;
	enum pipeline_lane lane = lane_of(r);

	if (p->waiting) /* requests start in their order of arrival */
		return;
	/* A key's queue keeps its jobs in order, so writes to one key may overlap. */
	p->one_queue =
		c->first == r ? lane == PIPELINE_QUEUES : p->one_queue && share_queue(c->first, r);
	if (p->one_queue && lane == PIPELINE_ALONE)
		p->lane = lane;
	if ((lane != PIPELINE_ALONE && enters_lane(r, lane)) || p->one_queue)
		request_begin(r);
	else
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

/* Return how many requests should run as a sequence, or 0 if the key queues are faster. */
static uint32_t group_size(const struct request *first)
{
	uint32_t count = 1, size = 0, read_keys = 0, steps = is_queued(first) ? 1 : STEPS_MAX + 1;

	if (is_read(first))
		return 0;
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

/* Start reads that keep changing lanes as one snapshot. Returns false if there are none. */
static bool start_mixed_reads(struct pipeline *p)
{
	enum pipeline_lane lane = p->lane;
	uint32_t count = 0, changes = 0;

	for (const struct request *r = p->waiting; r && !r->done && is_read(r); r = r->next) {
		if (lane_of(r) != lane)
			changes++;
		lane = lane_of(r);
		count++;
	}
	if (changes < 2)
		return false;
	p->lane = PIPELINE_ALONE;
	sequence_begin(take(p, count), count);
	return true;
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
	while (p->waiting && enters_lane(p->waiting, lane_of(p->waiting))) {
		if (p->lane == PIPELINE_ALONE)
			start_group(p);
		else if (c->first != p->waiting || !start_mixed_reads(p))
			request_begin(take(p, 1));
	}
}

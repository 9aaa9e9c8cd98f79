/* SPDX-License-Identifier: Apache-2.0 */
/* The sequencer's memory, and its turn in the poll loop. */
#include "dataplane/sequencer/sequencer_priv.h"

#include "dataplane/service/view_board.h"
#include "replication/replica.h"

#define RETRY_SHARE   16u /* of retransmit_ns */
#define RESULT_QUEUES 32u /* full queues whose results are kept for retries */

/* With the Hermes engine, several workers need the view board to find the memory that they share.
 */
static bool has_sequencer(const struct worker_config *c, const struct superblock *sb)
{
	return !(sb->flags & SUPERBLOCK_WITNESS) &&
	       (sb->engine == ENGINE_RAFT || c->worker_count == 1 || c->board);
}

/* Each queued request takes one of the engine's operations. */
static uint32_t shared_requests_of(const struct worker_config *c)
{
	return max_u32(min_u32(c->ops_max / 4, REQUESTS_SHARED), 1);
}

static uint32_t requests_of(const struct worker_config *c)
{
	return queue_capacity(shared_requests_of(c));
}

static uint32_t results_of(const struct worker_config *c)
{
	return RESULT_QUEUES * shared_requests_of(c);
}

uint64_t sequencer_size(const struct worker_config *config, const struct superblock *sb)
{
	uint64_t bytes = round_up(sizeof(struct sequencer), 64);

	if (!has_sequencer(config, sb))
		return 0;
	if (config->worker_index != 0 && sb->engine != ENGINE_RAFT)
		return bytes;
	bytes += THREAD_LINE_BYTES + sizeof(struct leader_buffers) +
		 requests_of(config) * sizeof(struct request);
	return sb->engine == ENGINE_RAFT ? bytes : bytes + results_size(results_of(config));
}

/* Returns the end of the memory that it has used. */
static void *init_queue(struct sequencer *q)
{
	const struct worker_config *c = &q->base->config;
	uint8_t *after = (uint8_t *)(q + 1);
	struct request *requests;

	q->buffers = (void *)(after + (-(uintptr_t)after & (THREAD_LINE_BYTES - 1)));
	requests = (struct request *)(q->buffers + 1);
	memset(&q->buffers->board, 0, offsetof(struct sequence_board, keys_epoch));
	q->buffers->board.pinned = UINT64_MAX;
	queue_init(q, requests, shared_requests_of(c));
	q->record_hash = store_hash(q->store, (const uint8_t *)SEQUENCE_KEY, SEQUENCE_KEY_BYTES);
	return requests + requests_of(c);
}

/* The board is private to the worker, and serves only for the batch's keys and the holds. */
static void init_raft(struct sequencer *q)
{
	(void)init_queue(q);
	q->is_raft = true;
	q->shards->fence.board = q->board = &q->buffers->board;
	for (uint16_t i = 0; i < q->base->shard_count; i++)
		replica_limits(q->base->own[i])->has_sequencer = true;
}

static void init_worker_0(struct sequencer *q)
{
	results_init(&q->shards->results, init_queue(q), results_of(&q->base->config));
	q->shards->fence.record_changed = true; /* the log may hold a record */
	replica_limits(q->base->replica[0])->has_sequencer = true;
}

struct sequencer *sequencer_init(void *mem, struct large *large)
{
	struct sequencer *q = mem;

	if (!has_sequencer(&large->base->config, &large->base->sb))
		return NULL;
	memset(q, 0, offsetof(struct sequencer, own_parts));
	q->base = large->base;
	q->shards = large->shards;
	q->large = large;
	q->store = large->log->store;
	q->due_ns = UINT64_MAX;
	q->shards->fence.parked = q->parked;
	if (q->base->sb.engine == ENGINE_RAFT) {
		init_raft(q);
		return q;
	}
	q->shards->fence.blocks_views = true; /* until the first poll */
	if (q->base->config.worker_index == 0)
		init_worker_0(q);
	return q;
}

/* ---- helpers --------------------------------------------------------------------------------- */

void sequencer_post(struct sequencer *q, _Atomic uint64_t *word, uint64_t value)
{
	if (*word == value)
		return;
	*word = value;
	q->board->changes++;
	q->base->news |= q->base->config.worker_count > 1;
	q->work++;
}

bool sequencer_step(struct sequencer *q, uint16_t shard, struct entry *e,
		    const struct sequence_step *step)
{
	struct event ev = { .kind = EVENT_SEQUENCE, .entry = e, .sequence = step };
	bool logs = sequence_step_logs(step);

	if ((!logs || (!q->base->failed && space_keeps_batch_reserve(q->shards->log, 1))) &&
	    shards_step(q->shards, shard, &ev))
		return true;
	sequencer_retry(q);
	return false;
}

void sequencer_retry(struct sequencer *q)
{
	sequencer_wake(q, q->base->now_ns + q->base->config.retransmit_ns / RETRY_SHARE);
}

bool sequencer_is_open(const struct sequencer *q, const struct request *r)
{
	return (q->is_raft ? replica_group_is_open : replica_sequence_is_open)(
		q->base->replica[r->header.shard], r->engine.id);
}

struct entry *sequencer_record(const struct sequencer *q)
{
	return store_find(q->store, q->record_hash, (const uint8_t *)SEQUENCE_KEY,
			  SEQUENCE_KEY_BYTES);
}

struct entry *sequencer_reserve(struct sequencer *q, uint64_t hash, const uint8_t *key,
				uint32_t key_bytes, uint32_t bytes)
{
	struct entry *e = store_find(q->store, hash, key, key_bytes);

	if (e)
		return store_reserve(q->store, e, bytes) ? e : NULL;
	q->shards->key_budget -= q->shards->key_budget != 0;
	return store_insert(q->store, hash, key, key_bytes, bytes);
}

bool sequencer_has_record(const struct sequencer *q)
{
	return q && q->record.exists;
}

/* ---- polling --------------------------------------------------------------------------------- */

static bool attach_board(struct sequencer *q)
{
	struct view_board *views = q->base->config.board;

	if (q->buffers) {
		q->board = &q->buffers->board;
		if (views)
			views->sequence = q->board;
	} else {
		q->board = views->sequence;
	}
	q->shards->fence.board = q->board;
	return q->board != NULL;
}

static bool is_due(const struct sequencer *q)
{
	return q->board->changes != q->changes || q->shards->fence.record_changed ||
	       q->due_ns != UINT64_MAX;
}

/* Worker 0 carries out its own orders at once, so a node with one worker needs no second poll. */
static void run(struct sequencer *q)
{
	struct fence *f = &q->shards->fence;

	q->changes = q->board->changes;
	q->due_ns = UINT64_MAX;
	if (q->buffers)
		record_poll(q);
	else
		parts_poll(q);
	keys_poll(q);
	if (f->parked_count != 0)
		fence_release(q->shards);
	if (q->buffers) {
		upload_advance(q);
		leader_poll(q);
	}
	fence_activate(f, f->guards || f->lacks_parts || q->keys.leading ||
				  q->base->now_ns < q->board->holds_end_ns);
	if (f->length_mask == 0 || f->parked_count != 0)
		sequencer_retry(q);
}

static void run_raft(struct sequencer *q)
{
	struct fence *f = &q->shards->fence;

	q->due_ns = UINT64_MAX;
	if (f->parked_count != 0) /* before another hold can follow one that has run out */
		fence_release(q->shards);
	upload_advance(q);
	groups_poll(q);
	q->changes = q->board->changes;
	fence_activate(f, f->guards || q->base->now_ns < q->board->holds_end_ns);
	if (f->parked_count != 0)
		fence_release(q->shards);
	if (fence_is_active(f))
		sequencer_retry(q);
}

uint32_t sequencer_poll(struct sequencer *q)
{
	uint32_t before;

	if (!q || (q->board ? !is_due(q) : !attach_board(q)))
		return 0;
	q->work = 0;
	do {
		before = q->work;
		(q->is_raft ? run_raft : run)(q);
	} while (q->work != before && q->buffers);
	return q->work;
}

uint64_t sequencer_deadline_ns(const struct sequencer *q)
{
	if (!q || !q->board)
		return UINT64_MAX;
	if (q->board->changes != q->changes || q->shards->fence.record_changed)
		return q->base->now_ns;
	return q->due_ns;
}

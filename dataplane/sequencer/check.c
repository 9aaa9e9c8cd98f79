/* SPDX-License-Identifier: Apache-2.0 */
/* The invariants of one worker's sequencer (docs/design/state-machines.md). */
#include "dataplane/sequencer/sequencer_priv.h"

static bool has_timer(const struct sequencer *q)
{
	return sequencer_deadline_ns(q) != UINT64_MAX;
}

/* ---- both engines ---------------------------------------------------------------------------- */

/* Returns the bit of the request's large buffer, or 0. */
static uint32_t check_request(const struct sequencer *q, const struct request *r)
{
	uint32_t large = 0;

	/* The engine knows a request exactly when its program is complete. */
	must(r->is_uploading == (r->engine.id == 0));
	/* Only the Raft engine fences single requests or defers the response to a hold. */
	must(q->is_raft || (!r->is_fenced && !r->is_granted && r->locked_hash == 0));
	must(!r->is_granted || r->head.mode == PROGRAM_HOLD);
	/* A program is in the request's own buffer if it fits, and otherwise in a large one. */
	must((r->data == r->small) == (r->bytes <= PUSH_BYTES_MAX));
	if (r->data == r->small)
		return 0;
	while (r->data != q->buffers->large[large])
		must(++large < LARGE_PROGRAMS_MAX);
	return 1u << large;
}

static void check_queue(const struct sequencer *q)
{
	const struct queue *queue = &q->queue;
	uint32_t uploads = 0, large_used = 0;

	must(queue->count <= queue->capacity);
	for (uint32_t i = 0; i < queue->count; i++) {
		uint32_t large = check_request(q, queue->order[i]);

		/* No two requests share a buffer. */
		must(!(large_used & large));
		large_used |= large;
		uploads += queue->order[i]->is_uploading;
	}
	/* The count of uploads and the bitmap of buffers are exact. */
	must(uploads == queue->uploads);
	must(large_used == queue->large_used);
	/* A queued request needs no further message to make progress. */
	must(queue->count == 0 || has_timer(q));
}

static void check_holds(const struct sequencer *q)
{
	uint64_t end_ns = 0;

	for (uint32_t i = 0; i < HOLDS_MAX; i++) {
		uint64_t hold = q->board->holds[i];

		/* A hold has an owner, and its ticket names its slot. */
		must((hold != 0) == (q->leader.hold_owners[i] != 0));
		must(hold == 0 || hold % HOLDS_MAX == i);
		end_ns = max_u64(end_ns, hold);
	}
	/* The workers know the end of the last hold, which is at most one duration away. */
	must(end_ns == q->board->holds_end_ns);
	must(end_ns <= q->base->now_ns + holds_duration_ns(q) + 2ull * HOLD_TICKET);
	/* The fence screens messages while a hold lasts. */
	must(fence_is_active(&q->shards->fence));
}

static void check_fence(const struct sequencer *q)
{
	const struct fence *f = &q->shards->fence;

	/* The fence screens messages while it has keys, or a part is missing (Q-FENCE). */
	must(fence_is_active(f) || (!f->guards && !f->lacks_parts));
	/* A fence is lifted, and parked messages are delivered, without a further message. */
	must((!f->guards && f->parked_count == 0) || has_timer(q));
}

/* ---- the Hermes engine ----------------------------------------------------------------------- */

static void check_parts(const struct sequencer *q)
{
	uint64_t report = q->board->reports[q->base->config.worker_index].record;
	const struct parts *p = &q->parts;

	must(p->installed <= p->count);
	must(p->released <= p->count);
	/* A worker never runs ahead of worker 0's order, nor reports ahead of its own work. */
	must(report >> STAGE_BITS <= p->serial);
	must(p->serial <= q->board->record_order >> STAGE_BITS);
	/* It reports its parts as installed only when all are durable (Q-APPLIED). */
	if (report == sequencer_word(p->serial, RECORD_INSTALL)) {
		must(p->installed == p->count);
		must(p->persist_seq <= q->shards->log->durable);
	}
	/* It reports them as released only when it has visited all. */
	if (report == sequencer_word(p->serial, RECORD_RELEASE))
		must(p->released == p->count);
	/* The fence knows of missing parts. */
	must(!p->lacks || q->shards->fence.lacks_parts);
}

static void check_record(const struct sequencer *q)
{
	const struct record_follower *c = &q->record;
	bool is_idle = c->stage == RECORD_IDLE;
	bool installs = c->stage == RECORD_LOCAL || c->stage == RECORD_INSTALL;

	if (c->serial == 0)
		return;
	/* The board has the current stage, and an unfinished record has a timer. */
	must(q->board->record_order ==
	     sequencer_word(c->serial, is_idle ? RECORD_RELEASE : c->stage));
	must(is_idle || has_timer(q));
	/* No tombstone that may have superseded a part is collected during its installation
	 * (Q-PIN). */
	must(!installs || q->board->pinned <= c->lowest);
	for (uint16_t w = 0; w < q->base->config.worker_count; w++) {
		uint64_t report = q->board->reports[w].record;

		/* The board's record may be replaced only when no worker reads it any more. */
		must(!is_idle || report == q->board->record_order);
		/* The engine acknowledges a record only when all workers hold it (Q-APPLIED). */
		must(!installs || !c->applied ||
		     report == sequencer_word(c->serial, RECORD_INSTALL));
	}
}

static void check_keys(const struct sequencer *q)
{
	const struct sequence_board *b = q->board;

	if (b->keys_order != sequencer_word(q->keys.serial, KEYS_FENCE))
		return;
	/* A worker reports its keys only when it has copied all. */
	must(b->reports[q->base->config.worker_index].keys != b->keys_order ||
	     q->keys.waiting == 0);
	for (const struct batch_key *k = b->keys; k < b->keys + b->key_count; k++) {
		/* Each of its keys stays in the fence until worker 0 frees them (Q-FENCE). */
		must(!q->base->replica[k->shard] ||
		     fence_has(&q->shards->fence, store_hash(q->store, k->blob, k->key_bytes)));
	}
}

/* Returns the position after the request in the queue, which it must have at `from` or later. */
static uint32_t position_after(const struct queue *queue, const struct request *r, uint32_t from)
{
	while (from < queue->count && queue->order[from] != r)
		from++;
	must(from < queue->count);
	return from + 1;
}

static void check_leader(const struct sequencer *q)
{
	const struct leader *l = &q->leader;
	bool prepares = l->state == LEADER_FENCING || l->state == LEADER_STARTING;
	bool is_fencing = q->board->keys_order == sequencer_word(l->keys_serial, KEYS_FENCE);
	uint32_t position = 0;

	/* An idle leader has neither a batch nor a fence, and a busy one has a timer. */
	must(l->state == LEADER_IDLE ? l->request_count == 0 && !is_fencing : has_timer(q));
	/* A batch that has not started has requests, and its keys are fenced (Q-FENCE). */
	must(!prepares || (l->request_count != 0 && is_fencing));
	/* It follows a barrier that was committed in its epoch (Q-BARRIER). */
	must(!prepares || (l->barrier_epoch == l->epoch && q->board->keys_epoch == l->epoch));
	for (uint32_t i = 0; i < l->request_count; i++) {
		const struct request *r = l->requests[i];

		/* Its requests stay queued, in the same order, until they are answered. */
		must(r ? !r->is_uploading : l->state == LEADER_ANSWERING);
		position = r ? position_after(&q->queue, r, position) : position;
	}
}

/* ---- the Raft engine ------------------------------------------------------------------------- */

static void check_groups(const struct sequencer *q)
{
	const struct fence *f = &q->shards->fence;
	bool needs_fence = false;

	/* This engine has no sequence record, and evaluates a batch within one poll (G-TAIL). */
	must(q->leader.state == LEADER_IDLE);
	must(q->record.serial == 0);
	must(q->keys.serial == 0);
	for (uint32_t i = 0; i < q->queue.count; i++) {
		const struct request *r = q->queue.order[i];

		/* A request is fenced only while its shard waits for earlier entries. */
		must(!r->is_fenced || q->lanes[r->header.shard].fence_end_ns != 0);
		/* A request that has met a lock keeps that key in the fence. */
		must(r->locked_hash == 0 || fence_has(f, r->locked_hash));
		needs_fence |= r->is_fenced || r->locked_hash != 0;
	}
	/* The fence has keys only for queued requests. */
	must(!f->guards || needs_fence);
	for (uint16_t i = 0; i < q->base->shard_count; i++) {
		/* A shard's wait for earlier entries ends without a further message. */
		must(q->lanes[q->base->shard[i]].fence_end_ns == 0 || has_timer(q));
		replica_group_check(q->base->own[i]);
	}
}

void sequencer_check(const struct sequencer *q)
{
	if (!q || !q->board)
		return;
	check_queue(q);
	check_fence(q);
	if (q->buffers && q->base->now_ns < q->board->holds_end_ns)
		check_holds(q);
	if (q->is_raft) {
		check_groups(q);
		return;
	}
	check_parts(q);
	check_keys(q);
	if (q->buffers) {
		check_record(q);
		check_leader(q);
	}
}

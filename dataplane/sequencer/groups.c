/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The sequencer of the Raft engine. For each shard that this worker leads, it evaluates the queued
 * programs as a batch and appends one group for each. The next batch starts when these are applied.
 */
#include "dataplane/sequencer/sequencer_priv.h"

#include "replication/replica.h"
#include "replication/replica_storage.h"

#define FENCE_RETRANSMITS 2u  /* for which a batch may wait for earlier entries */
#define BACKLOG_SHARE	  32u /* of retransmit_ns, between the attempts to find log space */
#define RAFT_WRITER	  writer_make(0, 1)

/* A batch of one shard, from its selection to its last entry. */
struct turn {
	uint16_t shard;
	struct replica *replica;
	struct group_terms terms; /* `last` and the limits follow the appended entries */
};

/* ---- the fence ------------------------------------------------------------------------------- */

static void fence_request(struct sequencer *q, const struct request *r)
{
	const uint8_t *in = r->data + PROGRAM_HEAD_BYTES, *key;
	uint16_t key_bytes;

	for (uint32_t i = 0; i < r->head.keys; i++) {
		in = program_get_key(in, &key, &key_bytes);
		fence_add(&q->shards->fence, store_hash(q->store, key, key_bytes));
	}
}

static void rebuild_fence(struct sequencer *q)
{
	fence_clear(&q->shards->fence);
	for (uint32_t i = 0; i < q->queue.count; i++) {
		struct request *r = q->queue.order[i];

		r->is_fenced &= q->lanes[r->header.shard].fence_end_ns != 0;
		if (r->is_fenced)
			fence_request(q, r);
		if (r->locked_hash != 0)
			fence_add(&q->shards->fence, r->locked_hash);
	}
}

/* Returns the hash of a key of the request that is locked, or 0. */
static uint64_t locked_hash(const struct sequencer *q, const struct request *r)
{
	for (uint32_t i = 0; i < r->head.keys; i++) {
		const struct batch_key *k = &q->board->keys[q->buffers->uses[r->first_use + i]];

		if (k->access == BATCH_LOCKED)
			return store_hash(q->store, k->blob, k->key_bytes);
	}
	return 0;
}

/* Keeps new updates away from the batch's keys until the entries that name them are applied. */
static void raise_fence(struct sequencer *q, const struct turn *t)
{
	struct lane *lane = &q->lanes[t->shard];

	for (uint32_t i = 0; i < q->leader.request_count; i++) {
		q->leader.requests[i]->is_fenced = true;
		fence_request(q, q->leader.requests[i]);
	}
	for (const struct batch_key *k = q->board->keys; k < q->board->keys + q->board->key_count;
	     k++) {
		struct event ev = { .kind = EVENT_EXPIRE };

		if (k->expired)
			ev.entry = store_find(q->store, store_hash(q->store, k->blob, k->key_bytes),
					      k->blob, k->key_bytes);
		if (ev.entry)
			(void)shards_step(q->shards, t->shard, &ev);
	}
	lane->fence_index = replica_group_terms(t->replica).last;
	lane->fence_end_ns = q->base->now_ns + FENCE_RETRANSMITS * q->base->config.retransmit_ns;
}

/* ---- copying the keys ------------------------------------------------------------------------ */

/* An entry would find an expired key present, so that key must be deleted first (G-EXPIRED). */
static enum batch_access copy_key(struct sequencer *q, const struct turn *t, struct batch_key *k)
{
	const struct entry *e = store_find(q->store, store_hash(q->store, k->blob, k->key_bytes),
					   k->blob, k->key_bytes);

	if (k->shard != t->shard || !t->terms.has_space)
		return BATCH_UNFIT;
	if (k->is_timed) /* its TTL must not start before its request arrived */
		q->base->now_ns = max_u64(q->base->now_ns, base_clock_ns(q->base));
	if (e)
		keys_copy_entry(q, k, e);
	if (e && entry_is_locked(e)) {
		replica_sequence_blocked(t->replica, e);
		return BATCH_LOCKED;
	}
	if (k->expired || k->ts.version > t->terms.applied || (k->is_timed && !t->terms.may_time))
		return BATCH_WAITING;
	return BATCH_READY;
}

/* Returns false if a key is not yet in the state that the next entry would find (G-TAIL). */
static bool copy_keys(struct sequencer *q, const struct turn *t)
{
	struct batch_key *keys = q->board->keys, *k;
	bool settled = true;

	for (k = keys; k < keys + q->board->key_count; k++)
		k->access = (uint8_t)copy_key(q, t, k);
	for (uint64_t index = t->terms.applied + 1; index <= t->terms.last; index++) {
		const uint8_t *key;
		uint16_t key_bytes = replica_group_key_at(t->replica, index, &key);

		k = key_bytes != 0 ? select_find(q, key, key_bytes) : NULL;
		if (k && k->access == BATCH_READY)
			k->access = BATCH_WAITING;
	}
	for (k = keys; k < keys + q->board->key_count; k++)
		settled &= k->access != BATCH_WAITING;
	return settled;
}

/* ---- appending groups ------------------------------------------------------------------------ */

static const uint8_t *first_statement(const struct request *r)
{
	const uint8_t *in = r->data + PROGRAM_HEAD_BYTES, *key;
	uint16_t key_bytes;

	for (uint32_t i = 0; i < r->head.keys; i++)
		in = program_get_key(in, &key, &key_bytes);
	return in;
}

static const struct batch_key *key_of(const struct sequencer *q, const struct request *r,
				      const struct program_statement *s)
{
	return &q->board->keys[q->buffers->uses[r->first_use + s->key]];
}

/* A node may stop applying within a group, and must then expose no intermediate value (G-FINAL). */
static bool rewrites_key(const struct sequencer *q, const struct request *r)
{
	const uint8_t *in = first_statement(r);
	uint8_t written[SEQUENCE_PARTS_MAX]; /* bitmap of branches */
	struct program_statement s;

	memset(written, 0, q->board->key_count);
	for (uint32_t i = 0; in < r->data + r->bytes; i++) {
		uint8_t branch = i < (uint32_t)r->head.compares + r->head.thens ? 1 : 2, *seen;

		in = program_get_statement(in, &s);
		seen = &written[q->buffers->uses[r->first_use + s.key]];
		if (s.kind <= PROGRAM_GET)
			continue;
		if (*seen & branch)
			return true;
		*seen |= branch;
	}
	return false;
}

/* Returns STATUS_OK if the writes of both branches together fit the log now. */
static enum status check_writes(const struct sequencer *q, const struct turn *t, struct request *r,
				uint64_t *ret_bytes)
{
	uint32_t entries = 1, sure_bytes = replica_limits(t->replica)->sure_bytes;
	uint64_t retransmit_ns = q->base->config.retransmit_ns;
	struct program_statement s;

	*ret_bytes = GROUP_ENTRY_BYTES;
	for (const uint8_t *in = first_statement(r); in < r->data + r->bytes;) {
		uint32_t bytes;

		in = program_get_statement(in, &s);
		if (s.kind <= PROGRAM_GET)
			continue;
		bytes = key_of(q, r, &s)->key_bytes + s.value_bytes +
			(group_write_is_edit(&s) ? EDIT_HEAD_BYTES : 0);
		if ((s.value_bytes > VALUE_BYTES_MAX &&
		     !edit_fits_inline(key_of(q, r, &s)->key_bytes, 0, s.value_bytes,
				       replica_limits(t->replica)->long_bytes)) ||
		    bytes > min_u32(sure_bytes, UPDATE_BYTES_MAX))
			return PROGRAM_DECLINED;
		*ret_bytes += GROUP_ENTRY_BYTES + bytes;
		entries++;
	}
	if (entries > t->terms.entries_limit || *ret_bytes > t->terms.bytes_limit ||
	    rewrites_key(q, r))
		return PROGRAM_DECLINED;
	if (entries <= t->terms.entries_max && *ret_bytes <= t->terms.bytes_max)
		return STATUS_OK;
	if (q->buffers->batch.program_count != 0)
		return STATUS_WAIT;
	if (queue_has_stalled(q, r))
		return PROGRAM_DECLINED;
	r->retry_ns = q->base->now_ns + retransmit_ns / BACKLOG_SHARE + 1;
	return STATUS_WAIT;
}

static bool append(struct sequencer *q, struct turn *t, struct sequence_step *step)
{
	step->index = t->terms.last + 1;
	if (!sequencer_step(q, t->shard, NULL, step) ||
	    replica_group_last(t->replica) != step->index)
		return false;
	t->terms.last++;
	t->terms.entries_max--;
	return true;
}

/* Appends the writes of the branch that has run, in the order of their statements. */
static bool append_writes(struct sequencer *q, struct turn *t, const struct request *r,
			  struct sequence_step *step)
{
	uint32_t skipped = r->head.compares + (r->engine.summary & 1 ? 0 : r->head.thens);
	uint32_t left = q->buffers->batch.write_count;
	const uint8_t *in = first_statement(r);
	struct program_statement s;

	for (uint32_t i = 0; left != 0; i++) {
		struct sequence_step write = *step;

		in = program_get_statement(in, &s);
		if (i < skipped || s.kind <= PROGRAM_GET)
			continue;
		/* G-TAIL and G-EXPIRED: the entry finds the key as the program has seen it. */
		must_dbg(key_of(q, r, &s)->access == BATCH_READY);
		must_dbg(key_of(q, r, &s)->ts.version <= t->terms.applied);
		must_dbg(!key_of(q, r, &s)->expired);
		write.verb = SEQUENCE_WRITE;
		write.statement = &s;
		write.part = &(struct sequence_part) { .key = key_of(q, r, &s)->blob,
						       .key_bytes = key_of(q, r, &s)->key_bytes };
		if (!append(q, t, &write))
			return false;
		left--;
	}
	return true;
}

/* `stored` is the program's place among the batch's results. */
static bool append_group(struct sequencer *q, struct turn *t, const struct request *r,
			 const uint8_t *stored)
{
	uint8_t response[VALUE_BYTES_MAX];
	struct sequence_step step = { SEQUENCE_RESULT, .ts = { t->terms.last + 1, 0 },
				      .value = { response, 8, 0 }, .requests = &r->engine };
	struct sequence_result result;

	must_dbg(t->terms.may_start);  /* G-ONCE: all earlier results are applied */
	must_dbg(!rewrites_key(q, r)); /* G-FINAL: it writes each key once */
	store_u64(response, r->engine.summary);
	if (program_is_detailed(r->engine.summary)) {
		(void)sequence_get_result(stored, &result);
		memcpy(response + 8, result.details, result.bytes);
		step.value.bytes += result.bytes;
	}
	t->terms.bytes_max -= min_u64(t->terms.bytes_max, step.value.bytes);
	return append_writes(q, t, r, &step) && append(q, t, &step);
}

/* Returns false if the log has refused an entry, so that the batch's copies are ahead of it. */
static bool run_program(struct sequencer *q, struct turn *t, struct request *r)
{
	struct batch *batch = &q->buffers->batch;
	const uint8_t *stored = batch->results + batch->result_bytes;
	uint64_t bytes;

	r->status = check_writes(q, t, r, &bytes);
	if (r->status != STATUS_OK)
		return r->status != STATUS_WAIT; /* the log is full for this batch */
	batch->limits.version = t->terms.last + 1;
	r->status = leader_run_request(q, r);
	if (r->status != STATUS_OK)
		return true;
	t->terms.bytes_max -= bytes;
	if (append_group(q, t, r, stored))
		return true;
	r->status = PROGRAM_DECLINED; /* without its result, the group has no effect */
	return false;
}

static void evaluate(struct sequencer *q, struct turn *t)
{
	uint32_t news, sure_bytes = replica_limits(t->replica)->sure_bytes;
	const struct batch_limits limits = {
		.writer = RAFT_WRITER,
		.record_bytes = UINT32_MAX,
		.update_bytes = sure_bytes,
		.long_bytes = replica_limits(t->replica)->long_bytes,
		.wall_ms = replica_wall_ms(t->replica, q->base->now_ns, &news),
		.logs_writes = true,
	};

	batch_begin(&q->buffers->batch, q->board->keys, q->board->key_count, &limits);
	for (uint32_t i = 0; i < q->leader.request_count; i++) {
		struct request *r = q->leader.requests[i];

		if (r->head.mode != PROGRAM_RUN)
			r->status = leader_run_request(q, r);
		else if (!run_program(q, t, r))
			return;
	}
}

/* The engine answers a program that has run. A hold is answered once its keys can be read. */
static void finish(struct sequencer *q)
{
	for (uint32_t i = 0; i < q->leader.request_count; i++) {
		struct request *r = q->leader.requests[i];

		r->locked_hash = locked_hash(q, r);
		if (r->status == STATUS_WAIT)
			continue;
		r->is_granted = r->status == STATUS_OK && r->head.mode == PROGRAM_HOLD;
		if (!r->is_granted && r->head.hold != 0)
			holds_free(q, r->head.hold);
		if (r->status == STATUS_OK && r->head.mode == PROGRAM_RUN) {
			q->base->extra.txn_commits += r->has_written;
			queue_remove(q, r);
		} else if (!r->is_granted) {
			(void)queue_answer(q, r, r->status, true);
		}
	}
	q->leader.request_count = 0;
	rebuild_fence(q);
}

/* ---- turns ----------------------------------------------------------------------------------- */

/* Ends the shard's requests that need no further batch. */
static void prune(struct sequencer *q, const struct turn *t)
{
	uint32_t count = q->queue.count;

	for (uint32_t i = count; i-- > 0;) {
		struct request *r = q->queue.order[i];

		if (r->is_uploading || r->header.shard != t->shard)
			continue;
		if (!sequencer_is_open(q, r)) {
			queue_remove(q, r);
		} else if (t->terms.follows) {
			(void)queue_answer(q, r, PROGRAM_REDIRECTED, false);
		} else if (r->is_granted && t->terms.may_start) {
			(void)holds_grant(q, r);
			(void)queue_answer(q, r, STATUS_OK, false);
		}
	}
	if (q->queue.count != count)
		rebuild_fence(q);
}

/* Steps may change the terms, so the batch is evaluated under those after its selection. */
static bool select_turn(struct sequencer *q, struct turn *t)
{
	bool selected = select_batch(q, t->shard, SEQUENCE_REQUESTS_MAX);

	q->lanes[t->shard].select_ns = selected ? 0 : q->leader.select_ns;
	t->terms = replica_group_terms(t->replica);
	return selected && t->terms.may_start;
}

static void take_turn(struct sequencer *q, uint16_t shard)
{
	struct turn t = { .shard = shard, .replica = q->base->replica[shard] };
	struct lane *lane = &q->lanes[shard];
	bool has_waited = lane->fence_end_ns != 0;

	t.terms = replica_group_terms(t.replica);
	if (t.terms.leads && q->base->now_ns < lane->fence_end_ns &&
	    (!t.terms.may_start || t.terms.applied < lane->fence_index))
		return;
	lane->fence_end_ns = 0;
	if (has_waited)
		rebuild_fence(q);
	if (t.terms.may_start || t.terms.follows || q->base->now_ns >= lane->prune_ns) {
		lane->prune_ns = q->base->now_ns + q->base->config.retransmit_ns;
		prune(q, &t);
	}
	if (!t.terms.may_start ||
	    q->base->now_ns < max_u64(lane->select_ns, watchers_pause_end_ns(q->shards)) ||
	    !select_turn(q, &t))
		return;
	if (!copy_keys(q, &t) && !has_waited) {
		raise_fence(q, &t);
		return;
	}
	if (q->leader.request_count > COMBINE_MAX)
		tx_flush(q->shards->tx); /* finished responses should not wait for a large batch */
	evaluate(q, &t);
	(void)shards_step(q->shards, shard, &(struct event) { .kind = EVENT_TICK });
	finish(q);
	q->work++;
}

void groups_poll(struct sequencer *q)
{
	bool is_changed = q->leader.select_ns == 0; /* a request has arrived, or a hold has ended */
	uint64_t shards = 0;

	for (uint32_t i = 0; i < q->queue.count; i++)
		shards |= 1ull << q->queue.order[i]->header.shard;
	for (uint16_t i = 0; i < q->base->shard_count; i++) {
		uint16_t shard = q->base->shard[i];

		if (is_changed)
			q->lanes[shard].select_ns = 0;
		if ((shards >> shard & 1) || q->lanes[shard].fence_end_ns != 0)
			take_turn(q, shard);
	}
	q->leader.select_ns = UINT64_MAX;
	if (q->queue.count != 0 || q->shards->fence.guards)
		sequencer_retry(q);
}

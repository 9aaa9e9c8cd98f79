/* SPDX-License-Identifier: Apache-2.0 */
/* The sequencer proper: it runs one batch at a time, and replicates each as the next record. */
#include "dataplane/sequencer/sequencer_priv.h"

#include "replication/replica.h"
#include "replication/replica_inspect.h"
#include "replication/replica_storage.h"

#define IDLE_HELLOS    2u  /* without a batch, before a barrier unpins the tombstones */
#define FENCE_HOLDS    2u  /* for which a batch may wait for its keys */
#define LOCKED_SHARE   32u /* of retransmit_ns, between the attempts on a locked key */
#define HEADROOM_SHARE 8u  /* the record and its parts both need space, with overheads */
#define VERSION_STEP   (STEP_EXCLUSIVE + 1)

#define TO(state) (1u << (state))

static const uint8_t moves[LEADER_STATE_COUNT] = {
	[LEADER_IDLE] = TO(LEADER_FENCING) | TO(LEADER_COMMITTING),
	[LEADER_FENCING] = TO(LEADER_STARTING) | TO(LEADER_ANSWERING),
	[LEADER_STARTING] = TO(LEADER_COMMITTING) | TO(LEADER_ANSWERING),
	[LEADER_COMMITTING] = TO(LEADER_ANSWERING),
	[LEADER_ANSWERING] = TO(LEADER_IDLE),
};

static void leader_move(struct sequencer *q, enum leader_state to)
{
	must(moves[q->leader.state] & TO(to));
	q->leader.state = to;
	q->shards->flush.has_batch = to != LEADER_IDLE;
	q->work++;
}

static struct replica *shard_of(const struct sequencer *q)
{
	return q->base->replica[0];
}

static uint32_t epoch_of(const struct sequencer *q)
{
	return replica_view(shard_of(q))->epoch;
}

static bool all_report(const struct sequencer *q)
{
	for (uint16_t w = 0; w < q->base->config.worker_count; w++)
		if (q->board->reports[w].keys != q->board->keys_order)
			return false;
	return true;
}

static void free_keys(struct sequencer *q)
{
	if (q->leader.keys_serial != 0)
		sequencer_post(q, &q->board->keys_order,
			       sequencer_word(q->leader.keys_serial, KEYS_FREE));
}

/* Each phase of a large batch takes long, so peers and clients should not wait for the next one. */
static void transmit_early(struct sequencer *q)
{
	if (q->leader.request_count > COMBINE_MAX)
		tx_flush(q->shards->tx);
}

/* ---- starting a record ----------------------------------------------------------------------- */

/*
 * Returns whether the previous record is finished, and this node may replace it now. A
 * barrier that `unpins` tombstones is an ordinary update, which need not wait for every HELLO.
 */
static bool may_start(struct sequencer *q, bool unpins)
{
	const struct entry *e = sequencer_record(q);
	struct sequence_terms terms;

	if (!replica_sequence_role(shard_of(q)).leads || q->record.stage != RECORD_IDLE)
		return false;
	if (e && (e->state != HERMES_VALID || e->op != OP_NONE ||
		  !op_ts_same(entry_ts(e), q->record.ts)))
		return false;
	terms = replica_sequence_terms(shard_of(q));
	return terms.may_start && (terms.is_understood || unpins) && (e || terms.has_space);
}

static bool start(struct sequencer *q, const struct sequence_step *step)
{
	struct entry *e = sequencer_reserve(q, q->record_hash, (const uint8_t *)SEQUENCE_KEY,
					    SEQUENCE_KEY_BYTES, step->value.bytes);

	wal_announce(q->shards->wal, FEATURE_SEQUENCE);
	if (!e || !sequencer_step(q, 0, e, step)) {
		shards_drop_unused(q->shards, e);
		return false;
	}
	q->leader.ts = entry_ts(e);
	q->shards->fence.record_changed = true;
	transmit_early(q);
	leader_move(q, LEADER_COMMITTING);
	return true;
}

void leader_start_barrier(struct sequencer *q)
{
	uint8_t record[SEQUENCE_HEAD_BYTES];
	const struct sequence_step step = { SEQUENCE_START,
					    .value = { record, sizeof(record), 0 } };

	if (q->leader.state != LEADER_IDLE || !may_start(q, q->record.parts != 0))
		return;
	sequence_put_head(record, &(struct sequence_head) { 0 });
	q->leader.epoch = epoch_of(q);
	q->leader.request_count = 0;
	(void)start(q, &step);
}

static uint32_t inline_bytes_max(const struct sequencer *q)
{
	uint32_t bytes = replica_limits(shard_of(q))->sure_bytes;

	return min_u32(bytes - min_u32(bytes, SEQUENCE_KEY_BYTES), VALUE_BYTES_MAX);
}

/* Stores a large record as a body, which the peers receive ahead of the INV or request. */
static bool store_record(struct sequencer *q, uint8_t *reference)
{
	const struct leader *l = &q->leader;
	const struct reference r = { l->body_name, l->record_bytes,
				     crc32c(q->buffers->record, l->record_bytes) };
	const struct bodies *bodies = q->shards->log->bodies;

	if (!large_store(q->large, 0, &r, q->buffers->record))
		return false;
	if (r.bytes <= STAGE_BYTES_MAX)
		body_at(bodies, body_find(bodies, r.name))->push_to = UINT8_MAX;
	reference_encode(reference, &r);
	return true;
}

static bool has_run(const struct request *r)
{
	return r->status == STATUS_OK && r->head.mode == PROGRAM_RUN;
}

static void start_batch(struct sequencer *q)
{
	struct sequence_request requests[SEQUENCE_REQUESTS_MAX];
	uint8_t reference[META_REFERENCE_BYTES];
	const struct leader *l = &q->leader;
	struct sequence_step step = { SEQUENCE_START, .requests = requests,
				      .value = { q->buffers->record, (uint16_t)l->record_bytes,
						 0 } };

	must_dbg(l->epoch == epoch_of(q));	/* Q-EPOCH: the keys were copied in this view */
	must_dbg(l->barrier_epoch == l->epoch); /* Q-BARRIER: no earlier record is in flight */
	if (!may_start(q, false))
		return;
	if (l->record_bytes > inline_bytes_max(q)) {
		if (!store_record(q, reference))
			return;
		step.value = (struct value) { reference, sizeof(reference), ENTRY_META };
	}
	for (uint32_t i = 0; i < l->request_count; i++)
		if (has_run(l->requests[i]))
			requests[step.request_count++] = l->requests[i]->engine;
	(void)start(q, &step);
}

/* ---- evaluating a batch ---------------------------------------------------------------------- */

/*
 * The versions of the batch exceed those of all concurrent updates (Q-RANK). Such an update starts
 * from the key's committed version or, if its node has no entry, from that node's version floor.
 */
static struct batch_limits limits_of(struct sequencer *q)
{
	uint32_t value_bytes = replica_status(shard_of(q)).value_bytes, news;
	struct batch_limits limits = {
		.writer = writer_make(q->base->sb.node, q->base->sb.incarnation),
		.record_bytes = value_bytes > VALUE_BYTES_MAX
					? min_u32(value_bytes, SEQUENCE_BYTES_MAX)
					: inline_bytes_max(q),
		.update_bytes = replica_limits(shard_of(q))->sure_bytes,
		.long_bytes = replica_limits(shard_of(q))->long_bytes,
		.body_name = large_last_name(q->large),
		.wall_ms = replica_wall_ms(shard_of(q), q->base->now_ns, &news),
	};

	for (uint16_t w = 0; w < q->base->config.worker_count; w++) {
		const struct sequence_report *report = &q->board->reports[w];

		limits.version = max_u64(limits.version, report->deleted);
		limits.record_bytes =
			(uint32_t)min_u64(limits.record_bytes, report->headroom / HEADROOM_SHARE);
	}
	for (uint32_t i = 0; i < q->board->key_count; i++)
		limits.version = max_u64(limits.version, q->board->keys[i].ts.version);
	limits.version += VERSION_STEP;
	return limits;
}

/* Returns STATUS_OK if the request may use all of its keys. */
static enum status check_keys(struct sequencer *q, struct request *r)
{
	uint64_t now_ns = q->base->now_ns, retransmit_ns = q->base->config.retransmit_ns;

	for (uint32_t i = 0; i < r->head.keys; i++) {
		uint8_t access = q->board->keys[q->buffers->uses[r->first_use + i]].access;

		if (access == BATCH_READY)
			continue;
		if (access == BATCH_UNFIT || queue_has_stalled(q, r))
			return PROGRAM_DECLINED;
		r->retry_ns = now_ns + retransmit_ns / LOCKED_SHARE;
		return STATUS_WAIT;
	}
	return STATUS_OK;
}

/* The details must fit the response and, with the Raft engine, an entry. */
static uint32_t details_bytes_max(const struct sequencer *q, const struct request *r)
{
	uint32_t bytes = routes_client_bytes(q->shards->tx, r->source.ip);
	uint32_t entry_bytes = replica_limits(q->base->replica[r->header.shard])->sure_bytes;

	bytes -= min_u32(bytes, WIRE_HEADER_BYTES + WIRE_MESSAGE_BYTES + 8);
	entry_bytes -= min_u32(entry_bytes, SEQUENCE_KEY_BYTES + 8);
	return q->is_raft ? min_u32(bytes, entry_bytes) : bytes;
}

enum status leader_run_request(struct sequencer *q, struct request *r)
{
	struct replica *shard = q->base->replica[r->header.shard];
	const struct batch_program program = {
		.data = r->data,
		.keys = q->buffers->uses + r->first_use,
		.request_id = { replica_client(shard, r->header.session).id, r->message.id },
		.details_bytes_max = details_bytes_max(q, r),
	};
	enum status status = check_keys(q, r);
	enum batch_verdict verdict;

	if (status != STATUS_OK || r->head.mode == PROGRAM_FREE)
		return status;
	if (r->head.mode == PROGRAM_HOLD) {
		r->retry_ns = q->base->now_ns + q->base->config.retransmit_ns / LOCKED_SHARE;
		return holds_grant(q, r) ? STATUS_OK : STATUS_WAIT;
	}
	verdict = batch_run(&q->buffers->batch, &program, &r->engine.summary);
	r->has_written = q->buffers->batch.write_count != 0;
	if (verdict == BATCH_RAN)
		return STATUS_OK;
	return verdict == BATCH_LATER ? STATUS_WAIT : PROGRAM_DECLINED;
}

static void evaluate(struct sequencer *q)
{
	const struct batch_limits limits = limits_of(q);
	struct batch *batch = &q->buffers->batch;
	struct leader *l = &q->leader;

	batch_begin(batch, q->board->keys, q->board->key_count, &limits);
	/* Q-FENCE: every key was copied behind its worker's fence. */
	for (uint32_t i = 0; i < q->board->key_count; i++)
		must_dbg(q->board->keys[i].access != BATCH_WAITING);
	for (uint32_t i = 0; i < l->request_count; i++) {
		/* Q-ONCE: the engine has ended every retry that had run before. */
		must_dbg(sequencer_is_open(q, l->requests[i]));
		l->requests[i]->status = leader_run_request(q, l->requests[i]);
	}
	l->body_name = batch->limits.body_name;
	l->body_name.version += WORKERS_MAX;
	large_use_names(q->large, l->body_name);
	l->record_bytes = batch_encode(batch, q->buffers->record);
	leader_move(q, batch->program_count != 0 ? LEADER_STARTING : LEADER_ANSWERING);
}

static void abandon(struct sequencer *q)
{
	for (uint32_t i = 0; i < q->leader.request_count; i++)
		q->leader.requests[i]->status = STATUS_WAIT;
	leader_move(q, LEADER_ANSWERING);
}

/* Returns whether the keys of the batch may have changed (Q-EPOCH). */
static bool is_outdated(const struct sequencer *q)
{
	const struct leader *l = &q->leader;

	for (uint32_t i = 0; i < l->request_count; i++)
		if (!replica_sequence_is_open(shard_of(q), l->requests[i]->engine.id))
			return true;
	return l->epoch != epoch_of(q);
}

static bool lacks_key(const struct sequencer *q, const struct request *r)
{
	for (uint32_t i = 0; i < r->head.keys; i++)
		if (q->board->keys[q->buffers->uses[r->first_use + i]].access == BATCH_WAITING)
			return true;
	return false;
}

/*
 * Like a hold, a fence must end before a parked INV gets this node reported as stuck. The requests
 * that it has waited for let the others pass, and are eventually declined.
 */
static void limit_fence(struct sequencer *q)
{
	uint64_t now_ns = q->base->now_ns, retransmit_ns = q->base->config.retransmit_ns;
	struct leader *l = &q->leader;
	bool is_starting = l->state == LEADER_STARTING;

	if (now_ns - l->began_ns < FENCE_HOLDS * holds_duration_ns(q))
		return;
	abandon(q);
	for (uint32_t i = 0; i < l->request_count; i++) {
		struct request *r = l->requests[i];

		if (!is_starting && !lacks_key(q, r))
			continue;
		r->retry_ns = now_ns + retransmit_ns;
		if (queue_has_stalled(q, r))
			r->status = PROGRAM_DECLINED;
	}
}

static void prepare(struct sequencer *q)
{
	enum leader_state state = q->leader.state;

	if (is_outdated(q))
		abandon(q);
	else if (state == LEADER_STARTING)
		start_batch(q);
	else if (all_report(q))
		evaluate(q);
	if (q->leader.state == state)
		limit_fence(q);
}

/* ---- finishing ------------------------------------------------------------------------------- */

/* The workers keep their fences until they have seen the record on the board. */
static void await_commit(struct sequencer *q)
{
	const struct entry *e = sequencer_record(q);
	struct leader *l = &q->leader;
	bool is_current = e && op_ts_same(entry_ts(e), l->ts);

	if (!op_ts_same(q->record.ts, l->ts) && is_current)
		return;
	free_keys(q);
	if (is_current && e->state != HERMES_VALID && replica_status(shard_of(q)).linked)
		return;
	if (is_current && e->state == HERMES_VALID && l->epoch == epoch_of(q))
		l->barrier_epoch = l->epoch;
	leader_move(q, LEADER_ANSWERING);
}

static void answer(struct sequencer *q)
{
	struct leader *l = &q->leader;

	free_keys(q);
	for (uint32_t i = 0; i < l->request_count; i++) {
		struct request *r = l->requests[i];

		if (!r || r->status == STATUS_WAIT)
			continue;
		if (r->head.mode == PROGRAM_HOLD && r->status == STATUS_OK)
			(void)holds_grant(q, r); /* its time starts when the keys can be read */
		else if (r->head.hold != 0)
			holds_free(q, r->head.hold);
		if (!queue_answer(q, r, r->status, true))
			return;
		q->base->extra.txn_commits += has_run(r) && r->has_written;
		l->requests[i] = NULL;
	}
	transmit_early(q);
	l->request_count = 0;
	l->select_ns = 0;
	leader_move(q, LEADER_IDLE);
}

/* ---- between batches ------------------------------------------------------------------------- */

/* Ends the requests that cannot run here. */
static void prune(struct sequencer *q)
{
	enum status status = STATUS_BUSY;

	if (!replica_sequence_role(shard_of(q)).leads)
		status = PROGRAM_REDIRECTED;
	for (uint32_t i = q->queue.count; i-- > 0;) {
		struct request *r = q->queue.order[i];

		if (r->is_uploading)
			continue;
		if (!replica_sequence_is_open(shard_of(q), r->engine.id))
			queue_remove(q, r);
		else if (status != STATUS_BUSY || q->base->now_ns >= r->expires_ns)
			(void)queue_answer(q, r, status, false);
	}
}

static void begin_batch(struct sequencer *q)
{
	struct leader *l = &q->leader;

	q->shards->flush.batch_period = flush_guard_period(q->shards);
	if (q->base->now_ns < max_u64(l->select_ns, watchers_pause_end_ns(q->shards)) ||
	    !all_report(q) || !may_start(q, false) ||
	    !select_batch(q, 0, replica_sequence_terms(shard_of(q)).requests_max))
		return;
	l->began_ns = q->base->now_ns;
	l->epoch = q->board->keys_epoch = epoch_of(q);
	sequencer_post(q, &q->board->keys_order, sequencer_word(++l->keys_serial, KEYS_FENCE));
	leader_move(q, LEADER_FENCING);
}

static void on_idle(struct sequencer *q)
{
	uint64_t idle_ns = q->leader.began_ns + IDLE_HELLOS * q->base->config.hello_ns;

	if (q->queue.count != 0) {
		prune(q);
		sequencer_retry(q);
	}
	if (q->queue.count > q->queue.uploads && q->leader.barrier_epoch != epoch_of(q))
		leader_start_barrier(q); /* Q-BARRIER */
	else if (q->queue.count > q->queue.uploads)
		begin_batch(q);
	if (q->leader.state != LEADER_IDLE || q->record.parts == 0 ||
	    !replica_sequence_role(shard_of(q)).leads)
		return;
	if (q->base->now_ns >= idle_ns)
		leader_start_barrier(q);
	sequencer_wake(q, q->base->now_ns < idle_ns ? idle_ns
						    : q->base->now_ns + q->base->config.hello_ns);
}

void leader_poll(struct sequencer *q)
{
	switch (q->leader.state) {
	case LEADER_IDLE:
		on_idle(q);
		return;
	case LEADER_FENCING:
	case LEADER_STARTING:
		prepare(q);
		break;
	case LEADER_COMMITTING:
		await_commit(q);
		break;
	case LEADER_ANSWERING:
		answer(q);
		break;
	case LEADER_STATE_COUNT:
		break;
	}
	sequencer_retry(q);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* Fences this worker's keys of a new batch, and copies each once its updates have finished. */
#include "dataplane/sequencer/sequencer_priv.h"

#include "dataplane/log/integrity.h"
#include "replication/replica_inspect.h"
#include "replication/replica_storage.h"

static void begin(struct sequencer *q, uint64_t serial)
{
	q->keys = (struct keys) { serial, .key_budget = q->shards->key_budget, .leading = true };
	for (uint32_t i = 0; i < q->board->key_count; i++) {
		const struct batch_key *k = &q->board->keys[i];
		uint64_t hash;

		if (!q->base->replica[k->shard])
			continue;
		if (k->is_timed) /* its TTL must not start before its request arrived */
			q->base->now_ns = max_u64(q->base->now_ns, base_clock_ns(q->base));
		hash = store_hash(q->store, k->blob, k->key_bytes);
		store_prefetch(q->store, hash);
		fence_add(&q->shards->fence, hash);
		q->own_keys[q->keys.waiting++] = (struct own_key) { hash, i };
	}
	for (uint32_t i = 0; i < q->keys.waiting; i++)
		(void)store_prefetch_entry(q->store, q->own_keys[i].hash);
	for (uint32_t i = 0; i < q->keys.waiting; i++)
		store_prefetch_blob(q->store, q->own_keys[i].hash);
}

void keys_copy_entry(struct sequencer *q, struct batch_key *k, const struct entry *e)
{
	struct replica *r = q->base->replica[k->shard];

	integrity_check(q->shards->log, e);
	k->ts = entry_ts(e);
	k->flags = e->flags;
	k->value_bytes = e->value_bytes;
	memcpy(k->blob + k->key_bytes, entry_value(e), e->value_bytes);
	if (!value_is_timed(e->flags, entry_value(e)))
		return;
	k->expired = replica_left_ms(r, value_of_entry(e), q->base->now_ns) <= 0;
	k->ttl_ms = (uint64_t)max_i64(replica_ttl_ms(r, value_of_entry(e), q->base->now_ns), 1);
}

/* A client's hold lasts until its transaction has run, so no rival gets a turn in between. */
static bool is_idle(struct sequencer *q, const struct batch_key *k, uint64_t hash, struct entry *e)
{
	if (q->shards->fence.rival_count != 0 &&
	    sequence_board_hold(q->board, k->blob, k->key_bytes, q->base->now_ns) == HOLDS_MAX &&
	    fence_yields(q->shards, hash))
		return false;
	if (!e || (e->state == HERMES_VALID && e->op == OP_NONE && e->wait == OP_NONE))
		return true;
	if (replica_can_assure(q->base->replica[k->shard], e))
		(void)shards_step(q->shards, k->shard,
				  &(struct event) { EVENT_ASSURE, .entry = e });
	return false;
}

/* Returns false if the key must be examined again later. */
static bool copy(struct sequencer *q, const struct own_key *own, const struct sequence_terms *terms)
{
	struct batch_key *k = &q->board->keys[own->index];
	struct entry *e = store_find(q->store, own->hash, k->blob, k->key_bytes);
	struct replica *r = q->base->replica[k->shard];

	if ((k->is_timed && !terms->may_time) || !is_idle(q, k, own->hash, e))
		return false;
	fence_close(q->shards, own->hash);
	k->access = terms->has_space && (e || q->keys.key_budget != 0) ? BATCH_READY : BATCH_UNFIT;
	q->keys.key_budget -= !e && q->keys.key_budget != 0;
	if (k->is_timed)
		k->clock = replica_sequence_clock(r, q->base->now_ns);
	if (e)
		keys_copy_entry(q, k, e);
	else
		integrity_check_absent(q->shards->log, own->hash);
	if (e && entry_is_locked(e)) {
		k->access = BATCH_LOCKED;
		replica_sequence_blocked(r, e);
		/* Declined programs take locks, which would otherwise keep the key locked. */
		lock_queue_announce(q->shards, k->shard, e);
	}
	return true;
}

/* Returns true when all keys are copied. Every shard must serve in the sequencer's view. */
static bool copy_all(struct sequencer *q, struct sequence_report *report)
{
	struct sequence_terms terms[SHARDS_MAX];
	uint32_t count = q->keys.waiting;

	report->deleted = 0;
	for (uint16_t i = 0; i < q->base->shard_count; i++) {
		struct sequence_terms *t = &terms[q->base->shard[i]];

		*t = replica_sequence_terms(q->base->own[i]);
		if (!t->may_start || replica_view(q->base->own[i])->epoch != q->board->keys_epoch)
			return false;
		report->deleted = max_u64(report->deleted, t->deleted);
	}
	q->keys.waiting = 0;
	for (uint32_t i = 0; i < count; i++) {
		const struct own_key own = q->own_keys[i];

		if (!copy(q, &own, &terms[q->board->keys[own.index].shard]))
			q->own_keys[q->keys.waiting++] = own;
	}
	report->headroom = commit_space_headroom(q->shards);
	report->headroom -= min_u64(report->headroom, q->shards->promised);
	return q->keys.waiting == 0;
}

/* The fence stays until the parts, which reject the same updates, have taken its place. */
static bool may_free(const struct sequencer *q)
{
	return q->board->record_order == q->shards->fence.record_order && !q->parts.lacks;
}

void keys_poll(struct sequencer *q)
{
	struct sequence_report *report = &q->board->reports[q->base->config.worker_index];
	uint64_t order = q->board->keys_order;

	if (report->keys == order) {
		if ((order & STAGE_MASK) == KEYS_FREE && q->parts.released == q->parts.count)
			q->keys.leading = false;
		return;
	}
	if ((order & STAGE_MASK) == KEYS_FENCE) {
		if (q->keys.serial != order >> STAGE_BITS)
			begin(q, order >> STAGE_BITS);
		if (copy_all(q, report))
			sequencer_post(q, &report->keys, order);
	} else if (may_free(q)) {
		fence_clear(&q->shards->fence);
		fence_release(q->shards);
		sequencer_post(q, &report->keys, order);
	}
	sequencer_retry(q);
}

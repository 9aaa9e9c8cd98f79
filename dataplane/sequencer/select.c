/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses the requests of the next batch, with clients taking turns, and lists their distinct keys.
 */
#include "dataplane/sequencer/sequencer_priv.h"

#include "dataplane/shards/flush_guard.h"
#include "replication/core/slot.h"

#define RECHECK_SHARE 8u /* of a hold's duration */
#define CLIENT_SLOTS  512u

_Static_assert(CLIENT_SLOTS > REQUESTS_MAX, "the table of clients has a free slot");

/* What one selection has learned about the queue. */
struct selection {
	uint16_t shard;
	uint64_t claimed[HOLD_BUCKETS / 64]; /* bitmap of the keys that get no new hold */
	struct client_turns {
		uint16_t session, count; /* the slot is free if the count is 0 */
	} clients[CLIENT_SLOTS];
};

/* Returns the key's slot in the hash table, or else the free slot for it. */
static uint16_t *slot_of(struct sequencer *q, const uint8_t *key, uint16_t key_bytes)
{
	uint16_t *table = q->buffers->table;
	uint64_t at = store_hash(q->store, key, key_bytes) % ARRAY_LEN(q->buffers->table);

	for (; table[at] != 0; at = (at + 1) % ARRAY_LEN(q->buffers->table)) {
		const struct batch_key *k = &q->board->keys[table[at] - 1];

		if (k->key_bytes == key_bytes && memcmp(k->blob, key, key_bytes) == 0)
			break;
	}
	return &table[at];
}

struct batch_key *select_find(struct sequencer *q, const uint8_t *key, uint16_t key_bytes)
{
	const uint16_t *slot = slot_of(q, key, key_bytes);

	return *slot != 0 ? &q->board->keys[*slot - 1] : NULL;
}

static uint16_t key_index(struct sequencer *q, const uint8_t *key, uint16_t key_bytes)
{
	uint16_t *slot = slot_of(q, key, key_bytes);
	struct batch_key *k;

	if (*slot != 0)
		return *slot - 1;
	k = &q->board->keys[q->board->key_count++];
	memset(k, 0, offsetof(struct batch_key, blob));
	memcpy(k->blob, key, key_bytes);
	k->key_bytes = key_bytes;
	k->shard = slot_shard_of_key(key, key_bytes, q->base->sb.shard_count);
	*slot = (uint16_t)q->board->key_count;
	return *slot - 1;
}

static void include(struct sequencer *q, struct request *r)
{
	const uint8_t *in = r->data + PROGRAM_HEAD_BYTES, *key;
	struct leader *l = &q->leader;
	uint16_t *uses = q->buffers->uses + l->use_count, key_bytes;

	if (l->request_count == 0)
		memset(q->buffers->table, 0, sizeof(q->buffers->table));
	for (uint32_t i = 0; i < r->head.keys; i++) {
		in = program_get_key(in, &key, &key_bytes);
		uses[i] = key_index(q, key, key_bytes);
	}
	while (in < r->data + r->bytes) {
		struct program_statement s;

		in = program_get_statement(in, &s);
		if (s.kind > PROGRAM_GET &&
		    (program_timing(&s) == EDIT_IN || program_timing(&s) == EDIT_FIRST))
			q->board->keys[uses[s.key]].is_timed = true;
	}
	r->first_use = l->use_count;
	r->status = STATUS_WAIT;
	l->use_count += r->head.keys;
	l->record_bytes += r->bytes;
	l->requests[l->request_count++] = r;
}

static bool fits(const struct sequencer *q, const struct request *r)
{
	return q->board->key_count + r->head.keys <= SEQUENCE_PARTS_MAX &&
	       q->leader.use_count + r->head.keys <= KEY_USES_MAX &&
	       q->leader.record_bytes + r->bytes <= SEQUENCE_BYTES_MAX;
}

/* ---- requests that must wait ----------------------------------------------------------------- */

static void claim_keys(struct selection *s, const struct request *r)
{
	const uint8_t *in = r->data + PROGRAM_HEAD_BYTES, *key;
	uint16_t key_bytes;

	for (uint32_t i = 0; i < r->head.keys; i++) {
		uint32_t bucket;

		in = program_get_key(in, &key, &key_bytes);
		bucket = sequence_board_bucket(key, key_bytes);
		s->claimed[bucket / 64] |= 1ull << bucket % 64;
	}
}

static bool has_claimed_key(const struct selection *s, const struct request *r)
{
	const uint8_t *in = r->data + PROGRAM_HEAD_BYTES, *key;
	uint16_t key_bytes;

	for (uint32_t i = 0; i < r->head.keys; i++) {
		uint32_t bucket;

		in = program_get_key(in, &key, &key_bytes);
		bucket = sequence_board_bucket(key, key_bytes);
		if (s->claimed[bucket / 64] >> bucket % 64 & 1)
			return true;
	}
	return false;
}

static bool is_candidate(const struct selection *s, const struct request *r)
{
	return !r->is_uploading && r->header.shard == s->shard;
}

static bool lacks_slot(const struct sequencer *q, const struct request *r)
{
	return r->head.mode == PROGRAM_HOLD && !holds_have_slot(q, r);
}

/*
 * Returns whether the request must let later ones pass. Once it has waited for longer than a hold
 * lasts, later requests get no new holds on its keys.
 */
static bool is_postponed(struct sequencer *q, struct selection *s, const struct request *r)
{
	uint64_t now_ns = q->base->now_ns, hold_ns = holds_duration_ns(q);
	uint64_t again_ns = now_ns + hold_ns / RECHECK_SHARE + 1;

	if (flush_guard_refuses_program(q->shards, r->data, r->bytes)) {
		again_ns = now_ns + q->base->config.housekeeping_ns;
	} else if (holds_block(q, r)) {
		if (now_ns - r->arrived_ns > hold_ns)
			claim_keys(s, r);
	} else if (r->head.mode != PROGRAM_HOLD || !(has_claimed_key(s, r) || lacks_slot(q, r))) {
		again_ns = r->retry_ns;
	}
	if (now_ns >= again_ns)
		return false;
	q->leader.select_ns = min_u64(q->leader.select_ns, again_ns);
	return true;
}

/* ---- turns ----------------------------------------------------------------------------------- */

/* Returns how many earlier requests of its client can run. Those that must wait use no turn. */
static uint8_t turn_of(struct sequencer *q, struct selection *s, const struct request *r)
{
	uint16_t session = (uint16_t)r->client, turn;
	uint32_t at = session % CLIENT_SLOTS;

	while (s->clients[at].count != 0 && s->clients[at].session != session)
		at = (at + 1) % CLIENT_SLOTS;
	turn = s->clients[at].count;
	if (turn < SEQUENCE_REQUESTS_MAX && q->base->now_ns >= r->retry_ns && !holds_block(q, r) &&
	    !lacks_slot(q, r))
		s->clients[at] = (struct client_turns) { session, turn + 1 };
	return (uint8_t)turn;
}

/*
 * Sorts the queue by turn. The sort is stable and the order persists, so a client that a full batch
 * has left out comes first in the next one.
 */
static void take_turns(struct sequencer *q, struct selection *s)
{
	uint16_t starts[SEQUENCE_REQUESTS_MAX + 2] = { 0 };
	struct request *sorted[REQUESTS_MAX];
	struct queue *queue = &q->queue;
	uint8_t turns[REQUESTS_MAX];

	for (uint32_t i = 0; i < queue->count; i++) {
		turns[i] = is_candidate(s, queue->order[i]) ? turn_of(q, s, queue->order[i]) : 0;
		starts[turns[i] + 1]++;
	}
	if (starts[1] == queue->count)
		return;
	for (uint32_t turn = 1; turn < ARRAY_LEN(starts); turn++)
		starts[turn] += starts[turn - 1];
	for (uint32_t i = 0; i < queue->count; i++)
		sorted[starts[turns[i]]++] = queue->order[i];
	memcpy(queue->order, sorted, queue->count * sizeof(struct request *));
}

/* A hold may lapse during a slow batch. The next one must not overtake its queued commit. */
static void claim_commits(const struct queue *queue, struct selection *s)
{
	for (uint32_t i = 0; i < queue->count; i++) {
		const struct request *r = queue->order[i];

		if (is_candidate(s, r) && r->head.hold != 0 && r->head.mode == PROGRAM_RUN)
			claim_keys(s, r);
	}
}

bool select_batch(struct sequencer *q, uint16_t shard, uint32_t requests_max)
{
	struct selection s = { .shard = shard };
	struct leader *l = &q->leader;

	l->request_count = l->use_count = l->record_bytes = q->board->key_count = 0;
	l->select_ns = UINT64_MAX;
	take_turns(q, &s);
	claim_commits(&q->queue, &s);
	for (uint32_t i = 0; i < q->queue.count && l->request_count < requests_max; i++) {
		struct request *r = q->queue.order[i];
		const struct sequence_step resolve = { SEQUENCE_RESOLVE, .requests = &r->engine };

		if (!is_candidate(&s, r) || is_postponed(q, &s, r))
			continue;
		if (!fits(q, r))
			break;
		if (!sequencer_step(q, shard, sequencer_record(q), &resolve)) { /* Q-ONCE */
			l->select_ns = 0;
			break;
		}
		if (!sequencer_is_open(q, r))
			continue;
		include(q, r);
		if (r->head.mode == PROGRAM_HOLD)
			claim_keys(&s, r);
	}
	return l->request_count != 0;
}

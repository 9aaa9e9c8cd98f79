/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses the requests of the next batch, in order of arrival, and lists their distinct keys. */
#include "dataplane/sequencer/sequencer_priv.h"

#include "replication/core/slot.h"

#define RECHECK_SHARE 8u /* of a hold's duration */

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

/*
 * Returns whether the request must let later ones pass. Once one has waited for longer than a hold
 * lasts, *starving keeps later requests from getting new holds.
 */
static bool is_postponed(struct sequencer *q, const struct request *r, bool *starving)
{
	uint64_t now_ns = q->base->now_ns, hold_ns = holds_duration_ns(q);
	uint64_t again_ns = r->retry_ns;

	if (holds_block(q, r)) {
		*starving |= now_ns - r->arrived_ns > hold_ns;
		again_ns = now_ns + hold_ns / RECHECK_SHARE + 1;
	} else if (*starving && r->head.mode == PROGRAM_HOLD) {
		again_ns = now_ns + hold_ns / RECHECK_SHARE + 1;
	}
	if (now_ns >= again_ns)
		return false;
	q->leader.select_ns = min_u64(q->leader.select_ns, again_ns);
	return true;
}

bool select_batch(struct sequencer *q, uint16_t shard, uint32_t requests_max)
{
	struct leader *l = &q->leader;
	bool starving = false;

	l->request_count = l->use_count = l->record_bytes = q->board->key_count = 0;
	l->select_ns = UINT64_MAX;
	for (uint32_t i = 0; i < q->queue.count && l->request_count < requests_max; i++) {
		struct request *r = q->queue.order[i];
		const struct sequence_step resolve = { SEQUENCE_RESOLVE, .requests = &r->engine };

		if (r->is_uploading || r->header.shard != shard || is_postponed(q, r, &starving))
			continue;
		if (!fits(q, r))
			break;
		if (!sequencer_step(q, shard, sequencer_record(q), &resolve)) { /* Q-ONCE */
			l->select_ns = 0;
			break;
		}
		if (sequencer_is_open(q, r))
			include(q, r);
	}
	return l->request_count != 0;
}

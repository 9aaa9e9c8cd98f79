/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Decides whether the only member may adopt a record that a shadow offers (Q-OFFER). The record may
 * never have committed, so every worker checks that its keys are still as the batch read them, and
 * that it has space for its parts.
 */
#include "dataplane/sequencer/sequencer_priv.h"

#include "dataplane/shards/offers.h"
#include "replication/core/slot.h"
#include "replication/core/value_meta.h"
#include "replication/replica_inspect.h"

static void post(struct sequencer *q)
{
	struct replica *shard = q->base->replica[0];
	struct sequence_board *b = q->board;
	struct value value;
	struct op_ts body;
	uint32_t bytes;

	if (!replica_sequence_offer(shard, &value))
		return;
	bytes = record_copy(q, value, b->offer, &body);
	if (bytes == RECORD_UNREADABLE)
		return; /* the shadow sends it again */
	if (!sequence_is_valid(b->offer, bytes))
		sequence_put_head(b->offer, &(struct sequence_head) { 0 });
	b->offer_epoch = replica_view(shard)->epoch;
	q->has_offer = true;
	sequencer_post(q, &b->offer_order,
		       sequencer_word((b->offer_order >> STAGE_BITS) + 1, OFFER_COMPARE));
}

static bool admits_parts(struct sequencer *q)
{
	uint64_t new_keys = 0, bytes = 0;
	struct sequence_head head;
	const uint8_t *in = sequence_get_head(q->board->offer, &head);

	for (uint32_t i = 0; i < head.parts; i++) {
		struct sequence_part part;
		const struct replica *r;
		const struct entry *e;
		uint64_t length;

		in = sequence_get_part(in, &part);
		r = q->base->replica[slot_shard_of_key(part.key, part.key_bytes,
						       q->base->sb.shard_count)];
		if (!r)
			continue;
		e = store_find(q->store, store_hash(q->store, part.key, part.key_bytes), part.key,
			       part.key_bytes);
		if (!replica_sequence_admits(r, e, &part, head.writer))
			return false;
		length = value_length(part.value.flags, part.value.data, part.value.bytes);
		if (e && (e->version == part.version ||
			  max_u64(length, part.value.bytes) <= e->value_bytes))
			continue;
		new_keys += !e;
		bytes += part.key_bytes + length;
	}
	return bytes == 0 || offers_fit(q->shards, new_keys, bytes);
}

static void compare(struct sequencer *q)
{
	_Atomic uint64_t *report = &q->board->reports[q->base->config.worker_index].offer;
	uint64_t serial = q->board->offer_order >> STAGE_BITS;

	if (*report >> STAGE_BITS == serial)
		return;
	/* In an earlier view, a shard could still acknowledge an update. */
	for (uint16_t i = 0; i < q->base->shard_count; i++) {
		if (replica_view(q->base->own[i])->epoch < q->board->offer_epoch) {
			sequencer_retry(q);
			return;
		}
	}
	sequencer_post(q, report,
		       sequencer_word(serial, admits_parts(q) ? OFFER_COMPARE : OFFER_OBSOLETE));
}

static void decide(struct sequencer *q)
{
	struct replica *shard = q->base->replica[0];
	uint64_t order = q->board->offer_order;
	bool is_admitted = true;

	for (uint16_t w = 0; w < q->base->config.worker_count; w++) {
		uint64_t report = q->board->reports[w].offer;

		if (report >> STAGE_BITS != order >> STAGE_BITS)
			return;
		is_admitted &= report == order;
	}
	q->has_offer = false;
	if (replica_view(shard)->epoch == q->board->offer_epoch)
		replica_sequence_decide_offer(shard, is_admitted);
}

void offer_poll(struct sequencer *q)
{
	if (q->buffers && !q->has_offer)
		post(q);
	compare(q);
	if (q->has_offer)
		decide(q);
}

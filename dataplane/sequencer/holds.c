/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A hold postpones other clients' updates while one client reads its keys and decides what to
 * write. It provides only fairness: the client's transaction still compares the versions.
 */
#include "dataplane/sequencer/sequencer_priv.h"

#define DETECT_SHARE 3u

/* A postponed INV must not wait for so long that its coordinator reports this node as stuck. */
uint64_t holds_duration_ns(const struct sequencer *q)
{
	const struct worker_config *c = &q->base->config;

	return c->service ? min_u64(c->retransmit_ns, c->membership.detect_ns / DETECT_SHARE)
			  : c->retransmit_ns;
}

bool holds_block(struct sequencer *q, const struct request *r)
{
	const uint8_t *in = r->data + PROGRAM_HEAD_BYTES, *key;
	uint16_t key_bytes;

	for (uint32_t i = 0; i < r->head.keys && q->base->now_ns < q->board->holds_end_ns; i++) {
		uint32_t hold;

		in = program_get_key(in, &key, &key_bytes);
		hold = sequence_board_hold(q->board, key, key_bytes, q->base->now_ns);
		if (hold != HOLDS_MAX && q->leader.hold_owners[hold] != r->head.hold)
			return true;
	}
	return false;
}

/* Returns the owner's hold, or else an unused one, or HOLDS_MAX. */
static uint32_t slot_of(const struct sequencer *q, uint64_t owner)
{
	uint32_t slot = HOLDS_MAX;

	for (uint32_t i = 0; i < HOLDS_MAX; i++) {
		if (q->leader.hold_owners[i] == owner)
			return i;
		if (q->board->holds[i] <= q->base->now_ns)
			slot = i;
	}
	return slot;
}

bool holds_have_slot(const struct sequencer *q, const struct request *r)
{
	uint32_t used = 0, own = 0;

	for (uint32_t i = 0; i < HOLDS_MAX; i++) {
		bool is_used = q->board->holds[i] > q->base->now_ns;

		if (q->leader.hold_owners[i] == r->head.hold)
			return true;
		used += is_used;
		own += is_used && q->leader.hold_clients[i] == r->client;
	}
	return used < HOLDS_SHARED || share_admits(own, HOLDS_MAX - used);
}

static void announce(struct sequencer *q)
{
	uint64_t end_ns = 0;

	for (uint32_t i = 0; i < HOLDS_MAX; i++)
		end_ns = max_u64(end_ns, q->board->holds[i]);
	q->board->holds_end_ns = end_ns;
	q->board->changes++;
	q->base->news |= q->base->config.worker_count > 1;
}

bool holds_grant(struct sequencer *q, const struct request *r)
{
	const uint8_t *in = r->data + PROGRAM_HEAD_BYTES, *key;
	uint32_t slot = slot_of(q, r->head.hold);
	uint16_t key_bytes, ticket;

	if (!holds_have_slot(q, r) || holds_block(q, r))
		return false;
	ticket = (uint16_t)(++q->leader.hold_serial * HOLDS_MAX + slot);
	if (q->leader.hold_owners[slot] == r->head.hold)
		ticket = (uint16_t)q->board->holds[slot];
	q->leader.hold_owners[slot] = r->head.hold;
	q->leader.hold_clients[slot] = r->client;
	q->board->holds[slot] =
		round_up(q->base->now_ns + holds_duration_ns(q), HOLD_TICKET + 1) | ticket;
	for (uint32_t i = 0; i < r->head.keys; i++) {
		in = program_get_key(in, &key, &key_bytes);
		q->board->tickets[sequence_board_bucket(key, key_bytes)] = ticket;
	}
	announce(q);
	return true;
}

void holds_free(struct sequencer *q, uint64_t owner)
{
	uint32_t slot = slot_of(q, owner);

	if (slot == HOLDS_MAX || q->leader.hold_owners[slot] != owner)
		return;
	q->leader.hold_owners[slot] = 0;
	q->board->holds[slot] = 0;
	q->leader.select_ns = 0;
	announce(q);
}

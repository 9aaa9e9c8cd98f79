/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A follower's buffer for entries that arrive out of order. The follower reports a gap only after a
 * delay, because the leader reacts by retransmitting everything after the gap and halving its send
 * window (append.c).
 */
#include "replication/raft/raft_priv.h"

struct raft_reorder_slot {
	uint64_t index;
	uint32_t leader_term; /* term of the leader that sent the entry */
	uint32_t log_term;    /* term of the preceding entry */
	uint32_t term;
	uint16_t bytes;
	uint8_t kind, flags;
	uint8_t data[RAFT_ENTRY_BYTES_MAX];
};

#define SLOTS_MAX	 128u /* a power of two */
#define ACTIONS_RESERVED 8u   /* actions that the rest of the step may need */

/* The buffer need not be larger than the leader's send window. */
static uint32_t early_places(const struct raft_config *config)
{
	uint32_t slots = SLOTS_MAX;

	while (slots / 2 >= config->inflight_max)
		slots /= 2;
	return slots;
}

uint64_t raft_reorder_size(const struct raft_config *config)
{
	return round_up(early_places(config) * sizeof(struct raft_reorder_slot), 16);
}

void raft_reorder_init(struct raft *r, void *mem)
{
	r->early = mem;
	r->early_places = early_places(&r->config);
	for (uint32_t i = 0; i < r->early_places; i++)
		r->early[i].index = 0;
}

static struct raft_reorder_slot *slot_of(const struct raft *r, uint64_t index)
{
	return &r->early[index & (r->early_places - 1)];
}

bool raft_reorder_insert(struct raft *r, const struct raft_message *m)
{
	const struct raft_entry *e = &m->entry;
	struct raft_reorder_slot *slot;

	if (!r->agreed || r->is_void || e->index == 0 || m->index <= r->matched ||
	    e->index - r->matched > r->early_places)
		return false;
	if (r->early_last <= r->matched || r->early_after != r->matched) {
		r->early_after = r->matched;
		r->early_ns = r->now_ns;
	}
	r->early_last = max_u64(r->early_last, e->index);
	slot = slot_of(r, e->index);
	slot->index = e->index;
	slot->leader_term = r->term;
	slot->log_term = m->log_term;
	slot->term = e->term;
	slot->kind = e->kind;
	slot->flags = e->flags;
	slot->bytes = e->bytes;
	if (e->bytes)
		memcpy(slot->data, e->data, e->bytes);
	if (r->now_ns - r->early_ns < raft_late_ns(r))
		return true;
	r->early_ns = r->now_ns; /* wait for the retransmission before reporting again */
	return false;
}

void raft_reorder_discard(struct raft *r, raft_data_filter *matches, const void *context)
{
	for (uint32_t i = 0; r->early_last > r->matched && i < r->early_places; i++) {
		struct raft_reorder_slot *slot = &r->early[i];

		if (slot->index > r->matched && slot->kind == RAFT_ENTRY_DATA &&
		    matches(slot->data, slot->bytes, context))
			slot->index = 0;
	}
}

void raft_reorder_drain(struct raft *r, struct raft_actions *a)
{
	r->early_more = false;
	while (r->early_last > r->matched) {
		const struct raft_reorder_slot *slot = slot_of(r, r->matched + 1);
		struct raft_entry e = { .index = slot->index,
					.term = slot->term,
					.kind = slot->kind,
					.flags = slot->flags,
					.bytes = slot->bytes,
					.data = slot->data };

		if (a->count + ACTIONS_RESERVED >= RAFT_ACTIONS_MAX) {
			r->early_more = true;
			return;
		}
		if (slot->index != r->matched + 1 || slot->leader_term != r->term ||
		    slot->log_term != raft_log_term(r, r->matched) || !raft_append_take(r, &e, a))
			return;
		r->matched = e.index;
	}
}

void raft_reorder_resume(struct raft *r, struct raft_actions *a)
{
	uint64_t before = r->matched;

	r->early_more = false;
	if (r->role != RAFT_FOLLOWER || r->leader == RAFT_NODE_NONE || r->restoring != 0)
		return;
	raft_reorder_drain(r, a);
	r->ack_due |= r->matched != before;
}

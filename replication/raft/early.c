/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A follower's buffer for entries that arrive out of order. The follower reports a gap only after a
 * delay, because the leader reacts by retransmitting everything after the gap and halving its send
 * window (append.c).
 */
#include "replication/raft/raft_priv.h"

struct raft_early {
	uint64_t index;
	uint32_t leader_term; /* term of the leader that sent the entry */
	uint32_t log_term;    /* term of the preceding entry */
	uint32_t term;
	uint16_t bytes;
	uint8_t kind, flags;
	uint8_t data[RAFT_ENTRY_BYTES_MAX];
};

#define EARLY_MAX 128u /* a power of two */
#define ROOM_LEFT 8u   /* actions that the rest of the step may need */

/* The buffer need not be larger than the leader's send window. */
static uint32_t early_places(const struct raft_config *config)
{
	uint32_t places = EARLY_MAX;

	while (places / 2 >= config->inflight_max)
		places /= 2;
	return places;
}

uint64_t raft_early_size(const struct raft_config *config)
{
	return round_up(early_places(config) * sizeof(struct raft_early), 16);
}

void raft_early_init(struct raft *r, void *mem)
{
	r->early = mem;
	r->early_places = early_places(&r->config);
	for (uint32_t i = 0; i < r->early_places; i++)
		r->early[i].index = 0;
}

static struct raft_early *place_of(const struct raft *r, uint64_t index)
{
	return &r->early[index & (r->early_places - 1)];
}

bool raft_early_keep(struct raft *r, const struct raft_message *m)
{
	const struct raft_entry *e = &m->entry;
	struct raft_early *place;

	if (!r->agreed || r->is_void || e->index == 0 || m->index <= r->matched ||
	    e->index - r->matched > r->early_places)
		return false;
	if (r->early_last <= r->matched || r->early_after != r->matched) {
		r->early_after = r->matched;
		r->early_ns = r->now_ns;
	}
	r->early_last = max_u64(r->early_last, e->index);
	place = place_of(r, e->index);
	place->index = e->index;
	place->leader_term = r->term;
	place->log_term = m->log_term;
	place->term = e->term;
	place->kind = e->kind;
	place->flags = e->flags;
	place->bytes = e->bytes;
	if (e->bytes)
		memcpy(place->data, e->data, e->bytes);
	if (r->now_ns - r->early_ns < raft_late_ns(r))
		return true;
	r->early_ns = r->now_ns; /* wait for the retransmission before reporting again */
	return false;
}

void raft_early_take(struct raft *r, struct raft_actions *a)
{
	r->early_more = false;
	while (r->early_last > r->matched) {
		const struct raft_early *place = place_of(r, r->matched + 1);
		struct raft_entry e = { .index = place->index,
					.term = place->term,
					.kind = place->kind,
					.flags = place->flags,
					.bytes = place->bytes,
					.data = place->data };

		if (a->count + ROOM_LEFT >= RAFT_ACTIONS_MAX) {
			r->early_more = true;
			return;
		}
		if (place->index != r->matched + 1 || place->leader_term != r->term ||
		    place->log_term != raft_log_term(r, r->matched) || !raft_append_take(r, &e, a))
			return;
		r->matched = e.index;
	}
}

void raft_early_go_on(struct raft *r, struct raft_actions *a)
{
	uint64_t before = r->matched;

	r->early_more = false;
	if (r->role != RAFT_FOLLOWER || r->leader == RAFT_NODE_NONE || r->restoring != 0)
		return;
	raft_early_take(r, a);
	r->ack_due |= r->matched != before;
}

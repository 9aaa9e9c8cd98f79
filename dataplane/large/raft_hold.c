/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Holds Raft messages that refer to a missing large value. Entries must be delivered in order, so
 * the shard's later entries are held too. If they were dropped, the leader would notice only at the
 * next heartbeat.
 */
#include "dataplane/large/large_priv.h"

#include "replication/core/space/starvation.h"
#include "replication/core/time_units.h"
#include "replication/replica_storage.h"

#define IDLE_TIMEOUT_NS NSEC_PER_SEC

_Static_assert((RAFT_HELD_MAX & (RAFT_HELD_MAX - 1)) == 0, "positions run free");

static struct raft_held *held_at(struct large *l, uint32_t position)
{
	return &l->held[position % RAFT_HELD_MAX];
}

/* Detects a retransmission of a held message. */
static bool is_duplicate(const struct raft_held *p, const struct wire_header *h,
			 const struct raft_message *m)
{
	if (!p->waits || p->header.shard != h->shard || p->header.from != h->from ||
	    p->index != m->entry.index)
		return false;
	if (p->index != 0)
		return p->term == m->entry.term;
	return p->bytes == raft_message_bytes(m) &&
	       memcmp(p->message + RAFT_HEAD_BYTES, m->payload, m->payload_bytes) == 0;
}

static void hold(struct large *l, const struct frame_info *info, const struct wire_header *h,
		 const struct raft_message *m)
{
	struct raft_held *p;

	for (uint32_t i = l->held_head; i != l->held_tail; i++)
		if (is_duplicate(held_at(l, i), h, m))
			return;
	if (l->held_tail - l->held_head == RAFT_HELD_MAX) {
		l->base->count.drop_no_room++;
		return;
	}
	p = held_at(l, l->held_tail++);
	p->received_ns = l->base->now_ns;
	p->header = *h;
	p->source = info->source;
	p->waits = true;
	p->fetches = false;
	p->index = m->entry.index;
	p->term = m->entry.term;
	p->bytes = raft_message_bytes(m);
	must(p->bytes <= sizeof(p->message));
	raft_message_encode(p->message, m);
	l->held_count[h->shard] += p->index != 0;
}

static uint32_t term_of(const struct raft_message *m)
{
	return m->type == RAFT_APPEND ? m->term : 0;
}

/*
 * Call when a message is delivered. The transfer that kept its body would otherwise occupy a slot
 * until it times out, if the replica finishes with the body before the next poll iteration.
 */
static void end_transfer(struct large *l, const struct raft_message *m)
{
	struct transfer *t;
	struct reference r;

	if (l->open == 0 || !replica_any_reference(m, &r))
		return;
	t = transfer_of(l, r.name);
	if (t && t->state == TRANSFER_READY && t->header.kind == WIRE_RAFT)
		transfer_move(l, t, TRANSFER_NONE);
}

/* Like large_ensure, but an entry that cannot commit without this node may use spare space. */
static bool ensure(struct large *l, const struct frame_info *info, const struct wire_header *h,
		   const struct raft_message *m, const struct reference *r)
{
	if (m->type == RAFT_APPEND &&
	    starvation_blocks_commit(l->base->replica[h->shard], m->entry.index) &&
	    !large_is_available(l, h, r, m->term))
		copy_space_for_entry(l, h->shard, r);
	return large_ensure(l, info, h, r, term_of(m));
}

bool large_holds(struct large *l, const struct frame_info *info, const struct wire_header *h,
		 const struct raft_message *m)
{
	bool behind = m->entry.index != 0 && l->held_count[h->shard] != 0;
	struct reference r;
	bool refers = replica_reference(l->base->replica[h->shard], m, &r);
	/* Its base may be a held entry's value. Fetching each value would never catch up. */
	bool keeps_splice = refers && behind && spliced_is_staged(l, h->shard, r.name);
	bool missing = refers && !keeps_splice && !ensure(l, info, h, m, &r);

	if (!missing && !behind) {
		end_transfer(l, m);
		return false;
	}
	if (missing && m->type == RAFT_APPEND)
		starvation_note(l->base->replica[h->shard], m->commit, l->base->now_ns);
	hold(l, info, h, m);
	return true;
}

/* Returns false while the body is missing, and sets *ret_lost if fetching it has failed. */
static bool is_ready(struct large *l, struct raft_held *p, const struct raft_message *m,
		     bool *ret_lost)
{
	struct frame_info info = { .source = p->source };
	struct reference r;

	if (!replica_reference(l->base->replica[p->header.shard], m, &r) ||
	    large_is_available(l, &p->header, &r, term_of(m)))
		return true;
	if (transfer_of(l, r.name))
		p->fetches = true;
	else if (p->fetches)
		*ret_lost = true;
	else
		return large_ensure(l, &info, &p->header, &r, term_of(m));
	return false;
}

/* Returns true if the message was delivered or dropped. */
static bool try_release(struct large *l, struct raft_held *p)
{
	struct raft_message m;
	struct event ev = { .kind = EVENT_RAFT, .header = &p->header, .raft = &m };
	bool lost = l->base->now_ns >= p->received_ns + IDLE_TIMEOUT_NS;
	uint32_t offset = 0;

	must(raft_message_decode(p->message, p->bytes, &offset, &m) == WIRE_OK);
	if (lost || !is_ready(l, p, &m, &lost))
		return lost;
	if (!shards_step(l->shards, p->header.shard, &ev))
		return false;
	end_transfer(l, &m);
	return true;
}

void large_release(struct large *l)
{
	uint64_t held = 0; /* bitmap of shards whose next entry is still held */

	if (l->held_head == l->held_tail || admission_frames(l->shards) == 0)
		return;
	for (uint32_t i = l->held_head; i != l->held_tail; i++) {
		struct raft_held *p = held_at(l, i);
		uint64_t shard = p->index != 0 ? 1ull << p->header.shard : 0;

		if (!p->waits || (held & shard) != 0)
			continue;
		if (!try_release(l, p)) {
			held |= shard;
			continue;
		}
		p->waits = false;
		l->held_count[p->header.shard] -= p->index != 0;
	}
	while (l->held_head != l->held_tail && !held_at(l, l->held_head)->waits)
		l->held_head++;
}

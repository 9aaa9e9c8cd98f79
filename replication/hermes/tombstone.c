/* SPDX-License-Identifier: Apache-2.0 */
/*
 * When a tombstone may go. A late INV must not bring a deleted value back. When the tombstone is
 * Valid here, everybody holds it or something newer, so whatever a node begins from then on is no
 * older. What it had begun before may be, and the network may keep a copy of it. So:
 *
 * - The numbers in INVs grow. A HELLO says below which number its sender has finished with all of
 *   them. Those are dropped from then on: nobody waits for the answer.
 * - Time is cut into periods. At the beginning of each this node asks the others, in its HELLOs;
 *   who has finished with what it had begun by then answers. When all have, the period is over.
 *
 * A tombstone may go once a whole period has passed since it became Valid. A new view ends two at
 * once: frames of the one before count no more. Who runs an earlier release answers nothing, and
 * then only a new view helps.
 */
#include "replication/hermes/hermes_priv.h"

/* peer_of: what is known of that life of the node. */
static struct period_peer *peer_of(struct replica *r, uint8_t node, uint32_t incarnation)
{
	struct period_peer *p = &hermes_of(r)->periods.peer[node];

	if (p->incarnation != incarnation)
		*p = (struct period_peer) { .incarnation = incarnation };
	return p;
}

static void begin_period(struct periods *p, uint32_t ended)
{
	p->ended += ended;
	p->asks++;
	p->answered = 0;
}

void tombstone_on_view(struct replica *r)
{
	begin_period(&hermes_of(r)->periods, 2);
}

/* ---- HELLO ----------------------------------------------------------------------------------- */

/* lowest_open: all ops with lower numbers have ended. */
static uint64_t lowest_open(const struct replica *r)
{
	const struct hermes_shard *h = hermes_of(r);
	uint64_t lowest = h->op_seq + 1;
	uint32_t left = h->ops_open;

	for (uint32_t i = 0; left > 0; i++) {
		if (h->ops[i].seq == 0)
			continue;
		lowest = min_u64(lowest, h->ops[i].seq);
		left--;
	}
	return lowest;
}

void tombstone_tell(struct replica *r, struct actions *a, uint32_t first)
{
	uint64_t open = lowest_open(r);

	for (uint32_t i = first; i < a->count; i++) {
		uint8_t to = (uint8_t)__builtin_ctz(a->list[i].to);
		const struct period_peer *p = peer_of(r, to, r->peers[to].incarnation);
		struct wire_message *hello = &a->list[i].message;

		hello->ts.version = open;
		hello->id = (uint64_t)hermes_of(r)->periods.asks << 32;
		hello->id |= open > p->begun ? p->asks : 0;
	}
}

void tombstone_on_hello(struct replica *r, const struct event *ev)
{
	const struct wire_header *header = ev->header;
	struct periods *own = &hermes_of(r)->periods;
	struct period_peer *p = peer_of(r, header->from, header->from_incarnation);
	uint32_t asks = (uint32_t)(ev->message->id >> 32);
	uint32_t answers = (uint32_t)ev->message->id;

	p->finished = max_u64(p->finished, ev->message->ts.version);
	if (asks > p->asks) {
		p->asks = asks;
		p->begun = hermes_of(r)->op_seq;
	}
	if (answers != own->asks || header->to_incarnation != r->config.incarnation)
		return;
	own->answered |= replica_bit(header->from);
	if ((replica_others(r) & (uint8_t)~own->answered) == 0)
		begin_period(own, 1);
}

/* ---- what the sweep asks --------------------------------------------------------------------- */

/* is_old: a whole period has passed since the entry became what it is. */
static bool is_old(const struct replica *r, const struct entry *e)
{
	return hermes_of(r)->periods.ended - e->period >= 2;
}

/* is_idle: a tombstone, durable, nobody is busy with it, and this node holds everything. */
static bool is_idle(const struct replica *r, const struct entry *e)
{
	if (!(e->flags & ENTRY_TOMBSTONE) || e->op != OP_NONE || e->wait != OP_NONE ||
	    e->persist_seq > r->durable_seq)
		return false;
	return r->member || (hermes_of(r)->write_set != 0 && hermes_shard_joined(r));
}

bool hermes_shard_can_collect(const struct replica *r, const struct entry *e)
{
	if (!is_idle(r, e) || e->state != HERMES_VALID)
		return false;
	return is_old(r, e) || replica_others(r) == 0;
}

void hermes_shard_collect(struct replica *r, const struct entry *e)
{
	outcome_settle(r, e, true, entry_ts(e)); /* as if something had been made from it */
}

bool hermes_shard_unsure(const struct replica *r, const struct entry *e)
{
	return r->member && is_idle(r, e) && e->state == HERMES_INVALID && is_old(r, e) &&
	       hermes_of(r)->ops_open < r->config.ops_max / 2;
}

void tombstone_assure(struct replica *r, const struct event *ev, struct actions *a)
{
	must(hermes_shard_unsure(r, ev->entry));
	op_visit(r, ev->entry, a);
}

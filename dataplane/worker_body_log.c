/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/worker_body_log.h"

#include "dataplane/worker_priv.h"

#define GIVEN_UP_NS 1000000000ull

_Static_assert((BODY_LOG_MAX & (BODY_LOG_MAX - 1)) == 0, "positions run free");

static struct body_log_place *place_at(struct worker *w, uint32_t position)
{
	return &w->held[position % BODY_LOG_MAX];
}

/* is_copy: who has no answer yet sends it again. */
static bool is_copy(const struct body_log_place *p, const struct wire_header *h,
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

static void keep(struct worker *w, const struct frame_info *info, const struct wire_header *h,
		 const struct raft_message *m)
{
	struct worker_body_log *l = &w->body_log;
	struct body_log_place *p;

	for (uint32_t i = l->head; i != l->tail; i++)
		if (is_copy(place_at(w, i), h, m))
			return;
	if (l->tail - l->head == BODY_LOG_MAX) {
		w->count.drop_no_room++;
		return;
	}
	p = place_at(w, l->tail++);
	p->came_ns = w->now_ns;
	p->header = *h;
	p->source = info->source;
	p->waits = true;
	p->fetches = false;
	p->index = m->entry.index;
	p->term = m->entry.term;
	p->bytes = raft_message_bytes(m);
	must(p->bytes <= sizeof(p->message));
	raft_message_encode(p->message, m);
	l->count[h->shard] += p->index != 0;
}

static uint32_t term_of(const struct raft_message *m)
{
	return m->type == RAFT_APPEND ? m->term : 0;
}

bool worker_body_log_holds(struct worker *w, const struct frame_info *info,
			   const struct wire_header *h, const struct raft_message *m)
{
	bool behind = m->entry.index != 0 && w->body_log.count[h->shard] != 0;
	struct reference r;

	if ((!replica_reference(w->replica[h->shard], m, &r) ||
	     worker_body_is_here(w, info, h, &r, term_of(m))) &&
	    !behind)
		return false;
	keep(w, info, h, m);
	return true;
}

/* is_ready: false: what the message refers to is on its way; *ret_lost: or nobody has it. */
static bool is_ready(struct worker *w, struct body_log_place *p, const struct raft_message *m,
		     bool *ret_lost)
{
	struct frame_info info = { .source = p->source };
	struct reference r;

	if (!replica_reference(w->replica[p->header.shard], m, &r) ||
	    worker_body_will_do(w, &p->header, &r, term_of(m)))
		return true;
	if (transfer_of(w, r.name))
		p->fetches = true;
	else if (p->fetches)
		*ret_lost = true;
	else
		(void)worker_body_is_here(w, &info, &p->header, &r, term_of(m));
	return false;
}

/* goes_on: it is given to its replica, or is lost. */
static bool goes_on(struct worker *w, struct body_log_place *p)
{
	struct raft_message m;
	struct event ev = { .kind = EVENT_RAFT, .header = &p->header, .raft = &m };
	bool lost = w->now_ns >= p->came_ns + GIVEN_UP_NS;
	uint32_t offset = 0;

	must(raft_message_decode(p->message, p->bytes, &offset, &m) == WIRE_OK);
	if (!lost && is_ready(w, p, &m, &lost))
		return worker_step(w, p->header.shard, &ev);
	return lost;
}

void worker_body_log_turn(struct worker *w)
{
	struct worker_body_log *l = &w->body_log;
	uint64_t held = 0; /* bitmap of shards whose next entry waits */

	if (l->head == l->tail || worker_rx_room(w) == 0)
		return;
	for (uint32_t i = l->head; i != l->tail; i++) {
		struct body_log_place *p = place_at(w, i);
		uint64_t shard = p->index != 0 ? 1ull << p->header.shard : 0;

		if (!p->waits || (held & shard) != 0)
			continue;
		if (!goes_on(w, p)) {
			held |= shard;
			continue;
		}
		p->waits = false;
		l->count[p->header.shard] -= p->index != 0;
	}
	while (l->head != l->tail && !place_at(w, l->head)->waits)
		l->head++;
}

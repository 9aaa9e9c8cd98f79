/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/rx/gather.h"

#include "storage/pace.h"

static bool is_small_update(const struct wire_header *h, const struct wire_message *m)
{
	const bool is_update = h->kind == WIRE_REQUEST && m->type != WIRE_GET && m->key_bytes != 0;

	return is_update && !(m->flags & WIRE_META);
}

/* Returns false if the update must wait for log space. */
static bool start_update(struct shards *s, const struct gathered *u)
{
	if (s->base->apart ||
	    deliver_request(s, &u->from, &u->header, &u->in, s->update_budget == 0))
		return true;
	if (s->stalled != 0 || (!s->base->failed && !space_fits(s->log, ACTIONS_MAX, APPEND_NEW)))
		return false;
	s->base->count.drop_no_room++;
	return true;
}

static uint32_t start_round(struct gather *g)
{
	struct shards *s = g->shards;
	uint32_t count = 0;

	if (g->count == 0 || admission_frames(s) == 0)
		return 0;
	pace_gather(wal_pace(s->wal), s->base->now_ns, g->count);
	pace_began(wal_pace(s->wal), s->base->now_ns);
	admission_count(s);
	for (; g->started < g->count && start_update(s, &g->list[g->started]); count++)
		g->started++;
	g->is_blocked = g->started != g->count;
	if (!g->is_blocked)
		g->started = g->count = g->bytes = 0;
	return count;
}

static const uint8_t *copy(struct gather *g, const uint8_t *data, uint32_t bytes)
{
	uint8_t *to = g->data + g->bytes;

	g->bytes += bytes;
	return bytes != 0 ? memcpy(to, data, bytes) : to;
}

bool gather_add(struct gather *g, const struct client_addr *from, const struct wire_header *h,
		const struct keyed_message *in)
{
	const struct wire_message *m = &in->m;
	struct base *b = g->shards->base;
	struct gathered *u;

	if (!is_small_update(h, m))
		return false;
	if (g->count == GATHER_UPDATES_MAX ||
	    g->bytes + m->key_bytes + m->value_bytes > GATHER_BYTES_MAX) {
		(void)gather_suspend(g);
		return false;
	}
	u = &g->list[g->count++];
	*u = (struct gathered) { *from, *h, *in };
	u->in.m.key = copy(g, m->key, m->key_bytes);
	u->in.m.value = copy(g, m->value, m->value_bytes);
	sampler_request(&b->sampler, b->now_ns, h->session, m); /* its latency includes the wait */
	return true;
}

uint32_t gather_poll(struct gather *g)
{
	struct pace *pace = wal_pace(g->shards->wal);
	uint64_t units = (pace_hint_ns(pace) + WIRE_PACE_UNIT_NS - 1) / WIRE_PACE_UNIT_NS;

	g->is_active = pace_pause_ns(pace) != 0 && !g->is_blocked;
	g->shards->tx->pace_hint = (uint8_t)min_u64(units, UINT8_MAX);
	if (g->count == 0)
		return 0;
	pace_gather(pace, g->shards->base->now_ns, g->count);
	return g->is_blocked || g->shards->base->now_ns >= pace_next_ns(pace) ? start_round(g) : 0;
}

uint32_t gather_suspend(struct gather *g)
{
	g->is_active = false;
	return start_round(g);
}

uint64_t gather_deadline_ns(const struct gather *g)
{
	if (g->count == 0 || g->is_blocked || admission_frames(g->shards) == 0)
		return UINT64_MAX;
	return pace_next_ns(wal_pace(g->shards->wal));
}

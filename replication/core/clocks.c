/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/core/clocks.h"

#define MS	    1000000ull
#define PPM	    1000000ull
#define LINEAGE_MAX 64u /* a life further back is taken to be in it */

/* shows_ns: now. A bound loses what its clock may be slow, and what ours may be fast. */
static uint64_t shows_ns(const struct clocks *c, uint8_t node, uint64_t now_ns)
{
	const struct steady_clock *s = &c->steady[node];
	uint64_t passed = c->base_ns != 0 && now_ns > c->base_ns ? now_ns - c->base_ns : 0;
	uint64_t ppm = node == c->node && s->life == c->life ? 0 : min_u64(2 * c->drift_ppm, PPM);

	passed -= passed / PPM * ppm + (passed % PPM * ppm + PPM - 1) / PPM;
	return s->life != 0 ? min_u64(s->ns + passed, DEADLINE_MS_MAX * MS) : 0;
}

static void advance(struct clocks *c, uint64_t now_ns)
{
	for (uint8_t n = 0; n < NODES_MAX; n++)
		c->steady[n].ns = shows_ns(c, n, now_ns);
	c->base_ns = max_u64(c->base_ns, now_ns);
}

/* learn: after advance. */
static void learn(struct clocks *c, uint8_t node, const struct steady_clock *told)
{
	struct steady_clock *s = &c->steady[node];

	if (told->life < s->life)
		return;
	c->news += told->life > s->life || (told->lineage & ~s->lineage) != 0;
	if (told->life > s->life)
		*s = *told;
	s->ns = max_u64(s->ns, told->ns);
	s->lineage |= told->lineage;
	s->first_ms = min_u64(s->first_ms, told->first_ms);
}

/* begin_life: after advance. */
static void begin_life(struct clocks *c)
{
	struct steady_clock *s = &c->steady[c->node];
	uint32_t life = min_u32(max_u32(s->life + 1, c->incarnation), INCARNATION_MAX);

	s->lineage = (life - s->life < LINEAGE_MAX ? s->lineage << (life - s->life) : 0) | 1;
	s->first_ms = s->ns / MS + 1;
	s->life = c->life = life;
	c->news++;
}

struct deadline clocks_begin(struct clocks *c, uint64_t ms, uint64_t now_ns)
{
	const struct steady_clock *s = &c->steady[c->node];

	advance(c, now_ns);
	if (c->life == 0 || s->life != c->life)
		begin_life(c);
	return (struct deadline) { .due_ms = min_u64(s->ns / MS + 1 + ms, DEADLINE_MS_MAX),
				   .began_ms = s->ns / MS,
				   .clock = writer_make(c->node, c->life) };
}

int64_t clocks_left_ms(struct clocks *c, const struct deadline *d, uint64_t now_ns)
{
	uint8_t node = writer_node(d->clock);
	uint32_t life = writer_incarnation(d->clock), back;
	const struct steady_clock *s = &c->steady[node];
	uint64_t due_ms = d->due_ms, now_ms;

	/* The deadline itself tells of its clock: the log may have nothing newer. */
	if (c->base_ns == 0 || life > s->life ||
	    (life == s->life && d->began_ms * MS > shows_ns(c, node, now_ns))) {
		advance(c, now_ns);
		learn(c, node,
		      &(struct steady_clock) { life, d->began_ms * MS, 1, d->began_ms + 1 });
	}
	now_ms = shows_ns(c, node, now_ns) / MS;
	back = s->life - life;
	if (back != 0) {
		uint64_t anew_ms = s->first_ms + (d->due_ms - d->began_ms);
		bool continued = back >= LINEAGE_MAX || (s->lineage >> back & 1);

		due_ms = continued ? min_u64(due_ms, anew_ms) : anew_ms;
	}
	return min_i64((int64_t)due_ms - (int64_t)now_ms, DEADLINE_MS_MAX);
}

uint64_t clocks_wall_ms(const struct clocks *c, uint8_t nodes, uint64_t own_ms, uint64_t within_ns,
			uint64_t now_ns)
{
	uint64_t ms[NODES_MAX] = { 0 }, best = 0;

	for (uint8_t n = 0; n < NODES_MAX; n++) {
		if (!(nodes >> n & 1))
			continue;
		if (n == c->node)
			ms[n] = own_ms;
		else if ((c->told >> n & 1) && now_ns - c->told_ns[n] < within_ns)
			ms[n] = (uint64_t)max_i64((int64_t)(now_ns / MS) + c->wall_offset_ms[n], 1);
	}
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		int reached = 0;

		for (uint8_t other = 0; other < NODES_MAX; other++)
			reached += ms[other] >= ms[n];
		if (2 * reached > __builtin_popcount(nodes))
			best = max_u64(best, ms[n]);
	}
	return best;
}

uint16_t clocks_pack(struct clocks *c, uint64_t wall_ms, uint64_t now_ns, uint8_t *out)
{
	uint16_t bytes = CLOCKS_HEAD_BYTES;

	advance(c, now_ns);
	store_u64(out, wall_ms);
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		const struct steady_clock *s = &c->steady[n];

		if (s->life == 0)
			continue;
		store_u32(out + bytes, writer_make(n, s->life));
		store_u64(out + bytes + 4, s->ns);
		store_u64(out + bytes + 12, s->lineage);
		store_u64(out + bytes + 20, s->first_ms);
		bytes += CLOCKS_ONE_BYTES;
	}
	return bytes;
}

static bool is_well_formed(const uint8_t *in, uint32_t bytes)
{
	if (bytes % CLOCKS_ONE_BYTES != CLOCKS_HEAD_BYTES || load_u64(in) > DEADLINE_MS_MAX)
		return false;
	for (uint32_t at = CLOCKS_HEAD_BYTES; at < bytes; at += CLOCKS_ONE_BYTES)
		if (writer_node(load_u32(in + at)) >= NODES_MAX ||
		    load_u64(in + at + 4) > DEADLINE_MS_MAX * MS ||
		    load_u64(in + at + 20) > DEADLINE_MS_MAX + 1)
			return false;
	return true;
}

bool clocks_merge(struct clocks *c, uint8_t from, const uint8_t *in, uint32_t bytes,
		  uint64_t now_ns)
{
	if (!is_well_formed(in, bytes))
		return false;
	advance(c, now_ns);
	for (uint32_t at = CLOCKS_HEAD_BYTES; at < bytes; at += CLOCKS_ONE_BYTES)
		learn(c, writer_node(load_u32(in + at)),
		      &(struct steady_clock) { writer_incarnation(load_u32(in + at)),
					       load_u64(in + at + 4), load_u64(in + at + 12),
					       load_u64(in + at + 20) });
	c->told |= (uint8_t)(1u << from);
	c->told_ns[from] = now_ns;
	c->wall_offset_ms[from] = (int64_t)load_u64(in) - (int64_t)(now_ns / MS) - 1;
	return true;
}

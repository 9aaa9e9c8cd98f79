/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/core/expiry/clocks.h"

#include "replication/core/time_units.h"

#define PPM	    1000000ull
#define LINEAGE_MAX 64u /* older generations are assumed to be in the lineage */
#define SLACK_MS    100 /* an older clock that leads its successor by less is not worth a slot */

static uint64_t passed_ns(uint64_t since_ns, uint64_t now_ns)
{
	return since_ns != 0 && now_ns > since_ns ? now_ns - since_ns : 0;
}

uint64_t clocks_least_passed_ns(const struct clocks *c, uint64_t since_ns, uint64_t now_ns)
{
	uint64_t passed = passed_ns(since_ns, now_ns), ppm = min_u64(2 * c->drift_ppm, PPM);

	return passed - passed / PPM * ppm - (passed % PPM * ppm + PPM - 1) / PPM;
}

/* Return a lower bound of a clock's reading. */
static uint64_t extrapolate_ns(const struct clocks *c, uint8_t node, const struct steady_clock *s,
			       uint64_t since_ns, uint64_t now_ns)
{
	bool is_own = node == c->node && s->generation == c->generation;
	uint64_t passed =
		is_own ? passed_ns(since_ns, now_ns) : clocks_least_passed_ns(c, since_ns, now_ns);

	return min_u64(s->ns + passed, DEADLINE_MS_MAX * NSEC_PER_MSEC);
}

static bool is_held(const struct clocks *c, uint8_t node, const struct steady_clock *s)
{
	return (c->held >> node & 1) && s == c->steady[node];
}

/* Return a bound that is valid for every TTL on this clock, including those that are yet to be set.
 */
static uint64_t reading_ns(const struct clocks *c, uint8_t node, const struct steady_clock *s,
			   uint64_t now_ns)
{
	return is_held(c, node, s) ? s->ns : extrapolate_ns(c, node, s, c->base_ns, now_ns);
}

/* Return a bound that is valid only for the TTLs that were set before the node's last report. */
static uint64_t since_report_ns(const struct clocks *c, uint8_t node, const struct steady_clock *s,
				uint64_t now_ns)
{
	const struct steady_clock *reported = &c->reported_clock[node];

	if (!is_held(c, node, s) || reported->generation != s->generation)
		return 0;
	return extrapolate_ns(c, node, reported, c->reported_ns[node], now_ns);
}

static void advance(struct clocks *c, uint64_t now_ns)
{
	for (uint8_t n = 0; n < NODES_MAX; n++)
		for (uint32_t i = 0; i < CLOCKS_PER_NODE && c->steady[n][i].generation != 0; i++)
			c->steady[n][i].ns = reading_ns(c, n, &c->steady[n][i], now_ns);
	c->base_ns = max_u64(c->base_ns, now_ns);
}

void clocks_set_writers(struct clocks *c, uint8_t writers, uint64_t now_ns)
{
	uint8_t held = writers & (uint8_t) ~(c->unstoppable | 1u << c->node);

	if (held == c->held)
		return;
	c->held |= held; /* the change may have happened at any time since the last call */
	advance(c, now_ns);
	c->held = held;
}

/* Return true if the newer clock measures every TTL that the older one does, and as closely. */
static bool supersedes(const struct steady_clock *newer, const struct steady_clock *older)
{
	uint32_t back = newer->generation - older->generation;

	return (back >= LINEAGE_MAX || (older->lineage << back & ~newer->lineage) == 0) &&
	       newer->ns + SLACK_MS * NSEC_PER_MSEC >= older->ns;
}

/* Store the newest of the `count` sorted clocks, omitting those that are superseded. */
static void retain(struct steady_clock *kept, const struct steady_clock *all, uint32_t count)
{
	uint32_t used = 0;

	memset(kept, 0, CLOCKS_PER_NODE * sizeof(*kept));
	for (uint32_t i = 0; i < count && all[i].generation != 0 && used < CLOCKS_PER_NODE; i++) {
		bool needed = true;

		for (uint32_t j = 0; j < used; j++)
			needed &= !supersedes(&kept[j], &all[i]);
		if (needed)
			kept[used++] = all[i];
	}
}

static bool is_retained(const struct steady_clock *kept, uint32_t generation)
{
	for (uint32_t i = 0; i < CLOCKS_PER_NODE; i++)
		if (kept[i].generation == generation)
			return true;
	return false;
}

/* Merge a lower bound of one of the node's clocks. Call advance() first. */
static void learn(struct clocks *c, uint8_t node, const struct steady_clock *bound)
{
	struct steady_clock all[CLOCKS_PER_NODE + 1] = { 0 }, *s = all;

	memcpy(all, c->steady[node], sizeof(c->steady[node]));
	while (s->generation > bound->generation)
		s++;
	if (s == all) {
		c->generations += bound->generation > s->generation;
		c->revision +=
			bound->generation > s->generation || (bound->lineage & ~s->lineage) != 0;
	}
	uint64_t known_ns = s->ns;

	if (bound->generation > s->generation) {
		known_ns = s == all ? bound->ns : s[-1].ns; /* its successor has stood in for it */
		memmove(s + 1, s, (size_t)(all + CLOCKS_PER_NODE - s) * sizeof(*s));
		*s = *bound;
	}
	s->ns = max_u64(s->ns, bound->ns);
	s->lineage |= bound->lineage;
	s->first_ms = min_u64(s->first_ms, bound->first_ms);
	retain(c->steady[node], all, ARRAY_LEN(all));
	c->revision += bound->ns > known_ns + CLOCKS_JUMP_MS * NSEC_PER_MSEC &&
		       is_retained(c->steady[node], bound->generation);
}

/* Start this process's clock from the node's newest known one. Call advance() first. */
static void begin_generation(struct clocks *c)
{
	struct steady_clock *s = c->steady[c->node];
	uint32_t generation = min_u32(max_u32(s->generation + 1, c->incarnation), INCARNATION_MAX);

	s->lineage = (generation - s->generation < LINEAGE_MAX
			      ? s->lineage << (generation - s->generation)
			      : 0) |
		     1;
	s->first_ms = s->ns / NSEC_PER_MSEC + 1;
	s->generation = c->generation = generation;
	c->generations++;
	c->revision++;
}

struct deadline clocks_begin(struct clocks *c, uint64_t ms, uint64_t now_ns)
{
	const struct steady_clock *s = c->steady[c->node];

	advance(c, now_ns);
	if (c->generation == 0 || s->generation != c->generation)
		begin_generation(c);
	return (struct deadline) { .due_ms =
					   min_u64(s->ns / NSEC_PER_MSEC + 1 + ms, DEADLINE_MS_MAX),
				   .began_ms = s->ns / NSEC_PER_MSEC,
				   .clock = writer_make(c->node, c->generation) };
}

/* Return the best bound of one of the writer's clocks that is valid for this TTL. */
static uint64_t reading_for_ns(const struct clocks *c, const struct deadline *d,
			       const struct steady_clock *s, uint64_t now_ns)
{
	uint8_t node = writer_node(d->clock);
	uint64_t ns = reading_ns(c, node, s, now_ns);
	bool precedes_report = writer_incarnation(d->clock) < s->generation ||
			       d->began_ms < c->reported_clock[node].ns / NSEC_PER_MSEC;

	return precedes_report ? max_u64(ns, since_report_ns(c, node, s, now_ns)) : ns;
}

int64_t clocks_left_ms(struct clocks *c, const struct deadline *d, uint64_t now_ns)
{
	uint8_t node = writer_node(d->clock);
	uint32_t generation = writer_incarnation(d->clock);
	const struct steady_clock *s = c->steady[node];
	int64_t slack_ms = s->generation > generation ? SLACK_MS : 0;
	/* Two lower bounds of the key's clock: from the stored clocks, and from the key itself. */
	int64_t stored_ms = -1, derived_ms = (int64_t)d->began_ms;

	for (uint32_t i = 0; i < CLOCKS_PER_NODE && s[i].generation >= max_u32(generation, 1);
	     i++) {
		int64_t now_ms = (int64_t)(reading_for_ns(c, d, &s[i], now_ns) / NSEC_PER_MSEC);
		uint32_t back = s[i].generation - generation;
		bool continued = back >= LINEAGE_MAX || (s[i].lineage >> back & 1);

		if (continued)
			stored_ms = max_i64(stored_ms, now_ms);
		if (back != 0) /* the TTL was set before this clock started */
			derived_ms = max_i64(derived_ms, (int64_t)d->began_ms + now_ms -
								 (int64_t)s[i].first_ms);
	}
	derived_ms = min_i64(derived_ms, DEADLINE_MS_MAX);
	/* Store a better bound, or the TTL would start over with each restart of that node. */
	if (c->base_ns == 0 || stored_ms < 0 || derived_ms > stored_ms + slack_ms) {
		advance(c, now_ns);
		learn(c, node,
		      &(struct steady_clock) { generation, (uint64_t)derived_ms * NSEC_PER_MSEC, 1,
					       d->began_ms + 1 });
	}
	return (int64_t)d->due_ms - max_i64(stored_ms, derived_ms);
}

void clocks_bound(const struct clocks *c, uint64_t at_ns, struct clocks_bound *ret)
{
	memset(ret, 0, sizeof(*ret));
	ret->at_ns = at_ns;
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		const struct steady_clock *s = c->steady[n];

		for (uint32_t i = 0; i < CLOCKS_PER_NODE && s[i].generation != 0; i++) {
			uint64_t ns = max_u64(extrapolate_ns(c, n, &s[i], c->base_ns, at_ns),
					      since_report_ns(c, n, &s[i], at_ns));
			uint64_t ms = ns / NSEC_PER_MSEC;

			ret->steady[n][i] =
				(struct steady_bound) { s[i].generation, is_held(c, n, &s[i]), ms,
							ms - min_u64(ms, s[i].first_ms) };
		}
	}
}

/* Like clocks_left_ms, but assumes that every later clock continues the key's. */
bool clocks_bound_precedes(const struct clocks_bound *b, const struct deadline *d)
{
	uint32_t generation = max_u32(writer_incarnation(d->clock), 1), i = 0;

	if (d->clock == 0)
		return d->due_ms > b->wall_ms;
	if (writer_node(d->clock) >= NODES_MAX)
		return false;
	const struct steady_bound *s = b->steady[writer_node(d->clock)];

	for (; i < CLOCKS_PER_NODE && s[i].generation >= generation; i++)
		if (d->due_ms <= s[i].ms ||
		    (s[i].generation != generation && d->due_ms <= d->began_ms + s[i].age_ms))
			return false;
	return i != 0 && d->due_ms > d->began_ms;
}

int64_t clocks_bound_left_ms(const struct clocks_bound *b, const struct deadline *d,
			     uint64_t now_ns)
{
	if (d->clock == 0 || now_ns > b->at_ns || !clocks_bound_precedes(b, d))
		return 0;
	const struct steady_bound *s = b->steady[writer_node(d->clock)];
	uint64_t early_ms = (b->at_ns - now_ns + NSEC_PER_MSEC - 1) / NSEC_PER_MSEC;

	if (s->is_held || s->generation != writer_incarnation(d->clock))
		return 0;
	return (int64_t)min_u64(d->due_ms - s->ms + early_ms, d->due_ms - d->began_ms - 1);
}

uint8_t clocks_reporting(const struct clocks *c, uint64_t within_ns, uint64_t now_ns)
{
	uint8_t nodes = (uint8_t)(1u << c->node);

	for (uint8_t n = 0; n < NODES_MAX; n++)
		if ((c->reported >> n & 1) && now_ns - c->reported_ns[n] < within_ns)
			nodes |= (uint8_t)(1u << n);
	return nodes;
}

static void read_walls(const struct clocks *c, uint8_t nodes, uint64_t own_ms, uint64_t within_ns,
		       uint64_t now_ns, uint64_t ms[NODES_MAX])
{
	nodes &= clocks_reporting(c, within_ns, now_ns);
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		if (!(nodes >> n & 1))
			continue;
		if (n == c->node)
			ms[n] = own_ms;
		else
			ms[n] = (uint64_t)max_i64(
				(int64_t)(now_ns / NSEC_PER_MSEC) + c->wall_offset_ms[n], 1);
	}
}

uint64_t clocks_majority_ms(const uint64_t ms[NODES_MAX], uint8_t nodes)
{
	uint64_t best = 0;

	for (uint8_t n = 0; n < NODES_MAX; n++) {
		int reached = 0;

		for (uint8_t other = 0; other < NODES_MAX; other++)
			reached += ms[other] >= ms[n];
		if (2 * reached > __builtin_popcount(nodes))
			best = max_u64(best, ms[n]);
	}
	return best;
}

uint64_t clocks_wall_ms(const struct clocks *c, uint8_t nodes, uint64_t own_ms, uint64_t within_ns,
			uint64_t now_ns)
{
	uint64_t ms[NODES_MAX] = { 0 };

	read_walls(c, nodes, own_ms, within_ns, now_ns, ms);
	return clocks_majority_ms(ms, nodes);
}

uint64_t clocks_agreed_ms(const struct clocks *c, uint8_t nodes, uint64_t own_ms,
			  uint64_t within_ns, uint64_t now_ns)
{
	uint64_t ms[NODES_MAX] = { 0 },
		 median = clocks_wall_ms(c, nodes, own_ms, within_ns, now_ns);
	int agreeing = 0;

	read_walls(c, nodes, own_ms, within_ns, now_ns, ms);
	for (uint8_t n = 0; n < NODES_MAX; n++)
		agreeing += max_u64(ms[n], median) - min_u64(ms[n], median) <= CLOCKS_AGREE_MS;
	return 2 * agreeing > __builtin_popcount(nodes) ? median : 0;
}

uint64_t clocks_wall_ceiling_ms(const struct clocks *c, uint8_t nodes, uint64_t own_ms,
				uint64_t within_ns, uint64_t now_ns)
{
	uint64_t ms[NODES_MAX] = { 0 }, best = 0;

	read_walls(c, nodes, own_ms, within_ns, now_ns, ms);
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		int not_later = 0;

		for (uint8_t other = 0; other < NODES_MAX; other++)
			not_later += ms[other] >= CLOCKS_DATE_MIN_MS && ms[other] <= ms[n];
		if (2 * not_later > __builtin_popcount(nodes) && (best == 0 || ms[n] < best))
			best = ms[n];
	}
	return best;
}

uint16_t clocks_pack(struct clocks *c, uint64_t wall_ms, uint64_t now_ns, uint8_t *out)
{
	uint16_t bytes = CLOCKS_HEAD_BYTES;

	advance(c, now_ns);
	store_u64(out, wall_ms);
	/* The newest clock of every node comes first; older ones fill the remaining space. */
	for (uint32_t i = 0; i < CLOCKS_PER_NODE * NODES_MAX && bytes < CLOCKS_BYTES_MAX; i++) {
		uint8_t n = (uint8_t)(i % NODES_MAX);
		const struct steady_clock *s = &c->steady[n][i / NODES_MAX];

		if (s->generation == 0)
			continue;
		store_u32(out + bytes, writer_make(n, s->generation));
		store_u64(out + bytes + 4, s->ns);
		store_u64(out + bytes + 12, s->lineage);
		store_u64(out + bytes + 20, s->first_ms);
		bytes += CLOCKS_ONE_BYTES;
	}
	return bytes;
}

static bool is_well_formed(const uint8_t *in, uint32_t bytes)
{
	if (bytes > CLOCKS_BYTES_MAX || bytes % CLOCKS_ONE_BYTES != CLOCKS_HEAD_BYTES ||
	    load_u64(in) > DEADLINE_MS_MAX)
		return false;
	for (uint32_t at = CLOCKS_HEAD_BYTES; at < bytes; at += CLOCKS_ONE_BYTES)
		if (writer_node(load_u32(in + at)) >= NODES_MAX ||
		    load_u64(in + at + 4) > DEADLINE_MS_MAX * NSEC_PER_MSEC ||
		    load_u64(in + at + 20) > DEADLINE_MS_MAX + 1)
			return false;
	return true;
}

static struct steady_clock decode(const uint8_t *in)
{
	return (struct steady_clock) { writer_incarnation(load_u32(in)), load_u64(in + 4),
				       load_u64(in + 12), load_u64(in + 20) };
}

bool clocks_merge(struct clocks *c, uint8_t from, const uint8_t *in, uint32_t bytes,
		  uint64_t now_ns)
{
	if (!is_well_formed(in, bytes))
		return false;
	advance(c, now_ns);
	c->reported_clock[from].generation = 0;
	for (uint32_t at = CLOCKS_HEAD_BYTES; at < bytes; at += CLOCKS_ONE_BYTES) {
		uint8_t node = writer_node(load_u32(in + at));
		struct steady_clock s = decode(in + at);

		learn(c, node, &s);
		if (node == from && s.generation > c->reported_clock[from].generation)
			c->reported_clock[from] = s;
	}
	c->reported |= (uint8_t)(1u << from);
	c->reported_ns[from] = now_ns;
	c->wall_offset_ms[from] = (int64_t)load_u64(in) - (int64_t)(now_ns / NSEC_PER_MSEC) - 1;
	return true;
}

void clocks_merge_later(struct clocks *c, const uint8_t *in, uint32_t bytes, uint64_t later_ms,
			uint64_t now_ns)
{
	advance(c, now_ns);
	for (uint32_t at = CLOCKS_HEAD_BYTES; at < bytes; at += CLOCKS_ONE_BYTES) {
		struct steady_clock s = decode(in + at);

		s.ns = min_u64(s.ns + later_ms * NSEC_PER_MSEC, DEADLINE_MS_MAX * NSEC_PER_MSEC);
		learn(c, writer_node(load_u32(in + at)), &s);
	}
}

/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Who reaches whom. Clients of a node that its leader does not hear are not served, though another
 * node may reach both: that one had better lead. Each node tells in its HELLO whom it hears. Two
 * living nodes that have not heard each other for a while count as disconnected, and do so for a
 * hold-down after that. It doubles every time in a row, or a flapping link would move leaders again
 * and again. Only the lead moves by this: who cannot stay in the view is for the view service to
 * say (membership/watch.c).
 */
#include "replication/core/since.h"
#include "replication/raft_shard/raft_shard_priv.h"

/* Silent for so many: not heard; not heard for so many more: disconnected. */
#define UNHEARD_HELLOS 4u

#define HOLD_HELLOS 40u
#define LONG_AGO    16u /* hold-downs */
#define TIMES_MAX   6u	/* doubles so often, less one */

static uint64_t window_ns(const struct replica *r)
{
	return UNHEARD_HELLOS * r->config.hello_ns;
}

uint8_t shard_connectivity_heard(const struct replica *r)
{
	return replica_hears(r, r->now_ns, window_ns(r));
}

/* alive: this node, who it hears, and who these hear. */
static uint8_t alive(const struct replica *r)
{
	uint8_t heard = shard_connectivity_heard(r);
	uint8_t all = heard;

	for (uint8_t n = 0; n < r->config.node_count; n++)
		if (n != r->config.node && (heard & replica_bit(n)))
			all |= raft_shard_of(r)->heard_by[n];
	return all;
}

/* hears: a hears b; of whom nothing is known no harm is believed. */
static bool hears(const struct replica *r, uint8_t heard, uint8_t a, uint8_t b)
{
	uint8_t told = a == r->config.node ? heard : raft_shard_of(r)->heard_by[a];

	return !(heard & replica_bit(a)) || told == 0 || (told & replica_bit(b)) != 0;
}

static void look_at(const struct replica *r, struct disconnected *o, bool apart)
{
	uint64_t hold_ns = HOLD_HELLOS * r->config.hello_ns;

	since_note(&o->since_ns, apart, r->now_ns);
	if (!since_lasts(o->since_ns, window_ns(r), r->now_ns))
		return;
	if (r->now_ns >= o->until_ns) {
		bool again = o->times > 0 && r->now_ns - o->until_ns < LONG_AGO * hold_ns;

		o->times = again ? (uint8_t)min_u64(o->times + 1u, TIMES_MAX) : 1;
	}
	o->until_ns = r->now_ns + (hold_ns << (o->times - 1));
}

/*
 * Returns the number of `others` from which the node is disconnected. The reports of other nodes
 * lag, so their links count as soon as they are silent. Otherwise such a node would briefly seem
 * better connected than this one, although the same partition affects both.
 */
static uint32_t disconnected_from(const struct replica *r, uint8_t node, uint8_t others)
{
	const struct raft_shard *rs = raft_shard_of(r);
	uint32_t sum = 0;

	for (uint8_t n = 0; n < r->config.node_count; n++) {
		const struct disconnected *o =
			n < node ? &rs->disconnected[node][n] : &rs->disconnected[n][node];
		bool is_broken =
			r->now_ns < o->until_ns || (node != r->config.node && o->since_ns != 0);

		sum += n != node && (others & replica_bit(n)) && is_broken;
	}
	return sum;
}

/* Returns the anchor as a bitmap, or 0 if there is none among `nodes`. */
static uint8_t anchor_among(const struct replica *r, uint8_t nodes)
{
	return raft_bits(r->limits.anchors) == 1 ? r->limits.anchors & nodes : 0;
}

void shard_connectivity_look(struct replica *r)
{
	struct raft_shard *rs = raft_shard_of(r);
	uint8_t heard, living, unheard_anchor;

	if (r->now_ns < rs->look_ns)
		return;
	rs->look_ns = r->now_ns + r->config.hello_ns;
	heard = shard_connectivity_heard(r);
	living = alive(r);
	for (uint8_t a = 0; a < r->config.node_count; a++) {
		for (uint8_t b = 0; b < a; b++) {
			bool both = (living & replica_bit(a)) && (living & replica_bit(b));

			look_at(r, &rs->disconnected[a][b],
				both && !(hears(r, heard, a, b) && hears(r, heard, b, a)));
		}
	}
	unheard_anchor = anchor_among(r, living & (uint8_t)~heard);
	raft_set_cut_off(rs->raft, disconnected_from(r, r->config.node, unheard_anchor) != 0);
}

/*
 * Ranks a node as leader; lower is better. Above all, a leader must reach a majority. Next, it
 * should reach the anchor, so that one node can serve the keys of all shards.
 */
static uint32_t rank_of(const struct replica *r, uint8_t node, uint8_t others)
{
	const struct raft_conf *c = raft_conf(raft_shard_of(r)->raft);
	uint8_t anchor = anchor_among(r, others);
	uint32_t broken = disconnected_from(r, node, others), rank = broken;

	if (broken == 0)
		return 0;
	if (disconnected_from(r, node, anchor) != 0)
		rank += NODES_MAX;
	if (2 * disconnected_from(r, node, others & c->voters) >= raft_bits(c->voters))
		rank += 2 * NODES_MAX;
	return rank;
}

uint8_t shard_connectivity_best(const struct replica *r, uint8_t fit)
{
	const struct raft_conf *c = raft_conf(raft_shard_of(r)->raft);
	uint8_t others = (c->voters | c->voters_old | c->learners) & (uint8_t)~c->witnesses;
	uint32_t least = UINT32_MAX;
	uint8_t best = 0;

	others &= alive(r);
	for (uint8_t n = 0; n < r->config.node_count; n++) {
		uint32_t sum = rank_of(r, n, others);

		if (!(fit & replica_bit(n)) || sum > least)
			continue;
		best = (uint8_t)((sum < least ? 0 : best) | replica_bit(n));
		least = sum;
	}
	return best;
}
